"""A checkout bypasses its compiled modules when they are stale; an installed package never does."""

import os
import shutil
import subprocess
import sys
from importlib.machinery import EXTENSION_SUFFIXES

import pytest

import engine

pytestmark = pytest.mark.integration

SUFFIX = EXTENSION_SUFFIXES[0]
PROGRAM = """
import engine, importlib.util
print(importlib.util.find_spec("engine.raft.core").origin)
print(engine.stale_build_notice())
"""


@pytest.mark.parametrize(
    ("changed", "is_checkout", "is_stale"),
    [
        ("raft/core.py", True, True),
        ("raft/tail.py", True, True),
        ("raft/inline.pxd", True, True),
        ("raft/plain.py", True, False),
        ("raft/core.py", False, False),
    ],
)
def test_only_a_stale_checkout_runs_interpreted(tmp_path, changed, is_checkout, is_stale):
    raft = tmp_path / "engine" / "raft"
    raft.mkdir(parents=True)
    shutil.copy(engine.__file__, raft.parent)
    for name in (
        "__init__.py",
        "core.py",
        "tail.py",
        "plain.py",
        "inline.pxd",
        f"core{SUFFIX}",
        f"tail{SUFFIX}",
    ):
        (raft / name).touch()
        os.utime(raft / name, (1, 1))
    if is_checkout:
        (tmp_path / "tools").mkdir()
        (tmp_path / "tools" / "package_version.py").touch()
    (raft.parent / changed).touch()
    result = subprocess.run(
        [sys.executable, "-S", "-c", PROGRAM],
        cwd=tmp_path,
        env={},
        capture_output=True,
        text=True,
        check=True,
    )
    origin, notice = result.stdout.splitlines()
    assert origin.endswith(".py" if is_stale else SUFFIX)
    assert notice.startswith(f"engine/{changed} is newer" if is_stale else "None")
    assert result.stderr == ""
