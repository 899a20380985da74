"""Stores data with every feature of a release on one broker, and then kills the broker."""

import json
import struct
import time
from pathlib import Path

from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition
from confluent_kafka import admin as kafka

from tests.compatibility.program import Program
from tests.compatibility.stored_broker import OBJECT_STORAGE, PASSWORD, StoredBroker, results
from tests.compatibility.stored_contents import as_json, contents, table_rows, topics
from tests.support.brokers.share_groups import configure
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until
from tools.data_directory import fill

CENTURY_MS = 100 * 365 * 86_400_000
NEVER_EXPIRES = {
    "log_retention_ms": -1,
    "group_offset_retention_sec": None,
    "transactional_id_expiration_ms": CENTURY_MS,
}
QUICK = {"log_compaction_interval_ms": 200, "transaction_coordinator_partitions": 2}
QUICK_UPLOADS = {
    "cloud_storage_segment_max_upload_interval_sec": 1,
    "cloud_storage_manifest_max_upload_interval_sec": 1,
    "cloud_storage_housekeeping_interval_ms": 500,
    "cloud_storage_cluster_metadata_upload_interval_ms": 1000,
}
TIERED = {"redpanda.remote.write": "true", "redpanda.remote.read": "true"}
ALTER_CLIENT_QUOTAS, STREAMS_GROUP_HEARTBEAT = 49, 88

ADDRESS = {"type": "record", "name": "Address", "fields": [{"name": "city", "type": "string"}]}
VISIT = {
    "type": "record",
    "name": "Visit",
    "fields": [{"name": "n", "type": "long"}, {"name": "note", "type": ["null", "string", "long"]}],
}
SCHEMAS = [
    ("visits-value", {"schema": json.dumps(VISIT)}),
    ("address", {"schema": json.dumps(ADDRESS)}),
    (
        "user",
        {
            "schema": '{"type": "record", "name": "User", "fields": [{"name": "home", "type": "Address"}]}',
            "references": [{"name": "Address", "subject": "address", "version": 1}],
        },
    ),
    ("json", {"schemaType": "JSON", "schema": '{"type": "integer"}'}),
    ("json", {"schemaType": "JSON", "schema": '{"type": "number"}'}),
    (
        "protobuf",
        {
            "schemaType": "PROTOBUF",
            "schema": 'syntax = "proto3"; message Event { map<string, string> tags = 1; '
            "message Created { string id = 1; } message Deleted { int64 at = 1; } Created created = 2; }",
        },
    ),
]
"""(subject, registration request) pairs, in the order of their schema ids."""
TRANSFORMS = {
    "script.js": "export default (record) => ({ ...record, value: process.env.PREFIX + record.value })",
    "module.py": "def transform(record):\n    record.value = record.value.upper()\n    return record\n",
}


def numbered(count, width=1):
    return [(b"key %d" % number, b"value %d" % number * width) for number in range(count)]


def visit(number, note):
    """Encode an Avro `VISIT` record with schema id 1. Small numbers are one byte in zigzag encoding."""
    branch = bytes([2, 2 * len(note)]) + note.encode() if isinstance(note, str) else bytes([4, 2 * note])
    return struct.pack(">bIB", 0, 1, 2 * number) + branch


def create(broker, name, config=None):
    admin = broker.admin_client()
    results(admin.create_topics([kafka.NewTopic(name, 1, 1, config=config or {})]))


def consume_and_commit(broker, group, topic, count, **config):
    consumer = Consumer(
        broker.client_config(group_id=group, auto_offset_reset="earliest", enable_auto_commit=False, **config)
    )
    consumer.subscribe([topic])
    messages = consumer.consume(count, WAIT_SECONDS_MAX)
    assert [message.error() for message in messages] == [None] * count
    consumer.commit(messages[-1], asynchronous=False)
    consumer.close()


def uploaded(broker, topic):
    status = broker.admin("GET", f"/v1/cloud_storage/status/{topic}/0")
    return status.get("cloud_log_last_offset") == status["local_log_last_offset"]


def _tiered_if_possible(broker):
    return TIERED if broker.admin("GET", "/v1/cluster_config")["cloud_storage_enabled"] else {}


def logs(broker):
    """Create plain, trimmed and compacted logs, batches of every codec, a deleted topic and classic groups."""
    fill(broker.bootstrap)
    for name in ("codecs", "deleted"):
        create(broker, name)
    for codec in ("gzip", "snappy", "lz4", "zstd"):
        producer = Producer(broker.client_config(compression_type=codec))
        producer.produce("codecs", codec * 100, partition=0)
        assert producer.flush(WAIT_SECONDS_MAX) == 0
    admin = broker.admin_client()
    results(admin.delete_topics(["deleted"]))
    consume_and_commit(broker, "classic", "codecs", 2)
    _compacted(broker, "compacted", {})


def _compacted(broker, name, config):
    create(broker, name, {"cleanup.policy": "compact", "segment.bytes": "2048", **config})
    written = [*numbered(4, 50), (b"key 3", None), *numbered(3, 60) * 5]
    broker.produce(name, *written)
    wait_until(lambda: len(broker.values(name)) < len(written), f"{name} is compacted")


def users(broker):
    for name, bits in (("alice", 256), ("bob", 512)):
        user = {"username": name, "password": PASSWORD, "algorithm": f"SCRAM-SHA-{bits}"}
        broker.admin("POST", "/v1/security/users", json=user)


def acls(broker):
    rules = [
        ("TOPIC", "plain", "LITERAL", "User:alice", "*", "READ", "ALLOW"),
        ("GROUP", "app-", "PREFIXED", "User:bob", "192.0.2.1", "ALL", "DENY"),
    ]
    admin = broker.admin_client()
    results(admin.create_acls([kafka.AclBinding(*rule) for rule in rules]))


def cidr_acls(broker):
    rule = kafka.AclBinding("TOPIC", "plain", "LITERAL", "User:bob", "192.0.2.0/24", "READ", "ALLOW")
    admin = broker.admin_client()
    results(admin.create_acls([rule]))


def roles(broker):
    broker.admin("POST", "/v1/security/roles", json={"role": "operators"})
    members = {"add": [{"name": "alice", "principal_type": "User"}]}
    broker.admin("POST", "/v1/security/roles/operators/members", json=members)


def quotas(broker):
    entries = [
        {
            "entity": [{"entity_type": kind, "entity_name": name}],
            "ops": [{"key": "producer_byte_rate", "value": rate, "remove": False}],
        }
        for kind, name, rate in (("client-id", "app", 1e6), ("client-id", None, 1e9), ("user", "bob", 2e6))
    ]
    response = broker.kafka_request(ALTER_CLIENT_QUOTAS, 1, {"entries": entries, "validate_only": False})
    assert [entry["error_code"] for entry in response["entries"]] == [0, 0, 0]


def transactions(broker):
    """Write four transactions: committed, aborted, committed with offsets, and still open."""
    create(broker, "transactions", _tiered_if_possible(broker))
    producer = Producer(broker.client_config(transactional_id="writer", transaction_timeout_ms=900_000))
    producer.init_transactions(WAIT_SECONDS_MAX)
    consumer = Consumer(broker.client_config(group_id="transactional"))
    for end in ("commit", "abort", "commit", None):
        producer.begin_transaction()
        producer.produce("transactions", end or "open", partition=0)
        assert producer.flush(WAIT_SECONDS_MAX) == 0
        if end is not None:
            offsets = [TopicPartition("plain", 1, 5 if end == "commit" else 9)]
            producer.send_offsets_to_transaction(
                offsets, consumer.consumer_group_metadata(), WAIT_SECONDS_MAX
            )
            getattr(producer, f"{end}_transaction")(WAIT_SECONDS_MAX)
    consumer.close()
    wait_until(lambda: broker.values("transactions") == [b"commit", b"commit"], "the commits are visible")


def consumer_groups(broker):
    consume_and_commit(broker, "modern", "codecs", 3, group_protocol="consumer")


def share_groups(broker):
    """Acknowledge records 0, 1 and 3 in a share group, and release record 2."""
    create(broker, "jobs")
    broker.produce("jobs", *numbered(4))
    admin = broker.admin_client()
    configure(admin, "shared", share_auto_offset_reset="earliest")
    consumer = ShareConsumer(broker.client_config(group_id="shared", share_acknowledgement_mode="explicit"))
    consumer.subscribe(["jobs"])
    accepted = set()

    def work():
        for message in consumer.poll(0.5):
            done = message.offset() != 2
            consumer.acknowledge(message, AcknowledgeType.ACCEPT if done else AcknowledgeType.RELEASE)
            accepted.update([message.offset()] if done else [])
        return accepted == {0, 1, 3}

    wait_until(work, "the share group gets its records")
    assert not any(consumer.commit_sync(WAIT_SECONDS_MAX).values())
    consumer.close()


def streams_groups(broker):
    """Join a streams group with a topology, then leave it."""
    part = {
        "subtopology_id": "0",
        "source_topics": ["plain"],
        "state_changelog_topics": [],
        "repartition_source_topics": [],
        "copartition_groups": [],
    }
    member = {"group_id": "streams", "member_id": "one"}
    join = {
        "member_epoch": 0,
        "rebalance_timeout_ms": 60_000,
        "process_id": "process",
        "topology": {"epoch": 0, "subtopologies": [part]},
        **dict.fromkeys(("active_tasks", "standby_tasks", "warmup_tasks", "client_tags"), ()),
    }
    for fields in (join, {"member_epoch": -1}):
        response = broker.kafka_request(STREAMS_GROUP_HEARTBEAT, 0, member | fields)
        assert response["error_code"] == 0, response


def schemas(broker):
    for subject, request in [*SCHEMAS, ("deleted", {"schema": '"string"'})]:
        broker.registry("POST", f"/subjects/{subject}/versions", json=request)
    broker.registry("DELETE", "/subjects/deleted")
    broker.registry("PUT", "/config/address", json={"compatibility": "FULL"})


def transforms(broker):
    create(broker, "input", _tiered_if_possible(broker))
    with Program(broker.directory / "home", broker.checkout) as program:
        for file, code in TRANSFORMS.items():
            name = Path(file).stem
            create(broker, f"from-{name}")
            (program.home / file).write_text(code)
            program.json(
                *("transform", "deploy", file, "--name", name, "-i", "input", "-o", f"from-{name}"),
                *("--from-offset", "+0", "--var", "PREFIX=seen ", *broker.rpk_flags()),
            )
    broker.produce("input", *numbered(3))

    def committed():
        """Read the offsets from their topic, because the Admin API also shows offsets that are not written yet."""
        if "__transform_offsets" not in broker.admin_client().list_topics(timeout=WAIT_SECONDS_MAX).topics:
            return 0
        return broker.values("__transform_offsets").count(b"3")

    wait_until(lambda: committed() == 2, "both transforms commit")


def on_write(broker):
    create(broker, "masked", _tiered_if_possible(broker))
    with Program(broker.directory / "home", broker.checkout) as program:
        (program.home / "mask.py").write_text(TRANSFORMS["module.py"])
        program.json("transform", "deploy", "mask.py", "--on-write", "masked", *broker.rpk_flags())
    broker.produce("masked", *numbered(2))
    wait_until(lambda: uploaded(broker, "masked"), "masked is uploaded")


def imports(broker):
    create(broker, "importing", {"import.source": "cluster:topic"})


def tiered(broker):
    """Create a tiered topic whose first segments are only in the bucket."""
    create(broker, "tiered", {**TIERED, "segment.bytes": "2048", "retention.local.target.bytes": "1"})
    broker.produce("tiered", *numbered(20, 50))
    consume_and_commit(broker, "archivist", "tiered", 7)
    path = "/v1/cloud_storage/status/tiered/0"
    wait_until(lambda: broker.admin("GET", path)["local_log_start_offset"] > 0, "segments leave the disk")


def tiered_compaction(broker):
    _compacted(broker, "tiered-compacted", TIERED)


def cloud_topics(broker):
    create(broker, "cloud", {"redpanda.storage.mode": "cloud"})
    broker.produce("cloud", *numbered(3))


def unmounted(broker):
    create(broker, "unmounted", TIERED)
    broker.produce("unmounted", *numbered(3))
    broker.admin("POST", "/v1/topics/unmount", json={"topics": [{"topic": "unmounted"}]})
    wait_until(lambda: broker.admin("GET", "/v1/migrations")[0]["state"] == "finished", "it is unmounted")


def iceberg(broker):
    """Create a key-value table, a table with columns from a schema, and the latter's dead-letter table."""
    create(broker, "clicks", {**TIERED, "redpanda.iceberg.mode": "key_value"})
    create(broker, "visits", {**TIERED, "redpanda.iceberg.mode": "value_schema_id_prefix"})
    broker.produce("clicks", *numbered(2))
    broker.produce("visits", (None, visit(1, "text")), (None, visit(2, 7)), (None, b"no schema"))
    for table, count in (("clicks", 2), ("visits", 2), ("visits~dlq", 1)):
        wait_until(lambda: len(table_rows(broker, table)) == count, f"{table} is written")  # noqa: B023


def wait_for_metadata_backup(broker, features):
    """Wait until the bucket has every record, and a metadata backup that is newer than every change."""
    names = ["tiered", "input", "clicks", "visits"]
    if "cloud_topics" in features:  # cluster version 21, which also uploads the internal topics
        names += ["cloud", "tiered-compacted", "_schemas", "__transform_code", "__transform_offsets"]
    for topic in names:
        wait_until(lambda: uploaded(broker, topic), f"{topic} is uploaded")  # noqa: B023
    status = "/v1/cloud_storage/status/transactions/0"
    wait_until(
        lambda: broker.admin("GET", status).get("cloud_log_last_offset", -1) >= 5, "transactions are uploaded"
    )
    for days in (30, 31):  # the first copy may have been begun earlier
        since = time.time()
        change = {"upsert": {"log_segment_ms": days * 86_400_000}, "remove": []}
        broker.admin("PUT", "/v1/cluster_config", json=change)
        wait_until(lambda: _newest_backup(broker) > since, "the metadata is uploaded")  # noqa: B023


def _newest_backup(broker):
    return max(
        (path.stat().st_mtime for path in broker.bucket.glob("cluster_metadata/**/cluster_manifest.json")),
        default=0,
    )


FEATURES = {
    each.__name__: each
    for each in (
        *(
            logs,
            users,
            acls,
            cidr_acls,
            roles,
            quotas,
            consumer_groups,
            share_groups,
            streams_groups,
            schemas,
            transforms,
        ),
        *(tiered, tiered_compaction, cloud_topics, unmounted, iceberg, on_write, imports, transactions),
    )
}


def write(directory: Path, checkout: Path, features=tuple(FEATURES), *, kill=True) -> dict:
    """Write `data` and `bucket` in `directory`, and return the contents that the release itself reads from them."""
    properties = NEVER_EXPIRES | QUICK
    if "tiered" in features:
        properties |= OBJECT_STORAGE | QUICK_UPLOADS
    if "cloud_topics" in features:
        properties |= {"cloud_topics_reconciliation_max_interval": 1000}
    if "iceberg" in features:
        properties |= {"iceberg_enabled": True, "iceberg_catalog_commit_interval_ms": 500}
    with StoredBroker(directory, properties, checkout=checkout, sasl="acls" in features) as broker:
        for name in features:
            FEATURES[name](broker)
            if name == "logs":  # so that the directory has also seen a clean stop
                broker.stop()
                broker.start()
        if "tiered" in features:
            wait_for_metadata_backup(broker, features)
        version = broker.admin("GET", "/v1/features")["cluster_version"]
        stored_contents = contents(broker, features)
        broker.produce(
            "codecs", (None, b"last")
        )  # just before the kill, so that the write-ahead log is replayed
        stored_contents["topics"] = as_json(topics(broker))
        if not kill:
            broker.stop()
    return {"cluster_version": version, "features": list(features), "contents": stored_contents}
