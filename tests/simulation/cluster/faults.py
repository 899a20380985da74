"""Faults of machines, disks and links, and the record of which replicas they have damaged."""

import asyncio
import errno
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from engine.controller.tables.state_copy import read_copy
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.partition.partition import Partition
from engine.storage.checkpoint import read_checkpoint
from tests.engine.storage.faulty_disk import Fault
from tests.simulation.cluster.disk import HostDisk
from tests.simulation.cluster.history import TOPIC, History
from tests.simulation.cluster.shard import DATA, Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

SHARED_FILES = {"wal": ("wal",), "checkpoint": ("checkpoint", "checkpoint.copy"), "metadata": ("redpanda",)}
"""The files of a data directory that belong to no single partition."""
BACKUP_AGE_HOURS = 24


class Faults:
    """Injects any fault that it is asked for; the caller keeps to the documented limits."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.backups: dict[Shard, tuple[int, HostDisk]] = {}
        """Copies of data directories, each with its age."""
        self.file_copies: dict[Shard, HostDisk] = {}
        """Copies of the files of data directories, which need no later age to be detected."""
        self.lost_metadata: set[int] = set()
        """Nodes whose controller log is not refilled yet."""
        self._lost_disks: set[int] = set()
        """Nodes that lost files of all logs and have not started since."""
        self.had_errors: set[int] = set()
        """Nodes on which a disk call has failed."""

    def held_by(self, shard: Shard) -> list[History]:
        return [each for each in self._world.histories.values() if shard.node in each.metadata.holders]

    # Machines and links.

    def power_cut(self, host: int, *, lose_all: bool = True) -> None:
        for shard in self._world.on_host(host):
            self._lose_page_cache(shard)
            shard.kill(power_cut=True, lose_all=lose_all)

    def _lose_page_cache(self, shard: Shard) -> None:
        for history in self.held_by(shard):
            if history.was_caching:
                history.lost_caches.add(shard.node)
                history.lost_page_cache = True

    def lose_host(self, host: int) -> None:
        self._world.trace(f"host {host} is permanently lost")
        for shard in self._world.on_host(host):
            shard.is_gone = True
            shard.kill(power_cut=True)

    def set_links(
        self, nodes: Collection[int], others: Collection[int] | None = None, *, broken: bool
    ) -> None:
        """Break or repair the links between `nodes` and `others`, by default all remaining nodes."""
        if others is None:
            others = [shard.node for shard in self._world.shards if shard.node not in nodes]
        self._world.trace(f"the links of {sorted(nodes)} to {sorted(others)} {'break' if broken else 'work'}")
        self._world.hub.set_links(nodes, others, broken=broken)

    def heal_network(self) -> None:
        nodes = range(len(self._world.shards))
        self.set_links(nodes, nodes, broken=False)
        self._world.hub.loss = 0.0

    # Disks.

    def stall(self, shard: Shard) -> None:
        self._world.trace(f"the disk of {shard} stalls")
        shard.device.stall()

    def resume(self, shard: Shard) -> None:
        if shard.device.is_stalled:
            self._world.trace(f"the disk of {shard} resumes")
            shard.device.resume()

    def slow_syncs(self, shard: Shard, delay_s: float) -> None:
        self._world.trace(f"the syncs of {shard} are delayed by {delay_s:.3f} s")
        shard.device.sync_delay_s = delay_s

    def fill_disk(self, shard: Shard) -> None:
        self._world.trace(f"the disk of {shard} is full")
        self._world.counts["full while ahead of its disk"] += shard.leads_ahead_of_disk()
        shard.disk.fill()

    def inject(self, shard: Shard, fault: Fault, skip: int = 0) -> None:
        self._world.trace(f"the disk of {shard} gets {fault} after {skip} calls")
        shard.errors.inject(fault, skip)

    def call_failed(self, shard: Shard, call: str, fault: Fault) -> None:
        self.had_errors.add(shard.node)
        self._world.counts[errno.errorcode[fault.code]] += 1
        self._world.counts["short writes"] += call == "write" and fault.is_partial
        if call in {"sync", "write_back"} and not fault.is_partial:
            self._world.counts["dropped pages"] += 1
            self._lose_page_cache(shard)

    def heal_disks(self) -> None:
        for shard in self._world.shards:
            shard.device.sync_delay_s = 0.0
            shard.disk.free()
            shard.errors.heal()
            self.resume(shard)

    def lose_log(self, shard: Shard, history: History) -> None:
        """Remove a partition's directory, whether or not the broker runs."""
        self._world.trace(f"{shard} loses the directory of {history}")
        history.lose_log(shard.node)
        if (partition := history.replica(shard)) is not None:
            history.lost_while_running[shard.node] = partition.log
        shard.disk.remove(f"{DATA}/kafka/{TOPIC}/{history.index}_{history.log_id}")

    def lose_shared_files(self, shard: Shard, kind: str) -> None:
        """Kill the broker, and remove one kind of `SHARED_FILES`."""
        shard.kill()
        self._world.trace(f"{shard} loses its {kind}")
        for name in SHARED_FILES[kind]:
            shard.disk.remove(f"{DATA}/{name}")
        self.lost_metadata.add(shard.node)
        if kind != "metadata":
            self._lose_logs(shard)

    async def back_up(self, shard: Shard) -> bool:
        """Copy a running broker's disk, and let its data directory age by a day, as its hourly task would."""

        async def handle(shard: Shard) -> None:
            storage, controller = shard.storage, shard.cluster.controller
            self.backups[shard] = storage.age, shard.disk.snapshot()
            self._note_backup(shard)
            with suppress(OSError):  # a timeout or a full disk, as in the hourly task
                await storage.set_age(storage.age + BACKUP_AGE_HOURS)
                async with asyncio.timeout(5):
                    await controller.record_directory_age(storage.age)

        return await self._world.admin.request("back up", handle, [shard])

    def copy_files(self, shard: Shard) -> None:
        """Copy the files of a running, stopped or crashed broker."""
        self._world.trace(f"the files of {shard} are copied")
        self.file_copies[shard] = shard.disk.copy_of_files()
        self._note_backup(shard)

    def _note_backup(self, shard: Shard) -> None:
        for history in self._world.histories.values():
            history.backed_up[shard.node] = {term: [*log] for term, log in history.model.logs.items()}

    def move_disk(self, shard: Shard) -> None:
        """Replace the files of a broker that does not run with a copy, which lacks nothing."""
        self._world.trace(f"{shard} moves to another disk")
        shard.disk = shard.disk.copy_of_files()

    def restorable(self) -> list[Shard]:
        """Return the shards whose backup the cluster can tell from their current disk (ADR 16).

        A restored broker asks its peers for its age. They may be down or behind, but must all have stored the later one.
        """
        present = [shard for shard in self._world.shards if not shard.is_gone]
        return [
            shard
            for shard, (age, _) in self.backups.items()
            if shard in present
            and self._world.brokers[shard.node].age >= age + BACKUP_AGE_HOURS
            and all(
                _stored_age(peer, shard.node) >= age + BACKUP_AGE_HOURS
                for peer in present
                if peer is not shard
            )
        ]

    def restore(self, shard: Shard) -> None:
        """Kill the broker, and replace its disk with its copy of the files, or else with the backup."""
        shard.kill()
        self._world.trace(f"{shard} is restored from its backup")
        shard.disk = self.file_copies.pop(shard, None) or self.backups.pop(shard)[1]
        for history in self.held_by(shard):
            # An only replica that lost all trace of its log has reused terms, whose first records now return.
            if history.replica_sets == {(shard.node,)}:
                history.model.logs |= history.backed_up.get(shard.node, {})
        self.lost_metadata.add(shard.node)
        self._lose_logs(shard)

    def _lose_logs(self, shard: Shard) -> None:
        self._lost_disks.add(shard.node)
        for history in self.held_by(shard):
            history.lose_log(shard.node)

    def assigned(self, history: History) -> None:
        """Count a new replica on a lost disk as lost: its broker cannot know that it never had it."""
        self._lost_disks -= {shard.node for shard in self._world.ready()}
        history.lost_logs |= self._lost_disks & set(history.metadata.holders)

    def forget_refilled(self) -> None:
        for shard in self._world.ready():
            node = shard.node
            self._lost_disks.discard(node)
            if node in self.lost_metadata and _is_refilled(
                shard, CONTROLLER_LOG_ID, shard.cluster.log.partition
            ):
                self.lost_metadata.remove(node)
            for history in self._world.histories.values():
                log = shard.storage.logs.get(history.log_id)
                if log is not None and history.lost_while_running.get(node) is log:
                    continue
                history.lost_while_running.pop(node, None)
                if node in history.lost_logs | history.lost_caches and (
                    (log is None and node not in history.metadata.holders)
                    or _is_refilled(shard, history.log_id, history.replica(shard))
                ):
                    history.lost_logs.discard(node)
                    history.lost_caches.discard(node)


def _stored_age(peer: Shard, node: int) -> int:
    """Return the age of the node's data directory according to the peer's `cluster_metadata` file."""
    state = read_copy(peer.disk, Path(DATA))
    broker = None if state is None else state.brokers.by_id.get(node)
    return 0 if broker is None else broker.age


def _is_refilled(shard: Shard, log_id: int, partition: Partition | None) -> bool:
    """Return whether the replica is complete again, also after a crash."""
    if partition is None or log_id in shard.storage.lost:
        return False
    if not (partition.leads or (partition.follows and not partition.group.core.needs_refill)):
        return False
    checkpoint = read_checkpoint(shard.disk, DATA)
    return checkpoint is not None and log_id not in checkpoint.lost_logs
