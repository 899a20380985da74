"""Parses /proc/self/mountinfo to find a directory's device, for which `stat` can be misleading."""

from collections.abc import Sequence
from dataclasses import dataclass

IN_MEMORY = ("tmpfs", "ramfs")
"""The file systems whose contents a reboot erases."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mount:
    """A mountinfo entry. `point` is the mount point, and `device` is `major:minor`."""

    point: str
    device: str
    filesystem: str
    source: str
    read_only: bool


def parse_mounts(text: str) -> tuple[Mount, ...]:
    """Return the mounts in order, skipping malformed lines."""
    mounts = []
    for line in text.splitlines():
        left, dash, right = line.partition(" - ")
        head, tail = left.split(), right.split()
        if dash and len(head) >= 6 and len(tail) >= 2:
            mounts.append(
                Mount(
                    point=_unescaped(head[4]),
                    device=head[2],
                    filesystem=tail[0],
                    source=_unescaped(tail[1]),
                    read_only="ro" in head[5].split(","),
                )
            )
    return tuple(mounts)


def mount_of(mounts: Sequence[Mount], path: str) -> Mount | None:
    """Return the mount that contains an absolute path. Of two mounts at the same point, the later one wins."""
    best: Mount | None = None
    for mount in mounts:
        point = mount.point.rstrip("/")
        covers = path == point or path.startswith(point + "/") or not point
        if covers and (best is None or len(point) >= len(best.point.rstrip("/"))):
            best = mount
    return best


def _unescaped(text: str) -> str:
    """Decode the octal escapes that mountinfo uses for spaces and other special characters."""
    parts = text.split("\\")
    done = parts[0]
    for part in parts[1:]:
        code = part[:3]
        octal = len(code) == 3 and all(digit in "01234567" for digit in code)
        done += chr(int(code, 8)) + part[3:] if octal else "\\" + part
    return done
