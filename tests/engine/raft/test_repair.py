"""A replica repairs corrupt ranges from its peers; until then those ranges count towards no majority."""

from glob import glob
from pathlib import Path

import pytest

from engine.raft.entries import Position
from engine.raft.quorum import was_never_committed
from engine.raft.ready import Role
from engine.storage.errors import DamagedRecords
from tests.engine.raft.group import Group
from tests.support.data.files import flip


async def filled(world, waiting, records=300):
    leader, *others = await world.three()
    for number in range(records):
        end = leader.append(b"%d" % number * 100)
        if number % 50 == 0:
            await waiting(lambda end=end: leader.owners[1].high_watermark == end)
    await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))
    return leader, *others


async def restart(world, nodes, damage):
    """Stop the nodes, call `damage` with each node's segment paths, and restart them."""
    for node in nodes:
        directory = node.group().log.directory
        del world.nodes[node.node_id]
        await node.stop()
        damage([Path(path) for path in sorted(glob(f"{directory}/*.log"))])
    again = await world.start(*(node.node_id for node in nodes))
    for node in again:
        await node.open()
        await node.storage.scrubber.scrub()
    return again


DAMAGE = {
    "a bit": lambda paths: flip(paths[1], 5000),
    "the first file": lambda paths: paths[0].unlink(),
    "the last file": lambda paths: paths[-1].unlink(),
    "all files": lambda paths: [path.unlink() for path in paths],
    "half a file": lambda paths: paths[1].write_bytes(paths[1].read_bytes()[:7000]),
}


@pytest.mark.parametrize("kind", DAMAGE)
def test_corrupt_replica_is_repaired_automatically(with_world, waiting, kind):
    async def scenario(world):
        leader, damaged, _ = await filled(world, waiting)
        expected = leader.values()
        (damaged,) = await restart(world, [damaged], DAMAGE[kind])
        repair, log = damaged.manager.repair, damaged.group().log
        await waiting(lambda: repair.repaired and not log.damage, "the repair")
        leader = await world.leader()
        end = leader.append(b"after")
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))
        assert damaged.values()[: len(expected)] == expected

    with_world(scenario)


def test_leader_repairs_its_log_from_a_follower(in_memory, waiting):
    async def scenario(world):
        leader, *_ = await filled(world, waiting)
        expected = leader.values()
        log = leader.group().log
        flip(Path(log.segments[0].path), 5000)
        log.check_soon(0)
        await waiting(lambda: leader.manager.repair.repaired == 1, "the repair")
        assert leader.values() == expected

    in_memory(scenario)


@pytest.mark.parametrize("at", [7, 15], ids=["offset", "epoch"])
def test_fields_outside_the_checksum_are_repaired(in_memory, waiting, at):
    async def scenario(world):
        leader, *_ = await filled(world, waiting)
        expected = leader.values()
        group = leader.group()
        position = group.log.position_of(group.log.segments[0], 20, group.log.segments[0].size)[0]
        flip(Path(group.log.segments[0].path), position + at)
        wrong = group.find_mismatch(memoryview(group.log.read(0, 1 << 20, 100).read()), 0, 100)
        assert wrong[:2] == (20, 21)
        group.log.mark_damaged(*wrong)
        await waiting(lambda: leader.manager.repair.repaired == 1, "the repair")
        assert leader.values() == expected

    in_memory(scenario)


def test_range_corrupt_on_all_replicas_does_not_block_the_rest(in_memory, waiting, caplog):
    async def scenario(world):
        nodes = await filled(world, waiting)
        nodes = await restart(world, nodes, lambda paths: flip(paths[0], 5000))
        await waiting(lambda: all(node.group().unrecoverable for node in nodes), "the verdict")
        # A transfer that began before the verdict may still change the leader.
        await waiting(
            lambda: any(node.group().refusal(1) is None for node in nodes), "a leader that accepts writes"
        )
        (leader,) = (node for node in nodes if node.group().refusal(1) is None)
        end = leader.append(b"after")
        await waiting(lambda: leader.owners[1].high_watermark == end)
        log = leader.group().log
        (damage,) = log.damage
        with pytest.raises(DamagedRecords):
            log.read(damage.start, 1, end)
        assert log.read(damage.end, 1, end).checked()

    in_memory(scenario)
    assert any("are damaged on every replica" in record.message for record in caplog.records)


def test_corrupt_uncommitted_tail_is_discarded(in_memory, waiting):
    async def scenario(world):
        leader, *others = await filled(world, waiting, 10)
        world.hub.cut({leader.node_id}, {node.node_id for node in others})
        leader.append(b"nobody else's" * 50)
        await waiting(lambda: leader.group().log.durable_offset == 11)
        world.hub.heal()
        leader, *others = await restart(world, [leader, *others], lambda paths: None)
        log = leader.group().log
        flip(Path(log.active.path), log.active.size - 70)
        await leader.storage.scrubber.check(log, log.active)

        def is_elected():
            if leader.group().core.role is Role.FOLLOWER:
                leader.group().campaign()
            return leader.group().core.role is Role.LEADER

        await waiting(lambda: not log.damage or is_elected(), "the election")
        await waiting(lambda: not log.damage, "the end to go")
        leader = await world.leader()
        end = leader.append(b"after")
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))
        assert end == 11

    in_memory(scenario)


def test_truncated_damage_no_longer_limits_the_durable_position(in_memory, waiting):
    async def scenario(world):
        old, *others = await filled(world, waiting, 10)
        group = old.group()
        world.hub.cut({old.node_id}, {node.node_id for node in others})
        old.append(b"never committed" * 50)
        await waiting(lambda: group.log.durable_offset == 11)
        group.log.tail.write()
        flip(Path(group.log.active.path), group.log.active.size - 70)
        await old.storage.scrubber.check(group.log, group.log.active)
        assert group.core.log.durable.offset == 10
        await waiting(lambda: any(node.group().refusal(1) is None for node in others), "a new leader")
        next(node for node in others if node.group().refusal(1) is None).append(b"after")
        world.hub.heal()
        await waiting(lambda: group.core.log.durable.offset == 11, "the new batch to count")
        assert (group.log.damage, old.manager.repair.repaired) == ((), 0)

    in_memory(scenario)


def test_a_hole_counts_for_no_majority():
    group = Group(logs={node: [(1, 9)] for node in (1, 2, 3)}, terms=dict.fromkeys((1, 2, 3), 1))
    group[2].set_damaged_from(5)
    group.isolate(3)
    leader = group.elect(1)
    assert leader.commit == Position(0, 0), "only one has everything"
    group[2].set_damaged_from(None)
    group.drain(2)
    group.deliver()
    assert leader.commit == leader.log.end


def test_corrupt_replica_votes_by_its_full_log_length():
    """Otherwise a replica that lost an acknowledged record could help elect one that never had it."""
    logs = {1: [(1, 9)], 2: [(1, 9)], 3: [(1, 5)]}
    group = Group(logs=logs, terms=dict.fromkeys((1, 2, 3), 1))
    group[2].set_damaged_from(5)
    group.isolate(1)
    for node in group.nodes.values():
        node.clock.now += 10
    group[3].campaign()
    group.drain(3)
    group.deliver()
    assert group[3].leading is None


@pytest.mark.parametrize(
    ("voters", "lacking", "never"),
    [
        ((1,), (), False),
        ((1, 2), (2,), True),
        ((1, 2, 3), (3,), False),
        ((1, 2, 3), (2, 3), True),
        ((1, 2, 3, 4), (3, 4), True),
        ((1, 2, 3), (3, 7, 8), False),
    ],
)
def test_was_never_committed_only_if_no_majority_can_have_it(voters, lacking, never):
    assert was_never_committed(voters, lacking) is never
