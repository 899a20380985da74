"""The guarantees that a run checks: at each election, while faults happen, and after healing."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from engine.controller.balancer.reconfiguration import reached
from engine.partition.partition import Partition
from engine.partition.producer_state import REMEMBERED_BATCHES
from engine.raft.errors import RaftRefusal
from engine.raft.group import Group
from engine.wire.errors import RecordError
from tests.simulation.replicas.consumer import check_complete, check_served, consume
from tests.simulation.replicas.host import Host
from tests.simulation.replicas.loop import CURRENT
from tests.simulation.replicas.model import Batch, Entry, Violation, open_transactions
from tests.simulation.replicas.producers import append

if TYPE_CHECKING:
    from tests.simulation.replicas.world import World

DEADLINE_S = 30.0
"""Virtual time for each step after healing: dozens of election timeouts."""


def _last_term(partition: Partition, end_offset: int) -> int:
    return partition.leader_epoch if partition.group is None else partition.group.term_at(end_offset - 1)


def _holds(partition: Partition, entry: Entry) -> bool:
    log = partition.log
    is_in_range = log.start_offset <= entry.offset < log.durable_offset
    # An only replica that is restored from a backup reuses terms, so one offset may match by chance.
    ends = entry.offset + 1, entry.next_offset
    return is_in_range and all(_last_term(partition, end) == entry.term for end in ends)


class Checks:
    """The invariant checks of one run. Each method raises `Violation`."""

    def __init__(self, world: "World") -> None:
        self._world = world
        self._model = world.model
        self._unverified: dict[Host, list[Entry]] = {}
        """Dropped entries that a stopped voter must turn out to have lost."""

    # Elections.

    def leader_changed(self, group: Group) -> None:
        if group.leader == group.node and not group.leads and CURRENT.get().alive:
            end = group.core.end_offset
            self._world.trace(f"node {group.node} is elected in term {group.term} at offset {end}")
            self._model.elected(group.term, group.term_at(end - 1), end)

    def leadership_changed(self, partition: Partition) -> None:
        if partition.leads and CURRENT.get().alive:
            self._check_acknowledged(partition)

    def opened_alone(self, partition: Partition) -> None:
        self._model.elected(partition.leader_epoch, max(partition.log.epochs.latest, 0), partition.end_offset)
        self._check_acknowledged(partition)

    def _check_acknowledged(self, leader: Partition) -> None:
        """A leader has every acknowledged entry, except those that all their holders lost."""
        world = self._world
        missing = self._model.missing(leader.leader_epoch)
        if not missing:
            return
        if not (world.lost_page_cache or world.lost_only_replica):
            raise Violation(f"acknowledged: the leader of term {leader.leader_epoch} lacks {missing[0]}")
        self._model.drop(missing)
        world.counts["dropped"] += len(missing)
        for node in () if leader.group is None else leader.group.configuration.voters:
            host = world.hosts[node]
            self._unverified.setdefault(host, []).extend(missing)
            if host.applied:
                self.restarted(host)

    def restarted(self, host: Host) -> None:
        for entry in self._unverified.pop(host, ()):
            is_trusted = host.partition is not None and host not in self._world.faults.lost_disks
            if is_trusted and _holds(host.partition, entry):
                raise Violation(f"acknowledged: a leader lacks {entry}, which {host} still has")

    # Reads.

    def _committed(self, partition: Partition) -> list[Entry]:
        end = partition.high_watermark
        return self._model.prefix(_last_term(partition, end), end)

    def check_replica(self, host: Host, *, is_current: bool = False) -> None:
        """Check what the host serves now, if it serves consumers."""
        world, partition = self._world, host.partition
        if partition is None or host in world.faults.lost_while_running:
            return
        if partition.log.damage:
            raise Violation(f"false damage: {host} reports {partition.log.damage[0]} on an intact disk")
        awaits_copy = host.group is not None and host.group.core.lost_log
        if partition.log_start_offset and not (world.was_deleting or world.lost_only_replica or awaits_copy):
            raise Violation(f"log start: {host} starts at {partition.log_start_offset} without retention")
        max_bytes = world.random.choice((1, 300, 1 << 20))
        log = self._committed(partition)
        if partition.leads or is_current:
            check_complete(
                str(host),
                partition,
                log,
                max_bytes,
                compacted=world.was_compacted,
                lossy=world.lost_only_replica,
            )
        elif partition.follows:
            check_served(str(host), consume(partition, max_bytes)[0], log)

    # After healing.

    async def _until(self, condition: Callable[[], object], failure: str) -> None:
        world = self._world
        deadline = world.loop.time() + DEADLINE_S
        while not condition():
            if world.loop.time() > deadline:
                states = "; ".join(_describe(host) for host in self._replicas())
                raise Violation(f"{failure}: {world.assignment[1:]}; {states}")
            await asyncio.sleep(0.1)

    def _replicas(self) -> list[Host]:
        return [self._world.hosts[node] for node in sorted(self._world.assignment.holders)]

    def _converged(self) -> bool:
        world = self._world
        leaders = world.leaders()
        if world.assignment.previous or len(leaders) != 1:
            return False
        end = leaders[0].partition.end_offset
        for host in self._replicas():
            partition, group = host.partition, host.group
            if partition is None or not partition.high_watermark == partition.end_offset == end:
                return False
            if group is not None and (
                group.core.needs_refill
                or group.leader != leaders[0].node
                or not reached(group.configuration, world.assignment.replicas, ())
            ):
                return False
        return True

    async def _deliver(self, batch: Batch) -> None:
        task = self._world.loop.create_task(self._world.producers.deliver(batch))
        await self._until(task.done, "no progress")

    async def _check_all(self) -> None:
        await self._until(self._converged, "no convergence")
        for host in self._replicas():
            self.check_replica(host, is_current=True)

    async def after_healing(self, producers: list[asyncio.Task]) -> None:
        world = self._world
        await self._until(lambda: all(task.done() for task in producers), "no progress")
        await self._check_all()
        for producer_id in open_transactions(self._committed(world.leaders()[0].partition)):
            await self._deliver(Batch(producer_id=producer_id, commits=False))  # its marker was dropped
        await asyncio.sleep(world.expiry_s)
        await self._check_all()
        for host in self._replicas():
            await self._until(lambda host=host: self._transfer_to(host), "cannot lead")
            self._check_retries(host)
            await self._deliver(Batch(((b"last", b"%d" % host.node),)))
        await self._check_all()
        self._check_acknowledged(world.leaders()[0].partition)
        await self._until(lambda: not any(host.groups.stalls.current for host in self._replicas()), "stalled")

    def _transfer_to(self, host: Host) -> bool:
        leaders = self._world.leaders()
        if leaders == [host]:
            return host.group is None or host.group.refusal(0) is None
        for leader in leaders:
            with suppress(RaftRefusal):
                leader.process.run(leader.group.transfer_leadership, host.node)
        return False

    def _check_retries(self, leader: Host) -> None:
        """The leader responds to a retry of each producer's last batches with their original offsets."""
        world, partition = self._world, leader.partition
        if world.lost_only_replica:
            return
        by_producer: dict[int, list[Entry]] = {}
        for entry in self._model.logs[partition.leader_epoch]:
            if entry.batch.sequence >= 0:
                by_producer.setdefault(entry.batch.producer_id, []).append(entry)
        for entries in by_producer.values():
            for entry in entries[-REMEMBERED_BATCHES:]:
                if self._batches_sent_after(entry.batch) >= REMEMBERED_BATCHES:
                    continue  # the later ones were dropped, but the producer cannot have this one in flight
                try:
                    result = leader.process.run(append, partition, entry.batch, world.clock.wall_ms())[0]
                except RecordError as error:
                    result = error.code.name
                if result != entry.offset:
                    raise Violation(f"retry: {leader} responds with {result} to a retry of {entry}")
                world.counts["retries"] += 1

    def _batches_sent_after(self, batch: Batch) -> int:
        sent = {entry.batch for log in self._model.logs.values() for entry in log}
        return sum(
            other.producer_id == batch.producer_id and other.sequence > batch.sequence for other in sent
        )


def _describe(host: Host) -> str:
    partition, group = host.partition, host.group
    if partition is None or group is None:
        return f"{host}: {'closed' if partition is None else 'unreplicated'}"
    core = group.core
    return (
        f"{host}: {core.role.value} in term {core.term}, commit {tuple(core.commit)}, end {tuple(core.log.end)}, "
        f"voters {core.configuration.voters}, log {core.integrity.value}"
    )
