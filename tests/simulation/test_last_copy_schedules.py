"""Scripted schedules in which one replica has the last copy of some records."""

import asyncio
from dataclasses import replace

import pytest

from engine.raft.election import note_removed
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule
from tests.simulation.test_compaction_schedules import COMPACTED, OFTEN
from tests.simulation.test_recovery_schedules import (
    CACHED,
    FIVE_HOSTS,
    leave_the_only_copy_on_node_2,
    set_aside,
)

pytestmark = pytest.mark.integration


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_elects_a_learner_that_has_the_last_copy(cluster):
    await cluster.create_topic((2,))
    await cluster.produce(5)
    await cluster.move(3, 4)
    cluster.kill(4)
    while not ((new := cluster.replica(3)) and new.group and not new.group.core.needs_refill):  # noqa: ASYNC110  # virtual time
        await asyncio.sleep(0.001)
    cluster.kill(2)
    cluster.lose_files(2, "log")
    await cluster.start(2, 4)
    await asyncio.sleep(5)
    assert 3 in new.group.configuration.learners
    await cluster.unsafe_recover(2)
    assert len(await cluster.consume()) == 5


async def recover_without_node_2(cluster):
    """Continue from the empty replicas 3 and 4, then start node 2 with its old log."""
    cluster.kill(3, 4)
    for node in (3, 4):
        cluster.lose_files(node, "log")
    await cluster.start(3, 4)
    await asyncio.sleep(5)
    cluster.kill(2)
    await asyncio.sleep(5)
    await cluster.unsafe_recover(2, 3, 4)
    cluster.history.lost_logs.add(2)  # tells the checks that its records may leave the partition
    assert await cluster.consume() == {}
    await cluster.start(2)
    await cluster.settle()


@schedule(shards=FIVE_HOSTS, seeds=[0], storage=OFTEN)
async def test_a_restarted_replica_is_set_aside_rather_than_truncated_within_its_compacted_records(cluster):
    await cluster.create_topic((2, 3, 4), COMPACTED)
    await cluster.produce(5)
    await asyncio.sleep(4)
    await recover_without_node_2(cluster)
    assert "t" in set_aside(cluster, 2)


@schedule(shards=FIVE_HOSTS, storage=replace(OFTEN, checkpoint_interval_ms=600_000))
async def test_a_refilled_write_cached_log_survives_a_power_cut(cluster):
    await cluster.create_topic((2, 3, 4), CACHED)
    await cluster.produce(1)
    await cluster.trim(1)  # the refill then begins with the members, so its mark is no membership change
    await cluster.produce(9)
    cluster.kill(4)
    cluster.lose_files(4, "log")
    await cluster.start(4)
    await cluster.until(lambda: cluster.replica(4).group and not cluster.replica(4).group.core.needs_refill)
    cluster.cut([4], [2, 3])
    cluster.power_cut(4)
    await cluster.start(4)
    assert cluster.replica(4).end_offset == 10


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_founder_that_missed_a_whole_move_is_recovered_like_a_lost_log(cluster):
    cluster.kill(4)
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(5)
    await cluster.move(2, 1, 4)
    await cluster.until(lambda: not cluster.history.metadata.previous)
    cluster.lose_host(2)
    await cluster.start(4)
    await asyncio.sleep(10)
    assert cluster.history.leaders() == []
    await cluster.unsafe_recover(2, 4)
    assert len(await cluster.consume()) == 5


@pytest.mark.parametrize("target", [(2, 3, 4), (2, 3, 1)], ids=["settled", "moving"])
def test_unsafe_recovery_waits_for_a_survivor_that_fails_during_the_election(target):
    async def body(cluster):
        await leave_the_only_copy_on_node_2(cluster)
        await cluster.move(*target)
        await asyncio.sleep(5)
        await cluster.unsafe_recover(3, 4)
        cluster.kill(2)
        await asyncio.sleep(20)
        await cluster.start(2)
        assert len(await cluster.consume()) == 3

    run_script(body, shards=FIVE_HOSTS)


@schedule(shards=FIVE_HOSTS, seeds=range(4))
async def test_unsafe_recovery_elects_the_longer_of_two_untrusted_logs(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(3)
    await cluster.settle()
    cluster.lose_files(3, "checkpoint")
    await cluster.produce(3)
    cluster.lose_files(2, "checkpoint")
    cluster.kill(4)
    cluster.lose_files(4, "log")
    await cluster.start(2, 3, 4)
    await asyncio.sleep(5)
    await cluster.unsafe_recover(2, 3, 4)
    assert len(await cluster.consume()) == 6


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_elects_a_replica_whose_removal_was_lost(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(10)
    await cluster.settle()
    cluster.kill(2, 3)
    await cluster.move(2, 3)
    core = cluster.replica(4).group.core
    await cluster.until(lambda: core.leader is None)
    # A voter reports the removal before the move is recorded as finished.
    note_removed(core, core.log.end.marks + 1)
    for node in (2, 3):
        cluster.lose_files(node, "log")
    await cluster.start(2, 3)
    await asyncio.sleep(3)
    await cluster.unsafe_recover(2, 3)
    assert len(await cluster.consume()) == 10


@schedule(shards=FIVE_HOSTS, seeds=[0], storage=OFTEN)
async def test_a_restarted_replica_is_set_aside_rather_than_truncated_below_its_trim(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.send(Batch(((b"trimmed", b"1"), (b"kept", b"2"))))
    await cluster.trim(1)
    await asyncio.sleep(4)
    await recover_without_node_2(cluster)
    assert "t" in set_aside(cluster, 2)
