"""Overriding one API's address never sends a request to another cluster's inherited address."""

import json
import urllib.request
from pathlib import Path

import pytest
import yaml

from rpk.config import address_sources, settings
from tests.support.brokers.broker import BrokerProcess
from tests.support.ports import free_port

SCHEMA = '{"type": "string"}'


@pytest.fixture(scope="module")
def local(tmp_path_factory):
    """The cluster of the profile. Its second Kafka listener requires a login."""
    process = BrokerProcess(
        tmp_path_factory.mktemp("local"), cluster={"admin_api_require_auth": False}, registry={}
    )
    process.open_registry()
    process.sasl_port = free_port()
    process.add_listener("sasl", process.sasl_port, "sasl")
    with process:
        yield process


@pytest.fixture(scope="module")
def other(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("other"), registry={}) as process:
        yield process


def addresses(broker):
    return {
        "brokers": broker.bootstrap,
        "admin.hosts": broker.admin_url.removeprefix("http://"),
        "registry.hosts": broker.registry_url.removeprefix("http://"),
    }


def only(broker, key):
    return "-X", f"{key}={addresses(broker)[key]}"


def get(url):
    with urllib.request.urlopen(url, timeout=30) as response:
        return json.load(response)


def users(broker):
    return get(f"{broker.admin_url}/v1/security/users")


@pytest.fixture
def rpk(invoke, local):
    """`invoke` with a selected profile of `local`."""
    sets = [word for pair in addresses(local).items() for word in ("-s", "=".join(pair))]
    assert invoke("profile", "create", "local", *sets).status == 0
    Path("schema.avsc").write_text(SCHEMA)
    return invoke


@pytest.mark.integration
@pytest.mark.parametrize("way", ["x", "flag", "variable", "old-variable", "project"])
def test_user_is_created_in_the_cluster_named_by_brokers(way, rpk, local, other, monkeypatch):
    argv = {"x": only(other, "brokers"), "flag": ("--brokers", other.bootstrap)}.get(way, ())
    if way.endswith("variable"):
        monkeypatch.setenv("RPK_BROKERS" if way == "variable" else "REDPANDA_BROKERS", other.bootstrap)
    if way == "project":
        Path(".rpk.yaml").write_text(yaml.safe_dump({"kafka_api": {"brokers": [other.bootstrap]}}))
    result = rpk("security", "user", "create", way, *argv)
    assert result.status == 0, result.stderr
    assert (way in users(other), way in users(local)) == (True, False)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("key", "line"),
    [
        ("brokers", "cluster config set log_retention_ms 1000"),
        ("brokers", "cluster health"),
        ("brokers", "security role create readers"),
        ("brokers", "security enable"),
        ("brokers", "registry schema create stray --schema schema.avsc"),
        ("admin.hosts", "topic create stray"),
        ("admin.hosts", "topic produce stray --allow-auto-topic-creation"),
        ("admin.hosts", "topic consume stray -g readers"),
        ("admin.hosts", "registry schema create stray --schema schema.avsc"),
        ("registry.hosts", "topic create stray"),
        ("registry.hosts", "security user create stray"),
    ],
)
def test_an_inherited_address_of_another_cluster_is_refused(key, line, rpk, local, other):
    result = rpk(*line.split(), *only(other, key), stdin="record\n")
    assert result.status == 2, result.stderr
    assert "(profile local) belongs to a different cluster than" in result.stderr
    assert f"{addresses(other)[key]} (-X)" in result.stderr
    assert "stray" not in [
        *users(local),
        *get(f"{local.registry_url}/subjects"),
        *rpk("topic", "list").stdout.split(),
    ]


@pytest.mark.integration
def test_redpanda_yaml_is_inherited_from_like_a_profile(invoke, local, other):
    argv = ("security", "role", "list", "--config", local.config_path)
    assert invoke(*argv).status == 0
    assert "belongs to a different cluster" in invoke(*argv, *only(other, "brokers")).stderr


@pytest.mark.integration
@pytest.mark.parametrize("key", ["brokers", "admin.hosts"])
def test_an_unreachable_cluster_is_not_replaced_by_the_profiles(key, rpk, local):
    result = rpk("security", "user", "create", "lost", "-X", f"{key}=127.0.0.1:{free_port()}")
    assert result.status in (2, 3)
    assert "lost" not in users(local)


@pytest.mark.integration
def test_other_names_of_the_same_cluster_work(rpk, local):
    """The SASL listener reveals no cluster ID until a user exists, so it is matched by the port that the
    Admin API reports.
    """
    assert rpk("security", "role", "list", "--brokers", f"{local.address}:{local.sasl_port}").status == 0
    assert rpk("security", "user", "create", "first", "--brokers", f"localhost:{local.sasl_port}").status == 0
    assert "first" in users(local)


@pytest.mark.integration
def test_override_with_a_profile_address_skips_the_cluster_id_check(rpk, local):
    result = rpk("security", "role", "list", "-v", *only(local, "brokers"))
    assert (result.status, "/v1/security/roles" in result.stderr, "uuid" in result.stderr) == (0, True, False)


@pytest.mark.integration
def test_default_addresses_are_used_only_for_the_same_cluster(invoke, local, other, monkeypatch):
    """The default ports are moved to those of `local`, which stands for a cluster on localhost."""
    for name, key in (("KAFKA", "brokers"), ("ADMIN", "admin.hosts"), ("REGISTRY", "registry.hosts")):
        monkeypatch.setattr(settings, f"{name}_PORT", int(addresses(local)[key].rpartition(":")[2]))
    for line, key in (
        ("security role list", "brokers"),
        ("registry subject list", "brokers"),
        ("topic list", "admin.hosts"),
    ):
        assert invoke(*line.split(), *only(local, key)).status == 0
        refused = invoke(*line.split(), *only(other, key))
        assert "(default) belongs to a different cluster" in refused.stderr


@pytest.mark.integration
def test_addresses_from_one_source_are_not_compared(local, other):
    values = {
        "brokers": settings.Value(local.bootstrap, "-X"),
        "admin.hosts": settings.Value(other.admin_url, "flag"),
    }
    for api in (address_sources.KAFKA, address_sources.ADMIN):
        assert address_sources.overriding(settings.Settings(values), api) == []


def test_endpoints_differ_by_path_but_not_by_loopback_name():
    def endpoints_of(text):
        values = {"admin.hosts": settings.Value(text, "-X")}
        return address_sources.endpoints(settings.Settings(values), address_sources.ADMIN)

    assert endpoints_of("https://gateway.invalid/a") != endpoints_of("https://gateway.invalid/b")
    assert endpoints_of("localhost") == endpoints_of("http://127.0.0.1:9644") == endpoints_of("[::1]:9644")
