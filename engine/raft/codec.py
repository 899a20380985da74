"""The wire format of Raft messages. One frame carries the messages of many groups between two nodes.

A frame is ``version u8, incarnation u64, count u32``, then `count` messages. A message is ``type u8, group
u64`` and its fields, as laid out below. An AppendRequest with data is followed by its batches, and a
ResetRequest by a length (u32) and the owner's state snapshot. `sender` and `to` come from the connection.
Numbers are big-endian; a position is ``offset i64, marks i32``, and a configuration is ``voters u16, learners
u16`` and their ids, i32 each.

`incarnation` is a random id chosen at startup. A change shows peers that the node may have lost its
non-durable state.
"""

import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple, final

# Modules, not names: their .pxd files bind the same calls to C when compiled.
import engine.raft.entries as entries
import engine.wire.buffers as buffers
from engine.base.errors import OperatingError
from engine.model.ids import NodeId
from engine.raft.entries import Mark, Position
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration
from engine.raft.messages import (
    AppendRequest,
    AppendResponse,
    CommitNotice,
    Heartbeat,
    HeartbeatResponse,
    Message,
    Rejection,
    ResetRequest,
    TimeoutNow,
    VoteRequest,
    VoteResponse,
)

VERSION = 1
MEMBERS_MAX = 1_024

Buffer = bytes | bytearray | memoryview

_FRAME = struct.Struct(">BQI")
_HEAD = struct.Struct(">BQ")
_VOTE_REQUEST = struct.Struct(">qqqiB")
_VOTE_RESPONSE = struct.Struct(">qBi")
_MARK = struct.Struct(">qiqB")
_MARK_COUNT = struct.Struct(">H")
_RESET = struct.Struct(">qqiqqi")
_REJECTION = struct.Struct(">qiqqi")
_COMMIT = struct.Struct(">qqi")
_HEARTBEAT = struct.Struct(">qqiqB")
_HEARTBEAT_RESPONSE = struct.Struct(">qqiqiqB")
_TERM = _OFFSET = struct.Struct(">q")
_TRIM = struct.Struct(">qq")
_CONFIGURATION = struct.Struct(">HH")
_LENGTH = struct.Struct(">I")

# The two messages of every batch are accessed field by field, which boxes no numbers when compiled. After the head:
#   AppendRequest   9 term, 17 prev_term, 25 prev, 37 commit, 49 log_start, 57 marks u16, 59 has_run u8; marks, run
#   its run         0 base_offset, 8 next_offset, 16 term, 24 bytes u32
#   AppendResponse  9 term, 17 matched, 29 durable, 41 flags u8; rejection
_APPEND_BYTES, _RUN_BYTES, _APPENDED_BYTES = 60, 28, 42
_U32_MASK, _U64_MASK = 2**32 - 1, 2**64 - 1
_BLANK_APPEND, _BLANK_RUN, _BLANK_APPENDED = bytes(_APPEND_BYTES), bytes(_RUN_BYTES), bytes(_APPENDED_BYTES)

_VOTE_REQUEST_TYPE, _VOTE_RESPONSE_TYPE, _APPEND_TYPE, _APPENDED_TYPE, _RESET_TYPE = 1, 2, 3, 4, 5
_HEARTBEAT_TYPE, _HEARTBEAT_RESPONSE_TYPE, _TIMEOUT_NOW_TYPE, _TRIM_TYPE, _COMMIT_TYPE = 6, 7, 8, 9, 10

_TRIM_MARK = 2
"""The kind of a trim mark; 0 is a term mark, and 1 a configuration mark."""
_PREVOTE, _TRANSFER, _GRANTED = 1, 2, 1
_RESTRICTED = {Integrity.UNVERIFIED: 4, Integrity.LEARNING: 8, Integrity.UNTRUSTED: 8}
_REJECTED, _WANTS_COMMITS, _LOST_LOG = 1, 2, 4
_QUIET, _HEARTBEAT_LOST_LOG = 1, 2
FRAME_HEADER_BYTES = _FRAME.size


class CodecError(OperatingError):
    """Malformed bytes."""


@final
class Trim(NamedTuple):
    """Sent by the driver: the leader's log start offset, below which followers may delete too."""

    term: int
    offset: int


@dataclass
class Received:
    """One message of a frame."""

    group: int
    message: Message | Trim
    payload: memoryview
    """The batches of an AppendRequest, or the owner's state snapshot of a ResetRequest."""
    log_start: int
    """The leader's log start offset, which every AppendRequest carries; otherwise 0."""


def encode_frame_header(incarnation: int, count: int) -> bytes:
    return _FRAME.pack(VERSION, incarnation, count)


def encode(group: int, message: Message | Trim, log_start: int = 0, payload_bytes: int = 0) -> bytes:
    """Encode a message without its payload.

    `payload_bytes` is the size of a ResetRequest's payload. `log_start` is sent with an AppendRequest so that
    followers can trim.
    """
    out = bytearray()
    write(out, group, message, log_start, payload_bytes)
    return bytes(out)


def write(out: bytearray, group: int, message: Message | Trim, log_start: int, payload_bytes: int) -> None:
    """Append a message without its payload to `out`; see `encode`."""
    if isinstance(message, AppendRequest):
        _write_append(out, group, message, log_start)
    elif isinstance(message, AppendResponse):
        _write_append_response(out, group, message)
    else:
        out += _encode_other(group, message, payload_bytes)


def _encode_other(
    group: int,
    message: Heartbeat
    | HeartbeatResponse
    | VoteRequest
    | VoteResponse
    | ResetRequest
    | CommitNotice
    | TimeoutNow
    | Trim,
    payload_bytes: int,
) -> bytes:
    match message:
        case Heartbeat():
            return _HEAD.pack(_HEARTBEAT_TYPE, group) + _HEARTBEAT.pack(
                message.term, *message.commit, message.round, message.quiet
            )
        case HeartbeatResponse():
            flags = (_QUIET if message.quiet else 0) | (_HEARTBEAT_LOST_LOG if message.lost_log else 0)
            return _HEAD.pack(_HEARTBEAT_RESPONSE_TYPE, group) + _HEARTBEAT_RESPONSE.pack(
                message.term, *message.matched, *message.durable, message.round, flags
            )
        case VoteRequest():
            flags = (_PREVOTE if message.prevote else 0) | (_TRANSFER if message.transfer else 0)
            return _HEAD.pack(_VOTE_REQUEST_TYPE, group) + _VOTE_REQUEST.pack(
                message.term, message.last_term, *message.last, flags
            )
        case VoteResponse():
            flags = (_GRANTED if message.granted else 0) | (2 if message.prevote else 0)
            if message.restricted is not None:
                flags |= _RESTRICTED[message.restricted]
            return _HEAD.pack(_VOTE_RESPONSE_TYPE, group) + _VOTE_RESPONSE.pack(
                message.term, flags, message.removed_by
            )
        case ResetRequest():
            return (
                _HEAD.pack(_RESET_TYPE, group)
                + _RESET.pack(message.term, *message.start, message.start_term, *message.commit)
                + encode_configuration(message.configuration)
                + _LENGTH.pack(payload_bytes)
            )
        case CommitNotice():
            return _HEAD.pack(_COMMIT_TYPE, group) + _COMMIT.pack(message.term, *message.commit)
        case TimeoutNow():
            return _HEAD.pack(_TIMEOUT_NOW_TYPE, group) + _TERM.pack(message.term)
        case Trim():
            return _HEAD.pack(_TRIM_TYPE, group) + _TRIM.pack(message.term, message.offset)


def _write_head(out: bytearray, at: int, kind: int, group: int) -> None:
    out[at] = kind
    buffers.write_u32(out, at + 1, group >> 32)
    buffers.write_u32(out, at + 5, group & _U32_MASK)


def _write_position(out: bytearray, at: int, position: Position) -> None:
    buffers.write_i64(out, at, position.offset)
    buffers.write_i32(out, at + 8, position.marks)


def _write_append(out: bytearray, group: int, request: AppendRequest, log_start: int) -> None:
    at = len(out)
    out += _BLANK_APPEND
    _write_head(out, at, _APPEND_TYPE, group)
    buffers.write_i64(out, at + 9, request.term)
    buffers.write_i64(out, at + 17, request.prev_term)
    _write_position(out, at + 25, request.prev)
    _write_position(out, at + 37, request.commit)
    buffers.write_i64(out, at + 49, log_start)
    if request.marks:
        _MARK_COUNT.pack_into(out, at + 57, len(request.marks))
        out += b"".join(map(encode_mark, request.marks))
    run = request.run
    if run is not None:
        out[at + 59] = 1
        at = len(out)
        out += _BLANK_RUN
        buffers.write_i64(out, at, run.base_offset)
        buffers.write_i64(out, at + 8, run.next_offset)
        buffers.write_i64(out, at + 16, run.term)
        buffers.write_u32(out, at + 24, run.bytes)


def _write_append_response(out: bytearray, group: int, response: AppendResponse) -> None:
    rejection = response.rejection
    flags = (0 if rejection is None else _REJECTED) | (_WANTS_COMMITS if response.wants_commits else 0)
    flags |= _LOST_LOG if response.lost_log else 0
    at = len(out)
    out += _BLANK_APPENDED
    _write_head(out, at, _APPENDED_TYPE, group)
    buffers.write_i64(out, at + 9, response.term)
    _write_position(out, at + 17, response.matched)
    _write_position(out, at + 29, response.durable)
    out[at + 41] = flags
    if rejection is not None:
        out += _REJECTION.pack(*rejection.prev, rejection.hint_term, *rejection.hint)


def encode_configuration(configuration: Configuration) -> bytes:
    voters, learners = configuration.voters, configuration.learners
    return _CONFIGURATION.pack(len(voters), len(learners)) + struct.pack(
        f">{len(voters) + len(learners)}i", *voters, *learners
    )


def encode_mark(mark: Mark) -> bytes:
    """Encode a mark, including its configuration or trim offset."""
    if mark.trim_offset:
        return _MARK.pack(mark.term, mark.ordinal, mark.offset, _TRIM_MARK) + _OFFSET.pack(mark.trim_offset)
    head = _MARK.pack(mark.term, mark.ordinal, mark.offset, mark.configuration is not None)
    return head if mark.configuration is None else head + encode_configuration(mark.configuration)


class Reader:
    """A bounds-checked cursor over a buffer. Its methods raise `CodecError`."""

    __slots__ = ("at", "view")

    def __init__(self, data: Buffer) -> None:
        self.view = memoryview(data)
        self.at = 0

    def peek(self) -> int:
        """The next byte, which stays unread."""
        if self.at >= len(self.view):
            raise CodecError("truncated message")
        return buffers.read_u8(self.view, self.at)

    def skip(self, length: int) -> int:
        """Advance by `length` bytes, and return their position."""
        at = self.at
        if len(self.view) - at < length:
            raise CodecError("truncated message")
        self.at = at + length
        return at

    def take(self, layout: struct.Struct) -> tuple[int, ...]:
        at = self.at
        try:
            fields = layout.unpack_from(self.view, at)
        except struct.error:
            raise CodecError("truncated message") from None
        self.at = at + layout.size
        return fields

    def data(self, length: int) -> memoryview:
        """The next `length` bytes, uncopied."""
        at = self.skip(length)
        return self.view[at : at + length]

    def configuration(self) -> Configuration:
        voters, learners = self.take(_CONFIGURATION)
        if voters + learners > MEMBERS_MAX:
            raise CodecError(f"{voters + learners} members in one group, at most {MEMBERS_MAX} are allowed")
        nodes = self.take(struct.Struct(f">{voters + learners}i"))
        first, second = nodes[:voters], nodes[voters:]
        if (
            list(first) != sorted(set(first))
            or list(second) != sorted(set(second))
            or set(first) & set(second)
        ):
            raise CodecError("members are not sorted or not unique")
        return Configuration(
            voters=tuple(NodeId(node) for node in first), learners=tuple(NodeId(node) for node in second)
        )

    def mark(self) -> Mark:
        term, ordinal, offset, kind = self.take(_MARK)
        if min(ordinal, offset) < 0:
            raise CodecError("negative offset or ordinal of a mark")
        if kind == _TRIM_MARK:
            return Mark(term, ordinal, offset, trim_offset=self.take(_OFFSET)[0])
        return Mark(term, ordinal, offset, self.configuration() if kind else None)


def decode(data: memoryview, sender: NodeId, to: NodeId) -> tuple[int, list[Received]]:
    """Return the sender's incarnation and its messages. Raises `CodecError`."""
    reader = Reader(data)
    version, incarnation, count = reader.take(_FRAME)
    if version != VERSION:
        raise CodecError(f"frame version {version}, this release reads {VERSION}")
    messages = []
    for _ in range(count):
        kind = reader.peek()
        if kind == _APPEND_TYPE:
            messages.append(_append_request(reader, sender, to))
        elif kind == _APPENDED_TYPE:
            messages.append(_append_response(reader, sender, to))
        else:
            messages.append(_other_message(reader, sender, to))
    return incarnation, messages


_NOTHING = memoryview(b"")


def _other_message(reader: Reader, sender: NodeId, to: NodeId) -> Received:
    kind, group = reader.take(_HEAD)
    decoder = _DECODERS.get(kind)
    if decoder is None:
        raise CodecError(f"unknown message type {kind}")
    message = decoder(reader, sender, to)
    payload = reader.data(reader.take(_LENGTH)[0]) if kind == _RESET_TYPE else _NOTHING
    return Received(group, message, payload, 0)


def _append_request(reader: Reader, sender: NodeId, to: NodeId) -> Received:
    request = AppendRequest.__new__(AppendRequest)  # as in `entries.new_position`
    request.sender, request.to = sender, to
    fields = buffers.span(reader.view, reader.skip(_APPEND_BYTES), _APPEND_BYTES)
    group = buffers.span_i64(fields, 1) & _U64_MASK
    request.term = buffers.span_i64(fields, 9)
    request.prev_term = buffers.span_i64(fields, 17)
    request.prev = _position(buffers.span_i64(fields, 25), buffers.span_i32(fields, 33))
    request.commit = _position(buffers.span_i64(fields, 37), buffers.span_i32(fields, 45))
    log_start = buffers.span_i64(fields, 49)
    mark_count = buffers.span_i16(fields, 57) & 0xFFFF
    has_run = fields[59] != 0
    request.marks = tuple([reader.mark() for _ in range(mark_count)]) if mark_count else ()
    request.run = None
    payload = _NOTHING
    if has_run:
        fields = buffers.span(reader.view, reader.skip(_RUN_BYTES), _RUN_BYTES)
        size = buffers.span_i32(fields, 24) & _U32_MASK
        request.run = entries.new_run(
            buffers.span_i64(fields, 0), buffers.span_i64(fields, 8), buffers.span_i64(fields, 16), size
        )
        payload = reader.data(size)
    return Received(group, request, payload, log_start)


def _position(offset: int, marks: int) -> Position:
    if offset < 0 or marks < 0:
        raise CodecError("negative position")
    return entries.new_position(offset, marks)


def _vote_request(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, last_term, offset, marks, flags = reader.take(_VOTE_REQUEST)
    return VoteRequest(
        sender=sender,
        to=to,
        term=term,
        last_term=last_term,
        last=_position(offset, marks),
        prevote=bool(flags & _PREVOTE),
        transfer=bool(flags & _TRANSFER),
    )


def _vote_response(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, flags, removed_by = reader.take(_VOTE_RESPONSE)
    return VoteResponse(
        sender=sender,
        to=to,
        term=term,
        granted=bool(flags & _GRANTED),
        prevote=bool(flags & 2),
        removed_by=removed_by,
        restricted=next((trust for trust, bit in _RESTRICTED.items() if flags & bit), None),
    )


def _append_response(reader: Reader, sender: NodeId, to: NodeId) -> Received:
    response = AppendResponse.__new__(AppendResponse)  # as in `entries.new_position`
    response.sender, response.to = sender, to
    fields = buffers.span(reader.view, reader.skip(_APPENDED_BYTES), _APPENDED_BYTES)
    group = buffers.span_i64(fields, 1) & _U64_MASK
    response.term = buffers.span_i64(fields, 9)
    response.matched = _position(buffers.span_i64(fields, 17), buffers.span_i32(fields, 25))
    response.durable = _position(buffers.span_i64(fields, 29), buffers.span_i32(fields, 37))
    flags = fields[41]
    response.wants_commits = flags & _WANTS_COMMITS != 0
    response.lost_log = flags & _LOST_LOG != 0
    response.rejection = None
    if flags & _REJECTED:
        prev, prev_marks, hint_term, hint, hint_marks = reader.take(_REJECTION)
        response.rejection = Rejection(_position(prev, prev_marks), hint_term, _position(hint, hint_marks))
    return Received(group, response, _NOTHING, 0)


def _reset_request(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, start, start_marks, start_term, commit, commit_marks = reader.take(_RESET)
    return ResetRequest(
        sender=sender,
        to=to,
        term=term,
        start=_position(start, start_marks),
        start_term=start_term,
        configuration=reader.configuration(),
        commit=_position(commit, commit_marks),
    )


def _commit_notice(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, offset, marks = reader.take(_COMMIT)
    return CommitNotice(sender=sender, to=to, term=term, commit=_position(offset, marks))


def _heartbeat(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, offset, marks, number, quiet = reader.take(_HEARTBEAT)
    return Heartbeat(
        sender=sender, to=to, term=term, commit=_position(offset, marks), round=number, quiet=bool(quiet)
    )


def _heartbeat_response(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    term, matched, matched_marks, durable, durable_marks, number, flags = reader.take(_HEARTBEAT_RESPONSE)
    return HeartbeatResponse(
        sender=sender,
        to=to,
        term=term,
        matched=_position(matched, matched_marks),
        durable=_position(durable, durable_marks),
        round=number,
        quiet=bool(flags & _QUIET),
        lost_log=bool(flags & _HEARTBEAT_LOST_LOG),
    )


def _timeout_now(reader: Reader, sender: NodeId, to: NodeId) -> Message:
    return TimeoutNow(sender=sender, to=to, term=reader.take(_TERM)[0])


def _trim(reader: Reader, sender: NodeId, to: NodeId) -> Trim:
    term, offset = reader.take(_TRIM)
    return Trim(term, offset)


_DECODERS = {
    _VOTE_REQUEST_TYPE: _vote_request,
    _VOTE_RESPONSE_TYPE: _vote_response,
    _RESET_TYPE: _reset_request,
    _COMMIT_TYPE: _commit_notice,
    _HEARTBEAT_TYPE: _heartbeat,
    _HEARTBEAT_RESPONSE_TYPE: _heartbeat_response,
    _TIMEOUT_NOW_TYPE: _timeout_now,
    _TRIM_TYPE: _trim,
}


def frame(incarnation: int, messages: Sequence[Sequence[Buffer]]) -> list[Buffer]:
    """Return the buffers of a frame, given each message's encoding and payload."""
    parts: list[Buffer] = [encode_frame_header(incarnation, len(messages))]
    for message in messages:
        parts.extend(message)
    return parts
