"""Finds out whether an open transaction hides committed records, and which transaction that is."""

from contextlib import closing
from typing import TYPE_CHECKING

from rpk.client.kafka.open_transactions import find_open
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.batches import records
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.client.records.ranges import read_batches
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

_OPTIONS = ConsumerOptions(fetch_max_bytes=8 << 20, fetch_max_wait_ms=1)
_COMMIT_MARKER = b"\x00\x01"


def committing_producers(client: KafkaClient) -> set[int]:
    """Return the producers whose commit has succeeded, but whose markers may not be written yet."""
    try:
        found, _ = client.transactions.find(states=["PrepareCommit"])
    except RpkError:  # markers follow within moments, for which the read has already waited
        return set()
    return {each.producer_id for each in found}


def with_committed_records(
    run: Run, ranges: Mapping[TopicPartition, range], ends: Mapping[TopicPartition, int], committing: set[int]
) -> set[TopicPartition]:
    """Return the partitions whose range has a committed record. Only batch headers and markers are examined.

    ends: the high watermarks, listed after `committing`. A marker may be past the range.
    """
    found = set()
    undecided: set[tuple[TopicPartition, int]] = set()
    left = {key: range(offsets.start, ends[key]) for key, offsets in ranges.items()}
    with closing(BatchConsumer(run, _OPTIONS, control_records=True)) as consumer:
        for batches in read_batches(consumer, left):
            for key, header, body, *_ in batches:
                writer = key, header.producer_id
                if header.is_control_batch:
                    types = [(fields[2] or b"")[2:4] for fields in records(header, body)]
                    is_committed = writer in undecided and _COMMIT_MARKER in types
                    undecided.discard(writer)
                elif header.base_offset < ranges[key].stop:
                    is_committed = not header.is_transactional or header.producer_id in committing
                    undecided.add(writer)
                else:
                    continue
                if is_committed:
                    found.add(key)
                    left.pop(key, None)
    return found


def describe_blocker(client: KafkaClient, key: TopicPartition, offset: int) -> str:
    """Name the transaction that holds a partition's last stable offset at `offset`, as far as this user may know it."""
    try:
        blocker = find_open(client, [key]).blocking.get(key)
    except RpkError:
        blocker = None
    name = ""
    if blocker is not None:
        owner = (
            blocker.owner.transactional_id if blocker.owner else f"producer {blocker.producer.producer_id}"
        )
        name = f" of {owner}"
    return f"the transaction{name} that is open in {key[0]}/{key[1]} since offset {offset}"
