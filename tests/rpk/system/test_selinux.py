"""The programs of units under SELinux, with stand-ins for labels and restorecon: no test host has SELinux."""

import errno
import os

import pytest

from rpk.system import selinux
from rpk.tune import root_program


@pytest.fixture
def label(tmp_path, monkeypatch):
    """Enable SELinux for the next boot, and return the file that holds the type of every program."""
    (tmp_path / "config").write_text("# SELINUX=disabled\nSELINUX=enforcing\n")
    monkeypatch.setattr(selinux, "CONFIG", str(tmp_path / "config"))
    monkeypatch.setattr(selinux, "STATE", str(tmp_path / "absent"))
    file = tmp_path / "label"

    def read(_path, _name):
        if not file.read_text():
            raise OSError(errno.ENODATA, "no label")
        return f"system_u:object_r:{file.read_text()}:s0\0".encode()

    monkeypatch.setattr(os, "getxattr", read, raising=False)
    return file


@pytest.mark.parametrize(
    ("path", "kind", "is_copied"),
    [
        ("/root/rpk", "admin_home_t", True),
        ("/root/rpk", "", True),
        ("/root/rpk", "bin_t", False),
        ("/usr/local/bin/rpk", "user_home_t", True),
        ("/usr/local/bin/rpk", "user_tmp_t", True),
        ("/usr/local/bin/rpk", "", False),
    ],
)
def test_root_runs_a_copy_of_a_program_with_a_users_label(label, monkeypatch, path, kind, is_copied):
    label.write_text(kind)
    monkeypatch.setattr(root_program, "program", lambda _: [path])
    monkeypatch.setattr(root_program, "only_root_can_modify", lambda _: True)
    assert root_program.choose({"RPK_FILE": path}).argv == (root_program.COPY if is_copied else path,)
    (label.parent / "config").write_text("SELINUX=disabled\n")
    assert root_program.choose({"RPK_FILE": path}).argv == (path,)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("before", "default", "after", "warns"),
    [
        ("user_home_t", "bin_t", "bin_t", False),
        ("user_home_t", "user_home_t", "user_home_t", True),
        ("bin_t", "var_t", "bin_t", False),
    ],
    ids=["moved", "still at home", "labeled by the operator"],
)
def test_only_a_users_label_is_restored(label, monkeypatch, before, default, after, warns):
    label.write_text(before)
    tool = label.parent / "restorecon"
    tool.write_text(f'#!/bin/sh\n[ "$*" = /srv/rpk ] && printf {default} >{label}\n')
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", str(label.parent))
    selinux.restore_label("/srv/rpk")
    assert (label.read_text(), selinux.denial_warning("/srv/rpk") is not None) == (after, warns)
