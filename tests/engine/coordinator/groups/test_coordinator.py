import asyncio
from itertools import count
from uuid import UUID

import pytest

from engine.base.clock import SystemClock
from engine.base.errors import OperatingError
from engine.base.tasks import TaskPool, end_tasks
from engine.coordinator import shard_driver
from engine.coordinator.groups import coordinator as group_coordinator
from engine.coordinator.groups.classic.member import MemberProtocol
from engine.coordinator.groups.classic.states import GroupState
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.groups.messages import (
    HeartbeatRequest,
    JoinRequest,
    LeaveRequest,
    LeavingMember,
    OffsetCommitRequest,
    OffsetToCommit,
    SyncRequest,
)
from engine.coordinator.placement import partition_for
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode
from tests.engine.coordinator.groups.consumer_driver import heartbeat_message
from tests.support.fakes.internal_topic import FakeLogError, FakeTopic
from tests.support.waiting import until

TP = TopicPartition("t", 0)


def coordinator(topic=None, known_topics=None, **config):
    ids = count(1)
    return GroupCoordinator(
        topic=topic or FakeTopic(),
        config=GroupConfig(**{"initial_rebalance_delay_ms": 0, **config}),
        clock=SystemClock(),
        new_uuid=lambda: UUID(int=next(ids)),
        known_topics=known_topics,
    )


def run(scenario):
    async def bounded():
        async with asyncio.timeout(20):
            await scenario

    asyncio.run(bounded())


def join_request(group_id="g", member_id="", instance=None, **fields):
    return JoinRequest(
        group_id=group_id,
        member_id=member_id,
        group_instance_id=instance,
        client_id="c",
        client_host="/h",
        session_timeout_ms=10_000,
        rebalance_timeout_ms=10_000,
        protocol_type="consumer",
        protocols=(MemberProtocol("range", b"\0\1\0\0\0\1\0\1t"),),
        requires_member_id=False,
        **fields,
    )


def commit_request(offset, group_id="g", **fields):
    return OffsetCommitRequest(
        group_id=group_id, offsets=(OffsetToCommit(partition=TP, offset=offset),), **fields
    )


async def join_single_member(groups, group_id="g"):
    joined = await groups.join(join_request(group_id))
    synced = await groups.sync(
        SyncRequest(
            group_id=group_id,
            generation=joined.generation,
            member_id=joined.member_id,
            assignments={joined.member_id: b"all"},
        )
    )
    assert (joined.error, synced.error, synced.assignment) == (0, 0, b"all")
    return joined


def test_group_and_offsets_survive_a_restart_until_deleted():
    async def scenario():
        topic = FakeTopic()
        groups = coordinator(topic)
        groups.start()
        member = await join_single_member(groups)
        committed = await groups.commit_offsets(
            commit_request(5, generation=member.generation, member_id=member.member_id)
        )
        assert committed.partitions == {TP: ErrorCode.NONE}
        (view,) = groups.group_views()
        assert (view.group_id, view.members, view.offsets[TP].offset) == ("g", 1, 5)
        assert groups.rebalances == 1
        await groups.close()
        assert topic.creations == 1

        after = coordinator(topic)
        after.start()
        assert (
            await after.heartbeat(HeartbeatRequest(group_id="g", generation=1, member_id=member.member_id))
            is ErrorCode.NONE
        )  # heartbeats succeed while the groups are loading
        assert after.fetch_offsets("g").error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert after.describe("g").error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert after.list().error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        loading = await after.commit_offsets(commit_request(6))
        assert loading.error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert (await after.join(join_request())).error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert await after.find("g") is ErrorCode.NONE
        await after.loaded()
        assert after.fetch_offsets("g", [TP]).offsets[TP].offset == 5
        assert after.describe("g").state is GroupState.STABLE
        assert [entry.group_id for entry in after.list().groups] == ["g"]
        left = await after.leave(
            LeaveRequest(group_id="g", members=(LeavingMember(member_id=member.member_id),))
        )
        assert left.members[0].error is ErrorCode.NONE
        assert await after.delete_groups(["g", "other"]) == (
            ErrorCode.NONE,
            ErrorCode.GROUP_ID_NOT_FOUND,
        )
        await after.close()

        empty = coordinator(topic)
        empty.start()
        await empty.loaded()
        assert empty.list().groups == ()
        await empty.close()

    run(scenario())


def test_requests_for_unknown_groups_do_not_create_the_offsets_topic():
    async def scenario():
        topic = FakeTopic()
        groups = coordinator(topic)
        groups.start()
        member = LeavingMember(member_id="m")
        assert groups.fetch_offsets("g").error is ErrorCode.NONE
        assert groups.describe("g").error is ErrorCode.GROUP_ID_NOT_FOUND
        assert groups.list().groups == ()
        assert await groups.delete_groups(["g"]) == (ErrorCode.GROUP_ID_NOT_FOUND,)
        assert (await groups.delete_offsets("g", [TP])).error is ErrorCode.GROUP_ID_NOT_FOUND
        heartbeat = HeartbeatRequest(group_id="g", generation=1, member_id="m")
        assert await groups.heartbeat(heartbeat) is ErrorCode.UNKNOWN_MEMBER_ID
        sync = SyncRequest(group_id="g", generation=1, member_id="m")
        assert (await groups.sync(sync)).error is ErrorCode.UNKNOWN_MEMBER_ID
        left = await groups.leave(LeaveRequest(group_id="g", members=(member,)))
        assert left.members[0].error is ErrorCode.UNKNOWN_MEMBER_ID
        left = await groups.leave(LeaveRequest(group_id="", members=(member,)))
        assert left.error is ErrorCode.INVALID_GROUP_ID
        assert (await groups.join(join_request(""))).error is ErrorCode.INVALID_GROUP_ID
        assert topic.creations == 0
        await groups.close()

    run(scenario())


def test_concurrent_first_requests_create_the_offsets_topic_once():
    async def scenario():
        topic = FakeTopic()
        groups = coordinator(topic)
        names = [f"group-{number}" for number in range(20)]
        assert set(await asyncio.gather(*(groups.find(name) for name in names))) == {ErrorCode.NONE}
        for name in names:
            await join_single_member(groups, name)
        assert topic.creations == 1
        for number, log in enumerate(topic.logs):
            expected = [name for name in names if partition_for(name, 3) == number]
            assert len(log.records) == len(expected)
        await groups.close()

    run(scenario())


def test_failed_offsets_topic_creation_is_retriable():
    async def scenario():
        topic = FakeTopic()
        topic.refusal = FakeLogError(ErrorCode.REQUEST_TIMED_OUT)
        groups = coordinator(topic)
        assert await groups.find("g") is ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert (await groups.join(join_request())).error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        topic.refusal = None
        await join_single_member(groups)
        await groups.close()

    run(scenario())


def test_partition_led_elsewhere_returns_not_coordinator():
    async def scenario():
        topic = FakeTopic(exists=True)
        topic.led_elsewhere = True
        groups = coordinator(topic)
        groups.start()
        assert await groups.find("g") is ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert (await groups.join(join_request())).error is ErrorCode.NOT_COORDINATOR
        assert groups.fetch_offsets("g").error is ErrorCode.NOT_COORDINATOR
        await groups.close()

    run(scenario())


def test_commits_during_an_append_are_batched_into_the_next():
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic)
        await groups.find("g")
        log = topic.logs[0]
        log.gate.clear()
        first = asyncio.create_task(groups.commit_offsets(commit_request(0)))
        await asyncio.sleep(0.01)
        others = [asyncio.create_task(groups.commit_offsets(commit_request(n))) for n in range(1, 50)]
        await asyncio.sleep(0.01)
        assert groups.fetch_offsets("g").offsets == {}
        log.gate.set()
        responses = await asyncio.gather(first, *others)
        assert {response.partitions[TP] for response in responses} == {ErrorCode.NONE}
        assert log.appends == [1, 49]
        assert groups.fetch_offsets("g").offsets[TP].offset == 49
        await groups.close()

    run(scenario())


@pytest.mark.parametrize(
    ("raised", "expected_error"),
    [
        (FakeLogError(ErrorCode.NOT_LEADER_OR_FOLLOWER), ErrorCode.NOT_COORDINATOR),
        (FakeLogError(ErrorCode.KAFKA_STORAGE_ERROR), ErrorCode.NOT_COORDINATOR),
        (FakeLogError(ErrorCode.NOT_ENOUGH_REPLICAS), ErrorCode.COORDINATOR_NOT_AVAILABLE),
        (FakeLogError(ErrorCode.REQUEST_TIMED_OUT), ErrorCode.COORDINATOR_NOT_AVAILABLE),
        (FakeLogError(ErrorCode.MESSAGE_TOO_LARGE), ErrorCode.UNKNOWN_SERVER_ERROR),
        (FakeLogError(ErrorCode.INVALID_RECORD), ErrorCode.COORDINATOR_NOT_AVAILABLE),
    ],
)
def test_a_failed_append_changes_nothing(raised, expected_error):
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic)
        await groups.commit_offsets(commit_request(1))
        topic.logs[0].failure = raised
        assert (await groups.commit_offsets(commit_request(2))).error is expected_error
        assert await groups.delete_groups(["g"]) == (expected_error,)
        assert (await groups.delete_offsets("g", [TP])).error is expected_error
        assert groups.fetch_offsets("g").offsets[TP].offset == 1
        assert groups.describe("g").state is GroupState.EMPTY
        topic.logs[0].failure = None
        assert (await groups.commit_offsets(commit_request(3))).error is ErrorCode.NONE
        await groups.close()

    run(scenario())


def test_a_large_write_is_split_and_fails_as_one():
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic, append_bytes_max=100)
        request = OffsetCommitRequest(
            group_id="g",
            offsets=tuple(OffsetToCommit(partition=TopicPartition("t", n), offset=n) for n in range(10)),
        )
        assert set((await groups.commit_offsets(request)).partitions.values()) == {ErrorCode.NONE}
        assert len(topic.logs[0].appends) > 1
        appends = len(topic.logs[0].appends)
        topic.logs[0].failure = FakeLogError(ErrorCode.NOT_ENOUGH_REPLICAS)
        response = await groups.commit_offsets(request)
        assert response.error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        topic.logs[0].failure = None
        await groups.commit_offsets(commit_request(99))
        assert len(topic.logs[0].appends) == appends + 1
        await groups.close()

    run(scenario())


def test_unexpected_append_exception_stops_the_partition():
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic)
        failures = []
        groups.runtime.on_failure = failures.append
        await groups.find("g")
        topic.logs[0].failure = RuntimeError("surprise")
        assert (await groups.commit_offsets(commit_request(1))).error is ErrorCode.UNKNOWN_SERVER_ERROR
        assert len(failures) == 1
        assert (await groups.join(join_request())).error is ErrorCode.NOT_COORDINATOR
        assert groups.list().groups == ()
        await groups.close()

    run(scenario())


def test_failed_load_is_retried(monkeypatch):
    monkeypatch.setattr("engine.coordinator.runtime.LOAD_RETRY_SECONDS", 0.01)

    async def scenario():
        topic = FakeTopic(partitions=1, exists=True)
        topic.logs[0].failure = FakeLogError(ErrorCode.KAFKA_STORAGE_ERROR)
        groups = coordinator(topic)
        groups.start()
        assert (await groups.join(join_request())).error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        await asyncio.sleep(0)
        topic.logs[0].failure = None
        await groups.loaded()
        await join_single_member(groups)
        await groups.close()

    run(scenario())


def test_close_fails_pending_joins_with_not_coordinator():
    async def scenario():
        groups = coordinator(initial_rebalance_delay_ms=60_000)
        joining = asyncio.create_task(groups.join(join_request()))
        await asyncio.sleep(0.02)
        await groups.close()
        assert (await joining).error is ErrorCode.NOT_COORDINATOR
        assert (await groups.join(join_request())).error is ErrorCode.NOT_COORDINATOR
        assert await groups.find("g") is ErrorCode.COORDINATOR_NOT_AVAILABLE

    run(scenario())


def test_cancelled_request_leaks_no_future():
    async def scenario():
        groups = coordinator(initial_rebalance_delay_ms=50)
        joining = asyncio.create_task(groups.join(join_request()))
        await until(lambda: any(entry.shard.groups for entry in groups.runtime.partitions.values()))
        joining.cancel()
        await asyncio.gather(joining, return_exceptions=True)
        (runtime,) = [entry for entry in groups.runtime.partitions.values() if entry.shard.groups]
        assert runtime._waiting == {}
        await until(lambda: groups.describe("g").state is GroupState.COMPLETING_REBALANCE)
        await groups.close()

    run(scenario())


def test_requests_beyond_the_pending_limit_are_rejected(monkeypatch):
    monkeypatch.setattr(shard_driver, "WAITING_REQUESTS_MAX", 2)

    async def scenario():
        groups = coordinator(initial_rebalance_delay_ms=60_000)
        waiting = [asyncio.create_task(groups.join(join_request())) for _ in range(2)]
        await until(lambda: sum(len(entry._waiting) for entry in groups.runtime.partitions.values()) == 2)
        assert (await groups.join(join_request())).error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        await groups.close()
        await asyncio.gather(*waiting)

    run(scenario())


def test_writes_beyond_the_in_flight_limit_are_rejected():
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic, queued_writes_max=2)
        await groups.find("g")
        topic.logs[0].gate.clear()
        in_flight = [asyncio.create_task(groups.commit_offsets(commit_request(n))) for n in range(2)]
        await asyncio.sleep(0.01)
        rejected = ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert (await groups.commit_offsets(commit_request(3))).error is rejected
        topic.logs[0].gate.set()
        await asyncio.gather(*in_flight)
        assert (await groups.commit_offsets(commit_request(3))).error is ErrorCode.NONE
        await groups.close()

    run(scenario())


def test_timed_out_commit_is_applied_when_its_write_completes():
    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic, write_timeout_ms=30)
        await groups.find("g")
        topic.logs[0].gate.clear()
        response = await groups.commit_offsets(commit_request(4))
        assert response.error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        topic.logs[0].gate.set()
        await until(lambda: TP in groups.fetch_offsets("g").offsets)
        assert groups.fetch_offsets("g").offsets[TP].offset == 4
        await groups.close()

    run(scenario())


def test_offsets_of_deleted_topics_are_removed_on_deletion_and_after_a_restart(monkeypatch):
    """After a restart, the cleanup waits for the topic list, because the broker's metadata may lag."""
    monkeypatch.setattr(group_coordinator, "LIST_TOPICS_BACKOFF_SECONDS", 0.01)
    attempts = count()

    async def known_topics():
        if next(attempts) < 1:
            raise OperatingError("the controller has no leader")
        return {"t"}

    async def scenario():
        topic = FakeTopic(partitions=1)
        groups = coordinator(topic)
        for name in ("t", "u"):
            request = OffsetCommitRequest(
                group_id="g", offsets=(OffsetToCommit(partition=TopicPartition(name, 0), offset=1),)
            )
            await groups.commit_offsets(request)
        await groups.close()
        groups = coordinator(topic, known_topics=known_topics)
        groups.start()
        await groups.loaded()
        assert len(groups.fetch_offsets("g").offsets) == 2
        await until(lambda: set(groups.fetch_offsets("g").offsets) == {TP})
        groups.topics_deleted(["t"])
        await until(lambda: groups.fetch_offsets("g").offsets == {})
        await groups.close()

    run(scenario())


def test_too_many_groups_and_oversized_fields_are_rejected():
    async def scenario():
        groups = coordinator(FakeTopic(partitions=1), groups_max=1, group_record_bytes_max=500)
        await join_single_member(groups)
        assert (await groups.join(join_request("h"))).error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert (
            await groups.commit_offsets(commit_request(1, "h"))
        ).error is ErrorCode.COORDINATOR_NOT_AVAILABLE
        long = "x" * 40_000
        assert (await groups.join(join_request(long))).error is ErrorCode.INVALID_GROUP_ID
        assert (await groups.commit_offsets(commit_request(1, long))).error is ErrorCode.INVALID_GROUP_ID
        assert (await groups.join(join_request(instance=long))).error is ErrorCode.INVALID_REQUEST
        groups.configure(GroupConfig(member_protocols_bytes_max=10))
        assert (await groups.join(join_request())).error is ErrorCode.INVALID_REQUEST
        await groups.close()

    run(scenario())


def test_an_assignment_too_large_to_store_is_refused():
    async def scenario():
        groups = coordinator(FakeTopic(partitions=1), group_record_bytes_max=500)
        joined = await groups.join(join_request())
        synced = await groups.sync(
            SyncRequest(
                group_id="g",
                generation=joined.generation,
                member_id=joined.member_id,
                assignments={joined.member_id: b"x" * 500},
            )
        )
        assert synced.error is ErrorCode.UNKNOWN_SERVER_ERROR
        assert groups.describe("g").state is GroupState.PREPARING_REBALANCE
        await groups.close()

    run(scenario())


def test_groups_move_with_the_leadership_of_their_partition():
    async def scenario():
        topic = FakeTopic()
        elsewhere = topic.seen_by_another_broker()
        first, second = coordinator(topic), coordinator(elsewhere)
        first.start()
        second.start()
        joined = await join_single_member(first)
        member_id, generation = joined.member_id, joined.generation
        stored = await first.commit_offsets(commit_request(7, member_id=member_id, generation=generation))
        assert stored.partitions[TP] is ErrorCode.NONE
        waiting = asyncio.ensure_future(first.join(join_request(member_id="")))
        await asyncio.sleep(0.01)
        topic.lose_leadership()
        assert (await waiting).error is ErrorCode.NOT_COORDINATOR
        topic.lose_leadership()
        elsewhere.gain_leadership()
        await second.loaded()
        assert second.fetch_offsets("g").offsets[TP].offset == 7
        assert second.describe("g").state is GroupState.STABLE
        await first.close()
        await second.close()

    run(scenario())


@pytest.mark.parametrize("is_stored", [True, False], ids=["stored", "closed"])
def test_commits_that_arrive_together_share_one_append_and_need_no_task(is_stored):
    async def scenario():
        loop, tasks, errors = asyncio.get_running_loop(), set(), []
        topic, pool = FakeTopic(partitions=1), TaskPool(loop, tasks)
        groups = coordinator(topic)
        await groups.find("g")
        log = topic.logs[0]
        log.gate.clear()

        async def handle(offset):
            errors.append((await groups.commit_offsets(commit_request(offset))).error)

        for offset in range(16):
            loop.call_soon(pool.start_inline, handle, offset)
        await asyncio.sleep(0)
        log.gate.set()
        if is_stored:
            await until(lambda: len(errors) == 16)
        await groups.close()
        assert errors == [ErrorCode.NONE if is_stored else ErrorCode.NOT_COORDINATOR] * 16
        assert log.appends == [16]
        assert not tasks

    run(scenario())


def test_a_heartbeat_that_started_inline_creates_the_topic_in_a_task():
    class TopicWithTimeout(FakeTopic):
        async def create(self):
            async with asyncio.timeout(20):
                return await super().create()

    async def scenario():
        loop, tasks = asyncio.get_running_loop(), set()
        groups, response = coordinator(TopicWithTimeout()), loop.create_future()

        async def handle():
            response.set_result(await groups.consumer_heartbeat(heartbeat_message()))

        loop.call_soon(TaskPool(loop, tasks).start_inline, handle)
        assert (await response).member_epoch == 1
        await end_tasks(*tasks)
        await groups.close()

    run(scenario())
