"""A partition with three replicas: leadership, acknowledgements and producer state across failovers."""

import asyncio

import pytest

import engine.partition.partition as partition_module
from engine.base.clock import ManualClock, SystemClock
from engine.partition.delayed_fetch import DelayedFetch, FetchPurgatory
from engine.partition.record_log import AppendFailed, AppendRefused, RecordLog
from engine.partition.sequence_gaps import GAP
from engine.partition.timer_wheel import TimerWheel
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from tests.support.brokers.replicas import batch, outcome
from tests.support.waiting import until


def test_only_the_leader_serves(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        appended = leader.partition.append(batch())
        assert await outcome(leader.partition.when_committed, appended.next_offset) is ErrorCode.NONE
        assert leader.partition.leader_epoch == leader.partition.group.term
        assert (await leader.partition.list_offset(-1)).offset == 1
        for node in others:
            assert node.manager.get("t", 0) is None
            assert node.manager.replica("t", 0) is node.partition
            assert node.manager.missing_error("t", 0) is ErrorCode.NOT_LEADER_OR_FOLLOWER
            assert node.manager.missing_error("u", 0) is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            with pytest.raises(RecordError) as refused:
                node.partition.append(batch())
            assert refused.value.code is ErrorCode.NOT_LEADER_OR_FOLLOWER
            code = await outcome(node.partition.when_committed, 5)
            assert code is ErrorCode.NOT_LEADER_OR_FOLLOWER
            await until(lambda node=node: node.partition.high_watermark == 1)
        assert leader.led == [True]

    with_cluster(scenario)


def test_a_cut_off_leader_does_not_commit_but_is_durable(with_cluster, monkeypatch):
    monkeypatch.setattr(partition_module, "OUTCOME_UNKNOWN_S", 100.0)

    async def scenario(cluster):
        leader, *others = await cluster.start()
        cluster.cut_off(leader)
        end = leader.partition.append(batch()).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.when_committed, end))
        assert await outcome(leader.partition.when_durable, end) is ErrorCode.NONE
        assert leader.partition.high_watermark == 0
        await until(lambda: not leader.partition.leads)
        assert not waiting.done(), "it may be the next leader's too"
        second = await cluster.leader(among=others)
        end = second.partition.append(batch(b"second")).next_offset
        assert await outcome(second.partition.when_committed, end) is ErrorCode.NONE
        cluster.hub.heal()
        assert await waiting is ErrorCode.NOT_LEADER_OR_FOLLOWER
        await until(lambda: leader.partition.high_watermark == 1)
        assert leader.partition.read(0, 1000, 0).read() == second.partition.read(0, 1000, 0).read()
        assert leader.led == [True, False]

    with_cluster(scenario)


def test_a_follower_stamps_producers_with_the_time_before_a_backward_clock_jump(with_cluster):
    async def scenario(cluster):
        leader, follower, _ = await cluster.start()
        clock = follower.partition._clock = ManualClock()
        clock.jump(-3600)
        leader.partition.append(batch(producer_id=9, sequence=0))
        await until(lambda: follower.partition.producers.get(9))
        assert follower.partition.producers.get(9).last_timestamp_ms == clock.steady_ms()

    with_cluster(scenario)


def test_idempotent_producers_survive_failover(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        for sequence in range(8):
            end = leader.partition.append(
                batch(b"%d" % sequence, producer_id=9, sequence=sequence)
            ).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        cluster.cut_off(leader)
        second = await cluster.leader(among=others)
        again = second.partition.append(batch(b"7", producer_id=9, sequence=7))
        assert (again.base_offset, again.next_offset) == (7, 8)
        fresh = second.partition.append(batch(b"8", producer_id=9, sequence=8))
        assert fresh.base_offset == 8
        with pytest.raises(RecordError) as refused:
            second.partition.append(batch(b"12", producer_id=9, sequence=12))
        assert refused.value.code is GAP

    with_cluster(scenario)


def test_reset_replica_receives_the_state_of_earlier_producers(with_cluster):
    """The replica is offline while all of a producer's batches are deleted; as leader it still detects
    duplicates and gaps.
    """

    async def scenario(cluster):
        leader, other, offline = await cluster.start()
        cluster.cut_off(offline)
        for sequence in range(4):
            end = leader.partition.append(
                batch(b"%d" % sequence, producer_id=9, sequence=sequence)
            ).next_offset
        for sequence in range(3):
            end = leader.partition.append(batch(b"x", producer_id=5, sequence=sequence)).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        await leader.partition.delete_records(6)
        leader.partition.group.recent.clear()
        cluster.hub.heal()
        await until(lambda: offline.partition.high_watermark == end)
        assert offline.partition.log_start_offset == 6
        leader.partition.group.transfer_leadership(offline.node_id)
        await cluster.leader(among=[offline])
        again = offline.partition.append(batch(b"3", producer_id=9, sequence=3))
        assert (again.base_offset, again.next_offset) == (3, 4)
        again = offline.partition.append(batch(b"x", producer_id=5, sequence=1))
        assert (again.base_offset, again.next_offset) == (5, 6), "in flight with one that is in the log"
        with pytest.raises(RecordError) as refused:
            offline.partition.append(batch(b"9", producer_id=9, sequence=9))
        assert refused.value.code is GAP
        assert offline.partition.append(batch(b"4", producer_id=9, sequence=4)).base_offset == 7
        assert other.partition.log_start_offset == 6

    with_cluster(scenario)


def test_batch_from_a_leader_with_a_full_disk_commits_on_the_next(with_cluster, monkeypatch):
    """The followers have the batch, so the leader that failed to write it must not report it as unwritten."""
    monkeypatch.setattr(partition_module, "OUTCOME_UNKNOWN_S", 100.0)

    async def scenario(cluster):
        leader, *others = await cluster.start()
        leader.disk.full = True
        end = leader.partition.append(batch(producer_id=9, sequence=0)).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.when_committed, end))
        await until(lambda: not leader.partition.leads)
        second = await cluster.leader(among=others)
        assert second.partition.append(batch(producer_id=9, sequence=0)).base_offset == 0, "known there"
        leader.disk.full = False
        assert await waiting is ErrorCode.NONE

    with_cluster(scenario)


def test_isolated_leader_times_out_pending_appends(with_cluster, monkeypatch):
    """Clients wait for the old leader's response before they retry on the new leader."""
    monkeypatch.setattr(partition_module, "OUTCOME_UNKNOWN_S", 0.05)

    async def scenario(cluster):
        leader, *others = await cluster.start()
        end = leader.partition.append(batch(producer_id=9, sequence=0)).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        cluster.cut_off(leader)
        end = leader.partition.append(batch(producer_id=9, sequence=1)).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.REQUEST_TIMED_OUT
        second = await cluster.leader(among=others)
        assert second.partition.append(batch(producer_id=9, sequence=1)).base_offset == 1

    with_cluster(scenario)


def test_batch_lost_by_an_isolated_leader_fails_with_not_leader(with_cluster, monkeypatch):
    monkeypatch.setattr(partition_module, "OUTCOME_UNKNOWN_S", 100.0)

    async def scenario(cluster):
        leader, *others = await cluster.start()
        cluster.cut_off(leader)
        leader.disk.full = True
        end = leader.partition.append(batch(b"lost")).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.when_committed, end))
        await until(lambda: not leader.partition.leads)
        second = await cluster.leader(among=others)
        end = second.partition.append(batch(b"other")).next_offset
        assert await outcome(second.partition.when_committed, end) is ErrorCode.NONE
        assert not waiting.done()
        cluster.hub.heal()
        leader.disk.full = False
        assert await waiting is ErrorCode.NOT_LEADER_OR_FOLLOWER

    with_cluster(scenario)


def test_lost_batch_is_not_acked_when_its_offset_is_reused(with_cluster, monkeypatch):
    """The leader's disk fills and it is re-elected, so new batches reuse the offsets of the lost ones."""
    monkeypatch.setattr(partition_module, "OUTCOME_UNKNOWN_S", 100.0)

    async def scenario(cluster):
        leader, *others = await cluster.start()
        await until(lambda: all(other.partition.group.leader == leader.node_id for other in others))
        cluster.cut_off(leader)
        leader.disk.full = True
        end = leader.partition.append(batch(b"lost")).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.when_committed, end))
        await until(lambda: not leader.partition.leads)
        leader.disk.full = False
        for other in others:
            other.groups.nodes.lost(leader.node_id)
        cluster.hub.heal()
        second = await cluster.leader()
        if second is not leader:
            second.partition.group.transfer_leadership(leader.node_id)
            await cluster.leader(among=[leader])
        end = leader.partition.append(batch(b"other")).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        assert await waiting is ErrorCode.NOT_LEADER_OR_FOLLOWER

    with_cluster(scenario)


def test_truncation_is_retried_until_the_disk_has_space(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        cluster.cut_off(leader)
        leader.partition.append(batch(b"lost"))
        second = await cluster.leader(among=others)
        end = second.partition.append(batch(b"other")).next_offset
        assert await outcome(second.partition.when_committed, end) is ErrorCode.NONE
        await until(lambda: not leader.partition.leads)
        leader.disk.fail_creation_of = "checkpoint"
        cluster.hub.heal()
        await until(lambda: leader.disk.refused and leader.partition.group.store.busy)
        refused = leader.disk.refused
        await until(lambda: leader.disk.refused > refused)
        leader.disk.fail_creation_of = "-"
        await until(lambda: leader.partition.high_watermark == end)
        assert leader.partition.read(0, 1000, 0).read() == second.partition.read(0, 1000, 0).read()

    with_cluster(scenario)


def test_batches_after_a_rejected_one_fail_until_it_is_retried(with_cluster):
    """Earlier batches arrive before the replica leads and later ones after; the later ones must be retried in order."""

    async def scenario(cluster):
        leader, second, _ = await cluster.start()

        def produce(node, sequence):
            records = batch(b"%d" % sequence, producer_id=9, sequence=sequence)
            try:
                return node.partition.append(records).base_offset
            except RecordError as refusal:
                return refusal.code

        refused = ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert [produce(second, sequence) for sequence in (0, 1)] == [refused, refused]
        leader.partition.group.transfer_leadership(second.node_id)
        await cluster.leader(among=[second])
        assert [produce(second, sequence) for sequence in (2, 3)] == [refused, refused]
        assert [produce(second, sequence) for sequence in (0, 1, 2, 3, 1)] == [0, 1, 2, 3, 1]
        assert produce(second, 5) is GAP

    with_cluster(scenario)


def test_truncation_restores_producer_state(with_cluster, monkeypatch):
    """Nine uncommitted batches evict the committed ones from the producer's window; truncation restores them."""

    monkeypatch.delattr("engine.partition.producer_replay.restore_producers")  # it would block the event loop

    async def scenario(cluster):
        leader, *others = await cluster.start()
        for sequence in range(3):
            end = leader.partition.append(batch(producer_id=9, sequence=sequence)).next_offset
        await outcome(leader.partition.when_committed, end)
        await until(lambda: all(node.partition.high_watermark == 3 for node in cluster.nodes))
        cluster.cut_off(leader)
        for sequence in range(3, 12):
            leader.partition.append(batch(b"lost", producer_id=9, sequence=sequence))
        second = await cluster.leader(among=others)
        end = second.partition.append(batch(b"other")).next_offset
        await outcome(second.partition.when_committed, end)
        cluster.hub.heal()
        await until(lambda: leader.partition.high_watermark == 4)
        await until(lambda: second.partition.group.core.leading.progress[leader.node_id].durable.offset == 4)
        second.partition.group.transfer_leadership(leader.node_id)
        await cluster.leader(among=[leader])
        again = leader.partition.append(batch(producer_id=9, sequence=2))
        assert (again.base_offset, again.next_offset) == (2, 3)
        assert leader.partition.append(batch(producer_id=9, sequence=3)).base_offset == 4

    with_cluster(scenario)


class Fetch(DelayedFetch):
    def __init__(self):
        super().__init__()
        self.finished = asyncio.Event()

    def enough(self, partition):
        return False

    def finish(self):
        self.finished.set()


def test_delayed_fetches_complete_when_leadership_is_lost(with_cluster):
    async def scenario(cluster):
        leader, *_ = await cluster.start()
        loop = asyncio.get_running_loop()
        purgatory = FetchPurgatory(loop, TimerWheel(loop))
        fetch = Fetch()
        purgatory.park(fetch, [leader.partition], 60_000)
        cluster.cut_off(leader)
        await asyncio.wait_for(fetch.finished.wait(), 60)
        assert not leader.partition.leads

    with_cluster(scenario)


def test_unreplicated_partition_can_add_replicas(with_cluster):
    async def scenario(cluster):
        first, second, _ = await cluster.start()
        alone = await first.open(None, "u", 2)
        end = alone.append(batch(b"old", producer_id=9, sequence=0)).next_offset
        assert await outcome(alone.when_committed, end) is ErrorCode.NONE
        assert await first.open((first.node_id,), "u", 2) is alone
        assert first.manager.get("u", 0) is None
        await until(lambda: first.manager.get("u", 0) is alone)
        assert alone.high_watermark == 1
        other = await second.open((), "u", 2)
        alone.group.change_members(alone.group.configuration.adding_learner(second.node_id))
        await until(lambda: other.high_watermark == 1)
        again = alone.append(batch(b"old", producer_id=9, sequence=0))
        assert again.base_offset == 0
        await first.manager.delete("u", 0, 2)
        assert 2 not in first.groups.groups
        assert first.storage.key_value.items(2) == {}

    with_cluster(scenario)


def test_record_log_applies_committed_records_on_every_replica(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        loop = asyncio.get_running_loop()
        applied = {node.node_id: [] for node in cluster.nodes}
        resets = []
        logs = {}
        for node in cluster.nodes:
            log = logs[node.node_id] = RecordLog(node.partition, SystemClock(), loop)
            log.follow(
                lambda offset, key, value, timestamp, to=applied[node.node_id]: to.append(
                    (offset, key, value)
                ),
                lambda node=node: resets.append(node.node_id),
            )
        assert await logs[leader.node_id].append([(b"a", b"1"), (b"b", b"2")]) == 1
        assert applied[leader.node_id] == [(0, b"a", b"1"), (1, b"b", b"2")]
        assert await logs[leader.node_id].append([(b"c", None)]) == 2
        await until(lambda: all(len(records) == 3 for records in applied.values()))
        assert len({tuple(records) for records in applied.values()}) == 1
        assert [
            record[:3] async for batch in logs[others[0].node_id].replay() for record in batch
        ] == applied[leader.node_id]
        with pytest.raises(AppendRefused):
            await logs[others[0].node_id].append([(b"x", b"y")])
        cluster.cut_off(others[0])
        await logs[leader.node_id].append([(b"d", b"4")])
        await logs[leader.node_id].trim_prefix(3)
        leader.partition.group.recent.clear()
        cluster.hub.heal()
        await until(lambda: applied[others[0].node_id][-1] == (3, b"d", b"4"))
        cluster.cut_off(leader)
        with pytest.raises(AppendFailed):
            await logs[leader.node_id].append([(b"e", b"5")])
        second = await cluster.leader(among=others)
        assert await logs[second.node_id].append([(b"f", b"6")]) == 4
        cluster.hub.heal()
        await until(lambda: applied[leader.node_id][-1] == (4, b"f", b"6"))
        assert resets in ([], [others[0].node_id])

    with_cluster(scenario)


def test_followers_serve_committed_records(with_cluster):
    async def scenario(cluster):
        leader, second, _third = await cluster.start()
        end = leader.partition.append(batch(b"seen")).next_offset
        await outcome(leader.partition.when_committed, end)
        await until(lambda: second.partition.high_watermark == end)
        assert second.partition.follows
        assert not leader.partition.follows, "it leads"
        assert second.partition.read(0, 1000, 0).read() == leader.partition.read(0, 1000, 0).read()
        assert second.partition.check_leader_epoch(leader.partition.leader_epoch) is None
        cluster.cut_off(second)
        loop = asyncio.get_running_loop()
        purgatory = FetchPurgatory(loop, TimerWheel(loop))
        fetch = Fetch()
        purgatory.park(fetch, [second.partition], 60_000)
        await asyncio.wait_for(fetch.finished.wait(), 60)
        assert not second.partition.follows, "it knows of no leader"
        cluster.hub.heal()
        await until(lambda: second.partition.follows or second.partition.leads)

    with_cluster(scenario)


def test_a_partition_can_begin_where_its_archive_ends(with_cluster):
    async def scenario(cluster):
        cluster.first_offset, cluster.leader_epoch = 1000, 7
        leader, second, third = await cluster.start()
        assert leader.partition.leader_epoch >= 7
        assert (leader.partition.log_start_offset, leader.partition.high_watermark) == (1000, 1000)
        appended = leader.partition.append(batch())
        assert appended.base_offset == 1000
        assert await outcome(leader.partition.when_committed, 1001) is ErrorCode.NONE
        await third.stop()
        await third.start()
        await until(lambda: third.partition.high_watermark == 1001)
        assert third.partition.log.start_offset == 1000
        await until(lambda: second.partition.high_watermark == 1001)

    with_cluster(scenario)
