"""The simulated cluster's stalled, slow and full disks."""

import asyncio

import pytest

from tests.simulation.cluster.script import schedule

pytestmark = pytest.mark.integration


@schedule(seeds=[0])
async def test_a_stalled_disk_completes_no_flush_until_it_resumes(cluster):
    await cluster.create_topic((0,))
    await cluster.produce()
    cluster.stall(0)
    write = cluster.world.spawn(cluster.produce())
    await asyncio.sleep(0.8)
    assert (write.done(), cluster.replica(0).log.durable_offset) == (False, 1)
    cluster.resume(0)
    await write


@schedule(seeds=[0])
async def test_a_slow_sync_delays_the_acknowledgement(cluster):
    await cluster.create_topic((0,))
    await cluster.produce()
    cluster.slow_syncs(0, 0.4)
    began = cluster.world.loop.time()
    await cluster.produce()
    assert 0.4 <= cluster.world.loop.time() - began < 1


@schedule(seeds=[0])
async def test_a_trim_that_is_repeated_after_a_full_disk_survives_a_crash(cluster):
    await cluster.create_topic((0,))
    await cluster.produce(5)
    disk = cluster.world.shards[0].disk
    disk.fill()
    assert not await cluster.admin.trim(cluster.history, 3)
    disk.free()
    await cluster.trim(3)
    cluster.kill(0)
    await cluster.start(0)
    assert list(await cluster.consume()) == [3, 4]
