"""Recovery of a partition whose directory is deleted while its broker is stopped or running."""

import asyncio
import shutil

import pytest

from engine.wire.records import build_batch
from tests.support.brokers.replicas import batch
from tests.support.waiting import until


@pytest.mark.parametrize("others", ["lead", "start with it"])
def test_a_replica_is_refilled_and_nothing_acknowledged_is_lost(with_cluster, others):
    async def scenario(cluster):
        leader, lagging, victim = await cluster.start()
        await lagging.stop()
        for number in range(50):
            leader.partition.append(batch(b"%d" % number))
        await until(lambda: victim.partition.high_watermark == 50, "written")
        directory = victim.partition.log.directory
        await victim.stop()
        shutil.rmtree(directory)
        if others == "lead":
            await lagging.start()
            await victim.start()
        else:
            await leader.stop()
            await lagging.start()
            await victim.start()  # these two form a majority that has none of the records
            await leader.start()
        await until(lambda: victim.current.group and not victim.current.group.core.lost_log, "refilled")
        victim.partition = victim.current
        first = await cluster.leader()
        assert {node.partition.end_offset for node in cluster.nodes} == {50}
        assert 1 not in victim.storage.lost
        await until(lambda: len(first.partition.group.followers.in_sync()) == 3, "in sync")

    with_cluster(scenario)


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_running_replica_is_replaced_and_refilled_while_the_group_is_idle(with_cluster, role):
    async def scenario(cluster):
        nodes = await cluster.start()
        victim = nodes[0 if role == "leader" else 1]
        others = [node for node in nodes if node is not victim]
        for number in range(50):
            nodes[0].partition.append(batch(b"%d" % number))
        await until(lambda: all(node.partition.log.durable_offset == 50 for node in nodes), "written")
        for _ in range(2):  # the second loss needs a refill mark of its own
            await until(lambda: victim.partition.group.core.is_quiet, "idle")
            log = victim.partition.log
            shutil.rmtree(log.directory)
            await until(lambda: victim.partition.failed, "noticed")
            leader = await cluster.leader(among=others)
            marks = leader.partition.group.core.log.end.marks
            await victim.manager.replace_logs([log])
            victim.partition = victim.manager.replica("t", 0)
            assert victim.partition.group.core.lost_log
            await until(lambda: not victim.partition.group.core.lost_log, "refilled")
            assert victim.partition.group.core.log.end.marks > marks
            assert victim.partition.log.size_bytes == leader.partition.log.size_bytes
            assert (victim.storage.lost.ends, victim.storage.failures()) == ({}, [])

    with_cluster(scenario)


def test_a_topic_deleted_while_its_replica_is_replaced_leaves_nothing(with_cluster):
    async def scenario(cluster):
        leader, victim, _ = await cluster.start()
        leader.partition.append(batch())
        await until(lambda: victim.partition.log.durable_offset == 1, "written")
        shutil.rmtree(victim.partition.log.directory)
        await until(lambda: victim.partition.failed, "noticed")
        await asyncio.gather(
            victim.manager.replace_logs([victim.partition.log]), victim.manager.delete("t", 0, 1)
        )
        storage = victim.storage
        assert (len(victim.manager), storage.logs, storage.lost.ends, victim.groups.groups) == (0, {}, {}, {})

    with_cluster(scenario)


def test_sole_replica_resumes_at_the_end_offset_of_its_lost_log(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        for number in range(7):
            partition.append(build_batch([(None, b"%d" % number)]))
        directory = partition.log.directory
        broker.manager.close()
        await broker.storage.close()
        shutil.rmtree(directory)
        await broker.open()
        partition = await broker.partition()
        assert (partition.log_start_offset, partition.high_watermark) == (7, 7)
        assert "below offset 7 are lost" in broker.storage.lost.records_gone["t/0"]
        assert partition.append(build_batch([(None, b"x")])).base_offset == 7

        await broker.reopen()
        assert not broker.storage.lost.records_gone
        partition = await broker.partition()
        assert (partition.log_start_offset, partition.end_offset) == (7, 8)

    with_local_broker(scenario)
