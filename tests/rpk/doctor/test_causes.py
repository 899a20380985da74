"""Folding of health findings and conditions under their causes."""

from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

import engine
from engine.model.health_entries import DISK_FAILURE, Entry
from rpk.client.hosts import Hosts
from rpk.cluster.health import cluster_checks
from rpk.cluster.health.causes import fold
from rpk.cluster.health.cluster_checks import cluster_findings
from rpk.cluster.health.conditions import query_conditions
from rpk.cluster.health.finding import FATAL, WARNING, Finding, merge_shards, ranked
from rpk.cluster.health.views import BrokerView
from rpk.out.fix import Fix


def diagnosis(*conditions, entries=(), **problems):
    overview = {
        "is_healthy": not problems,
        "unhealthy_reasons": list(problems),
        **dict.fromkeys(("broken_links", "nodes_in_recovery_mode", "slow_disks", "unusable_partitions"), ()),
        "object_storage_problems": (),
        "conditions": conditions,
        "entries": entries,
        **problems,
    }
    return fold(cluster_findings(overview, ()))


def condition(kind, nodes=(1,), subject="", explains=(), count=1):
    texts = {
        "area": "limits",
        "severity": "warning",
        "summary": f"{kind} {subject}".strip(),
        "cause": "",
        "fix": "",
    }
    times = {"age_s": 1, "idle_s": 0, "count": count}
    return {
        "kind": kind,
        "nodes": nodes,
        "subject": subject,
        "subject_node": -1,
        "explains": explains,
        **texts,
        **times,
    }


def test_a_condition_does_not_explain_the_disk_of_another_broker():
    failures = [
        Entry(DISK_FAILURE, 1, "kafka/t/0", "EMFILE", "t/0: Too many open files"),
        Entry(DISK_FAILURE, 2, "kafka/t/1", "EIO", "t/1: Input/output error"),
    ]
    disk, limit = diagnosis(
        condition("limit", explains=["disk_failures"]),
        disk_failures=[each.text for each in failures],
        entries=[each._asdict() for each in failures],
    )
    assert (limit.severity, limit.effects) == (
        FATAL,
        ("1 storage failure on broker 1: t/0: Too many open files",),
    )
    assert ("broker 2" in disk.finding, "repair or replace" in disk.fix) == (True, True)


def test_a_stall_explains_broken_links_only_while_it_lasts():
    stall, links = condition("stalled_by_cpu"), ["broker 0 cannot reach broker 1"]
    (cause,) = diagnosis(stall, broken_links=links)
    assert (cause.finding, cause.severity) == ("stalled_by_cpu", FATAL)
    assert len(diagnosis(stall | {"idle_s": 40}, broken_links=links)) == 2


@pytest.mark.parametrize(("down", "unstable", "is_queried"), [([], 1, True), ([2], 2, True), ([2], 1, False)])
def test_a_slow_broker_is_queried_only_if_it_shows_signs_of_life(down, unstable, is_queried):
    def response(kind, node, unchecked, **fields):
        row = condition(kind) | {"node_id": node, "resource": "cluster", "since_ms": 0, **fields}
        return {"conditions": [row], "hidden_count": 0, "unchecked_nodes": unchecked}

    responses = {
        "a:9644": response("unstable_peer", 0, [2], subject_node=unstable),
        "c:9644": response("cpu_throttled", 2, [0, 1]),
    }
    client = SimpleNamespace(cluster=SimpleNamespace(conditions=responses.get))
    view = BrokerView("a:9644", {"all_nodes": [0, 1, 2], "nodes_down": down})
    active, _ = query_conditions(lambda _: nullcontext(client), [view], ["c:9644"])
    assert ("cpu_throttled" in [each["kind"] for each in active]) == is_queried


def test_indirect_effects_are_listed_under_the_first_cause():
    dropped = condition("dropped", explains=["under_replicated_partitions"])
    (cause,) = diagnosis(
        dropped, condition("full", explains=["dropped"]), under_replicated_partitions=["kafka/t/0"]
    )
    assert (cause.finding, cause.effects) == ("full", ("dropped", "1 partition is under-replicated"))


def test_findings_that_explain_each_other_leave_one():
    first = Finding("a", WARNING, "first", kinds=("a",), explains=("a", "b"))
    second = Finding("b", WARNING, "second", kinds=("b",), explains=("a",))
    assert fold([first, second]) == [first._replace(effects=("second",), kinds=("a", "b"))]


def test_many_subjects_of_one_kind_are_one_finding():
    (finding,) = diagnosis(*(condition("denied", subject=f"t{at}", count=at) for at in range(10)))
    assert finding.finding == "denied t9"
    assert "likewise t8, t7, t6, t5, t4 and 4 more" in finding.evidence


def test_replicas_that_catch_up_are_a_warning_until_they_stall():
    behind = {"under_replicated_partitions": ["kafka/t/0"]}
    assert [each.severity for each in diagnosis(**behind)] == [WARNING]
    assert [each.severity for each in diagnosis(**behind, stalled_replicas=["kafka/t/0 on node 1"])] == [
        FATAL
    ]


def test_an_unknown_unhealthy_reason_is_fatal():
    (finding,) = diagnosis(no_health_report=True)
    assert (finding.severity, finding.evidence) == (FATAL, "no health report")


def test_folding_keeps_the_fixes_and_commands_of_effects():
    start = Fix("rpk container start", ("container", "start"))
    cause = Finding("a", WARNING, "cause", fix="heal", explains=("b",))
    effects = [Finding("b", FATAL, str(fix), fix=fix, kinds=("b",)) for fix in (start, "heal", "", "wait")]
    (folded,) = fold([cause, *effects])
    assert folded.as_data()["other_fixes"] == ["rpk container start", "wait"]
    assert folded.commands == [start.command]


def test_merged_subjects_and_shards_keep_their_fixes():
    (finding,) = diagnosis(
        *(condition("denied", subject=f"t{at}") | {"fix": f"allow t{at}"} for at in range(4))
    )
    assert (finding.fix, *finding.other_fixes) == tuple(f"allow t{at}" for at in range(4))
    hosts = Hosts.from_overview({"hosts": [{"host": "a", "host_id": "a", "address": "a", "nodes": [0, 1]}]})
    shards = [
        Finding("network", FATAL, "closed", fix=f"open {at}", shard_check=("port", at)) for at in (0, 1)
    ]
    assert [each.other_fixes for each in merge_shards(shards, hosts)] == [("open 1",)]


def test_the_brokers_declare_every_kind_that_rpk_links():
    source = "".join(path.read_text() for path in Path(engine.__file__).parent.rglob("*.py"))
    linked = (*cluster_checks._CUT_OFF_KINDS, *cluster_checks._ALSO_EXPLAINS)
    assert [kind for kind in linked if f'"{kind}"' not in source] == []


@pytest.mark.parametrize(("fenced", "count"), [(1, 1), (2, 2)])
def test_a_hung_disk_explains_only_the_fence_of_its_own_broker(fenced, count):
    assert len(diagnosis(condition("disk_sync_overdue"), condition("broker_fenced", (fenced,)))) == count


def bucket_problem(kind):
    problem = {
        "kind": kind,
        "nodes": [1],
        "partitions": [],
        "waiting_bytes": 0,
        "reason": "no such directory",
    }
    return {"object_storage_problems": [problem], "is_healthy": True, "unhealthy_reasons": []}


@pytest.mark.parametrize("kind", ["folder", "settings"])
def test_a_bucket_that_cannot_be_opened_is_one_finding(kind):
    (finding,) = diagnosis(condition("bucket_unavailable"), **bucket_problem(kind))
    assert finding.evidence == "no such directory"


def logged(subject):
    return condition("repeated_warning", subject=subject) | {"area": "log"}


def test_a_named_problem_explains_only_the_warnings_of_its_own_packages():
    warnings = logged("tiered.upload.archiver:220"), logged("tls.listeners:114")
    other, bucket = diagnosis(*warnings, **bucket_problem("unreachable"))
    assert (other.finding, bucket.effects) == (warnings[1]["summary"], (warnings[0]["summary"],))


def test_a_warning_from_the_log_is_listed_below_named_problems():
    findings = ranked(diagnosis(logged("net:30"), condition("authentication_missing")))
    assert [each.area for each in findings] == ["limits", "log"]
