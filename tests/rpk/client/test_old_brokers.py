"""Commands work with the API versions of old Kafka releases, simulated by capping the versions that the client sees."""

import json

import pytest
from kafka.protocol.broker_version_data import BrokerVersionData

from rpk.client.kafka import connection
from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("old")) as running:
        yield running


@pytest.mark.parametrize("release", [(2, 0), (2, 3)], ids=str)
def test_commands_with_the_versions_of_kafka(release, broker, invoke, monkeypatch):
    monkeypatch.setattr(connection, "BrokerVersionData", lambda **_: BrokerVersionData(release))
    monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
    monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url)
    name = "kafka-{}-{}".format(*release)

    def rpk(*argv, stdin=""):
        result = invoke(*argv, stdin=stdin)
        assert result.status == 0, (argv, result)
        return result.stdout

    rpk("topic", "create", name, "-p", 1, "-r", 1, "-c", "retention.ms=86400000")
    rpk("topic", "add-partitions", name, "-n", 1)
    rpk("topic", "produce", name, "-p", 0, stdin="a\nb\nc\n")
    rpk("topic", "trim-prefix", name, "-p", 0, "-o", 1, "--yes")
    described = json.loads(rpk("topic", "describe", name, "-a", "--format", "json"))[0]
    assert [each["high_watermark"] for each in described["partitions"]] == [3, 0]
    assert "86400000" in rpk("topic", "describe", name, "-c")
    assert rpk("topic", "consume", name, "-o", ":end", "-f", "%v", "--print-control-records") == "bc"
    rpk("group", "seek", name, "--to", "start", "--topics", name, "--allow-new-topics")
    assert name in rpk("group", "list")
    assert "TOTAL-LAG 2" in " ".join(rpk("group", "describe", name).split())
    rpk("group", "delete", name, "--yes")
    assert name in rpk("cluster", "logdirs", "describe")
    rpk("security", "acl", "create", "--allow-principal", "amy", "--topic", name, "--operation", "read")
    assert name in rpk("security", "acl", "list")
    altered = invoke("topic", "alter-config", name, "--set", "retention.ms=1000")
    assert (altered.status == 0) is (release >= (2, 3)), altered
    assert ("IncrementalAlterConfigs" in altered.stdout + altered.stderr) is (release < (2, 3))
    rpk("topic", "delete", name, "--yes")
