"""Share groups in their coordinator: membership, assignment and share-partition state, across failed writes
and restarts.
"""

import random
from uuid import UUID

import pytest

from engine.base.clock import ManualClock
from engine.coordinator.groups.classic.member import MemberProtocol
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.messages import JoinRequest
from engine.coordinator.groups.modern.assignors import Candidate
from engine.coordinator.groups.modern.records import GroupEpochKey
from engine.coordinator.groups.modern.topics import KnownTopic
from engine.coordinator.groups.shard import GroupShard
from engine.coordinator.groups.share.assignor import simple
from engine.coordinator.groups.share.messages import ShareHeartbeat
from engine.coordinator.groups.share.records import StateKey, encode_key, encode_value
from engine.coordinator.groups.share.state import NO_OFFSET, Run, RunState, ShareState
from engine.wire.error_codes import ErrorCode

T, U = UUID(int=1), UUID(int=2)


class World:
    """A group shard with its log and topic metadata."""

    def __init__(self):
        self.clock = ManualClock()
        self.log = []
        self.random = random.Random(7)
        self.topics = {"t": KnownTopic("t", T, 4), "u": KnownTopic("u", U, 1)}
        self.initial_partitions = {T: 4, U: 1}
        self.version = 1
        self.token = 0
        self.responses = {}
        self.configs = {}
        self.start()

    def start(self):
        """Load a new shard from the log."""
        self.shard = GroupShard(
            GroupConfig(),
            self.clock,
            lambda: UUID(int=self.random.getrandbits(128)),
            self,
            configs_of=lambda _group_id: self.configs,
        )
        for key, value in self.log:
            self.shard.replay(key, value)
        self.shard.loaded()
        self.run()

    def find(self, name):
        return self.topics.get(name)

    def names(self):
        return self.topics.keys()

    def is_known(self, topic_id):
        return any(topic.topic_id == topic_id for topic in self.topics.values())

    def count_initial_partitions(self, topic_id):
        return self.initial_partitions[topic_id]

    def run(self, error=None):
        """Commit the shard's pending writes, or fail them with `error`."""
        while True:
            ready = self.shard.take_ready()
            self.responses.update(ready.replies)
            if not ready.writes:
                return
            for write in ready.writes:
                if error is not None:
                    self.shard.write_failed(write.number, error)
                    continue
                for key, value in write.records:
                    self.log.append((key, value))
                    self.shard.replay(key, value)
                self.shard.written(write.number)

    def call(self, step, *request, error=None, **more):
        self.token += 1
        step(self.token, *request, **more)
        self.run(error)
        return self.responses[self.token]

    def send_heartbeat(self, member, epoch, *topics, group="g", **more):
        request = ShareHeartbeat(
            group_id=group, member_id=member, member_epoch=epoch, topics=frozenset(topics) or None
        )
        return self.call(self.shard.share.heartbeat, request, **more)

    def pass_time(self, seconds):
        self.clock.advance(seconds)
        self.shard.run_timers()
        self.run()


@pytest.fixture
def world():
    return World()


def assigned_partitions(response):
    return sorted(entry.partition for entry in response.assignment)


def test_join_leave_and_session_timeout_update_assignments(world):
    first = world.send_heartbeat("a", 0, "t")
    assert (first.error, first.member_epoch, assigned_partitions(first)) == (ErrorCode.NONE, 1, [0, 1, 2, 3])
    second = world.send_heartbeat("b", 0, "t")
    assert (second.member_epoch, len(second.assignment)) == (2, 2)
    updated = world.send_heartbeat("a", 1)
    assert updated.member_epoch == 2
    assert not updated.assignment & second.assignment
    assert world.send_heartbeat("a", 2).assignment is None, "no news"
    assert world.send_heartbeat("a", 7).error is ErrorCode.FENCED_MEMBER_EPOCH
    assert world.send_heartbeat("b", -1).error is ErrorCode.NONE
    assert assigned_partitions(world.send_heartbeat("a", 2)) == [0, 1, 2, 3]
    world.pass_time(46)
    assert world.send_heartbeat("a", 3).error is ErrorCode.UNKNOWN_MEMBER_ID
    assert world.shard.share.describe("g").state == "Empty"


def test_assignor_shares_partitions_when_members_outnumber_them():
    members = {f"{at:03}": Candidate(topics=frozenset({T, U} if at % 2 else {T})) for at in range(50)}
    before = {}
    for _ in range(2):
        targets = simple(members, {T: 4, U: 1})
        assert all(targets.values()), "each member has something to do"
        readers = [
            sum(entry in target for target in targets.values())
            for entry in frozenset().union(*targets.values())
        ]
        assert len(readers) == 5
        assert max(readers) - min(readers) <= 5
        assert not before or targets == before, "who had a partition keeps it"
        before = targets
        members = {
            name: Candidate(topics=member.topics, target=targets[name]) for name, member in members.items()
        }
    assert simple({}, {T: 1}) == {}
    assert simple({"a": Candidate(topics=frozenset())}, {}) == {"a": frozenset()}


def test_members_survive_coordinator_failover(world):
    world.send_heartbeat("a", 0, "t")
    world.send_heartbeat("b", 0, "t")
    world.start()
    updated = world.send_heartbeat("a", 1)
    assert (updated.error, updated.member_epoch, len(updated.assignment)) == (ErrorCode.NONE, 2, 2)
    world.topics["t"] = KnownTopic("t", T, 8)
    world.version += 1
    assert len(world.send_heartbeat("b", 2).assignment) == 4


def test_heartbeat_fails_on_invalid_request_write_error_or_full_group(world):
    assert world.send_heartbeat("a", 0).error is ErrorCode.INVALID_REQUEST
    assert world.send_heartbeat("a", 1).error is ErrorCode.GROUP_ID_NOT_FOUND
    failed = world.send_heartbeat("a", 0, "t", error=ErrorCode.NOT_COORDINATOR)
    assert failed.error is ErrorCode.NOT_COORDINATOR
    assert world.send_heartbeat("a", 0, "t").error is ErrorCode.NONE
    world.start()
    assert world.send_heartbeat("a", 1).error is ErrorCode.NONE, "it was stored the second time"
    for at in range(199):
        assert world.send_heartbeat(f"m{at}", 0, "t").error is ErrorCode.NONE
    assert world.send_heartbeat("too many", 0, "t").error is ErrorCode.GROUP_MAX_SIZE_REACHED


def test_classic_join_to_a_share_group_is_rejected(world):
    world.send_heartbeat("a", 0, "t")
    join = JoinRequest(
        group_id="g",
        member_id="",
        protocol_type="consumer",
        protocols=(MemberProtocol("range", b""),),
        session_timeout_ms=10_000,
        rebalance_timeout_ms=10_000,
        client_id="c",
        client_host="/h",
    )
    assert world.call(world.shard.join, join).error is ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    assert [(entry.group_id, entry.group_type) for entry in world.shard.list()] == [("g", "share")]


KEY = StateKey("g", T, 0)
RUNS = (Run(5, 6, RunState.AVAILABLE, 2), Run(7, 9, RunState.DONE, 0))


def test_state_survives_failover_and_fences_old_leaders(world):
    share = world.shard.share
    assert world.call(share.open, KEY, 3).error is ErrorCode.GROUP_ID_NOT_FOUND
    world.send_heartbeat("a", 0, "t")
    state = world.call(share.open, KEY, 3).state
    assert (state.start, state.leader_epoch) == (NO_OFFSET, 3)
    state = state._replace(start=5, runs=RUNS)
    assert world.call(share.store, key=KEY, state=state, number=1) is ErrorCode.NONE
    assert world.call(share.open, KEY, 2).error is ErrorCode.FENCED_LEADER_EPOCH
    world.start()
    share = world.shard.share
    assert world.call(share.open, KEY, 4).state == state._replace(leader_epoch=4)
    assert world.call(share.store, key=KEY, state=state, number=1) is ErrorCode.FENCED_LEADER_EPOCH, (
        "the old leader"
    )
    assert share.offsets("g").states[KEY].done == 3


def test_delayed_state_write_does_not_overwrite_a_newer_one(world):
    share = world.shard.share
    world.send_heartbeat("a", 0, "t")
    early = world.call(share.open, KEY, 1).state
    later = early._replace(start=9)
    assert world.call(share.store, key=KEY, state=later, number=7) is ErrorCode.NONE
    assert world.call(share.store, key=KEY, state=early, number=6) is ErrorCode.REQUEST_TIMED_OUT
    assert world.call(share.open, KEY, 2).state.start == 9
    next_leader = later._replace(leader_epoch=2, start=10)
    assert world.call(share.store, key=KEY, state=next_leader, number=1) is ErrorCode.NONE


def test_metrics_view_reports_start_offsets(world):
    world.send_heartbeat("a", 0, "t")
    share = world.shard.share
    state = world.call(share.open, KEY, 1).state
    (view,) = world.shard.views()
    assert (view.members, view.topics, view.offsets) == (1, {"t"}, {}), "it has not begun"
    world.call(share.store, key=KEY, state=state._replace(start=5, runs=RUNS), number=1)
    (view,) = world.shard.views()
    assert {topic_partition: offset.offset for topic_partition, offset in view.offsets.items()} == {
        ("t", 0): 5
    }
    assert view.done == {("t", 0): 3}


def test_new_leader_gets_the_state_of_a_write_in_flight(world):
    world.send_heartbeat("a", 0, "t")
    share = world.shard.share
    state = world.call(share.open, KEY, 1).state._replace(start=5)
    share.store(1001, key=KEY, state=state, number=1)
    share.open(1002, KEY, 2)
    world.run()
    assert world.responses[1001] is ErrorCode.NONE
    assert world.responses[1002].state == state._replace(leader_epoch=2)


def test_operators_set_and_delete_offsets(world):
    world.send_heartbeat("a", 0, "t")
    share = world.shard.share
    state = world.call(share.open, KEY, 1).state
    assert world.call(share.set_offsets, group_id="g", starts={(T, 0): 7}) is ErrorCode.NON_EMPTY_GROUP
    assert world.call(share.delete_offsets, group_id="g", topic_ids=[T]) is ErrorCode.NON_EMPTY_GROUP
    assert world.call(world.shard.delete_group, "g") is ErrorCode.NON_EMPTY_GROUP
    world.send_heartbeat("a", -1)
    assert world.call(share.set_offsets, group_id="g", starts={(T, 0): 7}) is ErrorCode.NONE
    stale = state._replace(start=99)
    assert world.call(share.store, key=KEY, state=stale, number=1) is ErrorCode.FENCED_STATE_EPOCH, (
        "it knows nothing of that"
    )
    assert share.offsets("g").states[KEY].start == 7
    assert world.call(share.delete_offsets, group_id="g", topic_ids=[T]) is ErrorCode.NONE
    assert not share.offsets("g").states
    assert world.call(world.shard.delete_group, "g") is ErrorCode.NONE
    assert not world.shard.list()
    assert world.call(share.set_offsets, group_id="new", starts={(T, 1): 3}) is ErrorCode.NONE
    world.start()
    assert world.shard.share.offsets("new").states[StateKey("new", T, 1)].start == 3
    assert [entry.group_id for entry in world.shard.list()] == ["new"]


def test_state_of_deleted_topics_is_removed(world):
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 7, (U, 0): 1})
    del world.topics["t"]
    world.pass_time(601)
    assert [key.topic_id for key in world.shard.share.offsets("g").states] == [U]


def test_group_configs_override_session_timeout_and_heartbeat_interval(world):
    world.configs = {"share.session.timeout.ms": "6000", "share.heartbeat.interval.ms": "5000"}
    assert world.send_heartbeat("a", 0, "t").interval_ms == 2000
    world.pass_time(7)
    assert world.send_heartbeat("a", 1).error is ErrorCode.UNKNOWN_MEMBER_ID


@pytest.mark.parametrize("began_by", ["fetch", "seek"])
@pytest.mark.parametrize("order", [(1, 3, 4, 5), (5, 4, 3, 1)])
def test_only_added_partitions_start_at_their_beginning(world, began_by, order):
    if began_by == "seek":
        world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 7})
    world.send_heartbeat("a", 0, "t")
    world.call(world.shard.share.open, KEY, 0)
    assert list(world.shard.share.offsets("g").states) == [KEY]
    world.topics["t"] = KnownTopic("t", T, 6)
    world.start()
    starts = {
        index: world.call(world.shard.share.open, StateKey("g", T, index), 0).state.start for index in order
    }
    assert starts == {1: NO_OFFSET, 3: NO_OFFSET, 4: 0, 5: 0}


def test_offsets_that_are_being_deleted_do_not_make_partitions_look_added(world):
    share = world.shard.share
    world.call(share.set_offsets, group_id="g", starts={(T, 0): 7})
    share.delete_offsets(-1, "g", [T])  # still in flight during the next call
    world.call(share.set_offsets, group_id="g", starts={(T, 0): 9})
    assert world.call(share.open, StateKey("g", T, 2), 0).state.start == NO_OFFSET


def first_starts(world, partitions):
    """Return the start that each partition's leader gets from a new coordinator."""
    world.start()
    return [
        world.call(world.shard.share.open, StateKey("g", T, index), 0).state.start for index in partitions
    ]


def test_a_first_seek_applies_the_reset_policy_to_the_partitions_that_exist(world):
    world.topics["t"] = KnownTopic("t", T, 6)
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 7})
    world.topics["t"] = KnownTopic("t", T, 7)
    assert first_starts(world, (6, 5, 4, 1, 0)) == [0, NO_OFFSET, NO_OFFSET, NO_OFFSET, 7]


def test_a_later_seek_does_not_skip_the_backlog_of_an_added_partition(world):
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 3})
    assert first_starts(world, [0]) == [3]
    world.topics["t"] = KnownTopic("t", T, 5)
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 7})
    assert first_starts(world, (4, 0)) == [0, 7]


def test_a_seek_keeps_the_positions_in_other_partitions(world):
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 1): 5, (T, 3): 6})
    world.call(world.shard.share.set_offsets, group_id="g", starts={(T, 0): 7})
    assert first_starts(world, range(4)) == [7, 5, NO_OFFSET, 6]


@pytest.mark.parametrize("order", [(1, 3, 4, 5), (5, 4, 3, 1)])
def test_a_seek_stored_without_the_last_partition_replays_only_added_partitions(world, order):
    records = {GroupEpochKey("g"): 1, KEY: ShareState(9, 0, 7)}  # as at cluster version 26
    world.log += [(encode_key(key), encode_value(value)) for key, value in records.items()]
    world.topics["t"] = KnownTopic("t", T, 6)
    starts = dict(zip(order, first_starts(world, order), strict=True))
    assert starts == {1: NO_OFFSET, 3: NO_OFFSET, 4: 0, 5: 0}
