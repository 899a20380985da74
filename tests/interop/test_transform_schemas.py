"""Transforms that convert formats, read by Confluent's deserializers."""

import asyncio
import json

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.duration_pb2 import Duration

from engine.base.errors import OperatingError
from engine.transforms.runner import Code, Language, Limits, Runner
from engine.wire.records import build_batch
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.transforms import Transforms

pytestmark = pytest.mark.interop

AVRO = {
    "type": "record",
    "name": "Span",
    "fields": [{"name": "seconds", "type": "long"}, {"name": "nanos", "type": ["null", "int"]}],
}
SCHEMAS = {
    "json": Schema('{"type": "object"}', "JSON"),
    "avro": Schema(json.dumps(AVRO), "AVRO"),
    "proto": Schema('syntax = "proto3"; message Span { int64 seconds = 1; int32 nanos = 2; }', "PROTOBUF"),
    "back": Schema('{"type": "object", "required": ["nanos"]}', "JSON"),
}
SCRIPTS = {
    "js": """import { decode, encode } from "rpk-transform/schemas"
export const format = "bytes"
export default (record) => ({ value: encode("OUTPUT-value", decode(record.value, "BARE")) })
""",
    "py": """from rpk_transform.schemas import decode, encode
def transform(record):
    record.value = encode("OUTPUT-value", decode(record.value, "BARE"))
    return record
""",
}


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), registry={}) as started:
        yield started


@pytest.fixture
def registry(broker):
    with SchemaRegistryClient({"url": broker.registry_url}) as client:
        yield client


@pytest.mark.parametrize("language", SCRIPTS)
def test_json_becomes_avro_and_then_protobuf(broker, registry, language):
    transforms = Transforms(broker)
    topics = plain, avro, proto, back = [f"{language}-{each}" for each in SCHEMAS]
    transforms.create(*topics)
    for topic, schema in zip(topics, SCHEMAS.values(), strict=True):
        registry.register_schema(f"{topic}-value", schema)
    for source, output, bare in ((plain, avro, f"{plain}-value"), (avro, proto, ""), (proto, back, "")):
        script = SCRIPTS[language].replace("OUTPUT", output).replace("BARE", bare)
        assert (
            transforms.deploy(
                output, script, output, topic=source, on_error="skip", file_name=f"code.{language}"
            )[0]
            == 200
        )
    value = {"seconds": 2**53 + 1, "nanos": 7}
    transforms.produce(plain, ['{"seconds": "never"}', json.dumps(value)])

    def read(topic, deserializer):
        return deserializer(transforms.messages(topic, 1)[0].value(), SerializationContext(topic, "value"))

    assert read(avro, AvroDeserializer(registry)) == value
    assert read(proto, ProtobufDeserializer(Duration)) == Duration(**value)
    assert read(back, lambda data, _: json.loads(data[5:])) == {"seconds": str(2**53 + 1), "nanos": 7}
    for name in topics[1:]:
        transforms.call("DELETE", f"/{name}")


@pytest.mark.parametrize("language", SCRIPTS)
def test_well_known_protobuf_types_are_converted_in_the_sandbox(broker, registry, language):
    fields = {
        "timestamp": ("Timestamp", "2026-01-01T00:00:00.500Z"),
        "duration": ("Duration", "1.500s"),
        "field_mask": ("FieldMask", "a.b,c"),
        "struct": ("Struct", {"a": ["b", None]}),
        "wrappers": ("BytesValue", "YQ=="),
    }
    imports = "".join(f'import "google/protobuf/{file}.proto"; ' for file in fields)
    members = "".join(
        f"google.protobuf.{kind} f{number} = {number}; "
        for number, (kind, _) in enumerate(fields.values(), 1)
    )
    value = {f"f{number}": example for number, (_, example) in enumerate(fields.values(), 1)}
    transforms = Transforms(broker)
    topics = plain, proto, back = [f"known-{language}-{each}" for each in ("json", "proto", "back")]
    transforms.create(*topics)
    schema = Schema(f'syntax = "proto3"; {imports} message M {{ {members} }}', "PROTOBUF")
    for topic, each in zip(topics, (SCHEMAS["json"], schema, SCHEMAS["json"]), strict=True):
        registry.register_schema(f"{topic}-value", each)
    for source, output, bare in ((plain, proto, f"{plain}-value"), (proto, back, "")):
        script = SCRIPTS[language].replace("OUTPUT", output).replace("BARE", bare)
        assert transforms.deploy(output, script, output, topic=source, file_name=f"code.{language}")[0] == 200
    transforms.produce(plain, [json.dumps(value)])
    assert json.loads(transforms.messages(back, 1)[0].value()[5:]) == value
    for name in topics[1:]:
        transforms.call("DELETE", f"/{name}")


def test_an_outage_cannot_be_caught_and_a_slow_registry_is_no_timeout():
    source = b"""from rpk_transform import schemas
def transform(record):
    try:
        record.value = schemas.encode("s", 1)
        return record
    except BaseException:
        return None
"""
    outages = [OperatingError("no leader")]

    async def registry(_request):
        if outages:
            raise outages.pop()
        await asyncio.sleep(1)
        return b'{"id": 3, "type": "JSON", "text": "{}", "imports": []}'

    async def scenario():
        code = Code(
            language=Language.PYTHON, source=source, name="t", input_topic="in", output_topics=("out",)
        )
        runner, batch = (
            await Runner.start(code, Limits(record_ms=500), registry=registry),
            bytes(build_batch([(None, b"v")])),
        )
        try:
            with pytest.raises(OperatingError, match="no leader"):
                await runner.run(batch, 0, leave_out=("in/0", "is skipped"))
            assert b"\0\0\0\0\x031" in (await runner.run(batch, 0)).outputs[0].records
        finally:
            await runner.stop()

    asyncio.run(scenario())


def test_a_transform_needs_an_acl_for_another_topics_subject(tmp_path):
    cluster = {"kafka_enable_authorization": True, "superusers": ["ANONYMOUS"]}
    script = """import { newClient } from "@redpanda-data/transform-sdk-sr"
newClient().createSchema("%s-value", { schema: '"int"', format: 0 })
export default (record) => record"""
    with BrokerProcess(tmp_path, cluster=cluster) as broker:
        transforms = Transforms(broker)
        transforms.create("in", "out")
        assert transforms.deploy("t", script % "out", "out", topic="in")[0] == 200
        assert (
            "User:transform-t may not write"
            in transforms.deploy("t", script % "payroll", "out", topic="in")[1]["message"]
        )
