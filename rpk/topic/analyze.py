"""`rpk topic analyze`."""

import math
import time
from collections import defaultdict
from contextlib import closing
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import connect
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.progress import Progress
from rpk.out.tables import Column, Pairs, Table
from rpk.topic.offsets import parse_offset_range
from rpk.topic.selection import matching_topics, without_repeats

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.batch_consumer import Fetched
    from rpk.config.run import Run
    from rpk.out.tables import View
    from rpk.topic.offsets import OffsetRange
    from rpk.topic.time_range import TimeRange

EXAMPLES = (
    ("rpk topic analyze orders", "show throughput over the last minute"),
    (
        "rpk topic analyze 'orders-.*' -r -t -1h:end --print-all --timeout 1m",
        "show each partition over the last hour",
    ),
)
_RATES = "batches_per_second, bytes_per_second, average_bytes_per_batch"
OUTPUT = {
    "schema_version": "integer",
    "seconds": "number, length of the time range",
    "summary": f"object: topics, partitions, {_RATES}",
    "topics": f"list of {{topic, partitions, {_RATES}}}",
    "partitions": f"list of {{topic, partition, {_RATES}}}",
}
RATE_COLUMNS = (
    Column("BATCHES-PER-SECOND", "batches_per_second"),
    Column("BYTES-PER-SECOND", "bytes_per_second"),
    Column("AVERAGE-BYTES-PER-BATCH", "average_bytes_per_batch"),
)
BatchTotals = tuple[int, int]
"""A batch count and a byte count."""


def command(
    topics: Annotated[list[str], Argument(help="Topics.")],
    regex: Annotated[bool, Option("--regex", "-r", help="Treat the names as regular expressions.")] = False,
    time_range: Annotated[
        str,
        Option("--time-range", "-t", metavar="T1:T2", help="Time range to analyze, as in consume -o @T1:T2."),
    ] = "-1m:end",
    print_all: Annotated[bool, Option("--print-all", "-a", help="Print all sections.")] = False,
    print_summary: Annotated[
        bool, Option("--print-summary", "-s", help="Print the totals of all topics.")
    ] = False,
    print_topics: Annotated[bool, Option("--print-topics", help="Print each topic.")] = False,
    print_rate: Annotated[
        bool, Option("--print-partition-batch-rate", help="Print each partition, highest batch rate first.")
    ] = False,
    print_size: Annotated[
        bool, Option("--print-partition-batch-size", help="Print each partition, smallest batches first.")
    ] = False,
    batches: Annotated[int, Option("--batches", hidden=True)] = 10,
    full_scan: Annotated[
        bool,
        Option(
            "--full-scan/--no-full-scan", help="Search to the end of the log for the records of a time range."
        ),
    ] = True,
) -> None:
    """Show the write throughput and batch sizes of topics.

    Reads every batch in the time range without decoding its records. Small batches cost clients and brokers far
    more per record than large ones; raise the producer's linger.ms and batch.size to enlarge them. Without a
    --print flag, the summary and the topics are printed.
    """
    del batches  # ignored: every batch in the range is read
    run = current()
    now_ms = int(time.time() * 1000)
    offset_range = parse_offset_range(f"@{time_range}", now_ms)
    if offset_range.end is None or offset_range.start.kind != "timestamp":
        raise UsageError(
            f"--time-range {time_range} needs both a start and an end", hint="for example -1h:end"
        )
    end_ms = offset_range.end.number if offset_range.end.kind == "timestamp" else now_ms
    seconds = max(min(end_ms, now_ms) - offset_range.start.number, 1) / 1000
    with connect(run) as client:
        selected = (
            matching_topics(client, topics, internal=False)
            if regex
            else client.named_topics(without_repeats(topics))
        )
    counted = count(
        run,
        [(topic.name, each.index) for topic in selected for each in topic.partitions],
        offset_range,
        full_scan=full_scan,
    )
    by_topic: dict[str, list[BatchTotals]] = defaultdict(list)
    for (name, _), each in counted.items():
        by_topic[name].append(each)
    summary = {"topics": len(by_topic), "partitions": len(counted), **_rates(counted.values(), seconds)}
    topic_rows = [
        {"topic": name, "partitions": len(items), **_rates(items, seconds)}
        for name, items in by_topic.items()
    ]
    rows = [
        {"topic": name, "partition": index, **_rates([each], seconds)}
        for (name, index), each in counted.items()
    ]
    views: list[View] = []
    default_sections = not (print_summary or print_topics or print_rate or print_size)
    if print_all or print_summary or default_sections:
        pairs = [(f"{name.replace('_', ' ').capitalize()}:", value) for name, value in summary.items()]
        views.append(Pairs(pairs, title="SUMMARY"))
    if print_all or print_topics or default_sections:
        head = (Column("TOPIC", "topic"), Column("PARTITIONS", "partitions"))
        views.append(Table((*head, *RATE_COLUMNS), topic_rows, title="TOPICS"))
    head = (Column("TOPIC", "topic"), Column("PARTITION", "partition"))
    if print_all or print_rate:
        ranked = sorted(rows, key=lambda row: -float(str(row["batches_per_second"])))
        views.append(Table((*head, *RATE_COLUMNS), ranked, title="PARTITION BATCH RATE"))
    if print_all or print_size:
        ranked = sorted(rows, key=lambda row: float(str(row["average_bytes_per_batch"])))
        views.append(Table((*head, *RATE_COLUMNS), ranked, title="PARTITION BATCH SIZE"))
    run.out.document(
        {"seconds": seconds, "summary": summary, "topics": topic_rows, "partitions": rows}, *views
    )


def count(
    run: Run, partitions: Sequence[TopicPartition], offset_range: OffsetRange, *, full_scan: bool
) -> dict[TopicPartition, BatchTotals]:
    """Count each partition's batches and bytes in the range. Raises TransientError if the deadline passes first."""
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.client.records.ranges import read_batches
    from rpk.client.records.raw_records import HEADER_BYTES
    from rpk.topic.bounds import resolve_bounds, time_range

    totals: dict[TopicPartition, BatchTotals] = dict.fromkeys(partitions, (0, 0))
    if not partitions:
        return totals
    deadline = Deadline(run.timeout_s() if run.has_timeout else math.inf)
    options = ConsumerOptions(fetch_max_bytes=32 << 20)
    with (
        closing(Cluster(run)) as cluster,
        closing(BatchConsumer(run, options, control_records=True)) as source,
        Progress(run.out, "batches read") as progress,
    ):
        bounds = resolve_bounds(cluster, partitions, offset_range)
        ranges = {key: range(each.floor, each.stop) for key, each in bounds.items()}
        times, seen = time_range(offset_range, cluster, full_scan=full_scan), 0
        for fetched in read_batches(source, ranges):
            deadline.check("reading the batches; try a shorter --time-range, or --full-scan=false")
            seen += len(fetched)
            progress.update(seen)
            for batch in fetched:
                if times is None or (batch.key in ranges and _selects(times, batch, ranges)):
                    batches, size = totals[batch.key]
                    totals[batch.key] = batches + 1, size + HEADER_BYTES + len(batch.body)
    return totals


def _selects(times: TimeRange, batch: Fetched, ranges: dict[TopicPartition, range]) -> bool:
    """Return whether the time from a batch's first record to its newest overlaps the range. Remove its partition
    from `ranges` if no later batch can.
    """
    header, times_ms = batch.header, times.times_ms
    # With LogAppendTime, the broker sets only the maximum, which applies to every record.
    first_ms = header.max_timestamp if header.timestamp_type else header.first_timestamp
    is_last = times.ends_at(batch.key[0], first_ms, is_append_time=bool(header.timestamp_type))
    if is_last and not header.is_control_batch:  # a marker has the broker's time, not the producer's
        ranges.pop(batch.key, None)
    return max(first_ms, times_ms.start) <= min(header.max_timestamp, times_ms.stop - 1)


def _rates(counted: Iterable[BatchTotals], seconds: float) -> dict[str, float]:
    items = list(counted)
    batches, size = sum(each[0] for each in items), sum(each[1] for each in items)
    return {
        "batches_per_second": round(batches / seconds, 3),
        "bytes_per_second": round(size / seconds, 1),
        "average_bytes_per_batch": round(size / batches, 1) if batches else 0.0,
    }
