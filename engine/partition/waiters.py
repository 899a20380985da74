"""Everything that waits for one partition: requests for an offset, fetches for data, listeners for the high watermark.

When the high watermark rises, listeners are called first, so that a state machine has applied a record before the append
it came from is acknowledged; then acknowledgements leave in offset order; then waiting fetches are woken. Loop thread only.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

# The module, not its names: its .pxd binds the same names to C when compiled.
import engine.partition.commit_queue as commit_queue
from engine.base.errors import invariant
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.min_insync import MinInsyncWaiters
    from engine.partition.partition import Partition

LISTENERS_MAX = 16
"""The limit per partition. Each listener runs on the event loop for every commit."""

OffsetListener = Callable[[int], None]


class Reader(Protocol):
    """A reader that waits for a partition's next records."""

    def partition_changed(self, partition: "Partition", /) -> None:
        """Handle a change of the partition's offsets, or its failure."""

    def wake(self) -> None:
        """Stop waiting, regardless of the available data."""


class Waiters:
    """The requests, fetches and listeners that wait on one partition."""

    __slots__ = (
        "_on_reset",
        "committed",
        "committed_while_leading",
        "durable",
        "fetches",
        "min_insync",
        "on_commit",
    )

    def __init__(self) -> None:
        self.committed = commit_queue.CommitQueue()
        """Requests that complete when their offset is committed, even under another leader."""
        self.committed_while_leading = commit_queue.CommitQueue()
        """Requests that wait for a commit, but fail with NOT_LEADER_OR_FOLLOWER when this replica stops leading."""
        self.durable = commit_queue.CommitQueue()
        """Requests that complete when their offset is durable on this replica (acks=1)."""
        self.min_insync: MinInsyncWaiters | None = None
        """acks=all requests, if the topic's min.insync.replicas may exceed a majority."""
        self.fetches: dict[Reader, None] = {}
        """Delayed fetches, which `FetchPurgatory` adds and removes, and fetch sessions that have caught up."""
        self.on_commit: tuple[OffsetListener, ...] = ()
        """The listeners for the high watermark; `listen` adds them."""
        self._on_reset: tuple[OffsetListener, ...] = ()

    def listen(self, on_commit: OffsetListener, on_reset: OffsetListener | None = None) -> Callable[[], None]:
        """Call `on_commit` with each new high watermark, and `on_reset` with the new start offset when the
        log is emptied.

        Listeners run in registration order. Return a function that unregisters them.
        """
        invariant(len(self.on_commit) < LISTENERS_MAX, f"more than {LISTENERS_MAX} listeners on a partition")
        self.on_commit = (*self.on_commit, on_commit)
        if on_reset is not None:
            self._on_reset = (*self._on_reset, on_reset)

        def stop() -> None:
            self.on_commit = tuple(each for each in self.on_commit if each != on_commit)
            self._on_reset = tuple(each for each in self._on_reset if each != on_reset)

        return stop

    def on_high_watermark(self, partition: "Partition", high_watermark: int) -> None:
        """Notify listeners, requests and fetches of a new high watermark, in that order."""
        for listener in self.on_commit:
            listener(high_watermark)
        if self.committed.waiting:
            self.committed.advance(high_watermark)
        if self.committed_while_leading.waiting:
            self.committed_while_leading.advance(high_watermark)
        if self.min_insync is not None:
            self.min_insync.check_waiting()
        if self.fetches:
            self.check_fetches(partition)

    def check_fetches(self, partition: "Partition") -> None:
        for fetch in tuple(self.fetches):
            fetch.partition_changed(partition)

    def wake_fetches(self) -> None:
        """Complete all waiting fetches with the data they have, as after a leadership change."""
        for fetch in tuple(self.fetches):
            fetch.wake()

    def log_reset(self, start_offset: int) -> None:
        """Fail waiting requests, whose outcome is unknown, and notify listeners that the log restarts at
        `start_offset`.
        """
        self.committed.fail(ErrorCode.REQUEST_TIMED_OUT)
        for listener in self._on_reset:
            listener(start_offset)

    def fail(self, code: ErrorCode) -> None:
        """Fail all waiting requests with `code`, and wake all fetches."""
        self.committed.fail(code)
        self.durable.fail(code)
        self.committed_while_leading.fail(code)
        if self.min_insync is not None:
            self.min_insync.fail(code)
        self.wake_fetches()
