"""Replicates the deletion of a log's first records as a mark, so that every later leader knows of it (ADR 6)."""

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING

from engine.raft.errors import NotLeader

if TYPE_CHECKING:
    from engine.raft.interfaces import TrimmedGroup

TIMEOUT_S = 30.0
POLL_S_MIN, POLL_S_MAX = 0.0005, 0.05


async def replicate_trim(group: TrimmedGroup, offset: int, paused: AbstractAsyncContextManager[None]) -> None:
    """Commit the deletion of the records below `offset`. Raises `RaftRefusal`, or `TimeoutError`.

    The group refuses appends until the mark is durable here (ADR 7); `paused` is entered for that time.
    """
    core, term = group.core, group.term

    async def until(condition: Callable[[], bool]) -> None:
        delay = POLL_S_MIN
        while group.leads and group.term == term:
            if condition():
                return
            await asyncio.sleep(delay)
            delay = min(2 * delay, POLL_S_MAX)
        raise NotLeader(None)

    if offset <= core.log.trimmed_offset(core.commit):
        return
    async with asyncio.timeout(TIMEOUT_S):
        async with paused:
            end = group.propose_trim(offset)
            await until(lambda: core.log.durable >= end)
        await until(lambda: core.commit >= end)
