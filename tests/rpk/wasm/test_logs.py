"""Tests of how `rpk transform logs` selects one transform's lines from the shared log topic."""

import json

import pytest

from rpk.wasm import log_lines, logs

PARTITION = (log_lines.TOPIC, 0)


class Message:
    def __init__(self, offset):
        self._offset = offset

    def offset(self):
        return self._offset

    def topic(self):
        return PARTITION[0]

    def partition(self):
        return PARTITION[1]

    def key(self):
        return b"mask" if self._offset % 1000 == 0 else b"other"

    def value(self):
        return b"{" if self._offset == 5000 else json.dumps({"at": self._offset}).encode()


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

    def fetch(self, _timeout_s):
        messages = [Message(offset) for offset in range(self.at, min(self.at + 700, self.end))]
        self.at += len(messages)
        if not messages:
            self.reached[PARTITION] = self.end
        return messages


class Run:
    def timeout_s(self):
        return 5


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
    lines = log_lines._last_lines(Run(), source, PARTITION, b"mask", start, end, count)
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
    lines = log_lines._lines(Run(), source, PARTITION, b"mask", 0, 2_001)
    assert [line["at"] for line in lines] == [0, 1000, 2000]
    following = log_lines._lines(Run(), source, PARTITION, b"mask", 2_500, None)
    assert next(following)["at"] == 3000
    source.end = 4_001
    assert next(following)["at"] == 4000
