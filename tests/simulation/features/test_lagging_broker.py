"""What a whole shard serves and holds back while its metadata lags (ADR 66 and ADR 69)."""

import asyncio
from functools import partial

import pytest

from engine.controller.freshness import Freshness
from engine.wire.api_keys import ApiKey
from tests.simulation.features.brokers import Unavailable
from tests.simulation.features.cluster import Cluster, eventually, until
from tests.simulation.features.environment import Environment
from tests.support.seeds import FIRST_SEED

pytestmark = pytest.mark.integration

REGISTRY, PROXY = "Schema Registry", "HTTP Proxy"


def simulate(scenario):
    """Run `scenario` with a cluster that has the topic t, and a broker that does not lead the controller."""
    environment = Environment(FIRST_SEED, traced=False)

    async def main():
        cluster = Cluster("broker", environment, 3)
        await cluster.start()
        await cluster.create("t", {})
        await scenario(cluster, cluster.brokers[(cluster.controller().node + 1) % 3])

    environment.run(main)


def stop_controller_log(broker):
    broker.cluster.groups.admits_controller_message = lambda *_: False


async def create_unrelated_topic(cluster):
    assignments = [{"partition_index": 0, "broker_ids": [cluster.controller().node]}]
    topic = {"name": "new", "num_partitions": -1, "replication_factor": -1, "assignments": assignments}
    await cluster.call(ApiKey.CREATE_TOPICS, 5, topics=[topic])


async def fence(cluster, broker):
    stop_controller_log(broker)
    await create_unrelated_topic(cluster)
    await until(lambda: broker.cluster.controller.freshness.is_fenced, "the broker is not fenced")


def register(broker, subject, prefix=""):
    return broker.http(
        "POST", f"{prefix}/subjects/{subject}/versions", {"schema": '"string"'}, server=REGISTRY
    )


def test_fenced_broker_forwards_registry_and_proxy_requests():
    async def scenario(cluster, broker):
        for server in (REGISTRY, PROXY):
            await cluster.http("GET", "/", server=server)  # loads the leader's application
        await fence(cluster, broker)
        await register(broker, "a%2Fb", "/contexts/.c")
        assert await broker.http("GET", "/subjects?subjectPrefix=:*:", server=REGISTRY) == [":.c:a/b"]
        assert "new" in await broker.http("GET", "/topics", server=PROXY)

    simulate(scenario)


def test_fenced_broker_serves_its_consumers_until_it_misses_a_change_of_access():
    async def scenario(cluster, broker):
        await cluster.call(ApiKey.FIND_COORDINATOR, 1, key="g")
        await cluster.propagate()
        await fence(cluster, broker)
        request = partial(broker.http, server=PROXY, content_type=b"application/vnd.kafka.v2+json")
        await request("POST", "/consumers/g", {"name": "c"})
        await request(
            "POST", "/consumers/g/instances/c/assignments", {"partitions": [{"topic": "t", "partition": 0}]}
        )
        poll = partial(
            request,
            "GET",
            "/consumers/g/instances/c/records?timeout=100",
            accept=b"application/vnd.kafka.binary.v2+json",
        )
        assert await poll() == []
        await cluster.set_property("superusers", ["admin"])
        await asyncio.sleep(1)
        with pytest.raises(Unavailable, match=": 503"):
            await poll()

    simulate(scenario)


def test_only_a_new_schema_waits_for_the_controller_log_and_is_authorized_afterwards():
    async def scenario(cluster, broker):
        known = await eventually(partial(register, broker, "known"))

        async def replay_a_revocation():
            await cluster.set_property("schema_registry_enable_authorization", value=True)
            await cluster.propagate()
            return True

        broker.cluster.controller.freshness._replay_committed = replay_a_revocation
        assert await register(broker, "known") == known
        with pytest.raises(Unavailable, match=": 403"):
            await register(broker, "new")

    simulate(scenario)


def test_large_deletion_fences_only_once_it_is_overdue(monkeypatch):
    monkeypatch.setattr("engine.controller.effects.DELETE_REPLICA_S", 30, raising=False)

    async def scenario(cluster, broker):
        freshness = broker.cluster.controller.freshness
        broker.cluster.partitions.delete_all = lambda _replicas: asyncio.Event().wait()
        await cluster.call(ApiKey.DELETE_TOPICS, 4, topic_names=["t"], timeout_ms=10_000)
        await asyncio.sleep(1)
        await create_unrelated_topic(cluster)
        await asyncio.sleep(10)
        assert freshness.is_lagging
        assert not freshness.is_fenced
        await until(lambda: freshness.is_fenced, "a deletion that hangs does not fence")

    simulate(scenario)


def test_offsets_expire_only_with_confirmed_metadata(monkeypatch):
    is_current = False

    async def confirm(_self):
        return is_current

    monkeypatch.setattr(Freshness, "confirm", confirm)

    async def scenario(cluster, _broker):
        nonlocal is_current
        await cluster.set_property("group_offset_retention_sec", 5)
        await cluster.set_property("group_offset_retention_check_ms", 1000)
        await cluster.call(ApiKey.FIND_COORDINATOR, 1, key="g")
        index = await cluster.controller().kafka.services.coordinator.locate("g")
        call = partial(cluster.call, to=("__consumer_offsets", index), group_id="g")
        await call(ApiKey.OFFSET_COMMIT, 5, topics=[{"name": "t", "partitions": [{"committed_offset": 1}]}])
        await asyncio.sleep(15)
        assert (await call(ApiKey.OFFSET_FETCH, 5, topics=None)).topics
        is_current = True
        await asyncio.sleep(15)
        assert not (await call(ApiKey.OFFSET_FETCH, 5, topics=None)).topics

    simulate(scenario)
