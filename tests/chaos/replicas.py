"""A comparison of stopped brokers' log files, which checks that all replicas of a partition hold the same batches."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from engine.storage.layout import parse_numbered
from engine.wire.batch_header import BatchHeader, crc_matches, iter_headers
from engine.wire.records import ABORT, Record, iter_records, read_marker

Batch = tuple[int, int, int, int]
"""(base offset, last offset, leader epoch, checksum)."""


def _read(directory: Path) -> Iterator[tuple[BatchHeader, memoryview]]:
    segments = sorted(
        (base, path) for path in directory.iterdir() if (base := parse_numbered(path.name, "log")) is not None
    )
    for _, path in segments:
        data = memoryview(path.read_bytes())
        for at, header in iter_headers(data):
            if not crc_matches(data, at, header):
                raise ValueError(f"{path} at {at}: wrong checksum")
            yield header, data[at : at + header.total_bytes]


def batches(directory: Path) -> Iterator[Batch]:
    """Yield every batch of a log directory in order. Raises ValueError on a CRC mismatch."""
    for header, _ in _read(directory):
        yield header.base_offset, header.last_offset, header.leader_epoch, header.crc


def _latest_records(directory: Path, end: int) -> tuple[dict[bytes | None, Record], set[bytes | None]]:
    """Return each key's last committed record unless it is a tombstone, and the keys that change from `end` on."""
    latest: dict[bytes | None, Record] = {}
    changing: set[bytes | None] = set()
    markers: dict[int, tuple[int, int]] = {}
    for header, batch in reversed(list(_read(directory))):
        if header.is_control:
            if header.record_count:
                markers[header.producer_id] = read_marker(batch)[0], header.base_offset
            continue
        outcome, decided_at = None, header.base_offset
        if header.is_transactional:
            outcome, decided_at = markers.get(header.producer_id, (None, end))
        for record in reversed(list(iter_records(batch))):
            if decided_at >= end:
                changing.add(record.key)
            elif outcome != ABORT:
                latest.setdefault(record.key, record)
    return {key: record for key, record in latest.items() if record.value is not None}, changing


def key_differences(data_directories: Sequence[Path], topic: str, ends: dict[int, int]) -> Iterator[str]:
    """As `differences`, but by key, because each replica of a compacted topic removes different records."""
    for partition, end in ends.items():
        try:
            logs = [_latest_records(_log_of(each, topic, partition), end) for each in data_directories]
        except ValueError as error:
            yield str(error)
            continue
        (first, *others), changing = zip(*logs, strict=True)
        for number, other in enumerate(others, 1):
            for key in sorted((first.keys() | other.keys()).difference(*changing), key=repr):
                if first.get(key) != other.get(key):
                    yield f"partition {partition}: broker 0 has {first.get(key)}, broker {number} has {other.get(key)}"


def all_differences(
    data_directories: Sequence[Path], ends: Mapping[str, dict[int, int]], compacted: Collection[str]
) -> Iterator[str]:
    """Compare the replicas of every topic in `ends`."""
    for topic, topic_ends in ends.items():
        compare = key_differences if topic in compacted else differences
        yield from (f"{topic}: {each}" for each in compare(data_directories, topic, topic_ends))


def _log_of(data_directory: Path, topic: str, partition: int) -> Path:
    (log,) = (data_directory / "kafka" / topic).glob(f"{partition}_*")
    return log


def differences(data_directories: Sequence[Path], topic: str, ends: dict[int, int]) -> Iterator[str]:
    """Yield a description of each difference between the replicas below the partition's committed end offset."""
    for partition, end in ends.items():
        by_broker = {}
        for number, directory in enumerate(data_directories):
            log = _log_of(directory, topic, partition)
            try:
                by_broker[number] = [batch for batch in batches(log) if batch[0] < end]
            except ValueError as error:
                yield str(error)
        for number, replica_batches in by_broker.items():
            if not replica_batches and end:
                yield f"broker {number} holds nothing of partition {partition}"
            elif replica_batches and replica_batches[-1][1] != end - 1:
                yield f"broker {number}: partition {partition} ends at {replica_batches[-1][1] + 1} of {end}"
        for number, replica_batches in by_broker.items():
            first = by_broker[min(by_broker)]
            if replica_batches != first:
                at = next(
                    (
                        at
                        for at, pair in enumerate(zip(first, replica_batches, strict=False))
                        if pair[0] != pair[1]
                    ),
                    -1,
                )
                expected = first[at] if at >= 0 else f"{len(first)} batches"
                other = replica_batches[at] if at >= 0 else f"{len(replica_batches)} batches"
                yield f"partition {partition}: broker {min(by_broker)} has {expected}, broker {number} has {other}"
