"""Argument validation, routes and output of `rpk cluster storage`, against a fake Admin API."""

import pytest

from rpk.cluster.storage.mounts import columns, read
from rpk.out.errors import OperationFailed
from tests.support.fakes.admin import FakeAdmin


def cluster(*states):
    """Return a fake Admin API of three brokers: the second is the controller leader and the third fails."""
    migration = {"migration_type": "outbound", "topics": [{"topic": "t"}]}
    mounts = [
        {"id": number, "state": state, "migration": migration} for number, state in enumerate(states, 1)
    ]

    def respond(_path, _body, address):
        if address == "c":
            raise OperationFailed("no")
        return (
            [{**each, "reason": f"waits for {each['id']}"} for each in mounts] if address == "b" else mounts
        )

    return FakeAdmin(respond, ("a", "b", "c"))


def test_mount_wait_reason_comes_from_the_controller_leader():
    rows = read(cluster("finished", "executing"))
    assert [row["reason"] for row in rows] == ["", "waits for 2"]
    assert [column.wide for column in columns(rows)] == [False] * 5
    rows = read(cluster("finished"))
    assert columns(rows)[-1].wide, "there is nothing to say"


def test_unknown_state_filter_is_a_usage_error(invoke):
    result = invoke("cluster", "storage", "list-mount", "--filter", "exeucting")
    assert result.status == 2
    assert "cut_over" in result.stderr


@pytest.mark.parametrize(
    ("words", "path"),
    [
        (("reset-archive", "--no-confirm"), "/v1/cloud_storage/reset_archive"),
        (("reclaim", "t"), "/v1/topics/reclaim"),
    ],
)
def test_repair_commands_call_their_routes(invoke, monkeypatch, words, path):
    paths = []

    def respond(at, body, _address):
        if body is None:
            return [{"topic": "t", "partition": 0, "lost_from": 0, "lost_upto": 5}]
        return paths.append(at)

    monkeypatch.setattr("rpk.client.admin.connect", lambda _: FakeAdmin(respond))
    assert invoke("cluster", "storage", *words).status == 0
    assert paths == [path]
