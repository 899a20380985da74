"""The choice of addresses, and the checks that need no network. tests/servers has NAT and firewalls."""

import pytest

from rpk.client.members import reachable_hosts
from rpk.deploy import addresses, firewall_rules, preflight
from rpk.deploy.options import Options
from rpk.deploy.plan import make_plan
from rpk.deploy.servers import Listener
from rpk.out.errors import OperationFailed
from rpk.redpanda.config_bootstrap import bind_address
from rpk.system.remote import Remote
from tests.rpk.deploy.hosts import RELEASE, config, member, server

PUBLIC = "203.0.113.1"


def host(make, given, own="10.0.0.1", *, is_explicit=False, **more):
    remote = Remote("host1", given, (), is_explicit=is_explicit)
    return make(1, remote=remote, ip_addresses=["127.0.0.1", own], main_ip_address=own, **more)


def configured(private, public):
    listeners = {
        "rpc_server": {"address": private, "port": 33145},
        "kafka_api": [
            {"address": private, "port": 9092},
            {"name": "local", "address": "127.0.0.1", "port": 9093},
        ],
        "advertised_kafka_api": [{"address": public, "port": 9092}],
    }
    return config(9, **listeners) | {
        "schema_registry": {"schema_registry_api": [{"address": private, "port": 8081}]}
    }


def resolved(observed, **options):
    (result,) = make_plan([observed], RELEASE, Options(**options)).hosts
    return result.address, result.client_address


def test_a_host_behind_nat_gets_two_addresses():
    assert resolved(host(server, "10.0.0.1")) == ("10.0.0.1", "10.0.0.1")
    assert resolved(host(server, PUBLIC)) == ("10.0.0.1", PUBLIC)
    assert resolved(host(server, PUBLIC), public_addresses={"host1": "a.test"}) == ("10.0.0.1", "a.test")
    with pytest.raises(OperationFailed, match="is not an address of host1"):
        resolved(host(server, PUBLIC, is_explicit=True))


def test_a_name_with_the_public_address_is_only_for_clients():
    assert resolved(host(server, "a.test", resolved=[PUBLIC])) == ("10.0.0.1", "a.test")
    for own in ("10.0.0.1", "127.0.1.1"):
        assert resolved(host(server, "a.test", resolved=[own])) == ("a.test", "a.test")


def test_a_public_address_that_the_hosts_cannot_reach_is_a_warning(monkeypatch):
    def drop_public(_, endpoints):
        return {each: False for each in endpoints if each[0] == PUBLIC}

    monkeypatch.setattr(preflight, "_connect", lambda _: {})
    monkeypatch.setattr(preflight, "_connect_from", drop_public)
    plan = make_plan([host(server, PUBLIC)], RELEASE, Options())
    (warning,) = preflight.check(plan, RELEASE, Options())
    assert warning.startswith(f"host1 cannot reach {PUBLIC}:9092, so rpk doctor, the agent")


def test_a_host_with_several_shards_must_reach_itself(monkeypatch):
    monkeypatch.setattr(preflight, "_connect", lambda _: {})
    monkeypatch.setattr(preflight, "_connect_from", lambda _, endpoints: dict.fromkeys(endpoints, False))
    plan = make_plan([host(server, "a.test", is_explicit=True, resolved=[PUBLIC])], RELEASE, Options())
    assert preflight.check(plan, RELEASE, Options(shards=1)) == []
    with pytest.raises(OperationFailed, match="cannot reach itself") as failure:
        preflight.check(plan, RELEASE, Options(shards=2))
    assert "--hosts host1=10.0.0.1 --public-addresses host1=a.test" in failure.value.hint


@pytest.mark.parametrize(
    ("state", "problem"),
    [
        ({"missing_tools": ["ss", "tar"]}, "host2 lacks ss, tar"),
        ({"peers": {"a.test": "127.0.1.1"}}, "host2 resolves a.test to 127.0.1.1"),
        ({"peers": {"a.test": "10.0.0.2"}, "ip_addresses": ["10.0.0.2"]}, "which is not host1"),
        ({"glibc": (2, 17)}, "host2 has glibc 2.17"),
        ({"data_free_kib": 2**20}, "host2 has only 1024 MiB free"),
        ({"foreign_unit": "/lib/systemd/system/redpanda.service"}, "which rpk did not create"),
    ],
)
def test_preflight_rejects_an_unusable_host(state, problem):
    hosts = [host(server, "a.test"), server(2, **state)]
    with pytest.raises(OperationFailed, match=problem):
        preflight.check(make_plan(hosts, RELEASE, Options()), RELEASE, Options())


@pytest.mark.parametrize(
    ("firewall", "rule"),
    [
        ("ufw", "ufw allow proto tcp from 10.0.0.2 to any port 9644,33145:33195"),
        ("firewalld", "address=10.0.0.2 port port=33145-33195 protocol=tcp accept' && firewall-cmd --reload"),
        ("iptables", "-s 10.0.0.2 -m multiport --dports 9644,33145:33195 -j ACCEPT"),
        ("nftables inet filter input", "inet filter input ip saddr 10.0.0.2 tcp dport { 9644,33145-33195 }"),
        ("", "security group"),
    ],
)
def test_rules_are_for_the_firewall_of_the_host(firewall, rule):
    assert rule in firewall_rules.advice(firewall, ["10.0.0.2"], "9644,33145-33195")


def test_an_unfinished_host_takes_corrected_addresses_and_seeds():
    wrong = host(server, "10.0.0.1", config=configured(PUBLIC, PUBLIC), is_unfinished=True)
    assert resolved(wrong) == ("10.0.0.1", "10.0.0.1")


def test_a_resumed_run_keeps_the_address_that_the_user_put_in_the_file():
    state = {"is_unfinished": True, "preset_addresses": ("", "a.test")}
    resumed = host(server, "10.0.0.1", config=configured("10.0.0.1", "a.test"), **state)
    assert resolved(resumed) == ("10.0.0.1", "a.test")


def test_a_member_moves_only_on_request_and_keeps_its_other_listeners():
    moved = host(member, "10.0.0.7", "10.0.0.7", config=configured("10.0.0.1", PUBLIC))
    with pytest.raises(OperationFailed, match="no longer has its address"):
        resolved(moved)
    (moving,) = make_plan([moved], RELEASE, Options(moving=["host1"])).moving
    expected = configured("10.0.0.7", PUBLIC)
    assert addresses.listener_changes(moving) == {
        "redpanda.rpc_server": expected["redpanda"]["rpc_server"],
        "redpanda.kafka_api": expected["redpanda"]["kafka_api"],
        "schema_registry.schema_registry_api": expected["schema_registry"]["schema_registry_api"],
    }


def test_a_name_is_bound_in_the_family_that_it_resolves_to():
    assert bind_address("a.test", ["127.0.1.1", "fd00::1"]) == "::"
    assert bind_address("a.test", ["10.0.0.1", "fd00::1"]) == bind_address("a.test") == "0.0.0.0"


def test_clocks_and_the_ports_of_every_shard_are_checked():
    listeners = [Listener("*", 9102, "exporter"), Listener("127.0.0.1", 8081, "other")]
    plan = make_plan([server(cores=2, listeners=listeners, clock_offset_s=-3600)], RELEASE, Options())
    with pytest.raises(OperationFailed) as failure:
        preflight.check(plan, RELEASE, Options())
    assert failure.value.message == (
        "the clock of host1 is 3600 s behind this machine's; port 9102 of host1 is in use by exporter"
    )


def test_brokers_are_discovered_on_the_network_of_the_configured_addresses():
    brokers = [
        {"node_id": n, "internal_rpc_address": f"10.0.0.{n}", "public_address": f"b{n}"} for n in (1, 2)
    ]
    assert reachable_hosts(brokers, ["b1:9644"])[2] == "b2"
    assert reachable_hosts(brokers, ["10.0.0.1:9644"])[2] == "10.0.0.2"
