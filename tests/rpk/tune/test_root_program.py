"""Which rpk the units run as root. tests/servers/test_manual.py makes and runs the copy."""

import os
import stat
import sys
from types import SimpleNamespace

import pytest

from rpk.tune import root_program
from rpk.tune.path_walk import only_root_can_modify


@pytest.mark.parametrize(
    ("user", "group", "mode", "expected"),
    [
        (0, 0, 0o775, True),
        (0, 0, 0o1777, True),
        (0, 50, 0o755, True),
        (0, 50, 0o775, False),
        (0, 0, 0o757, False),
        (1000, 0, 0o555, False),
    ],
)
def test_any_directory_above_a_program_decides_who_can_replace_it(monkeypatch, user, group, mode, expected):
    assert is_safe(monkeypatch, {"/srv": (user, group, stat.S_IFDIR | mode)}) is expected


@pytest.mark.parametrize(
    ("directory", "link_owner", "expected"),
    [((0, 0o755), 1000, True), ((1000, 0o755), 0, False), ((0, 0o1777), 0, True), ((0, 0o1777), 1000, False)],
)
def test_a_link_in_the_middle_of_a_chain_counts(monkeypatch, directory, link_owner, expected):
    user, mode = directory
    entries = {
        "/srv/clone": (0, 0, stat.S_IFLNK | 0o777),
        "/middle": (user, 0, stat.S_IFDIR | mode),
        "/middle/link": (link_owner, 0, stat.S_IFLNK | 0o777),
    }
    links = {"/srv/clone": "../middle/link", "/middle/link": "/opt"}
    assert is_safe(monkeypatch, entries, links) is expected


def test_an_acl_can_let_a_user_write_to_a_file_of_roots_group(monkeypatch):
    monkeypatch.setattr(os, "listxattr", lambda path: ["system.posix_acl_access"], raising=False)
    assert not is_safe(monkeypatch, {"/srv": (0, 0, stat.S_IFDIR | 0o775)})


def is_safe(monkeypatch, entries, links=None):
    """Judge /srv/clone/rpk on a host where everything but `entries` is a directory of root."""

    def status(path):
        user, group, mode = entries.get(path, (0, 0, stat.S_IFDIR | 0o755))
        return SimpleNamespace(st_uid=user, st_gid=group, st_mode=mode)

    def target(path):
        if path not in (links or {}):
            raise OSError("not a link")
        return links[path]

    with monkeypatch.context() as patch:
        patch.setattr(os, "lstat", status)
        patch.setattr(os, "readlink", target)
        return only_root_can_modify("/srv/clone/rpk")


@pytest.mark.parametrize("modifiable", [sys.executable, root_program.__file__], ids=os.path.basename)
def test_a_modifiable_interpreter_or_source_needs_a_copy(monkeypatch, modifiable):
    monkeypatch.setattr(root_program, "only_root_can_modify", lambda path: path != modifiable)
    assert root_program.choose({}).argv == (root_program.COPY,)


def test_an_installation_of_root_is_used_in_place(monkeypatch):
    monkeypatch.setattr(root_program, "only_root_can_modify", lambda path: True)
    assert root_program.choose({}).preparation == ""
