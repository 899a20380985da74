"""Admission of large responses, whose size is unknown until they are built."""

import asyncio
from collections import defaultdict
from typing import TYPE_CHECKING

from engine.base.tasks import enter_task

if TYPE_CHECKING:
    from engine.kafka.connection import KafkaConnection

SHARE_OF_ALL = 2
"""Builds wait while unsent large responses take more than 1/2 of the memory budget."""
SHARE_OF_EACH = 64
"""An API may always use 1/64 of the budget, so that tools do not delay the Metadata requests of applications."""
POLL_S = 0.01


class LargeResponseQueue:
    """Lets each API build one large response at a time, while the memory budget has room. Loop thread only.

    Only unsent responses count, because requests may hold their memory until this queue serves them. The wait
    therefore ends: under memory pressure, a client either reads its response or is disconnected.
    """

    def __init__(self) -> None:
        self._locks: dict[int, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._receivers: dict[int, set[KafkaConnection]] = defaultdict(set)
        self.builders: dict[object, tuple[int, KafkaConnection]] = {}
        """The API key and connection of each task that has a turn."""

    async def enter(self, api_key: int, connection: "KafkaConnection") -> None:
        """Wait for the current task's turn, unless it has it. The task must call `leave`, even if this raises."""
        await enter_task()
        task = asyncio.current_task()
        if task in self.builders:
            return
        await self._locks[api_key].acquire()
        self.builders[task] = api_key, connection
        await asyncio.sleep(0)  # builds that never yield must not share a loop iteration
        budget = connection.budget
        with budget.waiting_to_respond():
            while not self._has_room(api_key, budget.limit_bytes):  # noqa: ASYNC110  # an event would cost every send
                await asyncio.sleep(POLL_S)

    def leave(self) -> None:
        """End the current task's turn, if it has one."""
        if (turn := self.builders.pop(asyncio.current_task(), None)) is not None:
            api_key, connection = turn
            if not connection.closed:
                receivers = self._receivers[api_key]
                receivers.add(connection)
                connection.on_lost[self, api_key] = lambda: receivers.discard(connection)
            self._locks[api_key].release()

    def _has_room(self, api_key: int, limit_bytes: int) -> bool:
        return (
            self._unsent_bytes(api_key) * SHARE_OF_EACH <= limit_bytes
            or sum(map(self._unsent_bytes, self._receivers)) * SHARE_OF_ALL <= limit_bytes
        )

    def _unsent_bytes(self, api_key: int) -> int:
        receivers = self._receivers[api_key]
        receivers -= {each for each in receivers if not each.unsent_bytes}
        return sum(each.unsent_bytes for each in receivers)
