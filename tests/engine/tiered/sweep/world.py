"""One run of the sweep: clusters that share a failing bucket, an operator who retries, and a model of the topic."""

import asyncio
import logging
import os
import random
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field

import pytest

from engine.base.errors import ChangeRefused, OperatingError
from engine.controller.decisions.commands import (
    ConfigChange,
    ConfigOperation,
    NewPartitions,
    NewTopic,
    TopicConfigChanges,
)
from engine.coordinator.groups.messages import OffsetCommitRequest, OffsetToCommit
from engine.model.ids import TopicPartition
from engine.objectstore import exclusive
from engine.partition.errors import PartitionError
from engine.tiered import owners
from engine.tiered.cloud_topics import service as cloud_topics
from engine.tiered.upload import archiver, commit, deleted_topics, scrub, state
from engine.wire.records import NewRecord
from tests.engine.tiered.sweep.broker import Broker, replace_host
from tests.simulation.cluster.loop import CURRENT, ProcessLoop
from tests.simulation.cluster.world import _Clock
from tests.support.fakes.failing_bucket import FailingBucket, Fault

TOPIC, GROUP = "t", "g"
KEYS = 2
FAULT_S = 7.0
"""The length of an outage, and the delay of a late request."""
DEADLINE_S = 90.0
POLL_S = 0.5
PROPERTIES = {
    "cloud_storage_enabled": True,
    "cloud_storage_bucket": "bucket",
    "cloud_storage_region": "local",
    "cloud_storage_access_key": "key",
    "cloud_storage_secret_key": "secret",
    "cloud_storage_segment_max_upload_interval_sec": 1,
    "cloud_storage_manifest_max_upload_interval_sec": 1,
    "cloud_storage_housekeeping_interval_ms": 2000,
    "cloud_storage_topic_purge_grace_period_ms": 8000,
    "cloud_storage_cluster_metadata_upload_interval_ms": 2000,
    "cloud_storage_readreplica_manifest_sync_timeout_ms": 1000,
    "cloud_storage_enable_scrubbing": False,
    "group_topic_partitions": 1,
    "log_segment_size_min": 1,
}
SHORTENED = (
    (state, "GRACE_S", 2.0),
    (commit, "GRACE_S", 2.0),
    (commit, "SEGMENTS_MAX", 4),
    (commit, "MERGE_COMMIT_TIMEOUT_S", 4.0),
    (scrub, "ORPHAN_AGE_MS", 8000),
    (archiver, "RETRY_S_MAX", 2.0),
    (archiver, "FIRST_SCRUB_S", 4.0),
    (archiver, "SCRUB_EVERY_S", 6.0),
    (deleted_topics, "RETRY_S", 2.0),
    (cloud_topics, "RETRY_S", 2.0),
    (owners, "IN_FLIGHT_MS", 8000),
    (exclusive, "EXPIRY_MS", 10_000),
)
"""Constants that are lowered so that a few records and seconds reach them."""


class Violation(AssertionError):
    """A cluster or the bucket differs from the model."""


@dataclass
class Model:
    """The acknowledged state of the topic."""

    configs: dict[str, str] = field(default_factory=dict)
    partitions: list[dict[int, tuple[bytes, bytes]]] = field(default_factory=list)
    """The key and value at each offset that must be readable."""
    committed: int | None = None

    def drop_below(self, offset: int) -> None:
        self.partitions[0] = {at: record for at, record in self.partitions[0].items() if at >= offset}


class _Loop(ProcessLoop):
    def fail(self, error: BaseException) -> None:
        if not isinstance(error, OperatingError | ChangeRefused | PartitionError):  # a task's result
            super().fail(error)


class _FailOnTraceback(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and CURRENT.get(None):
            asyncio.get_running_loop().fail(Violation(self.format(record)))


class World:
    """The operator's actions go to `broker`."""

    def __init__(self, bucket: FailingBucket, seed: int) -> None:
        self.bucket = bucket
        self.model = Model()
        self._random = random.Random(seed)
        self._loop = _Loop(seed)
        self._clock = _Clock(self._loop)
        self._brokers: list[Broker] = []
        self._heal_s = 0.0
        bucket.wall_ms = self._clock.wall_ms
        bucket.on_fault = self._fault_began

    def run(self, scenario: Callable[[World], Awaitable[None]]) -> None:
        with pytest.MonkeyPatch.context() as patch:
            self.bucket.install(patch)
            replace_host(patch)
            for module, name, value in SHORTENED:
                patch.setattr(module, name, value)
            patch.setattr(os, "urandom", self._random.randbytes)  # UUIDs decide the order of names
            patch.setattr(logging.getLogger("engine"), "handlers", [_FailOnTraceback()])
            patch.setattr(logging.getLogger("engine"), "propagate", False)
            self._loop.simulate(scenario(self))

    # Time and faults.

    def _fault_began(self) -> None:
        is_lasting = self.bucket.fault in {Fault.OUTAGE, Fault.NO_RESPONSES, Fault.LATE}
        self._heal_s = self._loop.time() + FAULT_S * is_lasting

    async def pause(self, seconds: float = POLL_S) -> None:
        """Let time pass. Faults end, and brokers crash, only here."""
        await asyncio.sleep(seconds)
        if self.bucket.is_failing and self._loop.time() >= self._heal_s:
            if self.bucket.fault is Fault.CRASH:
                await self.restart()
            self.bucket.heal()

    async def until(self, condition: Callable[[], object], what: str) -> None:
        async def check() -> None:
            if not condition():
                raise OperatingError(what)

        await self.retry(check)

    async def retry(self, request: Callable[[], Awaitable]):
        """Repeat a request until it is acknowledged."""
        deadline = self._loop.time() + DEADLINE_S
        while True:
            try:
                return await self.broker.run(request())
            except (OperatingError, ChangeRefused, PartitionError) as error:
                if self._loop.time() > deadline:
                    raise Violation(f"timed out: {error}") from error
            await self.pause()

    async def end_faults(self) -> None:
        self.bucket.is_armed = False
        await self.until(lambda: not self.bucket.is_failing, "the fault ends")

    # Clusters.

    async def new_cluster(self, **properties: object) -> Broker:
        self.broker = Broker(self._loop, self._clock, PROPERTIES | properties)
        self._brokers.append(self.broker)
        await self.broker.start()
        return self.broker

    async def restart(self) -> None:
        for broker in self._brokers:
            broker.cut_power()
            await broker.start()

    def lose_clusters(self) -> None:
        while self._brokers:
            self._brokers.pop().process.alive = False

    async def restore(self, cluster: str | None = None) -> None:
        await self.retry(lambda: self.broker.tiered.start_restore(cluster))
        await self.until(lambda: not self.broker.controller.state.restore.pending, "the restore ends")
        progress = (await self.retry(self.broker.tiered.restore_report)).progress()
        if progress != {"state": "inactive"}:
            raise Violation(f"the restore failed: {progress}")

    # The topic.

    async def _command(self, method: str, item: object) -> None:
        (outcome,) = await self.broker.run(getattr(self.broker.controller, method)([item]))
        assert outcome.ok, outcome

    async def create(self, configs: Mapping[str, str]) -> None:
        self.model = Model(dict(configs), [{}])
        await self._command(
            "create_topics", NewTopic(name=TOPIC, partitions=1, configs=tuple(configs.items()))
        )

    async def create_from_bucket(self, config: str, value: str) -> None:
        async def prepare() -> NewTopic:
            topic = NewTopic(name=TOPIC, configs=((config, value),))
            result = await self.broker.hooks.remote_topics.prepare(topic, validate_only=False)
            if isinstance(result, NewTopic):
                return result
            raise (OperatingError if result.error.retriable else Violation)(result.message)

        await self._command("create_topics", await self.retry(prepare))

    async def delete(self) -> None:
        await self._command("delete_topics", TOPIC)
        await self.until(lambda: not self.broker.controller.state.purges.by_id, "the purge ends")

    async def configure(self, name: str, value: str) -> None:
        change = ConfigChange(name=name, operation=ConfigOperation.SET, value=value)
        await self._command("alter_topic_configs", TopicConfigChanges(name=TOPIC, changes=(change,)))
        self.model.configs[name] = value

    async def add_partition(self) -> None:
        self.model.partitions.append({})
        await self._command("create_partitions", NewPartitions(name=TOPIC, count=len(self.model.partitions)))

    async def produce(self, count: int = 1, index: int = 0) -> None:
        records = self.model.partitions[index]
        for _ in range(count):
            expected = max(records, default=-1) + 1
            record = NewRecord(b"%d" % (expected % KEYS), self._random.randbytes(100))
            offset = await self.retry(
                lambda new=record: self.broker.client.append(TOPIC, index, [new], timeout_ms=2000)
            )
            if offset != expected:
                raise Violation(f"a record got offset {offset} instead of {expected}")
            records[offset] = record[:2]

    async def trim(self, offset: int) -> None:
        await self.retry(lambda: self.broker.partitions.delete_records(self.partition(), offset))
        self.model.drop_below(offset)

    async def commit(self, offset: int) -> None:
        async def send() -> None:
            offsets = (OffsetToCommit(partition=TopicPartition(TOPIC, 0), offset=offset),)
            await self.broker.coordinator.locate(GROUP)
            response = await self.broker.coordinator.commit_offsets(
                OffsetCommitRequest(group_id=GROUP, offsets=offsets)
            )
            if response.error or any(response.partitions.values()):
                raise OperatingError(f"the commit failed: {response}")

        await self.retry(send)
        self.model.committed = offset

    def partition(self, index: int = 0):
        partition = self.broker.partitions.get(TOPIC, index)
        if partition is None:
            raise OperatingError("the partition has no leader")
        return partition

    async def uploaded(self) -> None:
        def is_uploaded(index: int) -> bool:
            log = self.partition(index).log
            uploads = self.broker.tiered.last_uploads(log.log_id)
            return log.archived_offset == log.end_offset and uploads is not None and not uploads.is_behind

        await self.until(lambda: all(map(is_uploaded, range(len(self.model.partitions)))), "the upload")

    # Comparison with the model.

    async def check(self) -> None:
        topic, model = self.broker.controller.topics.get(TOPIC), self.model
        expect("partitions", len(topic.partitions) if topic else 0, len(model.partitions))
        expect("configs", {name: topic.configs.get(name) for name in model.configs}, model.configs)
        await self.check_records()
        if model.committed is not None:
            await self.until(
                lambda: not self.broker.coordinator.fetch_offsets(GROUP).error, "the coordinator"
            )
            offsets = self.broker.coordinator.fetch_offsets(GROUP).offsets
            expect("committed offsets", [each.offset for each in offsets.values()], [model.committed])

    async def check_records(self) -> None:
        for index, expected in enumerate(self.model.partitions):
            records = await self.retry(lambda index=index: self._read(index))
            if self.model.configs.get("cleanup.policy") == "compact":
                expected = {at: expected[at] for at in expected if at in records or at > max(expected) - KEYS}
            expect("offsets", list(records), list(expected))
            expect("records", records, expected)

    async def _read(self, index: int) -> dict[int, tuple[bytes, bytes]]:
        records, offset = {}, self.partition(index).log_start_offset
        while True:
            read = await self.broker.client.read(TOPIC, index, offset, timeout_ms=0)
            records.update((each.offset, (bytes(each.key), bytes(each.value))) for each in read.records)
            if read.next_offset >= read.high_watermark:
                return records
            if read.next_offset == offset:
                raise OperatingError(f"no records at offset {offset}")
            offset = read.next_offset


def expect(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Violation(f"{what}: {actual} instead of {expected}")
