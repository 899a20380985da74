"""Retention leaves a log alone while no partition is open on it."""

from engine.model.topic_config import TopicConfig
from engine.wire.records import build_batch
from tests.engine.partition.conftest import committed

DAY_S = 86_400


def test_the_default_retention_does_not_apply_to_a_recovered_log_before_its_partition_opens(
    with_local_broker,
):
    async def scenario(broker):
        config = TopicConfig(retention_ms=30 * DAY_S * 1000)
        partition = await broker.partition(config)
        partition.append(build_batch([(b"k", b"v")], timestamp_ms=broker.clock.wall_ms()))
        await committed(partition, 1)
        await broker.close()
        await broker.open()
        broker.clock.advance(8 * DAY_S)
        await broker.storage.housekeep()
        partition = await broker.partition(config)
        assert partition.log_start_offset == 0
        broker.clock.advance(23 * DAY_S)
        await broker.storage.housekeep()
        assert partition.log_start_offset == 1

    with_local_broker(scenario)
