"""Ordinary events in which many clients, or a few demanding ones, reach broker 0 at once."""

import asyncio
import re
import resource
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, closing

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from engine.wire.api_keys import ApiKey
from tests.chaos.large_data.limited_cluster import PASSWORD, USER, LimitedCluster, memory_mib
from tests.support.clients.login_storm import login_storm
from tests.support.clients.raw_kafka import frame

TIMEOUT_S = 300
CONSUMERS, WIDE_PARTITIONS = 200, 50
TOOLS, TOPICS = 4, [f"orders-{number:04}" for number in range(5000)]
JOBS, CONCURRENT_JOBS, JOBS_GROWTH_MIB_MAX = 500, 20, 40
EXITS, RECORDS_PER_EXIT, STORED_WITHIN_S = 5, 1000, 30
LOGINS = 2000


class Bursts:
    """The events. Each adds to `faults` instead of failing, so that one long run shows all of them."""

    def __init__(self, cluster: LimitedCluster, faults: list[str]) -> None:
        self._cluster = cluster
        self._faults = faults
        self._admin = AdminClient(cluster.client)
        self._create([NewTopic("wide", WIDE_PARTITIONS, 3), NewTopic("jobs", 1, 3), NewTopic("exits", 1, 3)])
        cluster.wait_healthy()
        cluster.lead_from(0)
        self._errors: list[KafkaError] = []
        self._client = {
            **cluster.client,
            "on_delivery": lambda error, _: error and self._errors.append(error),
        }
        # Small batches are the costliest to fetch. Each partition gets more than a fetch's limit of 1 MiB.
        producer = Producer({**self._client, "batch.num.messages": 1})
        for number in range(1000 * WIDE_PARTITIONS):
            producer.produce("wide", bytes(1000), partition=number % WIDE_PARTITIONS)
        self._flush(producer)

    def short_jobs(self) -> None:
        """Run producers that write one large record and exit. Their connections' memory must be freed."""
        memory = []
        for _ in range(JOBS // CONCURRENT_JOBS):
            jobs = [Producer(self._client) for _ in range(CONCURRENT_JOBS)]
            for job in jobs:
                job.produce("jobs", bytes(200_000))
            while jobs:
                self._flush(jobs.pop())
            memory.append(memory_mib(self._cluster.brokers[0]))
        if (growth := max(memory) - max(memory[:2])) > JOBS_GROWTH_MIB_MAX:
            self._faults.append(f"{JOBS} short jobs added {growth:.0f} MiB")

    def unacknowledged_exits(self) -> None:
        """Run acks=0 producers that disconnect as soon as they have sent their records. All must be stored."""
        for _ in range(EXITS):
            producer = Producer({**self._client, "acks": 0, "batch.num.messages": 1})
            for _ in range(RECORDS_PER_EXIT):
                producer.produce("exits", bytes(100))
            self._flush(producer)
            del producer
        sent, deadline = EXITS * RECORDS_PER_EXIT, time.monotonic() + STORED_WITHIN_S
        with closing(Consumer({**self._cluster.client, "group.id": "unused"})) as consumer:

            def stored() -> int:
                return consumer.get_watermark_offsets(TopicPartition("exits", 0), TIMEOUT_S)[1]

            self._cluster.wait(lambda: stored() >= sent or time.monotonic() > deadline, "the acks=0 records")
            if (count := stored()) != sent:
                self._faults.append(f"{count} of {sent} acks=0 records were stored")

    def logins(self) -> None:
        """Connect clients with TLS and SCRAM, all at once. All must be admitted."""
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        host, _, port = self._cluster.brokers[0].bootstrap.rpartition(":")
        storm = login_storm((host, int(port)), USER, PASSWORD, LOGINS, TIMEOUT_S)
        if storm.admitted != LOGINS:
            self._faults.append(f"{storm.admitted} of {LOGINS} logins succeeded: {dict(storm.failures)}")

    def consumers(self) -> None:
        """Fetch from the beginning with the clients' default limits. Each consumer leaves after its first MiB."""

        async def receive(reader: asyncio.StreamReader, size: int) -> None:
            await reader.readexactly(min(size, 1 << 20))
            sizes.append(size)

        sizes: list[int] = []
        partitions = [
            {"partition": index, "fetch_offset": 0, "partition_max_bytes": 1 << 20}
            for index in range(WIDE_PARTITIONS)
        ]
        limits = {"replica_id": -1, "max_wait_ms": 500, "min_bytes": 1, "max_bytes": 50 << 20}
        body = {**limits, "topics": [{"topic": "wide", "partitions": partitions}]}
        asyncio.run(self._together(CONSUMERS, ApiKey.FETCH, 4, body, receive))
        if max(sizes) < 1 << 20:
            self._faults.append(f"the largest fetch response had only {max(sizes)} bytes")

    def create_topics(self) -> None:
        """Create the topics for `describe_configs`."""
        for first in range(0, len(TOPICS), 250):
            self._create([NewTopic(name, 1, 1) for name in TOPICS[first : first + 250]])
        self._cluster.wait_healthy()

    def describe_configs(self) -> None:
        """Describe the configs of all topics, with synonyms, from several tools at once."""

        async def receive(reader: asyncio.StreamReader, size: int) -> None:
            responses.add(await reader.readexactly(size))

        responses: set[bytes] = set()
        every_config = {"resource_type": ConfigResource.Type.TOPIC.value, "configuration_keys": None}
        body = {
            "resources": [{**every_config, "resource_name": name} for name in TOPICS],
            "include_synonyms": True,
        }
        asyncio.run(self._together(TOOLS, ApiKey.DESCRIBE_CONFIGS, 2, body, receive))
        for response in responses:
            # The response has more elements than the decoder accepts, so split it at the topics' names.
            _, *parts = re.split(rb"(orders-\d{4})", response)
            configs = dict(zip(parts[::2], parts[1::2], strict=True))
            if missing := [name for name in TOPICS if b"retention.ms" not in configs.get(name.encode(), b"")]:
                self._faults.append(f"the configs of {len(missing)} topics were not described")

    async def _together(
        self,
        clients: int,
        api: ApiKey,
        version: int,
        body: Mapping[str, object],
        receive: Callable[[asyncio.StreamReader, int], Awaitable[None]],
    ) -> None:
        """Send one request on many connections at once. `receive` reads a response of the given size."""
        request = frame(api, version, body, "burst")

        async def exchange(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(len(request).to_bytes(4) + request)
            await receive(reader, int.from_bytes(await reader.readexactly(4)))
            writer.transport.abort()

        async with asyncio.timeout(TIMEOUT_S), AsyncExitStack() as stack:
            connections = [
                await stack.enter_async_context(self._cluster.connect("burst")) for _ in range(clients)
            ]
            await asyncio.gather(*(exchange(each.reader, each.writer) for each in connections))

    def _create(self, topics: list[NewTopic]) -> None:
        for created in self._admin.create_topics(topics).values():
            created.result(TIMEOUT_S)

    def _flush(self, producer: Producer) -> None:
        assert producer.flush(TIMEOUT_S) == 0
        assert not self._errors
