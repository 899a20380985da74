"""Holds a shard's produce requests during the one sync for which a trim makes its partition refuse appends."""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

_logger = logging.getLogger("engine.partition")

PAUSE_S_MAX = 1.0
"""After this long the requests continue, and those for a trimmed partition get a retriable error."""


class ProducePause:
    """The held requests, in order. Their connections' limits on pending requests bound them. Loop thread only."""

    __slots__ = ("_holders", "_resumed", "held")

    def __init__(self) -> None:
        self.held: list[Callable[[], None]] | None = None
        """The functions that continue the held requests; None unless paused."""
        self._holders: set[object] = set()
        self._resumed = asyncio.Event()

    @asynccontextmanager
    async def paused(self) -> AsyncIterator[None]:
        """Hold produce requests within the block."""
        while self.held:  # overlapping pauses would hold them indefinitely
            await self._resumed.wait()
        holder = object()
        self._holders.add(holder)
        self.held = []
        self._resumed.clear()
        timer = asyncio.get_running_loop().call_later(PAUSE_S_MAX, self._release, holder)
        try:
            yield
        finally:
            timer.cancel()
            self._release(holder)

    def _release(self, holder: object) -> None:
        self._holders.discard(holder)
        if self._holders:
            return
        held, self.held = self.held or [], None
        self._resumed.set()
        for resume in held:
            try:
                resume()
            except Exception:  # it has closed its connection; the others must still continue
                _logger.exception("a held produce request failed")
