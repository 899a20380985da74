"""The table offsets that reach the storage."""

from unittest.mock import Mock
from uuid import UUID

from engine.controller.tables.mounts import EXECUTING, MountChanged, MountedTopic, Mounts
from engine.lakehouse import table_offsets
from engine.lakehouse.mode import KEY_VALUE, MODE
from engine.lakehouse.table_offsets import TableOffsetsPoller
from engine.storage.removal import TABLE_WAIT_S_MAX, Removal
from tests.engine.storage.test_housekeeping_authority import half_expired
from tests.engine.storage.test_removal import RETAINED
from tests.support.waiting import until


async def test_a_table_that_never_loads_holds_records_for_a_week_of_being_enabled(tmp_path):
    storage, clock, log = await half_expired(tmp_path, RETAINED)
    topic = Mock(topic_id=UUID(int=1), configs={MODE: KEY_VALUE}, partitions=[Mock(log_id=1)])
    controller = Mock(node_id=0, topics={"t": topic}, leader_of=lambda _partition: Mock(node_id=0))
    poller = TableOffsetsPoller(controller, Mock(), lambda _topic_id: None, storage.removal.set_table_offsets)
    for is_enabled, limit in ((True, 0), (False, 0), (True, 0), (True, 4)):
        controller.cluster_config = {"iceberg_enabled": is_enabled}
        await poller._poll()
        assert storage.removal.removable_below(log, Removal.COMPACTION) == limit
        clock.advance(TABLE_WAIT_S_MAX + 1)
    await storage.close()


async def test_an_unmount_does_not_wait_for_the_next_poll(monkeypatch):
    monkeypatch.setattr(table_offsets, "POLL_INTERVAL_S", 3600.0)
    partition = Mock(log_id=1, index=0)
    topic = Mock(topic_id=UUID(int=1), configs={MODE: KEY_VALUE}, partitions=[partition])
    controller = Mock(node_id=0, topics={"t": topic}, leader_of=lambda _partition: Mock(node_id=0))
    controller.cluster_config = {"iceberg_enabled": True}
    controller.state.mounts = Mounts()
    written, reported = {0: 0}, []
    poller = TableOffsetsPoller(controller, Mock(), lambda _topic_id: written, reported.append)
    poller.start()
    await until(lambda: reported)
    written[0] = 10
    leaving = MountedTopic(name="t", topic_id=topic.topic_id, origin=Mock())
    controller.state.mounts.replay(MountChanged(mount_id=1, leaves=True, state=EXECUTING, topics=(leaving,)))
    await until(lambda: reported[-1] == {1: 10})
    await poller.close()
