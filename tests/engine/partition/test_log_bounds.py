"""Replicas agree on what is deleted, whichever of them can read from object storage."""

from engine.model.topic_config import TopicConfig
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
        leader.partition.log.drop_before(4)
        leader.partition.configure(TopicConfig())
        assert leader.partition.log_start_offset == 4
        await until(lambda: follower.partition.log.saved_start_offset == 4)
        leader.partition.group.transfer_leadership(follower.node_id)
        await cluster.leader(among=[follower])
        assert follower.partition.log_start_offset == 0

    with_cluster(scenario)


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
