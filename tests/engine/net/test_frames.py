"""FrameSplitter yields the same frames for any chunking, and raises only `FrameError` for a bad length."""

import struct
import tracemalloc
from unittest.mock import patch

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.net import frames
from engine.net.frames import FRAME_BYTES_MIN, FrameError, FrameSplitter

LIMIT = 1 << 16


def framed(bodies):
    return b"".join(struct.pack(">i", len(body)) + body for body in bodies)


def receive(splitter, stream, chunks, direct_from):
    """Feed `stream` as a connection does: prepend leftover bytes, and read long remainders directly into the frame."""
    out, rest, at = [], b"", 0
    sizes = iter(chunks)
    while at < len(stream):
        size = next(sizes, len(stream))
        if splitter.missing >= direct_from:
            tail = splitter.tail()
            size = min(size, len(tail), len(stream) - at)
            tail[:size] = stream[at : at + size]
            at += size
            splitter.tail_filled(size, out)
            continue
        data = rest + stream[at : at + size]
        at += size
        used = splitter.cut(memoryview(data), len(data), out)
        rest = data[used:]
    return out, rest


bodies = st.lists(st.binary(min_size=FRAME_BYTES_MIN, max_size=300), max_size=12)
chunks = st.lists(st.integers(1, 200), max_size=60)


@given(bodies, chunks, st.integers(1, 400))
def test_any_chunking_gives_the_same_frames(bodies, chunks, direct_from):
    splitter = FrameSplitter(lambda size: True, LIMIT)
    out, rest = receive(splitter, framed(bodies), chunks, direct_from)
    assert [bytes(frame) for frame in out] == bodies
    assert all(type(frame) is bytearray for frame in out)
    assert rest == b""
    assert splitter.missing == 0


@given(bodies, chunks, st.integers(1, 400))
def test_frames_are_intact_when_the_buffer_grows_incrementally(bodies, chunks, direct_from):
    with patch.object(frames, "PREALLOCATED_BYTES_MAX", 16):
        test_any_chunking_gives_the_same_frames.hypothesis.inner_test(bodies, chunks, direct_from)


def test_announcing_a_large_frame_takes_little_memory():
    limit = 100 << 20
    splitter = FrameSplitter(lambda size: True, limit)
    out = []
    splitter.cut(memoryview(struct.pack(">i", limit) + b"head"), 8, out)
    assert splitter.missing == limit - 4
    assert len(splitter.frame) == frames.PREALLOCATED_BYTES_MAX
    while splitter.missing:
        tail = splitter.tail()
        assert len(splitter.frame) <= max(2 * splitter.filled, frames.PREALLOCATED_BYTES_MAX)
        size = len(tail)
        del tail
        splitter.tail_filled(size, out)
    assert [len(frame) for frame in out] == [limit]


def test_a_frame_is_assembled_without_temporary_copies():
    stream, half = memoryview(framed([b"x" * LIMIT])), LIMIT // 2
    splitter, out = FrameSplitter(lambda size: True, LIMIT), []
    tracemalloc.start()
    try:
        splitter.cut(stream, half, out)
        splitter.cut(stream[half:], len(stream) - half, out)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert out == [stream[4:]]
    assert peak < 1.4 * LIMIT


def test_new_size_limit_applies_to_the_next_frame():
    splitter = FrameSplitter(lambda size: True, LIMIT)
    requested_sizes = []
    splitter.limit(100, 16, lambda size: requested_sizes.append(size) or True)
    splitter.cut(memoryview(struct.pack(">i", 100) + b"head"), 8, [])
    assert len(splitter.frame) == 16
    assert requested_sizes == [100]
    with pytest.raises(FrameError, match="101 bytes"):
        splitter.cut(memoryview(bytes(96) + struct.pack(">i", 101)), 100, [])


@given(st.binary(max_size=600), chunks)
def test_any_bytes_give_frames_or_a_frame_error(stream, chunks):
    splitter = FrameSplitter(lambda size: True, 128)
    try:
        out, rest = receive(splitter, stream, chunks, 32)
    except FrameError:
        return
    unfinished = b"" if splitter.frame is None else struct.pack(">i", len(splitter.frame))
    whole = framed(bytes(frame) for frame in out) + unfinished
    if splitter.frame is not None:
        whole += bytes(splitter.frame[: splitter.filled])
    assert whole + rest == stream


def test_frame_denied_memory_is_left_unconsumed():
    admitted = [True, False]
    splitter = FrameSplitter(lambda size: admitted.pop(0), LIMIT)
    data = memoryview(framed([b"a" * 10, b"b" * 10]))
    out = []
    assert splitter.cut(data, len(data), out) == 14
    assert out == [b"a" * 10]
    admitted[:] = [True]
    assert splitter.cut(data[14:], 14, out) == 14
    assert out == [b"a" * 10, b"b" * 10]


@pytest.mark.parametrize(
    ("first", "expected_text"),
    [
        (b"GET / HTTP/1.1\r\n", "HTTP"),
        (b"\x16\x03\x01\x02\x00\x01", "TLS"),
        (b"\xff\xff\xff\xff", "-1 bytes"),
        (b"\x00\x00\x00\x03abc", "3 bytes"),
        (struct.pack(">i", LIMIT + 1), f"{LIMIT + 1} bytes"),
    ],
)
def test_frame_error_identifies_the_protocol_or_length(first, expected_text):
    splitter = FrameSplitter(lambda size: True, LIMIT)
    with pytest.raises(FrameError, match=expected_text):
        splitter.cut(memoryview(first), len(first), [])
