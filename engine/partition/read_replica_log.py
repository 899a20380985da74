"""The log of a read replica: a partition that another cluster writes and this one serves from that cluster's bucket."""

from collections.abc import Iterable, Iterator
from typing import NoReturn

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.partition.errors import PartitionError
from engine.storage.epochs import EpochCache
from engine.storage.errors import OffsetOutOfRange
from engine.storage.log import Log, LogContext
from engine.storage.segment import Segment
from engine.wire.batch_header import BatchHeader
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError


class ReadReplicaLog(Log):
    """A read-only log without files. All its records are below the local start offset, so every read is a remote read.

    It is a `Log`, and no separate type, because the compiled fetch path reads a log's fields directly.
    """

    def __init__(
        self, context: LogContext, log_id: int, partition: TopicPartition, config: TopicConfig, bucket: str
    ) -> None:
        unwritten = Segment("", 0, None, 0)
        super().__init__(
            context,
            log_id,
            partition,
            "",
            config,
            [unwritten],
            start_offset=0,
            end_offset=0,
            epochs=EpochCache([]),
        )
        self.segments = []  # the active segment never gets a file
        self.bucket = bucket
        self.stale_code: ErrorCode | None = None
        """Set if the last sync failed: INVALID_TOPIC_EXCEPTION if the source topic is gone, else KAFKA_STORAGE_ERROR."""
        self.follow("", 0, 0, ())

    def follow(self, name: str, start: int, end: int, epochs: Iterable[tuple[int, int]]) -> None:
        """Advance to the offsets and leader epochs of the source cluster's manifest `name`."""
        self.manifest_name = name
        self.epochs = EpochCache(list(epochs))
        self.start_offset = start
        self.end_offset = max(self.end_offset, end)
        self.local_start_offset = self.durable_offset = self.cleaned_offset = self.end_offset
        if self.on_durable is not None:
            self.on_durable(self)

    def check_invariants(self) -> None:
        """Do nothing: there are no segments."""

    def set_archive(self, start: int, end: int) -> None:
        """Do nothing: the offsets come from `follow`."""

    def set_config(self, config: TopicConfig) -> None:
        self.config = config

    async def make_durable(self, upto: int) -> None:
        """Do nothing: the records are in the bucket."""

    def reload_snapshot(self) -> None:
        """Do nothing: there is no producer state."""

    def batches(
        self, _offset: int, _upto: int, *, wait: bool = True
    ) -> Iterator[tuple[BatchHeader, memoryview]]:
        """Yield nothing: there are no local batches."""
        return iter(())

    def read_cached(self, offset: int, _max_bytes: int, _upto: int) -> NoReturn:
        """Raise `OffsetOutOfRange`, which sends the reader to the bucket."""
        raise OffsetOutOfRange(offset, self.end_offset, self.end_offset)

    async def trim_prefix(self, offset: int) -> None:
        """Reject DeleteRecords, unless it would delete nothing."""
        if offset > self.start_offset:
            raise PartitionError(ErrorCode.POLICY_VIOLATION, self._read_only())

    def append(self, *_arguments: object, **_options: object) -> NoReturn:
        """Reject the batch with an error that producers do not retry."""
        raise RecordError(ErrorCode.INVALID_TOPIC_EXCEPTION, self._read_only())

    def _read_only(self) -> str:
        return f"{self.partition.topic} is a read replica of the bucket {self.bucket}: write to the source cluster"
