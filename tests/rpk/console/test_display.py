"""The display form of records in the console and in `rpk topic consume --display`, on a real broker."""

import base64
import csv
import io
import json
import subprocess
import sys

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from tests.support.brokers.console import Refused
from tests.support.data.sample_records import create_topic, produce
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration

PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}
SCHEMAS = {
    "AVRO": json.dumps({"type": "record", "name": "Item", "fields": [{"name": "price", "type": PRICE}]}),
    "PROTOBUF": 'syntax = "proto3"; message Job { string name = 1; bool done = 2; }',
    "JSON": '{"type": "object", "required": ["n"]}',
}
ITEM = b"\x04\x07\xd0"
SHOWN = [
    '{"price":20.00}',
    '{"name": "é", "done": false}',
    '{"name": "", "done": false}',
    '{"m":"é"}',
    '["ж", 1.10]',
]


@pytest.fixture(scope="module")
def prefixes(broker):
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        return {
            kind: b"\0" + registry.register_schema(f"{kind}-value", Schema(text, kind)).to_bytes(4)
            for kind, text in SCHEMAS.items()
        }


@pytest.fixture(scope="module")
def mixed(broker, prefixes):
    """A topic whose values are displayed as `SHOWN`. Offset 2 has an unknown field, and 3 violates its schema."""
    topic = create_topic(broker.bootstrap, "mixed")
    values = [
        {"key": b"k", "value": prefixes["AVRO"] + ITEM, "headers": [("trace", b"12")]},
        prefixes["PROTOBUF"] + b"\0\x0a\x02\xc3\xa9",
        prefixes["PROTOBUF"] + b"\0\x18\x01",
        prefixes["JSON"] + rb'{"m":"\u00e9"}',
        rb'["\u0436", 1.10]',
    ]
    produce(broker.bootstrap, topic, values)
    return topic


def rpk(environment, *words, stdin=None):
    return subprocess.run(
        [sys.executable, "-m", "rpk", *words],
        env=environment,
        input=stdin,
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS_MAX,
        check=False,
    )


def test_table_panel_search_and_consume_agree(console, environment, mixed):
    rows = console.search(topic=mixed, decode=True, oldest=True)["records"]
    assert [row["value"]["text"] for row in rows] == SHOWN
    assert rows[0]["size"] == 1 + 8 + 7
    for offset, shown in enumerate(SHOWN):
        place = {"topic": mixed, "decode": True, "partition": 0}
        assert console.query("record", **place, offset=str(offset))["value"]["display"] == shown
        assert [row["offset"] for row in console.search(**place, text=shown)["records"]] == [str(offset)]
    consumed = rpk(environment, "topic", "consume", mixed, "-o", ":end", "--display", "-f", r"%v\n")
    assert (consumed.stdout.splitlines(), consumed.returncode) == (SHOWN, 1)
    assert "1 of 5 records could not be decoded" in consumed.stderr


def test_text_is_the_encodable_form(console, mixed):
    values = [
        console.query("record", topic=mixed, decode=True, partition=0, offset=str(at))["value"]
        for at in range(5)
    ]
    assert [(each["text"], each["lossless"]) for each in values] == [
        ('{"price":20.00}', True),
        ('{"name": "é"}', True),
        ("{}", False),
        (None, False),
        (r'["\u0436", 1.10]', True),
    ]
    assert json.loads(values[0]["indented"]) == json.loads(values[0]["text"])
    assert [each["display_encodable"] for each in values] == [True, True, False, False, False]
    assert "20.00" in values[0]["display_indented"]
    assert "does not describe" in values[2]["error"]
    assert (values[3]["kind"], "required" in values[3]["error"]) == ("binary", True)


def test_integer_keys_are_not_schema_ids(console, broker, prefixes):
    topic = create_topic(broker.bootstrap, "integers")
    # The first key is also a valid record of the value schema; the last ones are unknown schema IDs of another size.
    keys = [prefixes["AVRO"] + ITEM, *((at << 32).to_bytes(8) for at in range(1, 25))]
    keys += [(at << 8).to_bytes(6) for at in range(100, 125)]
    produce(broker.bootstrap, topic, [{"key": key, "value": b"plain"} for key in keys])
    produce(broker.bootstrap, topic, [prefixes["PROTOBUF"] + b"\0\x10\x01"])
    request = {"topic": topic, "decode": True, "oldest": True}
    rows = console.search(**request, limit=25)["records"]
    assert {(row["key"]["kind"], row["key"]["error"]) for row in rows} == {("binary", None)}
    assert len(console.search(**request, text='"done":true')["records"]) == 1
    (match,) = console.search(**request, key_decoder="int64", where=f"key = {2 << 32}")["records"]
    assert match["key"]["text"] == str(2 << 32)


@pytest.mark.usefixtures("prefixes")
def test_a_chosen_decoder_applies_to_data_without_a_schema_id(console, broker):
    topic = create_topic(broker.bootstrap, "bare")
    produce(broker.bootstrap, topic, [b"\x0a\x02hi"])

    def value(decoder):
        return console.search(topic=topic, value_decoder=decoder)["records"][0]["value"]

    assert value("subject:PROTOBUF-value")["text"] == '{"name": "hi", "done": false}'
    assert [value(each)["text"] for each in ("hex", "int32", "text")] == ["0a 02 68 69", "167929961", "\n␂hi"]
    assert value("uuid")["error"] == "uuid needs 16 bytes, but it has 4"
    assert "does not match the latest schema" in value("subject:AVRO-value")["error"]
    for decoder, message in (("int", "unknown decoder"), ("subject:absent", "absent")):
        with pytest.raises(Refused, match=message):
            value(decoder)


def test_exports_mark_decoded_fields_and_can_be_produced(console, broker, environment, mixed):
    def export(format):
        events = console.events(
            "records.export", topic=mixed, decode=True, format=format, places=[[0, "0"], [0, "4"]]
        )
        return "".join(event["text"] for event in events)

    rows = [(row["value"], row["decoded"]) for row in csv.DictReader(io.StringIO(export("csv")))]
    assert rows == [(SHOWN[0], "value"), (r'["\u0436", 1.10]', "")]
    lines = export("jsonl").splitlines()
    assert [json.loads(line).get("decoded") for line in lines] == ["value", None]
    create_topic(broker.bootstrap, "copy")
    schema = console.query("record", topic=mixed, decode=True, partition=0, offset="0")["value"]
    produced = rpk(
        environment, "topic", "produce", "copy", "-f", "json", "--schema-id", schema["schema"], stdin=lines[0]
    )
    assert produced.returncode == 0, produced.stderr
    assert (
        console.query("record", topic="copy", partition=0, offset="0")["value"]["base64"] == schema["base64"]
    )


@pytest.mark.parametrize("key_decoder", ["hex", "int64", "text"])
def test_exports_without_a_lossless_form_replay_the_stored_bytes(
    console, broker, environment, prefixes, key_decoder
):
    source, copy = (create_topic(broker.bootstrap, f"{name}-{key_decoder}") for name in ("lossy", "replayed"))
    key, values = (255).to_bytes(8), [prefixes["PROTOBUF"] + b"\0\x18\x01", prefixes["JSON"] + b"{}"]
    produce(broker.bootstrap, source, [{"key": key, "value": value} for value in values])
    request = {"topic": source, "decode": True, "key_decoder": key_decoder, "places": [[0, "0"], [0, "1"]]}
    text = "".join(event["text"] for event in console.events("records.export", **request, format="jsonl"))
    assert '"decoded"' not in text
    produced = rpk(environment, "topic", "produce", copy, "-f", "json", stdin=text)
    assert produced.returncode == 0, produced.stderr
    for offset, value in enumerate(values):
        record = console.query("record", topic=copy, partition=0, offset=str(offset))
        assert [base64.b64decode(record[side]["base64"]) for side in ("key", "value")] == [key, value]
