"""A warning for a producer that stalls while librdkafka silently retries.

A broker with a full disk rejects records with a retriable error, so the cause would otherwise stay hidden
until the delivery timeout. The health overview shows it immediately.
"""

import time

from rpk.config.run import Run
from rpk.out.errors import RpkError

STALLED_S = 3.0
_REQUEST_S = 2.0


class StallDetector:
    """A stall detector. Call `check` while waiting for acknowledgements; it checks the cluster's health once
    per stall.
    """

    def __init__(self, run: Run) -> None:
        self._run = run
        self._acked = -1
        self._since_s = 0.0
        self._checked = False

    def check(self, acked: int) -> None:
        """Warn about full disks if `acked`, the number of acknowledged or failed records, has stopped growing."""
        now_s = time.monotonic()
        if acked != self._acked:
            self._acked, self._since_s, self._checked = acked, now_s, False
        elif not self._checked and now_s - self._since_s >= STALLED_S:
            self._checked = True
            full = full_brokers(self._run)
            if full:
                names = ", ".join(map(str, full))
                self._run.out.warning(
                    f"no records are being acknowledged: the disk of broker {names} is full, so produce requests are rejected; retrying. Free disk space, delete topics, shorten retention, or lower storage_min_free_bytes (rpk cluster config set)"
                )


def full_brokers(run: Run) -> list[int]:
    """Return the brokers whose disks are full; empty if the health overview is unavailable."""
    from rpk.client.admin import connect

    try:
        with connect(run, timeout_s=_REQUEST_S) as admin:
            overview = admin.cluster.health()
    except RpkError as error:
        run.debug(
            f"no records are being acknowledged, and the Admin API cannot be queried for the cause: {error}"
        )
        return []
    nodes = overview.get("high_disk_usage_nodes") if isinstance(overview, dict) else None
    return [node for node in nodes if isinstance(node, int)] if isinstance(nodes, list) else []
