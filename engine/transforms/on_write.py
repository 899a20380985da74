"""Runs on-write transforms, which replace a batch's values and headers before it is appended.

The partition of such a topic accepts only batches that carry the deployment's `admission`, so a path that misses
this module fails closed. Whatever the code prints or throws may quote the original, and is discarded.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.controller.tables.transforms import Transform
from engine.model.config_value import INT_MAX
from engine.partition.append_checks import Batch, CheckedBatch
from engine.partition.batch_worker import BatchWorker, DecompressionBuffer
from engine.partition.partition import Partition
from engine.transforms.code import Problem
from engine.transforms.conditions import ON_WRITE_REJECTED, ON_WRITE_UNAVAILABLE
from engine.transforms.results import Output
from engine.transforms.shared_runner import Running, SharedRunner
from engine.transforms.status import Counters
from engine.wire.batch_header import parse_header, stamp
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordCause, RecordError
from engine.wire.packed_batch import pack_batch
from engine.wire.records import Record, iter_records, rebuild_batch

TIMEOUT_S = 20.0
"""The time limit for one batch, including its wait for the worker."""
WAITING_BYTES_MAX = 32 << 20
"""The limit on the batches that wait for one transform."""
OUTPUT_BYTES_MAX = 64 << 20
GROWTH_BYTES_MAX = 8 << 20
"""How far a result may exceed max.message.bytes, which a producer with a backlog fills."""


def result_bytes_max(max_message_bytes: int) -> int:
    """Return the size limit of a transformed batch."""
    return min(max_message_bytes + GROWTH_BYTES_MAX, INT_MAX)


class _Rejected(Exception):
    """The code failed on a record, or broke the rule of one output per input."""


class _Attached:
    """One topic's transform on this shard."""

    def __init__(self, transform: Transform, runner: SharedRunner, counters: Counters) -> None:
        self.transform = transform
        self.runner = runner
        self.counters = counters
        self.waiting_bytes = 0

    async def run(self, batch: bytes, record_count: int) -> list[Output]:
        """Transform all records. Raises `_Rejected`, or `OperatingError` if a retry may succeed."""
        if self.waiting_bytes > WAITING_BYTES_MAX:
            raise OperatingError("too many records are waiting for it")
        self.waiting_bytes += len(batch)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await self._run(batch, record_count)
        except TimeoutError:
            raise OperatingError(f"it did not finish a batch within {TIMEOUT_S:g} s") from None
        finally:
            self.waiting_bytes -= len(batch)

    async def _run(self, batch: bytes, record_count: int) -> list[Output]:
        outputs: list[Output] = []
        position = 0
        while position < record_count:
            result = await self.runner.run(batch, position)
            if (failure := result.failure) is not None:
                if failure.offset is None or failure.problem is Problem.EXIT or result.stalled:
                    raise OperatingError(f"its worker process failed ({failure.problem})")
                line = f" at line {failure.line}" if failure.line else ""
                raise _Rejected(f"failed on record {failure.offset} of the batch ({failure.problem}{line})")
            outputs += result.outputs
            position = result.next_offset
            if sum(len(each.records) for each in outputs) > OUTPUT_BYTES_MAX:
                raise _Rejected(f"returned more than {OUTPUT_BYTES_MAX} bytes for one batch")
        return outputs


class OnWrite:
    """A shard's on-write transforms, by topic. Event loop thread only."""

    def __init__(self, start: Callable[[Transform], Awaitable[Running]], worker: BatchWorker) -> None:
        self._start = start
        self._worker = worker
        self._attached: dict[str, _Attached] = {}
        self._closing = TaskSet()

    def attach(self, transforms: Iterable[Transform], counters: dict[str, Counters]) -> None:
        """Replace the set of transforms. Their workers start with the first batch."""
        desired = {each.input_topic: each for each in transforms}
        for topic, each in list(self._attached.items()):
            if desired.get(topic) != each.transform:
                self._closing.spawn(self._attached.pop(topic).runner.close())
        for topic in desired.keys() - self._attached.keys():
            transform = desired[topic]
            runner = SharedRunner(partial(self._start, transform))
            self._attached[topic] = _Attached(
                transform, runner, counters.setdefault(transform.name, Counters())
            )

    async def close(self) -> None:
        self.attach((), {})
        await self._closing.wait()

    async def admit(
        self, partition: Partition, records: Batch, produce_version: int, owner: object
    ) -> CheckedBatch:
        """Return the transformed batch, or the original with an error. `owner` orders the batch worker's jobs."""
        original, check = partition.deferred_check(records, produce_version)
        await self._worker.run(owner, lambda buffer: check(buffer.decompress))
        if original.refusal is not None:
            return original
        topic = partition.topic_partition.topic
        if (attached := self._attached.get(topic)) is None:
            original.refusal = _unavailable(topic, "data_transforms_enabled is false")
            return original
        header, batch = original.outcome()
        stamp(batch, 0, 0, -1)
        ceiling = result_bytes_max(partition.config.max_message_bytes)
        transformed, check = partition.deferred_check(
            None, produce_version, replace(partition.config, max_message_bytes=ceiling)
        )

        def finish(buffer: DecompressionBuffer) -> None:
            transformed.records = _merge(batch, outputs)
            check(buffer.decompress)

        try:
            outputs = await attached.run(bytes(batch), header.record_count)
            await self._worker.run(owner, finish)
        except _Rejected as error:
            attached.counters.execution_errors += 1
            message = f"the on-write transform {attached.transform.name} {error}; nothing was stored"
            ON_WRITE_REJECTED.report(topic, message)
            original.refusal = RecordError(ErrorCode.INVALID_RECORD, message, cause=RecordCause.ON_WRITE)
            return original
        except OperatingError as error:
            attached.counters.failures += 1
            original.refusal = _unavailable(topic, str(error))
            return original
        if transformed.refusal is not None and transformed.refusal.code is ErrorCode.MESSAGE_TOO_LARGE:
            attached.counters.execution_errors += 1
            message = (
                f"the on-write transform {attached.transform.name} grew a batch of {len(batch)} bytes beyond {ceiling} "
                f"(max.message.bytes plus {GROWTH_BYTES_MAX >> 20} MiB); send smaller batches"
            )
            ON_WRITE_REJECTED.report(topic, message)
            original.refusal = RecordError(ErrorCode.MESSAGE_TOO_LARGE, message, cause=RecordCause.ON_WRITE)
            return original
        attached.counters.read_bytes += len(batch)
        attached.counters.write_bytes += len(transformed.records or b"")
        transformed.admission = attached.transform.admission
        return transformed


def _unavailable(topic: str, reason: str) -> RecordError:
    ON_WRITE_UNAVAILABLE.report(topic, reason)
    message = f"the topic's on-write transform is unavailable: {reason}"
    return RecordError(
        ErrorCode.NOT_ENOUGH_REPLICAS, message, cause=RecordCause.ON_WRITE
    )  # producers retry this code


def _merge(batch: Batch, outputs: Sequence[Output]) -> bytearray:
    """Return the batch with the values and headers of `outputs`. Raises `_Rejected`."""
    header = parse_header(batch)
    if (count := sum(each.record_count for each in outputs)) != header.record_count:
        raise _Rejected(f"must return one record for each, but returned {count} for {header.record_count}")
    results = (
        record
        for each in outputs
        for record in iter_records(pack_batch(each.records, each.record_count, codec=0, timestamp_ms=0))
    )
    try:
        return rebuild_batch(header, map(_replace, iter_records(batch), results, strict=False))
    except DecodeError:
        raise _Rejected("returned malformed records") from None


def _replace(old: Record, new: Record) -> Record:
    if new.key != old.key:
        raise _Rejected(f"must keep the key, but changed that of record {old.offset} of the batch")
    return Record(old.offset, old.timestamp, old.key, new.value, new.headers)
