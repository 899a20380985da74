"""Admission of large responses, whose size is unknown until they are built."""

import asyncio
from collections import defaultdict
from collections.abc import Hashable
from typing import TYPE_CHECKING

from engine.base.tasks import enter_task
from engine.net.budget import SMALL_BYTES

if TYPE_CHECKING:
    from engine.kafka.connection import KafkaConnection

SHARE_OF_ALL = 2
"""Builds wait while unsent large responses take more than 1/2 of the memory budget."""
SHARE_OF_EACH = 64
"""A lane may always use 1/64 of the budget, so that tools do not delay the Metadata requests of applications."""
POLL_S = 0.01


class LargeResponseQueue:
    """Lets each lane build one large response at a time, while the memory budget has room. Loop thread only.

    A lane is an API, or a kind of its requests that must not wait behind the others.

    Only unsent responses count, because requests may hold their memory until this queue serves them. The wait
    therefore ends: under memory pressure, a client either reads its response or is disconnected.
    """

    def __init__(self) -> None:
        self._locks: dict[Hashable, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._receivers: dict[Hashable, set[KafkaConnection]] = defaultdict(set)
        self.builders: dict[object, tuple[Hashable, KafkaConnection]] = {}
        """The lane and connection of each task that has a turn."""

    async def enter(self, lane: Hashable, connection: KafkaConnection) -> None:
        """Wait for the current task's turn, unless it has it. The task must call `leave`, even if this raises."""
        await enter_task()
        task = asyncio.current_task()
        if task in self.builders:
            return
        await self._locks[lane].acquire()
        self.builders[task] = lane, connection
        await asyncio.sleep(0)  # builds that never yield must not share a loop iteration
        budget = connection.budget
        with budget.waiting_to_respond(self._is_receiver):
            while not connection.closed and not self._has_room(lane, budget.limit_bytes):  # noqa: ASYNC110  # an event would cost every send
                await asyncio.sleep(POLL_S)

    def leave(self) -> None:
        """End the current task's turn, if it has one."""
        if (turn := self.builders.pop(asyncio.current_task(), None)) is not None:
            lane, connection = turn
            if not connection.closed:
                receivers = self._receivers[lane]
                receivers.add(connection)
                connection.on_lost[self, lane] = lambda: receivers.discard(connection)
            self._locks[lane].release()

    def _is_receiver(self, connection: object) -> bool:
        return any(connection in receivers for receivers in self._receivers.values())

    def _has_room(self, lane: Hashable, limit_bytes: int) -> bool:
        return (
            self._unsent_bytes(lane) * SHARE_OF_EACH <= limit_bytes
            or sum(map(self._unsent_bytes, self._receivers)) * SHARE_OF_ALL <= limit_bytes
        )

    def _unsent_bytes(self, lane: Hashable) -> int:
        receivers = self._receivers[lane]
        receivers -= {each for each in receivers if each.unsent_bytes <= SMALL_BYTES}
        return sum(each.unsent_bytes for each in receivers)
