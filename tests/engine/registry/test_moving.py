"""Migrating a registry by copying `_schemas`, between clusters and from other registries."""

import json

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask, record

pytestmark = pytest.mark.integration

PROTO = 'syntax = "proto3";\n// a comment\nmessage   A { int32 a = 1; }'


def records_of(bootstrap):
    """Return (key, value) of all records in `_schemas`, without headers, which some tools drop."""
    settings = {"bootstrap.servers": bootstrap, "group.id": "copy", "auto.offset.reset": "earliest"}
    consumer = Consumer({**settings, "enable.partition.eof": True})
    consumer.subscribe(["_schemas"])
    result = []
    while (message := consumer.poll(30)) is not None and message.error() is None:
        result.append((message.key(), message.value()))
    consumer.close()
    return result


def write(bootstrap, records):
    producer = Producer({"bootstrap.servers": bootstrap})
    for key, value in records:
        producer.produce("_schemas", value, key)
    assert producer.flush(30) == 0


def create(bootstrap, policy):
    topic = NewTopic("_schemas", 1, 1, config={"cleanup.policy": policy})
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([topic])["_schemas"].result(30)


def state(url):
    """Return the registry's state as clients see it."""
    result = {"/config": ask(url, "GET", "/config")}
    for subject in ask(url, "GET", "/subjects?deleted=true")[1]:
        for version in ask(url, "GET", f"/subjects/{subject}/versions?deleted=true")[1]:
            path = f"/subjects/{subject}/versions/{version}?deleted=true"
            result[path] = ask(url, "GET", path)
    return result


def test_copying_the_schemas_topic_migrates_the_registry(tmp_path):
    with (
        BrokerProcess(tmp_path / "old", registry={}) as old,
        BrokerProcess(tmp_path / "new", registry={}) as new,
    ):
        ask(old.registry_url, "PUT", "/config", {"compatibility": "FULL"})
        for schema in (record("a"), record("a", "b=")):
            assert ask(old.registry_url, "POST", "/subjects/s/versions", schema)[0] == 200
        proto = {"schema": PROTO, "schemaType": "PROTOBUF"}
        number = ask(old.registry_url, "POST", "/subjects/p/versions", proto)[1]["id"]
        ask(old.registry_url, "POST", "/subjects/gone/versions", record("z"))
        for path in ("/subjects/gone", "/subjects/gone?permanent=true", "/subjects/s/versions/1"):
            assert ask(old.registry_url, "DELETE", path)[0] == 200

        create(new.bootstrap, "compact")
        write(new.bootstrap, records_of(old.bootstrap))
        assert state(new.registry_url) == state(old.registry_url)
        # An existing schema keeps its id, and a new one gets an unused id.
        assert ask(new.registry_url, "POST", "/subjects/p/versions", proto)[1]["id"] == number
        assert ask(new.registry_url, "POST", "/subjects/next/versions", record("n"))[1]["id"] == number + 2


def test_schemas_of_other_registries_keep_their_ids(tmp_path):
    with BrokerProcess(tmp_path / "broker", registry={}) as broker:
        with pytest.raises(KafkaException, match=r"would delete the schemas.*cleanup\.policy=compact"):
            create(broker.bootstrap, "delete")
        create(broker.bootstrap, "compact")

        # In Redpanda's formatting, which differs from the canonical text.
        key = {"keytype": "SCHEMA", "subject": "s", "version": 3, "magic": 1, "seq": 40, "node": 1}
        value = {
            "subject": "s",
            "version": 3,
            "id": 17,
            "schemaType": "PROTOBUF",
            "schema": PROTO,
            "deleted": False,
        }
        write(broker.bootstrap, [(json.dumps(key), json.dumps(value)), ("no JSON", "at all")])
        assert ask(broker.registry_url, "GET", "/schemas/ids/17")[1]["schema"] == PROTO
        same = {"schema": PROTO.replace("// a comment", ""), "schemaType": "PROTOBUF"}
        assert ask(broker.registry_url, "POST", "/subjects/s", same)[1]["version"] == 3

        # An invalid schema that another registry accepted can be re-registered, and valid versions may follow it.
        old = {"type": "record", "name": "L", "fields": [{"name": "a-b", "type": "string", "default": None}]}
        key = {"keytype": "SCHEMA", "subject": "old", "version": 1, "magic": 1}
        text = json.dumps(old, separators=(",", ":"))
        value = {"subject": "old", "version": 1, "id": 30, "schema": text, "deleted": False}
        write(broker.bootstrap, [(json.dumps(key), json.dumps(value))])
        again = {"schema": json.dumps(old, indent=1)}
        assert ask(broker.registry_url, "POST", "/subjects/old/versions", again)[1]["id"] == 30
        assert ask(broker.registry_url, "POST", "/subjects/old", again)[1]["version"] == 1
        assert ask(broker.registry_url, "POST", "/subjects/new/versions", again)[0] == 422
        for field, is_compatible in (("c", False), ("c=", True)):
            reply = ask(
                broker.registry_url, "POST", "/compatibility/subjects/old/versions", record(field, name="L")
            )
            assert reply == (200, {"is_compatible": is_compatible})
