"""Everything that clients can read from a cluster that `stored_writer` filled, as plain data."""

import contextlib
import json
from datetime import datetime

from confluent_kafka import ConsumerGroupTopicPartitions, Producer
from confluent_kafka import admin as kafka

from tests.compatibility.stored_broker import BUCKET, PASSWORD, results
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

LIST_GROUPS, DESCRIBE_CLIENT_QUOTAS, LIST_TRANSACTIONS = 16, 48, 66
STREAMS_GROUP_DESCRIBE, DESCRIBE_SHARE_GROUP_OFFSETS = 89, 90


def contents(broker, features) -> dict:
    actual = {"properties": broker.admin("GET", "/v1/cluster_config?include_defaults=false")}
    actual |= {"topics": topics(broker), "offsets": offsets(broker)}
    actual |= {name: READERS[name](broker) for name in features if name in READERS}
    return as_json(actual)


def as_json(value):
    """Return the value after a round trip through JSON."""
    return json.loads(json.dumps(value, default=_text))


def assert_contains(stored, actual) -> None:
    """Assert that `actual` contains all of `stored`, unchanged. Objects may have additional keys."""
    wrong = _differences(stored, actual)
    assert not wrong, "\n".join(wrong)


def _differences(stored, actual, path=""):
    if isinstance(stored, dict) and isinstance(actual, dict):
        pairs = [(f"{path}/{key}", value, actual.get(key, "<missing>")) for key, value in stored.items()]
    elif isinstance(stored, list) and isinstance(actual, list) and len(stored) == len(actual):
        pairs = [(f"{path}/{index}", *pair) for index, pair in enumerate(zip(stored, actual, strict=True))]
    else:
        return [] if stored == actual else [f"{path}: {actual!r:.300} instead of {stored!r:.300}"]
    return [line for where, left, other in pairs for line in _differences(left, other, where)]


def _text(value):
    if isinstance(value, bytes):
        return value.decode("latin-1")
    return value.isoformat() if isinstance(value, datetime) else str(value)


def topics(broker):
    """Return each topic's configs and records. For a compacted topic only live keys count, since compaction
    continues.
    """
    admin = broker.admin_client()
    listed = admin.list_topics(timeout=WAIT_SECONDS_MAX).topics
    own = {name: topic for name, topic in listed.items() if not name.startswith("_")}
    described = results(admin.describe_configs([kafka.ConfigResource("TOPIC", name) for name in own]))
    records = broker.read(*((name, number) for name, topic in own.items() for number in topic.partitions))
    actual = {}
    for resource, entries in described.items():
        name, own_source = resource.name, kafka.ConfigSource.DYNAMIC_TOPIC_CONFIG.value
        configs = {key: entry.value for key, entry in entries.items() if entry.source == own_source}
        partitions = [records[name, number] for number in sorted(own[name].partitions)]
        if configs.get("cleanup.policy") == "compact":
            # In offset order, which does not depend on how far compaction has come.
            by_key = [{message.key(): message for message in each} for each in partitions]
            latest = [sorted(each.values(), key=lambda message: message.offset()) for each in by_key]
            partitions = [[message for message in each if message.value() is not None] for each in latest]
        actual[name] = {"configs": configs, "partitions": [list(map(_record, each)) for each in partitions]}
    return actual


def _record(message):
    return [message.offset(), message.timestamp(), message.key(), message.value(), message.headers()]


def offsets(broker):
    """Return the committed offsets by group."""

    def listed():
        response = broker.kafka_request(LIST_GROUPS, 2, {})
        return None if response["error_code"] else response["groups"]

    wait_until(lambda: listed() is not None, "the groups are loaded")
    admin, actual = broker.admin_client(), {}
    for group in (each["group_id"] for each in listed() if each["protocol_type"] not in ("share", "streams")):
        response = results(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))[group]
        if response.topic_partitions:
            actual[group] = {
                f"{each.topic}/{each.partition}": each.offset for each in response.topic_partitions
            }
    return actual


def users(broker):
    return sorted(broker.admin("GET", "/v1/security/users"))


def check_passwords(broker):
    """Raises KafkaException unless both users' passwords are accepted."""
    for name, bits in (("alice", 256), ("bob", 512)):
        config = broker.client_config(
            bootstrap_servers=f"{broker.address}:{broker.sasl_port}",
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism=f"SCRAM-SHA-{bits}",
            sasl_username=name,
            sasl_password=PASSWORD,
        )
        assert Producer(config).list_topics(timeout=WAIT_SECONDS_MAX).brokers


def acls(broker):
    admin = broker.admin_client()
    match_all = kafka.AclBindingFilter("ANY", None, "ANY", None, None, "ANY", "ANY")
    actual = sorted(admin.describe_acls(match_all).result(WAIT_SECONDS_MAX))
    return [
        [
            each.restype.name,
            each.name,
            each.resource_pattern_type.name,
            each.principal,
            each.host,
            each.operation.name,
            each.permission_type.name,
        ]
        for each in actual
    ]


def roles(broker):
    return broker.admin("GET", "/v1/security/roles/operators")


def quotas(broker):
    entries = broker.kafka_request(DESCRIBE_CLIENT_QUOTAS, 1, {"components": [], "strict": False})["entries"]
    return sorted(entries, key=str)


def _request_when_loaded(
    broker, key, version, body, error_of=lambda response: response["groups"][0]["error_code"]
):
    """Repeat a request until its coordinator has loaded, and return the response."""
    wait_until(lambda: error_of(broker.kafka_request(key, version, body)) == 0, f"request {key} succeeds")
    return broker.kafka_request(key, version, body)


def transactions(broker):
    """List the transactions without their state, which changes when the open one times out."""
    response = _request_when_loaded(broker, LIST_TRANSACTIONS, 0, {}, lambda response: response["error_code"])
    return {each["transactional_id"]: each["producer_id"] for each in response["transaction_states"]}


def share_groups(broker):
    admin = broker.admin_client()
    (configs,) = results(admin.describe_configs([kafka.ConfigResource("GROUP", "shared")])).values()
    request_body = {"groups": [{"group_id": "shared", "topics": [{"topic_name": "jobs", "partitions": [0]}]}]}
    (group,) = _request_when_loaded(broker, DESCRIBE_SHARE_GROUP_OFFSETS, 0, request_body)["groups"]
    return {
        "share.auto.offset.reset": configs["share.auto.offset.reset"].value,
        "start_offset": group["topics"][0]["partitions"][0]["start_offset"],
    }


def streams_groups(broker):
    return _request_when_loaded(broker, STREAMS_GROUP_DESCRIBE, 0, {"group_ids": ["streams"]})["groups"][0][
        "topology"
    ]


def schemas(broker):
    return {
        "subjects": sorted(broker.registry("GET", "/subjects")),
        "versions": {
            f"{subject}/{version}": broker.registry(
                "GET", f"/subjects/{subject}/versions/{version}?deleted=true"
            )
            for subject in broker.registry("GET", "/subjects?deleted=true")
            for version in broker.registry("GET", f"/subjects/{subject}/versions?deleted=true")
        },
        "config": broker.registry("GET", "/config/address"),
    }


def transforms(broker):
    kept = ("input_topic", "output_topics", "environment")
    return {each["name"]: {key: each[key] for key in kept} for each in broker.admin("GET", "/v1/transform")}


def unmounted(broker):
    return [each["topic"] for each in broker.admin("GET", "/v1/topics/mountable")["topics"]]


def table_rows(broker, name):
    """Return a table's rows as pyiceberg reads them, in offset order; empty if the table does not exist yet."""
    from pyiceberg.table import StaticTable  # slow to import

    path = f"redpanda-iceberg-catalog/redpanda/{name}"
    if not (broker.bucket / path / "metadata/version-hint.text").exists():
        return []
    with contextlib.chdir(broker.directory):
        rows = StaticTable.from_metadata(f"{BUCKET}/{path}").scan().to_arrow().to_pylist()
    for row in rows:
        # pyiceberg reads a null list of structs as empty, unless an earlier test in this process has patched it.
        row["redpanda"]["headers"] = row["redpanda"]["headers"] or []
    return sorted(rows, key=lambda row: row["redpanda"]["offset"])


def iceberg(broker):
    return {name: table_rows(broker, name) for name in ("clicks", "visits", "visits~dlq")}


READERS = {
    each.__name__: each
    for each in (
        *(users, acls, roles, quotas, transactions, share_groups, streams_groups),
        *(schemas, transforms, unmounted, iceberg),
    )
}
