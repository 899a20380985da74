"""Readers and writers of numbers and text for untyped buffers, for codecs that access only a few fields.

`fixed` needs a typed memoryview, which costs a compiled module as much to create as dozens of these calls.
Compiled modules use the inline C versions in `buffers.pxd`. Positions must not be negative. Truncated input
raises `struct.error` or `IndexError` when interpreted, and `IndexError` when compiled.
"""

import struct

from engine.wire import fixed
from engine.wire.varint import Buffer

_I16 = struct.Struct(">h")
_I32 = struct.Struct(">i")
_U32 = struct.Struct(">I")
_I64 = struct.Struct(">q")
_I32_PAIR = struct.Struct(">ii")

write_i32 = fixed.write_i32
write_i64 = fixed.write_i64


def read_i16(buf: Buffer, at: int) -> int:
    value: int = _I16.unpack_from(buf, at)[0]
    return value


def read_i32(buf: Buffer, at: int) -> int:
    value: int = _I32.unpack_from(buf, at)[0]
    return value


def read_i64(buf: Buffer, at: int) -> int:
    value: int = _I64.unpack_from(buf, at)[0]
    return value


def read_u8(buf: Buffer, at: int) -> int:
    return buf[at]


def span(buf: Buffer, at: int, count: int) -> Buffer:
    """Return `count` bytes at `at`, to read several fields with one bounds check and one buffer export.

    When compiled, this is a ``const unsigned char *``, valid until Python code runs. Indexing it and the `span_`
    readers are unchecked, so use only constant positions.
    """
    if not 0 <= at <= at + count <= len(buf):
        raise IndexError("the buffer ends early")
    return buf[at : at + count]


span_i16 = read_i16
span_i32 = read_i32
span_i64 = read_i64


def write_u32(buf: bytearray | memoryview, at: int, value: int) -> None:
    _U32.pack_into(buf, at, value)


def write_bytes(buf: bytearray | memoryview, at: int, data: Buffer) -> int:
    """Copy `data` into `buf` at `at`, and return the position after it. Raises `IndexError` if it does not fit."""
    end = at + len(data)
    if at < 0 or end > len(buf):
        raise IndexError("the buffer ends early")
    memoryview(buf)[at:end] = data
    return end


def read_text(buf: Buffer, at: int, end: int) -> str:
    """Decode ``buf[at:end]`` as UTF-8. The caller checks the bounds. Raises `UnicodeDecodeError`."""
    return str(buf[at:end], "utf-8")


def copy(buf: Buffer, at: int, end: int) -> bytearray:
    """Copy ``buf[at:end]``. The caller checks the bounds."""
    return bytearray(buf[at:end])


def append_i16(out: bytearray, value: int) -> None:
    out += _I16.pack(value)


def append_i32(out: bytearray, value: int) -> None:
    out += _I32.pack(value)


def append_i64(out: bytearray, value: int) -> None:
    out += _I64.pack(value)


def i32_pair(first: int, second: int) -> bytes:
    return _I32_PAIR.pack(first, second)
