"""Tells a read error whose outcome is pending from an outage. A fetch gets KAFKA_STORAGE_ERROR for both.

A broker rereads a bad block for a minute, and then either serves the records or responds with CORRUPT_MESSAGE.
"""

import time
from math import inf
from typing import TYPE_CHECKING

from engine.model.health_entries import DAMAGED
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

WAIT_MAX_S = 120.0
"""Twice the broker's `UNREADABLE_WAIT_S`: another replica may meet its own read error later."""
INTERVAL_S = 5.0
_VALID_S = 15.0
"""How long a confirmation holds. The damage may end between a failed fetch and the next question."""
_REQUEST_S = 2.0


class Verdicts:
    """Queries the cluster about partitions with lasting storage errors, at most once per interval each."""

    def __init__(self, run: Run, client: KafkaClient) -> None:
        self._run = run
        self._client = client
        self._queried_s: dict[TopicPartition, float] = {}
        self._confirmed_s: dict[TopicPartition, float] = {}

    def is_pending(self, key: TopicPartition, stuck_s: float) -> bool:
        """Return whether to keep waiting for a partition that has had storage errors for `stuck_s`."""
        if stuck_s >= WAIT_MAX_S:
            return False
        if time.monotonic() - self._queried_s.get(key, -inf) >= INTERVAL_S:
            if self._is_being_examined(key):
                if key not in self._confirmed_s:
                    self._run.out.warning(
                        f"{key[0]}/{key[1]} has records that the broker cannot read; "
                        f"waiting up to {WAIT_MAX_S:g}s in all for it to recover them or report them as lost"
                    )
                self._confirmed_s[key] = time.monotonic()
            self._queried_s[key] = time.monotonic()
        return time.monotonic() - self._confirmed_s.get(key, -inf) < _VALID_S

    def _is_being_examined(self, key: TopicPartition) -> bool:
        """Return whether the partition is damaged, and all of its replicas are up: the verdict needs each one."""
        from rpk.client import admin

        try:
            with admin.connect(self._run, timeout_s=_REQUEST_S) as client:
                overview = client.cluster.health()
            damaged = [each["partition"] for each in overview.get("entries") or () if each["kind"] == DAMAGED]
            is_truncated = 0 < len(damaged) < overview.get("damaged_count", 0)
            if f"kafka/{key[0]}/{key[1]}" not in damaged and not is_truncated:
                return False
            self._client.renew(_REQUEST_S)
            (topic,) = self._client.named_topics([key[0]])
        except RpkError as error:
            self._run.debug(f"cannot find the cause of the storage errors of {key[0]}/{key[1]}: {error}")
            return False
        down = set(overview.get("nodes_down") or ())
        return any(
            each.index == key[1] and not each.offline and down.isdisjoint(each.replicas)
            for each in topic.partitions
        )
