"""Whether this broker's metadata is current (ADR 66).

It is current as of a moment if the broker has applied the controller log up to the offset that was committed at that
moment. The cause of a lag does not matter, and a broker that cannot learn that offset is not current.
"""

import asyncio
import logging

from engine.base.conditions import Kind
from engine.base.tasks import BackgroundTask
from engine.controller.applier import Applier
from engine.controller.errors import ControllerError, ControllerTimeout
from engine.controller.leader_route import LeaderRoute
from engine.controller.writer import READ_INDEX

logger = logging.getLogger(__name__)

CONFIRM_TIMEOUT_MS = 5_000
RECHECK_S = 5.0
REPORT_AFTER_S = 60.0

DELETIONS_HELD_BACK = Kind(
    name="deletions_await_metadata",
    area="retention",
    summary="a broker holds back retention, compaction and expiry because its metadata may be outdated",
    fix="restore the controller's majority, or this broker's disk or its link to the controller leader; "
    "rpk cluster health shows which is missing",
    logger=logger,
)


class Freshness:
    """Compares this broker's applied controller offset with the committed one. Event loop thread only."""

    def __init__(self, route: LeaderRoute, applier: Applier) -> None:
        self._route = route
        self._applier = applier
        self._monitor = BackgroundTask(self._report_until_current, "metadata freshness")
        self._closed = False

    async def close(self) -> None:
        self._closed = True
        await self._monitor.stop()

    async def catch_up(self, timeout_ms: int) -> None:
        """Wait until the metadata is current as of this call. Nothing is written. Raises `ControllerError`."""
        committed = (await self._route.submit(READ_INDEX, timeout_ms)).offset + 1
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                await self._applier.wait(committed)
        except TimeoutError:
            raise ControllerTimeout(
                "timed out waiting for this broker to catch up with the controller log: "
                f"it has applied {self._applier.applied} of {committed} committed records"
            ) from None

    async def confirm(self) -> bool:
        """Return whether the metadata is current as of this call, after a short wait for it.

        Decide a deletion before the call, and check its config after it. The result does not cover later changes.
        """
        if self._closed:
            return False
        try:
            await self.catch_up(CONFIRM_TIMEOUT_MS)
        except ControllerError:
            if not self._closed:
                self._monitor.start()
            return False
        return True

    async def _report_until_current(self) -> None:
        """Report a lasting lag. It polls, because the caller that was refused may never ask again."""
        loop = asyncio.get_running_loop()
        since = loop.time()
        try:
            while True:
                await asyncio.sleep(RECHECK_S)
                try:
                    await self.catch_up(CONFIRM_TIMEOUT_MS)
                except ControllerError as error:
                    if (waited_s := loop.time() - since) >= REPORT_AFTER_S:
                        DELETIONS_HELD_BACK.report("", f"not confirmed for {waited_s:.0f} s: {error}")
                else:
                    return
        finally:
            DELETIONS_HELD_BACK.clear()
