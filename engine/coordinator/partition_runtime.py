"""The coordinator of one partition: loads its shard from the log, and then runs it."""

import asyncio
import logging
from collections.abc import Callable

from engine.coordinator.conditions import CANNOT_LOAD
from engine.coordinator.latest_records import LatestRecords, NeedsHistory
from engine.coordinator.shard import StateMachine
from engine.coordinator.shard_driver import Phase as Phase
from engine.coordinator.shard_driver import ShardDriver

_log = logging.getLogger(__name__)

SCAN_SLICE_RECORDS = 2_000
"""Records read before control returns to the event loop."""
REPLAY_SLICE_RECORDS = 500
"""Records replayed before control returns to the event loop."""


class PartitionRuntime[ShardT: StateMachine](ShardDriver):
    """One partition's coordinator, for as long as this broker leads the partition. Use it only from the event
    loop's thread.
    """

    __slots__ = ()

    shard: ShardT

    async def load(self, needs_history: NeedsHistory = lambda _key: True) -> set[bytes | None]:
        """Replay the log without superseded records, then serve requests. Errors of the log propagate,
        leaving the phase LOADING.

        The phase also stays LOADING if the shard skipped a key's last value, because an earlier value may
        then apply. Those keys are returned, and the caller must load a new shard with their full history.
        """
        latest, scanned = LatestRecords(needs_history), 0
        async for entries in self.log.replay():
            scanned += latest.add(entries)
            if scanned >= SCAN_SLICE_RECORDS:
                scanned = 0
                if not await self._is_still_loading():
                    return set()
        skipped: set[bytes | None] = set()
        replay = self.shard.replay
        for count, (key, value) in enumerate(latest, 1):
            if not replay(key, value) and not needs_history(key):
                skipped.add(key)
            if count % REPLAY_SLICE_RECORDS == 0 and not await self._is_still_loading():
                return set()
        if self.phase is not Phase.LOADING:
            return set()
        if skipped:
            return skipped
        self.phase = Phase.SERVING
        CANNOT_LOAD.clear(self._name)
        self.step(self.shard.loaded)
        if latest.added:
            _log.info(
                "%s: loaded %d records in leader epoch %d; %d were superseded",
                self._name,
                latest.added,
                self.log.leader_epoch,
                latest.added - len(latest),
            )
        return set()

    async def _is_still_loading(self) -> bool:
        """Yield to the event loop, and return whether loading should continue."""
        await asyncio.sleep(0)
        return self.phase is Phase.LOADING


type EffectHandler[ShardT: StateMachine] = Callable[[PartitionRuntime[ShardT], object], None]
"""Starts an effect of the runtime's shard, and later passes its outcome to the shard as a step."""
