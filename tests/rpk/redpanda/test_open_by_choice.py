"""A broker serves other hosts without a login only if its user chose that."""

import json
import os
from dataclasses import replace

import pytest
import yaml

from engine.base.startup import StartFailed
from engine.config import open_start
from engine.controller.members.membership import Membership, MembershipFile
from engine.node.arguments import Arguments
from engine.node.node_file import load_node_file
from engine.node.validation import validate_shard
from engine.storage.disk import HostDisk
from rpk.redpanda import default_addresses
from tests.support.ports import free_ports

DEVELOPMENT = ("--mode", "dev-container")


@pytest.fixture
def config(home):
    return home / "redpanda.yaml"


@pytest.fixture
def rpk(invoke, home, config, monkeypatch):
    """A function that runs `rpk redpanda` on a plain host whose redpanda section has the given keys."""
    monkeypatch.setattr(default_addresses, "CONTAINER_MARKER_FILES", ())
    monkeypatch.setattr(default_addresses, "VARIABLES", ("container",))
    monkeypatch.delenv("container", raising=False)
    for key, port in zip((default_addresses.REGISTRY, default_addresses.PROXY), free_ports(2), strict=True):
        monkeypatch.setitem(default_addresses.PORTS, key, port)

    def run(*words, **node):
        config.write_text(yaml.safe_dump({"redpanda": {"data_directory": str(home / "data"), **node}}))
        return invoke("redpanda", *words, "--config", config)

    return run


@pytest.mark.parametrize("address", ["10.0.0.1", "broker-1.invalid", "fd00::1"])
@pytest.mark.parametrize(
    "node",
    [
        {},
        {"developer_mode": True},
        {"kafka_api": [{"address": "127.0.0.1", "port": 9092}]},
        {"enable_sasl": True, "admin_api_require_auth": False},
        {"admin_api_require_auth": True},
    ],
)
def test_bootstrap_refuses_to_open_a_host(rpk, config, address, node):
    done = rpk("config", "bootstrap", "--self", address, **node)
    assert done.status == 2
    for way in ("rpk cluster bootstrap", "enable_sasl", "RPK_JOIN_TOKEN", "--open"):
        assert way in done.stderr
    assert ("admin_api_require_auth is false" in done.stderr) == ("enable_sasl" in node)
    assert address not in config.read_text()


def test_bootstrap_accepts_each_stated_choice(rpk, home, monkeypatch):
    words = ("config", "bootstrap", "--self", "10.0.0.1", "--yes")
    assert rpk(*words, "--open").status == 0
    assert rpk(*words, kafka_api=[{"address": "10.0.0.9", "port": 9092}]).status == 0
    for name, value, node in (
        ("RPK_COMPAT", "rpk", {}),
        ("RPK_JOIN_TOKEN", "token", {}),
        ("container", "docker", {"developer_mode": True}),
    ):
        with monkeypatch.context() as patch:
            patch.setenv(name, value)
            assert rpk(*words, **node).status == 0, name


def test_a_host_that_was_set_up_to_join_creates_no_cluster(rpk, config, home, monkeypatch):
    monkeypatch.setenv("RPK_JOIN_TOKEN", "token")
    assert rpk("config", "bootstrap", "--self", "10.0.0.1").status == 0
    arguments = Arguments(config_file=str(config))
    node = load_node_file(arguments)
    validate_shard(node, arguments, HostDisk())
    monkeypatch.delenv("RPK_JOIN_TOKEN")
    with pytest.raises(StartFailed, match="--join-token-file"):
        validate_shard(node, arguments, HostDisk())
    validate_shard(node, replace(arguments, join_token_file="token"), HostDisk())
    (home / "data").mkdir(exist_ok=True)
    MembershipFile(HostDisk(), home / "data").save(Membership(node_id=3))
    validate_shard(node, arguments, HostDisk())


def test_bootstrap_decides_by_the_properties_that_will_apply(rpk, home):
    words = ("config", "bootstrap", "--self", "10.0.0.1")
    (home / ".bootstrap.yaml").write_text("enable_sasl: true\n")
    assert rpk(*words).status == 0
    (home / "data").mkdir()
    (home / "data/config_cache.yaml").write_text('{"_version": 2}')
    assert rpk(*words).status == 2, "the cluster has started, so the bootstrap file no longer applies"
    (home / "data/config_cache.yaml").write_text('{"_version": 3, "enable_sasl": true}')
    assert rpk(*words).status == 0


def test_bootstrap_keeps_the_login_of_a_listener(rpk, config):
    listener = {"address": "127.0.0.1", "port": 9092, "authentication_method": "sasl"}
    assert rpk("config", "bootstrap", "--self", "10.0.0.1", "--yes", kafka_api=[listener]).status == 0
    assert yaml.safe_load(config.read_text())["redpanda"]["kafka_api"] == [listener | {"address": "10.0.0.1"}]


@pytest.mark.parametrize("address", ["127.0.0.2", "localhost"])
def test_bootstrap_on_loopback_needs_no_choice(rpk, config, address):
    assert rpk("config", "bootstrap", "--self", address).status == 0
    assert "0.0.0.0" not in config.read_text()


def test_development_mode_on_a_host_listens_on_loopback(rpk):
    done = rpk("start", *DEVELOPMENT, "--dry-run", "--format", "json")
    saved = {each["key"]: each["new"] for each in json.loads(done.stdout)["changes"]}
    assert saved[default_addresses.PROXY][0]["address"] == "127.0.0.1"
    assert "0.0.0.0" not in done.stdout


@pytest.mark.parametrize(
    ("variables", "words", "node", "reason"),
    [
        ({}, DEVELOPMENT, {}, None),
        ({"container": "docker"}, (), {}, None),
        ({"container": "docker"}, DEVELOPMENT, {}, open_start.DEVELOPMENT_CONTAINER),
        ({"container": "docker"}, (), {"developer_mode": True}, open_start.DEVELOPMENT_CONTAINER),
        ({"RPK_COMPAT": "rpk"}, (), {}, open_start.COMPATIBLE),
    ],
)
def test_the_starts_that_keep_the_admin_api_open(rpk, monkeypatch, variables, words, node, reason):
    started = []
    monkeypatch.setattr(os, "execve", lambda _, __, environment: started.append(environment))
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert rpk("start", "--no-check", *words, **node).status == 0
    assert started[0].get(open_start.VARIABLE) == reason


def test_production_mode_is_stated_in_the_file(rpk, config):
    assert rpk("mode", "production").status == 0
    assert yaml.safe_load(config.read_text())["redpanda"]["developer_mode"] is False


@pytest.mark.parametrize(
    ("key", "entry", "suggestion"),
    [
        ("kafka_api", {"address": "127.0.0.1", "authentication_methods": "sasl"}, "authentication_method"),
        ("admin", {"adress": "127.0.0.1"}, "address"),
        ("rpc_server", {"address": "127.0.0.1", "prot": 1}, "port"),
        ("kafka_api_tls", {"enable": True}, "enabled"),
        ("rpc_server_tls", {"require_client_authn": True}, "require_client_auth"),
    ],
)
def test_an_unknown_key_in_a_listener_or_tls_entry_is_refused(rpk, key, entry, suggestion):
    for done in (
        rpk("start", "--dry-run", **{key: entry}),
        rpk("config", "set", f"redpanda.{key}", json.dumps(entry)),
    ):
        assert done.status == 2
        assert f"did you mean {suggestion}?" in done.stderr


def test_tls_keys_of_redpanda_are_accepted(rpk):
    entry = {"enabled": False, "min_tls_version": "v1.3", "enable_renegotiation": False, "p12_file": None}
    done = rpk("config", "set", "redpanda.kafka_api_tls", json.dumps([entry]))
    assert done.status == 0
    assert "enable_renegotiation is accepted without effect" in done.stderr
