"""Property tests that compare our Avro and Protobuf record encoding with Confluent's Python serializers.

The serializers use Confluent's in-memory registry. Our codecs get each schema as our registry would store it.
"""

import datetime
import itertools
import json
import math
import uuid
from decimal import Decimal

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st

from engine.schemas import avro_schemas, protobuf_schemas
from engine.schemas.avro_records import AvroRecords
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.protobuf_text import message_index_paths
from engine.schemas.source import Source
from tests.support.properties import examples

pytestmark = pytest.mark.interop

CONTEXT = SerializationContext("t", MessageField.VALUE)
PREFIX_BYTES = 5
TEXT = st.sampled_from(["", "A", "12", "NaN", "string", "é\0"]) | st.text(
    st.characters(codec="utf-8"), max_size=3
)
BYTES = st.sampled_from([b"", b"A", b"12"]) | st.binary(max_size=3)


def signed(bits):
    return st.integers(-2, 2) | st.integers(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1)


def floats(bits):
    return st.sampled_from([math.nan, math.inf, -0.0, 1.0]) | st.floats(width=bits, allow_nan=False)


@pytest.fixture(scope="module")
def registry():
    return SchemaRegistryClient.new_client({"url": "mock://"})


# ---- Avro

PRIMITIVES = {
    "null": st.none(),
    "boolean": st.booleans(),
    "int": signed(32),
    "long": signed(64),
    "float": floats(32),
    "double": floats(64),
    "string": TEXT,
    "bytes": BYTES,
}
LOGICAL = [
    ("int", "date", st.dates()),
    ("long", "time-micros", st.times()),
    (
        "long",
        "timestamp-micros",
        st.datetimes(timezones=st.just(datetime.UTC)),
    ),
    ("string", "uuid", st.builds(uuid.UUID, int=st.integers(0, 2**128 - 1))),
]


def decimals(precision, scale):
    # Unscaled values from 45 to 57 encode as one byte that looks like a character of an ASCII number.
    unscaled = st.integers(45, 57) | st.integers(1 - 10**precision, 10**precision - 1)
    return unscaled.map(lambda number: Decimal(f"{number}e-{scale}"))


def avro_type(draw, names, depth, *, in_union=False):
    """Draw (schema, union branch name, strategy of fastavro values). Field names repeat, so that union
    branches are ambiguous.
    """
    kinds = ["primitive", "primitive", "logical", "decimal", "enum", "fixed"]
    if depth:
        kinds += ["record", "record", "array", "map"] + ([] if in_union else ["union"] * 6)
    kind, name = draw(st.sampled_from(kinds)), f"n.T{next(names)}"
    if kind == "primitive":
        primitive = draw(st.sampled_from(list(PRIMITIVES)))
        return primitive, primitive, PRIMITIVES[primitive]
    if kind == "logical":
        base, logical, values = draw(st.sampled_from(LOGICAL))
        return {"type": base, "logicalType": logical}, base, values
    if kind == "decimal":
        precision, scale = draw(st.sampled_from([(2, 0), (9, 2), (38, 10)]))
        decimal = {"logicalType": "decimal", "precision": precision, "scale": scale}
        if draw(st.booleans()):
            return {"type": "bytes", **decimal}, "bytes", decimals(precision, scale)
        size = {2: 1, 9: 4, 38: 16}[precision]
        return {"type": "fixed", "name": name, "size": size, **decimal}, name, decimals(precision, scale)
    if kind == "enum":
        return {"type": "enum", "name": name, "symbols": ["A", "NaN"]}, name, st.sampled_from(["A", "NaN"])
    if kind == "fixed":
        return {"type": "fixed", "name": name, "size": 1}, name, st.binary(min_size=1, max_size=1)
    if kind == "record":
        return avro_record(draw, names, depth)
    if kind == "union":
        drawn = [avro_type(draw, names, depth - 1, in_union=True) for _ in range(draw(st.integers(2, 4)))]
        if drawn[0][0] not in list(PRIMITIVES) and drawn[0][1].startswith("n.") and depth == 1:
            drawn.append(({**drawn[0][0], "name": name}, name, drawn[0][2]))
        branches = {tag: (schema, values) for schema, tag, values in drawn}
        tagged = [st.tuples(st.just(tag), values) for tag, (_, values) in branches.items()]
        return [schema for schema, _ in branches.values()], "union", st.one_of(tagged)
    inner, _, values = avro_type(draw, names, depth - 1)
    if kind == "array":
        return {"type": "array", "items": inner}, kind, st.lists(values, max_size=2)
    return {"type": "map", "values": inner}, kind, st.dictionaries(st.sampled_from(["a", "string"]), values)


def avro_record(draw, names, depth):
    name = f"n.T{next(names)}"
    field_names = draw(st.lists(st.sampled_from(["a", "b", "string"]), min_size=1, unique=True))
    fields = {each: avro_type(draw, names, depth - 1) for each in field_names}
    listed = [{"name": each, "type": schema} for each, (schema, _, _) in fields.items()]
    values = st.fixed_dictionaries({each: values for each, (_, _, values) in fields.items()})
    return {"type": "record", "name": name, "fields": listed}, name, values


@st.composite
def avro_cases(draw):
    schema, _, values = avro_record(draw, itertools.count(), draw(st.integers(2, 4)))
    return schema, draw(st.lists(values, min_size=1, max_size=4))


def as_json(schema, value):
    """Return the value as JSON input, with explicit union branches and decimals as numbers."""
    if isinstance(schema, list):
        tag, inner = value
        branch = next(
            each
            for each in schema
            if tag == (each if isinstance(each, str) else each.get("name", each["type"]))
        )
        if tag == "map":
            # If the map's values can be objects, {"map": …} may also be a map with that key, which takes precedence.
            assume(not any(f'"type": "{kind}"' in json.dumps(branch["values"]) for kind in ("map", "record")))
            assume(not isinstance(branch["values"], list))
        return "null" if tag == "null" else f'{{"{tag}":{as_json(branch, inner)}}}'
    kind = schema if isinstance(schema, str) else schema["type"]
    if kind == "record":
        members = (
            f'"{each["name"]}":{as_json(each["type"], value[each["name"]])}' for each in schema["fields"]
        )
        return f"{{{','.join(members)}}}"
    if kind == "map":
        members = (f'"{key}":{as_json(schema["values"], item)}' for key, item in value.items())
        return f"{{{','.join(members)}}}"
    if kind == "array":
        return f"[{','.join(as_json(schema['items'], item) for item in value)}]"
    match value:
        case Decimal():
            return str(value)
        case datetime.datetime():
            value = (value - datetime.datetime.fromtimestamp(0, datetime.UTC)) // datetime.timedelta(
                microseconds=1
            )
        case datetime.date():
            value = (value - datetime.date(1970, 1, 1)).days
        case datetime.time():
            value = ((value.hour * 60 + value.minute) * 60 + value.second) * 10**6 + value.microsecond
        case uuid.UUID():
            value = str(value)
        case bytes():
            value = value.decode("latin-1")
    return json.dumps(value)


@settings(max_examples=examples(150), suppress_health_check=[HealthCheck.too_slow])
@given(avro_cases())
def test_avro_encoding_matches_confluent(registry, case):
    schema, values = case
    serializer = AvroSerializer(registry, json.dumps(schema))
    deserializer = AvroDeserializer(registry, return_record_name=True)
    ours = AvroRecords(Source(avro_schemas.parse(Source(json.dumps(schema))).text))
    for value in values:
        theirs = serializer(value, CONTEXT)
        prefix, data = theirs[:PREFIX_BYTES], theirs[PREFIX_BYTES:]
        restored = ours.encode(ours.decode(data))
        assert restored == data or "decimal" in json.dumps(schema)
        written = ours.encode(as_json(schema, value).encode())
        if not data:  # Confluent's deserializer rejects an empty payload
            assert written == data
            continue
        # Compare values, not bytes: fastavro pads some negative decimals with a leading byte. repr makes NaN
        # comparable.
        for each in (written, restored):
            assert repr(deserializer(prefix + each, CONTEXT)) == repr(deserializer(theirs, CONTEXT))


# ---- Protobuf

SCALARS = {
    "bool": st.booleans(),
    "int32": signed(32),
    "sint64": signed(64),
    "fixed64": st.integers(0, 2**64 - 1),
    # The protobuf library refuses the JSON that it prints for the largest float.
    "float": floats(32).filter(lambda number: not 3.4e38 < abs(number) < math.inf),
    "double": floats(64),
    "string": TEXT,
    "bytes": BYTES,
}
SCALARS_BY_TYPE = {
    getattr(FieldDescriptor, f"TYPE_{name.upper()}"): values for name, values in SCALARS.items()
}


def proto_body(draw, names, depth, syntax):
    """Draw a message body with uniquely named fields, whose numbers are not in declaration order."""
    kinds = ["field", "repeated", "map", "oneof", "enum"] + ["message"] * 4 * bool(depth)
    kinds += ["group"] * (bool(depth) and syntax == "proto2")
    drawn = draw(st.lists(st.sampled_from(kinds), max_size=4))
    declarations = []
    for kind, number in zip(["field", *drawn], draw(st.permutations(range(1, len(drawn) + 2))), strict=True):
        at, scalar = next(names), draw(st.sampled_from(list(SCALARS)))
        if kind in ("message", "group"):
            body = proto_body(draw, names, depth - 1, syntax)
            declarations.append(
                f"message M{at} {{ {body} }} optional M{at} f_{at} = {number};"
                if kind == "message"
                else f"optional group G{at} = {number} {{ {body} }}"
            )
        else:
            declarations.append(
                {
                    "field": f"{'optional' if syntax == 'proto2' else ''} {scalar} f_{at} = {number};",
                    "repeated": f"repeated {scalar} f_{at} = {number};",
                    "map": f"map<string, {scalar}> f_{at} = {number};",
                    "oneof": f"oneof o_{at} {{ {scalar} f_{at} = {number}; }}",
                    "enum": f"enum E{at} {{ A{at} = 0; B{at} = 1; }} optional E{at} f_{at} = {number};",
                }[kind]
            )
    return " ".join(declarations)


@st.composite
def proto_files(draw):
    names, syntax = itertools.count(), draw(st.sampled_from(["proto3", "proto2"]))
    messages = [
        f"message Top{at} {{ {proto_body(draw, names, 2, syntax)} }}" for at in range(draw(st.integers(1, 2)))
    ]
    return f'syntax = "{syntax}"; package p; {" ".join(messages)}'


def declared(descriptors):
    for each in descriptors:
        if not each.GetOptions().map_entry:
            yield each
            yield from declared(each.nested_types)


def fill(message, draw):
    for field in message.DESCRIPTOR.fields:
        if field.message_type is None:
            value = draw(st.integers(0, 1) if field.enum_type else SCALARS_BY_TYPE[field.type])
            getattr(message, field.name).append(value) if field.is_repeated else setattr(
                message, field.name, value
            )
        elif field.message_type.GetOptions().map_entry:
            values = SCALARS_BY_TYPE[field.message_type.fields_by_name["value"].type]
            getattr(message, field.name)[draw(TEXT)] = draw(values)
        elif draw(st.booleans()):
            fill(getattr(message, field.name), draw)


@settings(max_examples=examples(40), suppress_health_check=[HealthCheck.too_slow])
@given(proto_files(), st.booleans(), st.booleans(), st.data())
def test_protobuf_encoding_matches_confluent(registry, text, sent_as_text, normalize, data):
    compiled = protobuf_schemas.compiled(Source(text))[-1]
    indexes = dict(message_index_paths(compiled))
    file = descriptor_pool.DescriptorPool().AddSerializedFile(compiled.SerializeToString())
    descriptors = list(declared(file.message_types_by_name.values()))
    for descriptor in data.draw(st.lists(st.sampled_from(descriptors), min_size=1, max_size=3, unique=True)):
        kind = message_factory.GetMessageClass(descriptor)
        message = kind()
        fill(message, data.draw)
        theirs = ProtobufSerializer(kind, registry)(message, CONTEXT)
        prefix, payload = theirs[:PREFIX_BYTES], theirs[PREFIX_BYTES:]
        sent = text if sent_as_text else registry.get_schema(int.from_bytes(prefix)).schema_str
        stored = protobuf_schemas.parse(Source(sent), normalize=normalize).text
        ours = ProtobufRecords(Source(stored), descriptor.full_name)

        assert dict(message_index_paths(protobuf_schemas.compiled(Source(stored))[-1])) == indexes
        assert ours.read(payload).DESCRIPTOR.full_name == descriptor.full_name
        assert json.loads(ours.decode(payload)) == json_format.MessageToDict(message)
        written = prefix + ours.encode(ours.decode(payload))
        assert written == theirs
        read = ProtobufDeserializer(kind, schema_registry_client=registry)(written, CONTEXT)
        assert read.SerializeToString() == message.SerializeToString()
