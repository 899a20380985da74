"""The states of a log, and every transition between them (ADR 65). Pure."""

from enum import Enum, auto


class State(Enum):
    """The state of a log. Only an open log accepts appends."""

    OPEN = auto()
    TRUNCATING = auto()
    SUSPENDED = auto()
    """A call failed. `log_faults` retries until the files match the log in memory."""
    STOPPED = auto()
    """A file is missing or failed its verification. Only the recovery at startup can tell what is left."""
    REMOVING = auto()
    """It is being set aside or replaced. Until then, its records are still synced and rewritten."""
    REMOVING_STOPPED = auto()
    DELETED = auto()

    @property
    def has_stopped(self) -> bool:
        """Whether the log was stopped, and still exists."""
        return self is State.STOPPED or self is State.REMOVING_STOPPED

    @property
    def has_ended(self) -> bool:
        """Whether nothing more is written to the log's files."""
        return self.has_stopped or self is State.DELETED

    @property
    def is_changing(self) -> bool:
        """Whether the log's files are being repaired, truncated or removed."""
        return self is not State.OPEN and self is not State.STOPPED


class Event(Enum):
    """A reason for a log to change its state."""

    TRUNCATE = auto()
    SUSPEND = auto()
    RESUME = auto()
    STOP = auto()
    REMOVE = auto()
    DELETE = auto()


_WHILE_IN_USE = {
    Event.SUSPEND: State.SUSPENDED,
    Event.STOP: State.STOPPED,
    Event.REMOVE: State.REMOVING,
    Event.DELETE: State.DELETED,
}
TRANSITIONS: dict[State, dict[Event, State]] = {
    State.OPEN: {**_WHILE_IN_USE, Event.TRUNCATE: State.TRUNCATING},
    State.TRUNCATING: {**_WHILE_IN_USE, Event.RESUME: State.OPEN},
    State.SUSPENDED: {**_WHILE_IN_USE, Event.RESUME: State.OPEN},
    State.STOPPED: {
        Event.STOP: State.STOPPED,
        Event.REMOVE: State.REMOVING_STOPPED,
        Event.DELETE: State.DELETED,
    },
    State.REMOVING: {Event.STOP: State.REMOVING_STOPPED, Event.DELETE: State.DELETED},
    State.REMOVING_STOPPED: {Event.DELETE: State.DELETED},
    State.DELETED: {},
}
"""The next state. Other events have no effect, because disk work can end after its log was stopped or removed."""
