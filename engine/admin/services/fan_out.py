"""Concurrent requests to many brokers."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import TypeVar

REQUESTS_MAX = 128
"""More than the shards of a large host, so that a silent host costs one timeout and does not delay the others."""

V = TypeVar("V")


async def fan_out(nodes: Iterable[int], call: Callable[[int], Awaitable[V]]) -> list[V]:
    """Return the result of `call` for each broker, in order. `call` must have its own timeout."""
    slots = asyncio.Semaphore(REQUESTS_MAX)

    async def limited(node: int) -> V:
        async with slots:
            return await call(node)

    return await asyncio.gather(*map(limited, nodes))
