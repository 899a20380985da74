"""Server-side schema ID validation on a real broker: which records are rejected and how they are reported."""

import struct
from base64 import b64encode
from uuid import UUID

import pytest

from engine.wire.api_keys import ApiKey
from engine.wire.records import build_batch
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import BINARY, Proxy
from tests.support.brokers.registry import ask, record
from tests.support.clients.raw_kafka import RawKafka

pytestmark = pytest.mark.integration

MODE = {"enable_schema_id_validation": "redpanda"}


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=MODE, registry={}, proxy={}) as process:
        yield process


def create(kafka, name, **configs):
    config_entries = [{"name": key, "value": value} for key, value in configs.items()]
    topic = {"name": name, "num_partitions": 1, "replication_factor": 1, "configs": config_entries}
    (result,) = kafka.ask(ApiKey.CREATE_TOPICS, 5, {"topics": [topic], "timeout_ms": 20_000}).topics
    return result


def produce(kafka, topic, *values, codec=0, headers=()):
    """Produce one batch and return (error code, indexes of the invalid records, error message)."""
    batch = build_batch([(None, value, headers) for value in values], codec=codec)
    partition = {"index": 0, "records": bytes(batch)}
    body = {"transactional_id": None, "acks": -1, "timeout_ms": 20_000}
    body["topic_data"] = [{"name": topic, "partition_data": [partition]}]
    (result,) = kafka.ask(ApiKey.PRODUCE, 8, body).responses[0].partition_responses
    return result.error_code, [each.batch_index for each in result.record_errors], result.error_message


def with_id(schema_id, rest=b"\x02"):
    return struct.pack(">BI", 0, schema_id) + rest


def test_records_must_have_a_schema_of_their_topic(broker):
    topic_schema = ask(broker.registry_url, "POST", "/subjects/checked-value/versions", record("a"))[1]["id"]
    other = ask(broker.registry_url, "POST", "/subjects/other-value/versions", record("b"))[1]["id"]
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, "checked", **{"redpanda.value.schema.id.validation": "true"}).error_code
        assert produce(kafka, "checked", with_id(topic_schema), None, with_id(topic_schema))[0] == 0
        for codec in (0, 1):
            code, indexes, message = produce(
                kafka, "checked", with_id(topic_schema), with_id(other), b"plain", codec=codec
            )
            assert (code, indexes) == (87, [1, 2])
            assert f"schema id {other}" in message
            assert "checked-value" in message
        # A newly registered schema is accepted immediately.
        new = ask(broker.registry_url, "POST", "/subjects/checked-value/versions", record("a", "c="))[1]["id"]
        assert produce(kafka, "checked", with_id(new))[0] == 0
        assert produce(kafka, "checked", with_id(999_999))[0] == 87
        assert not create(kafka, "free").error_code
        assert produce(kafka, "free", b"plain")[0] == 0


def test_a_header_may_name_the_schema(broker):
    def tag(subject, schema):
        guid = ask(broker.registry_url, "POST", f"/subjects/{subject}/versions", schema)[1]["guid"]
        return b"\1" + UUID(guid).bytes

    def send(header, value):
        return produce(kafka, "tagged", value, headers=[("__value_schema_id", header)])

    proto = {"schema": 'syntax = "proto3"; package h; message A {} message B {}', "schemaType": "PROTOBUF"}
    topic_schema, other, messages = (
        tag("Own", record("a", name="Own")),
        tag("x", record("a", name="X")),
        tag("h.B", proto),
    )
    schema_id = ask(broker.registry_url, "GET", "/subjects/Own/versions/1")[1]["id"]
    configs = {
        "redpanda.value.schema.id.validation": "true",
        "redpanda.value.subject.name.strategy": "RecordNameStrategy",
        "schema.validation.depth": "record",
    }
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, "tagged", **configs).error_code
        assert send(topic_schema, b"\x02")[0] == 0
        assert send(with_id(schema_id, b""), b"\x02")[0] == 0
        assert send(messages + b"\x02\x02", b"")[0] == 0
        assert "under the subject h.A" in send(messages + b"\0", b"")[2]
        assert "does not match" in send(topic_schema, b"")[2]
        assert "under the subject X" in send(other, with_id(schema_id))[2]
        assert "not registered" in send(b"\1" + bytes(16), b"\x02")[2]
        assert "neither a schema id nor a GUID" in send(b"\1", with_id(schema_id))[2]


def test_records_that_come_over_http_are_checked_too(broker):
    topic_schema = ask(broker.registry_url, "POST", "/subjects/http-value/versions", record("a"))[1]["id"]
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, "http", **{"redpanda.value.schema.id.validation": "true"}).error_code
    proxy = Proxy(broker.proxy_url)
    good = {"value": b64encode(with_id(topic_schema)).decode()}
    assert proxy.produce("http", good, {"key": "aGk="}, kind=BINARY) == [{"partition": 0, "offset": 0}]
    (refused,) = proxy.produce("http", good, {"value": "aGk="}, kind=BINARY)
    assert (refused["error_code"], refused["offset"]) == (87, -1)
    assert "record 1 of the batch: the value does not start with a schema id" in refused["error"]
    assert proxy.produce("http", {"value": {"a": 1}})[0]["error_code"] == 87


@pytest.mark.parametrize(
    ("strategy", "subject"), [("RecordNameStrategy", "p.B.C"), ("TopicRecordNameStrategy", "{}-p.B.C")]
)
def test_record_name_strategies_select_the_subject(broker, strategy, subject):
    topic = f"by-{strategy.lower()}"
    schema = {
        "schema": 'syntax = "proto3"; package p; message A {} message B { message C {} }',
        "schemaType": "PROTOBUF",
    }
    schema_id = ask(broker.registry_url, "POST", f"/subjects/{subject.format(topic)}/versions", schema)[1][
        "id"
    ]
    configs = {
        "redpanda.value.schema.id.validation": "true",
        "redpanda.value.subject.name.strategy": strategy,
    }
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, topic, **configs).error_code
        assert produce(kafka, topic, with_id(schema_id, b"\x04\x02\x00"))[0] == 0
        code, _, message = produce(kafka, topic, with_id(schema_id, b"\x00"))
        assert code == 87
        assert "p.A" in message


def test_topic_validation_mode_must_be_enabled_in_the_cluster(broker):
    with RawKafka(broker.bootstrap) as kafka:
        result = create(kafka, "compat", **{"confluent.value.schema.validation": "true"})
        assert result.error_code == 40
        assert "enable_schema_id_validation" in result.error_message


def test_record_depth_validates_the_payload_against_its_schema(broker):
    schema_id = ask(broker.registry_url, "POST", "/subjects/deep-value/versions", record("a", "b"))[1]["id"]
    schema = {"schema": '{"type": "object", "properties": {"a": {"type": "integer"}}}', "schemaType": "JSON"}
    other = ask(broker.registry_url, "POST", "/subjects/deepjson-value/versions", schema)[1]["id"]
    configs = {"redpanda.value.schema.id.validation": "true", "schema.validation.depth": "record"}
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, "deep", **configs).error_code
        assert produce(kafka, "deep", with_id(schema_id, b"\x02\x04"))[0] == 0
        code, indexes, message = produce(
            kafka, "deep", with_id(schema_id, b"\x02\x04"), with_id(schema_id, b"\x02")
        )
        assert (code, indexes) == (87, [1])
        assert "b: 1 bytes expected" in message
        assert not create(kafka, "deepjson", **configs).error_code
        assert produce(kafka, "deepjson", with_id(other, b'{"a": 1}'))[0] == 0
        code, indexes, message = produce(kafka, "deepjson", with_id(other, b'{"a": "x"}'))
        assert (code, indexes) == (87, [0])
        assert "a: " in message


@pytest.mark.parametrize("strategy", ["TopicNameStrategy", "TopicRecordNameStrategy"])
def test_ids_are_those_of_the_topics_context(broker, strategy):
    topic = f"shop-{strategy}"
    subject = f"{topic}-value" if strategy == "TopicNameStrategy" else f"{topic}-Order"

    def register(name, schema):
        return ask(broker.registry_url, "POST", f"/subjects/{name}/versions", schema)[1]["id"]

    register(f"{topic}-filler", record("a", "b", "c", name=strategy))
    default_id = register(subject, record("a", "b", name="Order"))
    own_id = register(f":.{strategy}:{subject}", record("a", name="Order"))
    configs = {
        "redpanda.schema.registry.context": f".{strategy}",
        "redpanda.value.schema.id.validation": "true",
        "redpanda.value.subject.name.strategy": strategy,
        "schema.validation.depth": "record",
    }
    with RawKafka(broker.bootstrap) as kafka:
        assert not create(kafka, topic, **configs).error_code
        assert produce(kafka, topic, with_id(own_id))[0] == 0
        assert produce(kafka, topic, with_id(own_id, b"\2\2"))[0] == 87
        code, _, message = produce(kafka, topic, with_id(default_id, b"\2\2"))
        assert code == 87
        assert f"in the context .{strategy}" in message
