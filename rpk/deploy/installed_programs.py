"""Deletes the programs that deployments have installed on a host."""

import os
from collections.abc import Callable

from rpk.deploy.host_setup import STEP_S, SUDO_LINK
from rpk.deploy.release import PACKAGED_PROGRAM, PROGRAM
from rpk.deploy.scripts import script
from rpk.redpanda import service_unit
from rpk.system.installation import DIRECTORY, LAUNCHER
from rpk.system.remote import Remote
from rpk.tune import root_program


def removal_script(root: str = "") -> str:
    """Return a repeatable script that deletes only what it recognizes, and warns of what it leaves.

    `root` is prefixed to every path.
    """
    paths = {
        "program": PROGRAM,
        "launcher": LAUNCHER,
        "packaged": PACKAGED_PROGRAM,
        "link": SUDO_LINK,
        "directory": DIRECTORY,
        "copy": root_program.COPY,
        "units": os.path.dirname(service_unit.PATH),
    }
    return script("remove_programs", **{name: root + path for name, path in paths.items()})


def remove(host: Remote, warn: Callable[[str], object]) -> None:
    """Delete the executable, its unpacked releases and the link for sudo, unless an enabled unit needs them."""
    host.run(removal_script(), timeout_s=STEP_S, warn=warn)
