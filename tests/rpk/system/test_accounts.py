"""Tests of creating the data directory for a service account."""

import os

import pytest

from rpk.out.errors import OperationFailed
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
