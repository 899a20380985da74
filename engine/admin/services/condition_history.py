"""`condition_history` in the data directory: what this broker has seen happen, for `rpk doctor --since`.

It holds the broker's conditions, and the outages and changes of `history_events`. Entries that have not ended are
stored too, so that those that preceded a crash are known after it.
"""

import asyncio
import logging
import threading
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from engine.admin.services.conditions import describe
from engine.admin.services.history_events import TOPIC_DELETED, Outages, brokers_down, change_of
from engine.base import conditions
from engine.base.clock import Clock
from engine.base.tasks import BackgroundTask
from engine.config.cluster_config import ClusterConfig
from engine.controller.tables.records import Record
from engine.rpc.messages import ConditionPeriod
from engine.storage.checked_file import FileFormat, read_whole, replace_file, seal, unseal
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

if TYPE_CHECKING:
    from engine.controller.runtime import Controller

FORMAT = FileFormat("condition_history", b"COND", 1)
ENDED_MAX = 200
SAMPLE_INTERVAL_S = 2.0
SAVE_INTERVAL_S = 60.0
"""How often the file is rewritten while the same kinds of conditions stay active."""
LAST_SAVE_S = 2.0
"""How long a shutdown waits for the file."""

logger = logging.getLogger(__name__)

_Periods = dict[tuple[str, str], ConditionPeriod]
"""Entries that have not ended, by kind and subject."""


class ConditionHistory:
    """Samples conditions and outages, and follows the controller log. Event loop thread only."""

    def __init__(
        self, disk: Disk, directory: Path, clock: Clock, controller: Controller, config: ClusterConfig
    ) -> None:
        self._disk = disk
        self._path = str(directory / FORMAT.name)
        self._clock = clock
        self._controller = controller
        self._config = config
        self._watch = Outages(controller)
        self._active: _Periods = {}
        self._outages: _Periods = {}
        self._ended: list[ConditionPeriod] = []
        self._has_new_events = True
        self._file_lock = threading.Lock()
        self._task = BackgroundTask(self._run, "condition history")

    def start(self, started_s: float) -> None:
        """Start recording. The controller must have replayed its log. `started_s` is the process's monotonic start."""
        if (stored := self._load()) is not None:
            self._ended = stored
            self._record_restart(self._clock.wall_ms() - int((self._clock.monotonic() - started_s) * 1000))
        self._controller.before_record.append(self._record_change)
        self._task.start()

    async def stop(self) -> None:
        """Stop recording, and save the time of the shutdown."""
        await self._task.stop()
        self._controller.before_record.remove(self._record_change)
        now_ms = self._clock.wall_ms()
        last = self._own_outage("it was shut down", now_ms, now_ms, is_stopped=True)
        with suppress(TimeoutError):
            await asyncio.wait_for(asyncio.to_thread(self._save, [*self._all(), *last]), LAST_SAVE_S)

    def ended(self) -> list[ConditionPeriod]:
        """Return the entries that have ended."""
        self._sample_conditions()
        return list(self._ended)

    async def _run(self) -> None:
        saved_kinds, saved_s = set[str](), 0.0
        saving: asyncio.Future[None] | None = None
        while True:
            await asyncio.sleep(SAMPLE_INTERVAL_S)
            await self._sample_outages()
            self._sample_conditions()
            if saving is not None and not saving.done():
                continue  # sampling continues while the disk hangs, so that the hang is recorded
            kinds, now = {kind for kind, _ in self._active | self._outages}, self._clock.monotonic()
            if self._has_new_events or kinds != saved_kinds or (kinds and now - saved_s >= SAVE_INTERVAL_S):
                saved_kinds, saved_s, self._has_new_events = kinds, now, False
                saving = asyncio.get_running_loop().run_in_executor(None, self._save, self._all())

    def _all(self) -> list[ConditionPeriod]:
        return [*self._ended, *self._active.values(), *self._outages.values()]

    def _sample_conditions(self) -> None:
        now_ms, active = self._clock.wall_ms(), {}
        for each in conditions.TABLE.active()[:ENDED_MAX]:
            row = describe(each, None)
            active[row.kind, row.subject] = ConditionPeriod(
                row, now_ms - row.age_s * 1000, now_ms - row.idle_s * 1000
            )
        self._add(period for key, period in self._active.items() if key not in active)
        self._active = active

    async def _sample_outages(self) -> None:
        entries = await self._watch.sample()
        now_ms, before, self._outages = self._clock.wall_ms(), self._outages, {}
        for each in entries:
            key = each.condition.kind, each.condition.subject
            earlier = before.pop(key, None)
            # A new outage was already there in the previous sample.
            since_ms = earlier.since_ms if earlier else now_ms - int(SAMPLE_INTERVAL_S * 1000)
            # The shards of a host return one by one.
            widest = earlier if earlier and _node_count(earlier) > _node_count(each) else each
            self._outages[key] = replace(widest, since_ms=since_ms, until_ms=now_ms)
        self._add(replace(each, until_ms=now_ms) for each in before.values())
        self._has_new_events |= bool(before)

    def _record_restart(self, started_ms: int) -> None:
        """Record this broker's own outage, which no other has seen if the whole cluster was down."""
        last = self._ended[-1] if self._ended else None
        if last is not None and last.event is not None and last.event.is_stopped:
            event = replace(last.event, is_stopped=False)
            self._ended[-1] = replace(last, until_ms=max(started_ms, last.since_ms), event=event)
        else:
            cause = "it started again, and had recorded no shutdown: it may have crashed, been killed or lost power"
            self._add(self._own_outage(cause, started_ms, started_ms))

    def _own_outage(
        self, cause: str, since_ms: int, until_ms: int, *, is_stopped: bool = False
    ) -> list[ConditionPeriod]:
        own = self._controller.brokers.get(self._controller.node_id)
        if own is None:  # decommissioned
            return []
        return [
            replace(brokers_down([own], cause, is_stopped=is_stopped), since_ms=since_ms, until_ms=until_ms)
        ]

    def _record_change(self, record: Record, offset: int) -> None:
        entry = change_of(record, offset, self._controller, self._config, self._was_deleted)
        if entry is not None:
            now_ms = self._clock.wall_ms()
            self._add([replace(entry, since_ms=now_ms, until_ms=now_ms)])
            self._has_new_events = True

    def _was_deleted(self, topic: str) -> bool:
        return any(
            each.condition.subject == topic and each.condition.kind == TOPIC_DELETED for each in self._ended
        )

    def _add(self, periods: Iterable[ConditionPeriod]) -> None:
        self._ended += periods
        while len(self._ended) > ENDED_MAX:
            # A frequent kind must not displace the only record of another.
            kinds = [each.condition.kind for each in self._ended]
            del self._ended[kinds.index(Counter(kinds).most_common(1)[0][0])]

    def _load(self) -> list[ConditionPeriod] | None:
        try:
            if (data := read_whole(self._disk, self._path)) is not None:
                return msgspec.json.decode(
                    unseal(FORMAT.magic, FORMAT.version, data, self._path), type=list[ConditionPeriod]
                )
        except (StorageError, OSError, msgspec.DecodeError) as error:
            logger.info("the history of conditions starts empty: %s", error)
        return None

    def _save(self, periods: list[ConditionPeriod]) -> None:
        data = seal(FORMAT.magic, FORMAT.version, msgspec.json.encode(periods))
        try:
            with self._file_lock:  # the thread of a cancelled save may still run
                replace_file(self._disk, self._path, data)
        except OSError as error:  # a failing disk has its own condition
            logger.info("cannot save the history of conditions: %s", error)


def _node_count(period: ConditionPeriod) -> int:
    return len(period.event.nodes) if period.event else 0
