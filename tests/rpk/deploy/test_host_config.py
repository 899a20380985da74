"""Bootstrap completes the redpanda.yaml that a new host already has, or rejects it."""

import pytest

from rpk.config.yaml_file import parse_mapping
from rpk.deploy import host_config, report
from rpk.deploy.host_ports import ports_of
from rpk.deploy.options import Options
from rpk.deploy.plan import make_plan
from rpk.out.errors import OperationFailed
from rpk.redpanda.default_addresses import PROXY, REGISTRY
from tests.rpk.deploy.hosts import RELEASE, member, server


def planned(*texts, **state):
    hosts = [
        server(n, config=parse_mapping(text, "file"), ip_addresses=[f"10.0.0.{n}"], **state)
        for n, text in enumerate(texts, 1)
    ]
    return make_plan(hosts, RELEASE, Options())


def changes(text, **state):
    plan = planned(text, **state)
    return host_config.changes(plan.hosts[0], plan.seeds, Options())


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        ("# nothing yet", ()),
        ("redpanda:\nrpk:\npandaproxy: {}", ()),
        ("redpanda: {kafka_api: [], rack: a}", ()),
        (
            "rpk: {tune_cpu: false, tune_network: true, smp: 3}",
            ("rpk.tune_cpu", "rpk.tune_network", "rpk.smp"),
        ),
        ("redpanda: {admin: {address: 0.0.0.0, port: 9644}}", ("redpanda.admin",)),
        ("redpanda: {rpc_server: {address: 127.0.0.1, port: 33145}}", ()),
    ],
)
def test_absent_keys_get_the_values_of_a_host_without_a_file(text, kept):
    fresh = host_config.changes(server(), ["10.0.0.1"], Options())
    assert changes(text) == {key: value for key, value in fresh.items() if key not in kept}


def test_the_plan_shows_the_added_keys():
    plan = planned("rpk: {tune_cpu: true}", cores=4)
    steps = report._steps(plan.hosts[0], plan, RELEASE, Options())
    assert {"set redpanda.rpc_server to 10.0.0.1:33145", "set rpk.smp to auto"} <= set(steps)
    assert report.host_row(plan.hosts[0], Options())["shards"] == "up to 4"


def test_a_host_with_data_or_a_start_flag_keeps_its_shard_count():
    assert host_config.chosen_shards(member(1, cores=4), Options(shards=4)) == 1
    assert changes("rpk:", has_data=True)["rpk.smp"] == 1
    assert changes("rpk:", has_data=True, is_unfinished=True)["rpk.smp"] == "auto"
    assert changes("rpk: {additional_start_flags: [--smp=2]}")["rpk.smp"] == 2


def test_development_mode_is_kept_with_a_warning():
    text = "redpanda: {developer_mode: true}"
    assert not [key for key in changes(text) if "tune_" in key or "developer" in key]
    assert "host1 stays in development mode" in planned(text).warnings[0]


def test_own_listeners_are_kept_and_advertised_by_name():
    values = changes(
        "redpanda: {kafka_api: [{name: a, address: 127.0.0.1, port: 9093}, {name: b, address: 0.0.0.0, port: 9092}]}"
    )
    assert "redpanda.kafka_api" not in values
    assert values["redpanda.advertised_kafka_api"] == [{"name": "b", "address": "10.0.0.1", "port": 9092}]


@pytest.mark.parametrize(
    ("sections", "ports"),
    [("", []), ("pandaproxy:", [8082]), ("schema_registry: {}\npandaproxy: {}", [8081, 8082])],
)
def test_own_kafka_listeners_leave_the_services_without_a_section_off(sections, ports):
    text = f"redpanda: {{kafka_api: [{{address: 10.0.0.1, port: 9092}}]}}\n{sections}"
    plan = planned(text)
    written = changes(text)
    assert [written[key][0]["port"] for key in (REGISTRY, PROXY) if key in written] == ports
    assert (host_config.ADVERTISED_PROXY in written) == (8082 in ports)
    assert ports_of(plan.hosts[0], Options()).http == ports
    steps = report._steps(plan.hosts[0], plan, RELEASE, Options())
    assert sum(step.startswith("leave the ") for step in steps) == 2 - len(ports)


def test_an_advertised_address_alone_is_kept():
    text = "redpanda: {advertised_kafka_api: [{address: a.test, port: 9092}]}"
    assert "redpanda.advertised_kafka_api" not in changes(text)
    assert planned(text).hosts[0].client_address == "a.test"


@pytest.mark.parametrize(
    ("section", "key"),
    [
        ("text", "redpanda"),
        ("{kafka_api: [{address: 0.0.0.0, port: many}]}", "redpanda.kafka_api"),
        ("{kafka_api: [{address: 127.0.0.1, port: 9092}]}", "redpanda.kafka_api"),
        ("{kafka_api: [{address: 0.0.0.0, port: 19092}]}", "redpanda.kafka_api"),
        ("{admin: [{address: 127.0.0.1, port: 9644}]}", "redpanda.admin"),
        ("{admin: [{address: 10.0.0.9, port: 9644}]}", "redpanda.admin"),
        ("{admin: [{address: 0.0.0.0, port: 19644}]}", "redpanda.admin"),
        ("{rpc_server: {address: 0.0.0.0, port: 4000}}", "redpanda.rpc_server"),
        ("{recovery_mode_enabled: true}", "redpanda.recovery_mode_enabled"),
        ("{node_id: 0}", "redpanda.node_id"),
    ],
)
def test_a_file_with_which_no_cluster_forms_is_rejected(section, key):
    with pytest.raises(OperationFailed, match=rf"with {key}\S* of its /etc/redpanda/redpanda.yaml"):
        planned(*[f"redpanda: {section}"] * 2)
