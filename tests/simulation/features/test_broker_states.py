"""What three brokers serve in every combination of states, and that all service returns when the faults end.

docs/reference/deployment-details.md has the short form of `NEEDS`. A failed test's output has the brokers' logs.
"""

import asyncio
import itertools
from collections import defaultdict
from functools import partial
from typing import NamedTuple

import pytest

from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.simulation.features.broker_states import BrokerStates, State
from tests.simulation.features.brokers import Unavailable
from tests.simulation.features.cluster import TOPIC_RESOURCE, checked, config_entries, until
from tests.simulation.features.readers import EARLIEST
from tests.support.clients.read_committed import readable
from tests.support.seeds import FIRST_SEED

HEALTHY, STARTING, FULL, FAILING, FENCED, DOWN = State
ANY = set(State)


class Needs(NamedTuple):
    """The states in which brokers count towards each requirement of an operation."""

    one_replica: set
    most_replicas: set
    most_brokers: set


NEEDS = {
    "read":   Needs({HEALTHY, FULL, FENCED}, {HEALTHY, STARTING, FULL, FENCED}, ANY),
    "write":  Needs({HEALTHY, FENCED},       {HEALTHY, STARTING, FENCED},       ANY),
    "trim":   Needs({HEALTHY, FULL},         {HEALTHY, STARTING, FULL, FENCED}, ANY),
    "expire": Needs({HEALTHY, FULL},         {HEALTHY, STARTING, FULL, FENCED}, {HEALTHY, STARTING, FULL}),
    "create": Needs({HEALTHY, FULL},         ANY,                               {HEALTHY, STARTING, FULL}),
}  # fmt: skip
"""An operation must succeed if its needs are met. Otherwise a write must fail, and the others may do either."""
READS_ONLY = {STARTING, FULL, FENCED}
"""With these replicas, writes need the fenced one as the leader, and deletions the full one. Either may lead."""

NODES = (0, 1, 2)
PLACEMENTS = {
    1: [(0,), (1,), (2,)],
    2: list(itertools.permutations(NODES, 2)),
    3: [(0, 1, 2), (1, 2, 0), (2, 0, 1)],
}
"""By replication factor: every set of replicas, with each of them as the first leader."""
COMBINATIONS = [
    (first, *others) for first in State for others in itertools.combinations_with_replacement(State, 2)
]
"""Broker 0 leads the controller. The other two are interchangeable."""
SAMPLE = [
    (HEALTHY, FULL, FULL),
    (HEALTHY, HEALTHY, FENCED),
    (HEALTHY, STARTING, FAILING),
    (STARTING, FULL, FENCED),
    (FULL, STARTING, DOWN),
    (FAILING, HEALTHY, FULL),
    (FAILING, FAILING, FAILING),
    (DOWN, HEALTHY, FULL),
]
ENOSPC_S, SETTLE_S, ATTEMPT_S, DEADLINE_S, RECOVERY_S = 1, 5, 2, 15, 60


def is_promised(operation, states, replicas=NODES):
    def has_majority(nodes, counted):
        return 2 * sum(states[node] in counted for node in nodes) > len(nodes)

    if not has_majority(NODES, NEEDS["create"].most_brokers):
        # A broker opens its replicas only after it has registered with the controller.
        states = [DOWN if state is STARTING else state for state in states]
    needs = NEEDS[operation]
    return (
        any(states[node] in needs.one_replica for node in replicas)
        and has_majority(replicas, needs.most_replicas)
        and has_majority(NODES, needs.most_brokers)
    )


class Client:
    """Each operation is one attempt, which raises `Unavailable` if it fails."""

    def __init__(self, environment):
        self._environment, self._brokers = environment, environment.cluster.brokers
        self._serials = itertools.count()
        self._acknowledged = defaultdict(dict)

    async def _send(self, api, version, to=None, accepted=(), **body):
        """Try each broker that claims to lead the partition `to`, or each broker."""
        errors = []
        for broker in self._brokers.values():
            if broker.is_serving and (to is None or to[1] in broker.cluster.partitions.served(to[0])):
                try:
                    async with asyncio.timeout(ATTEMPT_S):
                        return checked(await broker.request(api, version, body), accepted)
                except (Unavailable, TimeoutError) as error:
                    errors.append(f"{broker.name}: {str(error) or 'no response'}")
        raise Unavailable("; ".join(errors) or "no leader accepts clients")

    async def create(self, name, **layout):
        topics = [{"name": name, "num_partitions": -1, "replication_factor": -1} | layout]
        exists = [ErrorCode.TOPIC_ALREADY_EXISTS]
        await self._send(ApiKey.CREATE_TOPICS, 5, accepted=exists, topics=topics, timeout_ms=1500)

    async def write(self, topic, index, acks=-1):
        value = b"%d" % next(self._serials)
        batch = build_batch([(None, value)], timestamp_ms=self._environment.clock.wall_ms())
        data = [{"name": topic, "partition_data": [{"index": index, "records": bytes(batch)}]}]
        response = await self._send(
            ApiKey.PRODUCE, 9, (topic, index), acks=acks, timeout_ms=1500, topic_data=data
        )
        if acks == -1:
            self._acknowledged[topic, index][response.responses[0].partition_responses[0].base_offset] = value

    async def read(self, topic, index):
        missing = dict(self._acknowledged[topic, index])
        while missing:
            offset = min(missing)
            partitions = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]
            topics = [{"topic": topic, "partitions": partitions}]
            response = await self._send(
                ApiKey.FETCH, 11, (topic, index), max_wait_ms=500, min_bytes=1, topics=topics
            )
            for record in readable(response.responses[0].partitions[0].records or b"", offset, []):
                assert missing.pop(record.offset, record.value) == record.value
            if offset in missing:
                raise Unavailable(f"offset {offset} was not returned")

    async def trim(self, topic, index):
        """Delete the oldest record."""
        records = self._acknowledged[topic, index]
        oldest = min(records)
        topics = [{"name": topic, "partitions": [{"partition_index": index, "offset": oldest + 1}]}]
        await self._send(ApiKey.DELETE_RECORDS, 1, (topic, index), topics=topics)
        await self._require_deleted(topic, index, oldest)
        del records[oldest]

    async def shorten_retention(self, topic):
        configs = config_entries({"retention.ms": 1})
        resources = [{"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs}]
        await self._send(ApiKey.INCREMENTAL_ALTER_CONFIGS, 1, resources=resources)

    async def expire(self, topic, index):
        await self._require_deleted(topic, index, max(self._acknowledged[topic, index]))

    async def _require_deleted(self, topic, index, offset):
        topics = [{"name": topic, "partitions": [{"partition_index": index, "timestamp": EARLIEST}]}]
        response = await self._send(ApiKey.LIST_OFFSETS, 9, (topic, index), replica_id=-1, topics=topics)
        if response.topics[0].partitions[0].offset <= offset:
            raise Unavailable(f"offset {offset} is not deleted")


async def error_after(seconds, attempt):
    """Repeat `attempt` until it succeeds and return None, or return its last error."""
    now = asyncio.get_running_loop().time
    deadline = now() + seconds
    while True:
        try:
            return await attempt()
        except Unavailable as error:
            if now() >= deadline:
                return error
        await asyncio.sleep(0.5)


async def for_each_factor(action):
    await asyncio.gather(*map(action, PLACEMENTS))


async def for_each_partition(action):
    await asyncio.gather(
        *(action(factor, index) for factor, each in PLACEMENTS.items() for index in range(len(each)))
    )


class Scenario:
    """For each replication factor N, the topic `kept-N` is read and trimmed, and `expired-N` tests retention."""

    def __init__(self, environment):
        self._environment, self._client = environment, Client(environment)
        self._phase, self._deadline_s = "before", DEADLINE_S
        self.violations = []

    async def run(self, states):
        environment, cluster = self._environment, self._environment.cluster
        await cluster.start()
        await for_each_factor(self._create_topics)
        await for_each_partition(self._fill)
        # A full replica that lacks a record cannot take over from a failing leader.
        await until(self._is_replicated, "a follower lacks records")

        self._phase = "during"
        await environment.begin(states)
        await for_each_partition(self._write_unreplicated)
        await asyncio.sleep(ENOSPC_S)
        environment.delete_ballast()
        # Only a change of the metadata fences a broker.
        if is_promised("create", states):
            await self._require("create", "change", num_partitions=1, replication_factor=1)
        await asyncio.sleep(SETTLE_S)
        if is_promised("create", states):
            for node in environment.nodes(FENCED):
                assert cluster.brokers[node].cluster.controller.freshness.is_fenced
        await self._check_service()

        self._phase, self._deadline_s = "after", RECOVERY_S
        await environment.end()
        await for_each_partition(lambda factor, index: self._require("write", f"expired-{factor}", index))
        await until(lambda: not cluster.controller().cluster.fitness.unfit, "a broker stays unfit")
        await self._check_service()
        if error := await error_after(RECOVERY_S, self._require_health):
            self.violations.append(f"after the faults: {error}")

    async def _require(self, operation, *arguments, **options):
        attempt = partial(getattr(self._client, operation), *arguments, **options)
        if error := await error_after(self._deadline_s, attempt):
            self.violations.append(f"{self._phase} the faults, {operation}{arguments} fails: {error}")

    async def _create_topics(self, factor):
        assignments = [
            {"partition_index": index, "broker_ids": nodes} for index, nodes in enumerate(PLACEMENTS[factor])
        ]
        for name in ("kept", "expired"):
            await self._require("create", f"{name}-{factor}", assignments=assignments)

    async def _fill(self, factor, index):
        for name in ("kept", "kept", "kept", "expired"):
            await self._require("write", f"{name}-{factor}", index)

    def _is_replicated(self):
        brokers = self._environment.cluster.brokers
        return all(
            brokers[node].cluster.partitions.replica(f"expired-{factor}", index).log.durable_offset > 0
            for factor, placements in PLACEMENTS.items()
            for index, nodes in enumerate(placements)
            for node in nodes
        )

    async def _write_unreplicated(self, factor, index):
        """Give a leader a record before it learns of its followers' states. Later entries wait behind it."""
        await error_after(0, partial(self._client.write, f"kept-{factor}", index, acks=1))

    async def _check_service(self):
        await asyncio.gather(for_each_factor(self._check_changes), for_each_partition(self._check_partition))

    async def _check_changes(self, factor):
        states, name = self._environment.states, f"{self._phase}-{factor}"
        if is_promised("create", states):
            await self._require("shorten_retention", f"expired-{factor}")
            await self._require("create", name, num_partitions=3, replication_factor=factor)
            if 2 * states.count(HEALTHY) > factor:  # placement must prefer these brokers
                await asyncio.gather(*(self._require("write", name, index) for index in range(3)))

    async def _check_partition(self, factor, index):
        states, replicas = self._environment.states, PLACEMENTS[factor][index]
        is_ambiguous = {states[node] for node in replicas} == READS_ONLY
        for operation in ("read",) if is_ambiguous else ("write", "read", "trim", "expire"):
            topic = f"expired-{factor}" if operation == "expire" else f"kept-{factor}"
            if is_promised(operation, states, replicas):
                await self._require(operation, topic, index)
            elif operation == "write" and not await error_after(0, partial(self._client.write, topic, index)):
                self.violations.append(f"{topic}/{index} acknowledged a write that it must refuse")

    async def _require_health(self):
        health = await self._environment.cluster.http("GET", "/v1/cluster/health_overview")
        if not health["is_healthy"] or health["under_replicated_count"]:
            raise Unavailable(f"the cluster is unhealthy: {health}")


@pytest.mark.parametrize(
    "states",
    [
        pytest.param(each, marks=pytest.mark.integration if each in SAMPLE else pytest.mark.soak)
        for each in COMBINATIONS
    ],
    ids="-".join,
)
def test_service_matches_the_table_and_returns_without_an_operator(states):
    environment = BrokerStates(FIRST_SEED, traced=True)
    scenario = Scenario(environment)
    environment.run(partial(scenario.run, states))
    assert not scenario.violations, "\n".join(scenario.violations)
