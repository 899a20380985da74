"""A table keeps exactly its topic's rows through an unmount, and beside a read replica."""

import pytest

from tests.engine.lakehouse.test_broker_tables import FAST_COMMIT_CONFIG, Table, enable_iceberg, produce
from tests.engine.tiered.broker_clients import finish_migration, migration, run_rpk, start_migration
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300)]

MODE = "redpanda.iceberg.mode"
PROPERTIES = {
    **FAST_COMMIT_CONFIG,
    "cloud_storage_segment_max_upload_interval_sec": 1,
    "cloud_storage_manifest_max_upload_interval_sec": 1,
}


@pytest.fixture
def bucket(tmp_path_factory):
    return tmp_path_factory.mktemp("bucket")


@pytest.fixture
def source(tmp_path, bucket):
    """A broker whose tiered topic `t` has ten rows in its table."""
    with BrokerProcess(tmp_path, cluster=PROPERTIES) as broker:
        enable_iceberg(broker, bucket)
        run_rpk(
            broker, "topic", "create", "t", "-p2", "-credpanda.storage.mode=tiered", f"-c{MODE}=key_value"
        )
        produce(broker, "t", range(10))
        wait_until(lambda: len(Table(bucket, "t").numbers()) == 10, "the table has the records")
        yield broker


def test_unmount_completes_the_table_and_a_mount_continues_it(source, bucket):
    table = Table(bucket, "t")
    run_rpk(source, "topic", "trim-prefix", "t", "-o", "4", "--no-confirm")
    produce(source, "t", range(10, 20))
    finish_migration(source, start_migration(source, "unmount", "t"), kills=False)
    assert table.numbers() == list(range(20))
    finish_migration(source, start_migration(source, "mount", "t"), kills=False)
    produce(source, "t", range(20, 30))
    wait_until(lambda: {28, 29} <= set(table.numbers()), "the table continues")
    assert table.numbers() == list(range(30))


@pytest.mark.parametrize("configs", [(), ("-credpanda.iceberg.target.lag.ms=7200000",)])
def test_unmount_does_not_wait_for_the_next_commit(tmp_path, bucket, configs):
    with BrokerProcess(tmp_path, cluster={"iceberg_catalog_commit_interval_ms": 3_600_000}) as broker:
        enable_iceberg(broker, bucket)
        tiered = ("-p2", "-credpanda.storage.mode=tiered", f"-c{MODE}=key_value")
        run_rpk(broker, "topic", "create", "t", *tiered, *configs)
        wait_until(lambda: any(bucket.rglob("*.metadata.json")), "the first write cycle has begun")
        produce(broker, "t", range(10))
        finish_migration(broker, start_migration(broker, "unmount", "t"), kills=False)
        assert Table(bucket, "t").numbers() == list(range(10))


@pytest.mark.usefixtures("source")
def test_read_replica_never_writes_to_the_table_of_its_source(bucket, tmp_path_factory):
    wait_until(lambda: any(bucket.rglob("topic_manifest.json")), "the topic is in the bucket")
    with BrokerProcess(tmp_path_factory.mktemp("reader"), cluster=PROPERTIES) as reader:
        enable_iceberg(reader, bucket)
        run_rpk(reader, "topic", "create", "t", f"-credpanda.remote.readreplica=file://{bucket}")
        assert "key_value" not in run_rpk(reader, "topic", "describe", "t", "-c")
        run_rpk(reader, "topic", "alter-config", "t", "--set", f"{MODE}=key_value")
        wait_until(lambda: "belongs to the source" in reader.log(), "the replica reports the conflict")
    assert Table(bucket, "t").numbers() == list(range(10))


def test_unmount_waits_for_rows_but_not_for_markers_or_empty_partitions(source, bucket):
    run_rpk(source, "topic", "add-partitions", "t", "-n1")
    run_rpk(source, "topic", "alter-config", "t", "--set", f"{MODE}=value_schema_latest")
    produce(source, "t", range(10, 20), **{"transactional.id": "a"}).commit_transaction(30)
    produce(source, "t", range(20, 30), **{"transactional.id": "a"}).abort_transaction(30)
    wait_until(lambda: "cannot write topic t" in source.log(), "the table lacks a schema")
    held = start_migration(source, "unmount", "t")
    # A later unmount without a table shows that nothing else delays the first.
    run_rpk(source, "topic", "create", "plain", "-p2", "-credpanda.storage.mode=tiered")
    produce(source, "plain", range(10))
    finish_migration(source, start_migration(source, "unmount", "plain"), kills=False)
    assert migration(source, held)["state"] == "executing"
    run_rpk(source, "topic", "alter-config", "t", "--set", f"{MODE}=key_value")
    finish_migration(source, held, kills=False)
    assert Table(bucket, "t").numbers() == list(range(20))
    assert "without waiting for its table" not in source.log()


def test_a_topic_that_was_mounted_twice_drops_its_table(source, bucket):
    for first in (10, 20):
        produce(source, "t", range(first, first + 10))
        for action in ("unmount", "mount"):
            finish_migration(source, start_migration(source, action, "t"), kills=False)
    run_rpk(source, "topic", "delete", "t")
    wait_until(lambda: not any(bucket.rglob("*.metadata.json")), "the table is dropped")


def test_a_failed_drop_survives_a_restart_and_precedes_the_successor(source, bucket):
    catalog = bucket / "redpanda-iceberg-catalog"
    away = catalog.rename(bucket / "away")
    catalog.symlink_to(catalog.name)
    run_rpk(source, "topic", "delete", "t")
    wait_until(lambda: "iceberg_drop_failed" in source.log(), "the failure is reported")
    run_rpk(source, "topic", "create", "t", "-p2", f"-c{MODE}=key_value")
    produce(source, "t", range(100, 110))
    source.kill()
    catalog.unlink()
    old_files = [catalog / each.relative_to(away) for each in away.rglob("*.avro")]
    away.rename(catalog)
    source.start()
    wait_until(lambda: set(catalog.rglob("*.avro")) - set(old_files), "the new topic writes")
    wait_until(lambda: {108, 109} <= set(Table(bucket, "t").numbers()), "the new topic has a table")
    assert Table(bucket, "t").numbers() == list(range(100, 110))
