"""Production mode ends the cluster properties that a start mode chose, and no others."""

import json
import urllib.request

import pytest
import requests
import yaml

from engine.config import open_start
from engine.node import mode_defaults
from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration


def overrides(broker):
    with urllib.request.urlopen(
        f"{broker.admin_url}/v1/cluster_config?include_defaults=false", timeout=30
    ) as response:
        return json.load(response)


def change(broker, **values):
    body = json.dumps({"upsert": values, "remove": []}).encode()
    request = urllib.request.Request(
        f"{broker.admin_url}/v1/cluster_config", body, {"Content-Type": "application/json"}, method="PUT"
    )
    urllib.request.urlopen(request, timeout=30).close()


def test_production_mode_resets_only_the_development_defaults(tmp_path):
    broker = BrokerProcess(
        tmp_path,
        cluster={"auto_create_topics_enabled": True},
        arguments=("--mode", "dev-container"),
        environment={open_start.VARIABLE: open_start.DEVELOPMENT_CONTAINER},
    )
    with broker:
        assert overrides(broker).items() >= open_start.OPEN_ADMIN_API.items()
        change(broker, log_segment_size_min=2)

    broker.arguments = ()
    del broker.environment[open_start.VARIABLE]
    with broker:
        assert overrides(broker)["write_caching_default"] == "true", "omitting the flag ends nothing"

    document = yaml.safe_load(broker.config_path.read_text())
    document["redpanda"]["developer_mode"] = False
    broker.config_path.write_text(yaml.safe_dump(document))
    with broker:
        values = overrides(broker)
        assert not values.keys() & {"write_caching_default", *open_start.OPEN_ADMIN_API}
        assert (values["auto_create_topics_enabled"], values["log_segment_size_min"]) == (True, 2)
        change(broker, write_caching_default="true")
    with broker:
        assert overrides(broker)["write_caching_default"] == "true", "a later choice stays"


@pytest.mark.parametrize("is_upgraded", [True, False])
def test_an_open_start_keeps_the_admin_api_open_only_after_an_upgrade(tmp_path, is_upgraded):
    broker = BrokerProcess(
        tmp_path, cluster={"enable_sasl": True}, environment={"RP_BOOTSTRAP_USER": "admin:sesame-sesame"}
    )
    with broker:
        pass
    if is_upgraded:  # an earlier release kept no record
        (broker.data_directory / mode_defaults.NAME).unlink(missing_ok=True)
    broker.environment[open_start.VARIABLE] = open_start.COMPATIBLE
    with broker:
        for path in ("/v1/security/users", "/v1/cluster/health_overview"):
            assert requests.get(broker.admin_url + path, timeout=30).status_code == (
                200 if is_upgraded else 401
            )
