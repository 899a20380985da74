"""A read replica reports that its source topic is gone."""

import pytest
import requests

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until


@pytest.mark.parametrize("purges", ["true", "false"])
def test_a_recreated_source_raises_a_condition(tmp_path, invoke, home, purges):
    (bucket := tmp_path / "bucket").mkdir()
    cluster = {
        "cloud_storage_enabled": True,
        "cloud_storage_bucket": f"file://{bucket}",
        "cloud_storage_readreplica_manifest_sync_timeout_ms": 1000,
    }
    create = f"create orders -c redpanda.storage.mode=tiered -c redpanda.remote.delete={purges}"

    def succeeds(broker, line):
        return invoke("topic", *line.split(), "-X", f"brokers={broker.bootstrap}").status == 0

    with (
        BrokerProcess(tmp_path / "a", cluster=cluster) as source,
        BrokerProcess(tmp_path / "b", cluster=cluster) as replica,
    ):
        assert succeeds(source, create)
        wait_until(lambda: succeeds(replica, f"create orders -c redpanda.remote.readreplica=file://{bucket}"))
        assert succeeds(source, "delete orders")
        assert succeeds(source, create)
        wait_until(
            lambda: (
                "deleted and recreated"
                in requests.get(f"{replica.admin_url}/v1/cluster/conditions", timeout=30).text
            )
        )
