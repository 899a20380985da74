"""The conditions that replication reports."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

from engine.base.conditions import TABLE
from engine.raft import stalls
from engine.raft.instability import ELECTIONS_MIN, OUTAGES_MIN, WINDOW_S, InstabilityDetector
from engine.raft.ports import DriverConfig


def active():
    return [(each.kind.name, each.subject) for each in TABLE.active()]


def test_only_elections_within_the_window_are_frequent():
    manager = SimpleNamespace(clock=SimpleNamespace(now=0), config=DriverConfig())
    detector = InstabilityDetector(manager)
    group = SimpleNamespace(group_id=1, term=0, leader=1, log=SimpleNamespace(partition="t/0"))
    for interval_s, expected in ((WINDOW_S // 4, []), (1, [("frequent_elections", "")])):
        for _ in range(ELECTIONS_MIN):
            manager.clock.now += interval_s * 1000 // manager.config.tick_ms
            group.term += 1
            detector.leader_changed(group)
        assert active() == expected


def test_a_peer_is_unstable_only_if_it_drops_out_without_restarting(in_memory):
    async def scenario(world):
        (node,) = await world.start(1)
        await node.open()
        for incarnations, expected in (
            (range(OUTAGES_MIN), []),
            ([9] * OUTAGES_MIN, [("unstable_peer", "2")]),
        ):
            for incarnation in incarnations:
                node.manager.node_disconnected(2)
                node.manager.nodes.record_frame(2, incarnation, node.manager.clock.now)
            assert active() == expected

    in_memory(scenario)


def test_a_follower_that_waits_for_the_recovery_rate_is_reported(in_memory, waiting, monkeypatch):
    monkeypatch.setattr(stalls, "CHECK_INTERVAL_MS", 0)
    monkeypatch.setattr(stalls, "RECOVERY_THROTTLED", replace(stalls.RECOVERY_THROTTLED, after_s=0))

    async def scenario(world):
        leader, other, offline = await world.three()
        world.hub.cut({offline.node_id}, {leader.node_id, other.node_id})
        for number in range(40):
            leader.append(b"%d" % number * 500)
            await asyncio.sleep(0)
        await waiting(lambda: leader.owners[1].high_watermark == 40)
        assert ("recovery_throttled", "") not in active()
        leader.group().recent.clear()
        leader.manager.recovery.bytes_per_second = 1
        world.hub.heal()
        await waiting(lambda: ("recovery_throttled", "") in active())
        leader.manager.recovery.bytes_per_second = 100_000_000
        await waiting(lambda: offline.owners[1].high_watermark == 40)
        TABLE.reset()
        leader.manager.stalls.tick(leader.manager.clock.now, leader.manager.with_timers())
        assert not active()

    in_memory(scenario)
