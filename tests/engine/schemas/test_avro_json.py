"""Converting Avro to JSON and back either reproduces the record or fails."""

import io
import json
import random
import struct
from decimal import Decimal

import fastavro
import pytest

from engine.schemas.avro_records import AvroRecords
from engine.schemas.source import Source
from tests.support.seeds import seeds


def records(schema):
    return AvroRecords(Source(json.dumps(schema)))


def record(name, *more):
    return {"type": "record", "name": name, "fields": [{"name": "id", "type": "int"}, *more]}


def enum(name):
    return {"type": "enum", "name": name, "symbols": ["A"]}


EVENTS = [record("Paid"), record("x.Refunded")]
NOTED = [record("Noted", {"name": "note", "type": "string", "default": ""}), record("Plain")]
STRINGS = {"type": "map", "values": "string"}
PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
WIDE = {"type": "fixed", "name": "W", "size": 16, "logicalType": "decimal", "precision": 38, "scale": 10}
BIG = {"type": "bytes", "logicalType": "big-decimal"}
TIMESTAMP = {"type": "long", "logicalType": "timestamp-millis"}
PLAIN = [
    (["null", "string"], b"\x02\x02x", '"x"'),
    (["null", record("Paid")], b"\x02\x02", '{"id":1}'),
    (["int", "long"], b"\x00\x0a", "5"),
    (["int", "long"], b"\x02\x80\x80\x80\x80\x10", "2147483648"),
    (["double", "long"], b"\x02\x0a", "5"),
    (["float", "double"], b"\x02" + struct.pack("<d", 0.1), "0.1"),
    (["null", {"type": "map", "values": STRINGS}], b"\x02\x02\x06map\x00\x00", '{"map":{}}'),
    (NOTED, b"\x02\x02", '{"id":1}'),
    ("float", struct.pack("<f", 0.1), "0.10000000149011612"),
    ("double", struct.pack("<d", float("nan")), "NaN"),
    ("double", struct.pack("<d", float("-inf")), "-Infinity"),
    ("double", struct.pack("<d", -0.0), "-0.0"),
    ("bytes", b"\x0412", '"12"'),
    (PRICE, b"\x04\x07\xcf", "19.99"),
    (PRICE, b"\x0412", "125.94"),
    (WIDE, bytes(15) + b"\x01", "0.0000000001"),
    (BIG, b"\x06\x02\x32\x04", "0.50"),
    (BIG, b"\x06\x02\x05\x05", "5E+3"),
    (["bytes", "string"], b"\x02\x0e" + "Zürich".encode(), '"Zürich"'),
    ([{"type": "fixed", "name": "F", "size": 1}, "string"], b"\x02\x02x", '"x"'),
    (["double", WIDE], b"\x02" + (10**27 + 1).to_bytes(16), "100000000000000000.0000000001"),
    ({"type": "array", "items": "null"}, b"\x06\x00", "[null,null,null]"),
]
EXPLICIT = [
    (EVENTS, b"\x00\x02", '{"Paid":{"id":1}}'),
    (EVENTS, b"\x02\x02", '{"x.Refunded":{"id":1}}'),
    ([enum("E"), enum("F")], b"\x02\x00", '{"F":"A"}'),
    (["string", enum("E")], b"\x02\x00", '{"E":"A"}'),
    (["string", "bytes"], b"\x02\x02x", '{"bytes":"x"}'),
    (["int", TIMESTAMP], b"\x02\x0a", '{"long":5}'),
    (["float", "double"], b"\x02" + struct.pack("<d", 0.5), '{"double":0.5}'),
    (["string", STRINGS], b"\x02\x02\x0cstring\x02x\x00", '{"map":{"string":"x"}}'),
    (["bytes", "string"], b"\x00\x02x", '{"bytes":"x"}'),
    ([{**PRICE, "scale": 0}, "int"], b"\x00\x020", '{"bytes":48}'),
    ([PRICE, "double"], b"\x00\x020", '{"bytes":0.48}'),
]


@pytest.mark.parametrize(("schema", "data", "text"), PLAIN + EXPLICIT)
def test_union_values_are_unwrapped_when_unambiguous(schema, data, text):
    assert records(schema).decode(data).decode() == text
    assert records(schema).encode(text.encode()) == data


@pytest.mark.parametrize(
    ("schema", "text", "data"),
    [
        (PRICE, "12.34", b"\x04\x04\xd2"),
        (PRICE, '"12.34"', b"\x04\x04\xd2"),
        (PRICE, '"-1"', b"\x02\x9c"),
        (PRICE, '"\\u0004Ò"', b"\x04\x04\xd2"),
        (BIG, '"0.5"', b"\x06\x02\x05\x02"),
        (PRICE, "12.3400", b"\x04\x04\xd2"),
        (PRICE, "-1.28", b"\x02\x80"),
        (PRICE, "0", b"\x02\x00"),
        (PRICE, "1e2", b"\x04\x27\x10"),
        (WIDE, "9" * 28 + "." + "9" * 10, (10**38 - 1).to_bytes(16)),
        (WIDE, "-0.0000000001", b"\xff" * 16),
        (["float", "double"], "0.10000000000000001", b"\x02" + struct.pack("<d", 0.1)),
        ("float", "0.1", struct.pack("<f", 0.1)),
        ("double", "123456789012345680", struct.pack("<d", 1.2345678901234568e17)),
        ("double", '"Infinity"', struct.pack("<d", float("inf"))),
        (record("R", {"name": "p", "type": PRICE, "default": "0"}), '{"id":1}', b"\x02\x020"),
        (record("R", {"name": "e", "type": EVENTS, "default": {"id": 2}}), '{"id":1}', b"\x02\x00\x04"),
        ({"type": "bytes", "logicalType": "big-decimal"}, '"\\u0002\\u0005\\u0002"', b"\x06\x02\x05\x02"),
    ],
)
def test_alternative_json_forms_are_accepted(schema, text, data):
    assert records(schema).encode(text.encode()) == data


@pytest.mark.parametrize(
    ("schema", "text", "reason"),
    [
        (EVENTS, '{"id":1}', "fits Paid and x.Refunded"),
        (EVENTS, '{"Paid":{"id":"x"}}', 'id: "x" is not a valid int'),
        ([enum("E"), enum("F")], '"A"', "fits E and F"),
        *[
            (schema, json.dumps(text), "write a number")
            for schema in (PRICE, {**PRICE, "precision": 38}, WIDE, BIG)
            for text in (
                "",
                "-",
                "$5",
                "5 kr",
                "5\xa0kr",
                "5 €",
                "n/a",
                "1,5",
                "1_0",
                "NaN",
                "twelve",
                "1.5\r",
            )
        ],
        *[
            (schema, json.dumps(text), "write a number")
            for schema in (PRICE, ["null", {**PRICE, "precision": 38}])
            for text in ("5\t", "\n5", "-5\r\n", "5\x85", ".5\f", "1e2\n", "1\t000", "$5\n", "n/a\r")
        ],
        (PRICE, '"5\\t"', "its bytes, write 135.77"),
        (PRICE, '"$5"', "its bytes, write 92.69"),
        (PRICE, '"12.345"', "more decimal places"),
        (PRICE, "12.345", "more decimal places"),
        (PRICE, "10000000", "more digits"),
        (PRICE, "1e999999999", "more digits"),
        (PRICE, "NaN", "is not a decimal"),
        (BIG, '"\\u0002\\u0005"', "big-decimal"),
        (BIG, "1e-9999999999", "more digits"),
        ({"type": "int", "logicalType": "time-millis"}, "86400000", "not a time of day"),
        (TIMESTAMP, "1.5", "is not a valid long"),
        ("float", "1e39", "out of the range"),
        ("float", "1e-60", "out of the range"),
        ("double", "1e999", "out of the range"),
        ("double", "1" + "0" * 400, "out of the range"),
        ("double", "1e" + "9" * 30, "exponent"),
        ("float", "16777217", "would become 16777216"),
        ("double", "9007199254740993", "would become 9007199254740992"),
        ("bytes", '"€"', "below 256"),
        ("string", '"\\ud800"', "surrogate"),
        (record("R"), '{"id":1,"id":2}', "'id' twice"),
        pytest.param("int", "[" * 100_000, "nested too deeply", id="deep"),
    ],
)
def test_lossy_values_are_rejected(schema, text, reason):
    with pytest.raises(ValueError, match=reason):
        records(schema).encode(text.encode())


def test_union_value_that_is_ambiguous_in_json_is_rejected():
    schema = ["string", {"type": "map", "values": ["string", STRINGS]}]
    data = b"\x02\x02\x0cstring\x00\x02x\x00"
    assert records(schema).read(data) == {"string": "x"}
    with pytest.raises(ValueError, match="this map cannot be distinguished"):
        records(schema).decode(data)


def test_deeply_nested_unions_are_not_tried_in_every_combination():
    def node(name, inner, kind):
        fields = [{"name": "next", "type": inner}, {"name": "v", "type": kind}]
        return {"type": "record", "name": name, "fields": fields}

    nested = records(node("A", ["null", "A", node("B", ["null", "A", "B"], "string")], "int"))
    text = '{"next":' * 60 + "null" + ',"v":1}' * 60
    assert nested.decode(nested.encode(text.encode())).decode() == text


@pytest.mark.parametrize("seed", seeds(1, soak=20))
@pytest.mark.parametrize("schema", [PRICE, WIDE, {**PRICE, "scale": 0}, {**PRICE, "precision": 30}])
def test_decimals_are_the_numbers_that_fastavro_reads_and_writes(schema, seed):
    rng, codec = random.Random(seed), records(schema)
    for _ in range(300):
        limit = 10 ** rng.randint(1, schema["precision"])
        number = Decimal(f"{rng.randrange(1 - limit, limit)}e-{schema['scale']}")
        theirs = io.BytesIO()
        fastavro.schemaless_writer(theirs, schema, number)
        printed, for_scripts = codec.decode(theirs.getvalue()), codec.decode_for_scripts(theirs.getvalue())
        assert printed.decode() == f"{number:f}"
        for text in (printed, b'"%b"' % printed, json.dumps(json.loads(for_scripts)).encode()):
            assert fastavro.schemaless_reader(io.BytesIO(codec.encode(text)), schema) == number


def test_a_byte_string_in_a_decimal_is_its_bytes_a_spelled_number_or_refused():
    codec = records(PRICE)
    for unscaled in range(-(2**15), 2**15, 7):
        data = unscaled.to_bytes(2, signed=True)
        text = data.decode("latin-1")
        try:
            stored = Decimal(codec.decode(codec.encode(json.dumps(text).encode())).decode())
        except ValueError:
            assert text.replace("\xa0", " ").isprintable() or text.strip().isdecimal()
        else:
            assert stored == (Decimal(text) if text.isprintable() else Decimal(unscaled) / 100)
