"""Tiered storage keeps no state for topics that were unmounted or deleted."""

import asyncio
from unittest.mock import Mock

from engine.tiered.recovery.mounts import APPEND_DRAIN_S, MountService
from engine.tiered.upload.archiver import Archiver
from tests.support.virtual_time import run_virtually


def test_closed_logs_are_forgotten_once_no_unmount_is_in_progress() -> None:
    async def main(_loop: object) -> None:
        closed = Mock(log=Mock(log_id=1), config=Mock(takes_records=False), failed=False)
        broker, unmounts = Mock(partitions=[closed], controller=Mock(leading=False)), [Mock()]
        broker.controller.state.mounts.in_progress = lambda: unmounts
        broker.storage.removal.removable_below = lambda log, _removal: log.durable_offset
        service = MountService(broker, Mock())
        service.start()
        assert not await service._handle_request(0, [1])
        await asyncio.sleep(APPEND_DRAIN_S + 1)
        assert await service._handle_request(0, [1])
        unmounts.clear()
        await asyncio.sleep(1)
        await service.close()
        assert not service._closed_s

    run_virtually(main)


def test_a_takeover_is_forgotten_with_its_topic() -> None:
    archiver = Archiver(store=Mock(), led=list, recorder=Mock(), settings=Mock(), clock=Mock(), upload=Mock())
    archiver._log_takeover("deleted", Mock())
    archiver.schedule(Mock())
    assert not archiver._takeovers
