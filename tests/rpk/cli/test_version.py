"""Detection of the checked-out commit for `rpk --version`, across git storage layouts."""

import os
import subprocess

import pytest

from rpk.cli.version import head_commit


@pytest.fixture
def git(tmp_path):
    """Create a repository with one commit, and return a function that runs git in it and returns stdout."""
    identity = ["-c", "user.name=a", "-c", "user.email=a@localhost"]

    def run(*argv):
        line = ["git", *identity, "-C", tmp_path / "here", *argv]
        environment = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}
        return subprocess.run(
            line, env=environment, check=True, capture_output=True, text=True
        ).stdout.strip()

    (tmp_path / "here").mkdir()
    run("init")
    run("commit", "--allow-empty", "--message", "first")
    return run


@pytest.mark.integration
@pytest.mark.parametrize(
    "change", [[], ["pack-refs", "--all"], ["checkout", "--detach"], ["checkout", "-b", "a/branch"]]
)
def test_revision_is_read_from_a_clone(git, tmp_path, change):
    if change:
        git(*change)
    assert head_commit(str(tmp_path / "here")) == git("rev-parse", "HEAD")


@pytest.mark.integration
@pytest.mark.parametrize("packed", [False, True])
def test_revision_is_read_from_a_worktree(git, tmp_path, packed):
    worktree = tmp_path / "there"
    git("worktree", "add", "-b", "other", worktree)
    git("-C", worktree, "commit", "--allow-empty", "--message", "second")
    if packed:
        git("pack-refs", "--all")
    assert head_commit(str(worktree)) == git("-C", worktree, "rev-parse", "HEAD") != git("rev-parse", "HEAD")


def test_revision_is_empty_outside_a_checkout(tmp_path):
    assert head_commit(str(tmp_path)) == ""
