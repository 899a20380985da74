"""npm packages and Go modules for tests, installed into the test cache on first use."""

import shutil
import subprocess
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


def _installed(name: str, manifest: str, text: str, command: list[str]) -> Path:
    with locked(name) as cache:
        home = cache / name
        if not (home / "complete").exists():
            home.mkdir(exist_ok=True)
            (home / manifest).write_text(text)
            subprocess.run(command, cwd=home, check=True, timeout=300)
            (home / "complete").touch()
        return home
