"""Callbacks that wait for an offset to be committed. They run in offset order, and in the order added within one offset."""

from bisect import insort
from collections.abc import Callable

from engine.wire.error_codes import ErrorCode

CommitCallback = Callable[[ErrorCode], None]
"""Called once: NONE when committed, else the error for the client."""
_NONE = ErrorCode.NONE
"""Cached, because an enum lookup takes longer than most calls of `advance`."""


class _Entry:
    """A callback and its offset. Unlike a tuple, it holds the offset unboxed when compiled."""

    __slots__ = ("callback", "offset")

    callback: CommitCallback
    offset: int


class CommitQueue:
    """The waiting callbacks of one partition. Bounded by the requests in flight, which `engine.net` limits."""

    __slots__ = ("waiting",)

    def __init__(self) -> None:
        # Not a deque, which takes 600 bytes even when empty: a partition has three of these queues.
        self.waiting: list[_Entry] = []
        """The callbacks in offset order. Callers only test it, to skip an empty queue without a call."""

    def __len__(self) -> int:
        return len(self.waiting)

    def add(self, offset: int, callback: CommitCallback) -> None:
        """Register `callback` to run once all offsets below `offset` are committed."""
        waiting = self.waiting
        entry = _Entry.__new__(_Entry)
        entry.offset, entry.callback = offset, callback
        if not waiting or offset >= _offset(waiting[-1]):
            waiting.append(entry)
        else:  # a duplicate of a batch still in flight waits for an older offset
            insort(waiting, entry, key=_offset)

    def advance(self, committed: int) -> None:
        """Run the callbacks that wait for offsets up to `committed`."""
        waiting = self.waiting
        count = 0
        for entry in waiting:
            if entry.offset > committed:
                break
            count += 1
        if not count:
            return
        ready = waiting[:count]
        del waiting[:count]
        started = 0
        try:
            for entry in ready:
                started += 1
                entry.callback(_NONE)
        finally:
            if started < count:  # a callback raised: the others run at the next commit
                self.waiting[:0] = ready[started:]

    def fail_beyond(self, end_offset: int, code: ErrorCode) -> None:
        """Fail the callbacks that wait for offsets beyond `end_offset` with `code`, as after a truncation."""
        waiting = self.waiting
        lost = []
        while waiting and waiting[-1].offset > end_offset:
            lost.append(waiting.pop())
        for entry in reversed(lost):
            entry.callback(code)

    def fail(self, code: ErrorCode) -> None:
        waiting, self.waiting = self.waiting, []
        for entry in waiting:
            entry.callback(code)


def _offset(entry: _Entry) -> int:
    return entry.offset
