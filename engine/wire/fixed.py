"""Writers of fixed-width big-endian integers.

Compiled modules use the inline C versions in `buffers.pxd`. A short buffer raises `struct.error` when
interpreted, and `IndexError` when compiled.
"""

import struct

_I32 = struct.Struct(">i")
_I64 = struct.Struct(">q")


def write_i32(buf: bytearray | memoryview, at: int, value: int) -> None:
    _I32.pack_into(buf, at, value)


def write_i64(buf: bytearray | memoryview, at: int, value: int) -> None:
    _I64.pack_into(buf, at, value)
