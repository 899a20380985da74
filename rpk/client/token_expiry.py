"""The error for an expired bearer token.

Expiry only explains a server's rejection. It is never checked beforehand, because servers tolerate clock skew.
"""

import time

from rpk.config.settings import OAUTHBEARER, Sasl
from rpk.config.token import expiry_of
from rpk.out.errors import AuthError


def expiry_error(rejected: Sasl, server: str, name: str, code: int) -> AuthError | None:
    """Return the error for credentials that `server` rejected, or None unless they are an expired token."""
    expiry_s = expiry_of(rejected.password) if rejected.mechanism == OAUTHBEARER else 0
    if not 0 < expiry_s <= time.time():
        return None
    return AuthError(
        f"{server} refused an expired token",
        cause=f"the token expired at {time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(expiry_s))}",
        hint=f"write a new token, and nothing else, to {rejected.token_file}"
        if rejected.token_file
        else "set RPK_PASS to a new token, or to file:PATH for a file in which it is renewed",
        name=name,
        code=code,
    )
