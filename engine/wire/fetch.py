"""A hand-written codec for Fetch versions 4 to 18. Stored batches are passed into the response unchanged.

    4-11  legacy lengths     5  log_start_offset    7   sessions (KIP-227)       9   current_leader_epoch
    11    rack (KIP-392)     12 flexible            13  topic ids (KIP-516)      15  replica_state tag
    16    node endpoints     17 replica directory   18  follower's high watermark

An encoded response is a list of chunks: encoded fields, interleaved with the caller's
`FetchedPartition.records` (memoryviews, or file slices for sendfile). All sizes are known without reading the
records, so the frame length can be sent first.
"""

import struct
from collections.abc import Sequence
from uuid import UUID

import engine.wire.buffers as buffers
import engine.wire.primitives as primitives
import engine.wire.varint as varint
from engine.wire.errors import DecodeError
from engine.wire.primitives import ZERO_UUID, NodeEndpoint, legacy_string, node_endpoints
from engine.wire.varint import Buffer, uvarint_bytes

VERSION_MIN = 4
VERSION_MAX = 18
_SESSION_FROM = 7
_LEADER_EPOCH_FROM = 9
_RACK_FROM = 11
_FLEXIBLE_FROM = 12
_TOPIC_ID_FROM = 13
_REPLICA_STATE_FROM = 15
_NODE_ENDPOINTS_FROM = 16

PARTITIONS_MAX = 25_000
"""Maximum number of partitions in one request; bounds its memory and the time it blocks the event loop."""

_I32 = struct.Struct(">i")
_I32_PAIR = struct.Struct(">ii")
_HEAD_REPLICA = struct.Struct(">iiiib")
_REPLICA_STATE = struct.Struct(">iq")
_PARTITION_V4 = struct.Struct(">iqi")
_PARTITION_V5 = struct.Struct(">iqqi")
_HIGH_WATERMARK = struct.Struct(">q")
_RESULT_V5 = struct.Struct(">ihqqq")
_ABORTED = struct.Struct(">qq")
_EPOCH_END = struct.Struct(">iq")
_SNAPSHOT = struct.Struct(">qi")

NO_HIGH_WATERMARK = 2**63 - 1

_EMPTY_FLEXIBLE = _RESULT_V5.pack(0, 0, 0, 0, 0) + b"\0" + _I32.pack(-1) + b"\1\0"
_EMPTY_LEGACY = _RESULT_V5.pack(0, 0, 0, 0, 0) + _I32.pack(-1) + _I32.pack(-1) + _I32.pack(0)
"""A partition without error, aborted transactions, preferred replica and records, in versions 12+ and 11."""

ForgottenTopic = tuple[str | None, UUID | None, list[int]]


class FetchPartition:
    """The request for one partition. Epochs and offsets are -1 if the client did not send them."""

    __slots__ = (
        "current_leader_epoch",
        "fetch_offset",
        "high_watermark",
        "last_fetched_epoch",
        "log_start_offset",
        "max_bytes",
        "partition",
        "replica_directory_id",
    )

    def __init__(
        self,
        partition: int,
        fetch_offset: int,
        max_bytes: int,
        current_leader_epoch: int = -1,
        last_fetched_epoch: int = -1,
        log_start_offset: int = -1,
    ) -> None:
        self.partition = partition
        self.fetch_offset = fetch_offset
        self.max_bytes = max_bytes
        self.current_leader_epoch = current_leader_epoch
        self.last_fetched_epoch = last_fetched_epoch
        self.log_start_offset = log_start_offset
        self.replica_directory_id: UUID | None = None
        self.high_watermark = NO_HIGH_WATERMARK


FetchTopic = tuple[str | None, UUID | None, list[FetchPartition]]


class FetchRequest:
    """A decoded request. `topics` holds (name, topic_id, partitions): a name or, from 13, an id."""

    __slots__ = (
        "cluster_id",
        "forgotten",
        "isolation_level",
        "max_bytes",
        "max_wait_ms",
        "min_bytes",
        "rack_id",
        "replica_epoch",
        "replica_id",
        "session_epoch",
        "session_id",
        "topics",
    )

    def __init__(
        self,
        max_wait_ms: int,
        min_bytes: int,
        max_bytes: int,
        isolation_level: int,
        replica_id: int = -1,
    ) -> None:
        self.max_wait_ms = max_wait_ms
        self.min_bytes = min_bytes
        self.max_bytes = max_bytes
        self.isolation_level = isolation_level
        self.replica_id = replica_id
        self.replica_epoch = -1
        self.session_id = 0
        self.session_epoch = -1
        self.topics: list[FetchTopic] = []
        self.forgotten: list[ForgottenTopic] = []
        self.rack_id = ""
        self.cluster_id: str | None = None


class FetchedPartition:
    """The response for one partition.

    `records` is either a sequence of chunks that are sent as they are, or one `bytes` object that is copied
    into the response; `records_bytes` is the total size. `aborted` lists (producer_id, first_offset) for
    read_committed, and is None for read_uncommitted.
    """

    __slots__ = (
        "aborted",
        "diverging_epoch",
        "error_code",
        "high_watermark",
        "last_stable_offset",
        "leader_epoch",
        "leader_id",
        "log_start_offset",
        "partition",
        "preferred_read_replica",
        "records",
        "records_bytes",
        "snapshot_id",
    )

    def __init__(
        self,
        partition: int,
        error_code: int = 0,
        high_watermark: int = -1,
        last_stable_offset: int = -1,
        log_start_offset: int = -1,
        records: Sequence[object] = (),
        records_bytes: int = 0,
        aborted: Sequence[tuple[int, int]] | None = None,
        preferred_read_replica: int = -1,
        leader_id: int = -1,
        leader_epoch: int = -1,
        diverging_epoch: tuple[int, int] | None = None,
        snapshot_id: tuple[int, int] | None = None,
    ) -> None:
        self.partition = partition
        self.error_code = error_code
        self.high_watermark = high_watermark
        self.last_stable_offset = last_stable_offset
        self.log_start_offset = log_start_offset
        self.records = records
        self.records_bytes = records_bytes
        self.aborted = aborted
        self.preferred_read_replica = preferred_read_replica
        self.leader_id = leader_id
        self.leader_epoch = leader_epoch
        self.diverging_epoch = diverging_epoch
        self.snapshot_id = snapshot_id


def fetched_offsets(
    partition: int, high_watermark: int, last_stable_offset: int, log_start_offset: int
) -> FetchedPartition:
    """Return a partition response with only offsets. When compiled, this avoids the boxing of a constructor call."""
    result = FetchedPartition.__new__(FetchedPartition)
    result.partition = partition
    result.error_code = 0
    result.high_watermark = high_watermark
    result.last_stable_offset = last_stable_offset
    result.log_start_offset = log_start_offset
    result.records = ()
    result.records_bytes = 0
    result.preferred_read_replica = result.leader_id = result.leader_epoch = -1
    result.aborted = result.diverging_epoch = result.snapshot_id = None
    return result


FetchedTopic = tuple[str | None, UUID | None, Sequence[FetchedPartition]]


class FetchResponse:
    """A response to encode: topics as (name, topic_id, partitions)."""

    __slots__ = ("error_code", "nodes", "session_id", "throttle_ms", "topics")

    def __init__(
        self,
        topics: Sequence[FetchedTopic] = (),
        error_code: int = 0,
        session_id: int = 0,
        throttle_ms: int = 0,
        nodes: Sequence[NodeEndpoint] = (),
    ) -> None:
        self.topics = topics
        self.error_code = error_code
        self.session_id = session_id
        self.throttle_ms = throttle_ms
        self.nodes = nodes


def decode_fetch(version: int, buf: Buffer, at: int = 0) -> FetchRequest:
    """Decode the request body at `at`, ignoring trailing bytes. Raises only `DecodeError`."""
    if not VERSION_MIN <= version <= VERSION_MAX:
        raise DecodeError(f"a fetch request of version {version}")
    try:
        if version >= _FLEXIBLE_FROM:
            return _decode_flexible(version, buf, at)
        return _decode_legacy(version, buf, at)
    except (struct.error, IndexError):
        raise DecodeError("a fetch request is cut short") from None
    except UnicodeDecodeError:
        raise DecodeError("a string is not UTF-8") from None


def _decode_flexible(version: int, buf: Buffer, at: int) -> FetchRequest:
    replica_id = -1
    if version < _REPLICA_STATE_FROM:
        replica_id = buffers.read_i32(buf, at)
        at += 4
    request = FetchRequest(
        buffers.read_i32(buf, at),
        buffers.read_i32(buf, at + 4),
        buffers.read_i32(buf, at + 8),
        (buffers.read_u8(buf, at + 12) ^ 0x80) - 0x80,  # a signed byte
        replica_id,
    )
    request.session_id = buffers.read_i32(buf, at + 13)
    request.session_epoch = buffers.read_i32(buf, at + 17)
    at += 21
    remaining = PARTITIONS_MAX
    topic_count, at = primitives.read_count(buf, at)
    for _ in range(topic_count):
        name = None
        topic_id = None
        if version >= _TOPIC_ID_FROM:
            topic_id, at = primitives.read_uuid(buf, at)
        else:
            name, at = primitives.read_compact_string(buf, at)
        count, at = primitives.read_count(buf, at)
        remaining -= count + 1
        if remaining < 0:
            raise DecodeError(f"more than {PARTITIONS_MAX} partitions")
        partitions: list[FetchPartition] = []
        for _ in range(count):
            partition = _read_partition(buf, at, flexible=True)
            at += 32
            if buffers.read_u8(buf, at) == 0:
                at += 1
            else:
                at = _read_partition_tags(buf, at, version, partition)
            partitions.append(partition)
        request.topics.append((name, topic_id, partitions))
        at = at + 1 if buffers.read_u8(buf, at) == 0 else varint.skip_tagged_fields(buf, at)
    at = at + 1 if buffers.read_u8(buf, at) == 1 else _read_forgotten(buf, at, version, request, remaining)
    if buffers.read_u8(buf, at) == 1:  # an empty string
        at += 1
    else:
        request.rack_id, at = primitives.read_compact_string(buf, at)
    if buffers.read_u8(buf, at) != 0:
        _read_request_tags(buf, at, version, request)
    return request


def _read_partition(buf: Buffer, at: int, flexible: bool) -> FetchPartition:  # noqa: FBT001  # C has no keyword-only arguments
    """Read the fixed-size fields of a partition (version 9 and later)."""
    partition = FetchPartition.__new__(FetchPartition)  # as in `fetched_offsets`
    partition.partition = buffers.read_i32(buf, at)
    partition.current_leader_epoch = buffers.read_i32(buf, at + 4)
    partition.fetch_offset = buffers.read_i64(buf, at + 8)
    if flexible:
        partition.last_fetched_epoch = buffers.read_i32(buf, at + 16)
        at += 4
    else:
        partition.last_fetched_epoch = -1
    partition.log_start_offset = buffers.read_i64(buf, at + 16)
    partition.max_bytes = buffers.read_i32(buf, at + 24)
    partition.replica_directory_id = None
    partition.high_watermark = NO_HIGH_WATERMARK
    return partition


def _read_forgotten(buf: Buffer, at: int, version: int, request: FetchRequest, remaining: int) -> int:
    topic_count, at = primitives.read_count(buf, at)
    for _ in range(topic_count):
        name = None
        topic_id = None
        if version >= _TOPIC_ID_FROM:
            topic_id, at = primitives.read_uuid(buf, at)
        else:
            name, at = primitives.read_compact_string(buf, at)
        count, at = primitives.read_count(buf, at)
        remaining -= count + 1
        if remaining < 0:
            raise DecodeError(f"more than {PARTITIONS_MAX} partitions")
        if count * 4 > len(buf) - at:
            raise DecodeError(f"{count} partitions in {len(buf) - at} bytes")
        request.forgotten.append((name, topic_id, list(struct.unpack_from(f">{count}i", buf, at))))
        at += 4 * count
        at = varint.skip_tagged_fields(buf, at)
    return at


def _read_partition_tags(view: Buffer, at: int, version: int, partition: FetchPartition) -> int:
    raw = view
    end = varint.skip_tagged_fields(raw, at)
    count, at = varint.read_uvarint(raw, at)
    for _ in range(count):
        tag, at = varint.read_uvarint(raw, at)
        size, at = varint.read_uvarint(raw, at)
        if tag == 0 and version >= 17 and size >= 16:
            partition.replica_directory_id = primitives.read_uuid(view, at)[0]
        elif tag == 1 and version >= 18 and size >= 8:
            partition.high_watermark = _HIGH_WATERMARK.unpack_from(view, at)[0]
        at += size
    return end


def _read_request_tags(view: Buffer, at: int, version: int, request: FetchRequest) -> None:
    raw = view
    varint.skip_tagged_fields(raw, at)
    count, at = varint.read_uvarint(raw, at)
    for _ in range(count):
        tag, at = varint.read_uvarint(raw, at)
        size, at = varint.read_uvarint(raw, at)
        if tag == 0 and size >= 1 and raw[at] != 0:
            request.cluster_id, _ = primitives.read_compact_string(view[: at + size], at)
        elif tag == 1 and version >= _REPLICA_STATE_FROM and size >= 12:
            request.replica_id, request.replica_epoch = _REPLICA_STATE.unpack_from(view, at)
        at += size


def _decode_legacy(version: int, buf: Buffer, at: int) -> FetchRequest:
    replica_id, max_wait_ms, min_bytes, max_bytes, isolation_level = _HEAD_REPLICA.unpack_from(buf, at)
    request = FetchRequest(max_wait_ms, min_bytes, max_bytes, isolation_level, replica_id)
    at += 17
    if version >= _SESSION_FROM:
        request.session_id, request.session_epoch = _I32_PAIR.unpack_from(buf, at)
        at += 8
    remaining = PARTITIONS_MAX
    topic_count, at = primitives.read_legacy_count(buf, at, 6)
    for _ in range(topic_count):
        name, at = primitives.read_legacy_string(buf, at)
        count, at = primitives.read_legacy_count(buf, at, 16)
        remaining -= count + 1
        if remaining < 0:
            raise DecodeError(f"more than {PARTITIONS_MAX} partitions")
        partitions: list[FetchPartition] = []
        for _ in range(count):
            if version >= _LEADER_EPOCH_FROM:
                partition = _read_partition(buf, at, flexible=False)
                at += 28
            elif version >= 5:
                index, offset, log_start, max_bytes = _PARTITION_V5.unpack_from(buf, at)
                at += 24
                partition = FetchPartition(index, offset, max_bytes, -1, -1, log_start)
            else:
                index, offset, max_bytes = _PARTITION_V4.unpack_from(buf, at)
                at += 16
                partition = FetchPartition(index, offset, max_bytes)
            partitions.append(partition)
        request.topics.append((name, None, partitions))
    if version >= _SESSION_FROM:
        topic_count, at = primitives.read_legacy_count(buf, at, 6)
        for _ in range(topic_count):
            name, at = primitives.read_legacy_string(buf, at)
            count, at = primitives.read_legacy_count(buf, at, 4)
            remaining -= count + 1
            if remaining < 0:
                raise DecodeError(f"more than {PARTITIONS_MAX} partitions")
            request.forgotten.append((name, None, list(struct.unpack_from(f">{count}i", buf, at))))
            at += 4 * count
    if version >= _RACK_FROM:
        request.rack_id, at = primitives.read_legacy_string(buf, at)
    return request


def encode_fetch_response(version: int, response: FetchResponse) -> tuple[list[object], int]:
    """Encode the response body, and return its chunks and their total size in bytes.

    Each chunk is either encoded bytes or an unchanged element of a partition's `records`.
    """
    if version >= _FLEXIBLE_FROM:
        return _encode_flexible(version, response)
    return _encode_legacy(version, response)


def _encode_flexible(version: int, response: FetchResponse) -> tuple[list[object], int]:
    chunks: list[object] = []
    passthrough_bytes = 0
    encoded_bytes = 0
    out = bytearray()
    _write_head(out, response, version)
    varint.write_uvarint(out, len(response.topics) + 1)
    for name, topic_id, partitions in response.topics:
        if version >= _TOPIC_ID_FROM:
            out += (topic_id or ZERO_UUID).int.to_bytes(16)  # `UUID.bytes` is interpreted
        else:
            encoded = (name or "").encode()
            varint.write_uvarint(out, len(encoded) + 1)
            out += encoded
        count = len(partitions)
        varint.write_uvarint(out, count + 1)
        number = 0
        while (number := _write_empty(out, partitions, number, version)) < count:
            part = partitions[number]
            number += 1
            _write_offsets(out, part, version)
            aborted = part.aborted
            if aborted is None:
                out.append(0)
            else:
                varint.write_uvarint(out, len(aborted) + 1)
                for producer_id, first_offset in aborted:
                    out += _ABORTED.pack(producer_id, first_offset)
                    out.append(0)
            buffers.append_i32(out, part.preferred_read_replica)
            size = part.records_bytes
            varint.write_uvarint(out, size + 1)
            if type(part.records) is bytes:
                out += part.records
            elif size:
                chunks.append(bytes(out))
                encoded_bytes += len(out)
                chunks.extend(part.records)
                passthrough_bytes += size
                out = bytearray()
            if part.error_code == 0 and part.diverging_epoch is None:
                out.append(0)
            else:
                _write_partition_tags(out, part)
        out.append(0)
    if response.nodes and version >= _NODE_ENDPOINTS_FROM:
        body = node_endpoints(response.nodes)
        out += b"\1\0"
        varint.write_uvarint(out, len(body))
        out += body
    else:
        out.append(0)
    chunks.append(bytes(out))
    return chunks, passthrough_bytes + encoded_bytes + len(out)


def _write_head(out: bytearray, response: FetchResponse, version: int) -> None:
    buffers.append_i32(out, response.throttle_ms)
    if version >= _SESSION_FROM:
        buffers.append_i16(out, response.error_code)
        buffers.append_i32(out, response.session_id)


def _write_offsets(out: bytearray, part: FetchedPartition, version: int) -> None:
    buffers.append_i32(out, part.partition)
    buffers.append_i16(out, part.error_code)
    buffers.append_i64(out, part.high_watermark)
    buffers.append_i64(out, part.last_stable_offset)
    if version >= 5:
        buffers.append_i64(out, part.log_start_offset)


def _write_empty(out: bytearray, partitions: Sequence[FetchedPartition], start: int, version: int) -> int:
    """Write the run of partitions from `start` that report only their offsets; return the index that follows it.

    These are nearly all of a response to a consumer that has caught up and uses no session.
    """
    if version < _RACK_FROM:
        return start
    end = start
    count = len(partitions)
    while end < count:
        part = partitions[end]
        if part.records_bytes or part.error_code or part.preferred_read_replica != -1:
            break
        if part.aborted or part.diverging_epoch is not None:
            break
        end += 1
    if end == start:
        return end
    flexible = version >= _FLEXIBLE_FROM
    template = _EMPTY_FLEXIBLE if flexible else _EMPTY_LEGACY
    size = len(template)
    at = len(out)
    out += template * (end - start)
    for number in range(start, end):
        part = partitions[number]
        buffers.write_i32(out, at, part.partition)
        buffers.write_i64(out, at + 6, part.high_watermark)
        buffers.write_i64(out, at + 14, part.last_stable_offset)
        buffers.write_i64(out, at + 22, part.log_start_offset)
        if part.aborted is not None:  # an empty array, not null
            if flexible:
                out[at + 30] = 1
            else:
                buffers.write_i32(out, at + 30, 0)
        at += size
    return end


def _write_partition_tags(out: bytearray, part: FetchedPartition) -> None:
    tags: list[bytes] = []
    if part.diverging_epoch is not None:
        tags.append(b"\0\x0d" + _EPOCH_END.pack(*part.diverging_epoch) + b"\0")
    if part.leader_id != -1 or part.leader_epoch != -1:
        tags.append(b"\1\x09" + _I32_PAIR.pack(part.leader_id, part.leader_epoch) + b"\0")
    if part.snapshot_id is not None:
        tags.append(b"\2\x0d" + _SNAPSHOT.pack(*part.snapshot_id) + b"\0")
    out += uvarint_bytes(len(tags))
    for tag in tags:
        out += tag


def _encode_legacy(version: int, response: FetchResponse) -> tuple[list[object], int]:
    chunks: list[object] = []
    total_bytes = 0
    out = bytearray()
    _write_head(out, response, version)
    buffers.append_i32(out, len(response.topics))
    for name, _topic_id, partitions in response.topics:
        out += legacy_string(name or "")
        count = len(partitions)
        buffers.append_i32(out, count)
        number = 0
        while (number := _write_empty(out, partitions, number, version)) < count:
            part = partitions[number]
            number += 1
            _write_offsets(out, part, version)
            if part.aborted is None:
                out += b"\xff\xff\xff\xff"
            else:
                buffers.append_i32(out, len(part.aborted))
                for producer_id, first_offset in part.aborted:
                    out += _ABORTED.pack(producer_id, first_offset)
            if version >= _RACK_FROM:
                buffers.append_i32(out, part.preferred_read_replica)
            size = part.records_bytes
            buffers.append_i32(out, size)
            if type(part.records) is bytes:
                out += part.records
            elif size:
                chunks.append(bytes(out))
                total_bytes += len(out) + size
                chunks.extend(part.records)
                out = bytearray()
    chunks.append(bytes(out))
    return chunks, total_bytes + len(out)
