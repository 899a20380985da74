"""`rpk cluster plan` and `export` for a user with few permissions, and without the file's secrets."""

import json
from pathlib import Path

import pytest
import yaml

from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration

PASSWORD = "a-long-password"


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(
        tmp_path_factory.mktemp("broker"),
        cluster={"superusers": ["admin"], "enable_sasl": True, "admin_api_require_auth": True},
        environment={"RP_BOOTSTRAP_USER": f"admin:{PASSWORD}"},
        registry={},
    ) as started:
        yield started


@pytest.fixture
def log_in(rpk, monkeypatch):
    """Create the users, and return a function that selects a user."""

    def select(user):
        monkeypatch.setenv("RPK_USER", user)
        monkeypatch.setenv("RPK_PASS", PASSWORD)

    monkeypatch.setenv("PASSWORD", PASSWORD)
    Path("setup.yaml").write_text("""
        topics: [{name: orders, configs: {retention.ms: 1d}}, payroll]
        users: [{name: ci, password: &p {env: PASSWORD}}, {name: team, password: *p}]
        acls:
          - {principal: ci, operations: [describe, describe_configs], topics: ["*"], groups: ["*"], cluster: true}
          - {principal: team, operations: [describe], topics: ["*"], cluster: true}
          - {principal: team, operations: [describe], topics: [pay], pattern: prefixed, permission: deny}
    """)
    select("admin")
    rpk("cluster", "apply", "-f", "setup.yaml", "--yes")
    return select


def plan(rpk, text, *flags):
    Path("cluster.yaml").write_text(text)
    report = json.loads(rpk("cluster", "plan", "-f", "cluster.yaml", "--format", "json", *flags).stdout)
    return [f"{each['action']} {each['name']}" for each in report["steps"]], "\n".join(report["unchecked"])


CHANGES = """
properties: {cloud_storage_secret_key: {env: UNSET}, log_retention_ms: {file: missing}}
topics: [{name: orders, configs: {retention.ms: 2d}}, payroll, refunds]
users: [{name: ci, password: {env: UNSET}}, {name: new, password: {file: missing}}]
quotas: [{user: new, limits: {producer_byte_rate: 1MiB}}]
"""


def test_a_user_who_may_only_describe_gets_the_plan_without_secrets(rpk, log_in):
    log_in("ci")
    steps, unchecked = plan(rpk, CHANGES)
    assert {"create new", "create refunds", "update orders", "create user=new"} <= set(steps)
    for part in ("accepts the changes to topics", "changes to quotas", "password of user ci", "locks out"):
        assert part in unchecked
    assert "UNSET" in rpk("cluster", "apply", "-f", "cluster.yaml", "--dry-run", status=2).stderr


def test_a_property_without_its_secret_differs_only_if_it_is_not_set(rpk, log_in):
    log_in("admin")
    rpk("cluster", "config", "set", "cloud_storage_secret_key", "set")
    steps, unchecked = plan(rpk, CHANGES)
    assert ("update log_retention_ms" in steps, "update cloud_storage_secret_key" in steps) == (True, False)
    assert "property cloud_storage_secret_key: its secret is not available" in unchecked


def test_what_a_user_cannot_see_is_unchecked_and_no_difference(rpk, log_in):
    log_in("team")
    text = 'topics: [{name: orders, configs: {retention.ms: 2d}}, payroll]\nprune: {topics: ["*"]}\n...\n'
    steps, unchecked = plan(rpk, text, "--prune")
    assert steps == []
    for part in ("topic payroll", "the configs of topic orders", "undeclared topics"):
        assert part in unchecked
    assert (
        rpk("cluster", "plan", "-f", "cluster.yaml").stdout == "No changes in the parts that were checked.\n"
    )


def test_a_wrong_password_is_still_an_error(rpk, log_in, monkeypatch):
    log_in("ci")
    monkeypatch.setenv("RPK_PASS", "wrong")
    Path("cluster.yaml").write_text("topics: [orders]")
    rpk("cluster", "plan", "-f", "cluster.yaml", status=4)


def test_an_export_prunes_no_topics_if_some_may_be_hidden(rpk, log_in):
    def prune():
        return yaml.safe_load(rpk("cluster", "export", "--only", "topics").stdout).get("prune")

    denial = "--deny-principal", "ci", "--operation", "describe", "--topic", "payroll"
    log_in("ci")
    assert prune() == {"topics": ["*"]}
    log_in("admin")
    rpk("security", "acl", "create", *denial)
    assert prune() == {"topics": ["*"]}
    log_in("ci")
    assert prune() is None
    log_in("admin")
    rpk("security", "acl", "delete", *denial, "--no-confirm")
