"""A replica that lost its checkpoint and its producer snapshots is copied again from its leader."""

from unittest.mock import patch

import pytest

from engine.model.topic_config import TopicConfig
from engine.partition.producer_state import ProducerStates
from tests.support.brokers.replicas import batch, outcome, run_with_cluster
from tests.support.waiting import until


def test_copy_is_still_required_after_a_restart_that_saved_a_snapshot(tmp_path):
    async def scenario(cluster):
        cluster.config = TopicConfig(segment_bytes=200)
        leader, follower, _ = await cluster.start()
        for sequence in range(8):
            end = leader.partition.append(batch(b"v" * 100, producer_id=7, sequence=sequence)).next_offset
            await outcome(leader.partition.when_committed, end)
        await leader.partition.delete_records(6)
        log = follower.partition.log
        await until(lambda: log.start_offset == 6 and log.end_offset == end, "the follower's deletion")
        await follower.storage.housekeep()
        assert log.bases[0] > 0

        await follower.stop()
        directory = tmp_path / str(follower.node_id)
        for path in [*directory.glob("checkpoint*"), *directory.rglob("*.snapshot")]:
            path.unlink()
        cluster.cut_off(follower)
        await follower.start()
        await follower.stop()
        assert list(directory.rglob("*.snapshot"))

        await follower.start()
        cluster.hub.heal()

        def refilled():
            partition = follower.manager.replica("t", 0)
            return partition and partition.group and not partition.group.core.needs_refill

        await until(refilled, "the refill")
        partition = follower.manager.replica("t", 0)
        assert partition.log is not follower.partition.log
        assert len(ProducerStates.from_bytes(partition.group_state(6))) == 1

    run_with_cluster(tmp_path, scenario)


def test_unreadable_producer_state_is_not_sent_as_empty(tmp_path):
    async def scenario(cluster):
        leader, follower, _ = await cluster.start()
        leader.partition.append(batch(b"v", producer_id=7, sequence=0))
        await until(lambda: follower.partition.log.durable_offset == 1)
        follower.partition.group_data_lost(1)
        failing = patch.object(follower.disk, "list_directory", side_effect=OSError("injected"))
        with failing, pytest.raises(OSError, match="injected"):
            follower.partition.group_state(1)
        assert len(ProducerStates.from_bytes(follower.partition.group_state(1))) == 1

    run_with_cluster(tmp_path, scenario)
