"""Copies the running pip installation to /opt/rpk, for use by the broker's service.

The original is often in a home directory. The service's user cannot read it there, and a `git pull` or `pip install` would
change the code of a running broker. The service also runs the tuners as root, so only root may be able to modify its code.

The copy is made by running this file as root, where sudo may hide the user's packages, so it imports only the standard library.
"""

import hashlib
import os
import platform
import shutil
import site
import stat
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

DIRECTORY = "/opt/rpk"
LAUNCHER = f"{DIRECTORY}/bin/rpk"
PACKAGES = ("rpk", "engine", "rpk_transform")
_SOURCE = Path(__file__).resolve().parents[2]
_PYTHON = f"python{sys.version_info.major}.{sys.version_info.minor}"
_COMPLETE = ".done"
"""Marks a complete copy. The `make dist` executable uses the same name, and `rpk.system.program` looks for it."""
_EDITABLE = ("__editable__*", "*.egg-link")
"""Files that would make the copy import from a source checkout."""


def code() -> bytes:
    """Return the names and contents of the packages' files, for hashing."""
    return b"".join(
        os.fsencode(path.relative_to(_SOURCE)) + path.read_bytes()
        for package in PACKAGES
        for path in sorted((_SOURCE / package).rglob("*"))
        if path.is_file() and path.suffix not in (".pyc", ".c")
    )


def version() -> str:
    """Return the package version, followed by a hash of the code, the interpreter and the installed libraries."""
    from importlib import metadata

    digest = hashlib.sha256(sys.version.encode() + code())
    for directory in _site_directories():
        digest.update(" ".join(sorted(path.name for path in Path(directory).glob("*-info"))).encode())
    return f"{metadata.version('rpk')}-{digest.hexdigest()[:10]}"


def launcher(version: str) -> str:
    """Return the script that starts the copy. Its header is that of the `make dist` executable."""
    copy = f"{DIRECTORY}/{version}"
    return (
        f"#!/bin/sh\n# rpk {version} for Linux on {platform.machine()}, copied from a pip installation.\n"
        f"[ ! -d {copy}/libpython ] || export LD_LIBRARY_PATH={copy}/libpython\n"
        f'[ ! -d {copy}/python/ssl ] || export OPENSSL_CONF="${{OPENSSL_CONF:-{copy}/python/ssl/openssl.cnf}}" '
        f'SSL_CERT_FILE="${{SSL_CERT_FILE:-{copy}/python/ssl/cert.pem}}"\n'
        f'export RPK_FILE="$(readlink -f "$0")"\n'
        f'exec {copy}/bin/python -I -m rpk.cli.main "$@"\n'
    )


def copy_command(version: str) -> list[str]:
    """Return the command line that creates the copy."""
    return [sys.executable, "-I", __file__, f"{DIRECTORY}/{version}", *_site_directories()]


def _site_directories() -> list[str]:
    """Return the directories of installed libraries, in import order."""
    known = {*site.getsitepackages(), site.getusersitepackages()}
    return [entry for entry in sys.path if entry in known and os.path.isdir(entry)]


def copy(target: Path, site_directories: Sequence[str]) -> None:
    """Create a virtual environment with rpk and its libraries at `target`, unless a complete one exists."""
    # After any other error, the copy may be complete and in use.
    with suppress(FileNotFoundError):
        (target / _COMPLETE).stat()
        return
    os.umask(0o022)
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    python = Path(sys.base_prefix, "bin", _PYTHON)
    if not python.exists():
        python = Path(sys.executable).resolve()
    # A Python that make installed into the clone is deleted with it, whoever owns it.
    if not _is_system_path(python) or python.is_relative_to(_SOURCE):
        python = _copy_interpreter(python, target)
    # The layout of PEP 405. The venv module would describe the interpreter that runs it, not the copied one.
    (target / "bin").mkdir()
    (target / "bin" / "python").symlink_to(python)
    (target / "pyvenv.cfg").write_text(f"home = {python.parent}\ninclude-system-site-packages = false\n")
    libraries = target / "lib" / _PYTHON / "site-packages"
    for directory in reversed(site_directories):
        _copy_tree(Path(directory), libraries, *_EDITABLE)
    for package in PACKAGES:
        if (_SOURCE / package).is_dir():
            _copy_tree(_SOURCE / package, libraries / package)
    _remove_outdated_modules(libraries)
    subprocess.run(["chmod", "-R", "a+rX,go-w", target], check=True)
    os.sync()
    (target / _COMPLETE).touch()


def _remove_outdated_modules(libraries: Path) -> None:
    """Delete the copy's compiled modules unless its own engine accepts them."""
    check = "import engine; raise SystemExit(engine.build_mismatch() is not None)"
    if subprocess.call([sys.executable, "-BES", "-c", check], cwd=libraries):
        for path in list(libraries.glob("engine/**/*.so")):
            path.unlink()


def _is_system_path(path: Path) -> bool:
    """Return whether every user can execute `path`, and root owns it and all directories above it."""
    resolved = path.resolve()
    statuses = (each.stat() for each in (resolved, *resolved.parents))
    return all(status.st_uid == 0 and status.st_mode & stat.S_IXOTH for status in statuses)


def _copy_interpreter(python: Path, target: Path) -> Path:
    """Copy a Python that pyenv, uv or conda installed for one user, and return the new executable."""
    base = target / "python"
    _copy_tree(Path(sys.base_prefix, "lib"), base / "lib", "site-packages", "test", "*.a")
    # conda's OpenSSL names its original directory, which the service cannot read and root must not obey.
    if (openssl := Path(sys.base_prefix, "ssl")).is_dir():
        _copy_tree(openssl, base / "ssl", "private")
        if (store := (openssl / "cert.pem").resolve()).is_relative_to("/etc"):  # follow the host's updates
            (base / "ssl" / "cert.pem").unlink(missing_ok=True)
            (base / "ssl" / "cert.pem").symlink_to(store)
    (base / "bin").mkdir()
    shutil.copy(python, base / "bin" / _PYTHON)
    # A shared build finds libpython by an absolute path, which the launcher overrides with this directory.
    for library in (base / "lib").glob("libpython*.so*"):
        (target / "libpython").mkdir(exist_ok=True)
        (target / "libpython" / library.name).symlink_to(library)
    return base / "bin" / _PYTHON


def _copy_tree(source: Path, target: Path, *ignored: str) -> None:
    # Links are followed: their targets may be in the user's home directory too.
    ignore = shutil.ignore_patterns(*ignored)
    shutil.copytree(source, target, ignore=ignore, dirs_exist_ok=True, ignore_dangling_symlinks=True)


if __name__ == "__main__":
    try:
        copy(Path(sys.argv[1]), sys.argv[2:])
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: cannot copy the installation to {sys.argv[1]}\ncause: {str(error)[:300]}")
