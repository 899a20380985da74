"""The files that a removal deletes outside the data directory, and the mounts that it keeps inside it."""

import os
from collections.abc import Sequence

from rpk.config.host_access import AGENT_CA, AGENT_UNIT, AGENT_VARIABLES
from rpk.config.run import Run
from rpk.deploy import host_logins
from rpk.deploy.host_setup import DATA_SETTINGS, SUDO_LINK
from rpk.deploy.release import PROGRAM
from rpk.deploy.servers import JOIN_SECRET, Server
from rpk.deploy.stages import plan_table
from rpk.out.tables import Text
from rpk.redpanda import reserved_ports, service_unit
from rpk.system.installation import DIRECTORY, LAUNCHER
from rpk.tune import config_copy, persist, root_program

SERVICE = (
    service_unit.PATH,
    service_unit.FIRST_START_DROP_IN,
    service_unit.FIRST_START_FILE,
    reserved_ports.BOOT_FILE,
    config_copy.OF_SERVICE,
    JOIN_SECRET,
    host_logins.PATH,
    AGENT_VARIABLES,
    AGENT_CA,
)
AGENT = (f"{os.path.dirname(service_unit.PATH)}/{AGENT_UNIT}",)
TUNING = (persist.SYSCTL, persist.UDEV, persist.UNIT)
"""The files of a tuning that persists. The host's own journal has those of the single tuners."""
DATA = DATA_SETTINGS
PROGRAMS = (PROGRAM, SUDO_LINK, LAUNCHER, root_program.DIRECTORY, f"{DIRECTORY}/RELEASE")


def sentence(host: str, paths: Sequence[str]) -> str:
    """Return the plan's line for the files of a host."""
    return f"{host}: deletes, where present, {', '.join(paths)}"


def show_plan(run: Run, steps: Sequence[tuple[str, str, Sequence[str]]], lines: Sequence[str]) -> None:
    """Print a dry run's steps, each a host, a description and the deleted files, and then `lines` about those."""
    rows = [{"host": host, "does": does, "deletes": list(paths)} for host, does, paths in steps]
    shown = [{"host": host, "does": does} for host, does, _ in steps]
    table = plan_table(shown) if steps else Text("Nothing to remove.")
    run.out.document({"ok": True, "plan": rows}, table, *map(Text, lines))


def warn_of_mounts(run: Run, server: Server) -> None:
    """Name the file systems that --delete-data leaves in the data directory."""
    for point in server.inner_mounts:
        run.out.warning(
            f"{server.name}: {point} is a mounted file system, so its files are kept; "
            "unmount it and remove its mount point before you deploy the host again"
        )
