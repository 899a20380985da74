"""Decides which partitions an unsafe recovery adds after its first request. Pure.

A survivor that was restarted without a controller opens its logs only once the controller is recovered. Only then is
it known which of its write-cached replicas may have lost records, and so cannot elect a leader.
"""

from collections.abc import Iterable

SETTLE_S = 3.0
"""How long a partition must stay listed. Health reports lag, and a moving partition is listed during an election."""


class LateLosses[K]:
    """The partitions that a cluster lists as lost while a recovery waits for leaders."""

    def __init__(self) -> None:
        self._since: dict[K, float] = {}
        self._added: set[K] = set()

    def due(self, listed: Iterable[K], now_s: float) -> list[K]:
        """Return the listed partitions that are to be recovered now, each only once."""
        self._since = {key: self._since.get(key, now_s) for key in listed if key not in self._added}
        due = [key for key, since in self._since.items() if now_s - since >= SETTLE_S]
        self._added.update(due)
        return due
