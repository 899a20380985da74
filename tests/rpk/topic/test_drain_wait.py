"""How long a drain waits for the commits of a group's other members."""

import io
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from rpk.client.kafka.model import LATEST
from rpk.client.records.leader_epochs import Position
from rpk.out.errors import TransientError
from rpk.out.output import Output
from rpk.topic.consume import group as consume_group
from rpk.topic.consume.delivered import READER_IDLE_MAX_S
from rpk.topic.consume.session import Context, Selection
from rpk.topic.offsets import END, START, OffsetRange

KEY = ("jobs", 0)


@pytest.mark.parametrize(
    ("timeout_s", "healthy_s", "stuck_s"), [(0, READER_IDLE_MAX_S + 5, 400), (900, 890, 900)]
)
def test_drain_outlasts_a_long_job_and_reports_a_stuck_member(monkeypatch, timeout_s, healthy_s, stuck_s):
    now = Mock(return_value=100.0)
    monkeypatch.setattr(consume_group, "time", SimpleNamespace(monotonic=now))
    out = Output(stderr=io.StringIO(), environment={})
    member = Mock(group="workers", positions=dict, fetch_commits=lambda _: {KEY: Position(2)})
    monitor = Mock()
    monitor.cluster.all_offsets = lambda _, at: {KEY: Position(20 if at == LATEST else 0)}
    session = consume_group.GroupSession(
        Context(out, monitor),
        member,
        [KEY],
        Selection(total_s=timeout_s),
        Mock(),
        offsets=OffsetRange(START, END),
        commit_each=False,
    )
    for waited_s, notices in ((0, 0), (59, 0), (60, 1), (healthy_s, 1)):
        now.return_value = 100.0 + waited_s
        assert not session._others_are_drained()
        assert out.stderr.getvalue().count("jobs/0 is assigned to another member") == notices
    now.return_value = 100.0 + stuck_s
    with pytest.raises(TransientError, match="not drained"):
        session._others_are_drained()
