"""Driver components: the recent-batch cache, validation of received batches, and node liveness."""

from hypothesis import given, settings
from hypothesis import strategies as st

from engine.raft.batches import empty_batches, split, split_run
from engine.raft.entries import Run
from engine.raft.heartbeat import NodeLiveness
from engine.raft.recent import RecentBatches, RecentBudget
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch, iter_records
from tests.support.properties import examples


class TestRecent:
    def make(self, budget=1000, group=100):
        self.budget = RecentBudget(budget)
        return RecentBatches(self.budget, group)

    def test_gather_requires_exact_batch_boundaries(self):
        recent = self.make()
        for base in range(0, 50, 10):
            recent.add(base, base + 10, bytes([base]) * 4, 0)
        assert recent.gather(10, 30) == [bytes([10]) * 4, bytes([20]) * 4]
        assert recent.gather(10, 25) is None
        assert recent.gather(15, 30) is None
        assert recent.gather(40, 60) is None
        assert recent.from_offset(20, 50, 8) == (40, [bytes([20]) * 4, bytes([30]) * 4])
        assert recent.from_offset(20, 50, 1) == (30, [bytes([20]) * 4])
        assert recent.from_offset(20, 25, 100) is None
        assert recent.from_offset(50, 90, 100) is None

    def test_only_durable_batches_are_evicted(self):
        recent = self.make(group=10)
        recent.add(0, 1, bytes(8), 0)
        recent.add(1, 2, bytes(8), 0)
        assert recent.size_bytes == 16
        recent.add(2, 3, bytes(8), 2)
        assert recent.gather(0, 1) is None
        assert recent.size_bytes == 8
        assert self.budget.used_bytes == 8

    def test_the_budget_is_shared(self):
        first = self.make(budget=20)
        other = RecentBatches(self.budget, 100)
        first.add(0, 1, bytes(15), 1)
        other.add(0, 1, bytes(15), 1)
        assert self.budget.used_bytes == 15
        first.clear()
        other.clear()
        assert self.budget.used_bytes == 0

    @given(
        st.lists(
            st.tuples(st.sampled_from(["add", "cut", "forget", "clear"]), st.integers(0, 12)), max_size=40
        )
    )
    @settings(max_examples=examples(80))
    def test_operations_match_a_list_model(self, steps):
        budget = RecentBudget(10**9)
        recent = RecentBatches(budget, 10**9)
        model = []
        end = 0
        for operation, number in steps:
            if operation == "add":
                batch = bytes([number]) * (number + 1)
                recent.add(end, end + number + 1, batch, 0)
                model.append((end, end + number + 1, batch))
                end += number + 1
            elif operation == "cut":
                offset = max(end - number, 0)
                recent.truncate(offset)
                model = [entry for entry in model if entry[1] <= offset]
                end = model[-1][1] if model else offset
            elif operation == "forget":
                offset = model[0][0] + number if model else number
                recent.forget_below(offset)
                model = [entry for entry in model if entry[1] > offset]
            else:
                recent.clear()
                model = []
            assert recent.size_bytes == budget.used_bytes == sum(len(entry[2]) for entry in model)
            for at in range(len(model)):
                assert recent.gather(model[0][0], model[at][1]) == [entry[2] for entry in model[: at + 1]]


def stamped(*spans, term=3):
    data = bytearray()
    for base, count in spans:
        data += build_batch([(None, b"v")] * count, base_offset=base, leader_epoch=term)
    return memoryview(data)


class TestBatches:
    def test_a_run_is_cut_into_batches(self):
        payload = stamped((5, 2), (9, 1))
        batches = split_run(payload, Run(4, 10, 3, len(payload)))
        assert [header.base_offset for header, _ in batches] == [5, 9]
        assert b"".join(bytes(batch) for _, batch in batches) == payload

    def test_payload_that_does_not_match_the_run_is_rejected(self):
        payload = stamped((5, 2), (9, 1))
        size = len(payload)
        for run in (
            Run(6, 10, 3, size),
            Run(5, 11, 3, size),
            Run(5, 9, 3, size),
            Run(5, 10, 4, size),
            Run(5, 10, 3, size - 1),
        ):
            assert split_run(payload, run) is None
        assert split_run(stamped((9, 1), (5, 2)), Run(5, 10, 3, size)) is None
        assert split_run(memoryview(b""), Run(5, 10, 3, 0)) is None

    @given(st.data())
    @settings(max_examples=examples(60))
    def test_damage_is_noticed(self, data):
        payload = bytearray(stamped((5, 2), (9, 1)))
        at = data.draw(st.integers(0, len(payload) - 1))
        payload[at] ^= 1 << data.draw(st.integers(0, 7))
        batches = split_run(memoryview(payload), Run(5, 10, 3, len(payload)))
        if (
            batches is not None
        ):  # the fields before the checksum's range: base offset and epoch were checked otherwise
            assert [header.base_offset for header, _ in batches] in ([5, 9], [5, 8], [6, 9], [7, 9])

    @given(st.binary(max_size=200))
    @settings(max_examples=examples(80))
    def test_split_handles_arbitrary_bytes(self, data):
        batches = split(memoryview(data), 0)
        assert batches is None or not data or batches

    def test_fillers_hold_offsets_and_no_records(self):
        (batch,) = empty_batches(10, 250, 7)
        header = parse_header(batch)
        assert (header.base_offset, header.next_offset, header.leader_epoch) == (10, 250, 7)
        assert list(iter_records(batch)) == []
        assert split(memoryview(batch), 10) is not None
        assert len(empty_batches(0, 2**31 + 5, 1)) == 2
        assert empty_batches(5, 5, 1) == []


class TestNodeWatch:
    def make(self):
        self.events = []
        watch = NodeLiveness(
            5, lambda node: self.events.append(("down", node)), lambda node: self.events.append(("up", node))
        )
        watch.add(2, 0)
        return watch

    def test_node_is_down_after_the_timeout_and_up_on_contact(self):
        watch = self.make()
        watch.check(4)
        assert not self.events
        watch.check(5)
        watch.check(6)
        assert self.events == [("down", 2)]
        assert not watch.alive(2)
        watch.record_frame(2, 1, 7)
        assert self.events == [("down", 2), ("up", 2)]
        assert watch.alive(2)

    def test_restarted_peer_is_reported_down_then_up(self):
        watch = self.make()
        watch.record_frame(2, 1, 1)
        watch.record_frame(2, 1, 2)
        assert not self.events
        watch.record_frame(2, 9, 3)
        assert self.events == [("down", 2), ("up", 2)]

    def test_the_previous_incarnation_is_ignored_while_the_current_one_sends(self):
        watch = self.make()
        watch.record_frame(2, 1, 0)
        for now in range(1, 20):
            assert watch.record_frame(2, 9, now)
            assert not watch.record_frame(2, 1, now)

    def test_the_previous_incarnation_is_ignored_while_a_hub_vouches_for_the_current_one(self):
        watch = self.make()
        watch.record_frame(2, 1, 0)
        watch.record_frame(2, 9, 1)
        watch.vouch({2: 9}, 1)
        assert not any(watch.record_frame(2, 1, now) for now in range(2, 20))

    def test_broken_connection_is_reported_once(self):
        watch = self.make()
        watch.lost(2)
        watch.lost(2)
        assert self.events == [("down", 2)]
        watch.record_frame(2, 4, 3)
        watch.check(4)
        assert self.events == [("down", 2), ("up", 2)]

    def test_unwatched_nodes_are_ignored(self):
        watch = self.make()
        watch.record_frame(7, 1, 1)
        watch.lost(7)
        watch.remove(2)
        watch.check(100)
        assert not self.events
        assert watch.alive(7)
