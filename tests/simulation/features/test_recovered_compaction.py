"""A recovered compacted topic keeps its intact records when its cleanup policy becomes `delete` (ADR 40)."""

import asyncio
import re
import shutil

import pytest

from engine.base.conditions import TABLE
from engine.wire.api_keys import ApiKey
from tests.simulation.features.cluster import until
from tests.simulation.features.model import TOPIC
from tests.simulation.features.operations import unsafe_recover, upload_everything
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


async def compacted_topic(run, brokers):
    run.mode, run.features = "tiered_compacted", set()
    run.cluster = await run.new_cluster(brokers)
    await run.cluster.set_property("cloud_storage_enable_segment_merging", value=False)
    await run.create_topic()
    await run.fill()


def conditions():
    return {each.kind.name: each for each in TABLE.active()}


def test_single_replica_without_remote_reads_finishes_its_download():
    run = Run(FIRST_SEED)

    async def main():
        await compacted_topic(run, 1)
        leader = await recover(run, is_downloaded=False)
        await run.alter({"cleanup.policy": "delete", "redpanda.storage.mode": "unset"})
        await run.alter({"redpanda.remote.read": "false", "redpanda.remote.write": "false"})
        leader.kill()
        await run.cluster.start([leader.node])
        await run.check(["offsets", "committed"])

    run.environment.run(main)


@pytest.mark.parametrize("brokers", [1, 3])
def test_hint_for_a_lost_object_costs_only_its_records(brokers):
    run = Run(FIRST_SEED)

    async def main():
        await compacted_topic(run, brokers)
        cluster, objects = run.cluster, run.environment.bucket.objects
        leader = await recover(run, is_downloaded=False)
        partitions = leader.cluster.partitions
        manifest = await partitions.archived.manifest(partitions.replica(TOPIC, 0))
        lost = manifest.segments[len(manifest.segments) // 2]
        assert manifest.start_offset < lost.base_offset < lost.next_offset < manifest.end_offset
        del objects[manifest.partition.segment_key(lost.name)]
        await asyncio.sleep(60)
        assert partitions.incomplete, "a compacted topic waits for the object"
        stall = conditions()["rehydration_failed"]
        assert str(lost.name) in stall.cause

        await run.alter(dict(re.findall(r"--set ([\w.]+)=([\w-]+)", stall.fix)))
        model = run.topic.partitions[0]
        # A key whose latest record is lost may have an earlier value.
        gone = {each.key for each in model.committed(lost.base_offset, lost.next_offset)}
        model.keys_in_flight = tuple(gone)
        await run.check(["offsets", "committed"])
        await run.alter({"cleanup.policy": "compact"})
        leader.kill()
        await cluster.start([leader.node])
        await run.check(["offsets", "committed"])
        assert "rehydration_failed" not in conditions()
        assert f"{lost.base_offset} to {lost.next_offset - 1}" in conditions()["rehydration_skipped"].cause

    run.environment.run(main)


@pytest.mark.parametrize("survivors", [1, 0])
@pytest.mark.parametrize("is_stalled", [True, False])
def test_unsafe_recovery_keeps_the_recovered_records(is_stalled, survivors):
    run = Run(FIRST_SEED)

    async def main():
        await compacted_topic(run, 3)
        cluster, objects = run.cluster, run.environment.bucket.objects
        await cluster.set_property("partition_autobalancing_mode", "off")
        leader = await recover(run, is_downloaded=False)
        partitions = leader.cluster.partitions
        manifest = await partitions.archived.manifest(partitions.replica(TOPIC, 0))
        key = manifest.partition.segment_key(manifest.segments[len(manifest.segments) // 2].name)
        withheld = objects.pop(key) if is_stalled else objects[key]
        await cluster.start([3, 4])  # the controller keeps its majority
        await asyncio.sleep(60)
        dead = [node for node in range(3) if node != leader.node]
        if not survivors:
            partitions = [{"partition_index": 0, "replicas": dead}]
            await cluster.call(
                ApiKey.ALTER_PARTITION_REASSIGNMENTS, 0, topics=[{"name": TOPIC, "partitions": partitions}]
            )
            await asyncio.sleep(20)
        for node in dead:
            cluster.brokers.pop(node).kill()
        await asyncio.sleep(20)
        objects[key] = withheld
        await unsafe_recover(cluster, dead)
        await asyncio.sleep(30)
        assert await cluster.list_offset(TOPIC, 0, -1) == manifest.end_offset
        await run.check(["offsets", "committed"])
        assert "archive_ahead" not in conditions()

    run.environment.run(main)


def test_single_replica_that_ends_before_a_trim_downloads_the_later_records(tmp_path):
    """Its broker starts from an older copy of its disk."""
    run = Run(FIRST_SEED)

    async def main():
        run.mode, run.features = "tiered_compacted", set()
        cluster = run.cluster = await run.new_cluster(1)
        await cluster.start([1, 2])  # the topic has one replica, and the metadata three
        await run.create_topic()
        await run.fill()
        model = run.topic.partitions[0]
        node = cluster.leader(TOPIC).node
        directory = run.environment.directory / f"cluster0-{node}"
        await cluster.brokers[node].stop()
        shutil.copytree(directory, tmp_path / "copy")
        await cluster.start([node])
        await run.fill()
        model.trimmed_below = model.end
        await run.fill()
        topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": model.trimmed_below}]}]
        await cluster.call(ApiKey.DELETE_RECORDS, 1, to=(TOPIC, 0), topics=topics, timeout_ms=10_000)
        async with run.writer.stopped():
            await upload_everything(run)
            await cluster.brokers[node].stop()
            shutil.rmtree(directory)
            shutil.copytree(tmp_path / "copy", directory)
            await cluster.start([node])
            await asyncio.sleep(10)
            await run.check(["committed"])

    run.environment.run(main)
