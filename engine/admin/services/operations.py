"""The Admin API's operations on the cluster: brokers, partition moves, leaderships, balancing and unsafe recovery."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple
from uuid import UUID

from engine.admin.services.hosts import check_decommission, switch_all
from engine.admin.services.partition_health import can_elect
from engine.admin.services.state import (
    CONTROLLER_PARTITION,
    KAFKA_NAMESPACE,
    TIMEOUT_MS,
    PartitionView,
    leader_of,
)
from engine.base.dry_run import is_dry_run
from engine.base.errors import ChangeRefused
from engine.config.cluster_config import ClusterConfig
from engine.controller import conditions
from engine.controller.balancer.autobalancer import Autobalancer
from engine.controller.balancer.leader_tasks import LeaderTasks
from engine.controller.balancer.plans import plan_moves
from engine.controller.decisions.commands import (
    DisablePartitions,
    MoveOutcome,
    ReplicaMove,
    SetDecommission,
    SetMaintenance,
)
from engine.controller.decisions.force_recovery import lost_majority, recovery_command, with_down_shards
from engine.controller.local_partitions import ControllerLog
from engine.controller.members.gossip import Gossip
from engine.controller.peers.balancer_requests import BalancerRequests
from engine.controller.peers.requests import PeerRequests
from engine.controller.peers.unsafe_recovery import UnsafeRecovery
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import Broker
from engine.controller.tables.topics import PartitionMetadata
from engine.model.ids import NodeId
from engine.partition.manager import CONTROLLER_LOG_ID, PartitionManager
from engine.wire.error_codes import ErrorCode

_PartitionKey = tuple[str, str, int]
"""Namespace, topic and partition index."""


class MoveView(NamedTuple):
    """A partition move in progress."""

    namespace: str
    topic: str
    partition: int
    previous: tuple[int, ...]
    current: tuple[int, ...]
    size_bytes: int
    moved_bytes: int


class MoveResult(NamedTuple):
    """The outcome for one partition of a request."""

    namespace: str
    topic: str
    partition: int
    error: str | None


class LostMajorityView(NamedTuple):
    """A partition that cannot elect a leader without lost brokers."""

    namespace: str
    topic: str
    partition: int
    group: int
    """Raft group id."""
    replicas: tuple[int, ...]
    """The brokers that have or had its data, excluding the targets of a move."""
    dead: tuple[int, ...]


class DecommissionView(NamedTuple):
    """The progress of a decommission."""

    finished: bool
    replicas_left: int
    moves: tuple[MoveView, ...]
    failures: tuple[str, ...]
    """``ns/topic/partition`` that no other broker can take."""
    disabled: tuple[str, ...] = ()
    """``ns/topic/partition`` that an operator disabled: they cannot be copied until enabled."""


class Blocker(NamedTuple):
    """A problem that keeps moves or decommissions from finishing."""

    summary: str
    cause: str
    fix: str


class BalancerView(NamedTuple):
    """The partition balancer."""

    status: str
    """off, starting, ready, in_progress or stalled."""
    seconds_since_last_tick: int
    reassignments: int
    unavailable_nodes: tuple[int, ...]
    over_disk_limit_nodes: tuple[int, ...]
    pending_recovery: tuple[str, ...] = ()
    """``ns/topic/partition`` that were force-recovered and do not have their new replicas yet."""
    blockers: tuple[Blocker, ...] = ()


def _result(outcome: MoveOutcome) -> MoveResult:
    error = None if outcome.error is ErrorCode.NONE else outcome.message or outcome.error.name
    return MoveResult(KAFKA_NAMESPACE, outcome.topic, outcome.partition, error)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterOperations:
    """Runs each operation on the broker that can. Methods raise `ChangeRefused` or `ControllerError`."""

    controller: Controller
    controller_log: ControllerLog
    cluster_config: ClusterConfig
    gossip: Gossip
    partitions: PartitionManager
    autobalancer: Autobalancer
    leader_tasks: LeaderTasks
    peer_requests: PeerRequests
    balancer_requests: BalancerRequests
    unsafe_recovery: UnsafeRecovery

    async def set_decommission(self, node_id: int, *, enabled: bool) -> None:
        """Decommission a broker, or recommission it and cancel the moves off it."""
        self._require_controller()
        await self._switch(SetDecommission, node_id, enabled=enabled)
        if not enabled:
            await self._cancel_moves_off({node_id})

    async def set_host_decommission(self, host_id: UUID, *, enabled: bool) -> None:
        """Decommission or recommission all shards of a host, or none."""
        self._require_controller()
        shards = self._shards(host_id)
        nodes = [each.node_id for each in shards]
        unchanged = {each.node_id for each in shards if each.draining == enabled}
        if enabled and len(unchanged) < len(nodes):
            await check_decommission(self.controller.state, shards)
        await switch_all(partial(self._switch, SetDecommission), nodes, enabled=enabled, unchanged=unchanged)
        if not enabled:
            await self._cancel_moves_off(set(nodes))

    async def _switch(
        self, kind: type[SetDecommission | SetMaintenance], node_id: int, *, enabled: bool
    ) -> None:
        await self.controller.execute(kind(node_id=node_id, enabled=enabled), TIMEOUT_MS)

    def _require_controller(self) -> None:
        """Raise `ChangeRefused` if the controller has no majority: no other advice could be followed then."""
        if blocker := self._controller_blocker():
            raise ChangeRefused(503, f"{blocker.summary} ({blocker.cause}): {blocker.fix}")

    async def _cancel_moves_off(self, nodes: set[int]) -> None:
        await self.cancel_moves(move for move in self.moves() if nodes & ({*move.previous} - {*move.current}))

    async def set_maintenance(self, node_id: int, *, enabled: bool) -> None:
        """Enable or disable maintenance mode on all shards of a broker's host, or on none."""
        broker = self.controller.brokers.get(NodeId(node_id))
        shards = [] if broker is None else self._shards(broker.host_key)
        await switch_all(
            partial(self._switch, SetMaintenance),
            [node_id, *(each.node_id for each in shards if each.node_id != node_id)],
            enabled=enabled,
            unchanged={each.node_id for each in shards if each.maintenance == enabled},
        )

    def _shards(self, host_key: UUID | NodeId) -> list[Broker]:
        shards = [each for each in self.controller.brokers.values() if each.host_key == host_key]
        if not shards:
            raise ChangeRefused(404, f"host {host_key} not found")
        return shards

    async def move(self, topic: str, partition: int, replicas: Sequence[int]) -> None:
        """Move a partition's replicas."""
        move = ReplicaMove(topic=topic, partition=partition, replicas=tuple(replicas))
        (outcome,) = await self._move([move])
        if outcome.error is not None:
            raise ChangeRefused(400, outcome.error)

    async def cancel_moves(self, moves: Iterable[MoveView]) -> Sequence[MoveResult]:
        """Return moving partitions to their previous replicas."""
        commands = [ReplicaMove(topic=move.topic, partition=move.partition, replicas=None) for move in moves]
        return await self._move(commands) if commands else []

    async def _move(self, moves: Sequence[ReplicaMove]) -> Sequence[MoveResult]:
        outcomes = await self.controller.move_replicas(moves, timeout_ms=TIMEOUT_MS)
        return [_result(outcome) for outcome in outcomes]

    async def transfer(self, partition: PartitionView, target: int | None) -> None:
        """Transfer a leadership to `target`, or to the best follower."""
        if target is not None and NodeId(target) not in self.controller.brokers:
            raise ChangeRefused(404, f"broker with id {target} not found")
        if (partition.namespace, partition.topic, partition.partition) == CONTROLLER_PARTITION:
            leader = int(self.controller.controller_id)
        else:
            leader = partition.leader
        if leader < 0:
            raise ChangeRefused(503, "the partition has no leader")
        if target == leader:
            return
        if target is not None and partition.replicas and target not in partition.replicas:
            raise ChangeRefused(400, f"broker {target} has no replica of the partition")
        if is_dry_run():
            return
        self.balancer_requests.mute_leader_balancer(partition.group)
        reason = await self.peer_requests.transfer(partition.group, leader, target)
        if reason is not None:
            raise ChangeRefused(503, reason)

    async def set_disabled(self, topic: str, partition: int | None, *, disabled: bool) -> None:
        """Disable or enable a partition, or with None all partitions of the topic."""
        await self.controller.execute(
            DisablePartitions(topic=topic, partition=partition, disabled=disabled), TIMEOUT_MS
        )

    async def rebalance(self) -> None:
        """Ask the controller leader to spread replicas evenly."""
        reason = await self.balancer_requests.rebalance()
        if reason is not None:
            raise ChangeRefused(503, reason)

    def moves(self) -> Sequence[MoveView]:
        """List the moves in progress."""
        return [
            self._view(topic.name, partition)
            for topic in self.controller.topics.values()
            for partition in topic.partitions
            if partition.previous
        ]

    def _view(self, topic: str, metadata: PartitionMetadata) -> MoveView:
        replica = self.partitions.replica(topic, metadata.index)
        size = moved = 0
        if replica is not None:
            size = replica.log.size_bytes
            group, start = replica.group, replica.log_start_offset
            if group is not None and group.leads and replica.end_offset > start:
                added = [NodeId(node) for node in metadata.replicas if node not in metadata.previous]
                span = replica.end_offset - start
                done = [max(group.followers.durable_offset_of(node) - start, 0) / span for node in added]
                moved = int(size * min(done, default=0.0))
        return MoveView(
            KAFKA_NAMESPACE,
            topic,
            metadata.index,
            metadata.previous,
            metadata.replicas,
            size,
            min(moved, size),
        )

    def decommission(self, node_id: int) -> DecommissionView:
        """Report the progress of a broker's decommission."""
        broker = self.controller.brokers.get(NodeId(node_id))
        if broker is None:
            if node_id in self.controller.state.brokers.removed:
                return DecommissionView(finished=True, replicas_left=0, moves=(), failures=())
            raise ChangeRefused(404, f"broker {node_id} does not exist")
        return self._progress([broker])

    def host_decommission(self, host_id: UUID) -> DecommissionView:
        """Report the progress of a host's decommission. The host is unknown once it has finished."""
        return self._progress(self._shards(host_id))

    def _progress(self, brokers: Sequence[Broker]) -> DecommissionView:
        for broker in brokers:
            if not broker.draining:
                raise ChangeRefused(400, f"Node {broker.node_id} is not decommissioning")
        held = [each for broker in brokers for each in self.controller.state.topics.held_by(broker.node_id)]
        moves = [self._view(topic.name, each) for topic, each in held if each.previous]
        disabled = [f"{KAFKA_NAMESPACE}/{topic.name}/{each.index}" for topic, each in held if each.disabled]
        stuck = [f"{KAFKA_NAMESPACE}/{topic}/{index}" for topic, index in self._unplaceable()]
        return DecommissionView(
            finished=False,
            replicas_left=len(held),
            moves=tuple(moves),
            failures=tuple(name for name in stuck if name not in disabled),
            disabled=tuple(disabled),
        )

    def _unplaceable(self) -> Sequence[tuple[str, int]]:
        """Return the partitions on decommissioning brokers that no other broker can take now."""
        state = self.controller.state
        if not any(broker.draining for broker in state.brokers.by_id.values()):
            return ()
        alive = [node for node in state.brokers.by_id if self.gossip.alive(node)]
        return plan_moves(state, alive, even=False, avoid=self.autobalancer.excluded()).stuck

    def majority_lost(self, dead: Sequence[int]) -> Sequence[LostMajorityView]:
        """List the partitions that need one of these brokers, the controller's first.

        A live broker counts only for the logs that it reports as lost.
        """
        alive = {node for node in dead if self.controller.is_running(node)}
        lost_logs = {node: self._lost_logs(node) for node in alive}
        views = [controller] if (controller := self._lost_controller(dead)) else []
        for lost in lost_majority(self.controller.state, dead, lost_logs):
            metadata = lost.partition
            if metadata.previous and leader_of(self.controller, metadata) >= 0:
                continue  # the voters at this step of its move have a majority
            views.append(
                LostMajorityView(
                    KAFKA_NAMESPACE, lost.topic.name, metadata.index, metadata.log_id, lost.members, lost.dead
                )
            )
        listed = {view.group for view in views if view.namespace == KAFKA_NAMESPACE}
        return views + [
            view for view in self._blocked_by_unverified(set(dead) - alive) if view.group not in listed
        ]

    def _lost_controller(self, dead: Collection[int]) -> LostMajorityView | None:
        is_running = self.controller.is_running
        lost = [node for node in dead if not is_running(node) or CONTROLLER_LOG_ID in self._lost_logs(node)]
        members = self.unsafe_recovery.lost_members(lost)
        return None if members is None else LostMajorityView(*CONTROLLER_PARTITION, 0, *members)

    def _blocked_by_unverified(self, dead: Collection[int]) -> Iterator[LostMajorityView]:
        """Yield the partitions that keep a majority without `dead`, but cannot elect a leader because those
        replicas may have lost unflushed writes in a crash (ADR 54).
        """
        unverified = self._unverified_logs()
        lost_logs = {node: self._lost_logs(node) - log_ids for node, log_ids in unverified.items()}
        for topic in self.controller.topics.values():
            for metadata in topic.partitions:
                members = metadata.holders
                dead_members = tuple(node for node in members if node in dead)
                if not dead_members or metadata.disabled or leader_of(self.controller, metadata) >= 0:
                    continue
                survivors = [node for node in members if node not in dead]
                lost = [node for node in survivors if metadata.log_id in lost_logs.get(node, ())]
                unverified_nodes = [node for node in survivors if metadata.log_id in unverified.get(node, ())]
                if can_elect(members, up=survivors, lost=lost) and not can_elect(
                    members, up=survivors, lost=lost, unverified=unverified_nodes
                ):
                    yield LostMajorityView(
                        KAFKA_NAMESPACE, topic.name, metadata.index, metadata.log_id, members, dead_members
                    )

    async def force_recover(
        self, dead: Sequence[int], partitions: Sequence[_PartitionKey]
    ) -> Sequence[MoveResult]:
        """Recover partitions from their surviving replicas. A live broker loses only the logs that it reports as lost."""
        # A decommission removes each shard as soon as it is empty, so a repeated command may name removed ones.
        named = [node for node in dead if node not in self.controller.state.brokers.removed]
        alive, dead = self._split_alive_and_dead(named)
        planned = self._recovery_plan(named)
        self._require_controller_survivors(named)
        results: list[MoveResult] = []
        accepted = []
        for entry in partitions:
            if entry in planned and (reason := self._absent_survivor(planned[entry], named)):
                results.append(MoveResult(*entry, reason))
            else:
                accepted.append(entry)
        remaining = await self._recover_by_election(
            accepted, results, alive=alive, dead=dead, with_majority=self._with_majority(planned, dead)
        )
        return results + await self._force_reconfiguration(remaining, dead)

    def _split_alive_and_dead(self, named: Sequence[int]) -> tuple[list[int], list[int]]:
        """Return the live and the dead brokers. Raises `ChangeRefused` if one is unknown, or alive with all its logs."""
        alive, dead = [], []
        for node in named:
            if NodeId(node) not in self.controller.brokers:
                raise ChangeRefused(400, f"broker with id {node} not found")
            if not self.controller.is_running(node):
                dead.append(node)
            elif self._lost_logs(node):
                alive.append(node)
            else:
                raise ChangeRefused(
                    400, f"broker {node} is alive: only a permanently lost broker can be declared dead"
                )
        return alive, dead

    def _recovery_plan(self, named: Sequence[int]) -> dict[_PartitionKey, LostMajorityView]:
        return {(view.namespace, view.topic, view.partition): view for view in self.majority_lost(named)}

    def _with_majority(self, partitions: Iterable[_PartitionKey], dead: Sequence[int]) -> set[_PartitionKey]:
        """Return the Kafka partitions that keep a majority of their members without `dead`."""
        lost = {
            (entry.topic.name, entry.partition.index) for entry in lost_majority(self.controller.state, dead)
        }
        return {entry for entry in partitions if entry[0] == KAFKA_NAMESPACE and entry[1:] not in lost}

    async def _recover_by_election(
        self,
        partitions: Sequence[_PartitionKey],
        results: list[MoveResult],
        *,
        alive: Sequence[int],
        dead: Sequence[int],
        with_majority: Collection[_PartitionKey],
    ) -> list[_PartitionKey]:
        """Let incomplete replicas vote, and add to `results`. Returns the partitions that still need new members."""
        if alive:
            lost_logs = {node: self._lost_logs(node) for node in alive}
            partitions = await self._accept_losses(lost_logs, partitions, results)
            if not dead:
                return []
        # Partitions that keep their members also need the votes of their unverified replicas.
        if dead and (resumed := [entry for entry in partitions if entry in with_majority]):
            await self._accept_losses(self._unverified_logs(), resumed, results)
        if alive:
            recoverable = self._recovery_plan(dead)
            partitions = [entry for entry in partitions if entry in recoverable]
        return [entry for entry in partitions if entry not in with_majority]

    async def _force_reconfiguration(
        self, partitions: Sequence[_PartitionKey], dead: Sequence[int]
    ) -> list[MoveResult]:
        """Remove `dead` from the partitions' members. The controller comes first, because it commits the other changes."""
        results = []
        if CONTROLLER_PARTITION in partitions:
            reason = await self.unsafe_recovery.force_controller(dead)
            results.append(MoveResult(*CONTROLLER_PARTITION, reason))
            if reason is not None:
                return results
        others = [(topic, index) for namespace, topic, index in partitions if namespace == KAFKA_NAMESPACE]
        if others:
            outcomes = await self.controller.force_recovery(others, dead=dead, timeout_ms=TIMEOUT_MS)
            results += [_result(entry) for entry in outcomes]
        return results

    def _require_controller_survivors(self, named: Collection[int]) -> None:
        """Raise `ChangeRefused` if the controller cannot be recovered because of brokers that are down and not named."""
        down = [
            node
            for node in sorted(self.controller.brokers)
            if node not in named and not self.controller.is_running(node)
        ]
        if down and self._lost_controller([*named, *down]):
            raise ChangeRefused(
                400,
                "the controller has no majority, and these brokers are down too and may have the newest metadata: "
                f"{', '.join(map(str, down))}. Start them or, if they are permanently lost, run "
                f"{recovery_command({*named, *down})}",
            )

    def _absent_survivor(self, view: LostMajorityView, named: Collection[int]) -> str | None:
        """Return an error if replicas that lost their logs could elect a leader while a survivor is down."""
        is_running = self.controller.is_running
        down = [node for node in view.replicas if node not in named and not is_running(node)]
        if not down or not any(is_running(node) for node in view.replicas if node in named):
            return None
        running = set(filter(is_running, self.controller.brokers))
        command = recovery_command({*named, *with_down_shards(self.controller.state, down, running)})
        return (
            f"broker {down[0]} is down, and may have the only complete replica: start that broker or, if it is "
            f"permanently lost, run {command}"
        )

    def _lost_logs(self, node: int) -> set[int]:
        """Return the ids of the logs that the broker lost and has not yet copied from other replicas."""
        report = self.gossip.report_of(node)
        return set() if report is None else set(report.refilling)

    def _unverified_logs(self) -> dict[int, set[int]]:
        """Return, by live broker, the ids of the write-cached logs that may have lost unflushed writes in a crash."""
        reports = {node: self.gossip.report_of(node) for node in self.controller.brokers}
        return {
            node: set(report.unverified)
            for node, report in reports.items()
            if report is not None and self.gossip.alive(node)
        }

    async def _accept_losses(
        self,
        incomplete: Mapping[int, set[int]],
        partitions: Sequence[_PartitionKey],
        results: list[MoveResult],
    ) -> Sequence[_PartitionKey]:
        """Allow the `incomplete` replicas (log ids by broker) to vote despite their lost records.

        Returns the partitions for which every such broker confirmed.
        """
        topics = self.controller.topics
        log_ids = {}
        incomplete = {node: set(held) for node, held in incomplete.items()}
        for partition_key in partitions:
            namespace, name, index = partition_key
            topic = topics.get(name) if namespace == KAFKA_NAMESPACE else None
            if partition_key == CONTROLLER_PARTITION:
                log_ids[partition_key] = CONTROLLER_LOG_ID
            elif topic is not None and 0 <= index < len(topic.partitions):
                metadata = topic.partitions[index]
                log_ids[partition_key] = metadata.log_id
                # These elections need every replica's vote; see `raft.salvage`.
                running = list(filter(self.controller.is_running, metadata.holders))
                for node in running if metadata.previous or len(running) == len(metadata.holders) else ():
                    incomplete.setdefault(node, set()).add(metadata.log_id)
        failures = {}
        for node, held in incomplete.items():
            lost = held & set(log_ids.values())
            reason = await self.unsafe_recovery.accept_loss(node, lost) if lost else None
            if reason is not None:
                failures.update(dict.fromkeys(lost, reason))
        results += [
            MoveResult(*partition_key, failures.get(log_id)) for partition_key, log_id in log_ids.items()
        ]
        return [partition_key for partition_key, log_id in log_ids.items() if log_id not in failures]

    def balancer(self) -> BalancerView:
        """Report the balancer's status."""
        moving = len(self.moves())
        down = tuple(node for node in sorted(self.controller.brokers) if not self.gossip.alive(node))
        leader = self.gossip.report_of(int(self.controller.controller_id))
        stuck = self._unplaceable()
        blockers = tuple(self._blockers(stuck))
        if self.cluster_config.get("partition_autobalancing_mode") == "off":
            status = "off"
        elif stuck or blockers or (leader is not None and leader.balancer_stalled):
            status = "stalled"
        else:
            status = "in_progress" if moving or self.autobalancer.has_violations() else "ready"
        full = set(self.autobalancer.over_disk_limit())
        for node in self.controller.brokers:
            report = self.gossip.report_of(node)
            if report is not None and report.under_pressure:
                full.add(int(node))
        pending = tuple(
            f"{KAFKA_NAMESPACE}/{topic.name}/{partition.index}"
            for topic in self.controller.topics.values()
            for partition in topic.partitions
            if partition.forced
        )
        return BalancerView(
            status, self.leader_tasks.seconds_since_pass, moving, down, tuple(sorted(full)), pending, blockers
        )

    def _blockers(self, stuck: Sequence[tuple[str, int]]) -> Iterable[Blocker]:
        if blocker := self._controller_blocker():
            return [blocker]
        state = self.controller.state
        running = set(filter(self.controller.is_running, state.brokers.by_id))
        by_fix: dict[str, Blocker] = {}  # the shards of a host share one
        for kind, subject, cause, fix in (
            *conditions.move_problems(state, running),
            *conditions.decommission_problems(state, running, stuck),
        ):
            step = fix or kind.fix.format(subject=subject)
            by_fix.setdefault(step, Blocker(kind.summary.format(subject=subject), cause, step))
        return by_fix.values()

    def _controller_blocker(self) -> Blocker | None:
        if self.controller.controller_id >= 0:
            return None
        down = [node for node in sorted(self.controller.brokers) if not self.controller.is_running(node)]
        if not self._lost_controller(down):
            return None
        return Blocker(
            "the controller has no leader",
            f"a majority is down or unreachable: broker {', '.join(map(str, down))}",
            f"start them, or repair the network; if they are permanently lost, run {recovery_command(down)}",
        )
