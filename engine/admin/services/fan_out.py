"""Concurrent requests to many brokers."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable

REQUESTS_MAX = 128
"""More than the shards of a large host, so that a silent host costs one timeout and does not delay the others."""


async def fan_out[V](nodes: Iterable[int], call: Callable[[int], Awaitable[V]]) -> list[V]:
    """Return the result of `call` for each broker, in order. `call` must have its own timeout."""
    slots = asyncio.Semaphore(REQUESTS_MAX)

    async def limited(node: int) -> V:
        async with slots:
            return await call(node)

    return await asyncio.gather(*map(limited, nodes))
