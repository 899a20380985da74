"""Rates and sorting in `rpk cluster connections list`, with one current and one older broker."""

import json
from contextlib import nullcontext

import pytest

from rpk.client.members import Member
from rpk.cluster import connections_list

AGENT = "=1+1\x1b[2J"
ALICE = {"principal": "User:alice", "host": "a", "software": ""}


def group(client_id, connections, requests=None, **fields):
    if requests is not None:
        fields["recent_request_statistics"] = {
            "request_count": requests,
            "produce_bytes": 0,
            "fetch_bytes": requests * 1536,
            "produce_batch_count": 0,
        }
    return {**ALICE, "tls": False, "client_id": client_id, "connections": connections, **fields}


def usage(client_id, requests, loop_seconds, service="kafka"):
    counts = {"request_count": requests, "loop_seconds": loop_seconds}
    return {**ALICE, "service": service, "api": "FETCH", "client_id": client_id, **counts}


@pytest.fixture
def listed(invoke, monkeypatch):
    table = [
        usage("app", 120, 1.2),
        usage("brief", 600, 3),
        usage(AGENT, 300, 6, "schema_registry"),
        usage(None, 1, 0.03),
    ]
    groups = [group("app", 2, 30), group("app", 1, 90, host="b"), group("brief", 0, 600)]
    reports = [
        {"kafka": groups, "traffic": {"window_seconds": 30, "rows": table}},
        {"kafka": [group("old", 3)]},
    ]
    monkeypatch.setattr(connections_list.admin, "connect", nullcontext)
    monkeypatch.setattr(connections_list, "members", lambda _: [Member(0, "a"), Member(1, "b")])
    monkeypatch.setattr(connections_list, "client_report", lambda _, member: reports[member.node_id])
    return lambda *flags: invoke("cluster", "connections", "list", *flags)


def test_rates_follow_the_released_columns_and_are_unknown_on_older_brokers(listed, monkeypatch):
    assert [" ".join(line.split()) for line in listed().stdout.splitlines()[1:]] == [
        "1 a alice false old - 3 - - - - -",
        "0 a alice false app - 2 0B 1.5KiB 60 1.0 FETCH",
        "0 b alice false app - 1 0B 4.5KiB 180 3.0 FETCH",
    ]
    monkeypatch.setenv("RPK_COMPAT", "rpk")
    assert listed().stdout.splitlines()[2].split()[9:] == ["0B", "1.536kB", "60", "2"]


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        (["loop_percent desc"], [AGENT, "brief", "app", "app", None, "old"]),
        (["recent_request_statistics.request_count"], [None, "app", "app", AGENT, "brief", "old"]),
        (["node_id desc, fetch_bytes DESC", "--limit=2"], ["old", "brief"]),
        (["request_count desc", "--state=open"], ["app", "app", "old"]),
        (["request_count desc", "--state=closed"], ["brief"]),
        (["client_id", "--state=open"], ["app", "app", "old"]),
    ],
)
def test_order(listed, flags, expected):
    rows = json.loads(listed("--format=json", "--state=all", "--order-by", *flags).stdout)
    assert [row["client_id"] for row in rows] == expected


def test_busy_clients_without_a_connection_are_pointed_out(listed):
    assert "--state ALL" in listed().stderr
    assert not listed("--client-id=app").stderr


def test_an_unsupported_sort_term_is_named(listed):
    result = listed("--order-by", "user, fetch_bytes down")
    assert result.status == 0
    assert "cannot sort by fetch_bytes down" in result.stderr


def test_client_ids_stay_text(listed):
    text = listed("--state=all").stdout
    assert "=1+1" in text
    assert "\x1b" not in text
    assert ",'=1+1" in listed("--state=all", "--format=csv").stdout


@pytest.mark.parametrize(
    ("width", "hidden"),
    [(200, []), (110, ["SOFTWARE"]), (80, ["TLS", "SOFTWARE", "CONNECTIONS", "TOP-API"]), (40, [])],
)
def test_a_terminal_hides_columns_only_if_the_table_then_fits(listed, monkeypatch, width, hidden):
    headers = listed().stdout.splitlines()[0].split()
    monkeypatch.setattr(connections_list, "is_terminal", lambda _: True)
    monkeypatch.setattr(connections_list, "terminal_width", lambda *_: width)
    shown = listed().stdout.split()
    assert [each for each in headers if each not in shown] == hidden
    assert set(headers) <= set(listed("--format=wide").stdout.split())
