"""The archiver's pure decisions: the next upload, merges, retention, and where a log diverges from the bucket."""

from hypothesis import given, settings
from hypothesis import strategies as st

from engine.objectstore.names import SegmentName
from engine.storage.epochs import common_end
from engine.tiered.manifest import Segment
from engine.tiered.upload.plan import LocalSegment, next_merge, next_upload, start_after_retention
from tests.support.properties import examples


@st.composite
def logs(draw):
    """Generate a log's segments, the last of them active."""
    offset, segments = draw(st.integers(0, 20)), []
    for size in draw(st.lists(st.integers(1, 9), max_size=5)):
        segments.append(LocalSegment(offset, offset + size, True))
        offset += size
    return [*segments, LocalSegment(offset, offset + draw(st.integers(0, 9)), False)]


@settings(max_examples=examples(100))
@given(logs(), st.data())
def test_everything_stable_is_uploaded_once_and_in_order(segments, data):
    limit = data.draw(st.integers(segments[0].base_offset, segments[-1].next_offset))
    end = data.draw(st.integers(0, limit))
    started = end
    while (actual := next_upload(segments, end=end, limit=limit, is_due=False)) is not None:
        assert actual[0] == end < actual[1] <= limit
        assert any(segment.is_sealed and segment.next_offset == actual[1] for segment in segments)
        end = actual[1]
    sealed = [
        segment.next_offset
        for segment in segments
        if segment.is_sealed and started < segment.next_offset <= limit
    ]
    assert end == max(sealed, default=started)
    while (actual := next_upload(segments, end=end, limit=limit, is_due=True)) is not None:
        assert actual[0] == end < actual[1] <= limit
        end = actual[1]
    assert end == (max(limit, started) if limit > segments[0].base_offset else started)


@settings(max_examples=examples(100))
@given(st.lists(st.integers(1, 120), max_size=200), st.integers(0, 50), st.integers(2, 100))
def test_small_adjacent_segments_merge_with_bounded_reuploads(sizes, local_start, size_min):
    """Single-offset segments arrive one at a time."""
    size_max = 2 * size_min
    segments, uploaded = [], 0
    for number, size in enumerate(sizes):
        segments.append(Segment(SegmentName(number, number, size, 1, 1), 0, 0))
        while actual := next_merge(
            segments,
            [segment.size_bytes for segment in segments],
            start=local_start,
            size_min=size_min,
            size_max=size_max,
        ):
            first, last = actual
            merged = segments[first:last]
            total = sum(segment.size_bytes for segment in merged)
            assert len(merged) > 1
            assert total <= size_max
            assert merged[0].base_offset >= local_start
            assert all(segment.size_bytes < size_min for segment in merged)
            name = SegmentName(merged[0].base_offset, merged[-1].name.last_offset, total, 1, 1)
            segments[first:last] = [Segment(name, 0, 0)]
            uploaded += total
    assert [segment.next_offset for segment in segments[:-1]] == [
        segment.base_offset for segment in segments[1:]
    ]
    assert uploaded <= sum(sizes) * (1 + size_min.bit_length())


@settings(max_examples=examples(100))
@given(
    st.lists(st.tuples(st.integers(1, 100), st.integers(0, 100)), max_size=8),
    st.integers(0, 12),
    st.none() | st.integers(0, 100),
    st.none() | st.integers(0, 400),
)
def test_retention_deletes_only_the_oldest_expired_segments(
    sizes_and_times, local_start, retention_ms, retention_bytes
):
    segments = [
        Segment(SegmentName(number, number, size, 1, 1), 0, time)
        for number, (size, time) in enumerate(sizes_and_times)
    ]
    total = sum(size for size, _ in sizes_and_times) + 10
    start = start_after_retention(
        segments,
        start=0,
        local_start=local_start,
        total_bytes=total,
        retention_ms=retention_ms,
        retention_bytes=retention_bytes,
        now_ms=100,
    )
    deleted, left = segments[:start], segments[start:]
    assert start <= local_start
    for number, segment in enumerate(deleted):
        remaining_bytes = total - sum(each.size_bytes for each in segments[: number + 1])
        is_old = retention_ms is not None and 100 - segment.max_timestamp > retention_ms
        assert is_old or (retention_bytes is not None and remaining_bytes >= retention_bytes)
    if left and start < local_start:
        remaining_bytes = total - sum(each.size_bytes for each in segments[: start + 1])
        assert retention_ms is None or 100 - left[0].max_timestamp <= retention_ms
        assert retention_bytes is None or remaining_bytes < retention_bytes


EPOCHS = st.lists(st.tuples(st.integers(1, 3), st.integers(1, 6)), min_size=1, max_size=5)


def history(steps):
    """Return a history both as a list of leader epochs and as the epoch of each offset."""
    epochs, offsets, epoch = [], [], 0
    for increment, count in steps:
        epoch += increment
        epochs.append((epoch, len(offsets)))
        offsets += [epoch] * count
    return epochs, offsets


@settings(max_examples=examples(200))
@given(EPOCHS, EPOCHS, EPOCHS, st.integers(0, 12))
def test_common_end_is_where_the_leader_epochs_diverge(common, archived, local, local_start):
    remote_epochs, archived_offsets = history([*common, *archived])
    local_epochs, local_offsets = history([*common, (9, 1), *local])  # epochs of a later leader
    local_start = min(local_start, len(local_offsets))
    end = common_end(remote_epochs, len(archived_offsets), local_epochs, local_start, len(local_offsets))
    if len(archived_offsets) <= local_start:
        assert end == len(archived_offsets)
        return
    pairs = list(zip(archived_offsets, local_offsets, strict=False))
    same = next((at for at, (a, b) in enumerate(pairs) if a != b and at >= local_start), len(pairs))
    assert end == same


def test_merge_does_not_span_the_boundary():
    segments = [Segment(SegmentName(number, number, 10, 1, 1), 0, 0) for number in range(4)]
    runs = [
        next_merge(segments, [10] * 4, start=0, size_min=20, size_max=100, boundary=boundary)
        for boundary in range(5)
    ]
    assert runs == [(0, 4), (1, 4), (0, 2), (0, 3), (0, 4)]
