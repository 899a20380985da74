"""Authentication errors."""

from engine.base.errors import OperatingError


class LoginFailed(OperatingError):
    """Authentication failed. The reason is only logged; clients get the same error for every reason."""


class CredentialsRejected(LoginFailed):
    """A failed authentication that has been reported as a condition."""


class LoginPostponed(OperatingError):
    """The credentials cannot be checked now, and the client should retry.

    Reporting a failure instead would make correctly configured clients give up.
    """
