"""Differences that "No changes" must not hide, and files that `plan` refuses before `apply` fails midway."""

from pathlib import Path

import pytest

from rpk.client.kafka import model
from rpk.declarative.placement import add_moves, is_move
from rpk.declarative.planner import plan
from rpk.declarative.state import Desired, Observed, Topic
from rpk.declarative.steps import Plan
from tests.rpk.declarative.test_apply import cluster, steps


@pytest.mark.integration
def test_a_declared_config_that_only_equals_the_default_is_set_and_reverted(rpk):
    rpk("topic", "create", "inherits")
    configs = "{retention.ms: 7d, cleanup.policy: delete, redpanda.remote.read: false}"
    text = f"topics: [{{name: inherits, configs: {configs}}}, {{name: new, configs: {configs}}}]"
    planned = cluster(rpk, "plan", text, "--exit-code", status=11)
    assert "hint: apply it with rpk cluster apply -f " in planned.stderr
    assert "604800000 (default)" in planned.stdout
    assert "warning" not in planned.stderr
    cluster(rpk, "apply", text, "--revert-file", "revert.yaml")
    assert steps(rpk, "plan", text) == []
    rpk("cluster", "apply", "--prune", "--yes", "-f", "revert.yaml")
    assert steps(rpk, "plan", text) == ["create new", "update inherits"]


def test_an_inherited_value_matches_on_a_broker_that_hides_equal_overrides():
    values = {"redpanda.remote.read": "false"}
    observed = Observed(
        topics={"t": Topic(1, 1, defaults=values, effective=values)}, can_change_replicas=False
    )
    assert plan(Desired(topics={"t": Topic(configs=values)}), observed).steps == []


@pytest.mark.parametrize(
    ("replicas", "misplaced", "is_verified"),
    [((0, 1), [], True), ((0, 2, 3), ["2"], True), ((0, 9), [], False), ((2, 9), ["1"], False)],
)
def test_replicas_outside_their_racks_are_drift(replicas, misplaced, is_verified):
    brokers = tuple(model.Broker(node, "", 0, rack) for node, rack in enumerate(["a", "b", "c", None]))
    topic = model.Topic("t", "", False, (model.Partition(0, 0, 0, replicas, (), ()),))
    result = Plan()
    add_moves(result, {"t": "a, b"}, model.Metadata("", 0, brokers, (topic,)))
    assert [step.changes[0].old for step in result.steps if is_move(step)] == misplaced
    assert (result.notes == []) == is_verified


@pytest.mark.integration
@pytest.mark.parametrize(
    ("entry", "expected"),
    [
        (
            "acls: [{principal: 'Role:readers', operations: [all], topics: [t]}]",
            "2: acls[0].principal: an ACL's principal is",
        ),
        ("acls: [{principal: 'RedpandaRole:*', operations: [all], subjects: [s]}]", "no ACL for all roles"),
        ("acls: [{principal: app, operations: [all], host: example.invalid, topics: [t]}]", "acls[0].host: "),
        ("users: [{name: two words, password: a long password}]", "2: users[0].name: the name must"),
        ("roles: [{name: r, members: ['Group:ops']}]", "2: roles[0].members: Group:ops cannot be a member"),
    ],
)
def test_plan_refuses_a_name_or_host_that_the_cluster_would_reject(rpk, entry, expected):
    assert expected in cluster(rpk, "plan", f"topics: [first]\n{entry}", status=2).stderr


@pytest.mark.integration
def test_a_huge_cluster_id_is_shortened_in_the_error(rpk):
    Path("cluster.yaml").write_text(f"cluster_id: {'x' * 100_000}")
    stderr = rpk("cluster", "plan", "-f", "cluster.yaml", status=2).stderr
    assert "but this is" in stderr
    assert len(stderr) < 400
