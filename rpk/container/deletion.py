"""Deletes a local cluster's directory, except for file systems that are mounted in it."""

import os
import re
import shutil
from collections.abc import Collection
from contextlib import suppress

from rpk.system.mounts import parse_mounts

_OWN = re.compile(r"node-\d+(/data)?")
"""The directories that hold a broker's data even if they are mount points."""


def foreign_mounts(directory: str) -> list[str]:
    """Return the mount points in a cluster's directory whose files are not deleted with it."""
    root = os.path.realpath(directory)
    return [each for each in _mount_points(root) if not _OWN.fullmatch(os.path.relpath(each, root))]


def delete(directory: str) -> bool:
    """Delete all that can be deleted. Return whether only mount points and the paths to them remain."""
    root = os.path.realpath(directory)
    points = [*_mount_points(root), *([root] if os.path.ismount(root) else [])]
    # Nothing is known about the other files at the target of a link.
    return not os.path.islink(directory) and _delete(root, points, foreign_mounts(root))


def _delete(path: str, points: Collection[str], kept: Collection[str]) -> bool:
    if path in kept:
        return True
    if any(each == path or each.startswith(f"{path}/") for each in points):
        try:
            results = [_delete(os.path.join(path, name), points, kept) for name in os.listdir(path)]
        except OSError:
            return False
        return all(results)
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path, ignore_errors=True)
    else:
        with suppress(OSError):
            os.unlink(path)
    return not os.path.lexists(path)


def _mount_points(root: str) -> list[str]:
    try:
        with open("/proc/self/mountinfo", errors="surrogateescape") as table:
            points = {each.point for each in parse_mounts(table.read())}
    except FileNotFoundError:  # macOS has no bind mounts, so the devices tell
        paths = (os.path.join(parent, name) for parent, names, _ in os.walk(root) for name in names)
        points = set(filter(os.path.ismount, paths))
    return sorted(each for each in points if each.startswith(f"{root}/"))
