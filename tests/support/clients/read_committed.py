"""Reads a partition as Kafka's clients do with isolation.level=read_committed."""

from engine.partition.partition import READ_COMMITTED
from engine.storage.readers import NotCached
from engine.wire.batch_header import HEADER_BYTES, iter_headers
from engine.wire.records import ABORT, iter_records, read_marker


def read_committed(partition, offset, max_bytes):
    return read_now(partition, offset, max_bytes, READ_COMMITTED)


def read_now(partition, offset, max_bytes, isolation):
    """Call `Partition.read`, and load what it misses on this thread."""
    while True:
        try:
            return partition.read(offset, max_bytes, isolation)
        except NotCached as miss:
            miss.install(miss.load())


def committed_records(partition, offset=0, max_bytes=1 << 20):
    """The records from `offset` up to the last stable offset, fetched `max_bytes` at a time."""
    records = []
    offset = max(offset, partition.log_start_offset)
    while (read := read_committed(partition, offset, max_bytes)) is not None:
        aborted = [
            (transaction.first_offset, transaction.producer_id)
            for transaction in partition.aborted_transactions(offset, read.next_offset)
        ]
        assert aborted == sorted(aborted)
        records += readable(read.read(), offset, aborted)
        assert read.next_offset > offset
        offset = read.next_offset
    return records


def readable(data, offset, aborted):
    skipped = set()
    for at, header in iter_headers(data):
        assert len(data) - at >= HEADER_BYTES
        while aborted and aborted[0][0] <= header.last_offset:
            skipped.add(aborted.pop(0)[1])
        if header.is_control:
            if header.record_count and read_marker(data[at:])[0] == ABORT:
                skipped.discard(header.producer_id)
        elif not (header.is_transactional and header.producer_id in skipped):
            yield from (record for record in iter_records(data, at) if record.offset >= offset)
