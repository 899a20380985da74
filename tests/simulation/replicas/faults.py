"""The faults and operator actions of a run. Each seed enables a random subset."""

import asyncio
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from engine.partition.errors import PartitionError
from engine.raft.errors import RaftRefusal
from engine.storage.checkpoint import read_checkpoint
from tests.simulation.replicas.disk import HostDisk
from tests.simulation.replicas.host import DATA, LOG_DIRECTORY, Host

if TYPE_CHECKING:
    from tests.simulation.replicas.world import World

OPERATOR_DELAY_S = 3.0
POLICIES = (frozenset({"compact"}), frozenset({"delete"}), frozenset({"compact", "delete"}))
KINDS = (
    "kill",
    "shutdown",
    "power_cut",
    "partition",
    "message_loss",
    "transfer",
    "move",
    "policy_change",
    "delete_records",
    "older_copy",
    "lost_files",
)
"""The fault kinds, each the name of a `Faults` method."""


class Faults:
    """Injects faults within the documented limit: at a time, a minority of the replicas, or one of two, has lost its disk.

    The only replica of a partition may lose its disk too; it must continue, but its records may be lost.
    """

    def __init__(self, world: "World") -> None:
        self._world = world
        self._random = world.schedule
        self._copies: dict[Host, tuple[int, HostDisk]] = {}
        self.lost_disks: set[Host] = set()
        """Hosts that lost files and are not refilled yet."""
        self.lost_while_running: dict[Host, object] = {}
        """Hosts whose open log lost its files, with that log."""
        self._lost_caches: set[Host] = set()

    def inject(self, kind: str) -> None:
        self._forget_refilled()
        if getattr(self, kind)() is not False:
            self._world.counts[kind] += 1

    def heal(self) -> None:
        self._reconnect()
        self._world.hub.loss = 0.0
        for host in self._world.hosts.values():
            host.disk.steps_left = None
            host.start()
        self._world.loop.create_task(self._run_operator_steps())

    async def _run_operator_steps(self) -> None:
        """Take the two manual steps that the docs require for a partition without a leader."""
        await asyncio.sleep(OPERATOR_DELAY_S)
        # Files that disappeared under a running broker are replaced only while another broker leads.
        for host in self._holders() if not self._world.leaders() else ():
            if host.storage is not None and host.storage.watch.missing:
                host.kill()
                host.start()

    def _holders(self) -> list[Host]:
        return [self._world.hosts[node] for node in sorted(self._world.assignment.holders)]

    def _victim(self) -> Host:
        leaders = self._world.leaders()
        return self._random.choice(leaders if leaders and self._random.random() < 0.3 else self._holders())

    def _outage_s(self) -> float:
        """Return a duration that may exceed compaction and tombstone expiry."""
        return self._random.uniform(0.05, self._random.choice((0.3, 1.5, 1.5 * self._world.expiry_s)))

    def _restart_later(self, host: Host) -> None:
        self._world.process.run(self._world.loop.call_later, self._outage_s(), host.start)

    # Processes and machines.

    def _crash(self, host: Host, *, power_cut: bool) -> None:
        if power_cut and self._world.was_caching:
            if self.lost_disks and not self._is_minority({host}):
                power_cut = False
            else:
                self._lost_caches.add(host)
                self._world.lost_page_cache = True
        host.kill(power_cut=power_cut)
        self._restart_later(host)

    def _crash_soon(self, host: Host, *, power_cut: bool) -> None:
        """Crash now, or in the middle of the host's next writes."""
        if self._random.random() < 0.5:
            self._crash(host, power_cut=power_cut)
        else:
            host.disk.steps_left = self._random.randint(1, 40)
            host.disk.on_last_step = partial(self._crash, host, power_cut=power_cut)

    def kill(self) -> None:
        self._crash_soon(self._victim(), power_cut=False)

    def power_cut(self) -> None:
        holders = self._holders()
        count = self._random.choice((1, 1, self._random.randint(1, len(holders)), len(holders)))
        if count == 1:
            self._crash_soon(self._victim(), power_cut=True)
        else:
            for host in self._random.sample(holders, count):
                self._crash(host, power_cut=True)

    def shutdown(self) -> None:
        host = self._victim()
        host.stop()
        process = host.process

        async def restart() -> None:
            while process.alive:  # noqa: ASYNC110  # virtual time
                await asyncio.sleep(0.1)
            self._restart_later(host)

        self._world.loop.create_task(restart())

    # The network.

    def partition(self) -> None:
        nodes = {self._victim().node for _ in range(self._random.choice((1, 1, 2)))}
        self.isolate(nodes)
        self._world.loop.call_later(self._outage_s(), self._end_partition, nodes)

    def _end_partition(self, nodes: set[int]) -> None:
        if self._world.isolated is nodes:
            self._reconnect()

    def isolate(self, nodes: set[int]) -> None:
        world = self._world
        world.isolated = nodes
        world.trace(f"nodes {sorted(world.isolated)} are cut off")
        world.hub.cut(world.isolated, world.hosts.keys() - world.isolated)

    def _reconnect(self) -> None:
        self._world.trace("the network heals")
        self._world.isolated = set()
        self._world.hub.heal()

    def message_loss(self) -> None:
        self._world.hub.loss = self._random.choice((0.0, 0.05, 0.2))

    # The operator.

    def transfer(self) -> bool:
        leaders = [host for host in self._world.leaders() if host.group is not None]
        for leader in leaders:
            with suppress(RaftRefusal):
                leader.process.run(
                    leader.group.transfer_leadership, self._random.choice(self._holders()).node
                )
        return bool(leaders)

    def move(self) -> bool:
        world, assignment = self._world, self._world.assignment
        count = self._random.choice((len(assignment.replicas),) * 2 + (self._random.randint(1, 5),))
        replicas = tuple(self._random.sample(sorted(world.hosts), min(count, len(world.hosts))))
        if assignment.previous or set(replicas) == set(assignment.replicas):
            return False
        moving = assignment._replace(replicas=replicas, previous=assignment.replicas)
        if self.lost_disks and not self._is_minority(set(), moving):
            return False
        world.assign(moving)
        return True

    def policy_change(self) -> None:
        assignment = self._world.assignment
        policy = self._random.choice(
            [other for other in POLICIES if other != assignment.config.cleanup_policy]
        )
        self._world.assign(assignment._replace(config=replace(assignment.config, cleanup_policy=policy)))

    def delete_records(self) -> bool:
        async def delete(partition) -> None:
            with suppress(PartitionError):
                await partition.delete_records(self._random.randint(0, partition.high_watermark))

        leaders = self._world.leaders()
        for leader in leaders:
            leader.process.run(self._world.loop.create_task, delete(leader.partition))
        return bool(leaders)

    # Disks.

    def _forget_refilled(self) -> None:
        world = self._world
        for host, log in list(self.lost_while_running.items()):
            if host.partition is not None and host.partition.log is not log:
                del self.lost_while_running[host]
        for host in (self.lost_disks | self._lost_caches) - self.lost_while_running.keys():
            partition, group = host.partition, host.group
            if partition is None:
                is_refilled = host.applied == len(world.assignments) and host not in self._holders()
            else:
                is_refilled = partition.leads or (
                    partition.follows and not group.core.lost_log and group.core.commit.marks > 0
                )
            checkpoint = read_checkpoint(host.disk, DATA) if is_refilled else None
            if checkpoint is not None and not checkpoint.lost_logs:
                self.lost_disks.discard(host)
                self._lost_caches.discard(host)

    def _is_minority(self, more: set[Host], assignment=None) -> bool:
        assignment = assignment or self._world.assignment
        voters = min(len(assignment.replicas), len(assignment.previous or assignment.replicas))
        return 2 * len(self.lost_disks | self._lost_caches | more) < voters

    def _is_one_of_two(self, host: Host) -> bool:
        assignment = self._world.assignment
        is_pair = len(assignment.replicas) == 2 and not assignment.previous
        return is_pair and self.lost_disks | self._lost_caches <= {host}

    def _may_lose_disk(self, host: Host) -> bool:
        world = self._world
        if world.assignment.holders == {host.node} and host.applied == len(world.assignments):
            world.lost_only_replica = True
        elif not (self._is_minority({host}) or self._is_one_of_two(host)):
            return False
        self.lost_disks.add(host)
        return True

    def older_copy(self) -> bool:
        """Take a backup of a host, or restore one that is older than the host's registered age."""
        world = self._world
        restorable = [host for host, (age, _) in self._copies.items() if age < host.registered_age]
        if not restorable or self._random.random() < 0.3:
            host = self._victim()
            if host.applied and host not in self._copies:
                world.trace(f"{host} is backed up")
                self._copies[host] = host.storage.age, host.disk.snapshot()
                host.process.run(world.loop.create_task, host.increment_age())
            return False
        host = self._random.choice(restorable)
        if not self._may_lose_disk(host):
            return False
        host.kill()
        world.trace(f"{host} is restored from its backup")
        host.disk = self._copies.pop(host)[1]
        self._restart_later(host)
        return True

    def lost_files(self) -> bool:
        host = self._victim()
        if not self._may_lose_disk(host):
            return False
        paths = self._random.choice(
            ((f"{DATA}/wal",), (LOG_DIRECTORY,), (f"{DATA}/checkpoint", f"{DATA}/checkpoint.copy"))
        )
        is_replicated = host.group is not None and len(self._holders()) > 1
        if paths == (LOG_DIRECTORY,) and is_replicated and self._random.random() < 0.5:
            self.lost_while_running[host] = host.partition.log
        else:
            host.kill()
            self._restart_later(host)
        self._world.trace(f"{host} loses {paths[0]}")
        for path in paths:
            host.disk.remove(path)
        return True
