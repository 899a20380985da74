"""The release of rpk that a deployment installs: the executable or .deb of `make dist`, or this pip installation."""

import hashlib
import io
import os
import platform
import re
import shlex
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import BinaryIO

from rpk.config.run import Run
from rpk.out.errors import UsageError
from rpk.out.fix import shell_fix
from rpk.system import installation
from rpk.system.program import program
from rpk.system.remote import Local, Remote

PROGRAM = "/usr/local/bin/rpk"
PACKAGED_PROGRAM = "/usr/bin/rpk"
"""Where the .deb installs the executable."""
COPY_S = 600.0
_HEADER = re.compile(rb"#!/bin/sh\n# rpk (\S+) for Linux on (\w+),")
_AR_MAGIC = b"!<arch>\n"
_AR_HEADER_BYTES = 60


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """A program that starts one release of rpk."""

    source: str
    """The file as the user named it, for messages."""
    path: str
    """The local file to install."""
    version: str
    machine: str
    sha256: str
    flag: str = "--file"
    """The flag or key with which the user names another release, for messages."""
    package: str | None = None
    """The .deb that `path` was extracted from."""
    preparation: str = ""
    """A script that creates what the program needs. Only the launcher of a pip installation has one."""

    @property
    def default_program(self) -> str:
        """The path to install at. pip may own /usr/local/bin/rpk, so a launcher goes elsewhere."""
        return installation.LAUNCHER if self.preparation else PROGRAM


@contextmanager
def open_release(run: Run, path: str | None, flag: str) -> Iterator[Release]:
    """Provide the release at `path`, or the running one. Raises UsageError, which names `flag`, for an invalid file."""
    with tempfile.TemporaryDirectory(prefix="rpk-deploy-") as scratch:
        extracted = os.path.join(scratch, "rpk")
        if path is not None:
            release = _from_file(path, flag, extracted)
        else:
            release = _identify(program(run.environment)[0]) or _from_installation(extracted)
        yield replace(release, flag=flag)


def _runs_on(release: Release, hosts: Iterable[Remote]) -> bool:
    return not release.preparation or all(isinstance(host, Local) for host in hosts)


def for_preview(run: Run, release: Release, hosts: Iterable[Remote]) -> Release:
    """Return the release for a dry run of bootstrap, which can check hosts before their executable is built."""
    if _runs_on(release, hosts):
        return release
    run.out.warning("the real run needs an executable: use make deploy, or make dist and --file dist/rpk")
    return replace(release, version=release.version.partition("-")[0], preparation="")


def require_portable(release: Release, hosts: Iterable[Remote], flag: str) -> None:
    """Raise UsageError if the release only runs on this host, and `hosts` include another."""
    if not _runs_on(release, hosts):
        raise UsageError(
            "this installation of rpk cannot be copied to other hosts",
            cause="it was installed with pip and depends on this host's Python",
            hint=shell_fix(f"run {{}} and pass {flag} dist/rpk", "make dist"),
        )


def _from_file(path: str, flag: str, extracted: str) -> Release:
    hint = shell_fix(f"run {{}} and pass {flag} dist/rpk", "make dist")
    try:
        with open(path, "rb") as file:
            is_package = file.read(len(_AR_MAGIC)) == _AR_MAGIC
            if is_package:
                _extract_program(file, extracted)
        release = _identify(extracted if is_package else path)
    except OSError as error:
        raise UsageError(f"cannot read {path}", cause=error.strerror or str(error), hint=hint) from error
    except (tarfile.TarError, KeyError, ValueError, EOFError) as error:
        raise UsageError(f"{path} is not a complete package built by make dist", hint=hint) from error
    if release is None:
        raise UsageError(f"{path} is not an executable built by make dist", hint=hint)
    return replace(release, source=path, package=path) if is_package else release


def _extract_program(package: BinaryIO, target: str) -> None:
    """Write the executable in a .deb, which is an ar(1) archive, to `target`."""
    while header := package.read(_AR_HEADER_BYTES):
        size = int(header[48:58])
        member = package.read(size + size % 2)
        if header.startswith(b"data.tar"):
            with tarfile.open(fileobj=io.BytesIO(member[:size])) as archive:
                content = archive.extractfile(f".{PACKAGED_PROGRAM}")
                if content is not None:
                    with open(target, "wb") as file:
                        file.write(content.read())
                    return
    raise KeyError(PACKAGED_PROGRAM)


def _identify(path: str) -> Release | None:
    """Return the release of a file that has the header of the `make dist` executable, otherwise None."""
    with open(path, "rb") as file:
        header = _HEADER.match(file.read(200))
        if header is None:
            return None
        file.seek(0)
        sha256 = hashlib.file_digest(file, "sha256").hexdigest()
    return Release(
        source=path, path=path, version=header[1].decode(), machine=header[2].decode(), sha256=sha256
    )


def _from_installation(launcher_path: str) -> Release:
    version = installation.version()
    launcher = installation.launcher(version).encode()
    with open(launcher_path, "wb") as file:
        file.write(launcher)
    return Release(
        source="this installation",
        path=launcher_path,
        version=version,
        machine=platform.machine(),
        sha256=hashlib.sha256(launcher).hexdigest(),
        preparation=shlex.join(installation.copy_command(version)),
    )


def install(host: Remote, release: Release, target: str) -> None:
    """Install the program atomically, and run it once, which unpacks it and proves that it works on the host."""
    if release.preparation:
        host.run(release.preparation, timeout_s=COPY_S)
    new = shlex.quote(f"{target}.new")
    host.run(
        f"umask 022; mkdir -p {shlex.quote(os.path.dirname(target))} && cat >{new} && chmod 755 {new} && "
        f'[ "$(sha256sum {new} | cut -c1-64)" = {release.sha256} ] || {{ rm -f {new}; echo "the copy is incomplete" >&2; exit 1; }}\n'
        f"{new} --version && mv {new} {shlex.quote(target)}",
        timeout_s=COPY_S,
        file=release.path,
    )


def install_package(host: Remote, package: str) -> None:
    """Install a .deb, so that dpkg's records and the manual pages match the executable."""
    host.run(
        "directory=$(mktemp -d /var/tmp/rpk-XXXXXX) && trap 'rm -rf \"$directory\"' EXIT && "
        'cat >"$directory/rpk.deb" && dpkg --install "$directory/rpk.deb"',
        timeout_s=COPY_S,
        file=package,
    )
