"""Refuses records that retention would delete at once, as when an old backup is restored."""

import re
import time
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from rpk.config.run import Run
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.topic.produce_limits import TopicLimits
    from rpk.topic.produce_session import RecordDefaults
    from rpk.topic.record_streams import InputStream

_RECENT_MS = 60_000
"""Younger records are not checked, so that live input costs no request."""
_DEFAULT_RETENTION_MS = 7 * 86_400_000
_TIMESTAMP_FIELDS = {"json": b"timestamp", "ndjson": b"timestamp", "kcat": b"ts"}
_OVERLAP_BYTES = 256


class RetentionCheck:
    """Compares timestamps with the retention of their topics, whose configs it reads only for old records."""

    def __init__(self, run: Run, defaults: RecordDefaults, find_topic: Callable[[str], object]) -> None:
        """find_topic: raises RpkError for a topic that does not exist."""
        self._run = run
        self._defaults = defaults
        self._find_topic = find_topic
        self._now_ms = int(time.time() * 1000)
        self._recent_ms = self._now_ms - _RECENT_MS
        self._limits: dict[str, TopicLimits] = {}
        self._expired_before_ms: dict[str, int] = {}

    def check(self, records: Sequence[InputRecord], first: int) -> None:
        """Raise RpkError if any record has expired. `first` is the number of the first in the input."""
        for number, record in enumerate(records, first):
            timestamp_ms = record.get("timestamp", -1)
            if 0 <= timestamp_ms < self._recent_ms:
                topic = self._defaults.topic_of(record)
                if topic is not None and timestamp_ms < self._threshold_ms(topic):
                    self._expired(topic, number)

    def check_file(self, source: InputStream, reader: Reader, format: str) -> None:
        """Check a regular file before any of it is produced. `reader` is used up. Raises RpkError."""
        field = _TIMESTAMP_FIELDS.get(format)
        # Searching for the field is many times faster than parsing, and usually shows that nothing has expired.
        oldest_ms = 0 if field is None else _smallest_number(field, source.preview(), self._now_ms)
        if oldest_ms >= self._recent_ms:
            return
        topic = self._defaults.topic
        is_only_topic = self._defaults.topic_wins or "topic" not in reader.fields
        if (
            topic is not None
            and is_only_topic
            and field is not None
            and oldest_ms >= self._threshold_ms(topic)
        ):
            return
        read = 0
        for chunk in source.preview():
            records = reader.feed(chunk)
            self.check(records, read + 1)
            read += len(records)
            if reader.error is not None or (
                is_only_topic and self._expired_before_ms.get(topic or "", 1) <= 0
            ):
                return
        self.check(reader.finish(), read + 1)

    def _threshold_ms(self, topic: str) -> int:
        if topic not in self._expired_before_ms:
            from rpk.client.kafka.client import connect
            from rpk.topic.produce_limits import TopicLimits

            self._find_topic(topic)
            with connect(self._run) as client:
                limits = self._limits[topic] = TopicLimits.describe(client, topic, "none")
            self._expired_before_ms[topic] = (
                self._now_ms - _DEFAULT_RETENTION_MS if limits.unchecked else limits.expired_before_ms()
            )
        return self._expired_before_ms[topic]

    def _expired(self, topic: str, number: int) -> None:
        limits = self._limits[topic]
        if (
            limits.unchecked
        ):  # the topic may keep the record, and producing does not require reading its configs
            self._expired_before_ms[topic] = 0
            self._run.out.warning(
                f"record {number} is older than the default retention of 7 days, and the configs of topic {topic} "
                "cannot be read; check that its retention.ms keeps such records"
            )
            return
        raise OperationFailed(
            f"topic {topic} would delete record {number} of the input",
            cause=f"its timestamp is older than the topic's retention.ms of {limits.retention('retention.ms')}",
            hint=f"keep old records with rpk topic alter-config {topic} --set retention.ms=-1, "
            "or remove the timestamps from the input to use the current time",
            name="RECORD_EXPIRED",
        )


def _smallest_number(field: bytes, chunks: Iterable[bytes], limit: int) -> int:
    """Return a lower bound, at most `limit`, for the non-negative values of a field in JSON text."""
    numbers = re.compile(rb'"%b"\s*:\s*(\d{1,19})\D' % field)
    tail = b""
    for chunk in chunks:
        if b"\0" in chunk:
            return 0  # UTF-16 or UTF-32
        limit = min([limit, *map(int, numbers.findall(tail + chunk))])
        tail = chunk[-_OVERLAP_BYTES:]
    return limit
