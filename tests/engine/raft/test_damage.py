"""Corrupt batches on a leader's disk are never replicated, and a follower with an intact copy takes over."""

import struct
from dataclasses import replace

import pytest

from engine.wire.batch_header import parse_header


def flip(node, offset, at):
    """Flip one bit in byte `at` of the batch at `offset`."""
    log = node.group().log
    log.tail.write()
    segment = log.segments[log.segment_number(offset)]
    with open(segment.path, "r+b") as file:
        data = file.read()
        position = 0
        while True:
            header = parse_header(data, position)
            if header.base_offset == offset:
                break
            position += header.total_bytes
        file.seek(position + at)
        file.write(bytes([data[position + at] ^ 1]))


async def start_with_lagging_follower(world, waiting):
    """Return the leader, an up-to-date follower, and an isolated follower that has only the first record."""
    leader, other, offline = await world.three()
    leader.append(b"first")
    await waiting(lambda: offline.owners[1].high_watermark == 1)
    world.hub.cut({offline.node_id}, {leader.node_id, other.node_id})
    for number in range(1, 60):
        end = leader.append(b"%d" % number * 300)
    await waiting(lambda: other.owners[1].durable == end == leader.owners[1].high_watermark)
    leader.group().recent.clear()
    return leader, other, offline


BYTES = {"the records": 100, "the checksum": 17, "the length": 11, "the leader epoch": 15, "the offset": 7}
"""The batch checksum does not cover the last two fields."""


@pytest.mark.parametrize("field", BYTES)
def test_leadership_moves_to_a_replica_with_an_intact_copy(in_memory, waiting, field):
    async def scenario(world):
        leader, other, offline = await start_with_lagging_follower(world, waiting)
        flip(leader, 30, BYTES[field])
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 60, "catching up")
        assert leader.manager.damaged_reads > 0
        assert other.owners[1].leads is not None
        assert leader.owners[1].error is None
        assert offline.values() == other.values()
        end = other.append(b"after")
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in world.nodes.values()))

    in_memory(scenario)


def test_leader_logs_and_continues_if_no_intact_copy_exists(in_memory, waiting, caplog):
    async def scenario(world):
        first, second = await world.start(1, 2)
        await first.open(voters=(1,))
        await world.leader()
        for number in range(60):
            end = first.append(b"%d" % number * 300)
        await waiting(lambda: first.owners[1].high_watermark == end)
        first.group().recent.clear()
        flip(first, 30, 100)
        await second.open(voters=())
        first.group().change_members(first.group().configuration.adding_learner(2))
        await waiting(lambda: first.manager.damaged_reads > 1)
        assert first.owners[1].leads is not None
        await waiting(lambda: first.group().refusal(1) is None)  # until the membership change is durable
        end = first.append(b"after")
        await waiting(lambda: first.owners[1].high_watermark == end)
        assert second.group().log.end_offset <= 30

    in_memory(scenario)
    messages = [
        record.message for record in caplog.records if "no other replica has a copy" in record.message
    ]
    assert messages
    assert messages[0].startswith("t/1: cannot replicate from offset")


def test_run_evicted_from_the_cache_is_checked_for_corruption(in_memory, waiting):
    async def scenario(world):
        leader, other, _ = await start_with_lagging_follower(world, waiting)
        log = leader.group().log
        flip(leader, 30, 100)
        read = log.read(30, 1, 31)
        size = struct.unpack(">i", read.read()[8:12])[0] + 12
        run = leader.group().core.leading._tail.gather(59, 60, 1)
        damaged = replace(run, base_offset=30, next_offset=31, bytes=size)
        assert leader.group()._find_batches(other.node_id, damaged) is None
        good = replace(damaged, base_offset=31, next_offset=32)
        assert leader.group()._find_batches(other.node_id, good)

    in_memory(scenario)
