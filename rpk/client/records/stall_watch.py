"""Diagnosis of partitions in which librdkafka makes no progress.

librdkafka mistakes a batch with a corrupt length for a partial one, and silently retries that and
KAFKA_STORAGE_ERROR forever. A partition that stalls before its end is therefore fetched again with a
`BatchConsumer`, which reports the offset and the cause.
"""

from __future__ import annotations

import time
from dataclasses import replace
from typing import TYPE_CHECKING

from rpk.client.records.librdkafka import CORRUPT_BATCH
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.batch_consumer import BatchConsumer
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run

INTERVAL_S = 1.0
_FETCH_BYTES = 1 << 20
_REQUEST_S = 2.0
"""The probe's request timeout. It is short because the consumer returns no records meanwhile."""


class StallWatch:
    """Probes stalled partitions. Call `check` before each fetch; it acts at most once per interval."""

    def __init__(
        self, run: Run, options: ConsumerOptions, lagging_positions: Callable[[], dict[TopicPartition, int]]
    ) -> None:
        """lagging_positions: returns the next offset of each partition that has more to read."""
        self._run = run
        self._options = replace(options, fetch_max_wait_ms=1, fetch_max_bytes=_FETCH_BYTES)
        self._lagging_positions = lagging_positions
        self._due_s = time.monotonic() + INTERVAL_S
        self._positions: dict[TopicPartition, int] = {}
        self._readable: dict[TopicPartition, int] = {}
        """Positions at which the probe found records, meaning that the consumer is merely busy with other
        partitions.
        """
        self._probed: dict[TopicPartition, int] = {}
        self._probe: BatchConsumer | None = None

    def check(self) -> None:
        """Raise RpkError if a partition cannot be read any further."""
        if time.monotonic() < self._due_s:
            return
        before, self._positions = self._positions, self._lagging_positions()
        stalled = {
            key: offset
            for key, offset in self._positions.items()
            if before.get(key) == offset and self._readable.get(key) != offset
        }
        started_s = time.monotonic()
        if stalled:
            self._fetch(stalled)
        else:
            self._end_probe()
        # A slow probe, as of a broker that is down, must not take more than a fifth of the time.
        self._due_s = time.monotonic() + max(INTERVAL_S, 4 * (time.monotonic() - started_s))

    def check_now(self) -> None:
        """Probe every partition that has more to read, immediately. Raises RpkError like `check`."""
        if lagging_positions := self._lagging_positions():
            self._fetch(lagging_positions)

    def awaits_verdict(self) -> bool:
        """See `BatchConsumer.awaits_verdict`."""
        return self._probe is not None and self._probe.awaits_verdict()

    def check_overdue(self) -> None:
        """See `BatchConsumer.check_overdue`."""
        if self._probe is not None:
            # The consumer may have moved on since the last probe.
            positions = self._lagging_positions()
            self._probe.finish([key for key, at in self._probed.items() if positions.get(key) != at])
            self._probe.check_overdue()

    def _end_probe(self) -> None:
        if self._probe is not None:
            self._probe.finish(self._probed)
        self._probed = {}

    def _fetch(self, stalled: dict[TopicPartition, int]) -> None:
        from rpk.client.records.batch_consumer import UNREADABLE, BatchConsumer

        if self._probe is None:
            self._probe = BatchConsumer(self._run, self._options, control_records=False, request_s=_REQUEST_S)
        # A probe in progress continues, past aborted records and through storage errors.
        ended = [key for key, offset in self._probed.items() if stalled.get(key) != offset]
        self._probe.finish(ended)
        self._probe.add({key: offset for key, offset in stalled.items() if self._probed.get(key) != offset})
        self._probed = stalled
        try:
            for batch in self._probe.fetch_batches(0):
                if batch.header.records_count:
                    self._readable[batch.key] = stalled[batch.key]
            # Corruption after readable records is reported only if the consumer gets that far.
            self._probed = {key: at for key, at in stalled.items() if self._readable.get(key) != at}
            self._probe.finish(stalled.keys() - self._probed.keys())
            self._probe.check_readable()
        except RpkError as error:
            if error.name in (CORRUPT_BATCH, UNREADABLE):
                raise
            # librdkafka handles elections, lost brokers and out-of-range offsets itself.
            self._run.debug(f"probing stalled partitions: {error.message}")

    def close(self) -> None:
        if self._probe is not None:
            self._probe.close()
