"""Replaying `_schemas` records written by this and other registries."""

import json
from unittest.mock import Mock

import pytest

from engine.base.nesting import DEPTH_MAX, check_depth
from engine.registry.errors import RegistryError
from engine.registry.model import (
    Level,
    Mode,
    Schema,
    SchemaReference,
    SchemaType,
    Version,
    context_of,
    plain,
    qualified,
)
from engine.registry.records import (
    ConfigRecord,
    Deleted,
    HighestIds,
    ModeRecord,
    SubjectDeleted,
    decode,
    encode,
)
from engine.registry.registry import Registry, SchemaRequest
from engine.registry.table import CHANGE_ID_HEADER, Table
from engine.wire.records import Record

PLAIN = Schema(SchemaType.AVRO, '"int"')
USING = Schema(
    SchemaType.JSON, "{}", (SchemaReference("a.json", "a", 1),), '{"tags":{}}', '{"domainRules":[]}'
)
ENTRIES = [
    Version("a", 1, 1, PLAIN),
    Version(":.test:a", 2, 7, USING, deleted=True),
    Deleted("a", 1),
    SubjectDeleted("a", 3),
    ConfigRecord(None, Level.FULL),
    ConfigRecord("a", None),
    ConfigRecord("a", None, {"alias": "b", "normalize": False}),
    ModeRecord("a", Mode.READONLY),
    HighestIds({".": 4, ".test": 9}),
]


def replayed(*records):
    """Return a table after replaying (key, value) pairs of JSON values."""
    table = Table()
    for offset, (key, value) in enumerate(records):
        packed = None if value is None else json.dumps(value).encode()
        table.replay(Record(offset, 0, json.dumps(key).encode(), packed))
    return table


def test_every_entry_round_trips():
    for entry in ENTRIES:
        written = encode(entry)
        read = decode(written.key, written.value)
        assert read is not None
        assert read.entry == entry


def test_record_format_matches_other_registries():
    written = encode(Version("a", 1, 5, PLAIN))
    assert written.key == b'{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'
    assert written.value == b'{"subject":"a","version":1,"id":5,"schema":"\\"int\\"","deleted":false}'
    assert encode(ConfigRecord(None, Level.FULL)).key == b'{"keytype":"CONFIG","subject":null,"magic":0}'
    assert encode(ConfigRecord(None, Level.FULL)).value == b'{"compatibilityLevel":"FULL"}'


def schema_record(subject, version, number, text='"int"', **key):
    return (
        {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1, **key},
        {"subject": subject, "version": version, "id": number, "schema": text, "deleted": False},
    )


def test_second_record_with_the_same_sequence_is_ignored():
    table = replayed(
        schema_record("a", 1, 1, seq=10, node=0),
        schema_record("b", 1, 2, '"long"', seq=11, node=0),
        schema_record("c", 1, 2, '"string"', seq=11, node=1),
        schema_record("c", 1, 3, '"string"', seq=13, node=1),
    )
    assert {name: table.versions(name)[0].id for name in table.subjects} == {"a": 1, "b": 2, "c": 3}
    assert table.foreign_keys(Version, "a", 1) == [
        b'{"keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1, "seq": 10, "node": 0}'
    ]


def test_other_registries_settings_are_deleted_by_their_own_keys():
    key = {"keytype": "CONFIG", "subject": "a", "magic": 0, "seq": 1, "node": 0}
    table = replayed((key, {"subject": "a", "compatibilityLevel": "FULL"}))
    assert table.foreign_keys(ConfigRecord, "a") == [json.dumps(key).encode()]
    table.replay(Record(1, 0, json.dumps(key).encode(), None))
    assert table.foreign_keys(ConfigRecord, "a") == []
    assert table.levels == {}


def test_duplicate_id_resolves_to_the_live_schema():
    table = Table()
    table.apply(Version("a", 1, 5, PLAIN, deleted=True))
    table.apply(Version("b", 1, 5, USING))
    assert (table.schema(".", 5), table.id_of(".", PLAIN)) == (USING, None)
    table.apply(Version("a", 1, 5, PLAIN, deleted=True))
    assert (table.schema(".", 5), table.id_of(".", PLAIN), table.id_of(".", USING)) == (USING, None, 5)


def test_invalid_records_are_skipped():
    table = replayed(
        ({"keytype": "NOOP", "magic": 0}, None),
        ({"keytype": "CONTEXT", "tenant": "default", "context": "."}, {}),
        ({"keytype": "SCHEMA", "subject": "a", "version": "x"}, {}),
        ("text", None),
        schema_record("a", 1, 1),
    )
    table.replay(Record(9, 0, None, b"\xff"))
    assert list(table.subjects) == ["a"]


def test_ids_are_never_reused():
    table = Table()
    table.apply(Version("a", 1, 1, PLAIN))
    table.apply(Version("b", 1, 2, USING))
    kept = encode(table.highest_ids())
    table.apply(Deleted("b", 1))
    assert table.schema(".", 2) is None
    assert table.next_id(".") == 3
    after_compaction = Table()
    after_compaction.replay(Record(0, 0, kept.key, kept.value, ((CHANGE_ID_HEADER, b"1"),)))
    assert after_compaction.next_id(".") == 3
    assert after_compaction.next_id(".other") == 1


def test_references_are_known_in_both_directions():
    table = Table()
    table.apply(Version("b", 1, 2, USING))  # compaction may leave a schema before the one it uses
    table.apply(Version("a", 1, 1, PLAIN))
    assert [each.subject for each in table.referrers("a", 1)] == ["b"]
    table.apply(Deleted("b", 1))
    assert table.referrers("a", 1) == []


def test_contexts():
    assert context_of(":.staging:orders-value") == ".staging"
    assert context_of("orders:value") == context_of(":orders") == "."
    assert qualified(".staging", "a") == ":.staging:a"
    assert qualified(".", "a") == plain(":.:a") == "a"
    table = Table()
    table.apply(ConfigRecord(":.staging:", Level.NONE))
    assert table.level(":.staging:a") is Level.NONE
    assert table.level("a") is Level.BACKWARD


def test_a_skipped_record_is_logged_without_its_content(caplog):
    key = {"keytype": "SCHEMA", "subject": "s", "version": 1}
    table = replayed(
        ({**key, "version": "secret"}, None),
        (key, {"id": 1, "schema": {"secret": 1}}),
        (key, {"id": 1, "schema": "{}", "schemaType": "secret"}),
        (key, ["secret"]),
        ({"keytype": "MODE"}, {"mode": "secret"}),
    )
    assert not table.subjects
    assert caplog.text.count("is skipped") == 5
    assert "secret" not in caplog.text


def test_empty_value_is_a_tombstone_as_in_karapace():
    table = Table()
    key_fields = {"subject": "a", "version": 1}
    for key, value in (
        ({"keytype": "SCHEMA", **key_fields}, {**key_fields, "id": 1, "schema": '"int"', "deleted": True}),
        ({"keytype": "CONFIG", "subject": "a"}, {"compatibilityLevel": "NONE"}),
        ({"keytype": "MODE", "subject": "a"}, {"mode": "READONLY"}),
    ):
        for packed in (json.dumps(value).encode(), b""):
            table.replay(Record(0, 0, json.dumps(key).encode(), packed))
    assert (table.subjects, table.level("a"), table.mode("a")) == ({}, Level.BACKWARD, Mode.READWRITE)
    assert table.next_id(".") == 2


def stored(table, subject, value, offset=0):
    key = json.dumps({"keytype": "SCHEMA", "subject": subject, "version": 3}).encode()
    table.replay(Record(offset, 0, key, value))


@pytest.mark.parametrize("depth", [DEPTH_MAX - 2, 2000, 400_000])
def test_a_version_that_was_stored_with_deep_metadata_is_kept(depth):
    table, deep = Table(), b"[" * depth + b"]" * depth
    stored(table, "a", b'{"id":5,"metadata":{"properties":{"a":%b,"b":"c"}},"schema":"\\"int\\""}' % deep)
    (version,) = table.live("a")
    assert (version.id, version.schema.text, table.next_id(".")) == (5, '"int"', 6)
    assert version.schema.metadata.replace('"', "").encode() == b"{properties:{a:%b,b:c}}" % deep
    written = encode(version)
    check_depth(written.value)
    assert decode(written.key, written.value).entry == version


@pytest.mark.parametrize(
    ("value", "next_id"),
    [
        (b'{"id": 7, "schema": "{}", "schemaType": "XML"}', 8),
        (b'{"schema": "{\\"id\\": 90}", "id":7, "metadata": {"id": 80, "a": ' + b"[" * 5000, 8),
        (b"\xff", 3),
    ],
    ids=["unknown type", "cut short", "no id"],
)
def test_the_id_and_version_of_an_unreadable_record_are_not_reused(value, next_id):
    table = replayed(schema_record(":.c:other", 1, 1))
    stored(table, ":.c:a", value, offset=1)
    assert table.live(":.c:a") == []
    assert (table.next_id(".c"), table.next_id("."), table.next_version(":.c:a")) == (next_id, 1, 4)


@pytest.mark.parametrize(
    "field", ["defaultRuleSet", "overrideRuleSet", "defaultMetadata", "overrideMetadata"]
)
async def test_a_schema_is_not_registered_without_the_rules_of_a_copied_config(field):
    config = {"compatibilityLevel": "NONE", field: {"domainRules": [{"type": "ENCRYPT"}]}}
    table = replayed(schema_record("a", 1, 1), ({"keytype": "CONFIG", "subject": None}, config))

    async def change(decide, _before_write):
        return (await decide(table)).result

    async def parse(_kind, source, **_options):
        return Mock(text=source.text, fields_first=None)

    registry = Registry(Mock(change=change), Mock(parse=parse))
    new = SchemaRequest(Schema(SchemaType.AVRO, '"long"'))
    assert (await registry.register("a", SchemaRequest(PLAIN))).id == 1
    with pytest.raises(RegistryError, match=f"has {field}"):
        await registry.register("a", new)
    table.apply(ConfigRecord(None, Level.NONE))
    assert (await registry.register("a", new)).id == 2
