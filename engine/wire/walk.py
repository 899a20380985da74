"""Scans uncompressed records without creating objects, for validation and timestamp searches.

Compiled modules use the C version in `walk.pxd`, which is about a hundred times faster; a test checks that
both agree. See `records` for the record layout.
"""

import engine.wire.varint as varint
from engine.wire.errors import DecodeError
from engine.wire.varint import Buffer

DENSE = 1
"""Flag: require offset deltas 0, 1, 2 …, as producers send them. Without it they need only increase, as after
compaction.
"""
KEYS = 2
"""Flag: stop at a record without a key."""
TIMES = 4
"""Flag: stop at a record whose timestamp is at least `since`."""

# Result statuses of `walk`.
DONE = 0
NO_KEY = 1
TIMESTAMP_FOUND = 2
BAD_RECORD = -1
BAD_OFFSET = -2

NO_TIMESTAMP = -1
LONG_MAX = 2**63 - 1

WalkResult = tuple[int, int, int, int, int, int]


def walk(
    buf: Buffer, at: int, index: int, offset: int, count: int, flags: int, base_timestamp: int, since: int
) -> WalkResult:
    """Scan records from byte `at` until `count` have been passed in total, or a stop condition is met.

    `index` is the number of records before `at`, and `offset` the last one's offset delta (-1 if none).
    Returns (status, position, index, offset delta, oldest timestamp, newest timestamp). The timestamps are those
    of the records that this call passed, or (`LONG_MAX`, -1) if none has one.

    NO_KEY and TIMESTAMP_FOUND are the stops requested by `flags`. They return the record's index and offset delta
    and the position after it, so the scan can resume with `index + 1`. BAD_RECORD means that the record at `index`
    has inconsistent lengths or a timestamp beyond 64 bits, and BAD_OFFSET that its offset delta is wrong.
    """
    size = len(buf)
    read = varint.read_varint
    oldest, newest = LONG_MAX, NO_TIMESTAMP
    while index < count:
        try:
            length, at = read(buf, at)
            end = at + length
            if length < 0 or end > size:
                return BAD_RECORD, at, index, offset, 0, 0
            # Read one-byte varints inline, because they are common and a call would dominate the cost.
            at += 1
            byte = buf[at]
            if byte < 0x80:
                time = (byte >> 1) ^ -(byte & 1)
                at += 1
            else:
                time, at = varint.read_varlong(buf, at)
            delta, at = read(buf, at)
            if delta != offset + 1 and (flags & DENSE or delta <= offset):
                return BAD_OFFSET, at, index, delta, 0, 0
            if buf[at] == 1:
                key = -1
                at += 1
            else:
                key, at = read(buf, at)
                at += key
            value, at = read(buf, at)
            if value > 0:
                at += value
            if key < -1 or value < -1 or at >= end:
                return BAD_RECORD, at, index, offset, 0, 0
            if buf[at] == 0:
                at += 1
            else:
                at = _skip_headers(buf, at, end)
        except DecodeError, IndexError:
            return BAD_RECORD, at, index, offset, 0, 0
        time += base_timestamp
        if time > newest:
            newest = time
        if time < oldest and time != NO_TIMESTAMP:
            oldest = time
        if at != end or newest > LONG_MAX or oldest < ~LONG_MAX:
            return BAD_RECORD, at, index, offset, 0, 0
        offset = delta
        if flags & TIMES and time >= since:
            return TIMESTAMP_FOUND, at, index, offset, oldest, newest
        if key < 0 and flags & KEYS:
            return NO_KEY, at, index, offset, oldest, newest
        index += 1
    return DONE, at, index, offset, oldest, newest


def _skip_headers(buf: Buffer, at: int, end: int) -> int:
    """Return the position after a record's headers. Raises `DecodeError`."""
    count, at = varint.read_varint(buf, at)
    if count < 0:
        raise DecodeError(f"{count} record headers")
    for _ in range(count):
        key_length, at = varint.read_varint(buf, at)
        at += max(key_length, 0)
        value_length, at = varint.read_varint(buf, at)
        at += max(value_length, 0)
        if key_length < 0 or value_length < -1 or at > end:
            raise DecodeError("a record header is not as long as it says")
    return at
