"""The table offsets that reach the storage."""

from unittest.mock import Mock
from uuid import UUID

from engine.lakehouse.mode import KEY_VALUE, MODE
from engine.lakehouse.table_offsets import TableOffsetsPoller
from engine.storage.removal import TABLE_WAIT_S_MAX, Removal
from tests.engine.storage.test_housekeeping_authority import half_expired
from tests.engine.storage.test_removal import RETAINED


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
