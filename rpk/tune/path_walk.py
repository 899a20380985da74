"""Follows a path as the kernel does, to find who can redirect it and which mounts it needs."""

import os
import stat
from collections.abc import Iterable, Iterator

from rpk.system.host import LINKS_MAX, HostReader


def entries(path: str, root: str = "") -> Iterator[str]:
    """Yield every directory entry that a lookup of `path` passes in the tree at `root`, also those that are missing."""
    directory, links = "/", 0
    rest = path.split("/")[::-1]
    yield directory
    while rest and links <= LINKS_MAX:
        entry = os.path.normpath(os.path.join(directory, rest.pop()))
        if entry == directory:
            continue
        yield entry
        try:
            target = os.readlink(root + entry)
        except OSError:
            directory = entry
        else:
            links += 1
            directory = "/" if target.startswith("/") else directory
            rest += target.split("/")[::-1]


def mount_paths(host: HostReader, paths: Iterable[str]) -> tuple[str, ...]:
    """Return the paths whose mounts make `paths` reachable. systemd adds their parents, but resolves no links."""
    found: list[str] = []
    for path in paths:
        found += [os.path.normpath(f"/{path.lstrip('/')}"), *entries(path, host.root)]
    return tuple(
        each
        for each in dict.fromkeys(found)
        if not any(other != each and other.startswith(f"{each.rstrip('/')}/") for other in found)
    )


def only_root_can_modify(path: str, host: HostReader | None = None) -> bool:
    """Return whether no other user can write to the absolute `path`, or replace a directory or link on the way to it.

    A path in the tree of `host` is followed only within that tree, whose owner stands for root.
    """
    tree = host.root if host else ""
    owner = os.stat(tree) if tree else None
    users, groups = {0, owner.st_uid if owner else 0}, {0, owner.st_gid if owner else 0}
    root = tree if path.startswith(f"{tree}/") else ""
    shared: set[str] = set()
    for entry in entries(path.removeprefix(root), root):
        is_in_shared = os.path.dirname(entry) in shared
        try:
            status = os.lstat(root + entry)
        except OSError:
            return not is_in_shared  # where anybody can create it
        if stat.S_ISLNK(status.st_mode):
            # A link cannot be edited, and its owner can replace it only in a sticky directory.
            if is_in_shared and status.st_uid not in users:
                return False
            continue
        if status.st_uid not in users:
            return False
        if status.st_mode & stat.S_IWOTH or (
            status.st_mode & stat.S_IWGRP and (status.st_gid not in groups or _has_acl(root + entry))
        ):
            if not (stat.S_ISDIR(status.st_mode) and status.st_mode & stat.S_ISVTX):
                return False
            shared.add(entry)
    return True


def _has_acl(path: str) -> bool:
    """Return whether the file has an ACL. Its group bits are then the limit for the users that the ACL names."""
    try:
        return hasattr(os, "listxattr") and "system.posix_acl_access" in os.listxattr(path)
    except OSError:
        return False
