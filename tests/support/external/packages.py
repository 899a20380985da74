"""npm packages, Go modules and Python packages for tests, installed into the test cache on first use."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.cache import locked


def node_modules(name: str, package: str) -> Path:
    """Return the cached folder `name`, whose node_modules hold `package`."""
    if shutil.which("npm") is None:
        pytest.skip("node and npm are not installed")
    command = ["npm", "install", "--silent", "--no-audit", "--no-fund", package]
    return _installed(name, "package.json", '{"private": true}', command)


def go_module_with(name: str, *modules: str) -> Path:
    """Return the cached folder `name`, a Go module that requires `modules`."""
    if shutil.which("go") is None:
        pytest.skip("go is not installed")
    return _installed(name, "go.mod", "module interop\n", ["go", "get", *modules])


def python_packages(name: str, requirement: str) -> Path:
    """Return a cached folder for PYTHONPATH, which keeps the dependencies of `requirement` apart from rpk's."""
    command = [
        sys.executable,
        "-m",
        "pip",
        "install",
        "--quiet",
        "--upgrade",
        "--target",
        ".",
        "-r",
        "wanted.txt",
    ]
    return _installed(f"{name}-{sys.implementation.cache_tag}", "wanted.txt", requirement, command)


def _installed(name: str, manifest: str, text: str, command: list[str]) -> Path:
    with locked(name) as cache:
        home = cache / name
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            (home / manifest).write_text(text)
            subprocess.run(command, cwd=home, check=True, timeout=300)
            (home / "complete").touch()
        return home
