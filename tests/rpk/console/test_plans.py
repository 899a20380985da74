"""Plans show the harm of a change, and refuse what the cluster would refuse."""

import base64
import json
import subprocess

import pytest
from confluent_kafka import Consumer, TopicPartition

from rpk.console.api.schemas import readable_reasons
from tests.support.brokers.console import Refused
from tests.support.data.sample_records import create_topic, produce

NOTE = 'syntax = "proto3"; message Note { string title = 1; }'


def text(value):
    return {"encoding": "text", "text": value}


def encoded(value, **options):
    return {"encoding": "schema", "text": value, **options}


def register(console, subject, schema, kind="AVRO", **options):
    """Register a subject's first version, and return the prefix of its records."""
    console.change("schema.register", subject=subject, schema=schema, type=kind, **options)
    return b"\0" + console.query("schema", subject=subject, version=1)["id"].to_bytes(4, "big")


def stored_value(console, topic, offset, partition=0):
    record = console.query("record", topic=topic, partition=partition, offset=str(offset))
    return base64.b64decode(record["value"]["base64"])


def rpk(environment, *words):
    subprocess.run(["rpk", *words], env=environment, check=True, capture_output=True, timeout=60)


def first_of(topic):
    return {"topic": topic, "partition": 0, "offset": "0"}


@pytest.mark.integration
def test_aborted_records_are_resent_only_on_request(console, broker):
    source, target = (create_topic(broker.bootstrap, name) for name in ("transfers", "replayed"))
    produce(broker.bootstrap, source, ["kept"])
    produce(broker.bootstrap, source, ["rolled back"], transaction="abort")
    both = {"topic": source, "to": target, "places": [[0, "0"], [0, "1"]]}
    with pytest.raises(Refused, match="UNCOMMITTED_RECORDS"):
        console.plan("records.resend", **{**both, "places": [[0, "1"]]})
    plan = console.plan("records.resend", **both)
    assert "will not be resent" in plan["warnings"][0]
    assert "-o 0:1 " in plan["command"]
    assert console.call("apply", plan=plan["id"])["message"] == "Resent 1 record to replayed."
    assert stored_value(console, target, 0) == b"kept"
    assert "become committed" in console.plan("records.resend", **both, uncommitted=True)["warnings"][0]
    edit = console.plan(
        "record.produce", topic=target, value=text("x"), original={**first_of(source), "offset": "1"}
    )
    assert (edit["confirmation"], "aborted" in edit["warnings"][0]) == (target, True)


@pytest.mark.smoke
def test_dead_letters_return_to_their_partitions(console, broker):
    dead, home = create_topic(broker.bootstrap, "letters"), create_topic(broker.bootstrap, "home", 4)
    origins = [
        {"transform.topic": home, "transform.partition": "3"},
        {"__connect.errors.topic": home, "__connect.errors.partition": "1"},
        {"kafka_dlt-original-topic": home, "kafka_dlt-original-partition": b"\0\0\0\2"},
        {"transform.topic": home, "transform.partition": "4"},
        {"transform.topic": "elsewhere", "transform.partition": "0"},
    ]
    produce(
        broker.bootstrap,
        dead,
        [{"key": "k", "value": str(at), "headers": each} for at, each in enumerate(origins)],
    )
    console.change("records.resend", topic=dead, to=home, places=[[0, "0"], [0, "1"], [0, "2"]])
    assert [stored_value(console, home, 0, partition) for partition in (3, 1, 2)] == [b"0", b"1", b"2"]
    plan = console.plan("records.resend", topic=dead, to=home, places=[[0, "3"], [0, "4"]])
    assert plan["warnings"][0].startswith("2 records will be partitioned by key")
    for key, partition in (("k", "3"), ("other", "by key")):
        edit = console.plan("record.produce", topic=home, key=text(key), original=first_of(dead))
        assert edit["steps"][0]["new"] == partition


@pytest.mark.integration
def test_a_record_that_does_not_fit_the_subject_needs_a_confirmation(console, broker):
    topic, plain = (create_topic(broker.bootstrap, name) for name in ("people", "plain"))
    prefix = register(console, "people-value", '{"type": "object", "required": ["id"]}', "JSON")
    register(console, "other", '"string"')
    for value, warning in (
        (text('{"id": 1}'), "has no schema ID"),
        (encoded('"a"', subject="other"), "not a version of people-value"),
        ({"encoding": "hex", "text": (prefix + b"{}").hex()}, "does not match schema"),
    ):
        plan = console.plan("record.produce", topic=topic, value=value)
        assert (plan["confirmation"], warning in plan["warnings"][0]) == (topic, True)
    produce(broker.bootstrap, plain, ["text"])
    assert console.plan("records.resend", topic=plain, to=topic, places=[[0, "0"]])["confirmation"] == topic
    plan = console.plan("record.produce", topic=topic, value=encoded('{\n  "id": 1.10,\n  "s": "a  b"\n}'))
    assert (plan["confirmation"], plan["warnings"]) == ("", [])
    console.call("apply", plan=plan["id"])
    assert stored_value(console, topic, 0) == prefix + b'{"id":1.10,"s":"a  b"}'


@pytest.mark.integration
def test_an_edit_shows_its_diff_and_keeps_unknown_fields(console, broker):
    topic = create_topic(broker.bootstrap, "notes")
    note = register(console, "notes-value", NOTE, "PROTOBUF") + b"\0\x0a\x03old"
    produce(broker.bootstrap, topic, [{"value": note, "headers": {"h": "1"}}, note + b"\x12\x01x"])
    edit = {"topic": topic, "value": encoded('{"title": "new"}')}
    plan = console.plan("record.produce", **edit, original=first_of(topic))
    assert plan["warnings"] == []
    assert plan["diff"] == [
        *("@@ value @@", " {", '-  "title": "old"', '+  "title": "new"', " }"),
        *("@@ headers @@", "-h: '1'"),
    ]
    with pytest.raises(Refused, match="LOSSY_EDIT"):
        console.plan("record.produce", **edit, original={**first_of(topic), "offset": "1"})


@pytest.mark.integration
def test_a_plan_refuses_the_records_that_the_topic_refuses(console, broker, environment):
    rpk(environment, "cluster", "config", "set", "enable_schema_id_validation", "redpanda")
    source = create_topic(broker.bootstrap, "keyless")
    produce(broker.bootstrap, source, [bytes(range(256))])
    for name, configs, error in (
        ("compacted", {"cleanup_policy": "compact"}, "has no key"),
        ("tiny", {"max_message_bytes": "100"}, "MESSAGE_TOO_LARGE"),
        ("validated", {"redpanda_value_schema_id_validation": "true"}, "names no schema"),
    ):
        topic = create_topic(broker.bootstrap, name, **configs)
        with pytest.raises(Refused, match=error):
            console.plan(
                "record.produce", topic=topic, value={"encoding": "hex", "text": bytes(range(256)).hex()}
            )
        with pytest.raises(Refused, match=f"0/0.*{error}"):
            console.plan("records.resend", topic=source, to=topic, places=[[0, "0"]])
    with pytest.raises(Refused, match="has no schema ID"):
        console.plan("record.produce", topic="validated", value=text("plain"))
    register(console, "validated-value", '"string"')
    console.change("record.produce", topic="validated", value=encoded('"typed"'))


@pytest.mark.integration
def test_a_resend_fits_its_batches_to_the_topic(console, broker):
    source = create_topic(broker.bootstrap, "many")
    target = create_topic(
        broker.bootstrap, "narrow", max_message_bytes="2000", compression_type="uncompressed"
    )
    produce(broker.bootstrap, source, [b"x" * 200] * 50)
    places = [[0, str(offset)] for offset in range(50)]
    assert console.change("records.resend", topic=source, to=target, places=places)["message"].startswith(
        "Resent 50"
    )


@pytest.mark.integration
def test_emptying_names_the_groups_and_keeps_later_records(console, broker):
    topic = create_topic(broker.bootstrap, "emptied", 2)
    with pytest.raises(Refused, match="already empty"):
        console.plan("topic.empty", topic=topic)
    produce(broker.bootstrap, topic, [{"value": "old", "partition": 0}] * 3)
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "billing"})
    consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    consumer.close()
    plans = [console.plan(operation, topic=topic) for operation in ("topic.empty", "topic.delete")]
    for plan in plans:
        assert (plan["confirmation"], plan["warnings"][0]) == (
            topic,
            "It is read by 1 consumer group: billing.",
        )
    produce(broker.bootstrap, topic, [{"value": "new", "partition": 0}])
    console.call("apply", plan=plans[0]["id"])
    partition = console.query("topic", topic=topic)["partitions"][0]
    assert (partition["start"], partition["end"]) == ("3", "4")
    with pytest.raises(Refused, match="includes delete"):
        console.plan("topic.empty", topic=create_topic(broker.bootstrap, "table", cleanup_policy="compact"))


@pytest.mark.integration
def test_protected_topics_and_subjects_are_refused(console, broker, environment):
    register(console, "money", json.dumps({"type": "fixed", "name": "Money", "size": 8}))
    register(console, "price", '["null", "Money"]', references="Money:money:1")
    with pytest.raises(Refused, match="referenced by price"):
        console.plan("subject.delete", subject="money")
    with pytest.raises(Refused, match="invalid"):
        console.plan("schema.register", subject="unborn", schema="{", type="AVRO")
    rpk(environment, "registry", "mode", "set", "price", "--mode", "READONLY")
    with pytest.raises(Refused, match="READONLY mode"):
        console.plan("subject.delete", subject="price")
    with pytest.raises(Refused, match="INTERNAL_TOPIC"):
        console.plan(
            "topic.configure",
            topic=create_topic(broker.bootstrap, "_redpanda.own"),
            set=["retention.ms=1000"],
        )
    rpk(environment, "cluster", "config", "set", "kafka_nodelete_topics", '["_schemas", "ledger"]')
    with pytest.raises(Refused, match="kafka_nodelete_topics"):
        console.plan("topic.delete", topic=create_topic(broker.bootstrap, "ledger"))


def test_compatibility_messages_become_sentences():
    messages = [
        "{errorType:'TYPE_MISMATCH', description:'int cannot read 'a'', path:'/fields/0'}",
        "{errorType:'NAME_MISMATCH', description:'The name has changed (path '/name')', additionalInfo:'expected: A'}",
        "{errorType:'TYPE_NARROWED', description:'numbers must be integers', path:'#/properties/a/properties/b'}",
        "{oldSchemaVersion: 3}",
        '{oldSchema: \'{"description":"x"}\'}',
        "{validateFields: 'false', compatibility: 'BACKWARD'}",
        "anything else",
    ]
    assert readable_reasons(messages) == [
        "int cannot read 'a' (at /fields/0)",
        "The name has changed (path '/name')",
        "in the field a.b, numbers must be integers (at #/properties/a/properties/b)",
        "it was compared with version 3",
        "the compatibility level is BACKWARD",
        "anything else",
    ]


@pytest.mark.integration
def test_a_limit_that_is_lowered_after_the_plan_fails_the_change(console, broker):
    topic = create_topic(broker.bootstrap, "shrunk")
    plan = console.plan(
        "record.produce", topic=topic, value={"encoding": "hex", "text": bytes(range(256)).hex()}
    )
    console.change("topic.configure", topic=topic, set=["max.message.bytes=100"])
    with pytest.raises(Refused, match=r"not acknowledged.*MESSAGE_TOO_LARGE"):
        console.call("apply", plan=plan["id"])
