"""Seeded histories of one partition: legal but unusual writes, config changes and trims, and then a cleanup.

The outcome of a history must not depend on when a broker's background work runs:

- Timestamps are hours in the past or half an hour in the future, so a retention of one second separates them.
- Segments roll only at padding batches: each segment starts with one, and two never fit.
"""

import random
import struct
from dataclasses import dataclass, field

from crc32c import crc32c
from kafka.record.util import encode_varint

from engine.wire.compression import compress

SEGMENT_BYTES = 32_000
PADDING_BYTES = 20_000
MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
CENTURY_MS = 100 * 365 * 24 * HOUR_MS
STEPS = 24
UNTOUCHED = {"retention.ms": "-1", "min.compaction.lag.ms": str(CENTURY_MS)}
"""Topic configs that keep retention and compaction from removing anything."""


@dataclass(frozen=True)
class Write:
    """A batch of (key, value, timestamp) records. `producer` numbers a transactional producer."""

    records: tuple
    codec: int = 0
    base_timestamp: int = -1
    max_timestamp: int = -1
    producer: int | None = None

    def encode(self, producer_id=-1, epoch=-1, sequence=-1):
        """Return the batch with these header fields, whether or not they describe its records."""
        body = bytearray()
        for index, (key, value, timestamp) in enumerate(self.records):
            record = bytearray(1)
            encode_varint(timestamp - self.base_timestamp, record.append)
            encode_varint(index, record.append)
            for data in (key, value):
                encode_varint(-1 if data is None else len(data), record.append)
                record += data or b""
            encode_varint(len(record) + 1, body.append)
            body += record + b"\0"
        count, attributes = len(self.records), self.codec | (0 if self.producer is None else 0x10)
        times = self.base_timestamp, self.max_timestamp
        tail = struct.pack(">hiqqqhii", attributes, count - 1, *times, producer_id, epoch, sequence, count)
        tail += compress(self.codec, body)
        return struct.pack(">qiibI", 0, len(tail) + 9, -1, 2, crc32c(tail)) + tail


@dataclass(frozen=True)
class EndTransaction:
    producer: int
    commit: bool


@dataclass(frozen=True)
class Trim:
    """DeleteRecords up to this share of the log end offset."""

    share: float


@dataclass(frozen=True)
class Configure:
    configs: dict


@dataclass
class History:
    """The steps of one seed, and the configs that then start retention or compaction."""

    seed: int
    now_ms: int
    steps: list = field(default_factory=list)
    cleanup: dict = field(default_factory=dict)
    probes: list = field(default_factory=list)
    """The timestamps to look up."""

    @property
    def topic(self):
        return f"history-{self.seed}"

    @property
    def is_fully_compacted(self):
        return self.cleanup.get("min.compaction.lag.ms") == "0"


def padding(rng, timestamp):
    """Return a batch that no codec shrinks and that starts a new segment, unless it is the log's first."""
    return Write(((b"padding", rng.randbytes(PADDING_BYTES), timestamp),), 0, timestamp, timestamp)


def history(seed, now_ms):
    rng = random.Random(seed)
    result = History(seed, now_ms, cleanup=_cleanup(rng))
    past = [now_ms - 3 * HOUR_MS - rng.randrange(20) * MINUTE_MS for _ in range(5)]
    future = [now_ms + 30 * MINUTE_MS + rng.randrange(10) * MINUTE_MS for _ in range(3)]
    result.probes = sorted({0, *(time + shift for time in (*past, *future) for shift in (0, 1))})
    # Like a client library, most histories keep to one way of filling in the header.
    styles = rng.choice((["right"], ["missing"], ["right", "missing", "last", "high", "zero"]))
    pools = rng.choice(([past], [past] * 8 + [future], [past, future, past + future, [-1], [*past, -1]]))
    result.steps.append(padding(rng, -1))
    while len(result.steps) < STEPS:
        kind = rng.choices(("write", "roll", "end", "trim", "configure"), (12, 3, 3, 1, 2))[0]
        if kind == "write":
            result.steps.append(_write(rng, rng.choice(pools), rng.choice(styles)))
        elif kind == "roll":
            result.steps.append(padding(rng, rng.choice([*past, -1])))
        elif kind == "end":
            result.steps.append(EndTransaction(rng.randrange(2), rng.random() < 0.5))
        elif kind == "trim" and rng.random() < 0.3 and len(result.steps) < STEPS - 1:
            result.steps += (Trim(1.0), padding(rng, -1))  # only the bundled engine rolls at such a trim
        elif kind == "trim":
            result.steps.append(Trim(rng.random() ** 2))
        else:
            result.steps.append(Configure(_config(rng)))
    return result


def _write(rng, pool, style):
    times = [rng.choice(pool) for _ in range(rng.choices((0, 1, 2, 5), (1, 8, 8, 8))[0])]
    records = tuple(
        (rng.choice((b"a", b"b", b"c", b"d", b"e", b"", None)), rng.choice((b"", b"1", b"22", None)), time)
        for time in times
    )
    first, last, newest = (times[0], times[-1], max(times)) if times else (-1, -1, -1)
    claimed = {"right": newest, "missing": -1, "last": last, "high": newest + 45 * MINUTE_MS, "zero": 0}
    codec = rng.choice((0, 0, 0, 1, 2, 3, 4))
    bases = (first, first, first, newest, 0) if newest < 0 else (first, first, first, newest, 0, pool[0])
    return Write(
        records,
        codec,
        base_timestamp=rng.choice(bases),
        max_timestamp=claimed[style],
        producer=rng.choice((None, None, None, 0, 1)),
    )


def _config(rng):
    name, values = rng.choice(
        (
            ("message.timestamp.type", ("CreateTime", "LogAppendTime")),
            ("compression.type", ("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd")),
            ("message.timestamp.before.max.ms", (str(HOUR_MS), str(CENTURY_MS))),
            ("message.timestamp.after.max.ms", (str(10 * MINUTE_MS), str(HOUR_MS))),
            ("cleanup.policy", ("delete", "compact", "compact,delete")),
        )
    )
    return {name: rng.choice(values)}


def _cleanup(rng):
    compact = {
        "cleanup.policy": "compact,delete",
        "min.cleanable.dirty.ratio": "0",
        "min.compaction.lag.ms": "0",
    }
    # Between two multiples of the padding, where the size of recompressed batches decides nothing.
    size = rng.randrange(3) * PADDING_BYTES + PADDING_BYTES * 3 // 4
    return rng.choice(
        (
            {"cleanup.policy": "delete", "retention.ms": "1000"},
            {"cleanup.policy": "delete", "retention.ms": "1000"},
            {"cleanup.policy": "delete", "retention.bytes": str(size)},
            compact,
            compact | {"delete.retention.ms": "0"},
            compact | {"min.compaction.lag.ms": str(HOUR_MS)},
        )
    )
