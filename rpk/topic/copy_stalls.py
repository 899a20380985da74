"""Explains why a copy makes no progress: a failing partition or cluster, an open transaction, or a quota."""

import time
from typing import TYPE_CHECKING, NamedTuple

from rpk.out.wording import listed

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.out.errors import RpkError
    from rpk.out.output import Output
    from rpk.topic.copy_reader import Extent

REPORT_AFTER_S = 3.0
"""Elections and most transactions end sooner."""
REPEAT_S = 30.0
OVERDUE_S = 60.0
"""The default transaction.timeout.ms. Shorter transactions are reported only on a terminal."""
THROTTLED_S = 20.0
"""A quota whose delays add up to less is reported only on a terminal."""


class _Failure(NamedTuple):
    error: RpkError
    since_s: float


def in_transaction(extents: Mapping[TopicPartition, Extent]) -> list[TopicPartition]:
    """Return the partitions that have an open transaction."""
    return [key for key, each in extents.items() if each.stable < each.end]


def open_transaction(keys: Iterable[TopicPartition]) -> str:
    """Return the warning about partitions whose copy waits for a transaction."""
    return f"the copy of {_names(keys)} waits for an open transaction in the source; see rpk cluster txn list"


def _names(keys: Iterable[TopicPartition]) -> str:
    return listed(f"{name}/{index}" for name, index in sorted(keys))


def _text(error: RpkError) -> str:
    return f"{error.as_json()['message']}{f'; {error.hint}' if error.hint else ''}"


class Stalls:
    """Tracks how long each partition has been stalled at one offset, and warns of each cause every `REPEAT_S`."""

    def __init__(self, out: Output) -> None:
        self._out = out
        self._positions: dict[TopicPartition, int] = {}
        self._failures: dict[TopicPartition, _Failure] = {}
        self._open_since_s: dict[TopicPartition, float] = {}
        self._throttled_ms: dict[str, int] = {}
        self._warned_s: dict[object, float] = {}

    def fail(self, key: TopicPartition, error: RpkError) -> float:
        """Record a partition's error, and return for how many seconds it has failed in this way."""
        now_s, earlier = time.monotonic(), self._failures.get(key)
        since_s = earlier.since_s if earlier and earlier.error.retryable == error.retryable else now_s
        self._failures[key] = _Failure(error, since_s)
        return now_s - since_s

    def observe(
        self,
        positions: Mapping[TopicPartition, int],
        originals: Mapping[TopicPartition, Extent],
        topics: Collection[str],
    ) -> None:
        """Take the result of a refresh: forget the partitions that have recovered, and warn of the others."""
        now_s = time.monotonic()
        moved = {key for key, each in positions.items() if self._positions.get(key) != each}
        complete = {key for key, each in positions.items() if each >= originals[key].stable}
        self._positions |= positions
        self._failures = {
            key: each
            for key, each in self._failures.items()
            if key[0] in topics and key not in moved and key not in complete
        }
        self._open_since_s = {
            key: now_s if key in moved else self._open_since_s.get(key, now_s)
            for key in complete.intersection(in_transaction(originals))
        }
        causes: dict[str, list[TopicPartition]] = {}
        for key, (error, since_s) in self._failures.items():
            if now_s - since_s >= REPORT_AFTER_S:
                causes.setdefault(error.name, []).append(key)
        for name, keys in causes.items():
            cause = _text(self._failures[keys[0]].error)
            self._warn(name, f"the copy of {_names(keys)} makes no progress: {cause}")
        limit_s = REPORT_AFTER_S if self._out.is_attended else OVERDUE_S
        if blocked := [key for key, each in self._open_since_s.items() if now_s - each >= limit_s]:
            self._warn("transaction", open_transaction(blocked))

    def retrying(self, error: RpkError, failing_s: float) -> None:
        """Warn of an error that stalls all partitions."""
        if failing_s >= REPORT_AFTER_S:
            self._warn(error.name, f"the copy makes no progress: {_text(error)}")

    def throttled(self, client: KafkaClient, cluster: str, quota: str, delay_ms: int) -> None:
        """Warn if a quota of the source or the destination has delayed a request."""
        total_ms = self._throttled_ms[quota] = self._throttled_ms.get(quota, 0) + delay_ms
        if delay_ms and (self._out.is_attended or total_ms >= THROTTLED_S * 1000):
            settings = client.settings
            # No other quota takes precedence over one for a user and a client ID.
            command = ["cluster", "quotas", "alter", "--add", f"{quota}=1000000000"]
            command += ["--name", f"user={client.principal.partition(':')[2]}"]
            command += ["--name", f"client-id={settings.client_id}"]
            self._warn(
                quota,
                f"a quota of the {cluster} throttles the copy by {delay_ms / 1000:.1f} s per request; "
                f"to exempt the copy from {quota}, run {settings.selection.command(*command)}",
            )

    def _warn(self, cause: object, text: str) -> None:
        now_s = time.monotonic()
        if cause not in self._warned_s or now_s - self._warned_s[cause] >= REPEAT_S:
            self._warned_s[cause] = now_s
            self._out.warning(text)
