"""Fixtures for packaging tests: a copy of the source tree and a virtual environment outside it."""

import os
import shutil
import subprocess
import sys

import pytest

NOT_SOURCE = shutil.ignore_patterns(
    ".git", ".venv", ".rpk-python", "build", "dist", "*.egg-info", "__pycache__", ".*_cache", ".hypothesis", "*.so", "VERSION"
)  # fmt: skip


class Environment:
    """A new virtual environment with its own config and state directories. Compilation is off by default."""

    def __init__(self, root, python=sys.executable):
        self.root = root
        subprocess.run([python, "-m", "venv", root], check=True)
        inherited = ("RPK_", "REDPANDA_", "PYTHON", "GIT_")
        self.variables = {
            key: value for key, value in os.environ.items() if not key.startswith(inherited)
        } | {
            "PATH": f"{root / 'bin'}{os.pathsep}{os.environ['PATH']}",
            "XDG_CONFIG_HOME": str(root / "config"),
            "XDG_STATE_HOME": str(root / "state"),
            "RPK_NO_COMPILE": "1",
        }

    def attempt(self, *words, stdin="", cwd=None, **variables):
        return subprocess.run(
            [str(word) for word in words],
            cwd=cwd or self.root,
            env=self.variables | variables,
            input=stdin,
            capture_output=True,
            text=True,
            check=False,
        )

    def run(self, *words, **options):
        """Run a command, assert that it succeeds, and return its stdout."""
        done = self.attempt(*words, **options)
        assert done.returncode == 0, f"{words}\n{done.stdout[-8000:]}{done.stderr[-8000:]}"
        return done.stdout

    def commit(self, directory):
        identity = ("-c", "user.name=a", "-c", "user.email=a@localhost")
        self.run("git", "add", ".", cwd=directory)
        self.run("git", *identity, "commit", "--allow-empty", "--message", "next", cwd=directory)


@pytest.fixture
def environment(tmp_path):
    return Environment(tmp_path / "venv")


@pytest.fixture
def source(tmp_path, pytestconfig, environment):
    """The working tree as a new repository, so that builds leave the real one alone."""
    root = tmp_path / "source"
    shutil.copytree(pytestconfig.rootpath, root, ignore=NOT_SOURCE)
    environment.run("git", "init", cwd=root)
    environment.commit(root)
    return root
