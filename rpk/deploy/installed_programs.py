"""Deletes the programs that deployments have installed on a host."""

from __future__ import annotations

import os
from collections.abc import Callable

from rpk.deploy.host_setup import STEP_S, SUDO_LINK
from rpk.deploy.release import PACKAGED_PROGRAM, PROGRAM
from rpk.redpanda import service_unit
from rpk.system.installation import DIRECTORY, LAUNCHER
from rpk.system.remote import Remote
from rpk.tune import root_program


def removal_script(root: str = "") -> str:
    """Return a repeatable script that deletes only what it recognizes, and warns of what it leaves.

    `root` is prefixed to every path.
    """
    program, launcher, packaged, link, directory, copy = (
        root + path for path in (PROGRAM, LAUNCHER, PACKAGED_PROGRAM, SUDO_LINK, DIRECTORY, root_program.COPY)
    )
    units = root + os.path.dirname(service_unit.PATH)
    return f"""
warn() {{ echo "warning: $*" >&2; }}
is_ours() {{ [ -f "$1" ] && [ ! -L "$1" ] && head -c 200 "$1" | grep -aq '^# rpk '; }}
is_in_use() {{
    for process in $(grep -lsaF "$1/" /proc/[0-9]*/cmdline); do
        [ "${{process%/cmdline}}/root$1" -ef "$1" ] && return
    done
    return 1
}}
for unit in {units}/*.wants/*; do
    grep -s '^Exec' "$unit" | grep -qF -e {program} -e {packaged} -e {directory}/ || continue
    warn "the programs were kept, because ${{unit##*/}} runs them; disable it, and run the command again"
    exit 0
done
case $(readlink {link}) in {program} | {launcher}) is_ours "$(readlink {link})" || [ ! -e {link} ] && rm -f {link} ;; esac
for path in {program} {launcher} {copy}; do
    for file in "$path" "$path.new" "$path.next" "$path.next.new" "$path.former"; do
        ! is_ours "$file" || rm -f "$file" || exit
    done
done
for parent in {os.path.dirname(copy)} {directory}; do
    for tree in "$parent"/*; do
        [ -e "$tree/.done" ] && [ ! -L "$tree" ] || continue
        # Renamed first, so that an interrupted deletion leaves nothing that looks complete or foreign.
        is_in_use "$tree" || mv "$tree" "$parent/.new.${{tree##*/}}" || exit
    done
    rm -rf --one-file-system "$parent"/.new.* "$parent/.lock" || exit
    rmdir {os.path.dirname(launcher)} "$parent" 2>/dev/null
done
for path in {directory}/*; do
    if [ -e "$path/.done" ] && [ ! -L "$path" ]; then warn "a process still runs from $path; delete it afterwards"
    elif [ -e "$path" ]; then warn "$path was kept, because rpk does not recognize it"; fi
done
! is_ours {packaged} || warn "{packaged} belongs to the Debian package; remove it with apt-get remove rpk"
"""


def remove(host: Remote, warn: Callable[[str], object]) -> None:
    """Delete the executable, its unpacked releases and the link for sudo, unless an enabled unit needs them."""
    host.run(removal_script(), timeout_s=STEP_S, warn=warn)
