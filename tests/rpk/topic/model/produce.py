"""The model of `topic produce`: the records in the input and a command line give what the topic holds."""

import zlib
from collections import Counter
from dataclasses import replace

from tests.rpk.topic.model import formats
from tests.rpk.topic.model.consume import Disagreement, Observed
from tests.rpk.topic.model.flags import CommandLine
from tests.rpk.topic.model.logs import Record

ACKNOWLEDGEMENT = r"Produced to partition %p at offset %o with timestamp %d.\n"
_MASK = 0xFFFFFFFF


def murmur2(data: bytes) -> int:
    """The hash of Kafka's Java client."""
    factor, whole = 0x5BD1E995, len(data) & ~3
    state = 0x9747B28C ^ len(data)
    for at in range(0, whole, 4):
        word = int.from_bytes(data[at : at + 4], "little") * factor & _MASK
        state = (state * factor ^ (word ^ word >> 24) * factor) & _MASK
    if whole < len(data):
        state = (state ^ int.from_bytes(data[whole:], "little")) * factor & _MASK
    state = (state ^ state >> 13) * factor & _MASK
    return (state ^ state >> 15) & 0x7FFFFFFF


def fnv1a(data: bytes) -> int:
    """The hash of Sarama: the absolute value of a signed 32-bit FNV-1a."""
    state = 0x811C9DC5
    for byte in data:
        state = (state ^ byte) * 0x01000193 & _MASK
    return min(state, _MASK + 1 - state)


HASHES = {"java": murmur2, "librdkafka": zlib.crc32, "sarama": fnv1a}


class Load:
    """One command line, whose input holds `records` in its format. `is_cut` means without the final delimiter."""

    def __init__(self, argv: list[str], records: list[Record], partitions: int, *, is_cut=False) -> None:
        self._line = line = CommandLine(argv)
        self._partitions = partitions
        self._status = int(is_cut and line.is_set("--strict"))
        # After a failure outside a transaction, any part may be stored.
        assert not self._status or line.get("--transactional-id") or line.is_set("--dry-run")
        self._records = [] if self._status or line.is_set("--dry-run") else list(map(self._stored, records))

    def _stored(self, record: Record) -> Record:
        """Return the record as it must be stored. A partition or timestamp of None allows any."""
        line, layout = self._line, self._line.get("--format", "value")
        partition = record.partition if line.is_set("--keep-partitions") or "%p" in layout else None
        if layout not in formats.JSON_FORMATS:
            record = Record(
                key=record.key or b"" if "%k" in layout else None,
                value=record.value or b"",
                timestamp=record.timestamp if "%d" in layout else None,
                headers=tuple((name, value or b"") for name, value in record.headers if "%h" in layout),
            )
        if record.key is None and line.get("--key") is not None:
            record = replace(record, key=line.get("--key").encode())
        if record.value == b"" and line.is_set("--tombstone"):
            record = replace(record, value=None)
        added = [
            (name, value.encode()) for name, _, value in (h.partition(":") for h in line.every("--header"))
        ]
        client = line.get("--partitioner", "java")
        if line.get("--partition", "-1") != "-1":
            partition = int(line.get("--partition"))
        elif partition is None and record.key is not None and (record.key or client != "librdkafka"):
            partition = HASHES[client](record.key) % self._partitions
        return replace(record, headers=(*added, *record.headers), partition=partition)

    def check(self, observed: Observed, stored: list[list[Record]]) -> None:
        """Compare with the committed records of each partition. Raises `Disagreement`."""
        if observed.status != self._status:
            raise Disagreement(f"the status is {observed.status}, expected {self._status}")
        states = {(0,) * len(stored)}
        for number, record in enumerate(self._records, 1):
            earlier = min(states)
            states = {
                (*counts[:index], count + 1, *counts[index + 1 :])
                for counts in states
                for index, count in enumerate(counts)
                if count < len(stored[index]) and _is_stored_as(record, stored[index][count])
            }
            if not states:
                found = [each for log, count in zip(stored, earlier, strict=True) for each in log[count:][:1]]
                raise Disagreement(f"record {number} must be stored as {record}\nthe next ones are {found}")
        if (count := sum(map(len, stored))) != len(self._records):
            raise Disagreement(f"{count} records are stored, expected {len(self._records)}")
        if self._status or self._line.is_set("--dry-run"):
            return
        layout = self._line.get("--output-format", ACKNOWLEDGEMENT)
        expected = b"".join(formats.render(layout, record) for log in stored for record in log)
        if Counter(observed.stdout.splitlines()) != Counter(expected.splitlines()):
            raise Disagreement(f"the output is {observed.stdout!r}\nexpected, in any order, {expected!r}")


def _is_stored_as(expected: Record, stored: Record) -> bool:
    return (
        (expected.key, expected.value, expected.headers) == (stored.key, stored.value, stored.headers)
        and expected.partition in (None, stored.partition)
        and expected.timestamp in (None, stored.timestamp)
    )
