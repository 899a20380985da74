"""Produce and Fetch requests for plain sockets."""

import time
from collections.abc import Iterable, Mapping

from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.header import request_header
from engine.wire.records import build_batch

VERSION = 12
"""The last version of Produce and Fetch that identifies topics by name rather than by ID."""
PRODUCE_PARTITION_BYTES = 33
"""The size of a partition without an error in a Produce response."""


def produce_body(
    topic: str,
    partitions: Iterable[int],
    *,
    records: int,
    size: int,
    key: bytes | None = None,
    producer_id: int = -1,
) -> dict[str, object]:
    """Build an acks=all Produce body with one batch per partition. With `producer_id`, the batch has sequence 0."""
    first = 0 if producer_id >= 0 else -1
    batch = build_batch(
        [(key, bytes(size))] * records,
        timestamp_ms=int(time.time() * 1000),
        producer_id=producer_id,
        producer_epoch=first,
        base_sequence=first,
    )
    data = [{"index": partition, "records": bytes(batch)} for partition in partitions]
    return {
        "transactional_id": None,
        "acks": -1,
        "timeout_ms": 30_000,
        "topic_data": [{"name": topic, "partition_data": data}],
    }


def fetch_body(topic: str, offset: int, max_bytes: int, partition: int = 0) -> dict[str, object]:
    """Build the body of a sessionless consumer Fetch from one partition."""
    wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": max_bytes}
    return {
        "replica_id": -1,
        "max_wait_ms": 500,
        "min_bytes": 1,
        "max_bytes": max_bytes,
        "session_epoch": -1,
        "topics": [{"topic": topic, "partitions": [wanted]}],
    }


def produce_frame(
    topic: str, partitions: Iterable[int], *, records: int, size: int, key: bytes | None
) -> bytes:
    """Encode a Produce request with one batch per partition."""
    return encode(
        ApiKey.PRODUCE, VERSION, produce_body(topic, partitions, records=records, size=size, key=key)
    )


def fetch_frame(topic: str, offset: int, max_bytes: int, partition: int = 0) -> bytes:
    """Encode a Fetch request for one partition."""
    return encode(ApiKey.FETCH, VERSION, fetch_body(topic, offset, max_bytes, partition))


def encode(key: ApiKey, version: int, body: Mapping[str, object]) -> bytes:
    """Encode a request with its header, but without the size prefix."""
    return request_header(key, version, 0, "bench") + cold.encode_request(key, version, body)


def produce_error_at(topic: str) -> int:
    """Return the position of the first error code in the response to `produce_frame`, for a topic name below 127 bytes
    and fewer than 127 partitions.
    """
    header, topic_count, name, partition_count, index = 5, 1, 1 + len(topic), 1, 4
    return header + topic_count + name + partition_count + index


def fetch_error_at(topic: str) -> int:
    """Return the position of the partition's error code in the response to `fetch_frame`."""
    throttle_time, error_code, session_id = 4, 2, 4
    return throttle_time + error_code + session_id + produce_error_at(topic)
