"""Frames between a broker and its worker processes."""

import pytest

from engine.base.frames import LENGTHS, pack


@pytest.mark.parametrize("body", [(), (b"",), (b"a", memoryview(b""), b"b", bytearray())])
def test_a_frame_has_no_empty_buffer(body):
    frame, data = pack(1, *body), b"".join(body)
    assert all(map(len, frame))
    assert b"".join(frame) == LENGTHS.pack(1 + len(data), 1) + b"1" + data
