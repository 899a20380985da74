"""The output buffer of a shard: responses by token, and writes with deadlines. Compiled (`outbox.pxd`).

A compiled class cannot be generic, so purposes and responses are untyped here.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from engine.base.clock import Clock

if TYPE_CHECKING:
    from engine.coordinator.shard import Record


class Write:
    """Records to append, in order. Up to `append_bytes_max` they are one batch, which is written atomically."""

    __slots__ = ("apply", "deadline", "number", "purpose", "records")

    def __init__(
        self,
        number: int,
        records: "Sequence[Record]",
        purpose: object,
        deadline: float,
        apply: Callable[[], None] | None,
    ) -> None:
        self.number = number
        """Identifies the write in `StateMachine.written` and `StateMachine.write_failed`."""
        self.records = records
        self.purpose = purpose
        """The reason for the write, for the shard's own use."""
        self.deadline = deadline
        self.apply = apply
        """Has the effect of replaying all the records, without decoding them. The runtime may call it instead."""


class Ready:
    """The output of a step: responses to send, records to append and side effects to perform, each in order."""

    __slots__ = ("effects", "replies", "writes")

    def __init__(self) -> None:
        self.replies: list[tuple[int, object]] = []
        self.writes: list[Write] = []
        self.effects: list[object] = []
        """Side effects for the runtime's `on_effect`, which reports each outcome to the shard in a later step."""


class Outbox:
    """A shard's pending responses, writes and effects, and its writes in flight.

    `take_overdue` reports a timed-out write once, so that its request can be failed. The write stays open,
    because its records may still be committed.
    """

    __slots__ = ("_last_number", "_monotonic", "_next_due", "_open", "_ready", "open_writes")

    def __init__(self, clock: Clock) -> None:
        self._monotonic = clock.monotonic
        self._ready = Ready()
        self._open: dict[int, Write] = {}
        self._last_number = 0
        self._next_due = 1
        """Writes with lower numbers are closed, or were reported as overdue."""
        self.open_writes = 0
        """The number of writes in flight. A shard bounds it by rejecting requests."""

    def reply(self, token: int | None, response: object) -> None:
        """Queue the response to a request. Does nothing if `token` is None."""
        if token is not None:
            self._ready.replies.append((token, response))

    def write(
        self,
        records: "Sequence[Record]",
        purpose: object,
        timeout_ms: int,
        apply: Callable[[], None] | None = None,
    ) -> int:
        """Queue records for the log, and return the write's number. For `apply`, see `Write.apply`."""
        self._last_number += 1
        write = Write(self._last_number, records, purpose, self._monotonic() + timeout_ms / 1000, apply)
        self._open[write.number] = write
        self.open_writes += 1
        self._ready.writes.append(write)
        return write.number

    def effect(self, effect: object) -> None:
        """Queue a side effect for the runtime to perform; see `Ready.effects`."""
        self._ready.effects.append(effect)

    def take_ready(self) -> Ready:
        """Return and clear all output queued since the last call."""
        ready, self._ready = self._ready, Ready()
        return ready

    def settle(self, number: int) -> tuple[Any, bool]:
        """Close a write whose outcome is known. Return its purpose, and whether it was reported as overdue."""
        write = self._open.pop(number)
        self.open_writes -= 1
        return write.purpose, number < self._next_due

    def next_deadline(self) -> float | None:
        """Return the monotonic time in seconds at which to call `take_overdue`."""
        write = self._next_to_expire()
        return None if write is None else write.deadline

    def take_overdue(self) -> Any:  # noqa: ANN401  # the shard's own type
        """Return the purpose of one timed-out write that has not been reported yet, or None.

        Deadlines are checked in write order, so a write with a short timeout waits for those before it.
        """
        write = self._next_to_expire()
        if write is None or write.deadline > self._monotonic():
            return None
        self._next_due += 1
        return write.purpose

    def _next_to_expire(self) -> Write | None:
        """Return the oldest open write that has not been reported as overdue."""
        while self._next_due <= self._last_number:
            write = self._open.get(self._next_due)
            if write is not None:
                return write
            self._next_due += 1
        return None
