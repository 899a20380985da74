"""A real broker's Iceberg tables match their topics, as docs/iceberg-tables.md describes.

A local directory serves as the object storage bucket.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from urllib.request import Request, urlopen
from uuid import uuid4

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from pyiceberg.exceptions import NoSuchTableError
from pyiceberg.table import StaticTable

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

DOCS = Path(__file__).parents[3] / "docs" / "iceberg-tables.md"
FAST_COMMIT_CONFIG = {"iceberg_catalog_commit_interval_ms": 100}


def produce(broker, topic, numbers, **config):
    producer = Producer({"bootstrap.servers": broker.bootstrap, **config})
    if config:
        producer.init_transactions(30)
        producer.begin_transaction()
    for number in numbers:
        producer.produce(topic, b"%d" % number, partition=number % 2)
    assert producer.flush(60) == 0
    return producer


class Table:
    """A topic's table, read as an external engine would."""

    def __init__(self, bucket, topic):
        self.location = f"file://{bucket}/redpanda-iceberg-catalog/redpanda/{topic}"

    def has_metadata(self):
        hint = Path(self.location.removeprefix("file://"), "metadata", "version-hint.text")
        return hint.exists() and StaticTable.from_metadata(self.location).current_snapshot() is not None

    def numbers(self):
        return sorted(map(int, self.values()))

    def values(self, column="value"):
        try:
            actual = StaticTable.from_metadata(self.location)
        except FileNotFoundError, NoSuchTableError:
            return []
        rows = actual.scan().to_arrow()
        return sorted(rows[column].to_pylist()) if column in rows.column_names else []


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    return tmp_path_factory.mktemp("bucket")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=FAST_COMMIT_CONFIG, registry={}) as process:
        yield process


def enable_iceberg(broker, bucket):
    properties = {
        "cloud_storage_enabled": True,
        "cloud_storage_bucket": f"file://{bucket}",
        "iceberg_enabled": True,
    }
    body = json.dumps({"upsert": properties, "remove": []}).encode()
    urlopen(Request(f"{broker.admin_url}/v1/cluster_config", body, method="PUT")).close()


def test_each_record_reaches_the_table_once_across_a_broker_kill(broker, bucket):
    enable_iceberg(broker, bucket)
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    topic = f"t-{uuid4().hex}"
    admin.create_topics([NewTopic(topic, 2, 1)])[topic].result(30)
    produce(broker, topic, range(1000))
    mode = ConfigEntry("redpanda.iceberg.mode", "key_value", incremental_operation=AlterConfigOpType.SET)
    (altered,) = admin.incremental_alter_configs(
        [ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[mode])]
    ).values()
    altered.result(30)
    table = Table(bucket, topic)
    wait_until(lambda: table.numbers() == list(range(1000)), "the table has the earlier records")
    produce(broker, topic, range(5000, 5010), **{"transactional.id": "a"}).abort_transaction(30)
    produce(broker, topic, range(1000, 1010), **{"transactional.id": "a"}).commit_transaction(30)
    produce(broker, topic, range(1010, 3000))
    broker.kill()  # in the middle of whatever the broker and its worker are doing
    broker.start()
    produce(broker, topic, range(3000, 3100))
    wait_until(lambda: len(table.numbers()) >= 3100, "table writes resume after a crash")
    assert table.numbers() == list(range(3100))
    admin.delete_topics([topic])[topic].result(30)
    folder = Path(table.location.removeprefix("file://"))
    wait_until(lambda: not any(each.is_file() for each in folder.rglob("*")), "the table is deleted too")


def test_retention_waits_for_the_table(broker, bucket):
    enable_iceberg(broker, bucket)
    body = json.dumps({"upsert": {"log_compaction_interval_ms": 200}, "remove": []}).encode()
    urlopen(Request(f"{broker.admin_url}/v1/cluster_config", body, method="PUT")).close()
    topic = f"w-{uuid4().hex}"
    table = Table(bucket, topic)
    blocker = Path(table.location.removeprefix("file://"))
    blocker.parent.mkdir(parents=True, exist_ok=True)
    blocker.touch()
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    config = {"redpanda.iceberg.mode": "key_value", "segment.bytes": "1000", "retention.bytes": "1000"}
    admin.create_topics([NewTopic(topic, 2, 1, config=config)])[topic].result(30)
    for begin in range(0, 2000, 200):
        produce(broker, topic, range(begin, begin + 200))

    def waits():
        with urlopen(f"{broker.admin_url}/v1/cloud_storage/problems") as response:
            actual = json.load(response)["problems"]
        named = {(each["kind"], name) for each in actual for name in each["partitions"]}
        return {("tables", f"{topic}/0"), ("failed_table", topic)} <= named

    wait_until(waits, "records past their retention are kept")
    blocker.unlink()
    wait_until(lambda: table.numbers() == list(range(2000)), "all records are in the table")
    wait_until(lambda: not waits(), "retention deletes the written records")


def prefix(broker, topic, kind):
    """Return the schema ID prefix for values that are records with a field `n`."""
    schema = {"type": "record", "name": "R", "fields": [{"name": "n", "type": kind}]}
    return register(broker, topic, {"schema": json.dumps(schema)})


def register(broker, topic, schema):
    """Register a schema and return the prefix for its values."""
    body = json.dumps(schema).encode()
    headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
    url = f"{broker.registry_url}/subjects/{topic}-value/versions"
    with urlopen(Request(url, body, headers)) as response:
        return b"\0" + json.load(response)["id"].to_bytes(4)


def test_fields_of_values_are_columns(broker, bucket):
    enable_iceberg(broker, bucket)
    topic = f"s-{uuid4().hex}"
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    mode = {"redpanda.iceberg.mode": "value_schema_id_prefix"}
    admin.create_topics([NewTopic(topic, 1, 1, config=mode)])[topic].result(30)
    table = Table(bucket, topic)
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    producer.produce(topic, prefix(broker, topic, "int") + b"\x02")
    producer.produce(topic, prefix(broker, topic, "long") + b"\x04")
    producer.produce(topic, b"no schema")
    assert producer.flush(60) == 0
    wait_until(lambda: table.values("n") == [1, 2], "the table has the records of both schemas")
    wait_until(
        lambda: Table(bucket, f"{topic}~dlq").values() == [b"no schema"],
        "the invalid record is in the dead-letter table",
    )

    def metrics():
        with urlopen(f"{broker.admin_url}/public_metrics") as response:
            lines = response.read().decode().splitlines()
        actual = [line for line in lines if topic in line and "iceberg" in line]
        return {line.partition("{")[0]: float(line.split()[-1]) for line in actual}

    wait_until(lambda: metrics()["redpanda_iceberg_pending_commit_lag"] == 0, "all records are written")

    def problems():
        with urlopen(f"{broker.admin_url}/v1/cloud_storage/problems") as response:
            return [each for each in json.load(response)["problems"] if topic in each["partitions"]]

    wait_until(problems, "operators hear of it")  # the health report is cached for a few seconds
    (problem,) = problems()
    assert (problem["kind"], problem["records"], problem["table"]) == ("misfits", 1, f"{topic}~dlq")
    assert problem["reason"] == "offset 2 of partition 0: the value does not begin with a schema id"
    shown = metrics()
    assert shown.pop("redpanda_iceberg_translation_translations_finished") >= 1
    assert shown == {
        "redpanda_iceberg_translation_parquet_rows_added": 2,
        "redpanda_iceberg_translation_invalid_records": 1,
        "redpanda_iceberg_pending_commit_lag": 0,
    }


@pytest.mark.soak
def test_documented_commands_query_the_table(tmp_path, broker, bucket):
    page = DOCS.read_text().replace("/tmp/bucket", str(bucket))
    blocks = re.findall(r"```(sh|python)\n(.*?)```", page, re.DOTALL)
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    for name in ("orders-eu", "payments"):
        admin.create_topics([NewTopic(name, 1, 1)])[name].exception(30)
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    producer.produce("payments", prefix(broker, "payments", "int") + b"\xa4\x13")
    assert producer.flush(60) == 0
    environment = {
        **os.environ,
        "RPK_BROKERS": broker.bootstrap,
        "RPK_ADMIN_HOSTS": broker.admin_url.removeprefix("http://"),
        "RPK_REGISTRY_HOSTS": broker.registry_url.removeprefix("http://"),
        "HOME": str(tmp_path),
    }
    table = Table(bucket, "visits")
    shown = ""
    for kind, text in blocks:
        if kind == "python":
            wait_until(table.has_metadata, "the record is in the table")
            command = [sys.executable, "-c", text]
        else:
            command = [
                "bash",
                "-ec",
                re.sub(
                    r"(?m)^.*bin/pip .*", "", text.replace("topic create", "topic create --if-not-exists")
                ),
            ]
        done = subprocess.run(
            command, env=environment, cwd=tmp_path, capture_output=True, text=True, timeout=60
        )
        assert done.returncode == 0, text + done.stdout + done.stderr
        shown += done.stdout
    assert shown.count("Oslo") >= 2, shown
    assert "N\n1234\n" in shown
    assert (tmp_path / "clicks.parquet").exists()
    events = Table(bucket, "events")
    wait_until(lambda: events.values("city") == ["Oslo"], "fields are columns")


NESTED = """syntax = "proto3";
message Event {
  map<string, string> tags = 1;
  message Deleted { int32 deleted_id = 1; }
  message Created { int32 created_id = 1; }
}
"""


def test_protobuf_message_indexes_follow_declaration_order_in_the_registered_schema(broker, bucket):
    """`Event` declares a map first, so the map's implicit entry type is nested message 0 and `Deleted` is 1."""
    enable_iceberg(broker, bucket)
    topic = f"p-{uuid4().hex}"
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    mode = {"redpanda.iceberg.mode": "value_schema_id_prefix"}
    admin.create_topics([NewTopic(topic, 1, 1, config=mode)])[topic].result(30)
    start = register(broker, topic, {"schemaType": "PROTOBUF", "schema": NESTED})
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    producer.produce(topic, start + b"\x04\x00\x02" + b"\x08\x07")  # indexes [0, 1], and 7 in field 1
    assert producer.flush(60) == 0
    wait_until(lambda: Table(bucket, topic).values("deleted_id") == [7], "the record is decoded as Deleted")
