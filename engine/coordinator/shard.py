"""The interface of a shard: the state machine of one partition of an internal topic.

A shard is pure: no asyncio, no files, an injected clock. The runtime, a test or a simulator drives it.

Requests are methods of the shard, called through `PartitionRuntime.request` with a token. Such a step adds
responses, by token, and records to the shard's `Outbox`. A request may get its response in its own step, in a
later one, or once its records are committed.

Only `replay`, or the equivalent `Write.apply`, changes the stored state. It gets only committed records, in the
same order as after a restart or on the next leader (which skip superseded records: `latest_records.py`). A
request that conflicts with a pending write must therefore wait, be rejected, or take that write into account.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Protocol

from engine.coordinator.outbox import Ready
from engine.wire.error_codes import ErrorCode

Record = tuple[bytes | None, bytes | None]
"""A record's key and value. A value of None is a tombstone."""


class ExpiringShard(ABC):
    """The base of shards that delete state by its age."""

    def __init__(self) -> None:
        self.on_expiry_due: Callable[[int], None] = self.expire
        """Called by the expiry timer with the current time; see `ConfirmedExpiry`."""

    @abstractmethod
    def expire(self, now_ms: int) -> None:
        """Delete the state that had expired at `now_ms`."""


class StateMachine(Protocol):
    """A coordinator's shard. Call `replay` for the log's records and `loaded` once, then send requests and
    run timers.
    """

    def replay(self, key: bytes | None, value: bytes | None) -> bool:
        """Apply one committed record; False if it is skipped, because it is unknown or does not decode."""
        ...

    def loaded(self) -> None:
        """Finish loading, and resume the operations that the previous leader did not complete."""
        ...

    def take_ready(self) -> Ready:
        """Return all output since the last call. The runtime calls this after every step."""
        ...

    def written(self, number: int) -> None:
        """Complete write `number`, whose records have been committed and replayed."""
        ...

    def write_failed(self, number: int, error: ErrorCode) -> None:
        """Handle a write that failed or whose outcome is unknown. `error` is the code for the client."""
        ...

    def next_deadline(self) -> float | None:
        """Return the monotonic time in seconds at which to call `run_timers`. It may be early."""
        ...

    def run_timers(self) -> None:
        """Run all timers that are due."""
        ...
