"""Opening a partition whose local log ends before the end offset archived in object storage."""

import pytest

from engine.model.topic_config import TopicConfig
from engine.wire.records import build_batch
from tests.engine.partition.conftest import TOPIC_ID


def test_appends_resume_after_the_archived_end_offset(with_local_broker, when_committed):
    async def scenario(broker):
        partition = await broker.partition()
        for _ in range(4):
            partition.append(build_batch([(None, b"v")]))
        await when_committed(partition, 4)
        await broker.manager.suspend("t", 0, 1)

        # The data directory is an older copy: the bucket has records that this log never saw.
        config = TopicConfig(remote_read=True, remote_write=True)
        partition = await broker.manager.open(
            "t", 0, topic_id=TOPIC_ID, log_id=1, leader_epoch=0, config=config, archived=(0, 9)
        )
        assert (partition.log_start_offset, partition.end_offset) == (0, 9)
        assert partition.leader_epoch == 1
        assert partition.append(build_batch([(None, b"v")])).base_offset == 9

    with_local_broker(scenario)


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_recovered_log_continues_after_an_archive_that_was_trimmed_entirely(with_local_broker, policy):
    """There is nothing to download, and a record at an earlier offset would count as deleted."""

    async def scenario(broker):
        config = TopicConfig(cleanup_policy=frozenset({policy}))
        partition = await broker.manager.open(
            "t",
            0,
            topic_id=TOPIC_ID,
            log_id=1,
            leader_epoch=0,
            config=config,
            returned_end=5,
            archived=(9, 9),
        )
        assert partition.append(build_batch([(b"k", b"v")])).base_offset == 9

    with_local_broker(scenario)
