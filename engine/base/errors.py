"""The base classes of all engine errors, and the `invariant` check.

    EngineError
    ├── OperatingError   an expected failure, such as a full disk, dead peer or bad input; handled and reported
    ├── ChangeRefused    an operator's request was rejected; the Admin API responds with its status
    └── InvariantError   a bug; the shard stops rather than continue with corrupt state

Each package derives its errors from `OperatingError` and lists them at the top of its `errors.py`.
"""


class EngineError(Exception):
    """Base of every error the engine raises on purpose."""


class OperatingError(EngineError):
    """An expected failure outside the code's control. The caller handles it and continues."""


class ChangeRefused(EngineError):
    """An operator's request was rejected. `status` is the HTTP status for the response."""

    def __init__(self, status: int, message: str, reason: str = "") -> None:
        """`reason` is a stable name for clients that react to this error."""
        super().__init__(message)
        self.reason = reason
        self.status = status
        self.message = message


class InvariantError(EngineError):
    """A violated invariant. Never caught inside a package: it stops the shard."""


def invariant(condition: object, message: str) -> None:
    """Raise `InvariantError(message)` unless `condition` holds. Unlike `assert`, `-O` keeps it."""
    if not condition:
        raise InvariantError(message)
