"""TLS from the first start of a new cluster, whose deployer chooses the cluster's UUID and CA in advance.

Each seed broker gets both in its environment, and signs its own certificate before it opens a port.
"""

import base64
import json
import os
from uuid import UUID

from engine.base.exit_codes import ExitCode
from engine.base.nesting import parse_json
from engine.base.startup import StartFailed
from engine.security.authority import CertifiedKey

UUID_VARIABLE = "RPK_CLUSTER_UUID"
AUTHORITY_VARIABLE = "RPK_CLUSTER_CA"


def encode_authority(authority: CertifiedKey) -> str:
    """Return a CA's certificate and key as the value of `AUTHORITY_VARIABLE`."""
    return base64.b64encode(json.dumps(authority._asdict()).encode()).decode()


def decode_authority(text: str) -> CertifiedKey:
    """Parse the value of `AUTHORITY_VARIABLE`. Raises `StartFailed`."""
    try:
        return CertifiedKey(**parse_json(base64.b64decode(text, validate=True)))
    except ValueError, TypeError:
        raise _invalid(AUTHORITY_VARIABLE) from None


def chosen_uuid() -> UUID | None:
    """Return the UUID for a cluster that this broker creates, if one was chosen. Raises `StartFailed`."""
    text = os.environ.get(UUID_VARIABLE)
    try:
        return UUID(text) if text else None
    except ValueError:
        raise _invalid(UUID_VARIABLE) from None


def take_authority() -> tuple[UUID, CertifiedKey] | None:
    """Return the new cluster's UUID and CA, and hide the key from child processes. Raises `StartFailed`."""
    text, cluster = os.environ.pop(AUTHORITY_VARIABLE, ""), chosen_uuid()
    if not text:
        return None
    if cluster is None:
        raise _invalid(UUID_VARIABLE)
    return cluster, decode_authority(text)


def _invalid(variable: str) -> StartFailed:
    return StartFailed(
        f"{variable} is invalid: delete /etc/redpanda/first-start.env, and run rpk cluster bootstrap again",
        ExitCode.USAGE,
    )
