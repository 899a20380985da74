"""The client side of the classic group protocol: join, sync, heartbeat, rejoin and leave.

Each member runs one task. Its assignment is in `partitions`, and is valid while `generation` is unchanged.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from engine.base.tasks import end_tasks, settle
from engine.coordinator.groups.classic.consumer_protocol import subscribed_topics
from engine.proxy import assignment
from engine.proxy.assignment import ASSIGNOR, Partitions
from engine.proxy.errors import KAFKA_ERROR, UNAVAILABLE, ProxyError, kafka_error
from engine.proxy.ports import Client, Cluster, KafkaRequest
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

logger = logging.getLogger(__name__)

JOIN, SYNC, HEARTBEAT, LEAVE = 5, 3, 3, 3
"""Versions of the requests."""
PROTOCOL_TYPE = "consumer"
RETRY_DELAY_S = 0.1
FAILURE_GRACE_S = 5.0
"""Shorter failures are not reported to clients, because another coordinator is probably taking over."""
HEARTBEAT_TIMEOUT_MS = 5_000
LEAVE_MS = 1_000
NO_GENERATION = -1
_NEW_MEMBER_ERRORS = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_INSTANCE_ID})
_REJOIN_ERRORS = frozenset({ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION})


class Membership:
    """A member of a classic consumer group. `subscribe` starts it, and a fatal `error` stops it. Loop thread only."""

    def __init__(
        self,
        cluster: Cluster,
        client: Client,
        group: str,
        *,
        session_ms: int,
        rebalance_ms: int,
        heartbeat_s: Callable[[], float],
    ) -> None:
        """`heartbeat_s` returns the current heartbeat interval."""
        self._cluster = cluster
        self._client = client
        self._group = group
        self._session_ms = session_ms
        self._rebalance_ms = rebalance_ms
        self._heartbeat_s = heartbeat_s
        self._topics: frozenset[str] = frozenset()
        self._partition_counts: Mapping[str, int] = {}
        """The partition counts when this member last computed the assignment; empty unless it is the group leader."""
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._waiting: list[asyncio.Future[None]] = []
        self.member_id = ""
        self.generation = NO_GENERATION
        """The generation of `partitions`; `NO_GENERATION` while joining."""
        self.partitions: Partitions = frozenset()
        self.incarnation = 0
        """Incremented when membership is lost: another member may have owned the partitions meanwhile."""
        self.error: ProxyError | None = None
        """The fatal error that ended the membership."""
        self._failing_since: float | None = None
        """The time since which joining has failed, most recently with `_last_error`."""
        self._last_error = ""

    def subscribe(self, topics: frozenset[str]) -> None:
        """Set the subscription, and join or rejoin if it changed."""
        if topics == self._topics and self._task is not None and not self._task.done():
            return
        self._topics = topics
        self.generation = NO_GENERATION
        self.error = None
        self._wake.set()
        if self._task is None or self._task.done():
            self._task = asyncio.get_running_loop().create_task(self._run(), name="member of a group")

    @property
    def topics(self) -> frozenset[str]:
        """The subscribed topics."""
        return self._topics

    async def joined(self, timeout_s: float) -> bool:
        """Wait for the rebalance to finish; return False on timeout.

        Raises `ProxyError` after a fatal error, or if joining has failed for `FAILURE_GRACE_S`.
        """
        if await self._wait_for_rebalance(timeout_s):
            return True
        now = asyncio.get_running_loop().time()
        if self._failing_since is not None and now - self._failing_since > FAILURE_GRACE_S:
            raise ProxyError(UNAVAILABLE, self._last_error)
        return False

    async def _wait_for_rebalance(self, timeout_s: float) -> bool:
        loop = asyncio.get_running_loop()
        until = loop.time() + timeout_s
        while self.generation == NO_GENERATION:
            if self.error is not None:
                raise ProxyError(self.error.code, self.error.message)
            settled: asyncio.Future[None] = loop.create_future()
            self._waiting.append(settled)
            try:
                async with asyncio.timeout_at(until):
                    await settled
            except TimeoutError:
                return False
            finally:
                with suppress(ValueError):
                    self._waiting.remove(settled)
        return True

    async def leave(self) -> None:
        """Stop the task, and send LeaveGroup if the coordinator is reachable."""
        await end_tasks(self._task)
        self._task = None
        self.generation, self.partitions, self._topics = NO_GENERATION, frozenset(), frozenset()
        self.incarnation += 1
        if self.member_id:
            member = {"member_id": self.member_id, "group_instance_id": None}
            self.member_id = ""
            with suppress(ProxyError):  # the session will expire
                await self._send_to_coordinator(ApiKey.LEAVE_GROUP, LEAVE, {"members": [member]}, LEAVE_MS)

    # ---- the membership task

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            try:
                if await self._join():
                    self._failing_since = None
                    self._wake_waiters()
                    await self._heartbeat_until_rejoin()
                self.generation = NO_GENERATION
                continue
            except ProxyError as error:
                if error.is_retriable:
                    self._last_error = error.message
                    if self._failing_since is None:
                        self._failing_since = asyncio.get_running_loop().time()
                else:
                    self._fail(error)
                    return
            except Exception:
                logger.exception("a member of the group %s failed", self._group)
                self._fail(ProxyError(KAFKA_ERROR, "the consumer failed, see the broker's log"))
                return
            self.generation = NO_GENERATION
            await asyncio.sleep(RETRY_DELAY_S)

    def _fail(self, error: ProxyError) -> None:
        self.error = error
        self.generation = NO_GENERATION
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        for each in self._waiting:
            settle(each, None)

    async def _join(self) -> bool:
        """Run one JoinGroup and SyncGroup round; return False if another is needed."""
        topics = self._topics
        body = {
            "session_timeout_ms": self._session_ms,
            "rebalance_timeout_ms": self._rebalance_ms,
            "member_id": self.member_id,
            "group_instance_id": None,
            "protocol_type": PROTOCOL_TYPE,
            "protocols": [{"name": ASSIGNOR, "metadata": assignment.subscription(topics)}],
        }
        # The other members may take the whole rebalance timeout to rejoin.
        response = await self._send_to_coordinator(
            ApiKey.JOIN_GROUP, JOIN, body, self._rebalance_ms + self._session_ms
        )
        code = _code(response.error_code)
        if code is ErrorCode.MEMBER_ID_REQUIRED:
            self.member_id = response.member_id
            return False
        if not await self._check_error(code, "join"):
            return False
        self.member_id = response.member_id
        assignments: Mapping[str, bytes] = {}
        self._partition_counts = {}
        if response.leader == response.member_id:
            members = {member.member_id: bytes(member.metadata) for member in response.members}
            self._partition_counts = self._partition_counts_for(members)
            assignments = assignment.share(members, self._cluster.partition_count)
        body = {
            "generation_id": response.generation_id,
            "member_id": self.member_id,
            "group_instance_id": None,
            "assignments": [{"member_id": each, "assignment": share} for each, share in assignments.items()],
        }
        synced = await self._send_to_coordinator(
            ApiKey.SYNC_GROUP, SYNC, body, self._rebalance_ms + self._session_ms
        )
        if not await self._check_error(_code(synced.error_code), "join"):
            return False
        if topics != self._topics:
            return False
        try:
            self.partitions = assignment.decode_assignment(bytes(synced.assignment))
        except ValueError as error:
            raise ProxyError(
                KAFKA_ERROR, f"the leader of the group {self._group} sent an invalid assignment: {error}"
            ) from None
        self.generation = response.generation_id
        return True

    def _partition_counts_for(self, members: Mapping[str, bytes]) -> Mapping[str, int]:
        topics = set().union(*(subscribed_topics(member) or () for member in members.values()))
        return {topic: self._cluster.partition_count(topic) for topic in topics}

    async def _heartbeat_until_rejoin(self) -> None:
        """Send heartbeats until a rejoin is needed."""
        silent_s = 0.0
        while True:
            wait_s = self._heartbeat_s()
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._wake.wait()
            if self._wake.is_set():
                return
            if any(
                self._cluster.partition_count(topic) != count
                for topic, count in self._partition_counts.items()
            ):
                return
            body = {
                "generation_id": self.generation,
                "member_id": self.member_id,
                "group_instance_id": None,
            }
            try:
                response = await self._send_to_coordinator(
                    ApiKey.HEARTBEAT, HEARTBEAT, body, HEARTBEAT_TIMEOUT_MS
                )
                code = _code(response.error_code)
            except ProxyError as error:
                if not error.is_retriable:
                    raise
                code = ErrorCode.COORDINATOR_NOT_AVAILABLE
            if code is ErrorCode.NONE:
                silent_s = 0.0
            elif code.retriable and code not in _REJOIN_ERRORS:
                silent_s += wait_s
                if silent_s * 1000 > self._session_ms:  # the partitions may have been reassigned
                    return
            else:
                await self._check_error(code, "stay in")
                return

    async def _check_error(self, code: ErrorCode, action: str) -> bool:
        """Return True on success, or False if the member must rejoin. Raises `ProxyError` for other errors."""
        if code is ErrorCode.NONE:
            return True
        if code in _NEW_MEMBER_ERRORS:
            self.member_id = ""
            self.incarnation += 1
            return False
        if code in _REJOIN_ERRORS:
            return False
        raise kafka_error(code, f"{self._client.name} cannot {action} the group {self._group}")

    async def _send_to_coordinator(
        self, key: ApiKey, version: int, body: Mapping[str, object], timeout_ms: int
    ) -> Any:  # noqa: ANN401  # a decoded response
        request = KafkaRequest(key, version, {"group_id": self._group, **body})
        return await self._cluster.send_to_coordinator(
            self._client, self._group, request, timeout_ms=timeout_ms
        )


def _code(number: int) -> ErrorCode:
    return ErrorCode.of(number)
