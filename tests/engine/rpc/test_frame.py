"""RPC frames and handshake messages: round trips, malformed input and version negotiation."""

import contextlib
import struct
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.rpc.errors import HelloRefused, ProtocolError, Refusal
from engine.rpc.frame import (
    BODY_HEADER_BYTES,
    COALESCED_BYTES_MAX,
    FRAME_HEADER_BYTES,
    Kind,
    decode_frame,
    encode_frame,
)
from engine.rpc.hello import (
    VERSION_MAX,
    VERSION_MIN,
    Hello,
    Identity,
    decode_hello,
    decode_refusal,
    decode_welcome,
    encode_hello,
    encode_refusal,
    encode_welcome,
    negotiate,
)
from tests.support.properties import examples

A, B = UUID(int=1), UUID(int=2)


@given(
    st.sampled_from(Kind),
    st.integers(0, 2**16 - 1),
    st.integers(0, 2**64 - 1),
    st.lists(st.binary(max_size=30), max_size=4),
)
@settings(max_examples=examples(60))
def test_round_trip(kind, method, correlation, payload):
    data = b"".join(encode_frame(kind, method, correlation, payload))
    assert int.from_bytes(data[:4], "big") == len(data) - 4
    assert decode_frame(bytearray(data[4:])) == (kind, method, correlation, b"".join(payload))


@given(st.binary(max_size=60))
@settings(max_examples=examples(100))
def test_arbitrary_bytes_decode_as_a_frame_or_raise_protocol_error(data):
    with contextlib.suppress(ProtocolError):
        decode_frame(bytearray(data))


@given(st.data())
@settings(max_examples=examples(60))
def test_flipped_bit_raises_protocol_error(data):
    body = bytearray(b"".join(encode_frame(Kind.MESSAGE, 7, 9, (b"payload",)))[4:])
    bit = data.draw(st.integers(0, len(body) * 8 - 1))
    body[bit // 8] ^= 1 << bit % 8
    with pytest.raises(ProtocolError):
        decode_frame(body)


@pytest.mark.parametrize(("beyond", "count"), [(0, 1), (1, 3)])
def test_only_small_frames_are_copied_into_one_part(beyond, count):
    payload = [b"a", memoryview(b"b" * (COALESCED_BYTES_MAX - BODY_HEADER_BYTES - 1 + beyond))]
    parts = encode_frame(Kind.MESSAGE, 7, 9, payload)
    assert len(parts) == count
    data = b"".join(parts)
    assert int.from_bytes(data[:4], "big") == len(data) - 4
    assert decode_frame(bytearray(data[4:])) == (Kind.MESSAGE, 7, 9, b"".join(payload))


def test_header_size():
    assert len(encode_frame(Kind.PING, 0, 0, ())[0]) == FRAME_HEADER_BYTES


@given(fields=st.dictionaries(st.integers(0, 255), st.binary(max_size=300), max_size=5))
@settings(max_examples=examples(60))
def test_hello_and_welcome_round_trip(fields):
    """Fields with any tag are preserved, including tags from later releases."""
    hello = Hello(
        identity=Identity(node_id=3, cluster_uuid=A, host_uuid=B, fields=fields), expected_node_id=1
    )
    assert decode_hello(memoryview(encode_hello(hello))) == hello
    on_welcome = Identity(node_id=3, cluster_uuid=A, fields=fields)
    assert decode_welcome(memoryview(encode_welcome(1, hello.identity))) == (1, on_welcome)


def test_hello_and_welcome_keep_the_version_2_prefix():
    """A version 2 peer reads this prefix and ignores the tagged fields after it."""
    hello = Hello(
        identity=Identity(node_id=3, cluster_uuid=A, host_uuid=B, fields={9: b"x"}), expected_node_id=1
    )
    prefix_fields = struct.unpack_from(">HH16si16si", encode_hello(hello))
    assert prefix_fields == (VERSION_MIN, VERSION_MAX, A.bytes, 3, B.bytes, 1)
    assert struct.unpack_from(">H16si", encode_welcome(2, hello.identity)) == (2, A.bytes, 3)


@given(payload=st.binary(max_size=120))
@settings(max_examples=examples(100))
def test_arbitrary_bytes_decode_as_a_handshake_or_raise_protocol_error(payload):
    for decode in (decode_hello, decode_welcome):
        with contextlib.suppress(ProtocolError):
            decode(memoryview(payload))


def test_refusal_round_trip():
    caught = decode_refusal(memoryview(encode_refusal(HelloRefused(2, "why"))))
    assert (caught.code, str(caught)) == (2, "why")


@pytest.mark.parametrize("decode", [decode_hello, decode_welcome, decode_refusal])
def test_empty_handshake_message_raises_protocol_error(decode):
    with pytest.raises(ProtocolError):
        decode(memoryview(b""))


@pytest.mark.parametrize(
    ("hello", "code", "expected_text"),
    [
        (Hello(identity=Identity(), version_min=9, version_max=9), Refusal.VERSION, "versions 9 to 9"),
        (Hello(identity=Identity(cluster_uuid=B)), Refusal.CLUSTER, str(B)),
        (
            Hello(identity=Identity(node_id=2), expected_node_id=5),
            Refusal.WRONG_NODE,
            "expects node 5 at this address, which is node 1",
        ),
        (Hello(identity=Identity(node_id=1)), Refusal.NODE_ID_TAKEN, "same node id as this broker, 1"),
    ],
)
def test_incompatible_hello_is_rejected_with_a_reason(hello, code, expected_text):
    with pytest.raises(HelloRefused, match=expected_text) as caught:
        negotiate(hello, Identity(node_id=1, cluster_uuid=A))
    assert caught.value.code == code


@pytest.mark.parametrize(
    ("hello", "listener_identity"),
    [
        (
            Hello(identity=Identity(node_id=2, cluster_uuid=A), expected_node_id=1),
            Identity(node_id=1, cluster_uuid=A),
        ),
        (Hello(identity=Identity()), Identity(node_id=1, cluster_uuid=A)),
        (Hello(identity=Identity(node_id=2, cluster_uuid=A)), Identity()),
        (Hello(identity=Identity(), version_max=99), Identity()),
    ],
)
def test_compatible_hello_negotiates_the_highest_version(hello, listener_identity):
    assert negotiate(hello, listener_identity) == VERSION_MAX


def test_broker_without_a_node_id_is_not_taken_for_the_one_whose_address_it_has():
    with pytest.raises(HelloRefused) as caught:
        negotiate(Hello(identity=Identity(node_id=2, cluster_uuid=A), expected_node_id=1), Identity())
    assert caught.value.code == Refusal.NOT_READY
