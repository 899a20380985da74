"""Properties of recovery's planner, on seeded random scans."""

from copy import deepcopy
from itertools import pairwise
from random import Random

from engine.model.ids import TopicPartition
from engine.storage.checkpoint import FAILED_AT, Checkpoint, LogState
from engine.storage.recovery import plan
from engine.storage.recovery.no_checkpoint import plan_salvage
from engine.storage.recovery.scan import LogFiles, SegmentScan
from engine.storage.segment import Segment
from engine.storage.wal_frame import Frame

PARTITION = TopicPartition("t", 0)
SEEDS = range(500)


def random_log(seed):
    """Return the files, state and scans of a log whose segments may be short, empty or torn. A record is one byte."""
    random = Random(seed)
    files, scans = LogFiles(PARTITION, seed, "/log"), []
    for base in range(0, 10 * random.randint(1, 6), 10):
        segment = Segment(files.directory, base, None, 0)
        segment.size = random.choice([10, 10, 10, 4, 0])
        segment.next_offset = base + segment.size
        files.sizes[base] = segment.size + random.choice([0, 0, 0, 3])
        scans.append(SegmentScan(segment, files.sizes[base], [(base, base)] if segment.size else []))
    state = LogState(log_id=seed, partition=PARTITION, recovery_base=random.choice(list(files.sizes)))
    state.recovery_position = random.randrange(10)
    state.recovery_offset = state.recovery_base + state.recovery_position
    state.start_offset = random.randint(0, state.recovery_offset)
    return files, state, scans


def plan_crash(files, state, scans):
    expected = plan.expected_bases(files, state)
    scans = [scan for scan in scans if scan.segment.base_offset in expected]
    return plan.plan_log(files, state, scans, plan.surviving(state, scans), clean=False)


def offsets(segments):
    return {offset for each in segments for offset in range(each.base_offset, each.next_offset)}


def test_synced_records_and_their_offsets_are_kept():
    for seed in SEEDS:
        files, state, scans = random_log(seed)
        planned = plan_crash(files, state, scans)
        synced = set(range(state.start_offset, state.recovery_offset))
        assert synced & offsets(scan.segment for scan in scans) <= offsets(planned.segments), seed
        assert planned.start_offset == state.start_offset, seed
        assert planned.end_offset >= state.recovery_offset, seed


def test_the_log_ends_at_the_first_incomplete_segment_from_the_recovery_point():
    for seed in SEEDS:
        files, state, scans = random_log(seed)
        planned = plan_crash(files, state, scans)
        unsynced = scans[state.recovery_base // 10 :]
        last = next((each for each in unsynced if (each.segment.size, each.file_size) != (10, 10)), scans[-1])
        assert planned.segments[-1] is last.segment, seed
        assert all(start < planned.end_offset for _, start in planned.epochs.entries()), seed


def test_an_applied_plan_leaves_nothing_to_repair():
    for seed in SEEDS:
        files, state, scans = random_log(seed)
        before = deepcopy((files, state))
        first = plan_crash(files, state, scans)
        assert (files, state) == before, seed
        files.sizes.update({segment.base_offset: segment.size for segment in first.truncate})
        files.sizes = {base: size for base, size in files.sizes.items() if base not in first.remove}
        scans = [SegmentScan(scans[base // 10].segment, size) for base, size in files.sizes.items()]
        second = plan_crash(files, state, scans)
        assert (second.create, second.truncate, second.remove) == ([], [], []), seed
        assert (second.segments, second.end_offset) == (first.segments, first.end_offset), seed


def test_exactly_the_frames_above_the_recovery_point_and_the_floor_are_replayed():
    for seed in SEEDS:
        _, state, _ = random_log(seed)
        floor = seed % 60
        frames = [Frame(at, seed, at - at % 10, at % 10, at, memoryview(b"x")) for at in range(60)]
        replayed = [frame.base_offset for frame in frames if plan.needs_replay(frame, state, floor)]
        assert replayed == list(range(max(state.recovery_offset, floor), 60)), seed


def test_salvage_keeps_every_record_of_a_log_that_was_not_write_cached():
    for seed in SEEDS:
        files, _, scans = random_log(seed)
        planned = plan_salvage(files, plan.starting_state(files, Checkpoint()), scans)
        assert offsets(planned.segments) == offsets(scan.segment for scan in scans), seed


def test_salvage_leaves_gaps_in_a_write_cached_log_only_where_it_was_compacted():
    for seed in SEEDS:
        files, state, scans = random_log(seed)
        files.direct_bases, files.compacted_below = set(files.sizes), state.recovery_base
        planned = plan_salvage(files, plan.starting_state(files, Checkpoint()), scans)
        uncompacted = [each for each in planned.segments if each.base_offset >= files.compacted_below]
        assert uncompacted, seed
        assert all(first.next_offset == second.base_offset for first, second in pairwise(uncompacted)), seed


def test_a_log_is_lost_if_it_is_missing_short_or_in_doubt():
    for seed in SEEDS:
        random = Random(seed)
        cause = random.choice([None, plan.WAL_LOST])
        checkpoint, replayed, plans, expected = Checkpoint(), plan.Replayed(), [], {}
        for log_id in random.sample(SEEDS, 4):
            planned = plan_crash(*random_log(log_id))
            state = checkpoint.logs[log_id] = planned.state
            fate = random.choice(["intact", "short", "missing", "deleted"])
            if fate in {"intact", "short"}:
                plans.append(planned)
            if fate == "deleted":
                replayed.deleted.add(log_id)
                checkpoint.lost_logs[log_id] = 1
            elif fate == "short":
                expected[log_id] = state.facts[FAILED_AT] = planned.end_offset + 1
            elif (fate == "missing" and state.recovery_offset) or (fate == "intact" and cause):
                expected[log_id] = state.recovery_offset
        assert plan.plan_lost_logs("/data", checkpoint, replayed, plans, cause)[0] == expected, seed


def test_only_records_from_the_log_start_on_are_reported_as_missing():
    for seed in SEEDS:
        files, state, scans = random_log(seed)
        planned = plan_crash(files, state, scans)
        missing = set(range(planned.segments[-1].next_offset, state.recovery_offset))
        assert bool(planned.warnings) == any(offset >= state.start_offset for offset in missing), seed


def test_a_write_ahead_file_whose_first_write_failed_is_not_a_loss():
    assert not plan.is_wal_lost({2: 0}, {1: 100, 3: 100}, 3, 0)
    assert plan.is_wal_lost({2: 100}, {1: 100, 3: 100}, 3, 0)
