"""Message indexes of Protobuf records follow the producer's schema, also for schemas that earlier releases stored."""

import base64
import itertools
import json
import uuid

import pytest
from confluent_kafka import Producer

from engine.registry.model import Schema, SchemaType, Version
from engine.registry.records import encode
from engine.registry.table import CHANGE_ID_HEADER
from engine.schemas import protobuf_schemas
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.protobuf_text import message_index_paths
from engine.schemas.source import InvalidSchema, Source
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask, record

WRITTEN = """syntax = "proto3";

message Event {
  message Created {
    string created_by = 1;
  }
  message Deleted {
    string deleted_by = 1;
  }
  map<string, string> tags = 1;
}
"""
FIELDS_FIRST = """syntax = "proto3";

message Event {
  map<string, string> tags = 1;
  message Created {
    string created_by = 1;
  }
  message Deleted {
    string deleted_by = 1;
  }
}
"""
DELETED = b"\x04\x00\x02" + b"\x0a\x01x"


def indexes(text):
    return dict(message_index_paths(protobuf_schemas.compiled(Source(text))[-1]))


def test_a_nested_message_before_a_map_keeps_its_index():
    parsed = protobuf_schemas.parse(Source(WRITTEN))
    assert (parsed.text, parsed.fields_first) == (WRITTEN, FIELDS_FIRST)
    records = ProtobufRecords(Source(parsed.text), "Event.Deleted")
    assert records.encode(b'{"deletedBy": "x"}') == DELETED
    assert json.loads(records.decode(DELETED)) == {"deletedBy": "x"}


@pytest.mark.parametrize("normalize", [False, True])
@pytest.mark.parametrize(
    "declarations",
    [
        ("message A {}", "map<int32, A> z = 9;", "map<int32, A> y = 8;", "optional group G = 3 {}"),
        ("message A {}", "oneof o { group G = 7 {} group H = 2 {} }", "map<int32, A> m = 4;"),
        ("message A {}", "extend M { optional group G = 100 {} }", "extend M { optional group H = 101 {} }", "map<int32, A> m = 1;"),
    ],
)  # fmt: skip
def test_message_indexes_survive_any_order_of_maps_and_groups(declarations, normalize):
    for body in itertools.permutations(declarations):
        text = f'syntax = "proto2"; message M {{ extensions 100 to 200; {" ".join(body)} }}'
        stored = protobuf_schemas.parse(Source(text), normalize=normalize).text
        assert indexes(stored) == indexes(text), text
        assert protobuf_schemas.parse(Source(stored), normalize=normalize).text == stored


def test_descriptor_without_an_equivalent_proto_text_is_rejected():
    text = 'syntax = "proto2"; message M { oneof o { group G = 1 {} group H = 2 {} } message A {} }'
    file = protobuf_schemas.compiled(Source(text))[-1]
    file.message_type[0].nested_type.sort(key=lambda each: "GAH".index(each.name))
    with pytest.raises(InvalidSchema, match="nested types of M"):
        protobuf_schemas.parse(Source(base64.b64encode(file.SerializeToString()).decode()))


@pytest.mark.parametrize(
    ("data", "reason"),
    [(b"\x04\x00\x00\x0a\x01x", r"no message at the indexes \[0, 0\]"), (b"\x01\x00", "not zigzag")],
)
def test_indexes_that_name_no_message_are_refused(data, reason):
    with pytest.raises(ValueError, match=reason):
        ProtobufRecords(Source(FIELDS_FIRST)).decode(data)


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("registry"), registry={}) as process:
        assert ask(process.registry_url, "POST", "/subjects/first/versions", record("a"))[0] == 200
        yield process


class Context:
    """An empty context of the registry."""

    def __init__(self, broker):
        self._broker = broker
        self._name = f":.c{uuid.uuid4().hex}:"

    def store_as_previous_release(self, *subjects):
        """Store `WRITTEN` under id 1, as the previous release wrote it to `_schemas`."""
        producer = Producer({"bootstrap.servers": self._broker.bootstrap})
        for subject in subjects:
            new = encode(Version(self._name + subject, 1, 1, Schema(SchemaType.PROTOBUF, FIELDS_FIRST)))
            producer.produce("_schemas", new.value, new.key, headers=[(CHANGE_ID_HEADER, b"change")])
        assert producer.flush(60) == 0

    def ask(self, method, path, text=None, **more):
        body = more or None if text is None else {"schemaType": "PROTOBUF", "schema": text, **more}
        status, reply = ask(self._broker.registry_url, method, path.format(self._name), body)
        assert status == 200, reply
        return reply

    def register(self, subject, text, **more):
        return self.ask("POST", f"/subjects/{{}}{subject}/versions", text, **more)["id"]

    def text(self, subject):
        return self.ask("GET", f"/subjects/{{}}{subject}/versions/1?deleted=true")["schema"]


@pytest.fixture
def context(broker):
    return Context(broker)


@pytest.mark.integration
def test_different_nested_order_gets_a_new_schema_id(context):
    assert (context.register("a", FIELDS_FIRST), context.register("a", WRITTEN)) == (1, 2)
    assert context.text("a") == FIELDS_FIRST


@pytest.mark.integration
def test_reregistering_a_reordered_schema_keeps_its_id_and_restores_its_order(context):
    context.store_as_previous_release("a", "b", "deleted")
    context.ask("DELETE", "/subjects/{}deleted/versions/1")
    assert context.ask("POST", "/subjects/{}a", WRITTEN)["id"] == 1
    assert context.text("a") == FIELDS_FIRST

    assert [context.register(subject, WRITTEN) for subject in ("a", "a", "b")] == [1, 1, 1]
    assert context.ask("GET", "/subjects/{}a/versions") == [1]
    assert context.ask("GET", "/schemas/ids/1?subject={}a")["schema"] == WRITTEN
    assert {context.text(subject) for subject in ("a", "b", "deleted")} == {WRITTEN}
    assert "deleted" not in {
        name.rpartition(":")[2] for name in context.ask("GET", "/subjects?subjectPrefix={}")
    }
    assert context.register("a", FIELDS_FIRST) == 2


@pytest.mark.integration
def test_reordered_schema_keeps_its_id_in_a_new_subject(context):
    context.store_as_previous_release("a")
    assert context.register("new", WRITTEN) == 1
    assert (context.text("a"), context.text("new")) == (WRITTEN, WRITTEN)


@pytest.mark.integration
def test_order_confirmed_by_a_registration_is_never_changed(context):
    context.store_as_previous_release("a")
    assert (context.register("a", FIELDS_FIRST), context.register("a", WRITTEN)) == (1, 2)
    assert context.text("a") == FIELDS_FIRST


@pytest.mark.integration
def test_read_only_subject_matches_a_reordered_schema_without_correcting_it(context):
    context.store_as_previous_release("a")
    context.ask("PUT", "/mode/{}a", mode="READONLY")
    assert context.register("a", WRITTEN) == 1
    assert context.text("a") == FIELDS_FIRST


@pytest.mark.integration
def test_reordered_schema_can_be_imported_again(context):
    context.store_as_previous_release("a")
    context.ask("PUT", "/mode/{}new", mode="IMPORT")
    assert context.register("new", WRITTEN, id=1, version=1) == 1
    assert (context.text("a"), context.text("new")) == (WRITTEN, WRITTEN)
