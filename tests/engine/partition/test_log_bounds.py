"""Replicas agree on what is deleted, whichever of them can read from object storage."""

import pytest

from engine.model.topic_config import TopicConfig
from engine.storage.bounds import LogBounds
from tests.support.brokers.replicas import batch
from tests.support.waiting import until

TIERED = TopicConfig(remote_read=True, remote_write=True)


async def archived_records(cluster):
    """Return the leader and a follower of five archived records."""
    leader, follower, _ = nodes = await cluster.start()
    for _ in range(5):
        leader.partition.append(batch())
    await until(lambda: follower.partition.high_watermark == leader.partition.log.settled_offset == 5)
    for node in nodes:
        node.partition.configure(TIERED)
        node.partition.log.set_archive(0, 5)
    return leader, follower


def test_leader_without_remote_reads_frees_follower_disks_and_deletes_nothing(with_cluster):
    async def scenario(cluster):
        leader, follower = await archived_records(cluster)
        leader.partition.configure(TopicConfig())
        leader.partition.log.delete_before(4)  # as its retention does
        assert leader.partition.log_start_offset == 4
        await until(lambda: follower.partition.log.saved_start_offset == 4)
        leader.partition.group.transfer_leadership(follower.node_id)
        await cluster.leader(among=[follower])
        assert follower.partition.log_start_offset == 0

    with_cluster(scenario)


@pytest.mark.parametrize(
    ("local_start", "remote_read", "start"), [(5, True, 1), (5, False, 1), (6, True, 1), (6, False, 6)]
)
def test_without_remote_reads_an_archive_counts_until_retention_passes_it(local_start, remote_read, start):
    assert LogBounds(local_start, 1, 5).start_offset(remote_read=remote_read) == start


def test_committed_trim_outlasts_an_older_record_of_the_archive(with_cluster):
    async def scenario(cluster):
        leader, follower = await archived_records(cluster)
        end = leader.partition.group.propose_trim(3)
        await until(lambda: leader.partition.group.core.commit >= end)
        await leader.partition.trim_prefix(3)
        await until(lambda: follower.partition.log_start_offset == 3)
        for node in (leader, follower):
            node.partition.log.set_archive(1, 5)
            node.partition.configure(TIERED)
            assert node.partition.log_start_offset == 3

    with_cluster(scenario)
