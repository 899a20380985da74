"""Crash loop detection: a broker that crashes repeatedly refuses to start and reports why.

`startup_log` holds the number of unclean starts, the time of the last start and a checksum of redpanda.yaml.
The count is reset by a clean stop, an hour without a start, or a change to redpanda.yaml.
"""

import logging
import struct
from pathlib import Path

from crc32c import crc32c

from engine.base.clock import Clock
from engine.base.conditions import Kind
from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.storage.checked_file import FileFormat, read_whole, replace_file, seal, unseal
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

NAME = "startup_log"
_MAGIC = b"STRT"
_VERSION = 1
FORMAT = FileFormat(NAME, _MAGIC, _VERSION)
_BODY = struct.Struct(">IQI")
RESET_AFTER_MS = 3_600_000

CRASHING = Kind(
    name="crash_loop",
    area="brokers",
    summary="a broker has crashed or was killed repeatedly",
    fix="read the end of its log before each start; if it shows no error, look for the out-of-memory killer (dmesg), "
    "a liveness probe, or a supervisor that stops it with SIGKILL",
    logger=logging.getLogger(__name__),
    expires_s=600.0,
    log_level=logging.INFO,
)


class CrashLoop:
    """The crash counter of one data directory."""

    def __init__(self, disk: Disk, directory: Path, clock: Clock) -> None:
        self._disk = disk
        self._path = str(directory / NAME)
        self._clock = clock

    def begin(self, limit: int | None, config_file: Path) -> int:
        """Count this start and return the number of earlier unclean starts. Raises `StartFailed` at `limit`
        or more.

        Failure to read or write the counter never prevents startup.
        """
        try:
            checksum = crc32c(config_file.read_bytes())
        except OSError:
            checksum = 0
        now_ms = self._clock.wall_ms()
        count = self._unclean_starts(now_ms, checksum)
        if limit is not None and count >= limit:
            raise StartFailed(
                f"the node stopped uncleanly {count} times within an hour; check its log, then delete {self._path} "
                f"or raise redpanda.crash_loop_limit ({limit})",
                ExitCode.CRASH_LOOP,
            )
        if count > 1:
            refusal = "" if limit is None else f"; at {limit} (redpanda.crash_loop_limit) it refuses to start"
            CRASHING.report("", f"{count} unclean stops in a row, less than an hour apart{refusal}")
        self._write(count + 1, now_ms, checksum)
        return count

    def stopped_cleanly(self) -> None:
        """Reset the counter."""
        try:
            self._disk.unlink(self._path)
        except OSError:
            return

    def _unclean_starts(self, now_ms: int, checksum: int) -> int:
        try:
            data = read_whole(self._disk, self._path)
            if data is None:
                return 0
            count, last_ms, stored_checksum = _BODY.unpack(unseal(_MAGIC, _VERSION, data, self._path))
        except StorageError, OSError, struct.error:
            return 0
        if stored_checksum != checksum or not 0 <= now_ms - last_ms < RESET_AFTER_MS:
            return 0
        return int(count)

    def _write(self, count: int, now_ms: int, checksum: int) -> None:
        try:
            replace_file(self._disk, self._path, seal(_MAGIC, _VERSION, _BODY.pack(count, now_ms, checksum)))
        except OSError:
            return
