"""Periodic tasks of the controller leader: controller group membership, replica moves, leader balancing,
decommissions.

This module schedules and executes the plans of `plans` and `continuous_plans`. It runs on every broker, and
is idle unless the broker is the controller leader.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from enum import IntEnum

from engine.base.errors import OperatingError
from engine.base.tasks import BackgroundTask
from engine.controller.balancer import reconfiguration
from engine.controller.balancer.autobalancer import Autobalancer
from engine.controller.balancer.plans import (
    HOSTS_FOR_REPLICATION,
    MovePlan,
    choose_voters,
    plan_leaders,
    plan_moves,
    plan_preferred_leaders,
    single_replica_topics,
)
from engine.controller.decisions.commands import RemoveBroker, ReplicaMove, SetClusterVersion
from engine.controller.decisions.limits import Limits
from engine.controller.errors import ControllerError
from engine.controller.members.gossip import Gossip
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import BrokerRegistered
from engine.controller.tables.records import Record
from engine.controller.tables.versions import next_version
from engine.model.ids import NodeId
from engine.partition.partition import Partition
from engine.raft.fitness import Fitness

logger = logging.getLogger(__name__)

PASS_S = 0.25
"""The interval between two runs of the periodic tasks."""
VOTERS_MAX = 5
"""Maximum number of voters in the controller group; further brokers are learners."""
BALANCE_EVERY_S = 1.0
SUGGESTED_TOPICS_MAX = 10
"""Topics named in the command that the log suggests."""
LEADERS_EVERY_S = 5.0
LEADER_TRANSFERS_MAX = 50
LEADER_TRANSFERS_SHARE = 0.05
"""One pass transfers `LEADER_TRANSFERS_MAX` leaderships, or this share of all if that is more."""
REORDERS_MAX = 500
"""The number of preferred leaders that one pass of a rebalance changes."""
MUTED_S = 300.0
"""How long the balancer leaves a leadership alone after an operator moved it (leader_balancer_mute_timeout)."""
MUTED_MAX = 10_000
REMOVED_MEMBER_S = 2.0
"""How long a removed broker stays a learner of the controller log, so that it reads the record of its removal."""
ABSENT_BOOTSTRAP_BROKER_S = 60.0
"""A bootstrap broker that never registered loses its vote after this long without contact: its host may have
been replaced.
"""
SETTLED_S = 5.0
"""How long leader balancing pauses after a broker joins or fails, or the controller leader changes."""

Transfer = Callable[[int, int, int], Awaitable[str | None]]
"""(log id, leader, target) → the reason for a failure, or None."""


class _Trigger(IntEnum):
    """The cause of a pending automatic rebalance. Each includes the work of those before it."""

    NONE = 0
    POSTPONED = 1
    """The last rebalance skipped degraded partitions."""
    BROKER_STARTED = 2
    """Spread only replicas: a restart must not undo an operator's choice of preferred leaders."""
    BROKER_JOINED = 3
    """Spread preferred leaders too."""


class LeaderTasks:
    """The background task that runs the controller leader's periodic work. Event loop thread only."""

    def __init__(
        self,
        controller: Controller,
        gossip: Gossip,
        controller_partition: Callable[[], Partition],
        transfer: Transfer,
        autobalancer: Autobalancer,
        properties: Callable[[], Mapping[str, object]],
        fitness: Fitness | None = None,
    ) -> None:
        self._fitness = fitness or Fitness()
        self._controller = controller
        self._gossip = gossip
        self._controller_partition = controller_partition
        self._transfer = transfer
        self._autobalancer = autobalancer
        self._properties = properties
        self._task = BackgroundTask(self._run, "controller leader tasks")
        self._alive: frozenset[int] = frozenset()
        self._cluster_changed_at = 0.0
        self._balanced_at = 0.0
        self._leaders_balanced_at = 0.0
        self._removed_at = 0.0
        self._muted: dict[int, float] = {}
        self._committed: dict[frozenset[int], int] = {}
        """The high watermark of the controller log at the last pass, keyed by that pass's target voters."""
        self.rebalance_requested = False
        """Whether an operator requested that replicas and preferred leaders be spread, which holds in every mode."""
        self._trigger = _Trigger.NONE
        self._known_brokers: set[int] = set()
        self.plan = MovePlan()
        """The latest move plan computed on this broker."""
        self._plan_inputs: object = None
        self._balanced_inputs: object = None
        """The inputs of the last leadership plan, if it was empty. Planning visits every partition."""

    def start(self) -> None:
        self._controller.on_records.append(self._on_records)
        self._controller.on_leadership.append(self._leadership_changed)
        self._known_brokers = set(self._controller.brokers)
        self._task.start()

    async def close(self) -> None:
        await self._task.stop()

    @property
    def seconds_since_pass(self) -> int:
        """Seconds since the last check of replica placement."""
        return int(asyncio.get_running_loop().time() - self._balanced_at) if self._balanced_at else 0

    def _on_records(self, records: Sequence[Record]) -> None:
        for record in records:
            if isinstance(record, BrokerRegistered):
                self._cluster_changed_at = asyncio.get_running_loop().time()
                node = record.broker.node_id
                if self._is_automatic:
                    is_new = (
                        node not in self._known_brokers
                        and self._controller.leading
                        and self._controller.topics
                    )
                    self._trigger = max(
                        self._trigger, _Trigger.BROKER_JOINED if is_new else _Trigger.BROKER_STARTED
                    )
                self._known_brokers.add(node)

    @property
    def _is_automatic(self) -> bool:
        return self._properties().get("partition_autobalancing_mode") != "off"

    def _leadership_changed(self, _leading: bool) -> None:  # noqa: FBT001 - the signature of the event
        self._known_brokers = set(self._controller.brokers)
        self._cluster_changed_at = asyncio.get_running_loop().time()

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(PASS_S)
            try:
                if self._controller.leading:
                    await self._run_tasks()
            except OperatingError as error:
                logger.info("controller leader tasks will be retried: %s", error)
                await asyncio.sleep(1)
            except Exception:
                logger.exception("controller leader tasks failed")
                await asyncio.sleep(5)

    async def _run_tasks(self) -> None:
        loop = asyncio.get_running_loop()
        self._update_members()
        alive = frozenset(node for node in self._controller.brokers if self._gossip.alive(node))
        await self._raise_version(alive)
        if alive != self._alive:
            self._alive, self._cluster_changed_at = alive, loop.time()
        if loop.time() - self._balanced_at > BALANCE_EVERY_S:
            self._balanced_at = loop.time()
            await self._balance(alive)
        settled = loop.time() - self._cluster_changed_at > SETTLED_S
        if settled and loop.time() - self._leaders_balanced_at > LEADERS_EVERY_S:
            self._leaders_balanced_at = loop.time()
            await self._balance_leaders(alive)

    def _update_members(self) -> None:
        """Step the controller group (group 0) towards its target: the oldest broker per host as voter, the
        rest as learners.
        """
        group = self._controller_partition().group
        if group is None:
            return
        brokers = self._controller.brokers.values()
        staying = sorted(broker.node_id for broker in brokers if not broker.draining)
        # Bootstrap brokers that have not registered yet, and removed brokers, remain members for a grace period.
        now = asyncio.get_running_loop().time()
        removed = self._controller.state.brokers.removed
        known = {*staying, *(broker.node_id for broker in brokers)}
        leaving = sorted(broker.node_id for broker in brokers if broker.draining)
        for node in group.configuration.members:
            if node in removed:
                if now - self._removed_at < REMOVED_MEMBER_S:
                    leaving.append(node)
            elif node not in known and self._gossip.silent_s(node) < ABSENT_BOOTSTRAP_BROKER_S:
                staying.append(node)
        hosts = {broker.node_id: broker.host_key for broker in brokers}
        voting = group.configuration.voters
        voters = choose_voters(
            voting,
            # Promoting a dead broker would block every later change.
            [node for node in staying if node in voting or self._gossip.alive(node)],
            lambda node: hosts.get(NodeId(node), node),
            at_most=VOTERS_MAX,
        )
        learners = [node for node in (*staying, *leaving) if node not in voters]
        if not voters:
            return
        # A new voter must have the record that changed the target: its host may have failed just before.
        target = frozenset(voters)
        committed, self._committed = self._committed.get(target), {target: group.high_watermark}
        reconfiguration.step(group, voters, learners, committed=committed, fitness=self._fitness)

    async def _raise_version(self, alive: frozenset[int]) -> None:
        """Activate the next cluster version once every broker is up and supports it."""
        state = self._controller.state
        brokers = state.brokers.by_id.values()
        version = next_version(state.features.version, [broker.versions for broker in brokers])
        group = self._controller_partition().group
        known = {broker.node_id for broker in brokers}
        if (
            version is None
            or not known <= alive
            or not known >= set(group.configuration.members if group else ())
        ):
            return
        if self._properties().get("features_auto_enable") is False:
            return
        await self._controller.execute(SetClusterVersion(version=version))
        logger.info("cluster version %d is active: all brokers support it", version)

    async def _balance(self, alive: frozenset[int]) -> None:
        state = self._controller.state
        settled = asyncio.get_running_loop().time() - self._cluster_changed_at > SETTLED_S / 2
        trigger = self._trigger if self._is_automatic else _Trigger.NONE
        requested = self.rebalance_requested or trigger is _Trigger.BROKER_JOINED
        triggered = requested or trigger is _Trigger.BROKER_STARTED
        even = (triggered or trigger is _Trigger.POSTPONED) and settled
        avoid = self._autobalancer.excluded()
        unavailable, refilling = self._autobalancer.unavailable(), self._autobalancer.refilling()
        repair = (requested or self._is_automatic) and settled
        factor = Limits.of(self._properties()).internal_replication_factor if settled else 1
        inputs = (self._controller.applied, alive, even, avoid, factor, repair, unavailable, refilling)
        if self.plan.moves or inputs != self._plan_inputs:
            self._plan_inputs = inputs
            self.plan = plan_moves(
                state,
                alive,
                even=even,
                avoid=avoid,
                internal_factor=factor,
                repair=repair,
                unavailable=unavailable,
                refilling=refilling,
            )
        plan = self.plan
        if plan.moves:
            logger.info("moving %d partition(s)", len(plan.moves))
            await self._move(plan.moves)
        elif state.topics.moving:
            self._autobalancer.moves_started()
        elif even and requested and (reorders := plan_preferred_leaders(state, alive, at_most=REORDERS_MAX)):
            logger.info("changing the preferred leader of %d partition(s)", len(reorders))
            await self._move(reorders)
        else:
            if even:
                self.rebalance_requested = False
                self._trigger = _Trigger.POSTPONED if plan.postponed else _Trigger.NONE
            if even and triggered:
                self._suggest_replication()
            else:
                await self._move_off_violating_brokers()
        for broker in list(self._controller.brokers.values()):
            if broker.draining and not state.topics.has_replicas_on(broker.node_id):
                await self._remove_broker(broker.node_id)

    def _suggest_replication(self) -> None:
        """Log how to replicate single-replica topics, whose replication factor does not rise when brokers join."""
        single = single_replica_topics(self._controller.state)
        if single:
            logger.info(
                "%d topic(s) have a single replica and the cluster has hosts for more; to replicate them: "
                "rpk topic alter-config %s --set replication.factor=%d",
                len(single),
                " ".join(single[:SUGGESTED_TOPICS_MAX]),
                HOSTS_FOR_REPLICATION,
            )

    async def _move_off_violating_brokers(self) -> None:
        """Start the next moves off full and unavailable brokers, if any."""
        moves = await self._autobalancer.next_step()
        if not moves:
            return
        logger.warning(
            "disks over the limit: brokers %s; unavailable: brokers %s; moving %d partition(s) off them",
            list(self._autobalancer.over_disk_limit()),
            list(self._autobalancer.unavailable()),
            len(moves),
        )
        await self._move(moves)
        self._autobalancer.moves_started()

    async def _move(self, moves: Sequence[ReplicaMove]) -> None:
        for outcome in await self._controller.move_replicas(moves):
            if outcome.error:
                logger.info("cannot move %s/%d: %s", outcome.topic, outcome.partition, outcome.message)

    async def _remove_broker(self, node_id: int) -> None:
        """Remove a decommissioned broker that has no replicas left: first from group 0, then from the brokers table."""
        group = self._controller_partition().group
        if node_id == self._controller.node_id:
            return  # it transfers its leadership first, see `replica_reconciler`
        if group is not None and node_id in group.configuration.voters:
            return
        logger.info("broker %d has no replicas left: removing it from the cluster", node_id)
        self._removed_at = asyncio.get_running_loop().time()
        try:
            await self._controller.execute(RemoveBroker(node_id=node_id))
        except ControllerError as error:
            logger.info("cannot remove broker %d yet: %s", node_id, error)

    def mute_leader_balancer(self, log_id: int) -> None:
        """Exclude a group from leader balancing for `MUTED_S`, after an operator moved its leadership."""
        if len(self._muted) < MUTED_MAX:
            self._muted[log_id] = asyncio.get_running_loop().time() + MUTED_S

    async def _balance_leaders(self, alive: frozenset[int]) -> None:
        if self._properties().get("enable_leader_balancer") is False:
            return
        now = asyncio.get_running_loop().time()
        self._muted = {log_id: until for log_id, until in self._muted.items() if until > now}
        avoid = {*self._fitness.unfit, *self._fitness.recovering}
        inputs = (self._controller.epoch, alive, avoid, set(self._muted))
        if inputs == self._balanced_inputs:
            return
        leaders = {}
        in_sync = {}
        for topic in self._controller.topics.values():
            for partition in topic.partitions:
                known = self._controller.leader_of(partition)
                if partition.log_id not in self._muted:
                    leaders[partition.log_id], in_sync[partition.log_id] = known.node_id, known.in_sync
        plan = plan_leaders(
            self._controller.state,
            leaders,
            alive,
            in_sync,
            at_most=max(LEADER_TRANSFERS_MAX, int(len(leaders) * LEADER_TRANSFERS_SHARE)),
            avoid=avoid,
        )
        self._balanced_inputs = None if plan else inputs
        for move in plan:
            reason = await self._transfer(move.log_id, move.leader, move.target)
            if reason is not None:
                logger.info("cannot transfer leadership of %s/%d: %s", move.topic, move.partition, reason)
