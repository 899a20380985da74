"""Consumer groups (KIP-848) on one shard: reconciliation, timeouts, failed writes, offsets and regex subscriptions."""

from dataclasses import replace
from uuid import UUID

import pytest
from msgspec import structs

from engine.coordinator.groups.config import MigrationPolicy
from engine.coordinator.groups.consumer.group import ConsumerGroupState
from engine.coordinator.groups.consumer.messages import ResolvedRegexes
from engine.coordinator.groups.messages import (
    CommittedOffset,
    GroupType,
    HeartbeatRequest,
    LeaveRequest,
    LeavingMember,
    OffsetToCommit,
    SyncRequest,
    TransactionalCommitRequest,
)
from engine.coordinator.groups.modern.partitions import IdPartition
from engine.coordinator.groups.modern.topics import KnownTopic
from engine.coordinator.groups.records import offset_key, offset_value
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode
from tests.engine.coordinator.groups.consumer_driver import (
    TP,
    T,
    World,
    commit,
    heartbeat_message,
    join,
    partitions_numbered,
)


def test_session_timeout_removes_the_member_and_reassigns_its_partitions():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    world.pass_time(40)
    world.heartbeat(
        "b",
        1 if world.group.current_assignment("b").epoch == 1 else world.group.current_assignment("b").epoch,
    )
    world.pass_time(6)
    assert world.group.members.keys() == {"b"}
    assert world.heartbeat("a", 1).error is ErrorCode.UNKNOWN_MEMBER_ID
    assert world.heartbeat("b", world.group.current_assignment("b").epoch).assignment == partitions_numbered(
        0, 1, 2, 3
    )


@pytest.mark.parametrize("hour", [-3600, 3600])
def test_wall_clock_jump_does_not_affect_session_timeouts(hour):
    world = World()
    world.heartbeat("a")
    world.call(world.shard.join, join())
    world.clock.jump(hour)
    world.pass_time(1)
    assert len(world.group.members) == 2
    world.pass_time(45)
    assert not world.group.members


def test_full_heartbeat_revokes_only_previously_reported_partitions():
    """Covers franz-go, which sends a full heartbeat every time while it owns no partitions."""
    world = World()
    full_fields = {"rebalance_timeout_ms": 10_000, "topics": frozenset({"t"})}
    world.heartbeat("a")
    world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3), **full_fields)
    world.heartbeat("b")
    kept = world.heartbeat("a", 1).assignment
    assert len(kept) == 2
    assert world.heartbeat("a", 1, owned=kept, **full_fields).member_epoch == 2
    taken_over = world.heartbeat("b", 2).assignment
    assert taken_over == partitions_numbered(0, 1, 2, 3) - kept
    world.heartbeat("b", -1)
    all_again = world.heartbeat("a", 2)
    assert all_again.assignment == partitions_numbered(0, 1, 2, 3)
    world.heartbeat("b")
    for _ in range(2):  # it may be about to take the other two, which it has not reported yet
        response = world.heartbeat("a", all_again.member_epoch, owned=kept, **full_fields)
        assert (response.member_epoch, len(response.assignment)) == (all_again.member_epoch, 2)


def test_sixth_consecutive_full_heartbeat_releases_unreported_partitions():
    """A client that sends only full heartbeats must not be removed for partitions that it never took."""
    world = World()
    full_fields = {"rebalance_timeout_ms": 10_000, "topics": frozenset({"t"}), "owned": partitions_numbered()}
    world.heartbeat("a")
    world.heartbeat("b")
    for _ in range(5):
        assert world.heartbeat("a", 1, **full_fields).member_epoch == 1
        assert world.heartbeat("b", 2).assignment is None
    released = world.heartbeat("a", 1, **full_fields)
    assert (released.member_epoch, len(released.assignment)) == (2, 2)
    assert world.heartbeat("b", 2).assignment == partitions_numbered(0, 1, 2, 3) - released.assignment


def test_member_is_removed_when_revocation_times_out():
    world = World()
    assert world.heartbeat("a").assignment == partitions_numbered(0, 1, 2, 3)
    assert world.heartbeat("b").assignment == partitions_numbered()
    revoking = world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3))
    assert (revoking.member_epoch, len(revoking.assignment)) == (1, 2)
    for _ in range(3):
        world.pass_time(4)
        world.heartbeat("a", 1)
    assert world.group.members.keys() == {"b"}


def test_stale_empty_ownership_report_does_not_release_partitions():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    # The report may predate its assignment, so the partitions are free only once it has received their revocation.
    kept = world.heartbeat("a", 1, owned=partitions_numbered()).assignment
    assert (len(kept), world.heartbeat("b", 2).assignment) == (2, None)
    world.heartbeat("a", 1)
    assert world.heartbeat("b", 2).assignment == partitions_numbered(0, 1, 2, 3) - kept


def test_new_coordinator_requires_a_full_heartbeat_during_revocation():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1, owned=partitions_numbered()).assignment
    other = World(world.log)
    assert other.heartbeat("a", 1).error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    full_fields = {"rebalance_timeout_ms": 10_000, "topics": frozenset({"t"}), "owned": partitions_numbered()}
    assert other.heartbeat("a", 1, **full_fields).assignment == kept
    assert other.heartbeat("a", 1).member_epoch == 2


def test_pending_revocation_completes_before_reassignment_to_the_same_member():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3)).assignment
    world.heartbeat("b", -1)
    # The target is all partitions again, but the pending revocation of two must complete before they are reassigned.
    assert world.heartbeat("a", 1).assignment is None
    assert world.heartbeat("a", 1, owned=kept).assignment == partitions_numbered(0, 1, 2, 3)
    assert world.group.state is ConsumerGroupState.STABLE


def test_previous_epoch_is_accepted_after_a_lost_response():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3)).assignment
    full_fields = {"rebalance_timeout_ms": 10_000, "topics": frozenset({"t"}), "owned": kept}
    lost = world.heartbeat("a", 1, owned=kept)
    assert lost.member_epoch == 2
    again = world.heartbeat("a", 1, **full_fields)
    assert (again.error, again.member_epoch, again.assignment) == (ErrorCode.NONE, 2, kept)
    assert world.heartbeat("a", 1).error is ErrorCode.FENCED_MEMBER_EPOCH, "it does not say what it has"


def test_target_change_during_revocation_is_reconciled_afterwards():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3)).assignment
    for member_id in "cd":
        world.heartbeat(member_id)
    # The first revocation must be acknowledged before the next one starts.
    assert world.heartbeat("a", 1).assignment is None
    fewer = world.heartbeat("a", 1, owned=kept).assignment
    assert fewer < kept
    assert world.heartbeat("a", 1, owned=fewer).member_epoch == world.group.epoch
    for member_id in "bcd":
        world.heartbeat(member_id, world.group.current_assignment(member_id).epoch)
    shares = [world.group.current_assignment(member_id).assigned for member_id in "abcd"]
    assert (list(map(len, shares)), frozenset().union(*shares)) == ([1] * 4, partitions_numbered(0, 1, 2, 3))


def test_rejoin_requires_empty_owned_partitions():
    world = World()
    world.heartbeat("a")
    for owned in (None, partitions_numbered(0)):
        assert world.heartbeat("a", owned=owned).error is ErrorCode.INVALID_REQUEST
    assert world.heartbeat("a", 1).error is ErrorCode.NONE
    assert world.heartbeat("a").assignment == partitions_numbered(0, 1, 2, 3)


def test_instance_id_is_taken_over_only_after_its_member_leaves():
    world = World()
    world.heartbeat("a", instance_id="i")
    assert world.heartbeat("b", instance_id="i").error is ErrorCode.UNRELEASED_INSTANCE_ID
    world.heartbeat("a", -2, instance_id="i")
    assert world.heartbeat("b", instance_id="i").assignment == partitions_numbered(0, 1, 2, 3)
    assert world.heartbeat("a", 1, instance_id="i").error is ErrorCode.FENCED_INSTANCE_ID


def test_failed_write_is_discarded_and_queued_heartbeats_proceed():
    world = World()
    first = world.send(world.shard.consumer.heartbeat, heartbeat_message("a"))
    second = world.send(world.shard.consumer.heartbeat, heartbeat_message("b"))
    assert not world.responses
    write = world.writes.pop()
    world.shard.write_failed(write.number, ErrorCode.NOT_COORDINATOR)
    world.flush_output()
    assert world.responses.pop(first).error is ErrorCode.NOT_COORDINATOR
    world.write()
    assert world.responses[second].assignment == partitions_numbered(0, 1, 2, 3)
    assert world.group.members.keys() == {"b"}


def test_concurrent_joins_share_one_assignment():
    world = World()
    tokens = [
        world.send(world.shard.consumer.heartbeat, heartbeat_message(member_id)) for member_id in "abcd"
    ]
    leave_token = world.send(world.shard.consumer.heartbeat, heartbeat_message("d", -1))
    world.write()
    assert world.shard.rebalances == 2, "one for the first, one for all who came while it was written"
    codes = [world.responses[token].error for token in (*tokens, leave_token)]
    assert codes == [ErrorCode.NONE] * 3 + [ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NONE]
    assert world.group.members.keys() == set("abc")


def test_write_timeout_fails_pending_and_new_heartbeats():
    world = World()
    first = world.send(world.shard.consumer.heartbeat, heartbeat_message("a"))
    second = world.send(world.shard.consumer.heartbeat, heartbeat_message("b"))
    world.clock.advance(6)
    world.shard.run_timers()
    third = world.send(world.shard.consumer.heartbeat, heartbeat_message("c"))
    codes = {world.responses[token].error for token in (first, second, third)}
    assert codes == {ErrorCode.COORDINATOR_NOT_AVAILABLE}
    world.write()
    assert world.group.members.keys() == {"a"}
    assert world.heartbeat("b").error is ErrorCode.NONE


def test_reconciliation_continues_after_coordinator_failover():
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1).assignment
    other = World(world.log)
    assert other.heartbeat("b", other.group.current_assignment("b").epoch).assignment is None
    other.heartbeat("a", 1, owned=kept)
    assert (
        other.heartbeat("b", other.group.current_assignment("b").epoch).assignment
        == partitions_numbered(0, 1, 2, 3) - kept
    )
    other.pass_time(46)
    assert not other.group.members


def test_only_empty_groups_change_protocol_when_migration_is_disabled():
    world = World(consumer_migration=MigrationPolicy.DISABLED)
    world.heartbeat("a")
    assert world.call(world.shard.join, join()).error is ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    assert world.call(world.shard.commit, commit("a", 1)).partitions == {TP: ErrorCode.NONE}
    world.heartbeat("a", -1)
    token = world.send(world.shard.join, join())
    world.write()
    world.pass_time(1)
    joined = world.responses[token]
    assert joined.error is ErrorCode.NONE
    assert [(entry.group_id, entry.group_type) for entry in world.shard.list()] == [("g", GroupType.CLASSIC)]
    rejected = world.heartbeat("a")
    assert (rejected.error, "classic protocol" in rejected.message) == (ErrorCode.GROUP_ID_NOT_FOUND, True)
    world.pass_time(11)
    world.pass_time(11)
    assert world.heartbeat("a").error is ErrorCode.NONE
    assert [(entry.group_id, entry.group_type) for entry in world.shard.list()] == [("g", GroupType.CONSUMER)]
    assert world.shard.fetch("g", None).offsets[TP].offset == 5
    assert not World(world.log).shard.table.groups


def test_commits_and_deletions_validate_membership_and_epoch():
    world = World()
    assert world.call(world.shard.commit, commit()).partitions == {TP: ErrorCode.NONE}
    world.heartbeat("a")
    for member_id, epoch, error in [
        ("a", 0, ErrorCode.STALE_MEMBER_EPOCH),
        ("a", 2, ErrorCode.STALE_MEMBER_EPOCH),
        ("b", 1, ErrorCode.UNKNOWN_MEMBER_ID),
        ("", -1, ErrorCode.UNKNOWN_MEMBER_ID),
    ]:
        assert world.call(world.shard.commit, commit(member_id, epoch)).error is error
    deleted = world.call(world.shard.delete_offsets, "g", [TP])
    assert deleted.partitions == {TP: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC}
    assert world.call(world.shard.delete_group, "g") is ErrorCode.NON_EMPTY_GROUP
    world.heartbeat("a", -1)
    assert world.call(world.shard.commit, commit()).partitions == {TP: ErrorCode.NONE}
    assert world.call(world.shard.delete_group, "g") is ErrorCode.NONE
    assert world.shard.list() == ()
    assert World(world.log).shard.list() == ()


def test_commit_with_an_earlier_epoch_is_accepted_for_continuously_owned_partitions():
    """The response with the new epoch may be in flight (KIP-1251)."""
    world = World()
    world.heartbeat("a")
    world.heartbeat("b")
    kept = world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3)).assignment
    assert world.heartbeat("a", 1, owned=kept).member_epoch == 2
    world.heartbeat("b", 2)
    for number in range(4):
        topic_partition = TopicPartition("t", number)
        is_kept = IdPartition(T, number) in kept
        expected = ErrorCode.NONE if is_kept else ErrorCode.STALE_MEMBER_EPOCH
        request = structs.replace(
            commit("a", 1), offsets=(OffsetToCommit(partition=topic_partition, offset=5),)
        )
        assert world.call(world.shard.commit, request).error is expected
        assert world.shard.fetch_as_member("g", [topic_partition], "a", 1).error is expected
        assert world.shard.fetch_as_member("g", [topic_partition], "a", 2).error is ErrorCode.NONE
    assert World(world.log).shard.fetch_as_member("g", [TP], "b", 1).error is ErrorCode.STALE_MEMBER_EPOCH


def test_commit_for_a_deleted_topic_does_not_apply_to_the_recreated_topic():
    world = World()
    world.shard.remove_stale_offsets(["t"])
    world.heartbeat("a")
    assert world.call(world.shard.commit, commit("a", 1)).partitions == {TP: ErrorCode.NONE}
    world.shard.topics_deleted(["t"])
    world.topics.topic_id, world.topics.version = UUID(int=2), 1
    assert world.call(world.shard.commit, commit("a", 1)).partitions == {TP: ErrorCode.NONE}
    assert world.heartbeat("a", 1, owned=partitions_numbered(0, 1, 2, 3)).assignment == frozenset()
    assert world.call(world.shard.commit, commit("a", 1)).partitions == {TP: ErrorCode.NONE}
    assert not world.shard.fetch("g", None).offsets
    response = world.heartbeat("a", 1, owned=frozenset())
    assert {entry.topic_id for entry in response.assignment} == {UUID(int=2)}
    assert world.call(world.shard.commit, commit("a", 2)).partitions == {TP: ErrorCode.NONE}
    assert world.shard.fetch("g", None).offsets[TP].offset == 5


def test_classic_group_rebalances_when_a_subscribed_topic_is_deleted():
    world = World()

    def joined(request):
        token = world.send(world.shard.join, request)
        world.pass_time(0)
        return world.responses[token]

    member_id = joined(join()).member_id
    sync = SyncRequest(group_id="g", member_id=member_id, generation=1, assignments={member_id: b""})
    world.call(world.shard.sync, sync)
    world.shard.topics_deleted(["other"])
    heartbeat_message = HeartbeatRequest(group_id="g", member_id=member_id, generation=1)
    assert world.call(world.shard.heartbeat, heartbeat_message) is ErrorCode.NONE
    world.shard.topics_deleted(["t"])
    assert world.call(world.shard.heartbeat, heartbeat_message) is ErrorCode.REBALANCE_IN_PROGRESS
    assert world.call(world.shard.commit, commit(member_id, 1)).partitions == {TP: ErrorCode.NONE}
    assert not world.shard.fetch("g", None).offsets
    assert joined(join(member_id)).generation == 2
    world.call(world.shard.sync, replace(sync, generation=2))
    world.call(world.shard.commit, commit(member_id, 2))
    assert world.shard.fetch("g", None).offsets[TP].offset == 5


def test_old_offsets_expire_unless_their_topic_is_subscribed():
    old = CommittedOffset(offset=1, commit_timestamp_ms=0)
    unsubscribed = TopicPartition("other", 0)
    log = [(offset_key("g", partition), offset_value(old)) for partition in (TP, unsubscribed)]
    world = World(log, offset_expiry_interval_ms=1_000)
    world.heartbeat("a")
    world.pass_time(2)
    assert world.shard.fetch("g", None).offsets.keys() == {TP}
    world.heartbeat("a", -1)
    world.pass_time(604_801)
    world.pass_time(2)
    assert world.shard.list() == ()


def test_offset_retention_starts_when_the_last_member_leaves():
    """A low-traffic topic has an old committed offset, which must survive a restart of its consumer."""
    world = World(offset_retention_ms=60_000, offset_expiry_interval_ms=1_000)
    epoch = world.heartbeat("a").member_epoch
    world.call(world.shard.commit, commit("a", epoch))
    for _ in range(10):
        world.pass_time(20)
        world.heartbeat("a", epoch)
    world.heartbeat("a", -1)
    world.pass_time(50)
    assert world.shard.fetch("g", None).offsets.keys() == {TP}
    world = World(world.log, offset_retention_ms=60_000, offset_expiry_interval_ms=1_000)
    world.clock.advance(250)
    world.pass_time(2)
    assert world.shard.fetch("g", None).offsets.keys() == {TP}
    world.pass_time(60)
    assert not world.shard.fetch("g", None).offsets


def test_offsets_do_not_expire_while_a_regex_is_unresolved():
    old = CommittedOffset(offset=1, commit_timestamp_ms=0)
    world = World([(offset_key("g", TP), offset_value(old))], offset_expiry_interval_ms=1_000)
    world.heartbeat("a", topics=None, regex="t.*")
    world.pass_time(2)
    assert world.shard.fetch("g", None).offsets.keys() == {TP}
    world.shard.consumer.regexes_resolved(ResolvedRegexes(group_id="g", matches={"t.*": frozenset()}))
    world.write()
    world.pass_time(2)
    assert not world.shard.fetch("g", None).offsets


def test_regex_subscription_is_resolved_and_refreshed_at_a_limited_rate():
    world = World()
    joined = world.heartbeat("a", topics=None, regex="t.*")
    assert joined.assignment == partitions_numbered()
    assert world.regex_resolutions == [("g", frozenset({"t.*"}))]
    world.heartbeat("a", 1)
    assert len(world.regex_resolutions) == 1, "one search at a time"
    world.shard.consumer.regexes_resolved(ResolvedRegexes(group_id="g", matches={"t.*": frozenset({"t"})}))
    world.write()
    assert world.heartbeat("a", 1).assignment == partitions_numbered(0, 1, 2, 3)
    world.topics.version += 1
    world.heartbeat("a", 2)
    assert len(world.regex_resolutions) == 1, "not sooner than ten seconds after the last"
    world.pass_time(10)
    world.heartbeat("a", 2)
    assert len(world.regex_resolutions) == 2
    world.shard.consumer.regexes_resolved(ResolvedRegexes(group_id="g", matches={"t.*": frozenset({"t"})}))
    without = world.heartbeat("a", 2, regex="", topics=frozenset())
    assert world.group.matches == {}
    world.heartbeat("a", without.member_epoch, regex="t.*")
    assert len(world.regex_resolutions) == 3, "at once: what the expression matched is forgotten"


def test_regex_matching_thousands_of_topics_is_assigned():
    """The stored assignment has more array elements than a client's request may have."""
    world = World()
    names = [f"t{number}" for number in range(6_000)]
    topics_by_name = {name: KnownTopic(name, UUID(int=1 + at), 4) for at, name in enumerate(names)}
    world.topics.find = topics_by_name.get
    world.heartbeat("a", topics=None, regex="t.*")
    world.shard.consumer.regexes_resolved(ResolvedRegexes(group_id="g", matches={"t.*": frozenset(names)}))
    world.write()
    response = world.heartbeat("a", 1)
    assert len(response.assignment) == 24_000
    assert world.group.current_assignment("a").assigned == response.assignment
    assert world.heartbeat("a", response.member_epoch).error is ErrorCode.NONE


def test_new_partitions_are_assigned():
    world = World()
    world.heartbeat("a")
    world.topics.version, world.topics.partitions = 1, 6
    assert world.heartbeat("a", 1).assignment == partitions_numbered(0, 1, 2, 3, 4, 5)


def test_join_beyond_the_maximum_group_size_is_rejected():
    world = World(consumer_members_max=1)
    world.heartbeat("a")
    assert world.heartbeat("b").error is ErrorCode.GROUP_MAX_SIZE_REACHED
    assert world.heartbeat("a").error is ErrorCode.NONE


@pytest.mark.parametrize("epoch", [-1, -2])
def test_static_member_keeps_its_assignment_only_on_temporary_leave(epoch):
    world = World()
    world.heartbeat("a", instance_id="i")
    world.heartbeat("b", instance_id="j")
    world.heartbeat("a", 1, owned=partitions_numbered(), instance_id="i")
    previous_assignment = world.group.current_assignment("a").assigned
    world.heartbeat("a", epoch, instance_id="i")
    if epoch == -2:
        assert world.heartbeat("c", instance_id="i").assignment == previous_assignment
    else:
        assert "i" not in world.group.static_members
    world.pass_time(46)
    assert not world.group.members


def test_transactional_commit_validates_the_member_epoch():
    world = World()
    epoch = world.heartbeat().member_epoch

    def commit(member_id, generation, *, is_version_6=False):
        request = TransactionalCommitRequest(
            group_id="g",
            generation=generation,
            member_id=member_id,
            offsets=(OffsetToCommit(partition=TP, offset=1),),
            supports_new_error_codes=is_version_6,
            producer_id=1,
            producer_epoch=0,
        )
        response = world.call(world.shard.commit_in_transaction, request, world.shard.guard(1, 0))
        return response.error or response.partitions[TP]

    assert commit("m", epoch) is ErrorCode.NONE
    assert commit("m", epoch + 1) is ErrorCode.ILLEGAL_GENERATION
    assert commit("m", epoch + 1, is_version_6=True) is ErrorCode.STALE_MEMBER_EPOCH
    assert commit("other", epoch) is ErrorCode.UNKNOWN_MEMBER_ID
    assert commit("", -1) is ErrorCode.NONE


@pytest.mark.parametrize(
    ("member_id", "instance_id", "error"),
    [
        ("a", None, ErrorCode.NONE),
        ("a", "i", ErrorCode.NONE),
        ("", "i", ErrorCode.NONE),
        ("b", "i", ErrorCode.FENCED_INSTANCE_ID),
        ("c", None, ErrorCode.UNKNOWN_MEMBER_ID),
        ("", "j", ErrorCode.UNKNOWN_MEMBER_ID),
    ],
)
def test_administrator_removes_a_member(member_id, instance_id, error):
    world = World()
    world.heartbeat("a", instance_id="i")
    world.heartbeat("b")
    leaving = LeavingMember(member_id=member_id, group_instance_id=instance_id)
    (left,) = world.call(world.shard.leave, LeaveRequest(group_id="g", members=(leaving,))).members
    assert left.error is error
    assert world.group.members.keys() == ({"a", "b"} if error else {"b"})


@pytest.mark.parametrize(
    ("before", "after", "other", "bumps"),
    [
        ("uniform", "range", None, 1),
        ("range", None, None, 1),
        (None, "uniform", None, 0),
        ("range", "range", "uniform", 0),
    ],
)
def test_static_rejoin_bumps_the_epoch_if_the_groups_assignor_changes(before, after, other, bumps):
    world = World()
    world.heartbeat("a", instance_id="i", assignor=before)
    world.heartbeat("b", assignor=other)
    epoch = world.group.epoch
    world.heartbeat("a", -2, instance_id="i")
    world.heartbeat("c", instance_id="i", assignor=after)
    assert world.group.epoch == world.group.target_epoch == epoch + bumps
