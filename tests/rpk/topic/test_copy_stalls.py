"""Which delays of a copy are reported to a script."""

import io
from types import SimpleNamespace

from rpk.out.output import Output
from rpk.topic import copy_stalls


def test_a_script_is_warned_only_of_an_overdue_transaction(monkeypatch):
    stderr, clock = io.StringIO(), [0.0]
    monkeypatch.setattr(copy_stalls, "time", SimpleNamespace(monotonic=lambda: clock[0]))
    stalls = copy_stalls.Stalls(Output(stdout=io.StringIO(), stderr=stderr))
    client = SimpleNamespace(principal="User:a", settings=SimpleNamespace(client_id="c", profile=None))
    stalls.throttled(client, "source", "consumer_byte_rate", 500)
    for clock[0] in (0.0, 10.0, 70.0):
        assert stderr.getvalue() == ""
        stalls.observe({("t", 0): 1}, {("t", 0): SimpleNamespace(stable=1, end=2)}, ["t"])
    assert "waits for an open transaction" in stderr.getvalue()
