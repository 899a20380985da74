"""The rpk that units run as root to tune the host: this one if only root can modify it and systemd may run it, otherwise a copy.

The copy has its own directory, so it never replaces the broker's program, and the `make dist` executable, which deletes
unused versions in /opt/rpk, leaves it alone.
"""

import os
import shlex
import sys
from collections.abc import Mapping
from dataclasses import dataclass

from rpk.system import installation, selinux
from rpk.system.program import FILE, program
from rpk.system.remote import Local
from rpk.tune.parameters import BROKER_UNIT
from rpk.tune.path_walk import only_root_can_modify
from rpk.tune.persist import UNIT

_SUBDIRECTORY = "tune"
DIRECTORY = f"{installation.DIRECTORY}/{_SUBDIRECTORY}"
COPY = f"{DIRECTORY}/rpk"
REMOVAL = f"grep -qsF {COPY} {UNIT} {BROKER_UNIT} || rm -rf {DIRECTORY}"
"""A script that deletes the copy unless a unit runs it."""
_TIMEOUT_S = 600.0


@dataclass(frozen=True, slots=True)
class RootProgram:
    """The argv that starts rpk, and the script that must create it first if it is a copy."""

    argv: tuple[str, ...]
    preparation: str = ""


def choose(environment: Mapping[str, str]) -> RootProgram:
    """Return the program for a unit of this machine, without changing anything."""
    argv = program(environment)
    is_one_file = argv == [environment.get(FILE)]
    code = [argv[0]] if is_one_file else [argv[0], __file__, sys.executable]
    if all(map(only_root_can_modify, code)) and not selinux.may_deny_service(argv[0]):
        return RootProgram(tuple(argv))
    if is_one_file:
        version, steps = "", [f"cat {shlex.quote(argv[0])} >{COPY}.new"]
    else:
        version = installation.version()
        name = f"{_SUBDIRECTORY}/{version}"
        steps = [
            shlex.join(installation.copy_command(name)),
            f"printf %s {shlex.quote(installation.launcher(name))} >{COPY}.new",
        ]
    steps += [
        f"chmod 755 {COPY}.new",
        f"{COPY}.new --version >/dev/null",
        f"sync {COPY}.new",
        f"mv {COPY}.new {COPY}",
        f"find {DIRECTORY} -mindepth 1 -maxdepth 1 -type d ! -name {shlex.quote(version)} -exec rm -r {{}} +",
    ]
    return RootProgram((COPY,), " &&\n".join(["umask 022", f"mkdir -p {DIRECTORY}", *steps]))


def prepare(preparation: str) -> None:
    """Run the script of a `RootProgram`. Requires root."""
    if preparation:
        _run(preparation)


def remove_unused() -> None:
    """Delete the copy unless a unit runs it. Requires root."""
    if os.path.isdir(DIRECTORY):
        _run(REMOVAL)


def _run(script: str) -> None:
    Local("").run(script, timeout_s=_TIMEOUT_S)
