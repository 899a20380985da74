"""The pure retention decision: which of a log's oldest segments exceed its age or size limit."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.storage.segment import Segment

SEGMENT_AGE_MIN_MS = 5 * 60_000
"""The minimum age of a segment that expires by time: Kafka's default `log.retention.check.interval.ms`."""


def last_write_ms(segments: Sequence[Segment], number: int) -> int:
    """Return a time that is no earlier than the segment's last write of a record without a known timestamp."""
    written_ms = segments[number].written_ms
    return min(written_ms, segments[number + 1].created_ms) if number + 1 < len(segments) else written_ms


def newest_record_ms(segments: Sequence[Segment], number: int) -> int:
    """Return the time from which a segment ages: its largest timestamp or, while that is unknown, its last write."""
    segment = segments[number]
    if segment.max_timestamp >= 0 and segment.timestamps_verified:
        return segment.max_timestamp
    return max(segment.max_timestamp, last_write_ms(segments, number))


class RetentionSegment(NamedTuple):
    """A segment's properties for retention. `timestamp` is its `newest_record_ms`."""

    next_offset: int
    size: int
    timestamp: int
    created: int


def expires_ms(segment: RetentionSegment, retention_ms: int) -> int:
    """Return the time from which the segment is expired by age.

    Its newest record must be older than `retention_ms`. So that records produced with old timestamps are
    readable for a while, as in Kafka, the segment itself must also be `min(SEGMENT_AGE_MIN_MS, retention_ms)` old.
    """
    return max(segment.timestamp + retention_ms + 1, segment.created + min(retention_ms, SEGMENT_AGE_MIN_MS))


def expired_count(
    segments: Sequence[RetentionSegment],
    *,
    retention_ms: int | None,
    retention_bytes: int | None,
    now_ms: int,
    limit: int,
) -> int:
    """Return how many of the oldest segments may be removed. Segments with offsets at or above `limit` are
    kept.

    A segment expires by age at `expires_ms`. One other than the last expires by size if at least
    `retention_bytes` remain without it.
    """
    left = sum(segment.size for segment in segments)
    count = 0
    for number, segment in enumerate(segments):
        if segment.next_offset > limit:
            break
        last = number == len(segments) - 1
        if last and not segment.size:
            break
        old = retention_ms is not None and now_ms >= expires_ms(segment, retention_ms)
        large = retention_bytes is not None and left - segment.size >= retention_bytes and not last
        if not old and not large:
            break
        left -= segment.size
        count += 1
    return count
