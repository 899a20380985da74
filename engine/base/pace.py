"""Helpers that yield to the event loop during long computations."""

import asyncio
from collections.abc import AsyncIterator, Iterable


async def paced[T](items: Iterable[T], work_per_iteration: int) -> AsyncIterator[T]:
    """Iterate over `items`, yielding to the event loop after every `work_per_iteration` of them.

    The collection must not change during the iteration, so pass a copy of mutable state.
    """
    for index, item in enumerate(items):
        if index and index % work_per_iteration == 0:
            await asyncio.sleep(0)
        yield item


class Pacer:
    """Yields to the event loop after a fixed amount of work. For nested loops and items of unequal cost."""

    __slots__ = ("_spent", "_work_per_iteration")

    def __init__(self, work_per_iteration: int) -> None:
        self._work_per_iteration = work_per_iteration
        self._spent = 0

    async def spend(self, cost: int = 1) -> None:
        """Count work, and yield to the event loop once it adds up to `work_per_iteration`."""
        self._spent += cost
        if self._spent >= self._work_per_iteration:
            self._spent = 0
            await asyncio.sleep(0)
