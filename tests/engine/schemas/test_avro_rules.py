"""Each incompatibility of two Avro schemas has its own kind, path and sentence."""

import json

import pytest

from engine.schemas.avro_schemas import find_incompatibilities
from engine.schemas.source import Source


def record(name="R", /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": k, "type": v} for k, v in fields.items()]}


def enum(*symbols):
    return {"type": "enum", "name": "E", "symbols": symbols}


def problems(reader, writer):
    return find_incompatibilities(Source(json.dumps(reader)), Source(json.dumps(writer)))


def test_several_problems_keep_their_fields():
    found = problems(record(id="string", email="string", age="string"), record(id="long", age="long"))
    assert [tuple(each) for each in found] == [
        (
            "TYPE_MISMATCH",
            "/fields/0/type",
            "the field id is written as long, which cannot be read as string",
        ),
        (
            "READER_FIELD_MISSING_DEFAULT_VALUE",
            "/fields/1",
            "the field email has no default value, and data of the other schema lacks it",
        ),
        (
            "TYPE_MISMATCH",
            "/fields/2/type",
            "the field age is written as long, which cannot be read as string",
        ),
    ]


@pytest.mark.parametrize(
    ("reader", "writer", "kind", "text"),
    [
        ("string", ["null", "string"], "TYPE_MISMATCH", "a is written as null"),
        (["null", "int"], ["null", "long"], "MISSING_UNION_BRANCH", "a is written as long"),
        (["null", record("N", b="int")], ["null", record("N")], "READER_FIELD", "a.b has no default"),
        (record("N"), record("M"), "NAME_MISMATCH", "a is written as M, but read as N"),
        (enum("X"), enum("X", "Y"), "MISSING_ENUM_SYMBOLS", "a can be written as Y,"),
        (
            {"type": "array", "items": record("N", b="int")},
            {"type": "array", "items": record("N", b="long")},
            "TYPE_MISMATCH",
            "a[].b is written as long",
        ),
        (
            {"type": "fixed", "name": "F", "size": 2},
            {"type": "fixed", "name": "F", "size": 4},
            "FIXED_SIZE_MISMATCH",
            "a is written with 4 bytes",
        ),
        (
            record("N", next=["null", "N"], b="int"),
            record("N", next=["null", "N"], b="long"),
            "TYPE_MISMATCH",
            "a.b is written as long",
        ),
    ],
)
def test_a_nested_problem_names_its_field(reader, writer, kind, text):
    (found,) = problems(record(a=reader), record(a=writer))
    assert found.kind.startswith(kind)
    assert found.text.startswith(f"the field {text}")
