"""Errors of the Admin API, and the HTTP status of the errors that its services raise."""

from engine.base.errors import ChangeRefused
from engine.controller.errors import CommandRefused, ControllerBusy, ControllerError, ControllerTimeout


class ApiError(ChangeRefused):
    """A request that a route rejects."""


def reason_of(error: ChangeRefused | ControllerError) -> str:
    """Return the stable name of an error, or "" if it has none."""
    if isinstance(error, ChangeRefused):
        return error.reason
    return "OUTCOME_UNKNOWN" if error.may_still_apply else ""


def status_of(error: ChangeRefused | ControllerError) -> int:
    """Return the HTTP status for an error."""
    match error:
        case ChangeRefused():
            return error.status
        case CommandRefused():
            return 404 if error.unknown else 400
        case ControllerTimeout():
            return 504
        case ControllerBusy():
            return 429
    return 503
