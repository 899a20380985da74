"""Reads a transform's log from the topic that holds the logs of all transforms. Prints nothing."""

import sys
from collections import deque
from contextlib import closing
from itertools import islice
from typing import TYPE_CHECKING, Any

from rpk.client.kafka.client import connect
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.ranges import read_batches
from rpk.client.records.raw_records import payload_fields
from rpk.config.run import Run
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.client.kafka.model import TopicPartition

TOPIC = "_redpanda.transform_logs"
LEVELS = {1: "TRACE", 5: "DEBUG", 9: "INFO", 13: "WARN", 17: "ERROR"}
TAIL_OFFSETS = 2_000
"""Number of offsets that --tail reads first. The range grows tenfold until it contains enough lines."""


def read(
    run: Run,
    name: str,
    first_ms: int | None = None,
    last_ms: int | None = None,
    *,
    follow: bool = False,
    head: int | None = None,
    tail: int | None = None,
) -> Iterator[dict[str, Any]]:
    """Yield the lines between two times: all, the first `head` or the last `tail`; with `follow`, later ones too."""
    partition = _partition(run, name)
    if partition is None:
        return
    with closing(BatchConsumer(run, ConsumerOptions(read_committed=True), control_records=False)) as source:
        start, end = _range(source, partition, first_ms, last_ms)
        key = name.encode()
        if tail:
            yield from _last_lines(source, partition, key, start, end, tail)
            start = end
        if start < end or follow:
            yield from islice(_lines(source, partition, key, start, None if follow else end), head)


def _partition(run: Run, name: str) -> TopicPartition | None:
    """Return the partition that holds this transform's log, or None if the log topic does not exist."""
    with connect(run) as client:
        try:
            (topic,) = client.named_topics([TOPIC])
        except NotFound:
            return None
        except RpkError as error:
            if error.name == "UNKNOWN_TOPIC_OR_PARTITION":
                return None
            raise
    from kafka.partitioner.default import murmur2

    return TOPIC, (murmur2(name.encode()) & 0x7FFFFFFF) % len(topic.partitions)


def _range(
    source: BatchConsumer, partition: TopicPartition, first_ms: int | None, last_ms: int | None
) -> tuple[int, int]:
    """Return the start offset and the exclusive end offset of the existing lines in the time range."""
    end = source.offsets_at([partition], LATEST)[partition]
    start = source.offsets_at([partition], EARLIEST if first_ms is None else first_ms)[partition]
    if last_ms is not None:
        until = source.offsets_at([partition], last_ms)[partition]
        end = until if until >= 0 else end
    return end if start < 0 else start, end


def _last_lines(
    source: BatchConsumer, partition: TopicPartition, key: bytes, start: int, end: int, count: int
) -> Iterable[dict[str, Any]]:
    """Return the last `count` lines before `end`, without reading the whole partition."""
    span = TAIL_OFFSETS
    while start < end:
        first = max(start, end - span)
        lines = deque(_lines(source, partition, key, first, end), maxlen=count)
        if len(lines) == count or first == start:
            return lines
        span *= 10
    return ()


def _lines(
    source: BatchConsumer, partition: TopicPartition, key: bytes, start: int, end: int | None
) -> Iterator[dict[str, Any]]:
    """Yield the lines with this key from `start` to `end`. If `end` is None, follow new lines indefinitely."""
    import json

    offsets = range(start, sys.maxsize if end is None else end)
    for batches in read_batches(source, {partition: offsets}):
        for _, _, payload in (record for batch in batches for record in batch.raw_records(offsets.stop)):
            record_key, value, _ = payload_fields(payload)
            try:
                line = json.loads(value) if value and record_key == key else None
            except ValueError:
                continue
            if isinstance(line, dict):
                yield line


def text_of(line: dict[str, Any]) -> str:
    """Return the message of a log line."""
    body = line.get("body")
    return str(body.get("stringValue", "")) if isinstance(body, dict) else ""


def time_of(line: dict[str, Any]) -> str:
    """Return the time in ISO 8601, or `-`."""
    from datetime import UTC, datetime

    try:
        moment = datetime.fromtimestamp(int(line.get("timeUnixNano", 0)) / 1e9, UTC)
    except ValueError, TypeError, OverflowError, OSError:
        return "-"
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def level_of(line: dict[str, Any]) -> str:
    """Return the name of the level, or `-`."""
    number = line.get("severityNumber")
    return LEVELS.get(number, str(number)) if isinstance(number, int) else "-"


def node_of(line: dict[str, Any]) -> str:
    """Return `node=ID`."""
    for each in line.get("attributes") or ():
        if isinstance(each, dict) and each.get("key") == "node" and isinstance(each.get("value"), dict):
            return f"node={each['value'].get('intValue', '-')}"
    return "node=-"
