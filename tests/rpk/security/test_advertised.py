"""A profile file that is written on a broker's host has the addresses that other machines use."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest
import yaml

from rpk.config.run import Run
from rpk.security import advertised

BROKERS = [
    {"internal_rpc_address": "box1"},
    {"internal_rpc_address": "box1"},
    {"internal_rpc_address": "10.0.0.2", "public_address": "b.test"},
]


def portable(home, monkeypatch, bind, brokers, admin=(), **variables):
    node = {
        "kafka_api": [{"address": bind, "port": 9092}],
        "advertised_kafka_api": [{"address": brokers[0]["internal_rpc_address"], "port": 19092}],
        "admin": [{"address": address, "port": port} for address, port in admin or [(bind, 9644)]],
    }
    registry = {"schema_registry_api": [{"address": bind, "port": 8081}]}
    (home / "redpanda.yaml").write_text(yaml.safe_dump({"redpanda": node, "schema_registry": registry}))
    client = Mock(brokers=Mock(all=lambda: brokers, node_config=lambda: node))
    monkeypatch.setattr(advertised.admin, "connect", lambda _: nullcontext(client))
    run = Run(environment={"HOME": str(home), **variables})
    run.options.config = str(home / "redpanda.yaml")
    settings = advertised.portable_settings(run)
    return [settings.text(key) for key in ("brokers", "admin.hosts", "registry.hosts")]


@pytest.mark.parametrize("bind", ["0.0.0.0", "10.0.0.1"])
def test_every_host_is_listed_at_its_advertised_address(home, monkeypatch, bind):
    assert portable(home, monkeypatch, bind, BROKERS) == [
        f"box1:{port},b.test:{port}" for port in (19092, 9644, 8081)
    ]


def test_given_addresses_and_those_of_a_loopback_cluster_stay(home, monkeypatch):
    assert portable(home, monkeypatch, "0.0.0.0", BROKERS, RPK_BROKERS="tunnel:1")[0] == "tunnel:1"
    assert (
        portable(home, monkeypatch, "127.0.0.1", [{"internal_rpc_address": "127.0.0.1"}])[0]
        == "127.0.0.1:9092"
    )


@pytest.mark.parametrize(
    ("admin", "expected"),
    [
        ([("10.8.0.1", 9644)], "10.8.0.1:9644"),
        ([("127.0.0.1", 9644), ("10.0.0.1", 19644)], "box1:19644,b.test:19644"),
    ],
)
def test_only_an_admin_api_on_the_interface_of_kafka_is_advertised(home, monkeypatch, admin, expected):
    assert portable(home, monkeypatch, "10.0.0.1", BROKERS, admin)[1] == expected
