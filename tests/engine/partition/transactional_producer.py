"""A transactional producer and a compacted topic configuration for tests on real partitions."""

from engine.model.topic_config import TopicConfig
from engine.partition.verification import Verification
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.records import build_batch

COMPACTED = TopicConfig(
    cleanup_policy=frozenset({"compact"}),
    segment_bytes=400,
    min_cleanable_dirty_ratio=0.0,
    delete_retention_ms=0,
)


class Producer:
    """A transactional producer whose transactions the coordinator always verifies."""

    def __init__(self, producer_id, epoch=0):
        self.producer_id, self.epoch, self.sequence = producer_id, epoch, 0

    def send(self, partition, records, attributes=TRANSACTIONAL):
        batch = build_batch(
            records,
            attributes=attributes,
            producer_id=self.producer_id,
            producer_epoch=self.epoch,
            base_sequence=self.sequence,
            timestamp_ms=partition._clock.wall_ms(),
        )
        if not partition.has_open_transaction(self.producer_id, self.epoch):
            verification = partition.verifications[self.producer_id] = Verification(self.epoch)
            verification.confirmed = True
        appended = partition.append(batch)
        partition.verifications.clear()
        self.sequence += len(records)
        return appended

    def end(self, partition, *, commit, coordinator_epoch=0, **more):
        return partition.append_marker(
            self.producer_id, self.epoch, committed=commit, coordinator_epoch=coordinator_epoch, **more
        )
