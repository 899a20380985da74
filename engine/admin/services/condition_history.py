"""`condition_history` in the data directory: the latest conditions of this broker, for `rpk doctor --since`.

Active conditions are stored too, so that those that preceded a crash are known after it.
"""

import asyncio
import logging
from collections import Counter
from pathlib import Path

import msgspec

from engine.admin.services.conditions import describe
from engine.base import conditions
from engine.base.clock import Clock
from engine.rpc.messages import ConditionPeriod
from engine.storage.checked_file import FileFormat, read_whole, replace_file, seal, unseal
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

FORMAT = FileFormat("condition_history", b"COND", 1)
ENDED_MAX = 200
SAMPLE_INTERVAL_S = 2.0
SAVE_INTERVAL_S = 60.0
"""How often the file is rewritten while the same kinds of conditions stay active."""

logger = logging.getLogger(__name__)


class ConditionHistory:
    """Samples the table of conditions. Event loop thread only."""

    def __init__(self, disk: Disk, directory: Path, clock: Clock) -> None:
        self._disk = disk
        self._path = str(directory / FORMAT.name)
        self._clock = clock
        self._active: dict[tuple[str, str], ConditionPeriod] = {}
        self._ended = self._load()

    def ended(self) -> list[ConditionPeriod]:
        """Return the conditions that have ended, oldest first."""
        self._sample()
        return list(self._ended)

    async def run(self) -> None:
        """Sample and save until cancelled."""
        saved_kinds, saved_s = set[str](), 0.0
        while True:
            await asyncio.sleep(SAMPLE_INTERVAL_S)
            self._sample()
            kinds, now = {kind for kind, _ in self._active}, self._clock.monotonic()
            if kinds != saved_kinds or (kinds and now - saved_s >= SAVE_INTERVAL_S):
                saved_kinds, saved_s = kinds, now
                await asyncio.to_thread(self._save, [*self._ended, *self._active.values()])

    def _sample(self) -> None:
        now_ms, active = self._clock.wall_ms(), {}
        for each in conditions.TABLE.active()[:ENDED_MAX]:
            row = describe(each, None)
            active[row.kind, row.subject] = ConditionPeriod(
                row, now_ms - row.age_s * 1000, now_ms - row.idle_s * 1000
            )
        self._ended += [period for key, period in self._active.items() if key not in active]
        self._active = active
        while len(self._ended) > ENDED_MAX:
            # A frequent kind must not displace the only record of another.
            kinds = [each.condition.kind for each in self._ended]
            del self._ended[kinds.index(Counter(kinds).most_common(1)[0][0])]

    def _load(self) -> list[ConditionPeriod]:
        try:
            if (data := read_whole(self._disk, self._path)) is not None:
                return msgspec.json.decode(
                    unseal(FORMAT.magic, FORMAT.version, data, self._path), type=list[ConditionPeriod]
                )
        except (StorageError, OSError, msgspec.DecodeError) as error:
            logger.info("the history of conditions starts empty: %s", error)
        return []

    def _save(self, periods: list[ConditionPeriod]) -> None:
        try:
            replace_file(
                self._disk, self._path, seal(FORMAT.magic, FORMAT.version, msgspec.json.encode(periods))
            )
        except OSError as error:  # a failing disk has its own condition
            logger.info("cannot save the history of conditions: %s", error)
