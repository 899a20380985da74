"""Identifies the records of aborted and open transactions, which librdkafka returns like any others."""

import time
from bisect import bisect_left
from collections.abc import Generator, Iterable, Iterator, Mapping
from typing import Literal

from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import LATEST, TopicPartition
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.batches import BatchHeader
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.config.run import Run
from rpk.out.errors import TransientError

Position = tuple[int, int]
"""A partition and an offset."""
State = Literal["aborted", "open"]
"""`open` is a transactional record at or after the last stable offset: consumers cannot know its outcome yet."""

STALLED_S = 30.0
_FETCH_BYTES = 4 << 20
_FETCH_WAIT_S = 0.05


def transaction_states(
    run: Run, client: KafkaClient, topic: str, positions: Iterable[Position]
) -> Generator[None, None, dict[Position, State]]:
    """Return the state of each of these existing records that is not committed. Yields after every fetch.

    Only batch headers are examined, and one fetch covers all the nearby positions of a broker's partitions.
    """
    states: dict[Position, State] = {}
    pending: dict[TopicPartition, list[int]] = {}
    for partition, offset in sorted(set(positions)):
        pending.setdefault((topic, partition), []).append(offset)
    if not pending:
        return states
    # A read-committed fetch skips aborted batches, and leaves the unstable offsets pending.
    for headers in _batch_headers(run, client, pending, read_committed=True):
        states.update({position: "aborted" for position, header in headers.items() if header is None})
        yield
    for headers in _batch_headers(run, client, pending, read_committed=False):
        states.update(
            {position: "open" for position, each in headers.items() if each and each.is_transactional}
        )
        yield
    return states


def _batch_headers(
    run: Run, client: KafkaClient, pending: dict[TopicPartition, list[int]], *, read_committed: bool
) -> Iterator[Mapping[Position, BatchHeader | None]]:
    """Yield the headers that each fetch returns for the sorted offsets in `pending`, and remove those offsets.

    None is an offset that the fetch skipped. Offsets beyond the end for this isolation level remain pending.
    """
    options = ConsumerOptions(read_committed=read_committed, fetch_max_bytes=_FETCH_BYTES)
    source = BatchConsumer(run, options, control_records=False, client=client)
    source.assign({key: offsets[0] for key, offsets in pending.items() if offsets})
    deadline_s = time.monotonic() + STALLED_S
    while starts := source.positions():
        batches = source.fetch_batches(_FETCH_WAIT_S)
        headers: dict[Position, BatchHeader | None] = {}
        for key, position in source.positions().items():
            passed = bisect_left(pending[key], position)
            offsets, pending[key] = pending[key][:passed], pending[key][passed:]
            headers.update({(key[1], offset): None for offset in offsets})
            for header in (batch.header for batch in batches if batch.key == key):
                first, last = (
                    bisect_left(offsets, at) for at in (header.base_offset, header.last_offset + 1)
                )
                headers.update({(key[1], offset): header for offset in offsets[first:last]})
            if pending[key]:
                source.seek(key, pending[key][0])
            else:
                source.finish([key])
        if headers:
            deadline_s = time.monotonic() + STALLED_S
        else:
            source.finish(
                [key for key, end in source.offsets_at(starts, LATEST).items() if starts[key] >= end]
            )
            if source.positions() and time.monotonic() > deadline_s:
                raise TransientError(
                    f"the brokers returned no records of {next(iter(starts))[0]} for {STALLED_S:g} s",
                    hint="check the cluster with rpk doctor",
                )
        yield headers
