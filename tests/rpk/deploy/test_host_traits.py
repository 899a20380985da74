"""Plans and checks for hosts with two interfaces, a firewall or a closed directory, and for an HTTP proxy."""

import socket
import threading
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace

import pytest

from engine.config.node_config import node_config
from rpk.config.endpoints import Endpoint
from rpk.config.settings import Settings
from rpk.deploy import (
    addresses,
    cluster_setup,
    host_config,
    local_firewall,
    preflight,
    proxy_route,
    report,
    servers,
)
from rpk.deploy.options import Options
from rpk.deploy.plan import make_plan
from rpk.out.errors import AuthError, ConfigError, OperationFailed
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PROXY, REGISTRY, RPC
from rpk.security.rollout.access import with_values
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import RELEASE, member, server
from tests.support.ports import free_port

PRIVATE, PUBLIC, OTHER = "10.0.0.1", "203.0.113.1", "203.0.113.2"
CLIENT_APIS = (KAFKA, ADMIN, REGISTRY, PROXY)


def deployed(host, public, **options):
    chosen = Options(public_addresses={"host1": public}, **options)
    plan = make_plan([host], RELEASE, chosen)
    return host_config.planned(plan.hosts[0], plan.seeds, chosen)


def bound(host, key):
    return [each["address"] for each in host_config.listeners(host, key)]


@pytest.mark.parametrize(
    ("public", "own", "expected"),
    [
        (PUBLIC, [PUBLIC], [PRIVATE, PUBLIC]),
        ("a.test", [PUBLIC], [PRIVATE, PUBLIC]),
        (PUBLIC, [OTHER], [PRIVATE]),
        ("inside.test", [PUBLIC], [PRIVATE]),
    ],
)
def test_client_apis_also_listen_on_a_public_address_that_the_host_has(public, own, expected):
    lookups = {"a.test": [PUBLIC], "inside.test": [PRIVATE, PUBLIC]}
    host = deployed(server(ip_addresses=[PRIVATE, *own], lookups=lookups), public, shards=1)
    assert [bound(host, key) for key in CLIENT_APIS] == [expected] * 4
    assert bound(host, RPC) == [PRIVATE]
    config = node_config(host.config, file="file")
    assert {each.address.host for each in config.advertised_kafka_api} == {public}
    assert config.kafka_api[-1].name == ""
    assert host_config.changes(host, [PRIVATE], Options()) == {}


@pytest.mark.parametrize(("public", "expected"), [(OTHER, [PRIVATE, OTHER]), ("203.0.113.9", [PRIVATE])])
def test_the_public_listeners_follow_a_new_address(public, expected):
    own = [PRIVATE, PUBLIC, OTHER]
    running = member(1, ip_addresses=own, config=deployed(server(ip_addresses=own), PUBLIC, shards=1).config)
    moved = deployed(running, public, moving=["host1"])
    assert [bound(moved, key) for key in CLIENT_APIS] == [expected] * 4
    assert bound(moved, host_config.ADVERTISED_KAFKA) == [public] * len(expected)


@pytest.mark.parametrize(
    ("kafka", "rpc", "expected"),
    [
        ("127.0.0.1", "127.0.0.1", [PRIVATE, PUBLIC]),
        (PRIVATE, "0.0.0.0", ["0.0.0.0"]),
    ],
)
def test_an_api_that_the_file_omits_stays_on_the_private_address(kafka, rpc, expected):
    listeners = {
        "kafka_api": [{"address": kafka, "port": 9092}],
        "rpc_server": {"address": rpc, "port": 33145},
    }
    config = {"redpanda": listeners, "pandaproxy": {}, "schema_registry": {}}
    host = deployed(server(ip_addresses=[PRIVATE, PUBLIC], config=config), PUBLIC, shards=1)
    assert bound(host, KAFKA) == [PRIVATE, PUBLIC]
    assert [bound(host, key) for key in (ADMIN, REGISTRY, PROXY)] == [expected] * 3


@pytest.mark.parametrize(
    ("held", "public"), [([9092, 9644], []), ([9092], []), ([8081], [KAFKA, ADMIN, PROXY])]
)
def test_a_forwarder_keeps_its_ports_and_decides_what_is_public_if_it_serves_kafka(held, public):
    listeners = [servers.Listener(PUBLIC, port, "haproxy") for port in held]
    host = deployed(server(ip_addresses=[PRIVATE, PUBLIC], listeners=listeners), PUBLIC, shards=1)
    assert [key for key in CLIENT_APIS if PUBLIC in bound(host, key)] == public
    assert all(PRIVATE in bound(host, key) for key in CLIENT_APIS)


def test_a_running_host_keeps_its_listeners():
    behind_nat = deployed(server(ip_addresses=[PRIVATE]), PUBLIC, shards=1)
    (running,) = make_plan(
        [member(1, ip_addresses=[PRIVATE, PUBLIC], config=behind_nat.config)], RELEASE, Options()
    ).hosts
    assert addresses.listener_changes(running) == {}


def check(monkeypatch, host, options, refused=()):
    monkeypatch.setattr(
        preflight, "_connect", lambda endpoints: {each: False for each in endpoints if each[1] in refused}
    )
    monkeypatch.setattr(preflight, "_connect_from", lambda *_: {})
    return preflight.check(make_plan([host], RELEASE, options), RELEASE, options)


def test_the_checks_cover_the_planned_listeners(monkeypatch):
    options = Options(public_addresses={"host1": PUBLIC}, shards=2)
    host = server(ip_addresses=[PRIVATE, PUBLIC], listeners=[servers.Listener(PUBLIC, 9102, "nginx")])
    with pytest.raises(OperationFailed, match="port 9102 of host1 is in use by nginx"):
        check(monkeypatch, host, options)
    named = {"redpanda": {"kafka_api": [{"name": "inside", "address": PRIVATE, "port": 9092}]}}
    with pytest.raises(OperationFailed, match=f"host1 has no listener at {PUBLIC} on TCP port 9092"):
        check(monkeypatch, replace(host, config=named), options, refused=[9092])


NFT = (
    "table inet filter {\n\tchain input {\n\t\ttype filter hook input priority filter; policy %s;\n%s\t}\n}\n"
)


@pytest.mark.parametrize(
    ("rules", "closed"),
    [
        ("", set()),
        (NFT % ("accept", ""), set()),
        (
            NFT % ("accept", "")
            + "table ip d {\n\tchain f {\n\t\ttype filter hook forward priority 0; policy drop;\n\t}\n}\n",
            set(),
        ),
        (NFT % ("drop", "\t\ttcp dport 22 accept\n\t\tudp dport 9092 accept\n"), {9092, 9644}),
        (NFT % ("drop", "\t\ttcp dport { 22, 9092-9292 } accept\n"), {9644}),
        (NFT % ("accept", "\t\tjump zones\n\t\treject with icmpx admin-prohibited\n"), {9092, 9644}),
        (NFT % ("accept", "\t\ttcp dport 9644 drop\n"), {9644}),
        ("-P INPUT DROP\n-A ufw-user-input -p tcp -m multiport --dports 22,9600:9700 -j ACCEPT\n", {9092}),
        ("-P INPUT ACCEPT\n-P FORWARD DROP\n-A INPUT -p tcp -m tcp --dport 23 -j DROP\n", set()),
    ],
)
def test_ports_that_a_firewall_closes(rules, closed):
    assert local_firewall.closed_ports(rules, [9092, 9644]) == closed


def test_a_firewall_of_this_host_causes_a_warning_with_the_rule(monkeypatch):
    monkeypatch.setattr(
        Local, "run", lambda *_, **__: "-P INPUT DROP\n-A INPUT -p tcp --dport 8081:8082 -j ACCEPT\n"
    )
    (warning,) = check(monkeypatch, server(remote=Local(PRIVATE), firewall="ufw"), Options())
    assert "ufw allow proto tcp from CLIENT_NETWORK to any port 9092,9644" in warning


@pytest.mark.integration
@pytest.mark.parametrize("path", ["closed/data", "closed/new/data", "link/data", "closed/out/data"])
def test_a_directory_that_the_service_cannot_enter_is_named(home, monkeypatch, path):
    (home / "id").write_text("#!/bin/sh\necho 0\n")
    (home / "id").chmod(0o755)
    monkeypatch.setenv("PATH", str(home), prepend=":")
    monkeypatch.setattr(servers, "SERVICE_USER", "no-such-user")
    (home / "closed").mkdir(mode=0o750)
    (home / "closed/out").symlink_to(home)
    (home / "link").symlink_to("closed")
    host = servers.inspect_data(server(remote=Local(PRIVATE)), str(home / path))
    with pytest.raises(OperationFailed, match="may not enter") as raised:
        check(monkeypatch, host, Options())
    assert f"chmod o+x {home}/{path.partition('/')[0]} " in raised.value.hint


@contextmanager
def proxy_that_responds(response):
    def serve():
        with suppress(OSError), listener.accept()[0] as connection:
            connection.recv(65536)
            connection.sendall(response)
            if response.startswith(b"HTTP/1.0 200"):  # a tunnel, which leads to the probe's responder
                connection.recv(65536)
                connection.sendall(b"HTTP/1.0 204 No Content\r\n\r\n")
            connection.recv(65536)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1]
        thread.join()


@pytest.mark.parametrize(
    ("https", "status", "is_open"),
    [(True, 200, True), (True, 403, False), (False, 204, True), (False, 503, False)],
)
def test_the_route_through_a_proxy_is_probed(monkeypatch, https, status, is_open):
    monkeypatch.setattr(proxy_route, "TIMEOUT_S", 60)
    with proxy_that_responds(b"HTTP/1.0 %d Status\r\nContent-Length: 0\r\n\r\n" % status) as port:
        monkeypatch.setenv("all_proxy", f"http://127.0.0.1:{port}")
        obstacle = proxy_route.obstacle(Endpoint(f"{PRIVATE}:9644", https=https))
    assert (obstacle == "") if is_open else (str(status) in obstacle)


def test_an_unreachable_proxy_stops_the_checks(monkeypatch):
    monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{free_port()}")
    monkeypatch.setattr(preflight, "enter_all", lambda _: nullcontext())
    with pytest.raises(
        OperationFailed, match=r"Admin API of host1 cannot be reached: the proxy http://127"
    ) as raised:
        check(monkeypatch, server(can_hold_ports=True), Options())
    assert f"add {PRIVATE} to NO_PROXY" in raised.value.hint
    monkeypatch.setenv("no_proxy", PRIVATE)
    assert check(monkeypatch, server(can_hold_ports=True), Options()) == []


def test_a_missing_or_refused_login_is_not_blamed_on_tls():
    def plaintext():
        return ConfigError("a requires TLS, but TLS is disabled", name="PLAINTEXT_TO_TLS")

    refused = AuthError("the password was refused")
    assert cluster_setup._best_explanation([refused, plaintext()]) is refused
    assert "no credentials" in cluster_setup._best_explanation([plaintext()]).message


def test_java_gets_its_own_names_for_the_ca_and_the_login():
    values = {"tls.enabled": "true", "tls.ca": "/ca.pem", "user": "admin", "pass": "secret"}
    java = report._java_properties(with_values(Settings({}), values))
    assert (java["ssl.truststore.type"], java["ssl.truststore.location"]) == ("PEM", "/ca.pem")
    assert "ScramLoginModule" in java["sasl.jaas.config"]
    assert "ssl.ca.location" not in java
    assert "secret" not in str(java)
