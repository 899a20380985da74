"""Retention and compaction wait for a transform, and it passes deleted input only on request."""

import asyncio

import pytest

from engine.base.conditions import TABLE
from engine.wire.api_keys import ApiKey
from tests.simulation.features.cluster import until
from tests.simulation.features.model import TOPIC
from tests.simulation.features.operations import kill_all
from tests.simulation.features.readers import (
    EARLIEST,
    LATEST,
    OUTPUT,
    set_transform_paused,
    skip_deleted_input,
)
from tests.simulation.features.run import Run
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
        await run._attach()  # a second deploy
        model.attached_at = 0
        await kill_all(run)
        await asyncio.sleep(70)
        assert await cluster.list_offset(OUTPUT, 0, LATEST) == 0
        (status,) = (await cluster.http("GET", "/v1/transform"))[0]["status"]
        gap = f"offsets 0 to {model.trimmed_below - 1}"
        assert status["status"] == "errored"
        assert gap in status["error"]
        assert "rpk transform resume copy --force" in conditions()["transform_input_deleted"].fix

        response = await skip_deleted_input(run)
        assert preview["warnings"] == response["warnings"]
        assert [gap in warning for warning in response["warnings"]] == [True]
        await run.check(["transform"])
        await until(lambda: "transform_input_deleted" not in conditions(), "the condition does not end")

    simulate(scenario)
