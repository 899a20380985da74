"""Tests of how `rpk transform logs` selects one transform's lines from the shared log topic."""

import json
from types import SimpleNamespace

import pytest

from rpk.client.records.raw_records import encode_payload
from rpk.wasm import log_lines, logs

PARTITION = (log_lines.TOPIC, 0)


class Batch:
    def __init__(self, offsets):
        self.key, self.header, self.offsets = PARTITION, SimpleNamespace(base_offset=offsets.start), offsets

    def raw_records(self, stop):
        for offset in range(self.offsets.start, min(self.offsets.stop, stop)):
            value = b"{" if offset == 5000 else json.dumps({"at": offset}).encode()
            yield offset, 0, encode_payload(b"mask" if offset % 1000 == 0 else b"other", value, ())


class Source:
    """A fake consumer of a partition with the offsets below `end`. It records each start offset."""

    def __init__(self, end):
        self.end = end
        self.reached = {}
        self.starts = []

    def assign(self, starts):
        self.at = starts[PARTITION]
        self.starts.append(self.at)

    def finish(self, _partitions):
        pass

    def positions(self):
        return {PARTITION: self.at}

    def fetch_batches(self, _timeout_s):
        offsets = range(self.at, min(self.at + 700, self.end))
        self.at += len(offsets)
        return [Batch(offsets)] if offsets else []


@pytest.mark.parametrize(
    ("start", "end", "count", "expected", "starts"),
    [
        (0, 100_001, 2, [99_000, 100_000], [98_001]),
        (0, 100_001, 5, [96_000, 97_000, 98_000, 99_000, 100_000], [98_001, 80_001]),
        (0, 7_000, 50, [0, 1000, 2000, 3000, 4000, 6000], [5000, 0]),
        (6_500, 7_000, 1, [], [6_500]),
        (7_000, 7_000, 1, [], []),
    ],
)
def test_last_lines_are_searched_backwards_from_the_end(start, end, count, expected, starts):
    source = Source(end)
    lines = log_lines._last_lines(source, PARTITION, b"mask", start, end, count)
    assert [line["at"] for line in lines] == expected
    assert source.starts == starts


@pytest.mark.parametrize(("name", "status"), [("mask", 0), ("msak", 5)])
def test_unknown_transform_is_distinguished_from_an_empty_log(invoke, monkeypatch, name, status):
    class Admin:
        def __enter__(self):
            return self

        def __exit__(self, *_):
            pass

    monkeypatch.setattr(log_lines, "_partition", lambda *_: None)
    monkeypatch.setattr(logs, "WRITE_DELAY_S", 0)
    monkeypatch.setattr("rpk.client.admin.connect", lambda *_: Admin())
    monkeypatch.setattr("rpk.wasm.deployed.list_transforms", lambda _: [{"name": "mask"}])
    result = invoke("transform", "logs", name)
    assert (result.status, result.stdout) == (status, "")
    assert ("nothing was logged" if status == 0 else "transform msak does not exist") in result.stderr


def test_lines_stop_at_the_end_offset_or_follow():
    source = Source(3_500)
    lines = log_lines._lines(source, PARTITION, b"mask", 0, 2_001)
    assert [line["at"] for line in lines] == [0, 1000, 2000]
    following = log_lines._lines(source, PARTITION, b"mask", 2_500, None)
    assert next(following)["at"] == 3000
    source.end = 4_001
    assert next(following)["at"] == 4000
