"""The end of every run: faults stop, and each partition must serve, finish its move, and agree on all replicas."""

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from engine.partition.producer_state import REMEMBERED_BATCHES
from engine.wire.errors import RecordError
from tests.simulation.cluster.checks import committed
from tests.simulation.cluster.history import History
from tests.simulation.cluster.model import Batch, Entry, Violation, open_transactions
from tests.simulation.cluster.producers import append
from tests.simulation.cluster.repairs import is_blocked, repair
from tests.simulation.cluster.replicas import compare_replicas
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

EXPIRY_S = 3.0
"""Long enough to roll a segment, compact it, and remove its tombstones."""


async def heal_and_check(world: World, requests: Collection[asyncio.Task] = ()) -> None:
    """End all temporary faults, wait for the `requests` in flight, and run the final checks."""
    world.trace("healing")
    world.faults.heal_network()
    world.faults.heal_disks()
    for history in world.histories.values():
        history.producers.stopping = True

    def is_up() -> bool:
        for shard in world.shards:
            shard.disk.steps_left = None
            shard.start()
        return all(task.done() for task in requests) and len(world.ready()) + len(world.gone()) == len(
            world.shards
        )

    await world.until(is_up, "no start")
    await world.until(partial(_has_controller, world), "no controller")
    world.spawn(repair(world))
    await world.until(
        lambda: not any(broker.draining or broker.maintenance for broker in world.brokers.values()),
        "no decommission",
    )
    await world.until(partial(_have_disks_recovered, world), "still failed")
    checked: list[History] = []
    while histories := [each for each in world.histories.values() if each not in checked]:
        await asyncio.gather(*(FinalChecks(world, history).run() for history in histories))
        checked += histories
    if world.faults.had_errors:
        await world.until(lambda: not any(each.reports_failure() for each in world.ready()), "still reported")
        # A restart interrupts an unsafe recovery of the controller, which then needs `recover --majority-lost`.
        await world.until(partial(_is_metadata_refilled, world), "metadata not refilled")
        # The page cache may hide what the disks lack.
        for host in sorted({world.shards[node].host for node in world.faults.had_errors - world.gone()}):
            world.faults.power_cut(host)
        await world.until(is_up, "no start")
        await asyncio.gather(*(FinalChecks(world, each).compare() for each in world.histories.values()))
    await world.until(partial(_has_controller, world), "no controller")
    await world.until(partial(_are_all_members, world), "not a member of the controller's group")
    await world.until(lambda: not world.fences.fenced(), "still fenced")
    await world.until(
        lambda: not any(shard.cluster.groups.stalls.current for shard in world.ready()), "stalled"
    )


def _have_disks_recovered(world: World) -> bool:
    """Return whether no log is suspended or failed because of an injected error. `repair` handles removed files."""
    return not any(
        log.error is not None and log not in shard.storage.watch.missing
        for shard in world.ready()
        if shard.errors.has_failed
        for log in shard.storage.logs.values()
    )


def _is_metadata_refilled(world: World) -> bool:
    """Return whether every remaining shard that lost its controller log has a complete one again."""
    world.faults.forget_refilled()
    return world.faults.lost_metadata <= world.gone()


def _has_controller(world: World) -> bool:
    """Return whether all brokers have applied the whole log of one controller leader, with the same result."""
    clusters = [shard.cluster for shard in world.ready()]
    leaders = [cluster for cluster in clusters if cluster.controller.leading]
    return len(leaders) == 1 and all(
        cluster.controller.applied == leaders[0].log.end
        and cluster.controller.topics == leaders[0].controller.topics
        and cluster.controller.brokers == world.brokers
        for cluster in clusters
    )


def _are_all_members(world: World) -> bool:
    """Return whether every remaining shard is registered, and a member of the controller's group."""
    nodes = {shard.node for shard in world.shards} - world.gone()
    groups = [shard.cluster.log.partition.group for shard in world.ready()]
    return nodes <= world.brokers.keys() and all(
        group is None or nodes <= set(group.configuration.members) for group in groups
    )


class _Ended(Exception):
    """An unsafe recovery has replaced the partition."""


class FinalChecks:
    """The checks of one partition. The balancers may move its replicas and its leadership meanwhile."""

    def __init__(self, world: World, history: History) -> None:
        self._world = world
        self._history = history

    async def run(self) -> None:
        with suppress(_Ended):
            await self._run()

    async def compare(self) -> None:
        """Only compare the replicas with the model and with each other."""
        with suppress(_Ended):
            await self._check_replicas()

    async def _run(self) -> None:
        history = self._history
        await self._until(lambda: all(task.done() for task in history.producers.tasks), "no progress")
        await self._check_replicas()
        for producer_id in open_transactions(committed(history, history.replica(history.leaders()[0]))):
            await self._deliver(Batch(producer_id=producer_id, commits=False))  # its marker was dropped
        cleanup = history.cleanup
        if history.was_compacted or min(cleanup.by_age.age_ms, cleanup.by_size.age_ms) <= EXPIRY_S * 1000:
            await asyncio.sleep(EXPIRY_S)
            await self._until(self._has_expired, "no retention")
            await self._check_replicas()
        for shard in history.holders():
            await self._until(partial(self._transfer_to, shard), f"cannot lead: {shard}")
            if shard in history.leaders():
                self._check_retries(shard)
            await self._deliver(Batch(((b"last", b"%d" % shard.node),)))
        await self._check_replicas()
        await self._until(self._is_advertised, "leader not advertised")

    async def _until(self, condition: Callable[[], object], failure: str) -> None:
        await self._world.until(lambda: self._history.has_ended or condition(), failure, self._history)
        if self._history.has_ended:
            raise _Ended

    async def _deliver(self, batch: Batch) -> None:
        await self._until(self._world.spawn(self._history.producers.deliver(batch)).done, "no progress")

    async def _check_replicas(self) -> None:
        history, checks = self._history, self._world.checks
        await self._until(self.has_converged, "no convergence")
        await self._await_equal_starts()
        checks.check_leader(history, history.replica(history.leaders()[0]), is_last=True)
        for shard in self._voters():
            checks.check_replica(history, shard, is_current=True)
        log = committed(history, history.replica(history.leaders()[0]))
        replicas = {f"{history} on {shard}": history.replica(shard) for shard in self._voters()}
        compare_replicas(replicas, history.cleanup.compaction.offset(log))

    async def _await_equal_starts(self) -> None:
        """Wait for one log start. A former leader that expired more than its successor must lead again (ADR 66)."""
        history, loop = self._history, self._world.loop
        deadline = loop.time() + EXPIRY_S
        await self._until(
            lambda: self._starts_agree() or (loop.time() > deadline and self.has_converged()),
            "no convergence",
        )
        starts = {shard: history.replica(shard).log_start_offset for shard in self._voters()}
        ahead = max(starts, key=starts.get)
        if starts[ahead] > max(starts[history.leaders()[0]], history.requested_trim):
            if starts[ahead] > history.highest_leader_start:
                raise Violation(
                    f"log start: {history} on {ahead} starts at {starts[ahead]}, as no leader did"
                )
            self._world.counts["expired ahead of the leader"] += 1
            await self._until(partial(self._transfer_to, ahead), f"cannot lead: {ahead}")
        await self._until(self._starts_agree, "replicas differ")

    def _starts_agree(self) -> bool:
        starts = (self._history.replica(shard).log_start_offset for shard in self._voters())
        return self.has_converged() and len(set(starts)) == 1

    def _has_expired(self) -> bool:
        """Return whether a short retention, if the topic has one, has emptied the idle partition."""
        history = self._history
        return history.cleanup.by_age.age_ms > EXPIRY_S * 1000 or any(
            each.log_start_offset == each.end_offset for each in map(history.replica, history.leaders())
        )

    def _voters(self) -> list[Shard]:
        """Return the live voters according to the only leader; none without one."""
        leaders = self._history.leaders()
        if len(leaders) != 1:
            return []
        group = self._history.replica(leaders[0]).group
        return [
            each
            for each in self._history.holders()
            if group is None or each.node in group.configuration.voters
        ]

    def has_converged(self) -> bool:
        """Return whether the move has ended unless it is blocked, and all live voters have the leader's log."""
        history, voters = self._history, self._voters()
        blocked = is_blocked(self._world, history)
        if not voters or (history.metadata.previous and not blocked):
            return False
        (leader,) = history.leaders()
        end = history.replica(leader).end_offset
        for shard in voters:
            partition = history.replica(shard)
            if partition is None or not partition.high_watermark == partition.end_offset == end:
                return False
            if shard.node in history.lost_while_running or (
                partition.log.damage and shard.errors.may_be_unreadable
            ):
                return False
            if (group := partition.group) is not None:
                members = group.configuration
                is_placed = set(members.voters) == set(members.members) == set(history.metadata.replicas)
                if group.core.needs_refill or group.leader != leader.node or not (is_placed or blocked):
                    return False
        return True

    def _is_advertised(self) -> bool:
        leaders, metadata = [shard.node for shard in self._history.leaders()], self._history.metadata
        return all(
            [each.cluster.controller.leader_of(metadata).node_id] == leaders for each in self._world.ready()
        )

    def _transfer_to(self, shard: Shard) -> bool:
        history, voters = self._history, self._voters()
        if not voters or shard not in voters or shard.node not in history.metadata.replicas:
            return bool(voters)
        (leader,) = history.leaders()
        if leader is shard:
            partition = history.replica(shard)
            group, limits = partition.group, partition.waiters.min_insync
            if limits is not None and limits.shortage_of_space(limits.required()):
                return False  # gossip about a disk that was full may be a moment behind
            return group is None or group.refusal(0) is None
        leader.process.run(leader.cluster.reconciler.transfer, history.log_id, shard.node)
        return False

    def _check_retries(self, leader: Shard) -> None:
        """The leader responds to a retry of each producer's last batches with their original offsets."""
        world, history = self._world, self._history
        partition = history.replica(leader)
        if history.is_lossy or (partition.group is not None and partition.group.refusal(0) is not None):
            return
        sent = {entry.batch for log in history.model.logs.values() for entry in log}
        by_producer: dict[int, list[Entry]] = {}
        for entry in history.model.logs[partition.leader_epoch]:
            if entry.batch.sequence >= 0 and entry.offset >= history.sequences_lost_below:
                by_producer.setdefault(entry.batch.producer_id, []).append(entry)
        for producer_id, entries in by_producer.items():
            sequences = [batch.sequence for batch in sent if batch.producer_id == producer_id]
            for entry in entries[-REMEMBERED_BATCHES:]:
                if sum(sequence > entry.batch.sequence for sequence in sequences) >= REMEMBERED_BATCHES:
                    continue  # the later ones were dropped, but the producer cannot have this one in flight
                try:
                    result = leader.process.run(append, partition, entry.batch, world.clock.wall_ms())[0]
                except RecordError as error:
                    result = str(error)
                if result != entry.offset:
                    raise Violation(
                        f"retry: {history} on {leader} responds with {result} to a retry of {entry}"
                    )
                world.counts["retries"] += 1
