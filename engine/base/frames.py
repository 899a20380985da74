"""Framing of messages between a broker and its worker processes, over a socket pair.

u32 length of head and body | u32 length of head | head (JSON) | body
"""

import json
import os
import struct
import sys
from collections.abc import Sequence
from typing import Any

Buffer = bytes | bytearray | memoryview

LENGTHS = struct.Struct("<II")
"""Length of head and body together, and length of the head."""


def pack(head: object, *body: Buffer) -> list[Buffer]:
    """Encode one frame as a list of buffers.

    None is empty: after a final empty buffer, asyncio's `writelines` spins on some releases from Python 3.12 on.
    """
    text = json.dumps(head, separators=(",", ":")).encode()
    return [LENGTHS.pack(len(text) + sum(map(len, body)), len(text)), text, *filter(len, body)]


class Channel:
    """The worker's blocking end of the socket pair. The process exits when the connection closes."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def receive(self) -> tuple[Any, memoryview]:
        """Return the next frame's JSON header and body."""
        size, head_size = LENGTHS.unpack(self._read(LENGTHS.size))
        frame = memoryview(self._read(size))
        return json.loads(bytes(frame[:head_size])), frame[head_size:]

    def _read(self, size: int) -> bytearray:
        data = bytearray(size)
        view = memoryview(data)
        at = 0
        while at < size:
            try:
                count = os.readv(self._descriptor, [view[at:]])
            except ConnectionError:
                count = 0
            if not count:
                sys.exit(0)
            at += count
        return data

    def send(self, head: object, bodies: Sequence[Buffer] = ()) -> None:
        data = memoryview(b"".join(pack(head, *bodies)))
        while data:
            try:
                data = data[os.write(self._descriptor, data) :]
            except ConnectionError:
                sys.exit(0)
