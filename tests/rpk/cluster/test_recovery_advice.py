"""The results and next steps that rpk prints while hosts are lost, against a fake Admin API."""

import json
from contextlib import nullcontext

import pytest

from engine.model.health_entries import REFILLING, REFUSED, Entry
from rpk.client import admin
from rpk.cluster.health.hints import main_hint
from rpk.cluster.health.views import BrokerView, combine
from rpk.cluster.partitions import late_losses
from rpk.out.errors import TransientError
from tests.support.fakes.admin import FakeAdmin

RECOVER = ("cluster", "partitions", "unsafe-recover", "--no-confirm", "--from-nodes")
OVERVIEW = {
    "unhealthy_reasons": ["nodes_down"],
    "controller_id": 0,
    "all_nodes": [0, 1, 2, 3, 4, 5],
    "nodes_down": [2, 5],
    "hosts": [{"host_id": "c-id", "host": "c", "address": "c", "nodes": [2, 5]}],
}
REPLACED = {
    "kind": "replaced_broker_still_registered", "area": "brokers", "severity": "warning", "subject": "2", "subject_node": 2,
    "summary": "", "cause": "", "fix": "remove", "nodes": [0], "age_s": 9, "idle_s": 0, "count": 1, "explains": ["nodes_down"],
}  # fmt: skip
LOST = {
    "leaderless_partitions": ["kafka/t/0"],
    "unusable_partitions": [{"reason": "lost_majority", "count": 1, "partitions": ["kafka/t/0"]}],
}


@pytest.fixture
def responses(monkeypatch):
    """The Admin API's responses by the last part of their path. An iterator gives one for each request."""
    by_name = {"brokers": [{"node_id": node, "membership_status": "draining"} for node in range(6)]}

    def respond(path, _body, _address):
        response = by_name.get(path.rpartition("/")[2])
        return next(response) if hasattr(response, "__next__") else response

    monkeypatch.setattr(admin, "connect", lambda *_, **__: nullcontext(FakeAdmin(respond)))
    return by_name


def plan(node):
    return [{"ntp": {"ns": "kafka", "topic": "t", "partition": 0}, "replicas": [], "dead_nodes": [node]}]


def test_recovery_waits_for_the_leaders(invoke, responses):
    overviews = iter([OVERVIEW | LOST, OVERVIEW])
    responses |= {"majority_lost": plan(2), "health_overview": overviews}
    assert invoke(*RECOVER, "2,5").status == 0
    assert list(overviews) == []


def test_recovery_fails_with_the_partitions_that_elect_no_leader(invoke, responses):
    responses |= {"majority_lost": plan(2), "health_overview": OVERVIEW | LOST}
    result = invoke(*RECOVER, "2,5", "--timeout", "100ms")
    assert result.status == 3
    assert "1 partition(s) have no leader: kafka/t/0" in result.stderr


def lost(*topics):
    return [plan(2)[0] | {"ntp": {"ns": "kafka", "topic": topic, "partition": 0}} for topic in topics]


@pytest.mark.parametrize(
    ("codes", "still_lost", "requested", "status"),
    [
        ([503], "b", ["ab", "b"], 0),
        ([503], "bc", ["ab", "b"], 0),  # c was not confirmed
        ([503], "ab", ["ab"], 3),
        ([503], "", ["ab"], 3),
        ([503, 503], "b", ["ab", "b"], 3),
        ([None], "b", ["ab"], 3),  # a timeout: the request may still be running
    ],
)
def test_recovery_resumes_once_after_a_partial_refusal(
    invoke, responses, monkeypatch, codes, still_lost, requested, status
):
    requests = []

    def post(_client, _path, body):
        requests.append("".join(item["ntp"]["topic"] for item in body["partitions_to_force_recover"]))
        if len(requests) <= len(codes):
            raise TransientError("refused", code=codes[len(requests) - 1])

    monkeypatch.setattr(FakeAdmin, "post", post)
    responses |= {"majority_lost": iter([lost(*"ab"), lost(*still_lost)]), "health_overview": OVERVIEW}
    assert invoke(*RECOVER, "2,5").status == status
    assert requests == requested


@pytest.mark.parametrize(("later", "requested"), [("c", ["ab", "c"]), ("b", ["ab", "b"])])
def test_one_run_recovers_what_a_starting_survivor_reveals(invoke, responses, monkeypatch, later, requested):
    requests = []

    def post(_client, _path, body):
        requests.append("".join(item["ntp"]["topic"] for item in body["partitions_to_force_recover"]))

    monkeypatch.setattr(FakeAdmin, "post", post)
    monkeypatch.setattr(late_losses, "SETTLE_S", 0)
    responses["majority_lost"] = iter([lost(*"ab"), lost(later)])
    responses["health_overview"] = iter([OVERVIEW | LOST, OVERVIEW])
    result = invoke(*RECOVER, "2,5", "--format", "json")
    assert (result.status, requests) == (0, requested)
    assert [row["topic"] for row in json.loads(result.stdout)["partitions"]] == sorted({*"ab", later})


def test_a_partition_is_added_once_and_only_if_it_stays_listed():
    late = late_losses.LateLosses()
    polls = [("ab", 0), ("a", 2), ("ab", 3), ("ab", 5), ("ab", 6), ("ab", 60)]
    assert ["".join(late.due(listed, now_s)) for listed, now_s in polls] == ["", "", "a", "", "b", ""]


def test_a_survivor_that_cannot_start_gets_the_manual_step(invoke, monkeypatch):
    def respond(*_):
        raise TransientError("the Admin API is not responding", name="TIMED_OUT")

    monkeypatch.setattr(admin, "connect", lambda *_, **__: nullcontext(FakeAdmin(respond)))
    result = invoke(*RECOVER, "2,5")
    assert result.status == 3
    assert "no surviving broker is ready" in result.stderr
    assert "rpk redpanda recover --majority-lost" in result.stderr


def test_recovery_of_one_shard_names_the_other(invoke, responses):
    responses |= {"majority_lost": iter([[], plan(5)]), "health_overview": OVERVIEW | LOST}
    result = invoke(*RECOVER, "2")
    assert result.status == 1
    assert "unsafe-recover --from-nodes 2,5" in result.stderr


@pytest.mark.parametrize(
    "command",
    [
        "brokers decommission 2 --force --wait --wait-timeout 1s",
        "brokers decommission-status 2",
        "partitions move-status",
        "partitions balancer-status",
    ],
)
def test_blocked_operations_print_the_cause_and_the_fix(invoke, responses, command):
    responses |= {
        "decommission": {"finished": False, "replicas_left": 1},
        "reconfigurations": [
            plan(2)[0]["ntp"] | {"partition_size": 0, "bytes_moved": 0, "bytes_left_to_move": 0}
        ],
        "status": {"status": "stalled", "blockers": [{"summary": "stuck", "cause": "why", "fix": "step"}]},
    }
    assert "warning: stuck (why): step" in invoke("cluster", *command.split()).stderr


@pytest.mark.parametrize(
    ("more", "step"),
    [
        ({}, "decommission c-id --force --wait"),
        (LOST, "--from-nodes 2,5"),
        (LOST | {"entries": [Entry(REFILLING, 1, "kafka/t/0")._asdict()]}, "--from-nodes 1,2,5"),
        (LOST | {"controller_id": -1, "nodes_down": [1, 2, 4, 5]}, "--from-nodes 1,2,4,5"),
        (
            {
                "nodes_down": [2],
                "refused_nodes": ["node 2: it expects node 2 at this address"],
                "entries": [Entry(REFUSED, 2, detail="it expects node 2 at this address")._asdict()],
                "conditions": [REPLACED],
            },
            "remove",
        ),
    ],
)
def test_health_names_the_step_after_a_permanent_loss(more, step):
    details = dict.fromkeys(
        ("slow_disks", "object_storage_problems", "conditions", "unusable_partitions"), ()
    )
    assert main_hint(details | combine([BrokerView("a", OVERVIEW | more, 0)], 0)).endswith(step)


def test_a_recovered_minority_is_no_partial_view():
    view = BrokerView("a", OVERVIEW | {"nodes_down": [1, 2, 4, 5]}, 0)
    assert combine([view], 0)["partial_view"] is None
