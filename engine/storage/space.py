"""Admission control for appends, based on free disk space and on unflushed bytes in memory.

Clients' new records are rejected below `storage_min_free_bytes`. Batches that reads and deletions wait for are
stored down to a lower floor. The broker's own records (the controller's log, group offsets) are accepted until the
disk and the reserve are full; see `reserve`.
"""

import asyncio
import logging
import shutil
from typing import NamedTuple

from engine.base.conditions import Kind
from engine.base.os_conditions import NO_SPACE, READ_ONLY, report_cause
from engine.storage.chunk import Backlog
from engine.storage.config import MIB
from engine.storage.context import StorageContext
from engine.storage.errors import StorageError, StorageFailed, StorageFull
from engine.storage.reserve import PROTECTED_FROM_CLIENTS, ReservedDisk, protected_share

_FREE_AFTER_NO_SPACE_BYTES = 4 * MIB
"""After ENOSPC, the reported free space decides again once it is at least this much."""
_FLOOR_BYTES = 64 * MIB
"""Required batches leave this much free (or a quarter of the configured minimum, if smaller)."""
_REPORT_WAIT_S = 0.5
"""How long an Admin API request waits for the current disk usage before it uses the previous value."""
_RESERVE_LEAVES_BYTES = 64 * MIB
"""The reserve is refilled only if this much stays free (or the configured minimum, if smaller)."""

logger = logging.getLogger(__name__)

_REPLICATION_EFFECTS = ("appends_dropped", "stalled_replicas", "under_replicated_partitions")
DISK_FULL = Kind(
    name="disk_full",
    area="disk",
    summary="a broker's free disk space is below its minimum",
    fix="free disk space, delete topics or shorten retention (rpk cluster logdirs describe --aggregate-into "
    "topic --sort-by-size shows usage); if the reserve is too large, lower it with "
    "rpk cluster config set storage_min_free_bytes N",
    logger=logger,
    critical=True,
    explains=("high_disk_usage_nodes", *_REPLICATION_EFFECTS),
)
DISK_OVERLOADED = Kind(
    name="disk_overloaded",
    area="disk",
    summary="a broker's disk cannot keep up with the writes",
    fix="look for other users of the disk and for volume throughput limits (iostat -x); limit producers with "
    "rpk cluster quotas alter, or add brokers or faster disks",
    logger=logger,
    after_s=20.0,
    expires_s=5.0,
    explains=_REPLICATION_EFFECTS,
)


class Usage(NamedTuple):
    """The size of a file system, for reports."""

    free_bytes: int
    total_bytes: int


def _usage_of(directory: str) -> Usage | None:
    try:
        usage = shutil.disk_usage(directory)
    except OSError:
        return None
    return Usage(usage.free, usage.total)


class Space(Backlog):
    """The free space and append backlog of one data directory. Loop thread only."""

    __slots__ = (
        "_context",
        "_filling_reserve",
        "_no_space",
        "_refreshing",
        "_refused_share",
        "_reported_full",
        "_was_out_of_bytes",
        "ahead_bytes_left",
        "failure",
        "free_bytes",
        "read_only",
        "syncs_fail",
        "usage",
    )

    def __init__(self, context: StorageContext) -> None:
        self._context = context
        self.refusing = False
        """Whether some appends are refused right now; `refusal` says which."""
        self.failure: StorageFailed | None = None
        """The error with which all appends fail until the next start, if any."""
        self.pending_bytes = 0
        """Appended but not yet flushed."""
        self.ahead_bytes_left = context.config.pending_bytes_max // 4
        """How many more pending bytes may be acknowledged because other replicas have them."""
        self.pending_bytes_hard_max = 2 * context.config.pending_bytes_max + self.ahead_bytes_left
        self.free_bytes = 0
        """The file system's free bytes at the last `refresh`, minus the bytes flushed since."""
        self.usage: Usage | None = None
        """As of the last `refresh`, or None if it could not be read."""
        self._refreshing: asyncio.Task[None] | None = None
        self.read_only = False
        """Whether the file system is mounted read-only, as of the last `refresh`."""
        self._no_space = False
        """Whether a client's append got ENOSPC."""
        self.syncs_fail = False
        """Whether syncs keep failing for lack of space, as on a thin volume whose file system still reports free bytes."""
        self._refused_share = PROTECTED_FROM_CLIENTS
        """A full disk refuses topics from this `protected_share` on: the lowest that got ENOSPC since the last `refresh`."""
        self._reported_full = False
        self._was_out_of_bytes = False
        self._filling_reserve = False

    @property
    def full(self) -> bool:
        """Whether clients' records are rejected for lack of disk space."""
        return self._has_less_than(self._context.config.min_free_bytes)

    @property
    def room_bytes(self) -> int:
        """How many bytes of new records leaders may still send to this disk while it is `full`.

        Half a floor is kept back for transaction markers, indexes and other programs.
        """
        kept = self._floor_bytes * 3 // 2 + self.pending_bytes
        return 0 if self.failure is not None or self._has_less_than(kept) else self.free_bytes - kept

    @property
    def _floor_bytes(self) -> int:
        return min(self._context.config.min_free_bytes // 4, _FLOOR_BYTES)

    def _has_less_than(self, free_bytes: int) -> bool:
        return self._no_space or self.syncs_fail or self.free_bytes < free_bytes

    @property
    def congested(self) -> bool:
        """Whether callers should stop taking in more until `pending_bytes` falls."""
        return self.pending_bytes >= self._context.config.pending_bytes_max

    def refusal(self, topic: str, *, is_required: bool = False) -> StorageError | None:
        """Return the error for an append to `topic`, or None if it is allowed.

        A batch `is_required` if records that a leader has already accepted cannot be read or deleted without it.
        """
        if self._context.closed:
            return StorageFailed("the storage is closed")
        if self.failure is not None:
            return self.failure
        if self.pending_bytes >= self.pending_bytes_hard_max:
            return StorageFull(
                f"{self.pending_bytes} bytes are waiting to be written, which reaches the limit"
            )
        minimum = self._floor_bytes if is_required else self._context.config.min_free_bytes
        if self._has_less_than(minimum) and protected_share(topic) >= self._refused_share:
            return StorageFull(self._low_space())
        return None

    def flushed(self, size: int) -> None:
        """Account for `size` pending bytes that were written or dropped."""
        self.pending_bytes -= size
        self.free_bytes -= size
        if self.refusing or self.free_bytes < self._context.config.min_free_bytes:
            self.update()

    def no_space_for(self, topic: str) -> None:
        self._no_space = True
        self._refused_share = min(self._refused_share, protected_share(topic))
        self.update()

    def poll(self) -> None:
        """Report a write backlog, and start a `refresh` unless the last one still waits for the disk."""
        context = self._context
        if self.congested:
            DISK_OVERLOADED.report(
                "", f"{self.pending_bytes} bytes are waiting to be written to {context.directory}"
            )
        self._start_refresh()

    def _start_refresh(self) -> asyncio.Task[None]:
        if self._refreshing is None or self._refreshing.done():
            self._refreshing = self._context.background.spawn(self.refresh)
        return self._refreshing

    async def refresh_for_report(self) -> None:
        """Bring `usage` up to date, unless the disk is too slow to respond."""
        if not self._context.closed:
            await asyncio.wait((self._start_refresh(),), timeout=_REPORT_WAIT_S)

    async def refresh(self) -> None:
        """Read the free space from the file system."""
        context = self._context
        disk, directory = context.disk, context.directory

        def measure() -> tuple[int, bool, int, Usage | None]:
            missing = disk.missing_bytes if isinstance(disk, ReservedDisk) else 0
            return disk.free_bytes(directory), disk.is_read_only(directory), missing, _usage_of(directory)

        try:
            self.free_bytes, read_only, missing, self.usage = await context.background.run_metadata(measure)
            self._report_read_only(read_only=read_only)
        except OSError as error:
            missing, self.usage = 0, None
            if not report_cause(error, f"reading the free space of {context.directory}"):
                logger.warning("cannot read the free space of %s: %s", context.directory, error)
        if self.free_bytes >= _FREE_AFTER_NO_SPACE_BYTES:
            self._no_space = False
        is_out_of_bytes = self._no_space or self.free_bytes < context.config.min_free_bytes
        if self._was_out_of_bytes and not is_out_of_bytes:  # free bytes say nothing about inodes
            NO_SPACE.clear()
        self._was_out_of_bytes = is_out_of_bytes
        self._refused_share = PROTECTED_FROM_CLIENTS  # the next append tries again
        self.update()
        if self._reported_full:
            self._report_full()
        self._fill_reserve(missing)

    def update(self) -> None:
        """Decide again whether appends are refused, and log a change."""
        full, closed = self.full, self._context.closed or self.failure is not None
        self.refusing = closed or full or self.pending_bytes >= self.pending_bytes_hard_max
        if full is self._reported_full or closed:
            return
        self._reported_full = full
        if full:
            self._report_full()
        else:
            DISK_FULL.clear()
            logger.info("%d bytes are free on the disk: accepting produce requests again", self.free_bytes)

    def _report_full(self) -> None:
        DISK_FULL.report("", f"{self._low_space()}; produce requests are rejected until space is available")

    def _low_space(self) -> str:
        if self.syncs_fail:
            return f"the broker's disk is full: syncs in {self._context.directory} find no space; check the volume's thin pool or quota"
        return (
            f"the broker's disk is full: {max(self.free_bytes, 0)} bytes are free in {self._context.directory}, "
            f"storage_min_free_bytes reserves {self._context.config.min_free_bytes}"
        )

    def _report_read_only(self, *, read_only: bool) -> None:
        """Report a read-only file system before a write fails. The kernel remounts a damaged one read-only."""
        context = self._context
        if read_only:
            READ_ONLY.report(
                "", f"the file system of {context.directory} is read-only: nothing can be written"
            )
        elif self.read_only:
            READ_ONLY.clear()
        self.read_only = read_only

    def _fill_reserve(self, missing: int) -> None:
        """Fill the reserve again if some of it was used and there is space."""
        context = self._context
        disk = context.disk
        if not isinstance(disk, ReservedDisk) or self._filling_reserve or context.closed:
            return
        if not missing or self.free_bytes - missing < min(
            context.config.min_free_bytes, _RESERVE_LEAVES_BYTES
        ):
            return
        self._filling_reserve = True

        async def fill() -> None:
            try:
                await context.background.run(disk.fill)
            finally:
                self._filling_reserve = False

        context.background.spawn(fill)
