"""setup.py keeps all compiled modules or none. The tree has two small modules in place of the hot path."""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tools.compilation import ROOT

pytestmark = [pytest.mark.integration, pytest.mark.timeout(600)]

COMPILER = '#!/bin/sh\ncase "$*" in *"${FAILING:-nothing}.o"*) exit 1 ;; esac\nexec cc "$@" -O0\n'
LOAD = "import engine.first as each, engine.second; print(each.VALUE, each.__file__[-2:])"


@pytest.fixture
def tree(tmp_path):
    for name in ("engine", "rpk"):
        (tmp_path / name).mkdir()
    shutil.copytree(ROOT / "tools", tmp_path / "tools")
    for name in ("pyproject.toml", "README.md", "LICENSE", "NOTICE", "engine/__init__.py", "rpk/__init__.py"):
        shutil.copy(ROOT / name, tmp_path / name)
    modules = '"engine.first", "engine.second",\n'
    (tmp_path / "setup.py").write_text(
        re.sub(r'(    "engine\..*",\n)+', modules, (ROOT / "setup.py").read_text())
    )
    for name in ("first", "second"):
        (tmp_path / "engine" / f"{name}.py").write_text("VALUE = 1\n")
    (tmp_path / "compiler").write_text(COMPILER)
    (tmp_path / "compiler").chmod(0o755)
    return tmp_path


def build(tree, **variables):
    environment = {"PATH": os.environ["PATH"], "CC": "./compiler", **variables}
    command = [sys.executable, "setup.py", "build", "--build-lib", "built"]
    return subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True, check=False)


def load(tree):
    return subprocess.check_output([sys.executable, "-BS", "-c", LOAD], cwd=tree / "built", env={}, text=True)


def test_rebuilds_follow_the_contents_and_a_failure_keeps_no_module(tree):
    assert build(tree).returncode == 0
    assert load(tree) == "1 so\n"

    (tree / "engine/first.py").write_text("VALUE = 2\n")
    os.utime(tree / "engine/first.py", (1e9, 1e9))
    assert build(tree).returncode == 0
    assert load(tree) == "2 so\n"

    failed = build(tree, FAILING="second")
    assert failed.returncode == 0
    assert "the broker runs interpreted" in failed.stderr
    assert list(tree.glob("built/**/*.so")) == []
    assert load(tree) == "2 py\n"


@pytest.mark.parametrize(("compiler", "status"), [("false", 1), ("no-such-compiler", 0)])
def test_release_build_fails_with_its_compiler_but_not_without_one(tree, compiler, status):
    assert build(tree, CC=compiler, RPK_MUST_COMPILE="1").returncode == status


def test_modes_in_the_wheel_do_not_depend_on_the_umask(tree):
    subprocess.run(["chmod", "-R", "go=", tree], check=True)  # as in a clone that was made under it
    hook = "import setuptools.build_meta as backend; backend.build_wheel('dist')"
    environment = {"PATH": os.environ["PATH"], "RPK_NO_COMPILE": "1"}
    subprocess.run([sys.executable, "-c", hook], cwd=tree, env=environment, umask=0o077, check=True)
    with zipfile.ZipFile(next(tree.glob("dist/*.whl"))) as wheel:
        modes = {Path(each.filename).name: each.external_attr >> 16 & 0o7777 for each in wheel.infolist()}
    del modes["RECORD"]  # setuptools sets its mode
    assert modes.keys() >= {"first.py", "VERSION", "METADATA", "LICENSE", "WHEEL"}
    assert set(modes.values()) == {0o644}
