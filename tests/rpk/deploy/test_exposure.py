"""What a deployment opens on a public interface or leaves off, and what it says about that."""

from types import SimpleNamespace

import pytest

from engine.config.node_config import node_config
from rpk.deploy import host_config, report
from rpk.deploy.options import Options
from rpk.deploy.plan import make_plan
from rpk.deploy.public_listeners import ADVERTISED
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PORTS, PROXY, REGISTRY
from tests.rpk.deploy.hosts import RELEASE, member, server
from tests.rpk.deploy.test_host_traits import CLIENT_APIS, OTHER, PRIVATE, PUBLIC, bound, check, deployed

OWN = [PRIVATE, PUBLIC, OTHER]


def with_listeners(keys, address=PRIVATE, **fields):
    host = server(ip_addresses=OWN, config={"schema_registry": {}, "pandaproxy": {}})
    return host_config.with_changes(
        host, {key: [{"address": address, "port": PORTS[key], **fields}] for key in keys}
    )


def said(host, public=PUBLIC, **options):
    """Return the warnings and the steps of the plan that mention public or private ports."""
    chosen = Options(public_addresses={"host1": public}, **options)
    plan = make_plan([host], RELEASE, chosen)
    steps = report._steps(plan.hosts[0], plan, RELEASE, chosen)
    return [[each for each in texts if "TCP port" in each] for texts in (plan.warnings, steps)]


def test_the_plan_and_a_warning_name_the_public_ports_of_every_shard():
    for (text,) in said(server(ip_addresses=OWN), shards=2):
        assert (
            "9092,9102 (Kafka API), 9644,9654 (Admin API), 8081 (Schema Registry), 8082 (HTTP Proxy) "
            f"public at {PUBLIC}; to keep an API private, give it only a named listener on {PRIVATE}"
        ) in text


@pytest.mark.parametrize("address", [PUBLIC, "0.0.0.0"])
def test_defaults_that_follow_a_public_kafka_listener_are_named(address):
    for (text,) in said(with_listeners([KAFKA], address), shards=1):
        assert "TCP port 9644 (Admin API), 8081 (Schema Registry), 8082 (HTTP Proxy) public" in text


def test_a_host_without_a_public_interface_gets_no_warning():
    assert said(server(ip_addresses=[PRIVATE])) == said(server(ip_addresses=OWN), PRIVATE) == [[], []]


@pytest.mark.parametrize("key", CLIENT_APIS)
def test_a_named_listener_keeps_an_api_private_as_advised(key):
    host = with_listeners([key], name="inside")
    after = deployed(host, PUBLIC, shards=1)
    assert [each for each in CLIENT_APIS if PUBLIC not in bound(after, each)] == [key]
    assert str(PORTS[key]) not in said(host, shards=1)[0][0]
    node_config(after.config, file="file")


@pytest.mark.parametrize("key", CLIENT_APIS)
def test_the_advice_also_works_after_the_deployment(key):
    host = deployed(server(ip_addresses=OWN), PUBLIC, shards=1)
    edited = host_config.with_changes(host, {key: host_config.listeners(host, key)[:1]})
    if advertised := ADVERTISED.get(key):
        assert advertised in said(server(ip_addresses=OWN))[0][0]
        named = [each for each in host.setting(advertised) if each.get("name")]
        edited = host_config.with_changes(edited, {advertised: named})
    node_config(edited.config, file="file")
    assert bound(deployed(member(1, ip_addresses=OWN, config=edited.config), PUBLIC), key) == [PRIVATE]


def test_the_registry_and_the_proxy_stay_on_the_address_that_the_file_gives_them(monkeypatch):
    host = with_listeners(CLIENT_APIS)
    after = deployed(host, PUBLIC, shards=1)
    assert [key for key in CLIENT_APIS if PUBLIC in bound(after, key)] == [KAFKA, ADMIN]
    for opened, kept in said(host, shards=1):
        assert "8081" not in opened
        assert "8081 (Schema Registry), 8082 (HTTP Proxy) on the private address" in kept
    options = Options(public_addresses={"host1": PUBLIC}, shards=1)
    assert check(monkeypatch, host, options, refused=[8081, 8082]) == []

    moved = deployed(member(1, ip_addresses=OWN, config=after.config), OTHER, moving=["host1"])
    assert [bound(moved, key) for key in CLIENT_APIS] == [[PRIVATE, OTHER]] * 2 + [[PRIVATE]] * 2


@pytest.mark.parametrize("key", [REGISTRY, PROXY])
def test_a_second_listener_makes_a_service_public_as_advised(key):
    host = with_listeners([key])
    public = {"name": "outside", "address": PUBLIC, "port": PORTS[key]}
    host = host_config.with_changes(host, {key: [*host.setting(key), public]})
    after = deployed(host, PUBLIC, shards=1)
    assert bound(after, key) == [PRIVATE, PUBLIC]
    assert not any(str(PORTS[key]) in text for text in said(host, shards=1)[0])
    node_config(after.config, file="file")


def test_a_repeated_bootstrap_keeps_public_listeners_without_a_warning():
    config = deployed(server(ip_addresses=OWN), PUBLIC, shards=1).config
    running = member(1, ip_addresses=OWN, config=config)
    assert deployed(running, PUBLIC).config == config
    assert said(running) == [[], []]
    for (text,) in said(running, OTHER, moving=["host1"]):
        assert f"8082 (HTTP Proxy) public at {OTHER}" in text


def test_the_result_names_the_services_that_are_off():
    config = {"redpanda": {"kafka_api": [{"address": PRIVATE, "port": 9092}]}, "pandaproxy": {}}
    plan = make_plan([server(config=config)], RELEASE, Options())
    (line,) = report._changes(SimpleNamespace(plan=plan, replaced=[], not_tuned=[]))
    assert line.startswith("The Schema Registry is off on host1: ")
    assert report._services_off(plan) == {"schema_registry": ["host1"], "pandaproxy": []}
    assert not any(report._services_off(make_plan([server()], RELEASE, Options())).values())
