"""A recovered compacted topic keeps its records when its cleanup policy becomes `delete` (ADR 40)."""

import asyncio

import pytest

from engine.base.conditions import TABLE
from tests.simulation.features.cluster import until
from tests.simulation.features.model import TOPIC
from tests.simulation.features.operations import upload_everything
from tests.simulation.features.run import Run
from tests.support.seeds import FIRST_SEED

pytestmark = pytest.mark.integration


async def recover(run, *, is_downloaded):
    """Recover the topic, and return its leader after the download or during an outage that stalls it."""
    cluster = run.cluster
    async with run.detached():
        await run.alter({"redpanda.remote.delete": "false"})
        await upload_everything(run)
        remote = cluster.metadata.topics[TOPIC].remote(cluster.metadata.cluster_uuid)
        await cluster.delete(TOPIC)
        if not is_downloaded:
            run.environment.bucket.fail(remote.partition(0).segments_folder, 20)
        await cluster.create(TOPIC, {"redpanda.remote.recovery": "true"}, -1)
    if is_downloaded:
        await run.check(["committed"])
        return cluster.leader(TOPIC)

    def downloading():
        return [each for each in cluster.brokers.values() if each.cluster.partitions.incomplete]

    await until(downloading, "the download does not start")
    return downloading()[0]


@pytest.mark.parametrize("is_downloaded", [True, False])
def test_new_leader_keeps_the_recovered_records(is_downloaded):
    run = Run(FIRST_SEED)
    run.mode, run.features = "tiered_compacted", set()

    async def main():
        run.cluster = await run.new_cluster(3)
        await run.create_topic()
        await run.fill()
        leader = await recover(run, is_downloaded=is_downloaded)
        await run.alter({"cleanup.policy": "delete", "retention.local.target.ms": 1000})
        leader.kill()
        await asyncio.sleep(5)
        await run.cluster.start([leader.node])
        for _ in range(15):
            await run.writer.write(0)
        await asyncio.sleep(30)
        await run.check(["offsets", "committed"])
        assert "archive_ahead" not in [each.kind.name for each in TABLE.active()]

    run.environment.run(main)
