"""Authentication errors."""

from engine.base.errors import OperatingError

TOKEN_FIX = "give the client a valid token, or correct oidc_token_audience, oidc_principal_mapping or oidc_discovery_url"
"""The fix in the conditions of every API that rejects a token."""


class LoginFailed(OperatingError):
    """Authentication failed. The reason is only logged; clients get the same error for every reason."""


class CredentialsRejected(LoginFailed):
    """A failed authentication that has been reported as a condition."""


class LoginPostponed(OperatingError):
    """The credentials cannot be checked now, and the client should retry.

    Reporting a failure instead would make correctly configured clients give up.
    """
