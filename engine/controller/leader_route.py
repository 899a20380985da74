"""Routing of commands to the controller leader, local or remote, with retries while there is no leader.

A broker that is partitioned from the leader relays the command through another broker. Otherwise a remote
response is held until this broker has applied the records too, so that clients can read their own writes
here.
"""

import asyncio
from collections.abc import Callable
from typing import Protocol

from engine.controller.applier import Applier
from engine.controller.decisions.commands import Command, RegisterBroker
from engine.controller.decisions.decision import Decision
from engine.controller.errors import ControllerError, ControllerTimeout, LeadershipLost, NotController
from engine.controller.record_log import RecordLog
from engine.controller.retries import Retry, retry_for
from engine.controller.standing import LeaderReport
from engine.controller.tables.state import ClusterState
from engine.controller.writer import READ_INDEX, Writer
from engine.model.ids import NO_NODE, NodeId

TIMEOUT_MS_MIN = 1_000
"""Shorter client timeouts are raised to this, because an fsync on a busy disk may take that long."""
TIMEOUT_MS_DEFAULT = 30_000
TIMEOUT_MS_MAX = 300_000
TRY_MS_MIN = 100
"""No attempt starts with less time left: it would time out and hide the previous attempt's error."""
RETRY_S = 0.05
"""The pause between attempts to reach the controller leader."""

LEADERLESS_S = 3.0
"""A broker that has known no leader for this long (more than an election takes) relays its commands through others."""


class Remote(Protocol):
    """The transport to a controller leader on another broker."""

    async def submit(self, leader: int, command: Command, timeout_ms: int) -> Decision:
        """Execute the command on `leader`.

        Raises `NotController` if it was certainly not executed, or another `ControllerError` if it may have
        been.
        """
        ...

    async def relay(self, command: Command, timeout_ms: int) -> Decision:
        """Execute the command on the leader that other brokers know, around a broken link. Raises the same errors as `submit`."""
        ...


class LeaderRoute:
    """The router that submits commands to the current controller leader. Event loop thread only."""

    def __init__(
        self,
        *,
        log: RecordLog,
        state: ClusterState,
        writer: Writer,
        applier: Applier,
        is_unreachable: Callable[[int], bool],
        is_visible_anyway: Callable[[Command], bool],
        leader_ahead: Callable[[], LeaderReport | None],
    ) -> None:
        """`is_visible_anyway` and `leader_ahead` are the `Freshness` methods with those names."""
        self._log = log
        self._state = state
        self._writer = writer
        self._applier = applier
        self.node_id: NodeId = NO_NODE
        """This broker's id, once it is known."""
        self.remote: Remote | None = None
        """The transport to other brokers; None without any."""
        self._leaderless_since: float | None = None
        self.is_unreachable = is_unreachable
        self._is_visible_anyway = is_visible_anyway
        self._leader_ahead = leader_ahead

    @property
    def _leader(self) -> int:
        """The broker to call. Gossip takes precedence, because a failed log still names its last leader."""
        return report.node_id if (report := self._leader_ahead()) else self._log.leader

    @property
    def is_leaderless(self) -> bool:
        """Whether this broker has known no leader that it can call for longer than an election takes."""
        if self._log.leading or self._log.leader >= 0:
            self._leaderless_since = None
            return self.is_unreachable(self._log.leader)
        now = asyncio.get_running_loop().time()
        if self._leaderless_since is None:
            self._leaderless_since = now
        return now - self._leaderless_since >= LEADERLESS_S

    async def forward(self, command: Command, timeout_ms: int) -> Decision:
        """Execute the command here or on the leader that this broker knows, without retries. Raises `ControllerError`."""
        if self._log.leading:
            return await self._writer.submit(command, timeout_ms)
        if self.remote is None:
            raise NotController("this broker is not the controller leader")
        return await self.remote.submit(self._leader, command, timeout_ms)

    async def attempt(self, command: Command, timeout_ms: int) -> Decision:
        """Like `forward`, but also around a broken link to the leader."""
        if self.remote is not None and self.is_leaderless and not self._log.leading:
            return await self.remote.relay(command, timeout_ms)
        return await self.forward(command, timeout_ms)

    async def submit(self, command: Command, timeout_ms: int) -> Decision:
        """Execute the command on the controller leader, with retries up to the deadline (milliseconds, 1,000 to 300,000).

        Raises `ControllerError`, whose `may_still_apply` covers all attempts.
        """
        unconfirmed: list[LeadershipLost] = []
        try:
            return await self._submit(command, timeout_ms, unconfirmed)
        except ControllerError as error:
            if error.may_still_apply or not unconfirmed:
                raise
            raise LeadershipLost(f"{error}; an earlier attempt may still apply") from error

    async def _submit(self, command: Command, timeout_ms: int, unconfirmed: list[LeadershipLost]) -> Decision:
        """Retry up to the deadline, and add each attempt whose outcome is unknown to `unconfirmed`."""
        loop = asyncio.get_running_loop()
        milliseconds = min(max(timeout_ms, TIMEOUT_MS_MIN), TIMEOUT_MS_MAX)
        deadline = loop.time() + milliseconds / 1000
        retry = retry_for(command, self._state)
        attempt = Retry(command=command)
        refused: ControllerError | None = None
        while True:
            left_ms = max(int((deadline - loop.time()) * 1000), 1)
            if refused is not None and left_ms < TRY_MS_MIN:
                raise refused
            leader = self._leader
            try:
                if self._log.leading:
                    return attempt.reinterpret(await self._writer.submit(attempt.command, left_ms))
                if self.remote is None or leader == self.node_id:
                    raise NotController(self._writer.broken or "the controller has no leader")
                if self.is_leaderless and not isinstance(command, RegisterBroker):
                    # This broker applies the records only once it reaches the leader again: do not wait for that.
                    return attempt.reinterpret(await self.remote.relay(attempt.command, left_ms))
                decision = await self.remote.submit(leader, attempt.command, left_ms)
                if command == READ_INDEX:
                    return decision  # `Freshness` waits for the offset, and reports the lag
                async with asyncio.timeout_at(deadline):
                    await self._until_visible(command, decision.offset + 1)
                return attempt.reinterpret(decision)
            except NotController as error:
                if loop.time() >= deadline or self._writer.broken is not None:
                    raise
                refused = error
            except LeadershipLost as error:
                if retry is None or loop.time() >= deadline:
                    raise
                unconfirmed.append(error)
                attempt = retry
                refused = error
            except TimeoutError:
                raise ControllerTimeout(
                    f"the controller did not answer within {milliseconds / 1000:g} s"
                ) from None
            await asyncio.sleep(RETRY_S)

    async def _until_visible(self, command: Command, offset: int) -> None:
        """Wait until this broker shows the effect of a command, unless it is fenced. The caller sets the deadline."""
        applied = asyncio.ensure_future(self._applier.wait(offset))
        try:
            while not applied.done():
                if self._is_visible_anyway(command):
                    return
                await asyncio.wait((applied,), timeout=RETRY_S)
            applied.result()
        finally:
            applied.cancel()
