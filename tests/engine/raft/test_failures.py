"""Raft groups keep committed records and recover after full disks, I/O errors and power loss."""

import asyncio
import errno
import random
from pathlib import PurePosixPath

import pytest

from engine.base.errors import OperatingError
from engine.storage.errors import StorageFailed
from tests.engine.raft.conftest import Node, World, until
from tests.engine.raft.fault_setup import DRIVER, STORAGE, LoopErrors
from tests.engine.storage.conftest import SimulatedDisk
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture


class DiskNode(Node):
    """A node on a disk in memory."""

    def __init__(self, world, node_id, disk):
        super().__init__(world, node_id)
        self.directory = PurePosixPath("/data")
        self.disk = disk


class DiskWorld(World):
    def __init__(self, seed=0):
        super().__init__(None, driver=DRIVER, storage_config=STORAGE)
        self.random = random.Random(seed)

    async def up(self, node_id, disk):
        """Start a node with group 1. Return None if it loses power during startup."""
        node = DiskNode(self, node_id, disk)
        try:
            await node.start()
            await node.open()
        except OSError:
            if hasattr(node, "manager"):
                await node.kill()
            return None
        self.nodes[node_id] = node
        return node

    async def down(self, node_id, *, kill_only=False):
        """Cut a node's power and return its disk as it is after the crash."""
        node = self.nodes.pop(node_id)
        after = node.disk.crash(kill_only)
        await node.kill()
        return after


def in_disk_world(scenario, seed=0):
    async def main():
        world = DiskWorld(seed)
        asyncio.get_running_loop().set_exception_handler(loop_errors := LoopErrors())
        try:
            await asyncio.wait_for(scenario(world), 100)
        finally:
            for node in list(world.nodes.values()):
                await node.kill()
        assert not loop_errors.errors

    asyncio.run(main())


async def all_replicas_have(world, end):
    await until(
        lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()),
        f"all to have {end}",
        30,
    )


def append_some(world, sent, count):
    """Append up to `count` records on each leader and add their values to `sent`."""
    for node in world.nodes.values():
        group = node.manager.groups.get(1)
        if group is None or not group.leads:
            continue
        for _ in range(count):
            value = b"%d:" % len(sent) + bytes(world.random.choice((5, 50, 700)))
            if group.refusal(1000) is not None:
                return
            try:
                node.append(value)
            except OperatingError:
                return
            sent.append(value)


def note_committed(world, committed):
    """Record each node's committed values and assert that they never differ or change."""
    for node in world.nodes.values():
        group = node.manager.groups.get(1)
        if group is None or group.error is not None:
            continue
        try:
            for offset, value in node.values():
                assert committed.setdefault(offset, value) == value
        except OSError:
            continue


@pytest.mark.parametrize("seed", range(6))
def test_committed_records_survive_power_cuts(seed):
    """Nodes lose power at any step of their disks, one at a time, while a leader takes records."""

    async def scenario(world):
        rng = world.random
        disks = {}
        for node_id in (1, 2, 3):
            await world.up(node_id, SimulatedDisk(seed * 10 + node_id))
        await world.leader()
        sent, committed = [], {}
        for _ in range(8):
            victim = rng.choice(sorted(world.nodes))
            world.nodes[victim].disk.steps_left = rng.randrange(1, 60)
            for _ in range(rng.randrange(5, 30)):
                append_some(world, sent, rng.randrange(1, 6))
                await asyncio.sleep(rng.choice((0, 0.001, 0.01)))
                note_committed(world, committed)
            disks[victim] = await world.down(victim, kill_only=rng.random() < 0.3)
            await asyncio.sleep(rng.choice((0, 0.3)))
            node = await world.up(victim, disks[victim])
            assert node is not None
            note_committed(world, committed)
        leader = await world.leader()
        end = leader.append(b"end")
        await all_replicas_have(world, end)
        note_committed(world, committed)
        logs = [node.values() for node in world.nodes.values()]
        assert logs[0] == logs[1] == logs[2]
        assert dict(logs[0]) == committed
        assert len(committed) > 30

    in_disk_world(scenario, seed)


@pytest.mark.parametrize("who", ["leader", "follower"])
def test_replica_recovers_when_its_full_disk_has_space(who):
    async def scenario(world):
        for node_id in (1, 2, 3):
            await world.up(node_id, SimulatedDisk(node_id))
        leader = await world.leader()
        sent, committed = [], {}
        full = leader if who == "leader" else next(n for n in world.nodes.values() if n is not leader)
        append_some(world, sent, 3)
        await until(lambda: leader.owners[1].high_watermark == 3)
        real = full.disk.write

        def no_space(handle, buffers, position):
            raise OSError(errno.ENOSPC, "no space")

        full.disk.write = no_space
        for _ in range(30):
            append_some(world, sent, 2)
            await asyncio.sleep(0.02)
            note_committed(world, committed)
        full.disk.write = real
        full.disk.space = 1 << 40

        def heals():
            append_some(world, sent, 1)
            return full.owners[1].high_watermark >= 4 and full.manager.groups[1].error is None

        await until(heals, "space again")
        leader = await world.leader()
        end = leader.append(b"end")
        await all_replicas_have(world, end)
        note_committed(world, committed)
        assert len({tuple(node.values()) for node in world.nodes.values()}) == 1

    in_disk_world(scenario)


def test_leader_with_a_failed_disk_is_replaced():
    async def scenario(world):
        for node_id in (1, 2, 3):
            await world.up(node_id, SimulatedDisk(node_id))
        leader = await world.leader()
        sent = []
        append_some(world, sent, 3)
        await until(lambda: leader.owners[1].high_watermark == 3)

        def broken(handle, buffers, position):
            raise OSError(errno.EIO, "broken")

        leader.disk.write = leader.disk.write_durable = broken
        leader.append(b"lost")
        await until(lambda: leader.owners[1].leads is None)
        others = [node for node in world.nodes.values() if node is not leader]
        second = await world.leader(among=others)
        end = second.append(b"kept")
        await until(lambda: second.owners[1].high_watermark == end)
        assert [value for _, value in second.values()][-1] == b"kept"
        del leader.disk.write, leader.disk.write_durable
        await all_replicas_have(world, end)

    in_disk_world(scenario)


def test_failed_vote_and_mark_writes_are_retried():
    """While writes of votes and marks fail, the replica sends nothing; it resumes once they succeed."""

    async def scenario(world):
        for node_id in (1, 2, 3):
            await world.up(node_id, SimulatedDisk(node_id))
        leader = await world.leader()
        end = leader.append(b"one")
        await all_replicas_have(world, end)
        follower = next(node for node in world.nodes.values() if node is not leader)
        real = follower.disk.write_durable

        def broken(handle, buffers, position):
            raise OSError(errno.EIO, "broken")

        follower.disk.write_durable = broken
        follower.group().campaign()  # a vote for itself in a new term, if the others let it
        world.hub.cut({leader.node_id}, {n.node_id for n in world.nodes.values() if n is not leader})
        await asyncio.sleep(0.5)
        assert not follower.group().leads
        follower.disk.write_durable = real
        world.hub.heal()
        leader = await world.leader()
        await until(lambda: leader.group().refusal(10) is None)
        end = leader.append(b"two")
        await all_replicas_have(world, end)

    in_disk_world(scenario)


def test_quiescent_leader_steps_down_when_its_disk_fails():
    async def scenario(world):
        for node_id in (1, 2, 3):
            await world.up(node_id, SimulatedDisk(node_id))
        leader = await world.leader()
        end = leader.append(b"one")
        await all_replicas_have(world, end)
        await until(lambda: all(node.group().core.is_quiet for node in world.nodes.values()), "quiet")
        leader.storage.fail(leader.group().log, StorageFailed("a checkpoint could not be written"))
        others = [node for node in world.nodes.values() if node is not leader]
        second = await world.leader(among=others)
        end = second.append(b"two")
        await until(lambda: second.owners[1].high_watermark == end)
        await until(lambda: not leader.manager.stepping_down)

    in_disk_world(scenario)
