"""A source of records with the fields that librdkafka hides: producer IDs, attributes, watermarks and markers."""

import time
from typing import TYPE_CHECKING

from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.net.broken_connection import WireError
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.batch_view import BatchRecord
from rpk.client.records.batches import records
from rpk.client.records.leader_epochs import Position
from rpk.client.records.librdkafka import corruption_error
from rpk.client.records.source import OFFSET_OUT_OF_RANGE, End, Event, Failure, Records, Source

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run
    from rpk.out.errors import RpkError


class BatchSource(Source):
    """Decodes the batches of a `BatchConsumer`."""

    def __init__(
        self, run: Run, cluster: Cluster, options: ConsumerOptions, *, control_records: bool
    ) -> None:
        super().__init__(cluster, options)
        self._errors: dict[TopicPartition, RpkError] = {}
        self._doubted_epochs: dict[TopicPartition, int] = {}
        self._consumer = BatchConsumer(
            run, options, control_records=control_records, on_error=self._errors.__setitem__, outage_s=None
        )

    def close(self) -> None:
        self._consumer.close()

    def _start(self, starts: Mapping[TopicPartition, Position]) -> None:
        self._consumer.add({key: at.offset for key, at in starts.items()})

    def _stop(self, keys: Collection[TopicPartition]) -> None:
        self._consumer.finish(keys)

    def _apply_fetch_wait(self) -> None:
        self._consumer.options = self.options

    def _fetch(self, timeout_s: float) -> list[Event]:
        if not self._consumer.positions():
            time.sleep(timeout_s)
            return []
        decoded: list[BatchRecord] = []
        lasts: dict[TopicPartition, Position] = {}
        stopped: dict[TopicPartition, RpkError | None] = {}
        for key, header, body, watermarks, start in self._consumer.fetch_batches(timeout_s):
            if key in stopped:
                continue
            if 0 <= self._positions[key].epoch < header.leader_epoch != self._doubted_epochs.get(key):
                # The new epoch may have begun before this position.
                stopped[key], self._doubted_epochs[key] = None, header.leader_epoch
                continue
            try:
                fields = records(header, body)
            except WireError as error:
                stopped[key] = corruption_error(key, max(start, header.base_offset), str(error))
                continue
            decoded += [BatchRecord(*key, header, watermarks, each) for each in fields if each[0] >= start]
            lasts[key] = self._positions[key] = self._positions[key]._replace(offset=header.last_offset + 1)
        stopped |= self._errors
        self._errors.clear()
        self._consumer.finish(stopped)
        events: list[Event] = [Records(decoded, lasts)] if decoded else []
        for key, offset in self._consumer.positions().items():
            if key in lasts or offset > self._positions[key].offset:
                self._positions[key] = self._positions[key]._replace(offset=offset)
                events.append(End(key, self._positions[key]))
        for key, why in stopped.items():
            if why is None or why.retryable or why.code in (OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_OR_PARTITION):
                self._unchecked.add(key)
            else:
                events.append(Failure(key, why))
        return events
