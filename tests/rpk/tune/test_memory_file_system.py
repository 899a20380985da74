"""The check of a data directory that is in memory."""

from types import SimpleNamespace

import pytest

from rpk.tune.checks.storage import DataDirectory, check_storage


@pytest.mark.parametrize(("filesystem", "is_erased"), [("tmpfs", True), ("ramfs", True), ("ext4", False)])
def test_only_an_in_memory_file_system_warns_of_data_loss(filesystem, is_erased):
    data = DataDirectory(
        path="/data", usable=True, problem="", free_bytes=0, filesystem=filesystem, io_config=True
    )
    (row,) = (each for each in check_storage(SimpleNamespace(targets=()), data) if each.name == "filesystem")
    assert (row.passed, row.severity) == (False, "warning")
    assert ("a reboot erases its records" in row.fix, "latency" in row.fix) == (is_erased, not is_erased)
