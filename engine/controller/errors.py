"""Errors of the controller.

    OperatingError
    └── ControllerError
        ├── UnknownRecord           the log has a record that this release cannot read: refuse to start
        ├── RegistrationRefused     this broker may not join as configured: refuse to start
        ├── ControllerUnavailable   not started, closing, or the log failed: retry, or use another broker
        │   ├── NotController       another broker is the controller leader, or none: not executed
        │   └── LeadershipLost      leadership was lost during the write: the outcome is unknown
        ├── CommandRefused          the state does not allow it: not executed
        ├── ControllerLogRefused    the log refused the write (full disk): not executed, retry later
        ├── ControllerBusy          the command queue is full: not executed
        └── ControllerTimeout       the deadline passed: the outcome is unknown
            └── ControllerLogSuspended  the write was rolled back, but a crash may still restore it

Each carries the Kafka error code (`code`) for the response.
"""

from engine.base.errors import OperatingError
from engine.wire.error_codes import ErrorCode


class ControllerError(OperatingError):
    """Base of the controller's errors."""

    code = ErrorCode.UNKNOWN_SERVER_ERROR
    may_still_apply = False
    """Whether the command may have reached the log, so that it has committed or still can."""


class UnknownRecord(ControllerError):
    """A record of the controller log that this release cannot read."""


class RegistrationRefused(ControllerError):
    """The broker's node id contradicts the cluster's records."""


class ControllerUnavailable(ControllerError):
    """The controller is not accepting commands."""

    code = ErrorCode.NOT_CONTROLLER
    may_still_apply = True


class NotController(ControllerUnavailable):
    """The broker is not the controller leader; the command was not executed."""

    may_still_apply = False


class MetadataOutdated(NotController):
    """The request was authorized against outdated metadata; the command was not executed."""


class LeadershipLost(ControllerUnavailable):
    """Controller leadership was lost before the commit was confirmed; the outcome is unknown."""


class CommandRefused(ControllerError):
    """The command is not valid in the present state; it was not executed."""

    code = ErrorCode.INVALID_REQUEST

    def __init__(self, message: str, *, unknown: bool = False) -> None:
        super().__init__(message)
        self.unknown = unknown
        """Whether the rejection is because a named resource does not exist."""


class ControllerLogRefused(ControllerError):
    """The log refused the records; the command was not executed."""

    code = ErrorCode.KAFKA_STORAGE_ERROR


class ControllerBusy(ControllerError):
    """The command queue is full; the command was not executed."""

    code = ErrorCode.REQUEST_TIMED_OUT


class ControllerTimeout(ControllerError):
    """The deadline passed before the response; the outcome is unknown."""

    code = ErrorCode.REQUEST_TIMED_OUT
    may_still_apply = True


class ControllerLogSuspended(ControllerTimeout):
    """A single broker's write failed. Its outcome is unknown until the log has made the rollback durable and resumes."""
