"""A replica of a cloud topic's partition, whose records are uploaded to object storage before they are
acknowledged (redpanda.storage.mode=cloud, ADR 44).

The local log holds placeholder batches that point to the uploaded data, and is otherwise an ordinary
replicated log. `BatchUploader` uploads a batch and returns its placeholder. Consumers read through
`RemoteReader`, as they do for tiered segments.
"""

from typing import TYPE_CHECKING

# Modules, not names: as in `partition`.
import engine.partition.append_checks as append_checks
import engine.partition.partition as partition_module
from engine.partition.errors import PartitionError
from engine.wire.batch_header import parse_header
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

if TYPE_CHECKING:
    from engine.storage.read_plan import LogRead

OFF = "cloud topics require object storage, which is disabled (cloud_storage_enabled)"


class StoredBatch(append_checks.CheckedBatch):
    """A validated batch that has been uploaded, with the placeholder to append for it."""

    __slots__ = ("append_until_s", "stored_bytes")

    def __init__(
        self,
        records: append_checks.Batch | None,
        placeholder: bytearray,
        *,
        stored_bytes: int,
        append_until_s: float,
    ) -> None:
        super().__init__(records)
        self.header = parse_header(placeholder)
        self.batch = placeholder
        self.stored_bytes = stored_bytes
        self.append_until_s = append_until_s
        """The deadline for the append (`Clock.monotonic`), after which the object may be deleted."""


def refused_batch(records: append_checks.Batch | None, reason: str) -> append_checks.CheckedBatch:
    """Return a batch whose append fails with a retriable error."""
    refused = append_checks.CheckedBatch(records)
    refused.refusal = RecordError(ErrorCode.NOT_ENOUGH_REPLICAS, reason)
    return refused


class CloudPartition(partition_module.Partition):
    """A partition that appends placeholders and serves every read from object storage."""

    __slots__ = ("_segment_bytes",)

    def append(
        self,
        records: append_checks.Batch | append_checks.CheckedBatch | None,
        produce_version: int = 13,
        acks: int = partition_module.ACKS_ALL,
        now_ms: int = -1,
    ) -> partition_module.Appended:
        """Append a batch that `BatchUploader.store` returned."""
        if not isinstance(records, StoredBatch):
            if not isinstance(records, append_checks.CheckedBatch):
                records = refused_batch(records, OFF)
            elif records.refusal is None:
                records = refused_batch(records.records, OFF)
            return super().append(records, produce_version, acks, now_ms)
        if self._clock.monotonic() > records.append_until_s:
            late = refused_batch(
                records.records, "the upload to object storage finished too late to append the batch"
            )
            return super().append(late, produce_version, acks, now_ms)
        before = self.log.end_offset
        appended = super().append(records, produce_version, acks, now_ms)
        if self.log.end_offset > before:
            self.counters.produced_bytes += records.stored_bytes - len(records.outcome()[1])
            self._segment_bytes = getattr(self, "_segment_bytes", 0) + records.stored_bytes
            if self._segment_bytes >= self.config.segment_bytes:
                self.roll()
        return appended

    def read(self, offset: int, max_bytes: int, isolation: int) -> LogRead | None:
        """Raise OFFSET_OUT_OF_RANGE for any readable offset, which sends the reader to object storage."""
        if self.log.start_offset <= offset < self.readable_upto(isolation):
            raise PartitionError(
                ErrorCode.OFFSET_OUT_OF_RANGE, f"the records at offset {offset} are in object storage"
            )
        return super().read(offset, max_bytes, isolation)

    def group_became_leader(self, term: int) -> None:
        """Roll the segment, so that the previous leader's records are rewritten at once."""
        super().group_became_leader(term)
        self.roll()

    def roll(self) -> None:
        """Roll the active segment, so that its records are rewritten into a remote segment and its placeholders removed."""
        log = self.log
        self._segment_bytes = 0
        if log.active.size and log.error is None:
            log.roll()
