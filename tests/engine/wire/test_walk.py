"""Record scanning: the compiled and interpreted implementations agree and return correct results."""

import importlib.util
from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

import engine.wire.walk as python_walk
from engine.wire.batch_header import HEADER_BYTES
from engine.wire.errors import DecodeError, RecordError
from engine.wire.records import (
    NewRecord,
    build_batch,
    check_body,
    check_stored,
    first_record_at_timestamp,
    iter_records,
)
from tests.support.properties import examples

payloads = st.none() | st.binary(max_size=90)
headers = st.lists(st.tuples(st.text(max_size=5), payloads), max_size=2)
times = st.integers(0, 2**42)
new_records = st.lists(st.builds(NewRecord, payloads, payloads, headers, times), min_size=1, max_size=6)


def outcome(check):
    """Return the result of `check`, or the type of the error that it raises."""
    try:
        return check()
    except (DecodeError, RecordError) as error:
        return type(error)


def interpreted(name):
    """Load a wire module from its Python source, ignoring any compiled version."""
    path = Path(__file__).parents[3] / "engine" / "wire" / f"{name}.py"
    spec = importlib.util.spec_from_file_location(f"interpreted_{name}", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


RECORDS = interpreted("records")


@settings(max_examples=examples(300))
@given(records=new_records, data=st.data())
def test_compiled_and_interpreted_walks_agree(records, data):
    batch = build_batch(records)
    for _ in range(data.draw(st.integers(0, 3))):
        batch[data.draw(st.integers(HEADER_BYTES, len(batch) - 1))] = data.draw(st.integers(0, 255))
    del batch[len(batch) - data.draw(st.sampled_from([0, 0, 1, 5])) :]
    count = len(records) + data.draw(st.sampled_from([0, 0, 0, 1, -1, 2**31]))
    key = data.draw(st.sampled_from([None, "needs a key"]))
    base = data.draw(times | st.sampled_from([-1, 2**63 - 1, -(2**63)]))
    result = outcome(lambda: check_body(batch, HEADER_BYTES, count, base, key))
    assert result == outcome(lambda: RECORDS.check_body(batch, HEADER_BYTES, count, base, key))
    since = data.draw(times)
    assert outcome(lambda: first_record_at_timestamp(batch, since, 0)) == outcome(
        lambda: RECORDS.first_record_at_timestamp(batch, since, 0)
    )
    assert outcome(lambda: check_stored(batch)) == outcome(lambda: RECORDS.check_stored(batch))
    if isinstance(result, tuple) and key is None and count == len(records):
        assert len(list(iter_records(batch))) == count  # an accepted batch can be read


@settings(max_examples=examples(100))
@given(records=new_records, start=st.integers(0, 6), since=times)
def test_first_since_finds_the_first_record_at_or_after_a_timestamp(records, start, since):
    batch = build_batch(records, base_offset=10)
    expected = next(
        (
            (record.offset, record.timestamp)
            for record in iter_records(batch)
            if record.timestamp >= since and record.offset >= 10 + start
        ),
        None,
    )
    assert first_record_at_timestamp(batch, since, 10 + start) == expected


@given(st.lists(times | st.just(-1), min_size=1, max_size=6))
def test_walk_finds_the_oldest_and_newest_timestamp(timestamps):
    batch = build_batch([NewRecord(None, None, (), each) for each in timestamps])
    oldest = min((each for each in timestamps if each != -1), default=python_walk.LONG_MAX)
    assert check_body(batch, HEADER_BYTES, len(timestamps), timestamps[0], None) == (oldest, max(timestamps))
    assert check_stored(batch) == max(timestamps)


@given(st.binary(max_size=60), st.integers(0, 2**31 - 1))
def test_walk_of_arbitrary_bytes_stays_in_bounds_or_fails(body, count):
    status, at, *_ = python_walk.walk(body, 0, 0, -1, count, python_walk.DENSE, 0, 0)
    assert status <= 0
    assert status < 0 or (at <= len(body) and count * 7 <= len(body))
