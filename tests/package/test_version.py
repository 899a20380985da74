"""Tests of deriving the package version from git clones, archives and sdists."""

import os
import subprocess
import sys

import pytest
from packaging.version import Version

from tools.package_version import UNKNOWN, Build, identify, stamp

pytestmark = pytest.mark.integration

NOON = 1_800_014_400  # 2027-01-15 12:00:00 UTC


def git(directory, *words, time=NOON):
    environment = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}
    return subprocess.run(
        ["git", "-c", "user.name=a", "-c", "user.email=a@localhost", "-C", directory, *words],
        env=environment | {"GIT_COMMITTER_DATE": f"{time} +0900"},
        check=True,
        capture_output=True,
        text=True,
    ).stdout.strip()


@pytest.fixture
def clone(tmp_path, pytestconfig):
    """A repository with the files that carry the version, and one commit."""
    root = tmp_path / "clone"
    names = (".gitattributes", "rpk/__init__.py", "engine/__init__.py", "engine/base/version.py")
    for name in (*names, "tools/archived_commit.txt"):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes((pytestconfig.rootpath / name).read_bytes())
    (root / "tools/archived_commit.txt").write_text("$Format:%ct %H$\n")  # in case this tree is an archive
    git(root, "init")
    git(root, "add", ".")
    git(root, "commit", "--message", "first")
    return root


def commit(root, time):
    git(root, "commit", "--allow-empty", "--message", "next", time=time)
    return identify(root).version


def test_each_commit_is_a_higher_final_release(clone):
    versions = [identify(clone).version] + [commit(clone, NOON + step) for step in (0, 0, -3600, 1, 86_400)]
    assert versions == [
        "0.2.20270115120000",
        "0.2.20270115120000.1",
        "0.2.20270115120000.2",
        "0.2.20270115120000.3",
        "0.2.20270115120001",
        "0.2.20270116120000",
    ]
    parsed = [Version(each) for each in ("0.1.0", UNKNOWN, *versions)]
    assert parsed == sorted(set(parsed))
    assert not any(each.is_prerelease for each in parsed)


def test_a_shallow_clone_a_worktree_and_an_archive_agree(clone, tmp_path):
    expected = Build(commit(clone, NOON + 5), git(clone, "rev-parse", "HEAD"))
    git(tmp_path, "clone", "--depth", "1", clone.as_uri(), "shallow")
    git(clone, "worktree", "add", "--detach", tmp_path / "worktree")
    git(clone, "archive", "--prefix", "archive/", "--output", tmp_path / "archive.tar", "HEAD")
    subprocess.run(["tar", "-xf", "archive.tar"], cwd=tmp_path, check=True)
    assert [identify(tmp_path / name) for name in ("shallow", "worktree", "archive")] == [expected] * 3


def test_a_copy_inside_another_repository_does_not_take_its_commit(clone, capsys):
    (clone / "vendored").mkdir()
    assert identify(clone / "vendored") == Build(UNKNOWN)
    assert "cannot read the git commit" in capsys.readouterr().err


def test_a_clone_builds_without_git_installed(clone, monkeypatch):
    monkeypatch.setenv("PATH", "")
    assert identify(clone) == Build(UNKNOWN)


def test_an_sdist_keeps_its_version_in_a_repository_of_a_packager(clone):
    stamp(clone, Build("0.2.7", "0123456789"))
    (clone / "PKG-INFO").touch()
    assert identify(clone) == Build("0.2.7", "0123456789")


def test_the_tool_and_the_engine_report_the_stamped_version(clone):
    def reported():
        code = "import rpk, engine.base.version as v; print(rpk.__version__, v.VERSION)"
        return subprocess.check_output([sys.executable, "-ESc", code], cwd=clone, text=True).split()

    assert reported() == [UNKNOWN] * 2
    stamp(clone, identify(clone))
    assert reported() == ["0.2.20270115120000"] * 2
