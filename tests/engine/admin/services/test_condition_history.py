"""The history of conditions on a disk that hangs, and after an upgrade."""

import asyncio
from unittest.mock import AsyncMock, MagicMock

from engine.admin.services.condition_history import FORMAT, SAMPLE_INTERVAL_S, ConditionHistory
from engine.admin.services.history_events import Outages
from engine.node.fitness_monitor import SYNC_OVERDUE
from engine.storage.checked_file import seal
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


def test_an_event_that_cluster_version_29_stored_is_loaded(tmp_path):
    stored = b"""[{"since_ms": 1, "until_ms": 2, "condition": {
        "kind": "topic_deleted", "area": "cluster", "severity": "info", "resource": "topic", "subject": "orders",
        "summary": "deleted", "cause": "", "fix": "", "age_s": 0, "idle_s": 0, "count": 1, "explains": [],
        "subject_node": null}}]"""
    (tmp_path / FORMAT.name).write_bytes(seal(FORMAT.magic, 1, stored))

    async def main(loop):
        history = ConditionHistory(HostDisk(), tmp_path, VirtualClock(loop), MagicMock(brokers={}), None)
        history.start(0.0)
        await history.stop()
        return [each.condition.subject for each in history.ended()]

    assert run_virtually(main) == ["orders"]
