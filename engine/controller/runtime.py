"""The controller's lifecycle: log replay, broker registration, change listeners and shutdown.

`Controller` inherits its queries from `queries` and its commands from `client`. It runs on the shard's event loop.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import replace
from uuid import UUID, uuid4

from engine.controller.backend import PartitionBackend
from engine.controller.client import ControllerClient
from engine.controller.decisions.commands import (
    RegisterBroker,
)
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.membership import decommissioned
from engine.controller.effects import Effects
from engine.controller.errors import (
    ControllerLogRefused,
    ControllerTimeout,
    ControllerUnavailable,
    RegistrationRefused,
)
from engine.controller.leader_route import TIMEOUT_MS_MAX
from engine.controller.queries import PeerStatus
from engine.controller.record_log import RecordLog
from engine.controller.tables.versions import join_error, resumed_version
from engine.model.ids import NodeId

logger = logging.getLogger(__name__)

REGISTER_RETRY_S = 1.0
APPLIED_POLL_S = 0.02


class Controller(ControllerClient):
    """The local replica of the cluster metadata. Call `start` once, and `close` before closing the log."""

    def __init__(
        self,
        *,
        log: RecordLog,
        backend: PartitionBackend,
        properties: Callable[[], Mapping[str, object]],
        peers: PeerStatus,
        new_uuid: Callable[[], UUID] = uuid4,
    ) -> None:
        """`properties` returns the effective cluster properties by name, and is called for each command."""
        super().__init__(log=log, backend=backend, properties=properties, peers=peers, new_uuid=new_uuid)
        self._backend = backend
        self._was_leading = False
        self._registration: RegisterBroker | None = None
        self.on_topics_deleted = self._applier.on_topics_deleted
        """Called after the commit and before the response."""
        self.on_cluster_config = self._applier.on_cluster_config
        """Called with the overrides and their version at startup and after each change, before topic defaults are refreshed."""
        self.before_record = self._applier.before_record
        """Called with each committed record and its offset, before it is replayed."""
        self.on_records = self._applier.on_records
        """Called with records that were committed and replayed."""
        self.save_age: Callable[[int], Awaitable[None]] | None = None
        """Makes the age of a current data directory durable, before the cluster records it."""
        self.on_copy: Callable[[int | None, Collection[int]], Awaitable[None]] | None = None
        """Awaited before partitions open if the data directory is a copy, with its new age if it is stale, and this broker's log ids."""
        self.on_leadership: list[Callable[[bool], None]] = []
        """Called when this broker gains (True) or loses (False) controller leadership."""
        log.on_change = self._log_changed

    @property
    def started(self) -> bool:
        """Whether `start` has succeeded and `close` has not been called."""
        return self._unavailable is None

    async def start(self, registration: RegisterBroker, *, is_copy: bool = False) -> None:
        """Replay the log, register this broker, open its partitions, then take commands.

        In a cluster of several brokers this waits for a controller leader, without a deadline. Raises `UnknownRecord`,
        `RegistrationRefused`, or what the log raises. `is_copy`: whether the storage found that its files are a copy.
        """
        await self._applier.catch_up()
        versions = registration.versions
        error = join_error(resumed_version(self.state.features.version, versions), versions)
        if error is not None:
            raise RegistrationRefused(error)
        if registration.node_id in self.state.brokers.removed:
            raise RegistrationRefused(decommissioned(registration.node_id))
        self._applier.announce_config()
        self._applier.start()
        self.writer.start()
        self._registration = registration
        try:
            await self._save_age_if_current(registration)
            decision = await self._register(registration)
            if decision.refusal is not None:
                raise RegistrationRefused(decision.refusal)
        except BaseException:
            await self.close()
            raise
        self.node_id = self.route.node_id = NodeId(decision.node_id)
        is_stale = 0 < registration.age < decision.age
        if (is_stale or is_copy) and self.on_copy is not None:
            log_ids = await self._logs_at_registration(registration.host_uuid, decision.age)
            await self.on_copy(decision.age if is_stale else None, log_ids)
        self._effects = Effects(
            state=self.state, backend=self._backend, node_id=self.node_id, properties=self._properties
        )
        await self._applier.activate(self._effects)
        self._unavailable = None
        self._log_changed()

    async def _save_age_if_current(self, registration: RegisterBroker) -> None:
        """Count this start unless the directory is stale: failed starts would let it overtake the recorded age."""
        if self.save_age is not None:
            recorded = await self._register(replace(registration, age=0))
            if recorded.refusal is None and recorded.age < registration.age:
                await self.save_age(registration.age)

    async def _logs_at_registration(self, host_uuid: UUID, age: int) -> Collection[int]:
        """Return the ids of the logs assigned to this broker when it registered."""
        while True:
            known = self.state.brokers.by_uuid(host_uuid)
            if known is not None and known.age >= age:
                return [partition.log_id for _, partition in self.state.topics.held_by(known.node_id)]
            await asyncio.sleep(APPLIED_POLL_S)

    async def record_directory_age(self, age: int) -> None:
        """Record the data directory's age in the cluster, once it is on disk. Raises `ControllerError`."""
        if self._registration is not None:
            self._registration = replace(self._registration, age=age)
            await self.route.submit(self._registration, TIMEOUT_MS_MAX)

    async def _register(self, registration: RegisterBroker) -> Decision:
        """Register, with retries until there is a controller leader. Registering twice is harmless."""
        while True:
            try:
                return await self.route.submit(registration, TIMEOUT_MS_MAX)
            except ControllerUnavailable, ControllerTimeout:
                if self.writer.broken is not None:
                    raise
            except ControllerLogRefused as error:
                if self.leading:
                    raise
                logger.warning("the controller leader cannot register this broker, trying again: %s", error)
                await asyncio.sleep(REGISTER_RETRY_S)

    async def close(self) -> None:
        """Reject queued and new commands, after the one in progress has finished."""
        self._unavailable = "the broker is shutting down"
        await self.freshness.close()
        await self.writer.close()
        await self._applier.close()

    def _log_changed(self) -> None:
        self._applier.wake()
        _ = self.route.is_leaderless  # the time without a leader is counted from here
        leading = self._log.leading
        if leading != self._was_leading:
            self._was_leading = leading
            for listener in self.on_leadership:
                listener(leading)
        self.touch()
