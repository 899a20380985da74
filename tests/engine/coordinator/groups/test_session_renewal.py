"""`renew_session` serves only heartbeats that change nothing, exactly as a step would."""

from copy import deepcopy

import pytest
from msgspec.structs import replace

from engine.coordinator.groups.messages import HeartbeatRequest, SyncRequest
from tests.engine.coordinator.groups import simulation
from tests.engine.coordinator.groups.consumer_driver import World, heartbeat_message, join

VARIANTS = (
    {},
    {"instance_id": "s1"},
    {"instance_id": ""},
    {"rack_id": "r"},
    {"rebalance_timeout_ms": 1},
    {"topics": frozenset()},
    {"regex": "a"},
    {"assignor": "range"},
    {"owned": frozenset()},
    {"client_id": "other"},
    {"client_host": "/other"},
    {"member_id": "nobody"},
    *({"member_epoch": epoch} for epoch in range(-2, 6)),
)


class ComparingWorld(simulation.World):
    """Offers each heartbeat and its variants to `renew_session`, and repeats those it serves as a step."""

    renewals = 0

    def send(self, member, request, handler, *, may_lose_responses):
        for fields in VARIANTS:
            self.compare(replace(request, **fields))
        super().send(member, request, handler, may_lose_responses=may_lose_responses)

    def compare(self, request):
        consumer, deadlines = self.shard.consumer, self.shard._state.timers._deadlines
        before, next_deadline = dict(deadlines), self.shard.next_deadline()
        response = consumer.renew_session(request)
        if response is None:
            assert deadlines == before
            return
        self.renewals += 1
        renewed = dict(deadlines)
        membership = consumer._membership
        memory = deepcopy((membership._reports, membership._checked_versions))
        deadlines.update(before)
        consumer.heartbeat(0, request)
        ready = self.shard.take_ready()
        assert (ready.replies, ready.writes, ready.effects) == ([(0, response)], [], [])
        assert (deadlines, self.shard.next_deadline()) == (renewed, next_deadline)
        assert (membership._reports, membership._checked_versions) == memory


@pytest.mark.parametrize("seed", range(8))
def test_a_renewal_agrees_with_a_step_under_faults(seed):
    world = ComparingWorld(seed)
    world.CONVERGENCE = (6, 2, 5)
    world.run(400)
    assert world.renewals


def test_no_session_is_renewed_while_the_group_has_a_write_in_flight():
    world = World()
    epoch = world.heartbeat("a").member_epoch
    world.heartbeat("a", epoch)
    request = heartbeat_message("a", epoch)
    assert world.shard.consumer.renew_session(request).member_epoch == epoch
    world.send(world.shard.consumer.heartbeat, heartbeat_message("a", -1))
    assert world.shard.consumer.renew_session(request) is None


def test_a_renewal_resolves_an_outdated_regex():
    world = World()
    epoch = world.heartbeat("a", topics=None, regex="x.*").member_epoch
    world.heartbeat("a", epoch)
    world.shard.consumer._resolutions.clear()
    assert world.shard.consumer.renew_session(heartbeat_message("a", epoch)) is not None
    assert world.regex_resolutions == [("g", {"x.*"})] * 2


def test_renewals_keep_a_classic_member_until_they_stop():
    world = World()
    token = world.send(world.shard.join, join())
    world.pass_time(0)
    joined = world.responses[token]
    identity = {"group_id": "g", "generation": joined.generation, "member_id": joined.member_id}
    world.call(world.shard.sync, SyncRequest(**identity))
    for _ in range(3):
        world.pass_time(9)
        assert world.shard.renew_session(HeartbeatRequest(**identity))
    world.pass_time(11)
    assert not world.shard.renew_session(HeartbeatRequest(**identity))
    assert not world.shard.describe("g").members
