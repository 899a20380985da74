"""Raft groups on real storage: replication, commit, failover and follower catch-up."""

import asyncio
import shutil
import threading

from engine.controller.balancer.reconfiguration import step
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.raft.catch_up import Recovery
from engine.raft.membership import Configuration
from engine.raft.ports import DriverConfig
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch


def test_records_reach_every_replica(with_world, waiting):
    async def scenario(world):
        nodes = await world.three()
        leader = nodes[0]
        assert leader.append(b"a", b"b") == 2
        for number in range(50):
            leader.append(b"%d" % number)
        await waiting(lambda: all(node.owners[1].high_watermark == 52 for node in nodes), "commit everywhere")
        expected = [(0, b"a"), (1, b"b"), *((2 + number, b"%d" % number) for number in range(50))]
        assert all(node.values() == expected for node in nodes)
        assert nodes[1].owners[1].appended[:3] == [0, 2, 3]
        assert leader.owners[1].leads == leader.group().term >= 0
        assert all(node.group().leader == leader.node_id for node in nodes)

    with_world(scenario)


def test_the_leader_dies_and_nothing_committed_is_lost(with_world, waiting):
    async def scenario(world):
        leader, *others = await world.three()
        end = 0
        for number in range(20):
            end = leader.append(b"%d" % number)
        await waiting(lambda: leader.owners[1].high_watermark == end)
        await leader.kill()
        del world.nodes[leader.node_id]
        second = await world.leader()
        assert second.values() == [(number, b"%d" % number) for number in range(20)]
        assert second.append(b"after") == 21
        await waiting(lambda: all(node.owners[1].high_watermark == 21 for node in others))
        (old,) = await world.start(leader.node_id)
        await old.open()
        await waiting(lambda: old.owners[1].high_watermark == 21, "the old leader to catch up")
        assert old.values() == second.values()

    with_world(scenario)


def test_divergent_tail_is_truncated(in_memory, waiting):
    async def scenario(world):
        leader, *others = await world.three()
        leader.append(b"common")
        await waiting(lambda: all(node.owners[1].high_watermark == 1 for node in world.nodes.values()))
        world.hub.cut({leader.node_id}, {node.node_id for node in others})
        for number in range(10):
            leader.append(b"lost %d" % number)
        await waiting(lambda: leader.owners[1].durable == 11)
        second = await world.leader(among=others)
        assert second.append(b"kept") == 2
        await waiting(lambda: second.owners[1].high_watermark == 2)
        assert leader.owners[1].high_watermark == 1
        world.hub.heal()
        await waiting(lambda: leader.owners[1].high_watermark == 2, "the old leader to follow")
        assert leader.values() == [(0, b"common"), (1, b"kept")]
        assert ("cut", 1) in leader.owners[1].events
        assert ("resigned",) in leader.owners[1].events
        assert leader.group().log.epochs.entries()[-1] == (second.group().term, 1)

    in_memory(scenario)


def test_a_follower_far_behind_catches_up_from_the_log(in_memory, waiting):
    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        end = 0
        for number in range(150):
            end = leader.append(b"%d" % number * 300)
            if number % 10 == 0:
                await waiting(lambda: leader.owners[1].high_watermark == leader.group().log.end_offset)
        await waiting(lambda: leader.owners[1].high_watermark == end)
        leader.group().recent.clear()
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == end, "catching up")
        assert offline.values() == leader.values()
        assert leader.manager.recovery.read_bytes > 50_000

    in_memory(scenario)


def test_follower_behind_the_log_start_is_reset(in_memory, waiting):
    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        leader.append(b"first")
        await waiting(lambda: offline.owners[1].high_watermark == 1)
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        for number in range(100):
            leader.append(b"%d" % number * 300)
            await asyncio.sleep(0)
        await waiting(lambda: leader.owners[1].high_watermark == 101)
        await leader.group().log.trim_prefix(70)
        await waiting(lambda: others[0].group().log.start_offset == 70, "the live follower to trim")
        leader.group().recent.clear()
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 101, "catching up")
        assert ("reset", 70) in offline.owners[1].events
        assert offline.values() == leader.values()
        assert offline.values()[0][0] == 70
        # Both the reset follower and the trimmed follower survive a restart.
        for node in (offline, others[0]):
            await node.kill()
            await node.start()
            await node.open()
            await waiting(lambda node=node: node.owners[1].high_watermark == 101)
            assert node.values() == leader.values()

    in_memory(scenario)


def test_retention_may_remove_what_is_about_to_be_read_for_a_follower(in_memory, waiting, monkeypatch):
    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        leader.append(b"first")
        await waiting(lambda: offline.owners[1].high_watermark == 1)
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        for number in range(20):
            leader.append(b"%d" % number)
        await waiting(lambda: leader.owners[1].high_watermark == 21)
        read = Recovery._read

        async def read_late(recovery, group, request):
            if group.log.start_offset < 10:
                await group.log.trim_prefix(10)
            await read(recovery, group, request)

        monkeypatch.setattr(Recovery, "_read", read_late)
        leader.group().recent.clear()
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 21, "catching up")
        assert ("reset", 10) in offline.owners[1].events
        assert leader.manager.damaged_reads == 0
        assert offline.values() == leader.values()

    in_memory(scenario)


def test_committed_records_survive_a_restart_of_all_nodes(with_world, waiting):
    async def scenario(world):
        nodes = await world.three()
        for number in range(30):
            nodes[0].append(b"%d" % number)
        await waiting(lambda: all(node.owners[1].high_watermark == 30 for node in nodes))
        term = nodes[0].group().term
        for node in nodes:
            await node.stop()
        world.nodes.clear()
        nodes = await world.start(1, 2, 3)
        for node in nodes:
            await node.open()
        leader = await world.leader()
        assert leader.group().term > term
        assert leader.owners[1].high_watermark == 30
        assert leader.append(b"more") == 31
        await waiting(lambda: all(node.owners[1].high_watermark == 31 for node in nodes))

    with_world(scenario)


def test_one_voter_commits_what_is_durable(in_memory, waiting):
    async def scenario(world):
        (node,) = await world.start(1)
        await node.open(voters=(1,))
        await world.leader()
        node.append(b"alone")
        await waiting(lambda: node.owners[1].high_watermark == 1)
        assert node.values() == [(0, b"alone")]
        assert node.network.sent_frames == 0

    in_memory(scenario)


def test_members_can_be_added_promoted_and_removed(in_memory, waiting):
    async def scenario(world):
        first, second = await world.start(1, 2)
        await first.open(voters=(1,))
        await world.leader()
        for number in range(20):
            first.append(b"%d" % number)
        await waiting(lambda: first.owners[1].high_watermark == 20)
        await second.open(voters=())
        first.group().change_members(first.group().configuration.adding_learner(2))
        await waiting(lambda: second.owners[1].high_watermark == 20, "the learner to catch up")
        await waiting(lambda: second.group().configuration == Configuration(voters=(1,), learners=(2,)))
        await waiting(lambda: 2 in first.group().followers.holding(20), "the learner's admission")
        first.group().change_members(first.group().configuration.adding_voter(2))
        await waiting(lambda: second.group().configuration.voters == (1, 2))
        await waiting(lambda: first.group().core.commit == first.group().core.log.end)
        first.group().transfer_leadership(2)
        await world.leader(among=[second])
        assert first.owners[1].leads is None
        await waiting(lambda: second.group().core.commit == second.group().core.log.end)
        second.group().change_members(second.group().configuration.removing(1))
        await waiting(lambda: second.group().core.commit == second.group().core.log.end)
        assert second.append(b"alone") == 21
        await waiting(lambda: second.owners[1].high_watermark == 21)

    in_memory(scenario)


def test_learner_that_opens_its_log_late_catches_up(in_memory, waiting):
    async def scenario(world):
        first, second, late = await world.start(1, 2, 3)
        for node in (first, second):
            await node.open(voters=(1, 2))
        leader = await world.leader()
        leader.append(b"one")
        await waiting(lambda: leader.owners[1].high_watermark == 1)
        leader.group().change_members(leader.group().configuration.adding_learner(3))
        await waiting(lambda: not leader.manager.nodes.alive(3), "its silence to be noticed")
        await waiting(lambda: leader.group().core.is_quiet, "the leader to stop asking")
        await late.open(voters=())
        await waiting(lambda: late.owners[1].high_watermark == 1, "the learner to catch up")

    in_memory(scenario)


def test_unreplicated_log_can_become_a_raft_group(in_memory, waiting):
    async def scenario(world):
        nodes = await world.start(1, 2)
        first, second = nodes
        log = first.storage.create_log(1, TopicPartition("t", 1), TopicConfig())
        for epoch in (0, 0, 4):
            batch = build_batch([(None, b"old")], base_offset=log.end_offset, leader_epoch=epoch)
            log.append(batch, parse_header(batch))
        await first.open(voters=(1,))
        await world.leader()
        assert first.group().term > 4, "behind the epochs of its data; a slow disk may take it a second try"
        assert first.values() == [(0, b"old"), (1, b"old"), (2, b"old")]
        await second.open(voters=())
        first.group().change_members(first.group().configuration.adding_learner(2))
        await waiting(lambda: second.owners[1].high_watermark == 3)
        assert second.group().log.epochs.entries() == [(0, 0), (4, 2)]

    in_memory(scenario)


def test_quiet_groups_send_nothing_of_their_own(in_memory, waiting):
    async def scenario(world):
        nodes = await world.start(1, 2, 3)
        for group_id in range(1, 41):
            for node in nodes:
                await node.open(group_id)
        for group_id in range(1, 41):
            await world.leader(group_id)
        await waiting(lambda: all(g.core.is_quiet for n in nodes for g in n.manager.groups.values()), "quiet")
        for _ in range(10):  # a slow machine may lose a heartbeat, and then one group wakes up
            before = [node.manager.outbox.messages for node in nodes]
            await asyncio.sleep(0.3)
            if [node.manager.outbox.messages for node in nodes] == before:
                break
        else:
            raise AssertionError("quiet groups go on sending")
        leader = await world.leader(7)
        leader.manager.take_changed()
        leader.append(b"awake", group_id=7)
        assert not leader.group(7).core.is_quiet
        await waiting(lambda: all(node.owners[7].high_watermark == 1 for node in nodes))
        # A quiescent group still detects the loss of its leader.
        await waiting(lambda: all(g.core.is_quiet for n in nodes for g in n.manager.groups.values()), "quiet")
        assert leader.group(7) in leader.manager.take_changed()
        others = [node for node in nodes if node is not leader]
        world.hub.cut({leader.node_id}, {node.node_id for node in others})
        for group_id in range(1, 41):
            await world.leader(group_id, among=others)

    in_memory(scenario)


def test_replicas_converge_over_lossy_slow_links(in_memory, waiting):
    async def scenario(world):
        nodes = await world.three()
        world.hub.loss = 0.1
        world.hub.delay_s = (0.0, 0.02)
        sent = 0
        for number in range(300):
            leader = next((node for node in nodes if node.group().leads), None)
            if leader is not None and leader.group().refusal(100) is None:
                leader.append(b"%d" % number)
                sent += 1
            await asyncio.sleep(0.002)
        world.hub.loss = 0.0
        leader = await world.leader()
        leader.append(b"end")
        await waiting(
            lambda: (
                len({node.owners[1].high_watermark for node in nodes}) == 1
                and leader.owners[1].high_watermark == leader.group().log.end_offset
            )
        )
        assert nodes[0].values() == nodes[1].values() == nodes[2].values()
        assert sent > 100

    in_memory(scenario)


def test_catching_up_does_not_wait_for_slow_syncs(in_memory, waiting):
    """Background fsyncs can take minutes on an overloaded disk, and must not block recovery reads."""

    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        for number in range(20):  # more than the leader's index of recent data
            end = leader.append(b"%d" % number)
            await asyncio.sleep(0)
        await waiting(lambda: leader.owners[1].high_watermark == end)
        leader.group().recent.clear()
        synced = threading.Event()
        syncing = leader.storage.in_background(synced.wait)
        try:
            world.hub.heal()
            await waiting(lambda: offline.owners[1].high_watermark == end, "catching up")
        finally:
            synced.set()
            await syncing
        assert offline.values() == leader.values()

    in_memory(scenario)


def test_catching_up_is_throttled(in_memory, waiting):
    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        for number in range(40):
            leader.append(b"%d" % number * 500)
            await asyncio.sleep(0)
        await waiting(lambda: leader.owners[1].high_watermark == 40)
        leader.group().recent.clear()
        leader.manager.recovery.bytes_per_second = 100_000
        began = asyncio.get_running_loop().time()
        world.hub.heal()
        await waiting(lambda: offline.owners[1].high_watermark == 40)
        assert asyncio.get_running_loop().time() - began > 0.15  # 36 kB

    in_memory(scenario)


def test_raising_the_recovery_rate_takes_effect_immediately(in_memory, waiting):
    """The new rate also applies to bytes already read; at the old rate the next read would wait for hours."""

    async def scenario(world):
        leader, *others = await world.three()
        offline = others[1]
        world.hub.cut({offline.node_id}, {leader.node_id, others[0].node_id})
        for number in range(40):
            leader.append(b"%d" % number * 500)
            await asyncio.sleep(0)
        await waiting(lambda: leader.owners[1].high_watermark == 40)
        leader.group().recent.clear()
        recovery = leader.manager.recovery
        recovery.bytes_per_second = 1
        world.hub.heal()
        await waiting(lambda: recovery.read_bytes > 0, "the first read")
        assert recovery.read_bytes < 10_000
        recovery.bytes_per_second = 100_000_000
        await waiting(lambda: offline.owners[1].high_watermark == 40, "the rest")

    in_memory(scenario)


def test_config_is_checked():
    assert DriverConfig().raft.heartbeat_ticks < DriverConfig().raft.election_ticks


def test_a_missing_directory_that_returns_after_restarts_is_used_again(in_memory, waiting):
    """The group grows from one voter to three. Without the log's marks, its stored state lists only the first."""

    async def scenario(world):
        first, *others = await world.start(1, 2, 3)
        await first.open(voters=(1,))
        await world.leader()
        first.append(b"a", b"b", b"c")
        for node in others:
            await node.open(voters=())
        await waiting(lambda: step(first.group(), (1, 2, 3)), "the move")
        first.group().transfer_leadership(2)
        end = (await world.leader(among=others)).append(b"d")
        await waiting(lambda: first.owners[1].high_watermark == end)
        directory = first.group().log.directory
        for node in (first, *others):
            await node.stop()
        shutil.move(directory, world.directory / "unmounted")
        for _ in range(3):  # the other nodes are down
            await first.start()
            await first.open(voters=(1, 2, 3))
            assert 1 in first.storage.lost
            assert first.group().log.end_offset == 0
            await first.stop()
        shutil.rmtree(directory)
        shutil.move(world.directory / "unmounted", directory)
        await first.start()
        group = await first.open()
        assert (group.core.needs_refill, group.log.end_offset) == (False, end)
        assert group.configuration.voters == (1, 2, 3)

    in_memory(scenario)


def test_a_learner_is_promoted_only_once_it_is_admitted(in_memory, waiting):
    """Until then it counts towards no majority, so two voters could never commit its refill mark."""

    async def scenario(world):
        first, second = await world.start(1, 2)
        leader = await first.open(voters=(1,))
        await world.leader()
        end = first.append(b"a")
        learner = await second.open(voters=())
        await second.manager.refill.close()  # delay its request for the refill mark
        leader.change_members(leader.configuration.adding_learner(2))
        await waiting(lambda: leader.followers.durable_offset_of(2) == end, "the learner to catch up")
        await waiting(lambda: leader.core.commit == leader.core.log.end)
        assert not step(leader, (1, 2))
        assert leader.configuration.voters == (1,)

        second.manager.refill.integrity_changed(learner)
        await waiting(lambda: step(leader, (1, 2)), "the promotion")
        end = first.append(b"b")
        await waiting(lambda: leader.high_watermark == end, "a commit by both")

    in_memory(scenario)
