"""Whether this broker's metadata is current (ADR 66), and the fence of a broker that stays behind (ADR 69).

It is current as of a moment if the broker has applied the controller log up to the offset that was committed at that
moment. The cause of a lag does not matter, and a broker that cannot learn that offset is not current.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from contextvars import ContextVar

from engine.base.conditions import Kind
from engine.base.tasks import BackgroundTask
from engine.controller.applier import Applier
from engine.controller.decisions.commands import Command, SetMaintenance
from engine.controller.errors import ControllerError, ControllerTimeout, MetadataOutdated
from engine.controller.leader_route import RETRY_S, LeaderRoute
from engine.controller.standing import TICK_MS, Lag, LeaderReport, Standing
from engine.controller.tables.brokers import Broker
from engine.controller.writer import READ_INDEX

logger = logging.getLogger(__name__)

CONFIRM_TIMEOUT_MS = 5_000
READ_INDEX_TIMEOUT_MS = 1_000
RECHECK_S = 5.0
REPORT_AFTER_S = 60.0

DELETIONS_HELD_BACK = Kind(
    name="deletions_await_metadata",
    area="retention",
    summary="a broker holds back retention, compaction and expiry because its metadata may be outdated",
    fix="restore the controller's majority, or this broker's disk or its link to the controller leader; "
    "rpk cluster health shows which is missing",
    logger=logger,
)

FENCED = Kind(
    name="broker_fenced",
    area="cluster",
    summary="broker {subject} is fenced: its metadata is outdated, so it sends clients to other brokers",
    fix="restore its disk or its link to the controller leader, or restart it if its controller log has failed; "
    "it returns once it has caught up",
    logger=logger,
    is_about_broker=True,
)

_unconfirmed: ContextVar[list[int] | None] = ContextVar("unconfirmed", default=None)
"""Holds `Applier.access_offset` as of the current request's authorization, if its metadata was not confirmed."""


class Freshness:
    """Compares this broker's applied controller offset with the committed one. Event loop thread only."""

    def __init__(self, route: LeaderRoute, applier: Applier, reaches_majority: Callable[[], bool]) -> None:
        self._route = route
        self._applier = applier
        self._reaches_majority = reaches_majority
        self._monitor = BackgroundTask(self._report_until_current, "metadata freshness")
        self._comparison = BackgroundTask(self._compare_until_current, "metadata lag")
        self._lag = Lag()
        self._closed = False
        self.leader_report: Callable[[], LeaderReport | None] = lambda: None
        """Returns the gossip of a controller leader on another broker, if any arrives."""
        self.is_disk_hung: Callable[[], bool] = lambda: False
        self.is_peer_fenced: Callable[[int], bool] = lambda _node_id: False
        self.on_fenced: Callable[[], None] = lambda: None
        """Called repeatedly while this broker is fenced, from the first moment on."""

    async def close(self) -> None:
        self._closed = True
        await self._monitor.stop()
        await self._comparison.stop()

    @property
    def standing(self) -> Standing:
        """The state of this broker's metadata. A measured lag takes precedence over a loss of contact."""
        if self.is_lagging:
            return self._lag.standing
        if not self._reaches_majority():
            return Standing.MINORITY
        return Standing.ISOLATED if self._route.is_leaderless else Standing.CURRENT

    @property
    def is_lagging(self) -> bool:
        """Whether the standing is BEHIND or FENCED. Unlike `standing`, this takes constant time."""
        return self._lag.standing is not Standing.CURRENT

    @property
    def is_fenced(self) -> bool:
        return self._lag.standing is Standing.FENCED

    @property
    def has_outdated_access(self) -> bool:
        """Whether this broker lags, and may lack a change of users, ACLs, roles or cluster properties."""
        if not self.is_lagging:
            return False
        leader = self.leader_report()
        return leader is None or not 0 <= leader.access_offset <= self._applier.replayed

    def describe_lag(self) -> str:
        """Return how far this broker is behind, and the probable cause."""
        leader = self.leader_report()
        cause = "its controller log has failed or is slow"
        if self.is_disk_hung():
            cause = "its disk does not respond"
        elif self._route.is_leaderless:
            cause = "its controller log has failed, or has no link to the controller leader"
        total = f" of {leader.offset}" if leader else ""
        return f"it has replayed {self._applier.replayed}{total} controller records, because {cause}"

    def compare(self) -> None:
        """Start measuring the lag. Call it when the controller leader's offset may have changed."""
        if not self._closed and (leader := self.leader_report()) and leader.offset > self._applier.replayed:
            self._comparison.start()

    async def _compare_until_current(self) -> None:
        applier, lag, subject = self._applier, self._lag, str(self._route.node_id)
        progress = applier.replicas_changed
        try:
            while True:
                is_hung = self.is_disk_hung()
                is_busy = progress != applier.replicas_changed or (applier.is_deleting and not is_hung)
                progress = applier.replicas_changed
                lag.tick(applier.replayed, self.leader_report(), is_busy=is_busy, is_hung=is_hung)
                if self.is_fenced:
                    FENCED.report(subject, self.describe_lag())
                    self.on_fenced()
                else:
                    FENCED.clear(subject)
                if not lag.is_pending:
                    return
                await asyncio.sleep(TICK_MS / 1000)
        finally:
            FENCED.clear(subject)

    def in_maintenance(self, broker: Broker) -> bool:
        """Return whether a broker is in maintenance mode. A fenced broker learns that from the leader's gossip."""
        leader = self.leader_report() if self.is_fenced else None
        return broker.maintenance if leader is None else broker.node_id in leader.maintenance

    def leader_ahead(self) -> LeaderReport | None:
        """Return the controller leader's report if this broker's metadata is outdated, otherwise None."""
        return self.leader_report() if self.is_lagging else None

    def is_visible_anyway(self, command: Command) -> bool:
        """Return whether a response need not wait for its records, because clients no longer read them here."""
        if not self.is_fenced or (leader := self.leader_report()) is None:
            return False
        return (
            not isinstance(command, SetMaintenance)
            or (command.node_id in leader.maintenance) == command.enabled
        )

    @asynccontextmanager
    async def authorizing(self) -> AsyncIterator[bool]:
        """Bring the metadata up to date, so that the enclosed code can authorize a client's change and make it.

        Yields whether that succeeded. If not, `require_authorized` guards the code's commands. Check `is_fenced` inside.
        """
        held = [] if await self._replay_committed() else [self._applier.access_offset]
        token = _unconfirmed.set(held)
        try:
            yield not held
        finally:
            held.clear()  # a task that the request started may outlive it
            _unconfirmed.reset(token)

    async def _replay_committed(self) -> bool:
        """Return whether the state became current as of this call. It does not wait for an election."""
        if self.is_fenced:
            return False
        try:
            async with asyncio.timeout(CONFIRM_TIMEOUT_MS / 1000):
                last = (await self._route.attempt(READ_INDEX, READ_INDEX_TIMEOUT_MS)).offset
        except ControllerError, TimeoutError:
            if leader := self.leader_report():  # its offset is a lower bound
                await self._replay_to(leader.offset, CONFIRM_TIMEOUT_MS)
            return False
        return await self._replay_to(last + 1, CONFIRM_TIMEOUT_MS)

    async def _replay_to(self, offset: int, timeout_ms: int) -> bool:
        """Return whether the state reaches `offset` before the timeout, and before this broker is fenced."""
        with suppress(ControllerError, TimeoutError):
            async with asyncio.timeout(timeout_ms / 1000):
                while self._applier.replayed < offset and not self.is_fenced:
                    with suppress(TimeoutError):
                        async with asyncio.timeout(RETRY_S):
                            await self._applier.wait(offset)
        return self._applier.replayed >= offset

    async def require_authorized(self, timeout_ms: int) -> None:
        """Raise `ControllerError` unless the current request's permissions, if it has any, were current."""
        if held := _unconfirmed.get():
            authorized_at = held[0]
            last = (await self._route.submit(READ_INDEX, timeout_ms)).offset
            if not await self._replay_to(last + 1, timeout_ms):
                raise MetadataOutdated("this broker's metadata is outdated: use another broker")
            if authorized_at != self._applier.access_offset:
                raise MetadataOutdated(
                    "permissions changed while this broker was behind: send the request again"
                )
            held.clear()

    async def catch_up(self, timeout_ms: int) -> None:
        """Wait until the metadata is current as of this call. Nothing is written. Raises `ControllerError`."""
        committed = (await self._route.submit(READ_INDEX, timeout_ms)).offset + 1
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                await self._applier.wait(committed)
        except TimeoutError:
            raise ControllerTimeout(
                "timed out waiting for this broker to catch up with the controller log: "
                f"it has applied {self._applier.applied} of {committed} committed records"
            ) from None

    async def confirm(self) -> bool:
        """Return whether the metadata is current as of this call, after a short wait for it.

        Decide a deletion before the call, and check its config after it. The result does not cover later changes.
        """
        if self._closed:
            return False
        try:
            await self.catch_up(CONFIRM_TIMEOUT_MS)
        except ControllerError:
            if not self._closed:
                self._monitor.start()
            return False
        return True

    async def _report_until_current(self) -> None:
        """Report a lasting lag. It polls, because the caller that was refused may never ask again."""
        loop = asyncio.get_running_loop()
        since = loop.time()
        try:
            while True:
                await asyncio.sleep(RECHECK_S)
                try:
                    await self.catch_up(CONFIRM_TIMEOUT_MS)
                except ControllerError as error:
                    if (waited_s := loop.time() - since) >= REPORT_AFTER_S:
                        DELETIONS_HELD_BACK.report("", f"not confirmed for {waited_s:.0f} s: {error}")
                else:
                    return
        finally:
            DELETIONS_HELD_BACK.clear()
