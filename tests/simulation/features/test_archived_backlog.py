"""Records that only the bucket has count as deleted only after retention or a trim."""

import asyncio

import pytest

from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.simulation.features.model import TOPIC
from tests.simulation.features.operations import kill_all, unsafe_recover, upload_everything
from tests.simulation.features.readers import EARLIEST, EARLIEST_LOCAL
from tests.simulation.features.run import Run
from tests.support.seeds import FIRST_SEED

pytestmark = pytest.mark.integration

SWITCHES = ("cloud_storage_enabled", "iceberg_enabled")


def simulate(scenario, brokers=1):
    """Run `scenario` with a topic whose first records have left the disks."""
    run = Run(FIRST_SEED)
    run.mode, run.features = "tiered", set()

    async def main():
        run.cluster = await run.new_cluster(brokers)
        await run.create_topic()
        await run.alter({"retention.local.target.bytes": 1000})
        await run.fill()
        await upload_everything(run)
        await asyncio.sleep(10)
        assert await run.cluster.list_offset(TOPIC, 0, EARLIEST_LOCAL) > 0
        await scenario(run, run.cluster)

    run.environment.run(main)


async def search_error(cluster):
    """Return the error code of a search for the first timestamp."""
    topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "timestamp": 0}]}]
    response = await cluster.call(
        ApiKey.LIST_OFFSETS,
        9,
        to=(TOPIC, 0),
        accepted=[ErrorCode.KAFKA_STORAGE_ERROR],
        replica_id=-1,
        topics=topics,
    )
    return response.topics[0].partitions[0].error_code


@pytest.mark.parametrize("restarts", [False, True])
def test_records_wait_while_object_storage_is_off(restarts):
    async def scenario(run, cluster):
        await cluster.set_properties(dict.fromkeys(SWITCHES, False))
        if restarts:
            await kill_all(run)
        await run.check(["backlog"])
        assert await search_error(cluster) == ErrorCode.KAFKA_STORAGE_ERROR
        await cluster.set_properties(dict.fromkeys(SWITCHES, True))
        await run.check(["offsets", "committed"])

    simulate(scenario)


def test_records_are_served_after_the_topic_becomes_local():
    async def scenario(run, _cluster):
        await run.alter({"redpanda.storage.mode": "local"})
        await run.check(["offsets", "committed"])
        await kill_all(run)
        await run.check(["offsets", "committed"])

    simulate(scenario)


@pytest.mark.parametrize("removal", ["trim", "retention"])
def test_removing_the_records_ends_the_need_for_object_storage(removal):
    async def scenario(run, cluster):
        await cluster.set_properties(dict.fromkeys(SWITCHES, False))
        model = run.topic.partitions[0]
        if removal == "trim":
            model.trimmed_below = await cluster.list_offset(TOPIC, 0, EARLIEST_LOCAL)
            topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": model.trimmed_below}]}]
            await cluster.call(ApiKey.DELETE_RECORDS, 1, to=(TOPIC, 0), topics=topics, timeout_ms=10_000)
        else:
            await run.fill()
            await run.alter({"retention.ms": 1000})
            await asyncio.sleep(10)
            await run.alter({"retention.ms": -1})
            model.expired_below = model.end
        await run.fill()
        await kill_all(run)
        assert await cluster.list_offset(TOPIC, 0, EARLIEST) == model.retained_from
        await run.check(["offsets", "committed"])

    simulate(scenario)


@pytest.mark.parametrize("uploads", [True, False])
def test_records_wait_until_a_forced_survivor_is_compared_with_the_bucket(uploads):
    async def scenario(run, cluster):
        await run.alter({"remote.log.copy.disable": str(not uploads).lower()})
        await cluster.set_property("partition_autobalancing_mode", "off")
        await cluster.start([3, 4])  # the controller keeps its majority
        await asyncio.sleep(60)
        dead = [node for node in range(3) if node != cluster.leader(TOPIC).node]
        for node in dead:
            cluster.brokers.pop(node).kill()
        run.environment.bucket.fail("", 1000)
        await unsafe_recover(cluster, dead)
        await run.check(["backlog"])
        assert await search_error(cluster) == ErrorCode.KAFKA_STORAGE_ERROR
        await asyncio.sleep(30)
        leader = cluster.leader(TOPIC)  # its successor is a new replica
        leader.kill()
        await run.check(["backlog"])
        await cluster.start([leader.node])
        run.environment.bucket.fail("", 0)
        await run.check(["offsets", "committed"])

    simulate(scenario, brokers=3)
