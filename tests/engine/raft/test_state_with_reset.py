"""A reset request carries the owner's state at the log start, and that state survives a crash."""

import asyncio
from dataclasses import replace
from unittest.mock import patch

import pytest

from engine.raft.entries import Position
from engine.raft.membership import Configuration
from engine.raft.messages import ResetRequest
from engine.storage.snapshots import Snapshot, write_snapshot
from tests.support.fakes.raft_frames import mute


async def left_behind(world, waiting):
    """Return the leader, a live follower, and an isolated follower whose log ends before the leader's log start."""
    leader, other, offline = await world.three()
    leader.append(b"first")
    await waiting(lambda: offline.owners[1].high_watermark == 1)
    world.hub.cut({offline.node_id}, {leader.node_id, other.node_id})
    for number in range(100):
        leader.append(b"%d" % number * 300)
        await asyncio.sleep(0)
    await waiting(lambda: leader.owners[1].high_watermark == 101)
    await leader.group().log.trim_prefix(70)
    leader.group().recent.clear()
    return leader, other, offline


async def crash_during_reset(world, waiting, offline, where):
    crashed = []

    async def crash(*_arguments):
        mute(offline.manager.outbox)
        crashed.append(where)
        raise OSError("no power")

    with patch.object(
        offline.storage if where == "install_snapshot" else offline.storage.truncator, where, crash
    ):
        world.hub.heal()
        await waiting(lambda: crashed, "the crash")
    await offline.kill()


def test_a_reset_waits_until_the_leader_can_read_its_state(in_memory, waiting):
    async def scenario(world):
        leader, _, offline = await left_behind(world, waiting)
        with patch.object(leader.owners[1], "group_state", side_effect=OSError("no descriptors")) as read:
            world.hub.heal()
            await waiting(lambda: read.call_count > 1, "a second attempt")
            assert offline.group().log.start_offset < 70
        await waiting(lambda: offline.owners[1].high_watermark == 101, "catching up")
        assert offline.owners[1].reset_state == b"%d knows 70" % leader.owners[1].leads

    in_memory(scenario)


def test_reset_state_is_stored_as_the_log_snapshot(in_memory, waiting):
    async def scenario(world):
        leader, _, offline = await left_behind(world, waiting)
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 101, "catching up")
        expected_state = b"%d knows 70" % leader.owners[1].leads
        assert offline.owners[1].reset_state == expected_state
        assert tuple(offline.group().log.snapshot) == (70, expected_state)
        await offline.kill()
        await offline.start()
        assert tuple(offline.storage.logs[1].snapshot) == (70, expected_state)
        await offline.open()
        await waiting(lambda: offline.owners[1].high_watermark == 101)

    in_memory(scenario)


@pytest.mark.parametrize("where", ["restart_at", "install_snapshot"])
@pytest.mark.parametrize("expected_state", [b"producers", b""])
def test_reset_state_survives_a_crash_during_the_reset(in_memory, waiting, where, expected_state):
    async def scenario(world):
        leader, _, offline = await left_behind(world, waiting)
        leader.owners[1].group_state = lambda _offset: expected_state
        await crash_during_reset(world, waiting, offline, where)
        await offline.start()
        await offline.open()
        assert not offline.group().core.needs_refill
        assert (offline.owners[1].reset_state or b"") == expected_state
        assert offline.group().log.snapshot == ((70, expected_state) if expected_state else None)
        await waiting(lambda: offline.owners[1].high_watermark == 101, "catching up")
        assert offline.values() == leader.values()

    in_memory(scenario)


@pytest.mark.parametrize("state", [b"producers", b""])
def test_reset_state_replaces_an_older_snapshot_that_survived_a_power_cut(in_memory, waiting, state):
    async def scenario(world):
        leader, _, offline = await left_behind(world, waiting)
        leader.owners[1].group_state = lambda _offset: state
        await crash_during_reset(world, waiting, offline, "install_snapshot")
        await offline.start()
        log = offline.storage.logs[1]
        write_snapshot(offline.storage.disk, log.directory, Snapshot(0, b"older"))
        log.reload_snapshot()
        await offline.open()
        expected = (70, state) if state else None
        assert offline.owners[1].reset_state == state
        assert log.snapshot == expected
        log.reload_snapshot()
        assert log.snapshot == expected

    in_memory(scenario)


def test_a_fully_trimmed_log_keeps_its_snapshot(in_memory, waiting):
    async def scenario(world):
        leader, follower, _ = await world.three()
        end = leader.append(b"first", b"second")
        await waiting(lambda: follower.owners[1].high_watermark == end)
        log = follower.group().log
        write_snapshot(follower.storage.disk, log.directory, Snapshot(0, b"own"))
        await log.trim_prefix(end)
        for _ in range(2):  # the first start stores the new start offset in the Raft metadata
            await follower.kill()
            await follower.start()
            await follower.open()
            await waiting(lambda: follower.group().leader is not None and not follower.group().store.busy)
        assert follower.group().log.snapshot == (0, b"own")

    in_memory(scenario)


def test_reset_state_is_stored_when_older_records_are_in_object_storage(in_memory, waiting):
    async def scenario(world):
        leader, _, offline = await left_behind(world, waiting)
        leader.owners[1].group_state = lambda _offset: b"producers"
        log = offline.group().log
        log.set_config(replace(log.config, remote_read=True))
        log.set_archive(0, 70)
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 101, "catching up")
        await offline.kill()
        await offline.start()
        assert offline.storage.logs[1].snapshot == (70, b"producers")

    in_memory(scenario)


def test_reset_of_an_up_to_date_log_is_ignored(in_memory, waiting):
    async def scenario(world):
        leader, other, _ = await world.three()
        end = leader.append(b"first", b"second")
        await waiting(lambda: all(node.owners[1].high_watermark == end for node in (leader, other)))
        group = other.group()
        group.step(
            ResetRequest(
                sender=leader.node_id,
                to=other.node_id,
                term=group.term,
                start=Position(1, 1),
                start_term=group.term,
                configuration=Configuration(voters=(1, 2, 3)),
                commit=Position(1, 1),
            ),
            memoryview(b"state"),
            leader.node_id,
        )
        await asyncio.sleep(0.05)
        assert other.owners[1].reset_state is None
        assert other.values() == leader.values()

    in_memory(scenario)
