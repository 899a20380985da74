"""Reads a replica as a read_committed consumer does, and compares the result with the model."""

from collections.abc import Collection, Sequence

from engine.partition.partition import READ_UNCOMMITTED, Partition
from engine.wire.batch_header import iter_headers
from tests.simulation.cluster.cleanup import Cleanup
from tests.simulation.cluster.model import Entry, KeyValue, Violation, committed_records, open_transactions
from tests.support.clients.read_committed import read_committed, read_now, readable


def consume(partition: Partition, max_bytes: int) -> tuple[dict[int, KeyValue], int]:
    """Return the records by offset, and the consumer's final position, which only returned batches advance."""
    records: dict[int, KeyValue] = {}
    position = partition.log_start_offset
    while (read := read_committed(partition, position, max_bytes)) is not None and read.bytes:
        data = read.read()
        transactions = partition.aborted_transactions(position, read.next_offset)
        aborted = [(transaction.first_offset, transaction.producer_id) for transaction in transactions]
        records |= {record.offset: (record.key, record.value) for record in readable(data, position, aborted)}
        next_position = max(header.next_offset for _, header in iter_headers(data))
        if next_position <= position:
            break
        position = next_position
    return records, position


def check_readable(name: str, leader: Partition, entry: Entry) -> None:
    """A leader lists and serves an entry as soon as it acknowledges it."""
    if leader.high_watermark < entry.next_offset:
        raise Violation(f"not listed: {name} acknowledges {entry}, but ends at {leader.high_watermark}")
    if entry.offset < max(leader.log_start_offset, leader.log.cleaned_offset):
        return
    read = read_now(leader, entry.offset, 1, READ_UNCOMMITTED)
    headers = () if read is None else iter_headers(read.read())
    if (entry.offset, entry.next_offset) not in ((each.base_offset, each.next_offset) for _, each in headers):
        raise Violation(f"not readable: {name} acknowledges {entry}, but does not serve it")


def check_served(name: str, records: dict[int, KeyValue], log: Sequence[Entry]) -> None:
    """Every record that a replica serves is committed, at that offset."""
    expected = dict(committed_records(log))
    for offset, record in records.items():
        if expected.get(offset) != record:
            raise Violation(f"uncommitted: {name} serves {record} at {offset}, not {expected.get(offset)}")


def check_complete(
    name: str,
    partition: Partition,
    log: Sequence[Entry],
    max_bytes: int,
    *,
    cleanup: Cleanup,
    lossy: bool,
    lost_keys: Collection[bytes] = (),
) -> None:
    """A replica that is up to date serves the model's state, and its consumer reaches the end.

    `lossy`: the log may have lost the first records of open transactions. `lost_keys` had later records that
    were lost, for which compaction may already have removed earlier ones, so an even earlier value may be left.
    """
    records, position = consume(partition, max_bytes)
    check_served(name, records, log)
    start = partition.log_start_offset
    end = max(min(open_transactions(log).values(), default=partition.high_watermark), start)
    if lossy:
        end = max(end, partition.last_stable_offset)
    if partition.last_stable_offset != end:
        raise Violation(f"stable offset: {name} has {partition.last_stable_offset}, not {end}")
    survivors, compacted = cleanup.survivors(log, end), cleanup.compaction.offset(log)
    latest: dict[bytes, int] = {}
    for offset, (key, value) in committed_records(log):
        if not start <= offset < end:
            continue
        latest.setdefault(key, offset)
        if offset not in records and offset in survivors and (offset >= compacted or key not in lost_keys):
            raise Violation(f"missing record: {name} does not serve {key} at {offset}")
        if offset in records and value is not None and latest[key] not in records and key not in lost_keys:
            raise Violation(f"deleted key: {name} serves {key} at {offset}, deleted at {latest[key]}")
    if position < end:
        raise Violation(f"end not reached: a consumer of {name} stays at {position}, the end is {end}")
