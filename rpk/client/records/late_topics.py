"""The topics that a read picked up after its start. Losing one does not end the read."""

from __future__ import annotations

from collections.abc import Container

from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.out.errors import RpkError

DENIED = 29
"""TOPIC_AUTHORIZATION_FAILED."""
_UNKNOWN_TOPIC_ID = 100
LOSSES = frozenset((DENIED, UNKNOWN_TOPIC_OR_PARTITION, _UNKNOWN_TOPIC_ID))


class LateTopics:
    """Collects in `lost` those that were deleted or may not be read, until the read drops them."""

    def __init__(self, initial: Container[str] | None = None) -> None:
        """initial: the topics at the start. None: the read picks up no others."""
        self._initial = initial
        self.lost: dict[str, RpkError] = {}

    def __contains__(self, topic: str | None) -> bool:
        return self._initial is not None and topic is not None and topic not in self._initial

    def excuse(self, topic: str | None, error: RpkError) -> bool:
        """Return whether the error means the loss of a late topic, and note it if so."""
        if topic is None or topic not in self or error.code not in LOSSES:
            return False
        self.lost.setdefault(topic, error)
        return True
