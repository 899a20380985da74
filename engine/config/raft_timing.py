"""The Raft election timeout and heartbeat interval, which are validated and changed together."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

ELECTION_TIMEOUT = "election_timeout_ms"
HEARTBEAT_INTERVAL = "raft_heartbeat_interval_ms"

HEARTBEATS_MIN = 4
"""Minimum heartbeats per election timeout. An election can start after half the timeout, and one heartbeat
may be lost.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftTiming:
    """Raft timing in milliseconds, with the defaults of the property table."""

    election_timeout_ms: int = 1500
    """A follower starts an election after a random 50 to 100 % of this time without a message from the leader."""
    heartbeat_interval_ms: int = 150

    @classmethod
    def of(cls, properties: Mapping[str, object]) -> Self:
        """Read the timing from typed cluster properties, using defaults for missing ones."""
        default = cls()
        election, heartbeat = properties.get(ELECTION_TIMEOUT), properties.get(HEARTBEAT_INTERVAL)
        return cls(
            election_timeout_ms=election if isinstance(election, int) else default.election_timeout_ms,
            heartbeat_interval_ms=heartbeat if isinstance(heartbeat, int) else default.heartbeat_interval_ms,
        )

    def refusal(self) -> str | None:
        """Return an error message if the election timeout is too short for the heartbeat interval, or None."""
        if self.election_timeout_ms >= HEARTBEATS_MIN * self.heartbeat_interval_ms:
            return None
        return (
            f"{ELECTION_TIMEOUT} ({self.election_timeout_ms}) must be at least {HEARTBEATS_MIN} times "
            f"{HEARTBEAT_INTERVAL} ({self.heartbeat_interval_ms}): set both in one change"
        )

    def before(self, target: RaftTiming) -> RaftTiming:
        """Return the timing to use while a change propagates: the longer election timeout and the shorter
        heartbeat interval.
        """
        return RaftTiming(
            election_timeout_ms=max(self.election_timeout_ms, target.election_timeout_ms),
            heartbeat_interval_ms=min(self.heartbeat_interval_ms, target.heartbeat_interval_ms),
        )
