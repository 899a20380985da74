"""Opens the session that reads an offset range, and searches for the last N records that a range may start at.

Subtracting N from the end offset is not enough, because markers and aborted records take up offsets, and compaction
leaves gaps. The end of each partition is therefore read, from further back each time, until there are enough records.
"""

from collections import deque
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING

from rpk.client.records.source import records_deleted
from rpk.out.errors import TransientError
from rpk.topic.bounds import Offsets, PartitionBounds, resolve_bounds, time_range
from rpk.topic.consume.session import Selection, Session

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.client.records.source import Source
    from rpk.topic.consume.session import Context
    from rpk.topic.offsets import OffsetRange

SEARCH_WAIT_MS = 10


def read_range(
    context: Context,
    source: Source,
    open_source: Callable[[ConsumerOptions], Source],
    partitions: Sequence[TopicPartition],
    offsets: OffsetRange,
    selection: Selection,
    *,
    full_scan: bool,
) -> Session:
    """Return the session that reads the range from `source`. Raises RpkError.

    open_source: returns another source for the search, because librdkafka cannot cancel a fetch that waits at the
    end of the log.
    """

    def last_records(earliest: Offsets, latest: Offsets, count: int) -> Offsets:
        options = replace(source.options, fetch_max_wait_ms=SEARCH_WAIT_MS, waiting_fetch_wait_ms=None)
        with closing(open_source(options)) as searcher:
            return _last_records(context, searcher, earliest, latest, count, selection.total_s)

    cluster = context.monitor.cluster
    bounds = resolve_bounds(
        cluster,
        partitions,
        offsets,
        read_committed=source.options.read_committed,
        last_records=last_records,
    )
    if offsets.end is None:
        available = [each.listed_end - each.start for each in bounds.values()]
        source.prepare_to_wait(lambda: selection.exceeds(available))
    times = time_range(offsets, cluster, full_scan=full_scan)
    return Session(context, source, bounds, replace(selection, times=times))


def _last_records(
    context: Context, source: Source, earliest: Offsets, latest: Offsets, count: int, timeout_s: float
) -> Offsets:
    """Return the offset of each partition's `count`th record from the end, or its oldest offset."""
    starts, missing = dict(latest), dict.fromkeys(latest, count)
    while missing and not context.cancelled():
        bounds = {}
        for key, wanted in missing.items():
            stop = starts[key]
            starts[key] = max(earliest[key], stop - wanted - (latest[key] - stop))
            if stop - earliest[key] > wanted:  # otherwise all of the rest is wanted
                bounds[key] = PartitionBounds(start=starts[key], floor=starts[key], end=stop)
        found: dict[TopicPartition, deque[int]] = {key: deque(maxlen=missing[key]) for key in bounds}
        session = Session(context._replace(decoder=None), source, bounds, Selection(total_s=timeout_s))
        for records in session:
            for record in records:
                found[record.topic(), record.partition()].append(record.offset())
        if session.progress.deleted:
            raise records_deleted(
                f"that was during the search for the last {count}", hint="run the command again"
            )
        if session.progress.timed_out:
            message = f"timed out while searching for the last {count} records"
            raise TransientError(message, hint="raise --timeout to wait longer", name="TIMED_OUT")
        starts |= {key: offsets[0] for key, offsets in found.items() if len(offsets) == missing[key]}
        missing = {
            key: missing[key] - len(offsets) for key, offsets in found.items() if len(offsets) < missing[key]
        }
    return starts
