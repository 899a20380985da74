"""The broker-wide limit on producer state, enforced by evicting the least recently used entries of all
partitions.

An entry is one producer on one partition replica. The limit is checked periodically, so that appends pay
nothing for it.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Iterable
from typing import TYPE_CHECKING

from engine.base.conditions import Kind
from engine.base.pace import Pacer
from engine.base.tasks import end_tasks
from engine.metrics.sources import ProducersSample

if TYPE_CHECKING:
    from engine.partition.partition import Partition
    from engine.partition.producer_state import ProducerStates

CHECK_INTERVAL_S = 1.0
HEADROOM_PERCENT = 10
"""Eviction frees this much of the limit, so that it is rare."""
SAMPLES_MAX = 4_096
"""The number of entries sampled to estimate the eviction cutoff time."""
ENTRIES_PER_ITERATION = 10_000
PARTITION_COST = 10
"""Visiting a partition takes about as long as visiting this many entries."""

PRODUCERS_EVICTED = Kind(
    name="producer_states_evicted",
    area="limits",
    summary="a broker has too many idempotent producers and evicts their state, so retries can create duplicates",
    fix="reuse producers instead of creating one for each request, or raise the limit with rpk cluster config "
    "set max_concurrent_producer_ids N; the states may also take at most a quarter of the broker's memory",
    logger=logging.getLogger("engine.partition"),
    expires_s=600.0,  # the headroom makes evictions rare
)


class ProducerLimit:
    """A periodic task that evicts the least recently used producer entries above the limit."""

    def __init__(
        self, partitions: Iterable[Partition], entries_max: Callable[[], int], count: Callable[[int], int]
    ) -> None:
        """`count` returns the number of entries in all partitions, given the limit; see `ProducerUpkeep.count`."""
        self._count = count
        self._partitions = partitions
        self._entries_max = entries_max
        self._entries = 0
        self._evicted = 0
        self._exceeded_limit: int | None = None
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        self._task = asyncio.get_running_loop().create_task(self._run(), name="producer limit")

    async def stop(self) -> None:
        task, self._task = self._task, None
        await end_tasks(task)

    def sample(self) -> ProducersSample:
        """Return the entry and eviction metrics as of the last check."""
        return ProducersSample(self._entries, self._entries_max(), self._evicted)

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(CHECK_INTERVAL_S)
            await self.enforce()

    async def enforce(self) -> None:
        """Evict entries if there are too many. Those with an open transaction stay, even above the limit."""
        limit = self._entries_max()
        if self._exceeded_limit is not None and limit > self._exceeded_limit:
            self._exceeded_limit = None
            PRODUCERS_EVICTED.clear()
        self._entries = entries = self._count(limit)
        if entries <= limit:
            return
        excess = entries - limit + limit * HEADROOM_PERCENT // 100
        cutoff_ms = await self._cutoff_ms(entries, excess)
        if cutoff_ms is None:
            return
        evicted = 0
        # Any number of entries can have the cutoff's own timestamp: those go last, and only as many as needed.
        for before_ms in (cutoff_ms, cutoff_ms + 1):
            async for states in self._states():
                if evicted < excess:
                    evicted += states.expire(before_ms, excess - evicted)
        self._entries -= evicted
        self._evicted += evicted
        self._exceeded_limit = limit
        PRODUCERS_EVICTED.report(
            "",
            f"evicted the {evicted} least recently used of {entries} producer states (one per producer and "
            f"partition), because max_concurrent_producer_ids or the broker's memory limits them to {limit}",
        )

    async def _cutoff_ms(self, entries: int, excess: int) -> int | None:
        """Estimate the last use of the newest entry to evict; None if all have open transactions."""
        stride = entries // SAMPLES_MAX + 1
        samples: list[int] = []
        seen = 0
        async for states in self._states():
            times = states.idle_since()
            samples += times[-seen % stride :: stride]
            seen += len(times)
        if not samples:
            return None
        return sorted(samples)[min((excess - 1) // stride, len(samples) - 1)]

    async def _states(self) -> AsyncIterator[ProducerStates]:
        pacer = Pacer(ENTRIES_PER_ITERATION)
        for partition in list(self._partitions):
            yield partition.producers
            await pacer.spend(PARTITION_COST + len(partition.producers))
