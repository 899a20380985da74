"""CRC-32C of a range of a buffer.

For a small range, slicing the buffer and calling the `crc32c` package cost several times as much as the
checksum. Compiled modules therefore use `checksum.pxd`, which computes it inline with the CPU's instruction. It
calls this module for large ranges, and on CPUs without the instruction.
"""

from crc32c import crc32c

from engine.wire.varint import Buffer


def of_range(buf: Buffer, at: int, end: int, seed: int) -> int:
    """Return the CRC-32C of ``buf[at:end]``, continued from `seed`: the CRC of the preceding data, or 0.

    Raises `IndexError` unless the range is inside `buf`.
    """
    if not 0 <= at <= end <= len(buf):
        raise IndexError("the buffer ends early")
    return crc32c(memoryview(buf)[at:end], seed)
