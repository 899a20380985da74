"""The records of `__consumer_offsets`, in Kafka's own published formats.

Keys, distinguished by their first int16::

    0, 1   string group | string topic | int32 partition          a committed offset
    2      string group                                           a group
    3 …    groups whose partitions the broker assigns             `consumer/records.py`
    20000  int64 producer | string group | string topic | int32   an offset in a transaction that has not ended

The last one is this engine's own, which Kafka's tools skip as well: they see an offset once it is committed. Its value is int16 0,
int16 producer epoch, and the value of a committed offset.

Values begin with an int16 version, a null value is a tombstone. Offsets are written as version 4 with the topic ID in
tagged field 0, which earlier releases skip, or as version 3 if they have no ID. Groups are written as version 3 (static
members). Every published version (0 … 4) is read. Strings are int16 length and
UTF-8, bytes int32 length; version 4 is Kafka's flexible form (varint lengths plus one, tagged fields).
"""

import struct
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple
from uuid import UUID

from msgspec import Struct

# The module, not its names: its .pxd binds the same names to C when compiled.
import engine.wire.buffers as buffers
from engine.coordinator.groups.errors import GroupRecordError
from engine.coordinator.groups.messages import CommittedOffset
from engine.model.ids import TopicPartition

STRING_BYTES_MAX = 0x7FFF
"""The longest string these records can hold, in UTF-8 bytes."""

STAGED_KEY_VERSION = 20_000
STAGED_VALUE_VERSION = 0
OFFSET_KEY_VERSION = 1
GROUP_KEY_VERSION = 2
OFFSET_VALUE_VERSION = 3
GROUP_VALUE_VERSION = 3
_FLEXIBLE_VERSION = 4
_VALUE_VERSION_MAX = 4

_I16 = struct.Struct(">h")
_I32 = struct.Struct(">i")
_I64 = struct.Struct(">q")
_OFFSET_HEAD = struct.Struct(">hqih")
"""Version, offset, leader epoch, metadata length."""
_PLAIN_OFFSET = struct.Struct(">hqihq")
"""A whole version 3 value without metadata: `_OFFSET_HEAD` and the commit time."""
_TOPIC_ID_TAG = 0
_TOPIC_ID_BYTES = 16
_ONLY_TOPIC_ID = bytes((1, _TOPIC_ID_TAG, _TOPIC_ID_BYTES))
"""The start of tagged fields that hold only the topic ID: count, tag, size."""
_FLEXIBLE_HEAD = struct.Struct(">hqi")
"""Version, offset, leader epoch."""
_PLAIN_OFFSET_WITH_ID = struct.Struct(">hqiBq3s16s")
"""A whole value of version 4 without metadata: the head, 1 for the empty string, commit time, `_ONLY_TOPIC_ID`, the ID."""

_CACHED_KEYS_MAX = 4_096
_CACHED_KEY_BYTES_MAX = 256

OFFSET_PREFIXES = (_I16.pack(OFFSET_KEY_VERSION), _I16.pack(STAGED_KEY_VERSION))
"""The key prefixes of committed and transactional offsets."""


class OffsetKey(Struct, frozen=True):
    """The key of a committed offset."""

    group_id: str
    partition: TopicPartition


class StagedKey(NamedTuple):
    """The key of an offset in a producer's open transaction."""

    producer_id: int
    group_id: str
    partition: TopicPartition


class StagedOffset(NamedTuple):
    """An offset that is committed if its transaction is."""

    producer_epoch: int
    offset: CommittedOffset


class GroupKey(NamedTuple):
    """The key of a classic group's metadata."""

    group_id: str


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredMember:
    """A member's entry in a group record. The subscription is the one for the generation's protocol."""

    member_id: str
    group_instance_id: str | None
    client_id: str
    client_host: str
    rebalance_timeout_ms: int
    session_timeout_ms: int
    subscription: bytes
    assignment: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredGroup:
    """The value of a classic group's record. The group is Empty if it has no members, else Stable."""

    protocol_type: str
    generation: int
    protocol_name: str | None
    leader: str | None
    state_timestamp_ms: int
    """The time at which the group entered this state; -1 in records of old versions."""
    members: tuple[StoredMember, ...]


# --- writing -----------------------------------------------------------------------------------------------------


def _string(text: str | None) -> bytes:
    if text is None:
        return _I16.pack(-1)
    raw = text.encode()
    return _I16.pack(len(raw)) + raw


def _bytes(raw: bytes) -> bytes:
    return _I32.pack(len(raw)) + raw


def _compact_string(text: str) -> bytes:
    raw = text.encode()
    prefix, length = bytearray(), len(raw) + 1
    while length > 0x7F:
        prefix.append(length & 0x7F | 0x80)
        length >>= 7
    prefix.append(length)
    return bytes(prefix) + raw


def offset_key(group_id: str, partition: TopicPartition) -> bytes:
    """Encode an `OffsetKey`."""
    is_short = len(group_id) <= _CACHED_KEY_BYTES_MAX
    return _short_offset_key(group_id, partition) if is_short else _offset_key(group_id, partition)


def _offset_key(group_id: str, partition: TopicPartition) -> bytes:
    group, topic = group_id.encode(), partition.topic.encode()
    layout = f">hh{len(group)}sh{len(topic)}si"
    return struct.pack(layout, OFFSET_KEY_VERSION, len(group), group, len(topic), topic, partition.partition)


_short_offset_key = lru_cache(maxsize=_CACHED_KEYS_MAX)(_offset_key)
"""Cached, because groups commit the same keys repeatedly."""


def staged_key(key: StagedKey) -> bytes:
    """Encode a `StagedKey`."""
    return b"".join(
        (
            _I16.pack(STAGED_KEY_VERSION),
            _I64.pack(key.producer_id),
            _string(key.group_id),
            _string(key.partition.topic),
            _I32.pack(key.partition.partition),
        )
    )


def staged_value(staged: StagedOffset) -> bytes:
    """Encode a `StagedOffset`."""
    return _I16.pack(STAGED_VALUE_VERSION) + _I16.pack(staged.producer_epoch) + offset_value(staged.offset)


def group_key(group_id: str) -> bytes:
    """Encode a `GroupKey`."""
    return _I16.pack(GROUP_KEY_VERSION) + _string(group_id)


def offset_value(offset: CommittedOffset) -> bytes:
    """Encode a committed offset."""
    position, epoch, timestamp_ms = offset.offset, offset.leader_epoch, offset.commit_timestamp_ms
    if offset.topic_id is None:
        metadata = offset.metadata.encode()
        head = _OFFSET_HEAD.pack(OFFSET_VALUE_VERSION, position, epoch, len(metadata))
        return head + metadata + _I64.pack(timestamp_ms)
    topic_id = offset.topic_id.int.to_bytes(_TOPIC_ID_BYTES)  # `UUID.bytes` would run interpreted
    if not offset.metadata:
        return _PLAIN_OFFSET_WITH_ID.pack(
            _FLEXIBLE_VERSION, position, epoch, 1, timestamp_ms, _ONLY_TOPIC_ID, topic_id
        )
    head = _FLEXIBLE_HEAD.pack(_FLEXIBLE_VERSION, position, epoch)
    return b"".join(
        (head, _compact_string(offset.metadata), _I64.pack(timestamp_ms), _ONLY_TOPIC_ID, topic_id)
    )


def offset_records(
    group_id: str, offsets: Mapping[TopicPartition, CommittedOffset]
) -> list[tuple[bytes, bytes]]:
    """Encode the key and value of each of a group's offsets."""
    return [(offset_key(group_id, partition), offset_value(offset)) for partition, offset in offsets.items()]


def group_value(group: StoredGroup) -> bytes:
    """Encode a group."""
    parts = [
        _I16.pack(GROUP_VALUE_VERSION),
        _string(group.protocol_type),
        _I32.pack(group.generation),
        _string(group.protocol_name),
        _string(group.leader),
        _I64.pack(group.state_timestamp_ms),
        _I32.pack(len(group.members)),
    ]
    for member in group.members:
        parts += (
            _string(member.member_id),
            _string(member.group_instance_id),
            _string(member.client_id),
            _string(member.client_host),
            _I32.pack(member.rebalance_timeout_ms),
            _I32.pack(member.session_timeout_ms),
            _bytes(member.subscription),
            _bytes(member.assignment),
        )
    return b"".join(parts)


# --- reading -----------------------------------------------------------------------------------------------------


class _Reader:
    """A bounds-checked reader of a record's fields."""

    __slots__ = ("_at", "_raw", "flexible")

    def __init__(self, raw: bytes) -> None:
        self._raw = bytes(raw)
        self._at = 0
        self.flexible = False

    def _skip(self, count: int) -> int:
        """Advance by `count` bytes, and return the position of the first."""
        at = self._at
        if count < 0 or count > len(self._raw) - at:
            raise GroupRecordError(f"truncated: {count} bytes expected at byte {at} of {len(self._raw)}")
        self._at = at + count
        return at

    def _take(self, count: int) -> bytes:
        at = self._skip(count)
        return self._raw[at : self._at]

    def i16(self) -> int:
        return buffers.read_i16(self._raw, self._skip(2))

    def i32(self) -> int:
        return buffers.read_i32(self._raw, self._skip(4))

    def i64(self) -> int:
        return buffers.read_i64(self._raw, self._skip(8))

    def _varint(self) -> int:
        value = 0
        for shift in range(0, 35, 7):
            byte = buffers.read_u8(self._raw, self._skip(1))
            value |= (byte & 0x7F) << shift
            if not byte & 0x80:
                return value
        raise GroupRecordError("a varint is too long")

    def nullable_string(self) -> str | None:
        length = self._varint() - 1 if self.flexible else self.i16()
        if length == -1:
            return None
        at = self._skip(length)
        try:
            return buffers.read_text(self._raw, at, self._at)
        except UnicodeDecodeError as bad:
            raise GroupRecordError("a string is not UTF-8") from bad

    def string(self) -> str:
        text = self.nullable_string()
        if text is None:
            raise GroupRecordError("a string is null that must not be")
        return text

    def byte_string(self) -> bytes:
        return self._take(self._varint() - 1 if self.flexible else self.i32())

    def count(self) -> int:
        count = self._varint() - 1 if self.flexible else self.i32()
        # Each element takes at least one byte, so a count above the remaining bytes is invalid.
        if not 0 <= count <= len(self._raw) - self._at:
            raise GroupRecordError(f"an array of {count} elements does not fit {len(self._raw)} bytes")
        return count

    def tagged_fields(self) -> dict[int, bytes]:
        if not self.flexible:
            return {}
        return {self._varint(): self._take(self._varint()) for _ in range(self._varint())}


def parse_key(raw: bytes) -> OffsetKey | GroupKey | StagedKey | None:
    """Decode a key; None for the keys of newer protocols. Raises `GroupRecordError`."""
    return _parse_short_key(bytes(raw)) if len(raw) <= _CACHED_KEY_BYTES_MAX else _parse_key(raw)


def _parse_key(raw: bytes) -> OffsetKey | GroupKey | StagedKey | None:
    reader = _Reader(raw)
    version = reader.i16()
    if version in (0, OFFSET_KEY_VERSION):
        return OffsetKey(reader.string(), TopicPartition(reader.string(), reader.i32()))
    if version == GROUP_KEY_VERSION:
        return GroupKey(reader.string())
    if version == STAGED_KEY_VERSION:
        return StagedKey(reader.i64(), reader.string(), TopicPartition(reader.string(), reader.i32()))
    if version < 0:
        raise GroupRecordError(f"unknown key version {version}")
    return None


_parse_short_key = lru_cache(maxsize=_CACHED_KEYS_MAX)(_parse_key)
"""Cached, because groups commit the same keys repeatedly."""


def _value_reader(raw: bytes) -> tuple[_Reader, int]:
    reader = _Reader(raw)
    version = reader.i16()
    if not 0 <= version <= _VALUE_VERSION_MAX:
        raise GroupRecordError(f"unknown value version {version}")
    reader.flexible = version >= _FLEXIBLE_VERSION
    return reader, version


@lru_cache(maxsize=_CACHED_KEYS_MAX)
def _parse_topic_id(raw: bytes) -> UUID | None:
    """Decode a topic ID; Kafka writes zeros for none. Cached, so that the offsets of a topic share one object."""
    if len(raw) != _TOPIC_ID_BYTES:
        raise GroupRecordError(f"a topic ID has {len(raw)} bytes instead of {_TOPIC_ID_BYTES}")
    return UUID(bytes=raw) if any(raw) else None


def parse_offset(raw: bytes) -> CommittedOffset:
    """Decode a committed offset of any published version. Raises `GroupRecordError`."""
    if len(raw) == _PLAIN_OFFSET_WITH_ID.size:
        version, offset, leader_epoch, length, timestamp_ms, tags, raw_id = _PLAIN_OFFSET_WITH_ID.unpack(raw)
        if version == _FLEXIBLE_VERSION and length == 1 and tags == _ONLY_TOPIC_ID:
            return CommittedOffset(
                offset=offset,
                leader_epoch=leader_epoch,
                commit_timestamp_ms=timestamp_ms,
                topic_id=_parse_topic_id(raw_id),
            )
    elif len(raw) == _PLAIN_OFFSET.size:
        version, offset, leader_epoch, metadata_bytes, timestamp_ms = _PLAIN_OFFSET.unpack(raw)
        if version == OFFSET_VALUE_VERSION and not metadata_bytes:
            return CommittedOffset(offset=offset, leader_epoch=leader_epoch, commit_timestamp_ms=timestamp_ms)
    reader, version = _value_reader(raw)
    offset = reader.i64()
    leader_epoch = reader.i32() if version >= 3 else -1
    metadata = reader.string()
    commit_timestamp_ms = reader.i64()
    expire_timestamp_ms = reader.i64() if version == 1 else -1
    raw_id = reader.tagged_fields().get(_TOPIC_ID_TAG)
    return CommittedOffset(
        offset=offset,
        leader_epoch=leader_epoch,
        metadata=metadata,
        commit_timestamp_ms=commit_timestamp_ms,
        expire_timestamp_ms=expire_timestamp_ms,
        topic_id=None if raw_id is None else _parse_topic_id(raw_id),
    )


def parse_staged(raw: bytes) -> StagedOffset:
    """Decode a `StagedOffset`. Raises `GroupRecordError`."""
    reader = _Reader(raw[:4])
    version = reader.i16()
    if version != STAGED_VALUE_VERSION:
        raise GroupRecordError(f"unknown version {version} of an offset in a transaction")
    return StagedOffset(reader.i16(), parse_offset(raw[4:]))


def _parse_member(reader: _Reader, version: int) -> StoredMember:
    member_id = reader.string()
    group_instance_id = reader.nullable_string() if version >= 3 else None
    client_id, client_host = reader.string(), reader.string()
    first_timeout_ms = reader.i32()
    session_timeout_ms = reader.i32() if version >= 1 else first_timeout_ms
    subscription, assignment = reader.byte_string(), reader.byte_string()
    reader.tagged_fields()
    return StoredMember(
        member_id=member_id,
        group_instance_id=group_instance_id,
        client_id=client_id,
        client_host=client_host,
        rebalance_timeout_ms=first_timeout_ms,
        session_timeout_ms=session_timeout_ms,
        subscription=subscription,
        assignment=assignment,
    )


def parse_group(raw: bytes) -> StoredGroup:
    """Decode a group of any published version. Raises `GroupRecordError`."""
    reader, version = _value_reader(raw)
    protocol_type = reader.string()
    generation = reader.i32()
    protocol_name = reader.nullable_string()
    leader = reader.nullable_string()
    state_timestamp_ms = reader.i64() if version >= 2 else -1
    return StoredGroup(
        protocol_type=protocol_type,
        generation=generation,
        protocol_name=protocol_name,
        leader=leader,
        state_timestamp_ms=state_timestamp_ms,
        members=tuple(_parse_member(reader, version) for _ in range(reader.count())),
    )
