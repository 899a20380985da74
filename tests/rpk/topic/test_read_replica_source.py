"""A read replica reports that its source topic is gone, and its readers fail."""

import pytest
import requests

from engine.controller.tables import topics
from rpk.client.kafka import model
from rpk.topic.consume import monitor
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until


@pytest.mark.integration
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
        dry_run = invoke("topic", "produce", "orders", "--dry-run", "-X", f"brokers={replica.bootstrap}")
        assert (dry_run.status, "it is a read replica" in dry_run.stderr) == (1, True), dry_run.stderr
        assert succeeds(source, "delete orders")
        assert succeeds(source, create)
        wait_until(
            lambda: (
                "deleted and recreated"
                in requests.get(f"{replica.admin_url}/v1/cluster/conditions", timeout=30).text
            )
        )
        done = invoke("topic", "consume", "orders", "-o", ":end", "-X", f"brokers={replica.bootstrap}")
        assert (done.status, done.stderr.count("the read replica orders is stale")) == (1, 1), done.stderr


def test_client_and_engine_agree_on_the_epoch():
    assert model.READ_REPLICA_EPOCH == topics.READ_REPLICA_EPOCH


@pytest.mark.soak
def test_readers_of_a_stale_replica_get_its_records_and_fail(tmp_path, invoke, home, monkeypatch):
    monkeypatch.setattr(monitor, "INTERVAL_S", 0.5)
    (bucket := tmp_path / "bucket").mkdir()
    (own_bucket := tmp_path / "own").mkdir()
    cluster = {
        "cloud_storage_enabled": True,
        "cloud_storage_segment_max_upload_interval_sec": 1,
        "cloud_storage_readreplica_manifest_sync_timeout_ms": 1000,
    }

    def topic(broker, line, *more, **options):
        return invoke("topic", *line.split(), *more, "-X", f"brokers={broker.bootstrap}", **options)

    def consume():
        done = topic(replica, "consume orders -o :end -f %v")
        return done.status, done.stdout

    with (
        BrokerProcess(
            tmp_path / "a", cluster=cluster | {"cloud_storage_bucket": f"file://{bucket}"}
        ) as source,
        BrokerProcess(
            tmp_path / "b", cluster=cluster | {"cloud_storage_bucket": f"file://{own_bucket}"}
        ) as replica,
    ):
        topic(source, "create orders -p 2 -c redpanda.storage.mode=tiered -c redpanda.remote.delete=false")
        topic(source, "produce orders -p 1", stdin="old\n")
        create = f"create orders -c redpanda.remote.readreplica=file://{bucket}"
        wait_until(lambda: topic(replica, create).status == 0)
        wait_until(lambda: consume() == (0, "old"))

        assert source.stop() == 0
        bucket.rename(tmp_path / "away")
        wait_until(lambda: topic(replica, "consume orders -p 0 -o :end").status == 3)
        (tmp_path / "away").rename(bucket)
        wait_until(lambda: consume() == (0, "old"))

        source.start()
        topic(source, "delete orders")
        topic(source, "create orders -c redpanda.storage.mode=tiered")
        wait_until(lambda: consume() == (1, "old"))
        for line, *more in (
            ["consume orders -p 1 -n 1 -f %v"],
            ["consume orders -f %v"],
            ["consume orders -g billing -n 1 -f %v"],
            ["consume orders -o :end --print-control-records"],
            ["query", "select decode(value) from orders"],
            ["copy orders saved"],
        ):
            done = topic(replica, line, *more)
            assert (done.status, done.stderr.count("the read replica orders is stale")) == (1, 1), done.stderr
            assert "old" in done.stdout or line.startswith("copy")
        assert topic(replica, "consume saved -o :end -f %v").stdout == "old"
