"""The history of conditions on a disk that hangs."""

import asyncio
from unittest.mock import AsyncMock, MagicMock

from engine.admin.services.condition_history import SAMPLE_INTERVAL_S, ConditionHistory
from engine.admin.services.history_events import Outages
from engine.node.fitness_monitor import SYNC_OVERDUE
from engine.storage.disk import HostDisk
from tests.support.virtual_time import VirtualClock, run_virtually


def test_a_condition_is_recorded_while_a_save_hangs(tmp_path, monkeypatch):
    monkeypatch.setattr(Outages, "sample", AsyncMock(return_value=[]))

    async def main(loop):
        loop.io_delay_s = lambda: 1000.0
        history = ConditionHistory(HostDisk(), tmp_path, VirtualClock(loop), MagicMock(brokers={}), None)
        history.start(0.0)
        await asyncio.sleep(2 * SAMPLE_INTERVAL_S)
        SYNC_OVERDUE.report("1", "a sync takes 2000 ms or more")
        await asyncio.sleep(2 * SAMPLE_INTERVAL_S)
        SYNC_OVERDUE.clear()
        await history.stop()
        return [each.condition.kind for each in history.ended()]

    assert SYNC_OVERDUE.name in run_virtually(main)
