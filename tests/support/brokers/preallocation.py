"""A wait for the files that a new broker allocates in the background."""

from pathlib import Path

from engine.storage import layout
from engine.storage.config import StorageConfig
from engine.storage.reserve import RESERVE_BYTES
from tests.support.file_sizes import total_size
from tests.support.waiting import wait_until


def wait_until_preallocated(data_directory: Path) -> None:
    """Wait for the reserve and the spare write-ahead file. On a full disk, an incomplete spare would be freed."""
    wal, spare_bytes = data_directory / layout.WAL_DIRECTORY, StorageConfig().wal_file_bytes
    wait_until(lambda: total_size([data_directory / layout.RESERVE]) == RESERVE_BYTES, "the reserve")
    wait_until(lambda: any(total_size([path]) == spare_bytes for path in wal.iterdir()), "the spare file")
