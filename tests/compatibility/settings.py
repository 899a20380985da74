"""Collects the names of settings and the Kafka API versions from a broker that is configured with every node
setting.
"""

import re
import socket
import struct
from pathlib import Path

import requests
import yaml

from tests.compatibility.facts import Facts
from tests.compatibility.program import Program
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX

NODE_SETTINGS = Path(__file__).with_name("node_settings.yaml")
UNKNOWN_KEY = "redpanda.no_such_setting"
"""A deliberately unknown key, which proves that the broker still logs unknown keys."""


def observe(program: Program) -> Facts:
    facts = Facts()
    facts.add("-X", *(line.partition("=")[0] for line in program.run("-X", "list").stdout.splitlines()))
    broker = BrokerProcess(
        program.home / "broker", environment={"PYTHONPATH": str(program.checkout)}, registry={}, proxy={}
    )
    document = _merged(
        yaml.safe_load(broker.config_path.read_text()), yaml.safe_load(NODE_SETTINGS.read_text())
    )
    _advertise(document)
    broker.config_path.write_text(yaml.safe_dump(document))
    with broker:
        unknown = {re.sub(r"\[\d+\]", "[]", key) for key in re.findall(r"unknown key (\S+)", broker.log())}
        assert UNKNOWN_KEY in unknown, broker.log()
        facts.add("redpanda.yaml", *(key for key in _keys(document) if not key.startswith(tuple(unknown))))
        _cluster_properties(facts, broker)
        _configs(facts, program, broker)
        for key, lowest, highest in _api_versions(broker):
            facts.add(f"Kafka API {key:02}", *(f"version {each:02}" for each in range(lowest, highest + 1)))
    return facts


def _merged(base, overrides):
    if isinstance(base, list):
        return [_merged(base[0], overrides[0])]
    if isinstance(base, dict):
        return base | {key: _merged(base.get(key), value) for key, value in overrides.items()}
    return overrides


def _advertise(document):
    """Add the settings whose values are the broker's own ports."""
    node, proxy = document["redpanda"], document["pandaproxy"]
    node["advertised_kafka_api"] = [{key: node["kafka_api"][0][key] for key in ("name", "address", "port")}]
    node["advertised_rpc_api"] = dict(node["rpc_server"])
    node["seed_servers"] = [{"host": dict(node["rpc_server"])}]
    proxy["advertised_pandaproxy_api"] = [dict(proxy["pandaproxy_api"][0])]


def _keys(value, path=""):
    if isinstance(value, dict) and value:
        for key, item in value.items():
            yield from _keys(item, f"{path}.{key}" if path else key)
    elif isinstance(value, list) and value:
        yield from _keys(value[0], f"{path}[]")
    else:
        yield path


def _cluster_properties(facts, broker):
    schema = requests.get(f"{broker.admin_url}/v1/cluster_config/schema", timeout=WAIT_SECONDS_MAX).json()
    for name, definition in schema["properties"].items():
        choices = definition.get("enum_values") or definition.get("items", {}).get("enum_values") or ()
        statements = [definition["type"], *(f"may be {choice}" for choice in choices)]
        if definition["nullable"]:
            statements.append("may be null")
        for each in (name, *definition.get("aliases", ())):
            facts.add(f"cluster property {each}", *statements)


def _configs(facts, program, broker):
    """Add the settable config names, from shell completion, and those that DescribeConfigs returns."""
    broker_flags = ("-X", f"brokers={broker.bootstrap}")
    for kind in ("topic", "group"):
        offered = program.run(
            "__complete", "--", kind, "alter-config", *broker_flags, "a", "--set", ""
        ).stdout
        facts.add(f"{kind} configs that can be set", *re.findall(r"(?m)^([\w.]+)=", offered))
    program.json("topic", "create", "a", *broker_flags)
    (described,) = program.json("topic", "describe", "a", "-c", *broker_flags)
    facts.add("topic configs that are described", *(each["key"] for each in described["configs"]))


def _api_versions(broker):
    """Return (API key, lowest version, highest version) tuples from an ApiVersions v0 request."""
    with socket.create_connection((broker.address, broker.kafka_port), WAIT_SECONDS_MAX) as connection:
        connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, 0))
        with connection.makefile("rb") as response:
            _size, _correlation_id, error, count = struct.unpack(">iihi", response.read(14))
            assert error == 0
            return list(struct.iter_unpack(">hhh", response.read(6 * count)))
