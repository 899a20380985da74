"""Applies changes of the Raft timing properties without triggering elections.

Brokers learn of a change at different times. Changes that make elections less likely apply immediately. Those
that make them more likely apply after one old election timeout, when the other brokers have learned of them
too.
"""

import asyncio
from collections.abc import Mapping

from engine.config.raft_timing import RaftTiming
from engine.raft.driver import GroupManager
from engine.raft.ports import DriverConfig
from engine.raft.timing import timed

WAIT_MS_MAX = 10_000


def driver_config(timing: RaftTiming) -> DriverConfig:
    """Return the Raft driver configuration for `timing`."""
    return timed(
        DriverConfig(),
        election_timeout_ms=timing.election_timeout_ms,
        heartbeat_interval_ms=timing.heartbeat_interval_ms,
    )


def recovery_rate(properties: Mapping[str, object], shard_count: int) -> int:
    """Return one shard's share of the host's recovery rate in bytes per second."""
    rate = properties.get("raft_learner_recovery_rate")
    host_rate = rate if isinstance(rate, int) else DriverConfig().recovery_bytes_per_second
    return max(1, host_rate // shard_count)


class RaftTimingUpdater:
    """Moves the Raft groups to a new timing in two steps. Loop thread only."""

    def __init__(self, groups: GroupManager, loop: asyncio.AbstractEventLoop, timing: RaftTiming) -> None:
        """`timing` is the timing that `groups` was created with."""
        self.timing = timing
        """The timing currently applied on this broker."""
        self._groups = groups
        self._loop = loop
        self._target = timing
        self._second_step: asyncio.TimerHandle | None = None

    def change_to(self, timing: RaftTiming) -> None:
        """Start the transition to `timing`."""
        if timing == self._target:
            return
        self.close()
        self._target = timing
        wait_ms = min(self.timing.election_timeout_ms, WAIT_MS_MAX)
        self._set(self.timing.before(timing))
        if self.timing != timing:
            self._second_step = self._loop.call_later(wait_ms / 1000, self._set, timing)

    def _set(self, timing: RaftTiming) -> None:
        self._second_step = None
        if timing != self.timing:
            self.timing = timing
            self._groups.configure(driver_config(timing))

    def close(self) -> None:
        """Cancel the pending second step, keeping the current timing."""
        if self._second_step is not None:
            self._second_step.cancel()
            self._second_step = None
