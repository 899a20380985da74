"""Builds responses that list all partitions, one at a time, yielding to the event loop regularly."""

import asyncio
from collections.abc import Callable, Iterable

from starlette.responses import Response

from engine.admin.responses import JSON, encode_json
from engine.base.pace import paced
from engine.http.large_bodies import LargeBodies

ITEMS_PER_YIELD = 100


class Listings:
    """Runs one listing at a time, so that concurrent requests do not lengthen an event loop iteration."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._array_lock = asyncio.Lock()
        """Held while waiting for memory too, which must not delay `visit`."""
        self._bodies = LargeBodies()

    async def visit[T](self, items: Iterable[T], visit: Callable[[T], None]) -> None:
        """Call `visit` with each item. The iterable must tolerate changes while the event loop runs other work."""
        async with self._lock:
            async for item in paced(items, ITEMS_PER_YIELD):
                visit(item)

    async def array[T](self, items: Iterable[T], row: Callable[[T], object | None]) -> Response:
        """Respond with a JSON array of each item's `row`; None omits the item.

        Rows are encoded as they are made: keeping them all would trigger the garbage collector.
        """
        parts: list[bytes] = []
        rows: list[object] = []

        def encode() -> None:
            if rows:
                parts.append(encode_json(rows)[1:-1])
                rows.clear()

        def add(item: T) -> None:
            if (fields := row(item)) is not None:
                rows.append(fields)
            if len(rows) == ITEMS_PER_YIELD:
                encode()

        async with self._array_lock:
            await self._bodies.wait_for_room()
            await self.visit(items, add)
        encode()
        return self._bodies.response(b"[%b]" % b",".join(parts), JSON)
