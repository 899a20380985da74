"""Production mode ends the cluster properties that a start mode chose, and no others."""

import json
import urllib.request

import pytest
import yaml

from engine.config import open_start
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


def test_production_mode_resets_only_what_development_mode_chose(tmp_path):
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
