"""Handshake messages and protocol version negotiation. `handshake.py` defines their order and the required
proofs.

    Hello:    version_min u16, version_max u16, cluster uuid 16, node id i32, host uuid 16, wanted node id i32, fields
    Welcome:  version u16, cluster uuid 16, node id i32, fields
    Refused:  code u8, reason UTF-8 (the connection is then closed)

A joining broker sends an all-zero cluster uuid and node id -1 until it knows them.

Fields are tagged: ``tag u8, length u16, value``, in tag order (`Field`). Unknown tags are skipped, so a new
field needs no new version.

A connection uses the highest version that both sides support (`negotiate`). Each release also supports the
version of the previous release, which allows rolling upgrades.
"""

import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from uuid import UUID

from engine.rpc.errors import HelloRefused, ProtocolError, Refusal

VERSION_MIN = 3
"""A peer of cluster version 15 or lower speaks only version 2, and every call to it fails with `Refusal.VERSION`."""
VERSION_MAX = 3
NO_NODE = -1
NO_UUID = UUID(int=0)


class Field(IntEnum):
    """Tags of the handshake fields. Numbers are never reused."""

    NONCE = 1
    """In a HELLO and a CHALLENGE: 32 random bytes."""
    PROOF = 2
    """In a PROOF and a WELCOME: the proof of the cluster secret; see `secret.py`."""
    JOIN_PROOF = 3
    """In a PROOF and a WELCOME: the proof of the join secret."""
    ACCESS = 4
    """In a WELCOME: one byte, the caller's `handshake.Access`."""
    PROCESS = 5
    """In a HELLO: 16 random bytes per process, to detect a second broker running on a copy of the data directory."""
    HOST = 6
    """In a WELCOME to a member: the 16 bytes of the listener's host uuid."""


_FIELD = struct.Struct(">BH")
_HELLO = struct.Struct(">HH16si16si")
_WELCOME = struct.Struct(">H16si")
REASON_BYTES_MAX = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """A broker's identity, as sent in the handshake."""

    node_id: int = NO_NODE
    cluster_uuid: UUID = NO_UUID
    host_uuid: UUID = NO_UUID
    """The data directory's uuid, which distinguishes two brokers with the same node id."""
    fields: Mapping[int, bytes] = field(default_factory=dict)
    """Additional values by `Field` tag, each at most 65,535 bytes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Hello:
    """The caller's first handshake message."""

    identity: Identity
    expected_node_id: int = NO_NODE
    """The expected node id of the listener, or -1 for any."""
    version_min: int = VERSION_MIN
    version_max: int = VERSION_MAX


def encode_hello(hello: Hello) -> bytes:
    identity = hello.identity
    return _HELLO.pack(
        hello.version_min,
        hello.version_max,
        identity.cluster_uuid.bytes,
        identity.node_id,
        identity.host_uuid.bytes,
        hello.expected_node_id,
    ) + encode_fields(identity.fields)


def decode_hello(payload: memoryview) -> Hello:
    """Decode a HELLO payload. Raises `ProtocolError`."""
    if len(payload) < _HELLO.size:
        raise ProtocolError("truncated hello")
    version_min, version_max, cluster, node_id, host, expected_node_id = _HELLO.unpack_from(payload)
    fields = decode_fields(payload[_HELLO.size :])
    return Hello(
        identity=Identity(
            node_id=node_id, cluster_uuid=UUID(bytes=cluster), host_uuid=UUID(bytes=host), fields=fields
        ),
        expected_node_id=expected_node_id,
        version_min=version_min,
        version_max=version_max,
    )


def encode_welcome(version: int, identity: Identity) -> bytes:
    head = _WELCOME.pack(version, identity.cluster_uuid.bytes, identity.node_id)
    return head + encode_fields(identity.fields)


def decode_welcome(payload: memoryview) -> tuple[int, Identity]:
    """Return (version, listener identity). The host uuid, if sent, is in `Field.HOST`. Raises `ProtocolError`."""
    if len(payload) < _WELCOME.size:
        raise ProtocolError("truncated welcome")
    version, cluster, node_id = _WELCOME.unpack_from(payload)
    fields = decode_fields(payload[_WELCOME.size :])
    return version, Identity(node_id=node_id, cluster_uuid=UUID(bytes=cluster), fields=fields)


def encode_fields(fields: Mapping[int, bytes]) -> bytes:
    return b"".join(_FIELD.pack(tag, len(value)) + value for tag, value in sorted(fields.items()))


def decode_fields(payload: memoryview) -> dict[int, bytes]:
    """Return the values by tag, including unknown tags. Raises `ProtocolError`."""
    fields = {}
    at = 0
    while at < len(payload):
        if len(payload) - at < _FIELD.size:
            raise ProtocolError("truncated field in the handshake")
        tag, length = _FIELD.unpack_from(payload, at)
        at += _FIELD.size
        if length > len(payload) - at:
            raise ProtocolError(f"truncated field {tag} in the handshake")
        fields[tag] = bytes(payload[at : at + length])
        at += length
    return fields


def encode_refusal(refused: HelloRefused) -> bytes:
    return bytes([refused.code]) + str(refused).encode()[:REASON_BYTES_MAX]


def decode_refusal(payload: memoryview) -> HelloRefused:
    """Decode a REFUSED payload into the error to raise. Raises `ProtocolError` if it is empty."""
    if not payload:
        raise ProtocolError("truncated refusal")
    return HelloRefused(payload[0], bytes(payload[1 : 1 + REASON_BYTES_MAX]).decode(errors="replace"))


def negotiate(hello: Hello, own: Identity | None, version_max: int = VERSION_MAX) -> int:
    """Check the caller's identity and return the protocol version to use. Raises `HelloRefused` with a
    readable reason.

    If `own` is None, only the versions are checked, so the reason reveals nothing about this broker's
    identity.
    """
    caller = hello.identity
    version = min(hello.version_max, version_max)
    if version < max(hello.version_min, VERSION_MIN):
        raise HelloRefused(
            Refusal.VERSION,
            f"it speaks versions {hello.version_min} to {hello.version_max} of the protocol between brokers, "
            f"this broker {VERSION_MIN} to {version_max}: upgrade one release at a time",
        )
    if own is None:
        return version
    if NO_UUID not in {caller.cluster_uuid, own.cluster_uuid} and caller.cluster_uuid != own.cluster_uuid:
        raise HelloRefused(
            Refusal.CLUSTER,
            f"it belongs to cluster {caller.cluster_uuid}, this broker to cluster {own.cluster_uuid}",
        )
    if own.node_id == NO_NODE and hello.expected_node_id != NO_NODE:
        # It may get another id, and would then respond in the name of the broker that it replaces.
        raise HelloRefused(Refusal.NOT_READY, "it has no node id yet")
    if hello.expected_node_id not in {NO_NODE, own.node_id}:
        raise HelloRefused(
            Refusal.WRONG_NODE,
            f"it expects node {hello.expected_node_id} at this address, which is node {own.node_id}",
        )
    is_self = caller.host_uuid != NO_UUID and caller.host_uuid == own.host_uuid
    if caller.node_id != NO_NODE and caller.node_id == own.node_id and not is_self:
        raise HelloRefused(Refusal.NODE_ID_TAKEN, f"it has the same node id as this broker, {own.node_id}")
    return version
