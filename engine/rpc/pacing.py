"""Limits the concurrent outbound handshakes of a shard, so that a burst does not make all of them slow."""

import asyncio
from collections.abc import Callable

TURNS = 8
TURN_S = 0.25
"""A handshake that takes longer continues without its turn, so that hung peers cannot block the queue."""


class HandshakePacer:
    """A first-in, first-out queue with at most one entry per `Peer`. Event loop thread only."""

    def __init__(self) -> None:
        self._turns = asyncio.Semaphore(TURNS)

    async def take_turn(self) -> Callable[[], None]:
        """Wait for a turn, and return an idempotent function that ends it."""
        await self._turns.acquire()
        is_over = False

        def end() -> None:
            nonlocal is_over
            if not is_over:
                is_over = True
                timer.cancel()
                self._turns.release()

        timer = asyncio.get_running_loop().call_later(TURN_S, end)
        return end
