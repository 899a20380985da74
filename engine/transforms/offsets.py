"""The committed offsets of transforms, in the compacted topic `__transform_offsets`.

    key      JSON [transform id, input partition, output index]
    value    the next input offset in decimal, or a tombstone
    header   `epochs`: the input's last leader epochs below that offset, as EPOCH:FIRST_OFFSET,… (optional)

A broker catches up on the topic when it takes over a partition. If the previous leader commits later than
that, some records are transformed again. An offset is committed only after its output is written, so the
highest offset seen is valid, unless the input has lost its end since. The epochs reveal that even after new
records have reused the offsets.
"""

import asyncio
import json
import logging
import re
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import batched
from typing import NamedTuple
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.intervals import sleep_interval
from engine.base.tasks import TaskSet
from engine.client.client import Client
from engine.client.errors import ReadRefused, UnknownPartition
from engine.client.reader import TIMEOUT_MS
from engine.controller.tables.transforms import Transform
from engine.model.topic_name import TRANSFORM_OFFSETS
from engine.partition.partition import Partition
from engine.storage.epochs import Epochs, common_end
from engine.transforms.conditions import COMMIT_FAILED
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord, RecordHeaders

logger = logging.getLogger(__name__)

PARTITION = 0
RECORDS_MAX = 2_000
"""Maximum number of records per append."""
EPOCHS_HEADER = "epochs"
EPOCHS_MAX = 8
"""Maximum number of leader epochs stored with an offset."""
STOP_TIMEOUT_S = 2.0
"""Timeout for the final commit at shutdown."""


class OffsetKey(NamedTuple):
    """The key of a committed offset."""

    transform_id: UUID
    partition: int
    """Index of the input partition."""
    output: int
    """Index into the transform's output topics."""


class _Progress(NamedTuple):
    offset: int
    epochs: Epochs
    source: Partition | None

    async def make_durable(self) -> None:
        """Sync the input below `offset`, whose offsets would be used again after a power cut."""
        source = self.source
        if source is not None and source.leads and not source.failed:
            await source.log.make_durable(self.offset)


class CommittedOffsets:
    """A shard's cache of committed offsets, which commits changes periodically. Loop thread only."""

    def __init__(
        self, client: Client, ensure: Callable[[str], Awaitable[object]], interval_s: Callable[[], float]
    ) -> None:
        """`ensure` creates a missing internal topic, or raises `OperatingError`. `interval_s` is the commit interval."""
        self._client = client
        self._ensure = ensure
        self._interval_s = interval_s
        self._offsets: dict[OffsetKey, int] = {}
        self._epochs: dict[OffsetKey, Epochs] = {}
        """The input's leader epochs below each of `_offsets`, if known."""
        self._stored: dict[OffsetKey, int] = {}
        """The offsets that were read from the topic, from which any other broker would resume."""
        self._read_offset = 0
        """Next offset to read from the offsets topic."""
        self._reading = asyncio.Lock()
        self._writing = asyncio.Lock()
        self._pending: dict[OffsetKey, _Progress] = {}
        self._wake = asyncio.Event()
        self._writer = TaskSet()

    def start(self) -> None:
        self._writer.spawn(self._commit_each_interval(), "transform offsets")

    async def close(self) -> None:
        """Commit the pending offsets, waiting at most `STOP_TIMEOUT_S`."""
        await self._writer.stop()
        with suppress(OperatingError, TimeoutError):
            async with asyncio.timeout(STOP_TIMEOUT_S):
                await self.commit()

    async def load(self, timeout_ms: int = TIMEOUT_MS) -> None:
        """Read the commits made since the previous call. Raises `OperatingError`."""
        async with self._reading:
            while True:
                try:
                    fetched = await self._client.read(
                        TRANSFORM_OFFSETS, PARTITION, self._read_offset, timeout_ms=timeout_ms
                    )
                except UnknownPartition:
                    return  # nothing has been committed yet
                except ReadRefused as refusal:
                    if refusal.code is not ErrorCode.OFFSET_OUT_OF_RANGE or not self._read_offset:
                        raise
                    self._read_offset = 0  # the topic was truncated at either end
                    continue
                for record in fetched.records:
                    self._replay(record.key, record.value, record.headers)
                if fetched.next_offset <= self._read_offset or fetched.next_offset >= fetched.high_watermark:
                    self._read_offset = max(self._read_offset, fetched.next_offset)
                    return
                self._read_offset = fetched.next_offset

    def _replay(self, key: bytes | None, value: bytes | None, headers: RecordHeaders) -> None:
        offset_key = _parse_key(key)
        if offset_key is None:
            return
        if value is None:
            self._drop(offset_key)
        elif value.isdigit():
            self._stored[offset_key] = max(self._stored.get(offset_key, 0), int(value))
            self._advance(offset_key, int(value), _parse_epochs(headers))

    def _advance(self, offset_key: OffsetKey, offset: int, epochs: Epochs) -> bool:
        """Cache an offset if it is higher, or is the same and gains epochs. Return whether it was cached."""
        before = self._offsets.get(offset_key, -1), bool(self._epochs.get(offset_key))
        if (offset, bool(epochs)) <= before:
            return False
        self._offsets[offset_key], self._epochs[offset_key] = offset, epochs
        return True

    def _drop(self, offset_key: OffsetKey) -> None:
        for cache in (self._offsets, self._epochs, self._stored):
            cache.pop(offset_key, None)

    def get(self, offset_key: OffsetKey) -> int | None:
        """Return the next input offset as of the last `load`, or None if none is committed."""
        return self._offsets.get(offset_key)

    def stored(self, offset_key: OffsetKey) -> int | None:
        """Like `get`, but without this shard's progress since the last `load`, which a crash can lose."""
        return self._stored.get(offset_key)

    def items(self) -> Iterator[tuple[OffsetKey, int]]:
        """Yield all known offsets, sorted by key."""
        yield from sorted(self._offsets.items())

    def note(self, offset_key: OffsetKey, offset: int, source: Partition | None) -> None:
        """Record that all input below `offset` has reached the output; the next commit stores it.

        `source` is the input partition, if this shard leads it.
        """
        known = source.log.epochs.entries() if source is not None and source.leads else []
        epochs = [each for each in known if each[1] < offset][-EPOCHS_MAX:]
        if self._advance(offset_key, offset, epochs):
            self._pending[offset_key] = _Progress(offset, epochs, source)
            self._wake.set()

    async def rewind_after_loss(self, transform: Transform, source: Partition) -> None:
        """Move the loaded offsets back to where the input lost its end, if it has. Raises `OperatingError`.

        New records reuse the lost offsets, and would count as transformed. `source` is led by this shard.
        """
        index, log = source.topic_partition.partition, source.log
        keys = [OffsetKey(transform.transform_id, index, n) for n in range(len(transform.output_topics))]

        def lost_from() -> dict[OffsetKey, int]:
            """Return the first lost offset for each key that is beyond it."""
            offsets = {key: self._offsets[key] for key in keys if source.leads and key in self._offsets}
            local = log.epochs.entries(), log.start_offset, log.end_offset
            ends = {key: common_end(self._epochs.get(key, ()), at, *local) for key, at in offsets.items()}
            return {key: end for key, end in ends.items() if end < offsets[key]}

        if lost_from():
            async with self._writing:  # or a commit of a lost offset could follow
                if ends := lost_from():
                    logger.warning(
                        "transform %s returns to offset %d of %s, which has lost the later records",
                        transform.name,
                        min(ends.values()),
                        source.topic_partition,
                    )
                    await self.reset(ends)
                    await self.load()  # a later replay of the tombstones would drop new progress
        for key in keys:
            if key in self._offsets:
                self.note(key, self._offsets[key], source)  # adds the epochs to an offset that has none

    async def commit(self) -> None:
        """Write the pending offsets. Raises `OperatingError`; they then remain pending."""
        async with self._writing:
            while self._pending:
                batch = dict(list(self._pending.items())[:RECORDS_MAX])
                for progress in batch.values():
                    await progress.make_durable()
                await self._write([_record(key, each.offset, each.epochs) for key, each in batch.items()])
                for offset_key, progress in batch.items():
                    if self._pending.get(offset_key) is progress:
                        del self._pending[offset_key]

    async def reset(self, offsets: Mapping[OffsetKey, int]) -> None:
        """Overwrite offsets, even with lower values, and clear their epochs. Raises `OperatingError`."""
        # The highest offset wins on replay, so write a tombstone first, in the same batch.
        records = [
            record
            for key, at in offsets.items()
            for record in (NewRecord(_key(key), None), _record(key, at, ()))
        ]
        for chunk in batched(records, RECORDS_MAX, strict=False):
            await self._write(list(chunk))
        for offset_key, offset in offsets.items():
            self._drop(offset_key)
            self._pending.pop(offset_key, None)
            self._advance(offset_key, offset, ())

    async def forget(self, known: Collection[UUID]) -> int:
        """Delete the loaded offsets of transforms not in `known` and return their count. Raises `OperatingError`."""
        async with self._writing:  # or a commit could follow the tombstone
            stale = [offset_key for offset_key in self._offsets if offset_key.transform_id not in known]
            for chunk in batched(stale, RECORDS_MAX, strict=False):
                await self._write([NewRecord(_key(offset_key), None) for offset_key in chunk])
                for offset_key in chunk:
                    self._drop(offset_key)
                    self._pending.pop(offset_key, None)
        return len(stale)

    async def _write(self, records: Sequence[NewRecord]) -> None:
        await self._ensure(TRANSFORM_OFFSETS)
        await self._client.append(TRANSFORM_OFFSETS, PARTITION, records)

    async def _commit_each_interval(self) -> None:
        while True:
            await self._wake.wait()
            await sleep_interval(self._interval_s)
            self._wake.clear()
            try:
                await self.commit()
            except OperatingError as error:
                COMMIT_FAILED.report("", str(error))
                self._wake.set()
            else:
                COMMIT_FAILED.clear()


def _record(offset_key: OffsetKey, offset: int, epochs: Epochs) -> NewRecord:
    headers = [(EPOCHS_HEADER, b",".join(b"%d:%d" % each for each in epochs))] if epochs else []
    return NewRecord(_key(offset_key), b"%d" % offset, headers)


def _parse_epochs(headers: RecordHeaders) -> Epochs:
    pairs = re.findall(rb"(\d+):(\d+)", dict(headers).get(EPOCHS_HEADER) or b"")
    return [(int(epoch), int(first)) for epoch, first in pairs]


def _key(offset_key: OffsetKey) -> bytes:
    return json.dumps([str(offset_key.transform_id), offset_key.partition, offset_key.output]).encode()


def _parse_key(key: bytes | None) -> OffsetKey | None:
    """Parse a record key, or return None if it is malformed."""
    try:
        transform_id, partition, output = json.loads(key or b"")
        return OffsetKey(UUID(transform_id), int(partition), int(output))
    except ValueError, TypeError, AttributeError:
        return None
