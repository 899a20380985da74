"""Join tokens, each of which admits one new broker to a secured cluster: their text format and HMAC proof.

A token contains the identity (`node_uuid`) that the new broker takes. Brokers do not store tokens: an HMAC
derived from the cluster secret proves that the cluster issued one, and it counts as used once a broker with
that identity is registered.

    rpk-join-<base64url of: JSON, first 4 bytes of its SHA-256>
    {"cluster": uuid, "node": uuid, "ends": expiry in Unix seconds, "proof": hex,
     "addresses": [Admin API of each broker, as host:port], "authority": certificate of the cluster's CA, DER in base64}
"""

import base64
import binascii
import hashlib
import hmac
import json
from dataclasses import dataclass
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.nesting import parse_json

PREFIX = "rpk-join-"
CHARS_MAX = 32_768
_CHECKSUM_BYTES = 4
_PURPOSE = b"join token"


class InvalidJoinToken(OperatingError):
    """The token is malformed or incomplete."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinToken:
    """A decoded join token."""

    cluster: UUID
    node: UUID
    """The new broker's identity."""
    ends: int
    """The expiry time, in Unix seconds."""
    proof: bytes
    addresses: tuple[str, ...]
    """``host:port`` of the brokers' Admin APIs."""
    authority: bytes
    """The certificate of the cluster's CA (DER)."""

    def __repr__(self) -> str:
        return f"JoinToken(node={self.node})"


def compute_proof(secret: bytes, cluster: UUID, node: UUID, ends: int) -> bytes:
    """Compute a token's HMAC from the cluster secret."""
    key = hmac.digest(secret, _PURPOSE, "sha256")  # a derived key, which cannot authenticate a connection
    return hmac.digest(key, cluster.bytes + node.bytes + ends.to_bytes(8, "big"), "sha256")


def encode(token: JoinToken) -> str:
    """Encode a token as one line of text."""
    body = {
        "cluster": token.cluster.hex,
        "node": token.node.hex,
        "ends": token.ends,
        "proof": token.proof.hex(),
        "addresses": token.addresses,
        "authority": base64.b64encode(token.authority).decode(),
    }
    payload = json.dumps(body, separators=(",", ":")).encode()
    return PREFIX + base64.urlsafe_b64encode(payload + _checksum(payload)).decode().rstrip("=")


def decode(text: str) -> JoinToken:
    """Decode a token, ignoring whitespace. Raises `InvalidJoinToken`."""
    text = "".join(text.split())
    if not text.startswith(PREFIX):
        raise InvalidJoinToken(f"it does not begin with {PREFIX}")
    if len(text) > CHARS_MAX:
        raise InvalidJoinToken("it exceeds the maximum token length")
    encoded = text.removeprefix(PREFIX)
    try:
        data = base64.b64decode(encoded + "=" * (-len(encoded) % 4), altchars=b"-_", validate=True)
    except ValueError, binascii.Error:
        data = b""
    payload = data[:-_CHECKSUM_BYTES]
    if not payload or _checksum(payload) != data[-_CHECKSUM_BYTES:]:
        raise InvalidJoinToken("it is corrupt or incomplete")
    try:
        body = parse_json(payload)
        return JoinToken(
            cluster=UUID(hex=body["cluster"]),
            node=UUID(hex=body["node"]),
            ends=int(body["ends"]),
            proof=bytes.fromhex(body["proof"]),
            addresses=tuple(str(address) for address in body["addresses"]),
            authority=base64.b64decode(body["authority"]),
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise InvalidJoinToken("it was created by a newer release") from error


def _checksum(payload: bytes) -> bytes:
    return hashlib.sha256(payload).digest()[:_CHECKSUM_BYTES]
