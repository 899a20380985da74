"""Tests of creating the data directory for a service account."""

import grp
import os

import pytest

from rpk.out.errors import OperationFailed
from rpk.system import accounts
from rpk.system.accounts import ensure_owned_directory

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away"),
]


def test_parent_directories_get_mode_755_regardless_of_umask(tmp_path):
    tmp_path.chmod(0o700)
    before = os.umask(0o077)
    try:
        with pytest.raises(OperationFailed, match="the user nobody cannot write to"):
            ensure_owned_directory(str(tmp_path / "a" / "b" / "data"), "nobody")
    finally:
        os.umask(before)
    assert [(tmp_path / path).stat().st_mode & 0o777 for path in ("a", "a/b", "a/b/data")] == [
        0o755,
        0o755,
        0o750,
    ]


def test_user_joins_an_existing_group_of_its_name(tmp_path, monkeypatch):
    useradd = tmp_path / "useradd"
    useradd.write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/arguments\n')
    useradd.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    accounts.ensure("tty", home="/nonexistent")  # a group without a user
    arguments = (tmp_path / "arguments").read_text().split()
    assert f"--gid={grp.getgrnam('tty').gr_gid}" in arguments
    assert "--user-group" not in arguments
