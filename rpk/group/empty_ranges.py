"""Detection of lag without records. Transaction markers and aborted records take up offsets, but consumers do
not commit past them.
"""

from collections.abc import Mapping
from contextlib import closing

from rpk.client.deadline import Deadline
from rpk.client.kafka.model import TopicPartition
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.ranges import read_batches
from rpk.config.run import Run
from rpk.out.errors import RpkError

OFFSETS_MAX = 100_000
"""The longest range to check. A longer one is assumed to hold records, since reading it might require a
download from object storage.
"""
SECONDS_MAX = 5.0
_OPTIONS = ConsumerOptions(read_committed=True, fetch_max_partition_bytes=64 << 10)


def without_records(run: Run, ranges: Mapping[TopicPartition, range]) -> set[TopicPartition]:
    """Return the partitions whose range has no committed record. Those that cannot be read in time are omitted."""
    left = {key: offsets for key, offsets in ranges.items() if 0 < len(offsets) <= OFFSETS_MAX}
    if not left:
        return set()
    candidates, deadline = set(left), Deadline(SECONDS_MAX)
    try:
        with closing(BatchConsumer(run, _OPTIONS, control_records=False, request_s=SECONDS_MAX)) as consumer:
            for batches in read_batches(consumer, left):
                for key in {batch.key for batch in batches if batch.header.records_count}:
                    candidates.remove(key)
                    del left[key]
                if deadline.is_expired:
                    break
    except RpkError as error:  # a user who may describe a group need not be allowed to read its topics
        run.debug(f"cannot distinguish transaction markers from records: {error}")
    return candidates - left.keys()
