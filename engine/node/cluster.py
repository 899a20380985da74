"""A broker's cluster components: Raft groups, partitions, gossip, the controller and the balancers.

`find_cluster` runs first. A single broker has the same components, but its controller log is unreplicated
until a second broker joins and the log becomes a Raft group.
"""

import asyncio
import logging
import random
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.startup import StartFailed
from engine.base.tasks import TaskSet, settle
from engine.config.raft_timing import RaftTiming
from engine.controller.balancer.autobalancer import Autobalancer
from engine.controller.balancer.leader_tasks import LeaderTasks
from engine.controller.balancer.replica_reconciler import ReplicaReconciler
from engine.controller.errors import RegistrationRefused
from engine.controller.leader_route import LEADERLESS_S
from engine.controller.leaders import Leader
from engine.controller.local_partitions import (
    LocalPartitions,
    open_controller_log,
    was_in_group,
)
from engine.controller.members.formation import MetadataStatus
from engine.controller.members.gossip import Gossip, Report
from engine.controller.members.relays import relay_candidates
from engine.controller.peers.balancer_requests import BalancerRequests
from engine.controller.peers.metadata_check import MetadataCheck
from engine.controller.peers.requests import PeerRequests
from engine.controller.peers.stale_terms import StaleTerms
from engine.controller.peers.unsafe_recovery import UnsafeRecovery
from engine.controller.queries import PeerStatus
from engine.controller.remote import RemoteController
from engine.controller.runtime import Controller
from engine.controller.tables.brokers import BrokerRegistered, BrokerRemoved, count_hosts
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.records import Record
from engine.controller.tables.snapshot import SnapshotPart
from engine.controller.tables.state_copy import StateCopy, read_copy
from engine.model.ids import NO_NODE, NodeId, TopicId
from engine.node.case_folding import ignores_case
from engine.node.controller_group import ControllerGroup
from engine.node.deletion_authority import ClusterAuthority
from engine.node.find_cluster import DiscoveredCluster
from engine.node.fitness_monitor import FitnessMonitor
from engine.node.local_parts import LocalParts
from engine.node.lost_metadata import (
    UNREPLICATED,
    corrupt_metadata_error,
    local_metadata_state,
    lost_metadata_hint,
)
from engine.node.missing_files import handle_missing_files
from engine.node.own_report import own_report, with_replication
from engine.node.peers.addresses import PeerAddresses, set_peer
from engine.node.raft_tempo import RaftTimingUpdater, driver_config, recovery_rate
from engine.node.registration import BrokerIdentity, registration, rpc_address
from engine.partition.follower_room import FollowerRoom, Room
from engine.partition.manager import CONTROLLER_LOG_ID, ClusterTopics, PartitionManager
from engine.partition.partition import Partition
from engine.raft.driver import GroupManager
from engine.raft.fitness import CANNOT_WRITE, most_severe
from engine.raft.group import Group
from engine.raft.ports import Assignment
from engine.rpc.errors import HelloRefused, Refusal
from engine.storage.errors import CorruptFile
from engine.storage.log import Log
from engine.tiered.upload.trims import Trims

logger = logging.getLogger(__name__)

RESIGN_SECONDS_MAX = 2.0
LOG_FAILURE_POLL_S = 0.5
UNREACHABLE_LOG_DELAY_S = 5.0
UNREACHABLE_LOG_INTERVAL_S = 60.0
DIRECTORY_AGE_INTERVAL_S = 3600.0
ALL_REJECTED_TIMEOUT_S = 5.0
"""A starting broker exits if all other brokers reject it for this long."""
LOST_HOSTS_HINT = (
    "; if they are permanently lost, see docs/disaster-recovery.md#a-majority-of-the-hosts-is-lost"
)
COPY_WAITS_FOR = "a controller or all other brokers, because this data directory is a copy"
PERMANENT_REJECTIONS = frozenset(
    {
        Refusal.VERSION,
        Refusal.CLUSTER,
        Refusal.NOT_ADMITTED,
        Refusal.SECRET,
        Refusal.RUNNING,
        Refusal.CERTIFICATE,
    }
)
"""Rejections that only an operator can resolve; address changes resolve themselves."""


class Cluster:
    """Owns and connects the cluster components. Call `open`, `start` and `mark_serving`."""

    def __init__(
        self,
        local: LocalParts,
        identity: BrokerIdentity,
        discovered: DiscoveredCluster,
        backend_type: type[LocalPartitions],
        randomness: random.Random | None = None,
    ) -> None:
        """Create the components without starting them. `backend_type` opens the partitions, and `randomness`
        draws Raft's election timeouts.
        """
        loop = asyncio.get_running_loop()
        membership, storage = discovered.membership, local.storage
        self._local = local
        self._identity = identity
        self._discovered = discovered
        self._formation = discovered.formation
        self._storage = storage
        storage.node_id = membership.node_id
        self.clock = local.clock
        self.network = discovered.network
        self.expelled = discovered.removed.expelled
        """Resolved with the reason when the cluster no longer accepts this broker."""
        timing = RaftTiming.of(self._properties())
        self.groups = GroupManager(
            node=NodeId(membership.node_id),
            storage=storage,
            network=self.network,
            loop=loop,
            assignment=self._assignment,
            config=driver_config(timing),
            randomness=randomness,
        )
        self._raft_timing = RaftTimingUpdater(self.groups, loop, timing)
        topics = ClusterTopics(
            is_known=self._is_known,
            is_disabled=self._is_disabled,
            name_of=self._topic_name,
        )
        self.partitions = PartitionManager(storage, self.clock, topics, self.groups)
        self._follower_room = FollowerRoom(self.clock, self.groups.groups, self._room_of)
        self._distrusts_metadata = CONTROLLER_LOG_ID in storage.lost
        self._replicated = (
            membership.founders != (membership.node_id,)
            or was_in_group(storage, CONTROLLER_LOG_ID)
            or (bool(membership.peers) and self._distrusts_metadata)  # its Raft state may be lost too
        )
        self.log = open_controller_log(storage, self.clock, loop, replicated=self._replicated)
        backend = backend_type(self.partitions, storage)
        peers = PeerStatus(
            alive=lambda node: self.gossip.alive(node),
            is_relayed=lambda node: self.gossip.is_relayed(node),
            is_unreachable=lambda node: self.network.unreachable(node, LEADERLESS_S) is not None,
            takes_partitions=self._takes_partitions,
        )
        self.controller: Controller = Controller(
            log=self.log, backend=backend, properties=self._properties, peers=peers
        )
        self.controller.node_id = NodeId(membership.node_id)
        self.controller.ignores_case = ignores_case(local.disk, local.config.data_directory)
        self.deletion_authority = ClusterAuthority(self.groups, self.controller.freshness)
        self.trims = Trims(self.controller)
        self._metadata_copy = StateCopy(
            local.disk, local.config.data_directory, lambda: self.controller.state, storage.in_background
        )
        self._remote_controller = RemoteController(self.network)
        self.gossip: Gossip = Gossip(
            self.network,
            self.clock,
            node_id=membership.node_id,
            leaders=self.controller.leaders,
            report=self._health_report,
            changed=self._on_peer_health_changed,
            address=rpc_address(local),
            found=partial(set_peer, self.network),
        )
        self.fitness = self.groups.fitness
        self._fitness_monitor = FitnessMonitor(storage, self.controller, self.gossip, self.fitness)
        self.reconciler = backend.reconciler = ReplicaReconciler(
            self.controller, self.partitions, self.groups, self.gossip, self._controller_partition
        )
        self.peer_requests = PeerRequests(
            self.network, self.clock, self.controller, self.log, self.partitions, self.reconciler
        )
        self.autobalancer = Autobalancer(
            self.controller, self.gossip, self._properties, self.peer_requests.replica_sizes
        )
        self.leader_tasks = LeaderTasks(
            self.controller,
            self.gossip,
            self._controller_partition,
            self.peer_requests.transfer,
            self.autobalancer,
            self._properties,
            self.fitness,
        )
        self.balancer_requests = BalancerRequests(self.network, self.controller, self.leader_tasks)
        self.unsafe_recovery = UnsafeRecovery(
            self.network, self.controller, self.log, self.groups, self.gossip
        )
        self._metadata_check = MetadataCheck(
            self.network,
            self.controller,
            self.log,
            self.groups,
            lambda: storage.in_background(partial(read_copy, local.disk, local.config.data_directory)),
        )
        self._tasks = TaskSet()
        self._controller_group = ControllerGroup(self.log, self.groups, NodeId(membership.node_id))
        self._addresses = PeerAddresses(
            discovered, self.controller, self.gossip, self.groups, storage, identity.host_uuid
        )
        self._connect(discovered)

    def _connect(self, discovered: DiscoveredCluster) -> None:
        """Register the callbacks between the components."""
        controller, groups, partitions, network = self.controller, self.groups, self.partitions, self.network
        groups.recovery.bytes_per_second = recovery_rate(self._properties(), self._local.shard_count)
        groups.on_leader_changed.append(self._leader_changed)
        network.on_down.append(groups.node_disconnected)
        network.on_up.append(groups.node_connected)
        network.relay.candidates = partial(relay_candidates, controller)
        groups.hubs.on_links = self.gossip.set_links
        controller.leaders.on_leader.append(self._leader_announced)
        partitions.raise_archive_start = self.trims.record
        controller.save_age = self._storage.set_age
        controller.on_copy = self._on_directory_copy
        self._metadata_check.on_older_copy = self._distrust_metadata
        self._metadata_check.on_conflict = lambda message: settle(self.expelled, StartFailed(message))
        controller.route.remote = self._remote_controller
        # This includes earlier deletions, which gossip can arrive after and a snapshot can skip.
        controller.on_topics_deleted.append(
            lambda _topics: self.gossip.forget_deleted(controller.state.topics.retired(controller.leaders))
        )
        self._remote_controller.before_join = self._controller_group.become_replicated
        discovered.formation.is_registered = self._is_registered
        discovered.formation.metadata = self._metadata
        discovered.removed.node_ids = lambda: controller.state.brokers.removed
        discovered.removed.has_started = lambda: controller.started

    def _properties(self) -> Mapping[str, object]:
        return self._local.cluster_config.values

    # ---- starting

    async def open(self) -> None:
        """Join the controller's Raft group and serve inter-broker requests, without starting the controller."""
        membership = self._discovered.membership
        for peer, (host, port) in membership.peers.items():
            set_peer(self.network, peer, host, port)
        self._metadata_check.serve()
        if self._replicated:
            await self._controller_group.join(membership)
            # A directory that never registered has nothing to compare, and a sole voter no one to compare with.
            if self._storage.age > 1 and local_metadata_state(self._storage) != UNREPLICATED:
                self._metadata_check.begin(self._storage.age, self._identity.process)
        self._remote_controller.serve(self.controller)
        self.gossip.start()
        is_first_shard = self._identity.place is None or self._identity.place.index == 0
        # A new shard would contact every broker. It learns its hub from the controller leader instead.
        if membership.active_version is not None or is_first_shard:
            self._addresses.contact(membership)
        self._tasks.spawn(
            self._formation.secret.roll_out(lambda: self.controller.leading, self._other_brokers)
        )
        self._tasks.spawn(self._addresses.discover_peers())
        self._tasks.spawn(
            StaleTerms(
                self.network, membership.node_id, self.controller.leaders, self.gossip, self.partitions
            ).run()
        )
        self.peer_requests.serve()
        self.balancer_requests.serve()
        self.unsafe_recovery.serve()
        self.controller.on_records.append(self._on_records)
        if self._replicated and membership.founders and membership.node_id == membership.founders[0]:
            self._tasks.spawn(self._controller_group.campaign_first())
        if self._discovered.metadata_lost:
            self.controller.writer.may_bootstrap_cluster = False
        self.groups.start()

    async def start(self) -> None:
        """Start the controller: returns when this broker is registered and its partitions are open."""
        self._fitness_monitor.start()
        self.reconciler.start()
        self.leader_tasks.start()
        command = registration(self._local, self._identity, self._formation.known)
        starting = asyncio.ensure_future(
            self.controller.start(replace(command, age=self._storage.age), is_copy=self._storage.lost.is_copy)
        )
        waiting = asyncio.ensure_future(self._log_missing_brokers())
        refused = asyncio.ensure_future(self._abort_if_rejected())
        failed = asyncio.ensure_future(self._abort_if_log_failed())
        ends: set[asyncio.Future[None] | asyncio.Future[OperatingError]] = {starting, self.expelled}
        try:
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            if not starting.done():
                raise self.expelled.result()
            starting.result()
        except CorruptFile as error:
            raise corrupt_metadata_error(error, self._local.config.file) from error
        finally:
            for task in (starting, waiting, refused, failed):
                task.cancel()
                with suppress(asyncio.CancelledError, OperatingError):
                    await task
        if len(self.controller.brokers) > 1 and self.log.partition.group is None:
            await (
                self._controller_group.become_replicated()
            )  # the metadata was recovered on this broker, and the others replicate it from here
        self.controller.on_records.append(self._metadata_copy.changed)
        self._metadata_copy.start()
        self._fitness_monitor.connect_freshness()
        self._tasks.spawn(self._advance_directory_age())
        self._tasks.spawn(handle_missing_files(self._storage, self.partitions, self.controller))
        self._addresses.save()

    def mark_serving(self) -> None:
        """Tell the other brokers that this one accepts Kafka clients, so that they give it work."""
        self._fitness_monitor.mark_serving()

    async def _on_directory_copy(self, recorded_age: int | None, log_ids: Collection[int]) -> None:
        """Handle a copied data directory. `recorded_age` is None unless the cluster knows that it is outdated."""
        lost, logs = self._storage.lost, self._storage.logs.keys()
        if lost.is_copy:
            doubtful = {*log_ids} - logs if recorded_age is None else {*log_ids, *logs}
            lost.mark_copied(doubtful - {CONTROLLER_LOG_ID})
        if recorded_age is not None:
            await self._on_older_directory_copy(recorded_age, log_ids)
        if lost.is_copy:
            await lost.confirm_copy()

    async def _on_older_directory_copy(self, age: int, log_ids: Collection[int]) -> None:
        """Handle a data directory restored from an older copy: its replicas must catch up before they may vote."""
        self._distrust_metadata(age - 1)
        suspects = {*self._storage.logs, *log_ids} - {CONTROLLER_LOG_ID}
        self._storage.lost.mark_suspect(suspects)
        # Each start that the copy has missed may have raised the epochs of unreplicated logs.
        starts = max(age - self._storage.age, 0) + 1
        for log_id in sorted(suspects.difference(self._storage.key_value.log_ids())):
            self._storage.epoch_floors.doubt(log_id, has_lost=True, starts=starts)
        await self._storage.set_age(age)

    def _distrust_metadata(self, recorded_age: int) -> None:
        """Keep the controller log of an older copy of the data directory from voting."""
        if self._distrusts_metadata:  # already reported, by recovery or for another peer
            return
        self._distrusts_metadata = True
        logger.error(
            "this data directory is an older copy of this broker's (age %d, the cluster has recorded %d): its "
            "replicas take part again after catching up from other brokers; partitions without other replicas are "
            "missing their latest records",
            self._storage.age,
            recorded_age,
        )
        # A copied directory waits for all voters instead (`MetadataCheck`), because they may all be copies.
        if self.log.partition.group is not None and not self._storage.lost.is_copy:
            self.log.partition.group.mark_log_lost()

    async def _advance_directory_age(self) -> None:
        """Increment the data directory's age counter every hour, so that the cluster can detect a restored
        older copy.
        """
        while True:
            await asyncio.sleep(DIRECTORY_AGE_INTERVAL_S)
            if len(self.controller.brokers) > 1:
                try:
                    await self._storage.set_age(self._storage.age + 1)
                    await self.controller.record_directory_age(self._storage.age)
                except (OperatingError, OSError) as error:
                    logger.info("cannot record this data directory's age in the cluster: %s", error)

    async def _log_missing_brokers(self) -> None:
        """Log which brokers are unreachable while the controller has no leader."""
        await asyncio.sleep(UNREACHABLE_LOG_DELAY_S)
        while True:
            missing = [
                f"broker {node_id} at {self.network.unreachable(node_id, 0)}"
                for node_id in sorted(self.network.peers())
                if self.network.unreachable(node_id, 0) is not None
            ]
            others = await self._formation.metadata_of_others()
            hint = lost_metadata_hint(self.network.identity.node_id, self._storage, others)
            logger.warning(
                "waiting for %s; unreachable: %s%s",
                COPY_WAITS_FOR if self._storage.lost.is_copy else "a majority of the cluster's brokers",
                "; ".join(missing) or "none",
                hint or (LOST_HOSTS_HINT if missing else ""),
            )
            await asyncio.sleep(UNREACHABLE_LOG_INTERVAL_S)

    async def _abort_if_log_failed(self) -> None:
        """Abort startup if the controller log stops: this broker could never apply its own registration."""
        while not self.expelled.done():
            partition = self.log.partition
            log, group = partition.log, partition.group
            if error := log.error if log.state.has_stopped else group and group.error:
                self.expelled.set_result(
                    StartFailed(f"the controller log failed: {error}; repair the disk, and start the broker")
                )
            await asyncio.sleep(LOG_FAILURE_POLL_S)

    # ---- rejection by other brokers

    def is_decommissioned(self) -> bool:
        """Return whether this broker was removed, according to its metadata or to a peer's rejection."""
        is_refused = self.expelled.done() and isinstance(self.expelled.result(), RegistrationRefused)
        return is_refused or self.controller.node_id in self.controller.state.brokers.removed

    async def _abort_if_rejected(self) -> None:
        """Abort startup once all contacted brokers have rejected this one for `ALL_REJECTED_TIMEOUT_S`."""
        refused_since: float | None = None
        while not self.expelled.done():
            await asyncio.sleep(ALL_REJECTED_TIMEOUT_S / 10)
            peers = [peer for peer in self.network.peers().values() if peer.up or peer.refused is not None]
            reasons = [
                f"{peer}: {peer.refused}"
                for peer in peers
                if isinstance(peer.refused, HelloRefused) and peer.refused.code in PERMANENT_REJECTIONS
            ]
            now = asyncio.get_running_loop().time()
            if not reasons or len(reasons) < len(peers):
                refused_since = None
            elif refused_since is None:
                refused_since = now
            elif now - refused_since >= ALL_REJECTED_TIMEOUT_S and not self.expelled.done():
                self.expelled.set_result(
                    StartFailed(f"the other brokers of the cluster refuse this one; {reasons[0]}")
                )

    # ---- running

    def configure(self) -> None:
        """Apply changed cluster properties."""
        self._count_hosts()
        self._raft_timing.change_to(RaftTiming.of(self._properties()))
        self.groups.recovery.bytes_per_second = recovery_rate(self._properties(), self._local.shard_count)

    def _metadata(self) -> MetadataStatus:
        return MetadataStatus(local_metadata_state(self._storage), self.controller.controller_id)

    def _is_registered(self, host_uuid: UUID) -> bool:
        return any(broker.host_uuid == host_uuid for broker in self.controller.brokers.values())

    def _takes_partitions(self, node: int) -> bool:
        # Without replicas to open, a start takes a moment, which must not skew a new cluster's first topics.
        return self.fitness.serves(node) or (
            self.fitness.is_starting(node) and not self.controller.state.topics.has_replicas_on(node)
        )

    def _other_brokers(self) -> list[int]:
        return [int(node) for node in self.controller.brokers if node != self.controller.node_id]

    def _controller_partition(self) -> Partition:
        return self.log.partition

    def _leader_changed(self, group: Group) -> None:
        if group.group_id == CONTROLLER_LOG_ID:
            self.log.leader_changed()

    def _leader_announced(self, log_id: int, leader: Leader) -> None:
        if leader.node_id == NO_NODE:
            self.groups.leader_resigned(log_id, leader.term)

    def _is_known(self, topic: str, index: int) -> bool:
        metadata = self.controller.topics.get(topic)
        return metadata is not None and 0 <= index < len(metadata.partitions)

    def _assignment(self, log: Log) -> Assignment | None:
        name, index = log.partition
        topic = self.controller.topics.get(name)
        if topic is None or index >= len(topic.partitions) or topic.partitions[index].log_id != log.log_id:
            return None
        partition = topic.partitions[index]
        term = max(self.controller.leaders.get(log.log_id).term, partition.leader_epoch - 1)
        down = tuple(node for node in partition.holders if not self.controller.is_running(node))
        return Assignment(partition.replicas, partition.previous, partition.forced, term, down)

    def _is_disabled(self, topic: str, index: int) -> bool:
        metadata = self.controller.topics.get(topic)
        return (
            metadata is not None
            and 0 <= index < len(metadata.partitions)
            and metadata.partitions[index].disabled
        )

    def _topic_name(self, topic_id: UUID) -> str | None:
        topic = self.controller.topic_by_id.get(TopicId(topic_id))
        return None if topic is None else topic.name

    def _health_report(self) -> Report:
        stalled = self.controller.leading and self.autobalancer.stalled
        monitor = self._fitness_monitor
        brokers = self.controller.brokers.values() if self.controller.leading else ()
        return replace(
            with_replication(own_report(self._local), self.groups),
            drain=self.reconciler.drain,
            balancer_stalled=stalled,
            unreached_by=self.gossip.unreached_by,
            unfit=str(most_severe(monitor.causes) or ""),
            sync_ms=monitor.sync_ms,
            clean_start_ms=monitor.clean_start_ms,
            maintenance=[each.node_id for each in brokers if each.maintenance],
            controller_offset=self.controller.replayed if self.controller.leading else -1,
            access_offset=self.controller.access_offset if self.controller.leading else -1,
            fenced=self.controller.freshness.is_fenced,
        )

    def _on_peer_health_changed(self) -> None:
        """Handle a change in another broker's liveness or disk space."""
        self.controller.touch()
        before = self.fitness.full_nodes
        self._fitness_monitor.publish()
        full = self.fitness.full_nodes
        if full - before:
            logger.warning(
                "brokers with full disks: %s; partitions that need them for a majority refuse writes with acks=all",
                ", ".join(map(str, sorted(full))),
            )
        elif full != before:
            logger.info("brokers with full disks: %s", ", ".join(map(str, sorted(full))) or "none")
        self.partitions.enforce_replica_space(self._follower_room)

    def _room_of(self, node: NodeId) -> Room | None:
        """Return this shard's share of the room on a full broker's disk, or None if it cannot be relied on."""
        brokers, gossip = self.controller.brokers, self.gossip
        report = gossip.report_of(node)
        if (
            report is None
            or node not in brokers
            or report.unfit in CANNOT_WRITE
            or not gossip.is_on_time(node)
        ):
            return None
        # Any broker that is not full may accept records for it.
        leaders = max(len(brokers) - len(self.fitness.full_nodes), 1)
        return Room(brokers[node].host_key, report.room_bytes // leaders)

    def _on_records(self, records: Sequence[Record]) -> None:
        if any(isinstance(record, (BrokerRegistered, BrokerRemoved, SnapshotPart)) for record in records):
            self._count_hosts()
            self._tasks.spawn(self._addresses.brokers_changed())
        elif any(isinstance(record, ClusterVersionSet) for record in records):
            self._addresses.save()

    def _count_hosts(self) -> None:
        """Count registered hosts and unregistered bootstrap brokers, so that the first topics get the full replication factor."""
        brokers = self.controller.state.brokers
        expected = set(self._discovered.membership.founders).difference(brokers.by_id, brokers.removed)
        self._local.cluster_config.set_hosts(count_hosts(brokers.by_id.values()) + len(expected))

    # ---- stopping

    async def resign(self) -> None:
        """Transfer leaderships while clients are still served, so that none of them waits for an election."""
        self._controller_group.stopping = True
        if len(self.controller.brokers) > 1:
            with suppress(OperatingError):
                await self.reconciler.resign(RESIGN_SECONDS_MAX)

    async def close_controller(self) -> None:
        """Stop the controller, balancing and gossip."""
        await self.leader_tasks.close()
        await self.reconciler.close()
        await self._fitness_monitor.stop()
        await self.controller.close()
        await self.gossip.close()
        await self._metadata_copy.close()
        await self._metadata_check.close()
        await self._tasks.stop()

    async def close_groups(self) -> None:
        """Leave all groups, close the partitions."""
        self._raft_timing.close()
        await self._controller_group.close()
        await self.groups.close()
        self.partitions.close()
