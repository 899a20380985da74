"""The tuner that saves core dumps in one directory."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Action, Comparison, Directory, WriteFile
from rpk.tune.facts.files import FileText
from rpk.tune.plan import Proposal, Setting
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

PATTERN = "/proc/sys/kernel/core_pattern"
HANDLER_DIRECTORY = "/var/lib/redpanda"
HANDLER = f"{HANDLER_DIRECTORY}/save_coredump"
MODE = 0o755


def handler(directory: str) -> str:
    """Return the script that the kernel pipes core dumps to. Its arguments are the process name, time and PID."""
    quoted = "'" + directory.replace("'", "'\\''") + "'"
    return f"""#!/bin/sh
# Made by rpk redpanda tune coredump: keeps core dumps of crashed programs in one directory.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 077
directory={quoted}
name=$(printf '%s' "$1" | tr -c 'A-Za-z0-9._-' '_')
file="$directory/core.$name-$(date -u -d "@$2" +%Y%m%dT%H%M%SZ 2>/dev/null || printf '%s' "$2")-$3"
mkdir -p "$directory" || exit 1
if cat > "$file"; then
    logger -t save_coredump "kept $file" 2>/dev/null
else
    rm -f "$file"
    logger -t save_coredump "could not keep $file" 2>/dev/null
    exit 1
fi
exit 0
"""


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Install the handler, then point the kernel at it."""
    current = facts.sysctls.get(PATTERN)
    if current is None:
        return Proposal(unsupported=f"{PATTERN} does not exist")
    desired = FileText(text=handler(parameters.coredump_directory), mode=MODE)
    actions: list[Action] = []
    at = ""
    for part in HANDLER_DIRECTORY.strip("/").split("/"):
        at = f"{at}/{part}"
        if at not in facts.present:
            actions.append(Directory(path=at, why="directory for the core dump handler"))
    if facts.files.get(HANDLER) != desired:
        actions.append(
            WriteFile(
                path=HANDLER,
                old=facts.files.get(HANDLER),
                new=desired,
                why=f"saves core dumps in {parameters.coredump_directory}",
            )
        )
    setting = Setting(
        path=PATTERN,
        comparison=Comparison.TEXT,
        current=current,
        desired=f"|{HANDLER} %e %t %p",
        why="pipes core dumps to the handler, regardless of ulimit",
        persist="sysctl",
    )
    return Proposal(settings=(setting,), actions=tuple(actions))


TUNER = Tuner(
    name="coredump",
    key="tune_coredump",
    summary="Save core dumps in one directory.",
    what="Installs /var/lib/redpanda/save_coredump and points kernel.core_pattern at it; dumps go to rpk.coredump_dir "
    "(default /var/lib/redpanda/coredump) as core.NAME-TIME-PID.",
    why="Crashes are hard to diagnose without a core dump. By default, dumps go to the working directory or are discarded.",
    risk="Applies to every process on the host. A dump is as large as the process's memory, so monitor the directory's size.",
    prod="keep",
    files=(HANDLER,),
    paths=("/var", "/var/lib", HANDLER_DIRECTORY),
    plan=plan,
)
