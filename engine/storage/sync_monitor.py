"""Continuous measurement of a shard's sync latency (ADR 63).

It times the write of `disk_probe`, which is the same on every broker, whereas a flush takes longer under load and
syncs nothing under write caching. Waits are counted in ticks, so a pause of the process counts as one tick.
"""

import asyncio
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from statistics import median_high
from typing import NamedTuple

from engine.storage.disk_probe import DiskProbe
from engine.storage.storage import Storage

TICK_MS = 500
BUSY_INTERVAL_MS = 1_000
IDLE_INTERVAL_MS = 10_000
SAMPLES = 4
FLUSH_STUCK_MS = 10_000
"""A flush counts as waiting from this age on, even if probes succeed. One that creates many files takes seconds."""


class SyncTimes(NamedTuple):
    """A shard's sync latency over its last `SAMPLES` probes."""

    waiting_ms: int = 0
    """The wait for the probe in flight, the last probe or a stuck flush, whichever is longest."""
    fastest_ms: int = 0
    expected_ms: int = 0
    """The median, or the longest wait if there was one of a tick or more."""


class SyncMonitor:
    """Probes one data directory on a thread of its own. Event loop thread only."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._probe = DiskProbe(storage.disk, storage.directory)
        self._executor = ThreadPoolExecutor(1, "storage-probe")
        self._in_flight: asyncio.Future[int | None] | None = None
        self._latencies_ms = deque([0] * SAMPLES, SAMPLES)
        self._waits_ms = deque([0] * SAMPLES, SAMPLES)
        self._probe_age_ms = self._flush_age_ms = 0
        self._flushes = self._flushes_at_probe = storage.flushes

    def close(self) -> None:
        """Release the thread. A probe in flight finishes on its own."""
        self._executor.shutdown(wait=False)

    def tick(self, *, is_urgent: bool) -> SyncTimes:
        """Measure; call it every `TICK_MS`. With `is_urgent`, an idle shard probes as often as a busy one."""
        storage = self._storage
        if self._in_flight is not None and self._in_flight.done():
            if (latency_ms := self._in_flight.result()) is not None:
                self._latencies_ms.append(latency_ms)
            self._waits_ms.append(self._probe_age_ms)
            self._in_flight = None
        self._probe_age_ms += TICK_MS
        has_progressed = storage.flusher.idle or storage.flushes != self._flushes
        self._flush_age_ms = 0 if has_progressed else self._flush_age_ms + TICK_MS
        self._flushes = storage.flushes
        is_busy = is_urgent or not storage.flusher.idle or storage.flushes != self._flushes_at_probe
        if self._in_flight is None and self._probe_age_ms >= (
            BUSY_INTERVAL_MS if is_busy else IDLE_INTERVAL_MS
        ):
            self._probe_age_ms, self._flushes_at_probe = 0, storage.flushes
            context = storage.context
            self._in_flight = context.loop.run_in_executor(
                self._executor, self._measure_ms, context.clock.monotonic()
            )
        return self._times()

    def _times(self) -> SyncTimes:
        waiting_ms = max(
            self._waits_ms[-1],
            0 if self._in_flight is None else self._probe_age_ms,
            self._flush_age_ms if self._flush_age_ms >= FLUSH_STUCK_MS else 0,
        )
        expected_ms = max(median_high(self._latencies_ms), waiting_ms, *self._waits_ms)
        return SyncTimes(waiting_ms, min(self._latencies_ms), expected_ms)

    def _measure_ms(self, began: float) -> int | None:
        try:
            self._probe.write()
        except OSError:
            return None  # a failing disk is reported by the logs that write to it
        return int((self._storage.context.clock.monotonic() - began) * 1000)
