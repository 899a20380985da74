"""Compiled modules are loaded and deployed only if all of them were built from the present sources."""

import os
import shutil
import subprocess
import sys
from importlib.machinery import EXTENSION_SUFFIXES

import pytest

import engine
from rpk.system import installation
from tools import compilation

pytestmark = pytest.mark.integration

SUFFIX = EXTENSION_SUFFIXES[0]
SOURCES = ("raft/core.py", "raft/tail.py", "raft/tail.pxd")
MODULES = (f"_cython{SUFFIX}", f"raft/core{SUFFIX}", f"raft/tail{SUFFIX}")
PROGRAM = """
import engine, os
from importlib.util import find_spec
{first}
print(find_spec("engine.raft.core").origin)
print(engine.stale_build_notice())
"""


@pytest.fixture
def package(tmp_path, monkeypatch):
    """An engine with a current build."""
    root = tmp_path / "source" / "engine"
    (root / "raft").mkdir(parents=True)
    shutil.copy(engine.__file__, root)
    for name in ("raft/__init__.py", "raft/plain.py", *SOURCES, *MODULES):
        (root / name).touch()
    monkeypatch.setattr(compilation, "PACKAGE", root)
    manifest = compilation.manifest(map(root.joinpath, SOURCES), map(root.joinpath, MODULES))
    (root / engine.MANIFEST).write_text(manifest)
    return root


def load(package, first=""):
    """Return whether a new process loads compiled modules, and its notice."""
    command = [sys.executable, "-S", "-c", PROGRAM.format(first=first)]
    origin, notice = subprocess.check_output(command, cwd=package.parent, env={}, text=True).splitlines()
    return origin.endswith(SUFFIX), notice


@pytest.mark.parametrize("changed", SOURCES)
def test_changed_source_with_an_old_time_bypasses_all_modules(package, changed):
    (package / changed).write_text("# changed")
    os.utime(package / changed, (1, 1))
    is_compiled, notice = load(package)
    assert not is_compiled
    assert notice.startswith(f"engine/{changed} has changed")


def test_newer_times_and_other_sources_do_not_matter(package):
    (package / "raft/plain.py").write_text("# changed")
    for name in MODULES:
        os.utime(package / name, (1, 1))
    assert load(package) == (True, "None")


@pytest.mark.parametrize("missing", [engine.MANIFEST, MODULES[2]])
def test_incomplete_build_is_bypassed(package, missing):
    (package / missing).unlink()
    is_compiled, notice = load(package)
    assert not is_compiled
    assert missing in notice


@pytest.mark.parametrize("deleted", SOURCES[1:])
def test_image_without_a_source_is_compiled_until_another_changes(package, deleted):
    (package / deleted).unlink()
    assert load(package) == (True, "None")
    (package / SOURCES[0]).write_text("# changed")
    assert not load(package)[0]


def test_process_stays_interpreted_when_a_build_finishes(package):
    (package / MODULES[2]).rename(package / "unfinished")
    finish = f"find_spec('engine.raft.tail'); os.rename('engine/unfinished', 'engine/{MODULES[2]}')"
    assert not load(package, finish)[0]
    assert load(package)[0]


@pytest.mark.parametrize(("text", "copied"), [("", len(MODULES)), ("# changed", 0)])
def test_deployed_copy_has_only_current_modules(package, tmp_path, monkeypatch, text, copied):
    (package / SOURCES[0]).write_text(text)
    monkeypatch.setattr(installation, "_SOURCE", package.parent)
    installation.copy(tmp_path / "copy", [])
    assert len(list(tmp_path.glob("copy/lib/*/site-packages/engine/**/*.so"))) == copied
