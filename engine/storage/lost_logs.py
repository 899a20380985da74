"""Logs that lost durable records, because their files were missing at startup or end too early.

The loss is detected from the checkpoint and the write-ahead log, which record each log's end. The checkpoint
lists a lost log until it is complete again. Raft decides what its replica may do meanwhile.
"""

import logging
from bisect import bisect_right
from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from engine.base.conditions import Kind
from engine.storage import log_end
from engine.storage.copy_detection import COPIED, COPY_KEY
from engine.wire.batch_header import HEADER_BYTES, BatchHeader, parse_header

if TYPE_CHECKING:
    from engine.storage.checkpointer import Checkpointer
    from engine.storage.flusher import Flusher
    from engine.storage.log import Log
    from engine.storage.wal_frame import Frame

logger = logging.getLogger(__name__)

_WITHOUT_WAL_KEY = "without_wal"
"""The checkpoint's key for the ids of the lost logs whose write-ahead log was missing after a crash."""

WAL_MISSING = Kind(
    name="write_ahead_log_missing",
    area="disk",
    summary="topic {subject} may have lost its latest acknowledged records",
    fix="if a copy of the data directory has wal/, see docs/disaster-recovery.md#get-a-topic-back-from-its-files; "
    "restart the broker to clear this report",
    logger=logger,
    resource="topic",
)


def _without_wal(others: dict[str, object]) -> set[int]:
    log_ids = others.get(_WITHOUT_WAL_KEY)
    return set(log_ids) if isinstance(log_ids, list) else set()


def record_missing_wal(
    others: dict[str, object], log_ids: Iterable[int], still_lost: Collection[int]
) -> None:
    """Add logs without a write-ahead log to a checkpoint's `others`, and drop those that are complete again.

    The process that finds the loss may not be the one that serves the logs and can report it.
    """
    listed = _without_wal(others).intersection(still_lost).union(log_ids)
    others.pop(_WITHOUT_WAL_KEY, None)
    if listed:
        others[_WITHOUT_WAL_KEY] = sorted(listed)


class Tail:
    """The latest records of a log without a directory, as the write-ahead log has them."""

    __slots__ = ("_batches", "end")

    def __init__(self) -> None:
        self._batches: list[tuple[BatchHeader, memoryview]] = []
        """In offset order, with gaps."""
        self.end = 0
        """A lower bound on the log's end offset."""

    @property
    def batches(self) -> list[tuple[BatchHeader, memoryview]]:
        """The last contiguous run of batches."""
        batches, first = self._batches, len(self._batches) - 1
        while first > 0 and batches[first - 1][0].next_offset == batches[first][0].base_offset:
            first -= 1
        return batches[first:]

    def add(self, frame: Frame) -> None:
        """Add one of the log's frames, in write order."""
        if not frame.payload:  # the following records bypassed the write-ahead log
            self.end = max(self.end, frame.base_offset + 1)
            self._batches.clear()
        at = 0
        while len(frame.payload) - at >= HEADER_BYTES:
            header = parse_header(frame.payload, at)
            self._insert(header, frame.payload[at : at + header.total_bytes])
            at += header.total_bytes

    def _insert(self, header: BatchHeader, batch: memoryview) -> None:
        batches = self._batches
        at = bisect_right(batches, header.base_offset, key=lambda each: each[0].next_offset)
        if at < len(batches):
            # A held chunk gets its frame after later chunks, and again if the sync fails.
            following, data = batches[at]
            if data == batch:
                return
            if header.next_offset <= following.base_offset and header.leader_epoch <= following.leader_epoch:
                batches.insert(at, (header, batch))
                return
        batches[at:] = [(header, batch)]  # the log was cut here
        self.end = header.next_offset


class LostLogs:
    """The lost logs of one storage. Loop thread only."""

    def __init__(self, checkpointer: Checkpointer, flusher: Flusher, tails: dict[int, Tail]) -> None:
        self._checkpointer = checkpointer
        self._flusher = flusher
        self.ends = checkpointer.lost_logs
        """By log id, the offset where the log is known to have ended, or `COPIED`."""
        self._without_wal = _without_wal(checkpointer.others)
        self.tails = tails
        """The write-ahead log's records of logs whose files were missing at startup. Cleared once all logs are open."""
        self.records_gone: dict[str, str] = {}
        """An operator message for each partition found at startup to have lost records without another copy."""

    def __contains__(self, log_id: int) -> bool:
        return log_id in self.ends

    @property
    def is_copy(self) -> bool:
        """Whether the data directory is a copy, and the broker has not registered since."""
        return COPY_KEY in self._checkpointer.others

    def mark_copied(self, log_ids: Iterable[int]) -> None:
        """Mark logs of a copied directory that may lack records or votes. Saved with the next checkpoint."""
        for log_id in log_ids:
            self.ends.setdefault(log_id, COPIED)

    async def confirm_copy(self) -> None:
        """End `is_copy`, durably on return. Raises `OSError`, `StorageError`."""
        del self._checkpointer.others[COPY_KEY]
        await self._checkpointer.run()

    def is_copied(self, log_id: int) -> bool:
        """Return whether the log is lost only because it is a copy."""
        return self.ends.get(log_id) == COPIED

    def distrust_copy(self, log_id: int) -> None:
        """Treat a copied log like any other lost one."""
        if self.is_copied(log_id):
            self.ends[log_id] = 0

    def lacks_wal(self, log_id: int) -> bool:
        """Return whether the log may lack records that only a missing write-ahead log had."""
        return log_id in self._without_wal

    def mark_incomplete(self, log: Log) -> None:
        """Mark the log as lost, because another broker found that it lacks records that were durable here."""
        self.ends.setdefault(log.log_id, log.end_offset)
        self._checkpointer.request_next()

    def mark_suspect(self, log_ids: Iterable[int]) -> None:
        """Mark logs as lost because the disk is an older copy that may lack records or votes. Saved with the
        next checkpoint.
        """
        for log_id in log_ids:
            self.ends.setdefault(log_id, 0)

    def mark_complete(self, log_id: int) -> None:
        self._without_wal.discard(log_id)
        if self.ends.pop(log_id, None) is not None:
            self._checkpointer.request_next()

    async def continue_unreplicated(self, log: Log) -> None:
        """Continue an unreplicated log after its lost records, so that no offset is reused. Raises
        `StorageError`.

        Fetches of a lost offset get OFFSET_OUT_OF_RANGE.
        """
        end = self.ends.get(log.log_id)
        if end is None:
            return
        if self.lacks_wal(log.log_id):
            WAL_MISSING.report(
                log.partition.topic,
                "the write-ahead log was missing after an unclean shutdown, and there is no other replica",
            )
        if log.local_start_offset == log.end_offset < end:
            tail = self.tails.pop(log.log_id, Tail())
            batches = tail.batches if tail.end == end else []
            start = batches[0][0].base_offset if batches else end
            if start > log.end_offset:
                await log.restart_at(start)
            if batches:
                # The owner's state lacks these batches, so a roll must not save it. Reloading it restores the hook.
                log.take_snapshot = None
            for header, batch in batches:
                log.append(batch, header)
            await self._flusher.run(lambda: None)
            message = f"{log.directory} was missing, and there is no other replica: "
            message += f"records below offset {start} are lost" if start else "all records were recovered"
            if start:
                self.records_gone[str(log.partition)] = message
            logger.error("%s: %s", log.partition, message)
        elif log.end_offset < end:
            message = f"files in {log.directory} were missing, and there is no other replica: "
            message += f"records from offset {log.end_offset} to {end - 1} are lost"
            log_end.skip_to(log, end)
            self.records_gone[str(log.partition)] = message
            logger.error("%s: %s", log.partition, message)
        self.mark_complete(log.log_id)
