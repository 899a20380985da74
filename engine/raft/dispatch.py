"""Runs the groups of a shard in each loop iteration: delivers their messages, processes their events, flushes the outbox."""

import asyncio
from collections.abc import Callable

from engine.model.ids import NodeId
from engine.raft.codec import Received, Trim
from engine.raft.group import Group
from engine.raft.messages import Message
from engine.raft.outbox import Outbox
from engine.raft.ports import CONTROLLER_GROUP
from engine.raft.wakeups import Wakeups


class Dispatcher:
    """The groups that have events in this loop iteration. Loop thread only."""

    __slots__ = ("_groups", "_is_turn_scheduled", "_loop", "_outbox", "_scheduled", "_wakeups")

    def __init__(
        self, loop: asyncio.AbstractEventLoop, groups: dict[int, Group], outbox: Outbox, wakeups: Wakeups
    ) -> None:
        self._loop = loop
        self._groups = groups
        self._outbox = outbox
        self._wakeups = wakeups
        self._scheduled: list[Group] = []
        self._is_turn_scheduled = False

    def schedule(self, group: Group) -> None:
        """Run `group.process_events` at the end of this loop iteration."""
        if not group.is_scheduled:
            group.is_scheduled = True
            self._scheduled.append(group)
            if not self._is_turn_scheduled:
                self._schedule_turn()

    def deliver(
        self, sender: NodeId, messages: list[Received], admits: Callable[[Message], bool] | None
    ) -> None:
        """Pass the messages of a frame to their groups. Those for groups that are not open are dropped.

        `admits` filters the messages of the controller's group.
        """
        deferred = self._wakeups.deferred
        for received in messages:
            group, message = self._groups.get(received.group), received.message
            # A trim needs no filter: it counts only from a leader whose messages were admitted.
            if group is not None and (
                admits is None
                or received.group != CONTROLLER_GROUP
                or isinstance(message, Trim)
                or admits(message)
            ):
                if deferred and group in deferred:
                    self._wakeups.notify(group)
                group.step(message, received.payload, sender, received.log_start)
        if not self._is_turn_scheduled and self._outbox:
            self._schedule_turn()

    def _schedule_turn(self) -> None:
        self._is_turn_scheduled = True
        self._loop.call_soon(self._turn)

    def _turn(self) -> None:
        self._is_turn_scheduled = False
        scheduled, self._scheduled = self._scheduled, []
        for group in scheduled:
            group.process_events()
        self._outbox.flush()
