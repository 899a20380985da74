"""A new user's situation on a test server: sudo, and a fresh clone of this repository's last commit.

Create the servers with `packages=PREREQUISITES` or `WITH_COMPILER`. They have no route to a package index, so this
machine's pip downloads the locked wheels once, and each server gets them as an index on its own disk. It gets the
supported Python in the same way, because `make` could not download it.
"""

import hashlib
import platform
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from packaging.utils import parse_wheel_filename

from tests.support.external.conda_python import DEFAULT, conda_python
from tests.support.machines.servers import BASE, Server, Servers

ROOT = Path(__file__).resolve().parents[3]
PREREQUISITES = ("git", "make", "python3-venv")
# debootstrap omits recommended packages, such as the C library's headers.
WITH_COMPILER = (*PREREQUISITES, "gcc", "libc6-dev", "python3-dev")
USER = "reader"
DIRECTORY = f"/home/{USER}/rpk"
_INDEX = "/srv/wheels"
_GLIBC_MINOR = 36
"""The version in `servers.SUITE`."""


def package_index() -> Path:
    """Return a cached PEP 503 index of the wheels that `make up` installs."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    wanted = ["pip", "uv", *project["build-system"]["requires"], *project["project"]["dependencies"]]
    lock = ROOT / "requirements.lock"
    index = BASE.with_name(
        f"wheels-{hashlib.sha256(repr(wanted).encode() + lock.read_bytes()).hexdigest()[:10]}"
    )
    if index.exists():
        return index
    tags = ["manylinux2014", *(f"manylinux_2_{minor}" for minor in range(17, _GLIBC_MINOR + 1))]
    index.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=index.parent) as scratch:
        new = Path(scratch, "index")
        subprocess.run(
            [
                sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check", "--dest", new,
                "--constraint", lock, "--only-binary", ":all:", "--python-version", DEFAULT,
                *(f"--platform={tag}_{platform.machine()}" for tag in tags), *wanted,
            ],
            check=True, timeout=600,
        )  # fmt: skip
        for wheel in list(new.iterdir()):
            page = new / parse_wheel_filename(wheel.name)[0] / "index.html"
            page.parent.mkdir()
            page.write_text(f'<!DOCTYPE html>\n<a href="../{wheel.name}">{wheel.name}</a>\n')
        new.rename(index)
    return index


class Clone:
    """The clone in `DIRECTORY` of a server. `path` is the same directory as this machine sees it."""

    def __init__(self, lan: Servers, server: Server) -> None:
        self._ssh = [*lan.prefix, "ssh", "-F", str(lan.ssh_config), f"{USER}@{server.name}"]
        self.path = server.root / DIRECTORY.lstrip("/")
        server.add_sudo_user(USER, "/bin/bash")
        server.add_default_route()
        shutil.copytree(package_index(), server.root / _INDEX.lstrip("/"))
        shutil.copytree(conda_python(DEFAULT).parents[1], server.root / "opt/python", symlinks=True)
        (server.root / f"usr/local/bin/python{DEFAULT}").symlink_to(f"/opt/python/bin/python{DEFAULT}")
        (server.root / "etc" / "pip.conf").write_text(f"[global]\nindex-url = file://{_INDEX}\n")
        subprocess.run(
            ["git", "clone", "--quiet", "--no-hardlinks", ROOT, self.path], check=True, timeout=120
        )
        lan.ssh(server, f"chmod -R a+rX /opt/python {_INDEX} /etc/pip.conf && chown -R {USER}: {DIRECTORY}")

    def command(self, script: str) -> list[str]:
        """Return the command line that runs a bash script in the clone, in a new login of the user."""
        return [*self._ssh, f"cd {DIRECTORY} && exec bash -lc {shlex.quote(script)}"]

    def run(
        self, script: str, *, check: bool = True, timeout_s: float = 900
    ) -> subprocess.CompletedProcess[str]:
        """Run `command` and wait for it to exit."""
        done = subprocess.run(
            self.command(script), capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL, timeout=timeout_s,
        )  # fmt: skip
        assert not check or done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}"
        return done
