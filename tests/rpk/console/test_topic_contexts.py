"""rpk's clients on topics of two Schema Registry contexts, in which schema ID 1 has swapped fields."""

import base64
import json

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from tests.rpk.console.test_display import rpk
from tests.support.brokers.console import Refused
from tests.support.data.sample_records import produce

pytestmark = pytest.mark.integration

PAYMENT = {"payer": "a", "payee": "b"}
TEXT = json.dumps(PAYMENT)
STORED = {"live": b"\0\0\0\0\1\2a\2b", "staged": b"\0\0\0\0\1\2b\2a"}
"""`PAYMENT` in the topic of the default context, and in that of `.staging`."""
STAGING = "redpanda.schema.registry.context=.staging"


def record_schema(*names):
    fields = [{"name": name, "type": "string"} for name in names]
    return Schema(json.dumps({"type": "record", "name": "Payment", "fields": fields}), "AVRO")


@pytest.fixture(scope="module")
def cli(broker, environment):
    def run(*arguments, stdin=None, status=0):
        result = rpk(environment, "topic", *arguments, stdin=stdin)
        assert result.returncode == status, result.stderr
        return result

    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        assert registry.register_schema("live-value", record_schema("payer", "payee")) == 1
        assert registry.register_schema(":.staging:staged-value", record_schema("payee", "payer")) == 1
    run("create", "live", "live-empty")
    run("create", "staged", "staged-empty", "-c", STAGING)
    for topic, value in STORED.items():
        produce(broker.bootstrap, topic, [value])
    return run


def last_value(console, topic):
    offset = console.search(topic=topic)["records"][0]["offset"]
    return base64.b64decode(
        console.query("record", topic=topic, partition=0, offset=offset)["value"]["base64"]
    )


@pytest.mark.parametrize("schema", ["1", "topic"])
def test_produce_encodes_for_the_context_of_each_topic(cli, console, schema):
    lines = "".join(f"{topic} {TEXT}\n" for topic in STORED)
    cli("produce", "-f", r"%t %v\n", "--schema-id", schema, stdin=lines)
    assert {topic: last_value(console, topic) for topic in STORED} == STORED


@pytest.mark.parametrize("flag", ["--use-schema-registry", "--display"])
def test_consume_decodes_in_the_context_of_each_topic(cli, flag):
    lines = cli("consume", *STORED, "-o", "0:1", flag, "-f", r"%v\n").stdout.splitlines()
    assert [json.loads(line) for line in lines] == [PAYMENT, PAYMENT]


def test_query_decodes_in_the_context_of_each_topic(cli):
    sql = "select distinct decode(value)->>'$.payer' from (from live union all from staged)"
    assert cli("query", sql, "-o", "0:1", "--use-schema-registry", "--no-headers").stdout.split() == ["a"]


@pytest.mark.parametrize("topic", STORED)
def test_the_console_displays_in_the_context_of_the_topic(cli, console, topic):
    rows = console.search(topic=topic, decode=True, oldest=True)["records"]
    assert json.loads(rows[0]["value"]["text"]) == PAYMENT


def test_the_console_resolves_subjects_in_the_context_of_the_topic(cli, console, broker):
    cli("create", "bare", "-c", STAGING)
    produce(broker.bootstrap, "bare", [b"\2b\2a"])
    for subject, payer in (("staged-value", "a"), (":.:live-value", "b")):
        (row,) = console.search(topic="bare", value_decoder=f"subject:{subject}")["records"]
        assert json.loads(row["value"]["text"])["payer"] == payer
    assert {":.:live-value", "staged-value"} <= set(console.query("subjects", topic="bare")["subjects"])
    (version,) = console.query("schema.versions", schema="1", topic="bare")["versions"]
    assert version["subject"] == ":.staging:staged-value"


def test_the_console_produces_in_the_context_of_the_topic(cli, console):
    value = {"encoding": "schema", "text": TEXT}
    assert console.plan("record.produce", topic="staged", value=value)["warnings"] == []
    console.change("record.produce", topic="staged", value=value)
    assert last_value(console, "staged") == STORED["staged"]
    with pytest.raises(Refused, match="is not in the schema context"):
        console.plan("record.produce", topic="live", value={**value, "subject": ":.staging:staged-value"})


def test_the_console_moves_a_record_only_where_its_id_has_the_same_schema(cli, console):
    console.plan("records.resend", topic="staged", to="staged-empty", places=[[0, "0"]])
    with pytest.raises(Refused, match="a different schema"):
        console.plan("records.resend", topic="staged", to="live", places=[[0, "0"]])
    edit = {"topic": "live", "original": {"topic": "staged", "partition": 0, "offset": "0"}}
    with pytest.raises(Refused, match="a different schema"):
        console.plan("record.produce", **edit, value={"encoding": "hex", "text": STORED["staged"].hex()})
    console.change("record.produce", **edit, value={"encoding": "schema", "text": TEXT})
    assert last_value(console, "live") == STORED["live"]


def test_copy_compares_the_schemas_of_both_contexts(cli, console, broker):
    assert "a different schema" in cli("copy", "staged", "live-empty", status=1).stderr
    assert console.search(topic="live-empty")["records"] == []
    cli("copy", "staged", "inherits")
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        registry.register_schema(":.twin:any-value", record_schema("payee", "payer"))
    cli("create", "twin", "-c", "redpanda.schema.registry.context=.twin")
    cli("copy", "staged", "twin")
