"""`rpk cluster health` and `rpk doctor` against fake Admin APIs: conflicting views, hung brokers and Redpanda
responses.
"""

import json
import socket
import threading
from contextlib import ExitStack
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from engine.model.health_entries import DISK_FAILURE, Entry
from rpk.cluster.health import command as health_command
from rpk.cluster.health import requests as health_requests
from rpk.cluster.health.hints import main_hint
from rpk.cluster.health.views import BrokerView, combine
from rpk.doctor import probes
from tests.support.fakes.kafka import FakeBroker

OVERVIEW = "/v1/cluster/health_overview"
CONDITIONS = "/v1/cluster/conditions"


def overview(down=(), controller=1, nodes=3, **more):
    """Return a health overview with only the fields that Redpanda reports."""
    return {
        "is_healthy": not down,
        "unhealthy_reasons": ["nodes_down"] if down else [],
        "controller_id": controller,
        "all_nodes": list(range(nodes)),
        "nodes_down": list(down),
        "leaderless_partitions": [],
        "under_replicated_partitions": [],
        **more,
    }


ISOLATED = overview([1, 2], controller=-1, leaderless_partitions=["kafka/t/0"])


@pytest.mark.parametrize(
    ("views", "refused", "down", "step"),
    [
        ({0: ISOLATED, 1: overview([0]), 2: overview([0])}, 0, [0], "broker 0 is running but isolated"),
        ({0: overview([1, 2], controller=0), 2: overview([0], controller=-1)}, 0, [0], "broker 0 is running"),
        ({0: ISOLATED}, 0, [1, 2], "broker 0 reaches only 1 of 3 brokers: this view is partial"),
        ({0: ISOLATED}, 1, [1, 2], "this view is partial"),
        ({0: ISOLATED}, 2, [1, 2], "brokers 1, 2 are down: restart brokers 1, 2 ("),
        ({1: overview([0]), 2: overview([0])}, 1, [0], "restart broker 0 ("),
        (
            {0: ISOLATED, 1: overview([0, 2], -1), 2: overview([0, 1], -1)},
            0,
            [1, 2],
            "brokers 1, 2 are running",
        ),
        ({0: overview([1]), 1: overview([0]), 2: overview()}, 0, [], "broker 0 cannot reach broker 1; "),
        ({0: overview([2, 3, 4], -1, 5), 4: overview([0, 1], 3, 5)}, 0, [0, 1], "broker 0 is running"),
        ({0: overview([2, 3], -1, 4)}, 0, [2, 3], "this view is partial"),
    ],
)
def test_combined_health_follows_the_majority_view(views, refused, down, step):
    combined = combine([BrokerView(f"host{node}", view, node) for node, view in views.items()], refused)
    assert (combined["is_healthy"], combined["nodes_down"]) == (False, down)
    assert step in main_hint(
        dict.fromkeys(("slow_disks", "object_storage_problems", "conditions", "unusable_partitions"), ())
        | combined
    )


@pytest.fixture
def admin_api():
    """Return a function that starts a fake Admin API with the given responses by path, and returns its address."""

    def serve(node_id, responses):
        broker = {"node_id": node_id, "internal_rpc_address": "host", "internal_rpc_port": 33145}
        responses = {"/v1/node_config": {"node_id": node_id}, "/v1/brokers": [broker], **responses}

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                response = responses.get(self.path.partition("?")[0])
                response = response() if callable(response) else response
                body = json.dumps({"message": "Not found"} if response is None else response).encode()
                self.send_response(404 if response is None else 200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        stack.callback(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    with ExitStack() as stack:
        yield serve


@pytest.fixture
def health_and_doctor(invoke, monkeypatch):
    """Return a function that runs `cluster health` and `doctor` against the given Admin API addresses."""
    monkeypatch.setattr(health_requests, "WAIT_AFTER_MAJORITY_S", 30.0)
    monkeypatch.setattr(health_requests, "WAIT_AFTER_MINORITY_S", 30.0)
    monkeypatch.setattr(probes, "SETTLE_S", 0.0)

    def run(*addresses, as_json=False, flags=()):
        with FakeBroker() as kafka:
            at = ("-X", f"admin.hosts={','.join(addresses)}", "-X", f"brokers={kafka.address}")
            at += ("--format", "json") if as_json else ()
            results = invoke("cluster", "health", *at), invoke("doctor", *at, *flags)
        return [json.loads(each.stdout) for each in results] if as_json else results

    return run


def test_an_isolated_broker_is_named_whatever_the_order(admin_api, health_and_doctor):
    hosts = [admin_api(0, {OVERVIEW: ISOLATED}), *(admin_api(at, {OVERVIEW: overview([0])}) for at in (1, 2))]
    for result in (*health_and_doctor(*hosts), *health_and_doctor(*reversed(hosts))):
        assert result.status == 10
        assert "broker 0 is running but isolated" in result.stderr
        assert "kafka/t/0" not in result.stdout
    for result in health_and_doctor(hosts[0]):
        assert "broker 0 reaches only 1 of 3 brokers" in result.stdout
        assert "this view is partial" in result.stderr


def test_a_frozen_broker_is_not_waited_for(admin_api, invoke):
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        hosts = f"127.0.0.1:{frozen.getsockname()[1]},{admin_api(1, {OVERVIEW: overview([0])})}"
        result = invoke(
            "cluster", "health", "--format", "json", "--timeout", "1h", "-X", f"admin.hosts={hosts}"
        )
    assert (result.status, json.loads(result.stdout)["nodes_down"]) == (10, [0])


def test_broker_that_goes_down_during_disk_probes_is_reported(admin_api, invoke, monkeypatch):
    monkeypatch.setattr(health_command, "STALE_S", 0.0)
    host = admin_api(1, {OVERVIEW: iter([overview(), overview([0])]).__next__})
    result = invoke("cluster", "health", "--format", "json", "-X", f"admin.hosts={host}")
    assert (result.status, json.loads(result.stdout)["nodes_down"]) == (10, [0])


def test_leaderless_and_disabled_partitions_are_read_from_redpanda(admin_api, health_and_doctor):
    assert [result.status for result in health_and_doctor(admin_api(0, {OVERVIEW: overview()}))] == [0, 0]
    responses = {
        OVERVIEW: overview([2], leaderless_partitions=["kafka/a/0"], leaderless_count=300),
        "/v1/cluster/partitions": [{"ns": "kafka", "topic": "b", "partition_id": 1, "disabled": True}],
    }
    for result in health_and_doctor(admin_api(0, responses)):
        assert "kafka/a/0 and 299 more" in result.stdout
        assert "kafka/b/1" in result.stdout


@pytest.mark.parametrize(("sync_ms", "status"), [(200, 0), (5000, 10)])
def test_a_slow_disk_is_named_and_a_stalled_one_is_unhealthy(admin_api, health_and_doctor, sync_ms, status):
    responses = {OVERVIEW: overview(), "/v1/cluster/slow_disks": [{"node_id": 2, "sync_ms": sync_ms}]}
    health, doctor = health_and_doctor(admin_api(0, responses))
    assert (health.status, doctor.status) == (status, status)
    assert f"node 2: {sync_ms} ms a sync" in health.stdout
    assert "the disk of broker 2 is slow" in doctor.stdout


def condition(node, kind="limit", **more):
    return {
        "node_id": node, "kind": kind, "area": "limits", "severity": "warning", "resource": "cluster", "subject": "",
        "summary": f"{kind} is reached", "cause": "10 of 10", "fix": f"raise {kind}", "age_s": 30, "idle_s": 0,
        "count": 2, "explains": [], "since_ms": 1000, "subject_node": -1, **more,
    }  # fmt: skip


def conditions(*listed, hidden=0, unchecked=()):
    return {CONDITIONS: {"conditions": listed, "hidden_count": hidden, "unchecked_nodes": list(unchecked)}}


def test_equal_conditions_are_merged_and_escaped_and_leave_the_cluster_healthy(admin_api, health_and_doctor):
    hostile = {"severity": "critical", "cause": "client \x1b[2J\n"}
    listed = conditions(condition(0, **hostile), condition(2, age_s=600, since_ms=5, **hostile))
    host = admin_api(0, {OVERVIEW: overview(), **listed})
    health, doctor = health_and_doctor(host)
    assert (health.status, doctor.status) == (0, 10)
    for result in (health, doctor):
        assert result.stdout.count("client \\x1b[2J\\n (on brokers 0, 2; 4 times in the last 10 min)") == 1
        assert "fix: raise limit" in result.stdout
    health, doctor = health_and_doctor(host, as_json=True)
    (merged,) = health["conditions"]
    assert (merged["nodes"], merged["count"], merged["since_ms"], health["is_healthy"]) == (
        [0, 2],
        4,
        5,
        True,
    )
    assert [each["severity"] for each in doctor["findings"]] == ["fatal"]


@pytest.mark.parametrize(
    ("count", "idle_s", "text"),
    [
        (1, 0, "(on broker 0; first seen 90 s ago)"),
        (9, 45, "(on broker 0; happened 9 times, first 90 s ago)"),
    ],
)
def test_a_state_has_no_count_and_an_old_event_reads_as_past(
    admin_api, health_and_doctor, count, idle_s, text
):
    listed = conditions(condition(0, count=count, idle_s=idle_s, age_s=90))
    for result in health_and_doctor(admin_api(0, {OVERVIEW: overview(), **listed})):
        assert text in result.stdout
        assert ("limit is reached (last seen 45 s ago)" in result.stdout) == bool(idle_s)


def test_conditions_of_an_isolated_broker_are_read_from_it(admin_api, health_and_doctor):
    isolated = admin_api(0, {OVERVIEW: ISOLATED, **conditions(condition(0), unchecked=[1, 2])})
    majority = admin_api(1, {OVERVIEW: overview([0]), **conditions(unchecked=[0, 2])})
    health, doctor = health_and_doctor(isolated, majority, as_json=True)
    assert [each["nodes"] for each in health["conditions"]] == [[0]]
    assert [each["check"] for each in health["not_checked"]] == ["the conditions of broker 2"]
    assert "limit is reached" in [each["finding"] for each in doctor["findings"]]


def test_watch_does_not_repeat_an_overview_whose_counts_grow(admin_api, invoke, monkeypatch):
    monkeypatch.setattr(health_command, "WAIT_POLL_S", 0.0)
    monkeypatch.setattr(health_command, "STALE_S", 60.0)
    growing = (conditions(condition(0, count=count))[CONDITIONS] for count in range(3))
    states = iter([overview([2]), overview([2]), overview()])
    host = admin_api(0, {OVERVIEW: states.__next__, CONDITIONS: growing.__next__})
    assert invoke("cluster", "health", "-e", "-X", f"admin.hosts={host}").stdout.count("Healthy:") == 2


@pytest.mark.parametrize(
    ("responses", "expected"),
    [
        ({}, ["the brokers' conditions"]),
        (conditions(hidden=2, unchecked=[1]), ["the conditions of broker 1", "2 hidden conditions"]),
    ],
)
def test_skipped_checks_are_listed_and_pass_strict(admin_api, health_and_doctor, responses, expected):
    _, doctor = health_and_doctor(admin_api(0, {OVERVIEW: overview(), **responses}), flags=("--strict",))
    assert doctor.status == 0
    assert doctor.stdout.startswith("Not everything could be checked")
    for check in (*expected, "the tuning of 127.0.0.1"):
        assert f"\n{check}: " in doctor.stdout.partition("NOT CHECKED")[2]


@pytest.mark.parametrize("is_reported", [True, False])
def test_open_file_limit_is_not_blamed_on_the_disk(admin_api, health_and_doctor, is_reported):
    entry = Entry(DISK_FAILURE, 1, "kafka/t/0", "EMFILE", "t/0: [Errno 24] Too many open files")
    failed = overview(
        is_healthy=False,
        unhealthy_reasons=["under_replicated_partitions", "disk_failures"],
        under_replicated_partitions=["kafka/t/0"],
        disk_failures=[entry.text],
        entries=[entry._asdict()],
    )
    limit = condition(1, "open_file_limit", fix="set LimitNOFILE", explains=["disk_failures"])
    host = admin_api(0, {OVERVIEW: failed, **conditions(*[limit] * is_reported)})
    for result in health_and_doctor(host):
        assert (result.status, "LimitNOFILE" in result.stderr) == (10, True)
        assert "replace" not in result.stdout + result.stderr
    (finding,) = health_and_doctor(host, as_json=True)[1]["findings"]
    assert finding["effects"][is_reported:] == ["1 partition is under-replicated"]


def test_health_hints_at_the_fix_of_doctors_first_finding(admin_api, health_and_doctor):
    state = overview(
        is_healthy=False,
        unhealthy_reasons=["nodes_in_recovery_mode", "stalled_replicas"],
        nodes_in_recovery_mode=[2],
        stalled_count=1,
        stalled_replicas=["kafka/t/0 on node 2 at offset 1: no response"],
    )
    host = admin_api(0, {OVERVIEW: state})
    first = health_and_doctor(host, as_json=True)[1]["findings"][0]
    assert f"hint: {first['finding']}: {first['fix']}" in health_and_doctor(host)[0].stderr


def test_the_hint_skips_findings_that_leave_the_cluster_healthy(admin_api, health_and_doctor):
    reason = "under_replicated_partitions"
    state = overview(is_healthy=False, unhealthy_reasons=[reason], **{reason: ["kafka/t/0"]})
    health, _ = health_and_doctor(
        admin_api(0, {OVERVIEW: state, **conditions(condition(0, severity="critical"))})
    )
    assert "hint: 1 partition is under-replicated: followers catch up" in health.stderr


def test_fields_decide_instead_of_texts(admin_api, health_and_doctor):
    entry = {
        "kind": "disk_failures",
        "node": 1,
        "partition": None,
        "errno": "EMFILE",
        "detail": "?",
        "new": 1,
    }
    failed = overview(
        is_healthy=False, unhealthy_reasons=["disk_failures"], disk_failures=["?"], entries=[entry]
    )
    about = condition(0, subject="2", subject_node=-1, summary="user 2 cannot log in to broker 2")
    host = admin_api(0, {OVERVIEW: failed, **conditions(about)})
    for result in health_and_doctor(host):
        assert "LimitNOFILE" in result.stderr
    assert health_and_doctor(host, as_json=True)[0]["conditions"][0]["subject_node"] == -1


@pytest.mark.parametrize(
    ("in_maintenance", "leaderless", "severity"),
    [(False, [], "fatal"), (True, [], "warning"), (True, ["kafka/t/0"], "fatal")],
)
def test_a_dead_broker_is_one_finding(admin_api, health_and_doctor, in_maintenance, leaderless, severity):
    state = overview(
        [2],
        under_replicated_partitions=["kafka/u/0"],
        under_replicated_count=98,
        leaderless_partitions=leaderless,
    )
    brokers = [
        {
            "node_id": node,
            "internal_rpc_address": f"host{node}",
            "internal_rpc_port": 33145,
            "maintenance_status": {"draining": in_maintenance and node == 2},
        }
        for node in range(3)
    ]
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        hosts = (
            admin_api(0, {OVERVIEW: state, "/v1/brokers": brokers}),
            f"127.0.0.1:{closed.getsockname()[1]}",
        )
        _, doctor = health_and_doctor(*hosts, as_json=True)
    (finding,) = doctor["findings"]
    assert (finding["severity"], doctor["ok"]) == (severity, severity == "warning")
    assert finding["finding"].startswith("broker 2 is down")
    assert finding["effects"][-1] == "98 partitions are under-replicated"
    assert finding["fix"].startswith("on host2: sudo systemctl")


def test_doctor_probes_addresses_concurrently(admin_api, health_and_doctor):
    everyone = threading.Barrier(3)

    def node_config(node):
        everyone.wait(10)
        return {"node_id": node}

    hosts = [
        admin_api(at, {OVERVIEW: overview(), "/v1/node_config": partial(node_config, at)}) for at in range(3)
    ]
    assert health_and_doctor(*hosts, flags=("--timeout", "20s"))[1].status == 0


def test_doctor_names_a_frozen_broker(admin_api, invoke):
    with socket.create_server(("127.0.0.1", 0)) as listener, FakeBroker() as kafka:
        frozen = f"127.0.0.1:{listener.getsockname()[1]}"
        at = (
            f"admin.hosts={frozen},{admin_api(1, {OVERVIEW: overview([2])})}",
            f"brokers={frozen},{kafka.address}",
        )
        result = invoke("doctor", "--format", "json", "-X", at[0], "-X", at[1])
    (finding,) = json.loads(result.stdout)["findings"]
    assert (finding["finding"], frozen in finding["evidence"]) == (
        "broker 2 is down: frozen or cut off",
        True,
    )


def test_stalled_iceberg_table_is_reported_from_the_majority_view(admin_api, health_and_doctor):
    table = {"kind": "failed_table", "nodes": [1], "partitions": ["t"], "waiting_bytes": 0, "reason": "stuck"}
    responses = {OVERVIEW: overview([0]), "/v1/cloud_storage/problems": {"problems": [table]}}
    for result in health_and_doctor(admin_api(0, {OVERVIEW: ISOLATED}), admin_api(1, responses)):
        assert "topic t is not being written to its Iceberg table: stuck" in result.stdout


HOSTS = [
    {"host": "box", "host_id": name, "address": name, "nodes": list(range(96 * at, 96 * at + 96))}
    for at, name in enumerate("abc")
]


def test_a_dead_host_is_one_row_and_one_finding(admin_api, health_and_doctor):
    health, doctor = health_and_doctor(
        admin_api(0, {OVERVIEW: overview(range(191, 288), nodes=288, hosts=HOSTS)})
    )
    assert [line.split() for line in health.stdout.splitlines()[-3:]] == [
        ["a", "up", "96/96", "0-95"],
        ["b", "degraded", "95/96", "96-191"],
        ["c", "down", "0/96", "192-287"],
    ]
    for result in (health, doctor):
        assert "host c and broker 191 on host b are down" in result.stderr


def test_a_host_with_one_shard_left_keeps_its_name(admin_api, health_and_doctor):
    hosts = [HOSTS[0], HOSTS[1] | {"nodes": [96]}]
    health, _ = health_and_doctor(admin_api(0, {OVERVIEW: overview([0], nodes=97, hosts=hosts)}))
    assert health.stdout.splitlines()[-1].split() == ["b", "up", "1/1", "96"]


def test_a_problem_of_all_shards_is_reported_once(admin_api, health_and_doctor):
    shards = HOSTS[1]["nodes"]
    listed = conditions(
        *(
            condition(node, subject=str(node), subject_node=node, summary=f"broker {node} rests")
            for node in shards
        )
    )
    slow = [{"node_id": node, "sync_ms": 200} for node in shards]
    host = admin_api(
        0, {OVERVIEW: overview(nodes=288, hosts=HOSTS), "/v1/cluster/slow_disks": slow, **listed}
    )
    health, doctor = health_and_doctor(host)
    assert (health.stdout.count("rests"), health.stdout.count("a sync")) == (1, 1)
    assert "host b: broker 96 rests (likewise 95 more shards)" in doctor.stdout
    assert doctor.stdout.count("a sync") == 1
    health, doctor = health_and_doctor(host, as_json=True, flags=["--shards"])
    assert len(health["conditions"]) == sum(each["area"] == "disk" for each in doctor["findings"]) == 96
