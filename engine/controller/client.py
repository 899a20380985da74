"""Submits the controller's commands: `execute` takes any of them, and some have a method that adds to it.

A command is routed to the controller leader (`leader_route`), where a single task executes it (`writer`). The method returns once
this broker has applied the result. Every method may raise `ControllerError`; `CommandRefused` means that the command was rejected.
"""

import asyncio
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from uuid import UUID

from engine.base.dry_run import is_dry_run
from engine.base.errors import invariant
from engine.base.pace import paced
from engine.config.list_edits import ListEdit
from engine.controller.backend import PartitionBackend
from engine.controller.decisions.commands import (
    UNSET,
    AclOutcome,
    AllocateProducerIds,
    AlterTopicConfigs,
    AlterUsers,
    ArchiveChange,
    ArchivePartitions,
    ChangeRole,
    Command,
    CreateAcls,
    CreatePartitions,
    CreateRole,
    CreateTopics,
    DeleteAcls,
    DeleteRole,
    DeleteTopics,
    EditClusterConfig,
    FinishMove,
    ForceRecovery,
    MoveOutcome,
    MoveReplicas,
    NewPartitions,
    NewTopic,
    ReplicaMove,
    RoleOutcome,
    SetClusterConfig,
    TopicConfigChanges,
    TopicOutcome,
    UserChange,
    UserOutcome,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.decision import Decision
from engine.controller.errors import (
    CommandRefused,
    ControllerError,
    ControllerTimeout,
    ControllerUnavailable,
)
from engine.controller.freshness import Freshness
from engine.controller.leader_route import TIMEOUT_MS_DEFAULT, TIMEOUT_MS_MIN, LeaderRoute
from engine.controller.queries import ControllerQueries, PeerStatus
from engine.controller.record_log import RecordLog
from engine.controller.standing import Standing
from engine.controller.submissions import Submission, record_submission
from engine.controller.tables.records import Json
from engine.controller.tables.topics import Archive, TopicMetadata
from engine.controller.writer import Writer
from engine.model.ids import NO_TOPIC_ID, ProducerId, TopicId
from engine.model.topic_name import STATE_TOPICS
from engine.security.acls import Acl, AclFilter

PRODUCER_ID_BLOCK = 1_000
"""Producer ids allocated by one command (Kafka's ProducerIdsBlock)."""
PRODUCER_ID_TIMEOUT_MS = 3_000
"""After this the client retries on another broker: this one may be partitioned from the controller."""
LOGIN_SECRET_BYTES = 32
LEADERS_WAIT_S_MAX = 5.0
"""How long a response waits for new partitions to elect leaders."""
PARTITIONS_PER_ITERATION = 1_000
"""New partitions whose leaders are looked up per event loop iteration."""
ARCHIVE_ATTEMPTS_MAX = 10


class ControllerClient(ControllerQueries):
    """Submits commands that change the cluster metadata."""

    def __init__(
        self,
        *,
        log: RecordLog,
        backend: PartitionBackend,
        properties: Callable[[], Mapping[str, object]],
        peers: PeerStatus,
        new_uuid: Callable[[], UUID],
    ) -> None:
        super().__init__(log=log, backend=backend, properties=properties, peers=peers)
        self._new_uuid = new_uuid
        self._unavailable: str | None = "the controller has not started"
        """Why commands are rejected; None while they are accepted."""
        self.writer = Writer(log=log, state=self.state, applier=self._applier, limits=lambda: self.limits)
        self.route = LeaderRoute(
            log=log,
            state=self.state,
            writer=self.writer,
            applier=self._applier,
            is_unreachable=peers.is_unreachable,
            is_visible_anyway=lambda command: self.freshness.is_visible_anyway(command),
            leader_ahead=lambda: self.freshness.leader_ahead(),
        )
        self.freshness: Freshness = Freshness(
            self.route, self._applier, lambda: self.reaches_majority(self.brokers)
        )
        self._applier.on_failure = self.writer.failed
        self._ids = range(0)
        self._ids_lock = asyncio.Lock()

    @property
    def standing(self) -> Standing:
        """How far this broker's metadata can be trusted."""
        return self.freshness.standing

    async def create_topics(
        self,
        topics: Sequence[NewTopic],
        *,
        validate_only: bool = False,
        internal: bool = False,
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> list[TopicOutcome]:
        """Create topics, generating any missing topic id. `internal` permits the broker's own topics."""
        with_ids = tuple(
            replace(topic, topic_id=self._new_uuid()) if topic.topic_id == NO_TOPIC_ID else topic
            for topic in topics
        )
        command = CreateTopics(topics=with_ids, validate_only=validate_only, internal=internal)
        outcomes = (await self._submit(command, timeout_ms)).topics
        if not validate_only:
            await self._wait_for_leaders([outcome.topic for outcome in outcomes if outcome.topic is not None])
        return outcomes

    async def catch_up(self, *, timeout_ms: int = TIMEOUT_MS_DEFAULT) -> None:
        """Wait until this broker has applied everything committed before the call, so that reads are linearizable."""
        self._require_available()
        await self.freshness.catch_up(timeout_ms)

    async def ensure_internal_topic(
        self, name: str, *, replication_factor: int = UNSET, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> TopicMetadata:
        """Return the internal topic `name`, creating it if necessary."""
        existing = self.topics.get(name)
        if existing is not None:
            return existing
        invariant(name in STATE_TOPICS, f"unknown internal topic {name}")
        settings = STATE_TOPICS[name]
        topic = NewTopic(
            name=name,
            topic_id=self._new_uuid(),
            partitions=settings.partition_count(self._properties()),
            replication_factor=replication_factor,
            configs=tuple(settings.configs.items()),
        )
        decision = await self._submit(CreateTopics(topics=(topic,), internal=True), timeout_ms)
        existing = self.topics.get(name)
        if existing is None:
            raise ControllerUnavailable(f"cannot create {name}: {decision.topics[0].message}")
        await self._wait_for_leaders([existing])
        return existing

    async def _wait_for_leaders(self, topics: Sequence[TopicMetadata]) -> None:
        """Wait up to `LEADERS_WAIT_S_MAX` until every partition has a leader, which the client's next request needs."""
        deadline = asyncio.get_running_loop().time() + LEADERS_WAIT_S_MAX
        new = (partition for topic in topics for partition in topic.partitions)
        async for partition in paced(new, PARTITIONS_PER_ITERATION):
            while self.leader_of(partition).node_id < 0 and partition.log_id not in self.unready:
                if (
                    self.route.is_leaderless
                    or self.freshness.is_fenced
                    or asyncio.get_running_loop().time() > deadline
                ):
                    return
                await asyncio.sleep(0.01)

    async def delete_topics(
        self, targets: Sequence[str | UUID], *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> list[TopicOutcome]:
        """Delete topics by name or id."""
        return (await self._submit(DeleteTopics(targets=tuple(targets)), timeout_ms)).topics

    async def create_partitions(
        self,
        topics: Sequence[NewPartitions],
        *,
        validate_only: bool = False,
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> list[TopicOutcome]:
        """Add partitions to topics."""
        command = CreatePartitions(topics=tuple(topics), validate_only=validate_only)
        return (await self._submit(command, timeout_ms)).topics

    async def alter_topic_configs(
        self,
        topics: Sequence[TopicConfigChanges],
        *,
        validate_only: bool = False,
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> list[TopicOutcome]:
        """Change topic configs, which are in effect on return."""
        command = AlterTopicConfigs(topics=tuple(topics), validate_only=validate_only)
        return (await self._submit(command, timeout_ms)).topics

    async def set_cluster_config(
        self,
        upserts: Mapping[str, Json],
        removes: Sequence[str] = (),
        *,
        edits: Sequence[ListEdit] = (),
        is_first_start: bool = False,
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> int:
        """Set, unset and edit cluster properties, which the caller has validated, and return the new config version.

        This broker's copy of the properties may be stale. Callers must neither omit a change that seems to be in
        effect already, nor compute a list from that copy instead of passing `edits`.
        """
        command = SetClusterConfig(
            upserts=dict(upserts), removes=tuple(removes), is_first_start=is_first_start
        )
        if edits:
            command = EditClusterConfig(upserts=command.upserts, removes=command.removes, edits=tuple(edits))
        return (await self.execute(command, timeout_ms)).version

    async def alter_users(
        self, changes: Sequence[UserChange], *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> list[UserOutcome]:
        """Create, update or delete users and return one outcome per user."""
        command = AlterUsers(changes=tuple(changes), secret=secrets.token_bytes(LOGIN_SECRET_BYTES))
        return (await self.execute(command, timeout_ms)).users

    async def create_acls(
        self, acls: Sequence[Acl], *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> list[AclOutcome]:
        """Create ACLs and return one outcome per ACL, in order."""
        return (await self.execute(CreateAcls(acls=tuple(acls)), timeout_ms)).acls

    async def delete_acls(
        self, filters: Sequence[AclFilter], *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> list[AclOutcome]:
        """Delete matching ACLs and return one outcome per filter, in order."""
        return (await self.execute(DeleteAcls(filters=tuple(filters)), timeout_ms)).acls

    async def change_role(
        self, command: CreateRole | DeleteRole | ChangeRole, *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> RoleOutcome:
        """Create, change or delete a role."""
        outcome = (await self.execute(command, timeout_ms)).role
        invariant(outcome is not None, "the decision of a role command lacks its outcome")
        return outcome or RoleOutcome()

    async def allocate_producer_ids(
        self, count: int = PRODUCER_ID_BLOCK, *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> range:
        """Allocate a block of producer ids. Ids are never reused."""
        command = AllocateProducerIds(node_id=self.node_id, count=count)
        decision = await self._submit(command, timeout_ms)
        if decision.refusal is not None:
            raise ControllerError(decision.refusal)
        return range(decision.first_id, decision.first_id + count)

    async def next_producer_id(self) -> ProducerId:
        """Return an unused producer id."""
        try:
            async with asyncio.timeout(PRODUCER_ID_TIMEOUT_MS / 1000), self._ids_lock:
                if not self._ids:
                    self._ids = await self.allocate_producer_ids(timeout_ms=PRODUCER_ID_TIMEOUT_MS)
                taken, self._ids = self._ids[0], self._ids[1:]
                return ProducerId(taken)
        except TimeoutError:
            raise ControllerTimeout(
                "cannot allocate producer ids: the controller did not answer in time"
            ) from None

    async def move_replicas(
        self, moves: Sequence[ReplicaMove], *, timeout_ms: int = TIMEOUT_MS_DEFAULT
    ) -> list[MoveOutcome]:
        """Start or cancel replica moves and return one outcome per partition."""
        return (await self._submit(MoveReplicas(moves=tuple(moves)), timeout_ms)).moves

    async def force_recovery(
        self,
        partitions: Sequence[tuple[str, int]],
        *,
        dead: Sequence[int],
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> list[MoveOutcome]:
        """Recover partitions whose majority was on the `dead` brokers, at the risk of data loss; one outcome per partition."""
        alive = tuple(int(node) for node in self.brokers if self.alive(node))
        command = ForceRecovery(
            partitions=tuple(partitions),
            terms=tuple(self._last_term(topic, index) for topic, index in partitions),
            dead=tuple(dead),
            alive=alive,
        )
        decision = await self._submit(command, timeout_ms)
        if decision.refusal is not None:
            raise CommandRefused(decision.refusal)
        return decision.moves

    def _last_term(self, topic: str, index: int) -> int:
        metadata = self.topics.get(topic)
        if metadata is None or not 0 <= index < len(metadata.partitions):
            return -1
        return self.leaders.get(metadata.partitions[index].log_id).term

    async def raise_archive_start(self, topic_id: UUID, partition: int, log_id: int, offset: int) -> None:
        """Advance the start offset of the partition's log in object storage to `offset`. Records below it count
        as deleted, whether or not they were uploaded.
        """
        for _ in range(ARCHIVE_ATTEMPTS_MAX):
            topic = self.topic_by_id.get(TopicId(topic_id))
            if topic is None:
                return
            archive = topic.partitions[partition].archive or Archive(
                manifest="", start_offset=0, end_offset=0
            )
            if archive.start_offset >= offset:
                return
            later = replace(archive, start_offset=offset)
            change = ArchiveChange(
                topic_id=topic_id,
                partition=partition,
                log_id=log_id,
                replaces=archive.manifest,
                archive=later,
            )
            await self.execute(
                ArchivePartitions(changes=(change,))
            )  # ignored if the manifest changed meanwhile
        raise ControllerTimeout("cannot update the start offset: the partition's manifest keeps changing")

    async def finish_move(
        self,
        topic_id: UUID,
        partition: int,
        replicas: Sequence[int],
        *,
        revision: int | None = None,
        timeout_ms: int = TIMEOUT_MS_DEFAULT,
    ) -> None:
        """Record that the move of this revision of the assignment has finished with these replicas."""
        command = FinishMove(
            topic_id=topic_id, partition=partition, replicas=tuple(replicas), revision=revision
        )
        await self._submit(command, timeout_ms)

    async def execute(self, command: Command, timeout_ms: int = TIMEOUT_MS_DEFAULT) -> Decision:
        """Submit a command and return its decision. Raises `CommandRefused` if it was rejected as a whole."""
        decision = await self._submit(command, timeout_ms)
        if decision.refusal is not None:
            raise CommandRefused(decision.refusal, unknown=decision.unknown)
        return decision

    async def _submit(self, command: Command, timeout_ms: int) -> Decision:
        submission = Submission(command, is_dry_run())
        record_submission(submission)
        if submission.is_dry_run:
            # Decide locally: the leader would execute the command.
            await self.catch_up(timeout_ms=timeout_ms)
            submission.decision = replace(decide(self.state, command, self.limits), records=[])
        else:
            submission.decision = await self._send(command, timeout_ms)
        return submission.decision

    async def _send(self, command: Command, timeout_ms: int) -> Decision:
        self._require_available()
        await self.freshness.require_authorized(max(timeout_ms, TIMEOUT_MS_MIN))
        return await self.route.submit(command, timeout_ms)

    def _require_available(self) -> None:
        reason = self._unavailable or self.writer.broken
        if reason is not None:
            raise ControllerUnavailable(reason)
