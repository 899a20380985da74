"""A plan warns of changes that are valid, but probably unintended."""

from pathlib import Path

import pytest

from rpk.client.kafka.acls import Acl
from rpk.declarative.planner import plan
from rpk.declarative.rendering import revert_file
from rpk.declarative.state import Desired, Observed, Topic

MODE, READ, MIN_ISR = "redpanda.storage.mode", "redpanda.remote.read", "min.insync.replicas"


@pytest.mark.parametrize(
    ("configs", "declared", "expected"),
    [
        ({MIN_ISR: "2"}, Topic(None, 1, {MIN_ISR: "2"}), "fewer than"),
        ({}, Topic(None, None, {MIN_ISR: "4"}), "fewer than"),
        ({MIN_ISR: "2"}, Topic(None, 1, {MIN_ISR: "1"}), ""),
        ({MIN_ISR: "2"}, Topic(None, 1), ""),
        ({MODE: "tiered"}, Topic(configs={MODE: "local"}), "object storage"),
        ({MODE: "tiered"}, Topic(configs={MODE: "unset"}), "object storage"),
        ({MODE: "tiered"}, Topic(configs={MODE: "unset", READ: "true"}), ""),
        ({MODE: "tiered", READ: "true"}, Topic(configs={READ: "false"}), ""),
        ({READ: "true"}, Topic(configs={READ: "false"}), "object storage"),
        ({"remote.storage.enable": "true"}, Topic(), "object storage"),
        ({"placement.racks": "fra"}, Topic(), "move out of fra"),
        ({"placement.racks": "fra"}, Topic(configs={"placement.racks": ""}), "move out of fra"),
        ({"placement.racks": "fra"}, Topic(configs={"placement.racks": "nyc"}), ""),
        ({"redpanda.remote.delete": "false"}, Topic(), "also deletes its records"),
        ({"redpanda.remote.delete": "true"}, Topic(), ""),
    ],
)
def test_topic_changes(configs, declared, expected):
    result = plan(Desired(topics={"t": declared}), Observed(topics={"t": Topic(1, 3, configs)}), prune=True)
    assert result.steps
    assert [expected in each for each in result.mistakes] == ([True] if expected else [])


def test_turning_off_object_storage():
    observed = Observed(effective={"cloud_storage_enabled": True})
    (warning,) = plan(Desired(properties={"cloud_storage_enabled": False}), observed).mistakes
    assert "only in object storage" in warning


@pytest.mark.parametrize(("name", "pattern"), [("pay.*", "literal"), ("*", "prefixed")])
def test_a_denial_that_can_match_no_topic_is_refused_and_never_restored(name, pattern):
    acls = {Acl("topic", name, pattern, "User:intern", "*", "read", "deny"): None}
    (refusal,) = plan(Desired(acls=acls), Observed()).refusals
    assert "not a wildcard" in refusal.problem
    assert not plan(Desired(acls=acls), Observed(acls=acls)).refusals
    desired, observed = Desired(prefixes={"acls": ("*",)}), Observed(acls=acls)
    assert revert_file(plan(desired, observed, prune=True).steps, desired, observed) == {}


@pytest.mark.integration
def test_plan_prints_the_warnings(rpk):
    rpk("topic", "create", "single")
    Path("cluster.yaml").write_text(
        "topics: [{name: single, configs: {min.insync.replicas: 2}}]\n"
        "acls: [{principal: app, operations: [read, write], topics: [pay.*], groups: ['*']}]"
    )
    stderr = rpk("cluster", "plan", "-f", "cluster.yaml").stderr
    assert stderr.count("not a wildcard") == 1
    assert "warning: the asterisk in the ACL name pay.* is not a wildcard" in stderr
    assert "warning: topic single: 1 replica(s) are fewer than min.insync.replicas (2)" in stderr
