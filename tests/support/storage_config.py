"""The storage settings of fixtures that open storage in the test's own process."""

from functools import partial

from engine.storage.config import StorageConfig

small_wal_config = partial(StorageConfig, wal_file_bytes=2 << 20)
"""Each open zeroes and syncs a spare write-ahead file. At the default size, the tests would write tens of gigabytes."""
