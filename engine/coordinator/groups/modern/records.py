"""Record keys and encoding shared by consumer, share and streams groups in `__consumer_offsets`.

key    int16 type | string group id | string member id or regex, if any
value  int16 version 0 | a message in Kafka's published format
"""

import struct
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from engine.coordinator.groups.errors import GroupRecordError
from engine.wire.errors import DecodeError
from engine.wire.message_codec import STORED_ELEMENTS_MAX, Message, MessageCodec
from engine.wire.message_schema import parse

TYPE = struct.Struct(">h")
VALUE_VERSION = TYPE.pack(0)
NEVER = -1


class GroupEpochKey(NamedTuple):
    """The key of a group's epoch."""

    group_id: str


class MemberKey(NamedTuple):
    """The key of a member's metadata and subscription."""

    group_id: str
    member_id: str


class TargetEpochKey(NamedTuple):
    """The key of a group's target assignment epoch, an int."""

    group_id: str


class TargetKey(NamedTuple):
    """The key of a member's target assignment."""

    group_id: str
    member_id: str


class CurrentKey(NamedTuple):
    """The key of a member's current assignment, a `CurrentAssignment`."""

    group_id: str
    member_id: str


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupEpoch:
    """A group's epoch, which is bumped whenever a new target assignment may be needed."""

    epoch: int
    topics_hash: int = 0
    """A hash of the subscribed topics, with their ids and partition counts."""
    emptied_ms: int = NEVER
    """The time at which the last member left; `NEVER` while there are members. Stored in tag 1000, which
    other readers skip.
    """


def stored_codec(text: str) -> MessageCodec:
    """Return a codec for version 0 of the schema `text`."""
    return MessageCodec(parse(text), 0, STORED_ELEMENTS_MAX)


_NAMES = ("group_id", "name")
_KEYS = {
    1: stored_codec("GroupKey 0-0\ngroup_id string\n"),
    2: stored_codec("MemberKey 0-0\ngroup_id string\nname string\n"),
}
"""The key codecs, by number of string fields."""


class RecordKeys[KeyT: tuple[str, ...]]:
    """The codec for the record keys of one group type, which are named tuples of one or two strings."""

    def __init__(self, kinds: Mapping[int, type[KeyT]]) -> None:
        """`kinds` maps the int16 record type at the start of a key to the key's class."""
        self._kinds = kinds
        self._types = {kind: number for number, kind in kinds.items()}

    def prefixes(self, *kinds: type[KeyT]) -> tuple[bytes, ...]:
        """Return the byte prefixes of the keys of these classes."""
        return tuple(TYPE.pack(self._types[kind]) for kind in kinds)

    def encode(self, key: KeyT) -> bytes:
        return TYPE.pack(self._types[type(key)]) + _KEYS[len(key)].encode(
            dict(zip(_NAMES, key, strict=False))
        )

    def parse(self, raw: bytes) -> KeyT | None:
        """Decode a key, or return None if it belongs to another group type. Raises `GroupRecordError`."""
        kind = self._kinds.get(TYPE.unpack_from(raw)[0]) if len(raw) >= TYPE.size else None
        if kind is None:
            return None
        count = len(kind._fields)  # type: ignore[attr-defined]  # it is a named tuple
        message = decode(_KEYS[count], raw)
        return kind(*(getattr(message, name) for name in _NAMES[:count]))


def decode(codec: MessageCodec, raw: bytes, at: int = TYPE.size) -> Message:
    """Decode the message that starts at byte `at`. Raises `GroupRecordError`."""
    try:
        return codec.decode(raw, at)
    except DecodeError as bad:
        raise GroupRecordError(str(bad)) from bad


def encode_body(codec: MessageCodec, body: Mapping[str, object]) -> bytes:
    """Encode a record value, with its version prefix."""
    return VALUE_VERSION + codec.encode(body)


def decode_body(codec: MessageCodec, raw: bytes) -> Message:
    """Decode a record value after checking its version prefix. Raises `GroupRecordError`."""
    if raw[: TYPE.size] != VALUE_VERSION:
        raise GroupRecordError(f"unknown value version in {bytes(raw[: TYPE.size])!r}")
    return decode(codec, raw)
