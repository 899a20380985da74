"""The producers that write throughout a run: an idempotent one, and optionally a transactional one."""

import asyncio
import itertools
from collections import Counter
from contextlib import asynccontextmanager, suppress

from engine.model.topic_name import TRANSACTION_STATE
from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.records import build_batch
from tests.simulation.cluster.model import Violation
from tests.simulation.features.model import TOPIC, Record
from tests.simulation.features.workers import masked

SCHEMA = {"type": "fixed", "name": "Event", "size": 100}
SCHEMA_PREFIX = b"\0\0\0\0\1"
STORED_BYTES_MAX = 300
"""A bound on a record's size, with its share of batch headers and markers."""
TRANSACTIONAL_ID = "writer"
COORDINATOR = (TRANSACTION_STATE, 0)
PAUSE_S = 0.5
BURST_BATCHES = 8


async def produce(cluster, index, batch, **options):
    data = [{"name": TOPIC, "partition_data": [{"index": index, "records": bytes(batch)}]}]
    response = await cluster.call(
        ApiKey.PRODUCE, 9, to=(TOPIC, index), acks=-1, timeout_ms=5000, topic_data=data, **options
    )
    return response.responses[0].partition_responses[0]


class Writer:
    """Retries each batch until it is acknowledged, and then adds it to the model."""

    def __init__(self, run, randomness):
        self._run, self._random = run, randomness
        self._serials = itertools.count()
        self._lock, self._wake = asyncio.Lock(), asyncio.Event()
        self._producers, self._sequences = {}, Counter()
        self._burst = 0
        self._commits = None
        """How the open transaction will end, or None without one."""

    async def write_forever(self):
        while True:
            await self.write(self._random.choice(range(len(self._run.topic.partitions))))
            if self._burst:
                self._burst -= 1
                continue
            self._wake.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(self._random.uniform(0, 2 * PAUSE_S)):
                    await self._wake.wait()

    def burst(self):
        """Write without pauses, so that appends are in flight while the brokers learn of a change."""
        self._burst = BURST_BATCHES
        self._wake.set()

    @asynccontextmanager
    async def stopped(self):
        """Close the producers while the topic is replaced."""
        async with self._lock:
            await self._end_transaction()
            yield
            self._producers.clear()
            self._sequences.clear()

    async def write(self, index):
        async with self._lock:
            partitions = self._run.topic.partitions
            is_transactional = "transactions" in self._run.features and self._random.random() < 0.3
            await self._write(
                partitions[index % len(partitions)], TRANSACTIONAL_ID if is_transactional else None
            )
            if self._random.random() < 0.2:
                await self._end_transaction()

    async def _producer(self, name):
        if name not in self._producers:
            call = self._run.cluster.call
            if name:
                await call(ApiKey.FIND_COORDINATOR, 3, key=name, key_type=1)
            response = await call(
                ApiKey.INIT_PRODUCER_ID,
                2,
                to=name and COORDINATOR,
                transactional_id=name,
                transaction_timeout_ms=900_000,
            )
            self._producers[name] = {
                "producer_id": response.producer_id,
                "producer_epoch": response.producer_epoch,
            }
        return self._producers[name]

    def _new_record(self, partition):
        serial = next(self._serials)
        name = self._random.choice((serial, self._random.choice("abc")))
        value = SCHEMA_PREFIX + (b"secret %d " % serial + self._random.randbytes(100))[: SCHEMA["size"]]
        key = f"{self._run.topic.generation}/{partition.index}/{name}".encode()
        return key, None if self._random.random() < 0.1 else value

    async def _write(self, partition, name):
        run, index, producer = self._run, partition.index, await self._producer(name)
        if name and partition.open_from is None:
            if self._commits is None:
                self._commits = self._random.random() < 0.5
            partition.open_from = partition.end
            fields = {
                "transactional_id": name,
                "topics": [{"name": TOPIC, "partitions": [index]}],
                **producer,
            }
            fields = {f"v3_and_below_{field}": value for field, value in fields.items()}
            await run.cluster.call(ApiKey.ADD_PARTITIONS_TO_TXN, 3, to=COORDINATOR, **fields)
        records = [self._new_record(partition) for _ in range(self._random.randint(1, 4))]
        now_ms = run.environment.clock.wall_ms()
        batch = build_batch(
            records,
            timestamp_ms=now_ms,
            attributes=TRANSACTIONAL if name else 0,
            base_sequence=self._sequences[name, index],
            **producer,
        )
        partition.keys_in_flight = tuple(key for key, _ in records)
        first = (await produce(run.cluster, index, batch, transactional_id=name)).base_offset
        if first < partition.end:
            raise Violation(f"partition {index}: offset {first} was assigned again")
        self._sequences[name, index] += len(records)
        for offset, (key, value) in enumerate(records, first):
            stored = masked(value) if "masking" in run.features else value
            partition.records[offset] = Record(offset, key, stored, now_ms, bool(name) and not self._commits)
        partition.end, partition.keys_in_flight = first + len(records), ()

    async def _end_transaction(self):
        if self._commits is not None:
            await self._run.cluster.call(
                ApiKey.END_TXN,
                3,
                to=COORDINATOR,
                transactional_id=TRANSACTIONAL_ID,
                committed=self._commits,
                **self._producers[TRANSACTIONAL_ID],
            )
            self._commits = None
            for partition in self._run.topic.partitions:
                partition.open_from = None
