"""The overview, topic totals and the ACL list, also when an address is silent or leads to another cluster."""

import socket
from urllib.parse import urlsplit

import pytest

from rpk.client.hosts import Host, Hosts
from rpk.client.same_cluster import require_same_cluster
from rpk.cluster.health.finding import WARNING, Finding, finding_of
from rpk.config.run import Options, Run
from rpk.config.settings import Settings, Value
from rpk.console.api import overview, security, topics
from rpk.console.call import Call, Params
from rpk.console.findings import finding_row, name_topics
from rpk.doctor import checks
from rpk.out.errors import RpkError
from rpk.out.fix import setting_fix
from tests.support.data.sample_records import create_topic, produce
from tests.support.fakes.kafka import FakeBroker


def call_with(values):
    run = Run(Options(), {})
    run.settings = Settings({key: Value(*value) for key, value in values.items()})
    run.check_addresses = require_same_cluster
    return Call(run, ())


@pytest.fixture
def silent():
    """The address of a frozen process: connections succeed, and nothing responds."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"127.0.0.1:{listener.getsockname()[1]}"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("source", "expected"), [("default", []), ("profile test", ["the cluster's health was not checked"])]
)
def test_the_health_of_another_cluster_is_not_shown(broker, monkeypatch, source, expected):
    monkeypatch.setattr(checks, "cluster_findings", lambda *_: [Finding("cluster", WARNING, "its health")])
    monkeypatch.setattr("rpk.config.settings.ADMIN_PORT", urlsplit(broker.admin_url).port)

    def found(brokers):
        call = call_with({"brokers": (brokers, "RPK_BROKERS"), "admin.hosts": (broker.admin_url, source)})
        return [each["finding"] for each in overview.findings(call, Params())["findings"]]

    assert found(broker.bootstrap) == ["its health"]
    with FakeBroker() as other:
        assert found(other.address) == expected


def test_a_frozen_broker_hides_no_screens(silent):
    call = call_with(dict.fromkeys(("brokers", "admin.hosts", "registry.hosts"), (silent, "profile test")))
    call.run.options.timeout = "100ms"
    assert overview.features(call, Params()) == {"admin": True, "registry": True, "absent": []}


@pytest.mark.integration
def test_a_list_without_the_registrys_acls_says_so(broker):
    registry = broker.registry_url.replace("http://", "https://")
    call = call_with(
        {"brokers": (broker.bootstrap, "profile test"), "registry.hosts": (registry, "profile test")}
    )
    (warning,) = security.acls(call, Params())["warnings"]
    assert "the Schema Registry's ACLs are omitted" in warning


@pytest.mark.integration
def test_traffic_comes_from_the_brokers_that_respond(broker, silent):
    hosts = f"{silent},{broker.admin_url}"
    call = call_with({"brokers": (broker.bootstrap, "profile test"), "admin.hosts": (hosts, "profile test")})
    sample = overview.traffic(call, overview.TrafficParams(metrics=True))
    assert (len(sample["brokers"]), sample["missing"]) == (1, [])


@pytest.mark.integration
def test_the_topic_count_matches_the_topic_list(broker):
    create_topic(broker.bootstrap, "_redpanda.service")
    call = call_with({"brokers": (broker.bootstrap, "profile test")})
    listed = topics.names(call, Params())["topics"]
    visible = [each for each in listed if not each["internal"]]
    assert overview.brokers(call, Params())["topics"] == len(visible) < len(listed)


@pytest.mark.integration
def test_details_cover_all_topics_if_none_are_named(broker):
    filled, empty = (create_topic(broker.bootstrap, name) for name in ("totals-filled", "totals-empty"))
    produce(broker.bootstrap, filled, ["a", "b"])
    call = call_with({"brokers": (broker.bootstrap, "profile test")})
    rows = {each["name"]: each for each in topics.details(call, topics.TopicsParams(topics=None))["topics"]}
    assert (rows[filled]["records_max"], rows[empty]["records_max"]) == ("2", "0")
    assert rows[filled]["size_bytes"] > rows[empty]["size_bytes"]
    assert topics.details(call, topics.TopicsParams(topics=()))["topics"] == []


@pytest.mark.integration
def test_broker_configs_are_listed_and_an_unknown_broker_is_named(broker):
    call = call_with({"brokers": (broker.bootstrap, "profile test")})
    (listed,) = overview.brokers(call, Params())["brokers"]
    configs = overview.broker_configs(call, overview.BrokerParams(broker=listed["id"]))["configs"]
    assert "num.partitions" in [each["name"] for each in configs]
    call.run.options.timeout = "1s"
    with pytest.raises(RpkError, match="77"):
        overview.broker_configs(call, overview.BrokerParams(broker=77))


def test_findings_name_topics_instead_of_many_partitions():
    names = [f"kafka/app.orders/{index}" for index in range(5)]
    assert name_topics(names, 5) == "in topic app.orders"
    assert name_topics(names, 98) == "in topics such as app.orders"
    assert name_topics(["kafka/a/0", "kafka/b/1"], 2) == "kafka/a/0, kafka/b/1"


def test_advice_names_settings_instead_of_flags():
    error = RpkError("no trust", hint=setting_fix("set the CA with {}; retry", "tls.ca=FILE"))
    assert error.hint == "set the CA with -X tls.ca=FILE; retry"
    row = finding_row(finding_of(error, "tls"))
    assert row["fix"] == "set the CA with tls.ca=FILE; retry (settings are in the console's profile)"
    error.hint = "rpk topic list -X brokers=HOST"
    assert finding_row(finding_of(error, "tls"))["fix"] == error.hint


@pytest.mark.integration
def test_a_host_row_counts_the_shards_that_are_down(broker, monkeypatch):
    call = call_with({"brokers": (broker.bootstrap, "RPK_BROKERS")})
    state = overview.brokers(call, Params())
    assert "hosts" not in state
    (row,) = state["brokers"]
    monkeypatch.setattr(overview, "look_up_hosts", lambda *_: Hosts([Host("id", "a", (row["id"], 99))]))
    (host,) = overview.brokers(call, Params())["hosts"]
    assert (host["shards_up"], host["shards"], host["address"]) == (1, 2, row["address"])
