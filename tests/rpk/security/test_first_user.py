"""The first user of a cluster that requires logins is its superuser."""

import pytest

from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration
DENY = ("security", "acl", "create", "--deny-principal", "intern", "--operation", "all", "--topic", "payroll")


@pytest.fixture
def connect(invoke, monkeypatch):
    def to(broker):
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", f"{broker.address}:{broker.admin_port}")
        return lambda user, *line: invoke(*line, *([f"-Xuser={user}", f"-Xpass={user}-1"] if user else []))

    return to


@pytest.mark.parametrize("way", ["variable", "command", "flag"])
def test_a_later_user_can_neither_read_nor_take_over(tmp_path, connect, way):
    environment = {"RP_BOOTSTRAP_USER": "admin:admin-1"} if way == "variable" else {}
    with BrokerProcess(tmp_path, cluster={"enable_sasl": True}, environment=environment) as broker:
        rpk = connect(broker)
        if way != "variable":
            flags = ["--superuser"] if way == "flag" else []
            first = rpk("", "security", "user", "create", "admin", "-p", "admin-1", *flags)
            assert (first.status, "admin is a superuser" in first.stderr) == (0, True)
        assert rpk("", "security", "user", "create", "stranger").status == 4
        assert rpk("admin", "security", "user", "create", "intern", "-p", "intern-1").status == 0
        assert rpk("admin", "topic", "create", "payroll").status == 0
        assert rpk("admin", *DENY).status == 0
        assert rpk("intern", "topic", "describe", "payroll").status == 4
        assert rpk("admin", "security", "user", "delete", "intern").status == 0
        again = rpk("admin", "security", "user", "create", "intern", "-p", "intern-1")
        assert "User:intern deny all on topic payroll" in again.stderr
        takeover = ("security", "user", "update", "admin", "--new-password=x", "--mechanism=SCRAM-SHA-256")
        assert rpk("intern", *takeover).status == 4
        assert "--operation describe --cluster" in " ".join(
            rpk("intern", "cluster", "config", "status").stderr.split()
        )


def test_a_denial_is_refused_until_acls_are_enforced(tmp_path, connect):
    with BrokerProcess(tmp_path) as broker:
        rpk = connect(broker)
        assert rpk("", "security", "user", "create", "admin", "-p", "admin-1").status == 0
        assert rpk("", "cluster", "config", "set", "enable_sasl", "true").status == 0
        refused = rpk("admin", *DENY)
        assert (refused.status, "not enforced" in refused.stdout + refused.stderr) == (1, True)
        assert rpk("admin", "cluster", "config", "set", "superusers", "[admin]").status == 0
        assert rpk("admin", *DENY).status == 0
