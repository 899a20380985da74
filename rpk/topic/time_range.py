"""Selects the records of a range that ends at a time.

A broker only finds the first offset at a time, and any later record may have an earlier timestamp. So a partition is
read to its end, unless the broker sets the timestamps.
"""

from typing import TYPE_CHECKING

from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.records.cluster import Cluster


class TimeRange:
    """The timestamps to select, and the test for the end of a partition's search."""

    def __init__(self, times_ms: range, cluster: Cluster, *, full_scan: bool) -> None:
        """full_scan: otherwise the first record past the range ends the search."""
        self._full_scan = full_scan
        self.times_ms = times_ms
        self._cluster = cluster
        self._has_append_times: dict[str, bool] = {}

    def ends_at(self, topic: str, time_ms: int, *, is_append_time: bool) -> bool:
        """Return whether the search of a partition ends at this record."""
        if time_ms < self.times_ms.stop:
            return False
        if not (self._full_scan and is_append_time):
            return not self._full_scan
        if topic not in self._has_append_times:
            self._has_append_times[topic] = self._timestamp_type(topic) == "LogAppendTime"
        return self._has_append_times[topic]

    def _timestamp_type(self, topic: str) -> str | None:
        """The config may have changed since the record was written. None if it cannot be read."""
        from rpk.client.kafka.configs import TOPIC

        name = "message.timestamp.type"
        try:
            with self._cluster.client() as client:
                configs = client.configs.describe(TOPIC, [topic], keys=[name])[topic]
        except RpkError:
            return None
        return (
            None if isinstance(configs, RpkError) else {each.name: each.value for each in configs}.get(name)
        )
