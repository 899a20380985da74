"""Encoding of requests and decoding of responses with kafka-python's message classes, selected by API name.

A struct in a request is a mapping of field names (`error_code` for `ErrorCode`). In a response, a field that
its version lacks has its default, a null array is None, and a UUID is a `uuid.UUID` or None.
"""

import struct
from collections.abc import Mapping
from functools import cache
from typing import Any

from kafka.protocol import admin, consumer, metadata, producer, sasl

from rpk.client import schemas
from rpk.client.net.broken_connection import WireError

Message = Any
"""A message of kafka-python, a struct in one, or the class of either."""

_MALFORMED = (struct.error, IndexError, ValueError, OverflowError)
"""The exceptions that kafka-python's decoders raise for malformed input."""


class FieldTooNew(Exception):
    """A request sets a field that its version lacks; kafka-python would silently drop it."""

    def __init__(self, name: str, version: int) -> None:
        super().__init__(f"{name} needs version {version}")


@cache
def message_class(api: str, kind: str = "Request") -> Message:
    """Return the `Request` or `Response` class of an API such as `ListOffsets`."""
    if api in schemas.APIS:
        return schemas.message_class(api + kind)
    module = next(each for each in (metadata, admin, consumer, producer, sasl) if hasattr(each, api + kind))
    return getattr(module, api + kind)


def encode_request(
    api: str, version: int, fields: Mapping[str, Message], correlation_id: int, client_id: str
) -> bytes:
    """Encode a request with its size and header. Raises FieldTooNew, and struct.error for a value out of range."""
    request = _build(message_class(api), version, fields)
    request.with_header(correlation_id=correlation_id, client_id=client_id)
    return bytes(request.encode(header=True, framed=True))


def _build(kind: Message, version: int, fields: Mapping[str, Message]) -> Message:
    values = {}
    for name, value in fields.items():
        field = kind.fields[name]
        if not field.for_version_q(version):
            if version < field.min_version and value != field.default:
                raise FieldTooNew(name, field.min_version)
        elif value is not None and field.is_struct_array():
            values[name] = [_build(field.data_class, version, item) for item in value]
        else:
            values[name] = value
    return kind(version=version, **values)


def decode_response(api: str, version: int, frame: bytes) -> Message:
    """Decode a response frame, which starts at its header. Raises WireError."""
    try:
        return message_class(api, "Response").decode(frame, version=version, header=True)
    except _MALFORMED as error:
        raise WireError(f"not a {api} response of version {version}: {error}") from error


def subscribed_topics(member_metadata: bytes) -> tuple[str, ...]:
    """Return the topics in a group member's subscription; empty if it is malformed."""
    subscription = _member_data(consumer.ConsumerProtocolSubscription, member_metadata)
    return tuple(sorted(topic or "" for topic in subscription.topics or ()))


def assigned_partitions(member_assignment: bytes) -> tuple[tuple[str, int], ...]:
    """Return the partitions in a group member's assignment; empty if it is malformed."""
    topics = _member_data(consumer.ConsumerProtocolAssignment, member_assignment).assigned_partitions or ()
    return tuple(sorted((each.topic or "", index) for each in topics for index in each.partitions or ()))


def assignor_data(member_assignment: bytes) -> bytes:
    """Return the assignor's own data in a group member's assignment; empty if it is malformed."""
    return bytes(_member_data(consumer.ConsumerProtocolAssignment, member_assignment).user_data or b"")


def _member_data(kind: Message, data: bytes | None) -> Message:
    # Read as version 0, with which every later version begins: some clients claim a version whose fields they omit.
    try:
        return kind.decode((data or b"")[2:], version=0, header=False)
    except _MALFORMED:
        return kind()
