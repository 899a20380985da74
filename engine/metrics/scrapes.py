"""Concurrent scrapes of one endpoint."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable


class SharedScrape:
    """Runs one scrape at a time. Requests that arrive meanwhile share the next scrape, so none gets stale values."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._next: list[bytes] = []
        """Receives the text of the next scrape. Only its requests keep it alive afterwards."""

    async def run(self, scrape: Callable[[], Awaitable[bytes]]) -> bytes:
        """Return the text of a scrape that started after this call."""
        shared = self._next
        async with self._lock:
            if not shared:
                if shared is self._next:
                    self._next = []
                shared.append(await scrape())
            return shared[0]


class Scrapes:
    """The scrapes of both endpoints, by metric prefix and scope."""

    def __init__(self) -> None:
        self.shared: dict[tuple[str, str], SharedScrape] = defaultdict(SharedScrape)
