"""The install command suggested for a missing optional package, in each kind of installation."""

import json
import shlex
import shutil
import sys

import pytest

from engine.config import extras

METADATA = """\
Name: rpk
Version: 0.2.7
Requires-Dist: rich>=14.3
Requires-Dist: obstore>=0.11; extra == "tiered"
Requires-Dist: duckdb>=1.1; extra == "query"
Requires-Dist: pyarrow>=17; extra == "query"
"""
PACKAGES = "'duckdb>=1.1' 'pyarrow>=17'"
PIP = ["/my venv/bin/python", "-m", "pip", "install"]
GIT = {"vcs_info": {"vcs": "git", "commit_id": "abc123", "requested_revision": "main"}}


@pytest.fixture
def programs(monkeypatch):
    """The programs on a fake PATH."""
    paths = {"pip": "/my venv/bin/pip"}
    monkeypatch.setattr(shutil, "which", paths.get)
    return paths


@pytest.fixture
def prefix(monkeypatch, tmp_path, programs):
    """An environment that has rpk's metadata and a compiled module."""
    root = tmp_path / "rpk"
    (root / "rpk-0.2.7.dist-info").mkdir(parents=True)
    (root / "rpk-0.2.7.dist-info" / "METADATA").write_text(METADATA)
    (root / "engine" / "wire").mkdir(parents=True)
    (root / "engine" / "wire" / "varint.so").touch()
    monkeypatch.setattr(sys, "prefix", str(root))
    monkeypatch.setattr(sys, "executable", "/my venv/bin/python")
    monkeypatch.setattr(extras, "ROOT", root)
    monkeypatch.setattr(extras, "find_spec", lambda name: name)
    return root


def record_origin(prefix, origin):
    (prefix / "rpk-0.2.7.dist-info" / "direct_url.json").write_text(json.dumps(origin))


@pytest.mark.parametrize(
    ("origin", "url"),
    [
        ({"url": "https://example.org/rpk.git", **GIT}, "git+https://example.org/rpk.git@abc123"),
        ({"url": "https://me:p@ss@example.org:8443/rpk", **GIT}, "git+https://example.org:8443/rpk@abc123"),
        ({"url": "https://token@example.org/rpk", **GIT}, "git+https://example.org/rpk@abc123"),
        ({"url": "ssh://git@example.org/rpk", **GIT}, "git+ssh://git@example.org/rpk@abc123"),
        ({"url": "file:///", "subdirectory": "rpk", **GIT}, "git+file://localhost/@abc123#subdirectory=rpk"),
        (
            {"url": "https://example.org/rpk.whl?token=secret", "archive_info": {}},
            "https://example.org/rpk.whl",
        ),
    ],
)
def test_a_url_is_repeated_without_credentials(prefix, origin, url):
    record_origin(prefix, origin)
    assert shlex.split(extras.how_to_install("query")) == [*PIP, f"rpk[query] @ {url}"]


def test_a_path_is_quoted_and_named_only_while_it_exists(prefix, tmp_path):
    wheel = tmp_path / "it's $(here) é.whl"
    wheel.touch()
    record_origin(prefix, {"url": wheel.as_uri(), "archive_info": {}})
    assert shlex.split(extras.how_to_install("query")) == [*PIP, f"{wheel}[query]"]
    wheel.unlink()
    assert extras.how_to_install("query") == f"{shlex.join(PIP)} {PACKAGES}"


@pytest.mark.parametrize("origin", [None, [], {}, {"url": "https://example.org", "vcs_info": {"vcs": "git"}}])
def test_without_a_usable_origin_the_packages_are_named(prefix, origin):
    if origin is not None:
        record_origin(prefix, origin)
    assert extras.how_to_install("query") == f"{shlex.join(PIP)} {PACKAGES}"


def test_a_checkout_stays_editable(prefix, monkeypatch, pytestconfig):
    monkeypatch.setattr(extras, "ROOT", pytestconfig.rootpath)
    assert shlex.split(extras.how_to_install("query"))[-2:] == ["-e", f"{pytestconfig.rootpath}[query]"]


def test_an_interpreted_installation_is_not_compiled(prefix, monkeypatch):
    record_origin(prefix, {"url": "file:///", "dir_info": {}})
    (prefix / "engine" / "wire" / "varint.so").unlink()
    assert shlex.split(extras.how_to_install("query")) == ["RPK_NO_COMPILE=1", *PIP, "/[query]"]
    monkeypatch.setattr(extras, "find_spec", lambda _name: None)
    assert " -m ensurepip && RPK_NO_COMPILE=1 " in extras.how_to_install("query")
    (prefix / "uv-receipt.toml").touch()
    assert extras.how_to_install("query") == "RPK_NO_COMPILE=1 uv tool install '/[query]'"


def test_installer_matches_the_environment(prefix, programs, monkeypatch):
    def installer():
        return extras.how_to_install("query").removesuffix(f" {PACKAGES}")

    python = "'/my venv/bin/python'"
    programs["pip"] = "/usr/bin/pip"
    assert installer() == f"{python} -m pip install"
    monkeypatch.setattr(extras, "find_spec", lambda _name: None)
    assert installer() == f"{python} -m ensurepip && {python} -m pip install"
    programs["uv"] = "/usr/bin/uv"
    assert installer() == f"uv pip install --python {python}"
    (prefix / "pipx_metadata.json").touch()
    assert installer() == "pipx runpip rpk install"


def test_a_uv_tool_keeps_its_other_extras(prefix):
    record_origin(prefix, {"url": "file:///", "dir_info": {}})
    (prefix / "uv-receipt.toml").write_text('[tool]\nrequirements = [{ name = "rpk", extras = ["tiered"] }]')
    assert extras.how_to_install("query") == "uv tool install '/[query,tiered]'"


@pytest.mark.parametrize(
    ("mark", "expected"), [(".done", "make dist EXTRAS="), (".image", "--build-arg EXTRAS=")]
)
def test_executable_and_image_suggest_a_rebuild(prefix, mark, expected):
    (prefix / mark).touch()
    assert f"{expected}query" in extras.how_to_install("query")
