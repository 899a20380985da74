"""Pre-restart and post-restart probes of the Admin API."""

import pytest
import requests

from engine.admin.restart_risks import restart_risks
from engine.admin.services.state import PartitionView
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.sample_records import create_topic
from tests.support.waiting import wait_until

NO_WRITES, UNAVAILABLE = "full_acks_produce_unavailable", "unavailable"


@pytest.mark.parametrize(
    ("replicas", "fields", "min_insync", "risks"),
    [
        ((0, 1, 2), {}, 2, []),
        ((1, 2, 3), {"lagging": (1,)}, 1, []),
        ((0, 1, 2), {"lagging": (0,)}, 1, []),
        ((0,), {}, 1, ["rf1_offline"]),
        ((0,), {"disabled": True}, 1, []),
        ((0, 1), {}, 1, [NO_WRITES, UNAVAILABLE]),
        ((0, 1, 2), {}, 3, [NO_WRITES]),
        ((0, 1, 2), {"lagging": (1,)}, 1, [NO_WRITES, UNAVAILABLE]),
        ((0, 1, 2), {"lagging": (1, 2)}, 1, ["acks1_data_loss", NO_WRITES, UNAVAILABLE]),
        ((1,), {"previous": (0,)}, 1, ["rf1_offline"]),
    ],
)
def test_risks_of_restarting_broker_0(replicas, fields, min_insync, risks):
    item = PartitionView("kafka", "t", 0, replicas[0], replicas, 1, internal=False, **fields)
    assert restart_risks(item, {0}, lambda: min_insync) == risks


@pytest.mark.integration
def test_probe_routes_on_a_single_broker(tmp_path):
    with BrokerProcess(tmp_path) as broker:

        def get(path):
            return requests.get(f"{broker.admin_url}/v1/{path}", timeout=30)

        create_topic(broker.bootstrap, "orders", 3)
        assert get("broker/pre_restart_probe?limit=2").json()["risks"] == {
            "rf1_offline": ["redpanda/controller/0", "kafka/orders/0"],
            NO_WRITES: [],
            UNAVAILABLE: [],
            "acks1_data_loss": [],
        }
        assert get("broker/pre_restart_probe?limit=x").status_code == 400
        wait_until(lambda: get("broker/post_restart_probe").json() == {"load_reclaimed_pc": 100})
        assert get("status/ready?strict=true").json() == {"status": "ready"}
