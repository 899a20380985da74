"""Unit tests of the comparison of a partition's replicas."""

import pytest

from engine.wire.batch_header import TRANSACTIONAL, parse_header, stamp
from engine.wire.records import ABORT, COMMIT, build_batch, build_control_batch
from tests.chaos.replicas import all_differences, differences


def log(values, epoch=3):
    data = bytearray()
    offset = 0
    for value in values:
        batch = build_batch([(None, value), (None, b"more")])
        stamp(batch, 0, offset, epoch)
        offset = parse_header(batch).next_offset
        data += batch
    return bytes(data)


@pytest.fixture
def directories(tmp_path):
    def write(*logs):
        paths = []
        for number, data in enumerate(logs):
            directory = tmp_path / str(number)
            (directory / "kafka" / "t" / "0_7").mkdir(parents=True)
            (directory / "kafka" / "t" / "0_7" / f"{0:020d}.log").write_bytes(data)
            paths.append(directory)
        return paths

    return write


SAME = [b"a", b"b", b"c"]


def test_batches_beyond_the_committed_offset_are_ignored(directories):
    beyond = log([*SAME, b"not committed"])
    assert list(differences(directories(log(SAME), log(SAME), beyond), "t", {0: 6})) == []


@pytest.mark.parametrize(
    ("other", "message"),
    [
        (log([b"a", b"x", b"c"]), "broker 1 has (2, 3, 3"),
        (log([b"a", b"b"]), "ends at 4 of 6"),
        (log(SAME, epoch=4), "broker 1 has (0, 1, 4"),
        (b"", "holds nothing"),
        (log(SAME)[:-1] + b"?", "wrong checksum"),
    ],
)
def test_each_kind_of_divergence_is_reported(directories, other, message):
    reported = list(differences(directories(log(SAME), other), "t", {0: 6}))
    assert any(message in each for each in reported), reported


def keyed_log(entries):
    """`entries` has, by offset, a (key, value, producer id) or whether producer 1 commits."""
    data = bytearray()
    for offset, entry in entries.items():
        if isinstance(entry, bool):
            batch = build_control_batch(
                COMMIT if entry else ABORT,
                producer_id=1,
                producer_epoch=0,
                coordinator_epoch=0,
                timestamp_ms=0,
            )
        else:
            key, value, producer_id = entry
            attributes = TRANSACTIONAL if producer_id >= 0 else 0
            batch = build_batch(
                [(key, value)], timestamp_ms=0, attributes=attributes, producer_id=producer_id
            )
        stamp(batch, 0, offset, 3)
        data += batch
    return bytes(data)


UNCOMPACTED = dict(
    enumerate(
        [
            (b"a", b"old", -1),
            (b"b", b"deleted", -1),
            (b"b", None, -1),
            (b"a", b"new", 1),
            True,
            (b"a", b"aborted", 1),
            False,
        ]
    )
)
COMPACTED = {offset: UNCOMPACTED[offset] for offset in (3, 4)}


@pytest.mark.parametrize(
    ("other", "message"),
    [
        (COMPACTED, None),
        ({7: (b"a", b"beyond the end", -1)}, None),
        ({}, "broker 1 has None"),
        ({0: UNCOMPACTED[0]}, "b'old'"),
        ({1: UNCOMPACTED[1]} | COMPACTED, "b'deleted'"),
        (UNCOMPACTED | {6: True}, "b'aborted'"),
    ],
)
def test_compacted_replicas_are_compared_by_key(directories, other, message):
    data = directories(keyed_log(UNCOMPACTED), keyed_log(other))
    reported = list(all_differences(data, {"t": {0: 7}}, compacted={"t"}))
    assert [message in each for each in reported] == ([True] if message else [])
    assert list(all_differences(data, {"t": {0: 7}}, compacted=()))
