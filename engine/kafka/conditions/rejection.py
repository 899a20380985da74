"""The defaults of conditions that report rejected requests, and the description of their clients."""

import logging
import shlex
from functools import partial
from typing import TYPE_CHECKING

from engine.base.conditions import RECENT_S, Kind
from engine.security.session import ANONYMOUS

if TYPE_CHECKING:
    from engine.security.session import Session

NAME_CHARS_MAX = 100
"""The length to which names chosen by clients are truncated."""

rejection = partial(
    Kind, logger=logging.getLogger("engine.kafka"), expires_s=RECENT_S, log_level=logging.INFO
)
"""Declares a `Kind` that expires and is logged at the INFO level."""


def describe_client(session: Session, client_id: str | None = None) -> str:
    """Return the client id, address and user of a client. The default id is the session's."""
    client_id = client_id or session.client_id
    name = f"client {client_id[:NAME_CHARS_MAX]!r}" if client_id else "a client"
    user = "" if session.principal is ANONYMOUS else f" ({session.principal})"
    return f"{name} at {session.host}{user}"


def list_argument(value: str) -> str:
    """Quote one value of an rpk flag that takes a comma-separated list, such as a certificate's principal."""
    if "," in value or '"' in value:
        value = '"' + value.replace('"', '""') + '"'
    return shlex.quote(value)
