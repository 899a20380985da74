"""Encoding of Raft messages and stored group state: round trips, truncated input and arbitrary bytes."""

import contextlib
import struct
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.raft import durable_records
from engine.raft.codec import CodecError, Trim, decode, encode, frame
from engine.raft.durable_records import StoredGroup
from engine.raft.entries import ORIGIN, Mark, Position, Run
from engine.raft.membership import Configuration
from engine.raft.messages import (
    AppendRequest,
    AppendResponse,
    CommitNotice,
    Heartbeat,
    HeartbeatResponse,
    Rejection,
    ResetRequest,
    TimeoutNow,
    VoteRequest,
    VoteResponse,
)
from engine.raft.outbox import Outbox
from tests.support.properties import examples

SENDER, TO = 3, 8
COMMON = {"sender": st.just(SENDER), "to": st.just(TO), "term": st.integers(-1, 2**62)}
TERMS = st.integers(-1, 2**62)
POSITIONS = st.builds(Position, st.integers(0, 2**62), st.integers(0, 2**31 - 1))
NODES = st.lists(st.integers(0, 2**31 - 1), max_size=6, unique=True)


@st.composite
def configurations(draw):
    nodes = draw(NODES)
    cut = draw(st.integers(0, len(nodes)))
    return Configuration(voters=tuple(sorted(nodes[:cut])), learners=tuple(sorted(nodes[cut:])))


MARKS = st.builds(
    Mark,
    TERMS,
    st.integers(0, 2**31 - 1),
    st.integers(0, 2**62),
    st.one_of(st.none(), configurations()),
    st.just(0),
) | st.builds(Mark, TERMS, st.integers(0, 2**31 - 1), st.integers(0, 2**62), st.none(), st.integers(1, 2**62))
RUNS = st.builds(Run, st.integers(0, 2**62), st.integers(0, 2**62), TERMS, st.integers(0, 50))
REJECTIONS = st.builds(Rejection, POSITIONS, TERMS, POSITIONS)
FLAGS = st.booleans()
MESSAGES = st.one_of(
    st.builds(VoteRequest, **COMMON, last_term=TERMS, last=POSITIONS, prevote=FLAGS, transfer=FLAGS),
    st.builds(VoteResponse, **COMMON, granted=FLAGS, prevote=FLAGS, removed_by=st.integers(0, 2**31 - 1)),
    st.builds(
        AppendRequest,
        **COMMON,
        prev_term=TERMS,
        prev=POSITIONS,
        marks=st.lists(MARKS, max_size=3).map(tuple),
        run=st.one_of(st.none(), RUNS),
        commit=POSITIONS,
    ),
    st.builds(
        ResetRequest,
        **COMMON,
        start=POSITIONS,
        start_term=TERMS,
        configuration=configurations(),
        commit=POSITIONS,
    ),
    st.builds(
        AppendResponse,
        **COMMON,
        matched=POSITIONS,
        durable=POSITIONS,
        rejection=st.one_of(st.none(), REJECTIONS),
        wants_commits=FLAGS,
    ),
    st.builds(CommitNotice, **COMMON, commit=POSITIONS),
    st.builds(Heartbeat, **COMMON, commit=POSITIONS, round=st.integers(0, 2**62), quiet=FLAGS),
    st.builds(
        HeartbeatResponse,
        **COMMON,
        matched=POSITIONS,
        durable=POSITIONS,
        round=st.integers(0, 2**62),
        quiet=FLAGS,
    ),
    st.builds(TimeoutNow, **COMMON),
    st.builds(Trim, TERMS, st.integers(0, 2**62)),
)


def payload_of(message):
    if isinstance(message, ResetRequest):
        return bytes(range(message.start.marks % 7))
    run = getattr(message, "run", None)
    return b"" if run is None else bytes(range(run.bytes))


def as_bytes(incarnation, messages):
    return memoryview(
        b"".join(
            frame(
                incarnation,
                [
                    (encode(group, message, 0, len(payload_of(message))), payload_of(message))
                    for group, message in messages
                ],
            )
        )
    )


def read_all(data):
    incarnation, messages = decode(data, SENDER, TO)
    return incarnation, list(messages)


@given(st.integers(0, 2**64 - 1), st.lists(st.tuples(st.integers(0, 2**64 - 1), MESSAGES), max_size=4))
@settings(max_examples=examples(150))
def test_frames_round_trip(incarnation, messages):
    decoded_incarnation, decoded = read_all(as_bytes(incarnation, messages))
    assert decoded_incarnation == incarnation
    assert [(received.group, received.message) for received in decoded] == messages
    assert [bytes(received.payload) for received in decoded] == [
        payload_of(message) for _, message in messages
    ]


@given(st.lists(st.tuples(st.integers(0, 9), MESSAGES), min_size=1, max_size=3), st.data())
@settings(max_examples=examples(100))
def test_truncated_frame_raises_codec_error(messages, data):
    whole = as_bytes(1, messages)
    with pytest.raises(CodecError):
        read_all(whole[: data.draw(st.integers(0, len(whole) - 1))])


@given(st.binary(max_size=120), st.booleans())
@settings(max_examples=examples(200))
def test_any_bytes_are_messages_or_an_error(data, with_header):
    if with_header:
        data = b"\x01" + bytes(8) + b"\0\0\0\x05" + data
    with contextlib.suppress(CodecError):
        read_all(memoryview(data))


def test_the_log_start_travels_with_data():
    request = AppendRequest(
        sender=SENDER,
        to=TO,
        term=5,
        prev_term=5,
        prev=Position(9, 1),
        marks=(),
        run=None,
        commit=Position(9, 1),
    )
    _, decoded = read_all(memoryview(b"".join(frame(1, [(encode(7, request, 4),)]))))
    assert [(received.message, received.log_start) for received in decoded] == [(request, 4)]


@given(
    configurations(),
    POSITIONS,
    TERMS,
    st.lists(MARKS, max_size=5, unique_by=lambda mark: mark.ordinal),
    TERMS,
    st.one_of(st.none(), st.integers(0, 2**31 - 1)),
)
@settings(max_examples=examples(100))
def test_stored_groups_round_trip(configuration, start, start_term, marks, term, vote):
    stored = StoredGroup(
        configuration=configuration,
        start=start,
        start_term=start_term,
        marks=sorted(marks, key=lambda mark: mark.ordinal),
        term=term,
        vote=vote,
    )
    assert durable_records.load(stored.records()) == stored


@given(st.dictionaries(st.sampled_from([0, 1, 1 << 32, (1 << 32) + 1]), st.binary(max_size=40)))
@settings(max_examples=examples(100))
def test_any_records_are_a_group_or_an_error(records):
    with contextlib.suppress(CodecError):
        durable_records.load(records)


def test_load_returns_none_without_a_group_record():
    assert durable_records.load({}) is None
    assert durable_records.load({1: b"anything"}) is None


def test_append_messages_keep_their_released_layout():
    group, first, second = 2**64 - 2, Position(3, 4), Position(5, 6)
    common = {"sender": SENDER, "to": TO, "term": 2}
    request = AppendRequest(
        **common, prev_term=-1, prev=first, commit=second, marks=(Mark(8, 9, 10),), run=Run(11, 12, 13, 14)
    )
    assert encode(group, request, 7) == struct.pack(
        ">BQ qq qi qi qHB qiqB qqqI", 3, group, 2, -1, 3, 4, 5, 6, 7, 1, 1, 8, 9, 10, 0, 11, 12, 13, 14
    )
    response = AppendResponse(**common, matched=first, durable=second, wants_commits=True, lost_log=True)
    assert encode(group, response) == struct.pack(">BQ q qi qi B", 4, group, 2, 3, 4, 5, 6, 6)


@given(st.lists(st.sampled_from([0, 2, 4_096, 4_097]), max_size=6))
@settings(max_examples=examples(30))
def test_the_outbox_keeps_the_order_of_copied_and_referenced_payloads(sizes):
    network = Mock()
    outbox = Outbox(network, 1, frame_bytes_max=10_000)
    payloads = [bytes([number]) * size for number, size in enumerate(sizes)]
    for group, payload in enumerate(payloads):
        run = Run(0, 1, 1, len(payload))
        request = AppendRequest(
            sender=SENDER, to=TO, term=1, prev_term=1, prev=ORIGIN, commit=ORIGIN, marks=(), run=run
        )
        outbox.add(TO, group, request, [payload[:1], memoryview(payload)[1:]])
    outbox.flush()
    frames = [memoryview(b"".join(call.args[2])) for call in network.send_now.call_args_list]
    received = [(each.group, each.payload) for data in frames for each in read_all(data)[1]]
    assert received == list(enumerate(payloads))
