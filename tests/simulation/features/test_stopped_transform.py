"""Retention and compaction wait for a transform, which passes deleted input only on request, and no reused offset."""

import asyncio

import pytest

from engine.base.conditions import TABLE
from engine.wire.api_keys import ApiKey
from engine.wire.records import build_batch
from tests.simulation.features.cluster import until
from tests.simulation.features.model import TOPIC
from tests.simulation.features.operations import kill_all, unsafe_recover
from tests.simulation.features.readers import (
    EARLIEST,
    LATEST,
    OUTPUT,
    fetch,
    set_transform_paused,
    skip_deleted_input,
)
from tests.simulation.features.run import Run
from tests.simulation.features.writer import produce
from tests.support.seeds import FIRST_SEED

pytestmark = pytest.mark.integration


def simulate(scenario, mode="local"):
    """Run `scenario` with a paused transform that has a backlog."""
    run = Run(FIRST_SEED)
    run.mode, run.features = mode, {"transform"}

    async def main():
        run.cluster = await run.new_cluster(3)
        await run._prepare_features()
        await run.create_topic()
        await run._attach()
        await set_transform_paused(run, paused=True)
        await run.cluster.propagate()
        await run.fill()
        await scenario(run, run.cluster)

    run.environment.run(main)


def conditions():
    return {each.kind.name: each for each in TABLE.active()}


@pytest.mark.parametrize("mode", ["local", "compacted", "tiered", "cloud"])
def test_retention_waits_for_a_paused_transform(mode):
    async def scenario(run, cluster):
        await run.alter({"retention.ms": 1000})
        await asyncio.sleep(40)
        await run._change_leaders()
        await kill_all(run)
        await asyncio.sleep(40)
        assert await cluster.list_offset(TOPIC, 0, EARLIEST) == 0
        await set_transform_paused(run, paused=False)
        await run.check(["transform"])
        await asyncio.sleep(70)
        assert await cluster.list_offset(TOPIC, 0, EARLIEST) > 0

    simulate(scenario, mode)


def test_a_transform_stops_at_deleted_input_until_a_request_skips_it():
    async def scenario(run, cluster):
        model = run.topic.partitions[0]
        model.trimmed_below = model.end // 2
        topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": model.trimmed_below}]}]
        await cluster.call(ApiKey.DELETE_RECORDS, 1, to=(TOPIC, 0), topics=topics, timeout_ms=10_000)
        await set_transform_paused(run, paused=False)
        await set_transform_paused(run, paused=False)
        preview = await skip_deleted_input(run, "/v1/dry_run")
        assert preview == await cluster.http("PUT", "/v1/dry_run/transform/copy/meta", {"is_paused": False})
        await run._attach()  # a second deploy
        model.attached_at = 0
        await kill_all(run)
        await asyncio.sleep(70)
        assert await cluster.list_offset(OUTPUT, 0, LATEST) == 0
        (status,) = (await cluster.http("GET", "/v1/transform"))[0]["status"]
        gap = f"offsets 0 to {model.trimmed_below - 1}"
        assert status["status"] == "errored"
        assert gap in status["error"]
        assert "rpk transform resume copy" in conditions()["transform_input_deleted"].fix

        response = await skip_deleted_input(run)
        assert preview == response == {"deleted_input": [f"{gap} of {TOPIC}/0"], "warnings": []}
        await run.check(["transform"])
        await until(lambda: "transform_input_deleted" not in conditions(), "the condition does not end")

    simulate(scenario)


@pytest.mark.parametrize("is_paused", [False, True])
@pytest.mark.parametrize("new_batches", [3, 30])
def test_records_that_reuse_lost_offsets_are_transformed(is_paused, new_batches):
    async def scenario(run, cluster):
        async def write(value, count):
            for number in range(count):
                batch = build_batch([(b"%b %d" % (value, number), value)], timestamp_ms=now_ms())
                await produce(cluster, 0, batch)

        async def keys(topic):
            records = await fetch(cluster, topic, 0, 0, await cluster.list_offset(topic, 0, LATEST))
            return [each.key for each in records]

        # Only the input loses its majority.
        now_ms = run.environment.clock.wall_ms
        await cluster.set_property("partition_autobalancing_mode", "off")
        await cluster.start([3, 4])
        partitions = [{"partition_index": 0, "replicas": [2, 3, 4]}]
        await cluster.call(
            ApiKey.ALTER_PARTITION_REASSIGNMENTS, 0, topics=[{"name": TOPIC, "partitions": partitions}]
        )
        await set_transform_paused(run, paused=False)
        await asyncio.sleep(60)
        cluster.brokers[2].kill()
        await write(b"lost", 10)
        await asyncio.sleep(10)
        assert b"lost 9" in await keys(OUTPUT)
        await set_transform_paused(run, paused=is_paused)
        for node in (3, 4):
            cluster.brokers.pop(node).kill()
        await cluster.start([2])
        await asyncio.sleep(30)
        await unsafe_recover(cluster, [3, 4])
        await write(b"new", new_batches)
        await asyncio.sleep(20)
        await set_transform_paused(run, paused=False)
        await asyncio.sleep(20)
        await kill_all(run)
        await asyncio.sleep(30)
        kept = await keys(TOPIC)
        assert b"lost 0" not in kept
        assert [key for key in await keys(OUTPUT) if not key.startswith(b"lost")] == kept

    simulate(scenario)
