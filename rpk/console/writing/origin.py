"""The partition in which the copy of a record belongs."""

from rpk.client.records.source import Record
from rpk.console.records.fields import exact_headers
from rpk.console.writing.destination import Destination

_SPRING_PARTITION = "kafka_dlt-original-partition"
"""A big-endian int32; the other partition headers are decimal text."""
_ORIGIN_HEADERS = {
    "transform.topic": "transform.partition",
    "__connect.errors.topic": "__connect.errors.partition",
    "__dlq.errors.topic": "__dlq.errors.partition",
    "kafka_dlt-original-topic": _SPRING_PARTITION,
}


def original_partition(record: Record, destination: Destination) -> int | None:
    """Return the partition that a record, or the original of a dead letter, had in the destination, if it exists.

    The original's producer may use another partitioner, and the records of a key must stay in one partition.
    """
    if destination.name == record.topic():
        return int(record.partition())
    headers = dict(exact_headers(record))
    for topic_header, partition_header in _ORIGIN_HEADERS.items():
        if headers.get(topic_header) != destination.name.encode():
            continue
        data = headers.get(partition_header) or b""
        if partition_header == _SPRING_PARTITION:
            partition = int.from_bytes(data, "big") if len(data) == 4 else None
        else:
            partition = int(data) if data.isdigit() and len(data) <= 10 else None
        if partition is not None and partition < destination.partitions:
            return partition
    return None
