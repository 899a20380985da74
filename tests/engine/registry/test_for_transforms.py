"""A transform's lookups use the Schema Registry context of its topics."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from engine.base.errors import OperatingError
from engine.registry.for_transforms import TransformRegistry
from engine.registry.model import Schema, SchemaType, Version
from engine.registry.table import Table


async def look_up(contexts, **request):
    table = Table()
    table.apply(Version("out-value", 1, 1, Schema(SchemaType.AVRO, '"int"')))
    table.apply(Version(":.shop:out-value", 1, 1, Schema(SchemaType.AVRO, '"long"')))
    context_of_topic = dict(zip(("in", "out"), contexts, strict=True)).__getitem__
    registry = TransformRegistry(Mock(table=AsyncMock(return_value=table)), Mock(), Mock(), context_of_topic)
    return json.loads(await registry.handle("t", "in", ["out"], json.dumps(request).encode()))["text"]


@pytest.mark.parametrize("request_fields", [{"id": 1}, {"subject": "out-value"}], ids=["id", "subject"])
async def test_ids_and_subjects_are_those_of_the_topics_context(request_fields):
    assert await look_up((".", "."), **request_fields) == '"int"'
    assert await look_up((".shop", ".shop"), **request_fields) == '"long"'
    with pytest.raises(OperatingError, match=r"in has \.shop, out has \.: set the same"):
        await look_up((".shop", "."), **request_fields)


async def test_a_qualified_subject_needs_no_common_context():
    assert await look_up((".shop", "."), subject=":.:out-value") == '"int"'
    assert await look_up((".shop", "."), subject=":.shop:out-value") == '"long"'
