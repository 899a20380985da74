"""A power cut while compaction swaps merged segments in."""

import asyncio

from tests.simulation.cluster.script import schedule
from tests.simulation.replicas.model import Batch


@schedule(shards=(1, 1, 1), seeds=[0])
async def test_merged_segments_do_not_return_if_only_the_rename_reaches_the_disk(cluster):
    await cluster.create_topic((0,), {"cleanup.policy": "delete", "segment.bytes": 200})
    for number in range(10):
        await cluster.send(Batch(((b"key%d" % max(number, 1), b"value"),)))
    shard = cluster.world.shards[0]
    disk, rename = shard.disk, shard.disk.rename

    def rename_then_lose_power(source, target):
        rename(source, target)
        if source.endswith(".swap"):
            disk.synced_tree[target] = disk.synced_tree.pop(source)
            cluster.power_cut(0)

    disk.rename = rename_then_lose_power
    await cluster.admin.set_config("segment.bytes", 4_000)
    await asyncio.sleep(12)  # a checkpoint seals the segments
    await cluster.admin.set_config("cleanup.policy", "compact")
    await cluster.until(lambda: shard.cluster is None)
    await cluster.start(0)
    segments = cluster.replica(0).log.segments
    assert [each.next_offset for each in segments[:-1]] == [each.base_offset for each in segments[1:]]
