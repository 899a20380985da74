"""`TransportOutput` coalesces parts, because each buffer costs a TLS record and each write a system call."""

from hypothesis import given
from hypothesis import strategies as st

from engine.net.output import (
    JOIN_BYTES_MAX,
    TRANSPORT_CHUNK_BYTES,
    TRANSPORT_WRITE_BYTES_MAX,
    TransportOutput,
)
from tests.engine.net.file_slice import Slice


class Transport:
    def __init__(self):
        self.writes = []

    def write(self, data):
        self.writelines([data])

    def writelines(self, buffers):
        self.writes.append([bytes(data) for data in buffers])


def written(parts):
    transport = Transport()
    output = TransportOutput(transport)
    output.write(parts)
    while output.flush():
        pass
    assert output.empty
    assert output.queued_bytes == 0
    assert output.progress_bytes == sum(len(data) for write in transport.writes for data in write)
    return transport.writes


def test_small_parts_are_joined_and_share_a_write_with_large_ones(tmp_path):
    content = bytes(range(256)) * (TRANSPORT_CHUNK_BYTES // 256) + b"end"
    path = tmp_path / "segment"
    path.write_bytes(content)
    large = bytes(JOIN_BYTES_MAX)
    with path.open("rb") as file:
        assert written([b"a", Slice(file, 1, 2), memoryview(b"b"), bytearray(b"c")]) == [[b"a\1\2bc"]]
        assert written([b"a", large, b"b", b"c"]) == [[b"a", large, b"bc"]]
        assert written([b"a", Slice(file, 0, len(content)), b"b"]) == [[b"a", content[:-3], b"endb"]]


@given(st.lists(st.integers(0, JOIN_BYTES_MAX) | st.integers(TRANSPORT_CHUNK_BYTES - 9, 600_000), max_size=8))
def test_writes_are_bounded_and_in_order(sizes):
    parts = [bytes([number]) * size for number, size in enumerate(sizes)]
    writes = [b"".join(write) for write in written(parts)]
    assert b"".join(writes) == b"".join(parts)
    assert all(len(write) <= TRANSPORT_WRITE_BYTES_MAX for write in writes)
