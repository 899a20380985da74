"""Warns when `produce` is given records that retention will delete at once, as when a backup is restored."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.out.output import Output
    from rpk.topic.produce_limits import TopicLimits

_RECENT_MS = 60_000
"""Younger records are not checked, so that live input costs no request."""
_DEFAULT_RETENTION_MS = 7 * 86_400_000


class RetentionCheck:
    """Warns once for each topic. `limits` returns a topic's limits, or None if they cannot be read."""

    def __init__(self, limits: Callable[[str], TopicLimits | None], out: Output) -> None:
        self._limits = limits
        self._out = out
        self._now_ms = int(time.time() * 1000)
        self._recent_ms = self._now_ms - _RECENT_MS
        self._suspect_before_ms: dict[str, int] = {}

    def check(self, topic: str, timestamp_ms: int, number: int) -> None:
        """Check record `number` of the input. A negative timestamp stands for the current time."""
        if not 0 <= timestamp_ms < self._suspect_before_ms.get(topic, self._recent_ms):
            return
        limits = self._limits(topic)
        if limits is None or limits.unchecked:
            expired_ms = self._now_ms - _DEFAULT_RETENTION_MS
            warning = (
                f"record {number} is older than the default retention of 7 days, and the configs of topic {topic} "
                "cannot be read; check that its retention.ms keeps such records"
            )
        else:
            expired_ms, warning = limits.expired_before_ms(), limits.expiry_warning(f"record {number}")
        if timestamp_ms < expired_ms:
            self._out.warning(warning)
            expired_ms = 0
        self._suspect_before_ms[topic] = expired_ms
