"""A topic's table has every row exactly once, despite crashes, concurrent writers and schema changes."""

import json
from dataclasses import replace
from itertools import count

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from pyiceberg.catalog.rest import RestCatalog as RestClient
from pyiceberg.table import StaticTable

from engine.lakehouse.errors import TableError
from engine.lakehouse.rows import Row, table
from engine.lakehouse.settings import RestCatalog, TableSettings
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.catalogs import TableCatalog
from engine.lakehouse.worker.drops import drop_table
from engine.lakehouse.worker.table import OffsetsChanged, TopicTable
from engine.lakehouse.worker.translation import SchemaText
from engine.lakehouse.worker.writer import Writer
from engine.objectstore.errors import ConditionalWriteUnsupported
from engine.objectstore.store import StoreSettings
from engine.wire.records import NewRecord, build_batch
from tests.support.fakes.loopback_store import loopback_store
from tests.support.fakes.rest_catalog import RestCatalogServer


class Killed(BaseException):
    """Simulates a crash of the writer: none of its code runs afterwards."""


def rows(start, end):
    return table(
        0, [Row(at, 1_700_000_000_000 + at * 60_000, 0, None, b"%d" % at, ()) for at in range(start, end)]
    )


@pytest.fixture
def settings(tmp_path):
    return TableSettings(store=StoreSettings(bucket=str(tmp_path)), base_location="tables")


def offsets(tmp_path):
    """Return all offsets in the table, as an external engine reads them."""
    actual = StaticTable.from_metadata(f"file://{tmp_path}/tables/redpanda/t").scan().to_arrow()
    return sorted(row["offset"] for row in actual["redpanda"].to_pylist())


def test_writer_killed_at_any_step_loses_and_duplicates_no_rows(tmp_path, settings, monkeypatch):
    writes = {name: getattr(Bucket, name) for name in ("write", "create")}
    last = count()
    for step in count():
        steps = iter(range(step + 1))

        def stopped(name, steps=steps, step=step):
            def write(self, *arguments):
                at = next(steps, None)
                if at is None:
                    raise Killed
                if at == step and step % 2:
                    raise Killed  # before the write in some steps, and after it in others
                actual = writes[name](self, *arguments)
                if at == step:
                    raise Killed
                return actual

            return write

        for name in writes:
            monkeypatch.setattr(Bucket, name, stopped(name))
        done = False
        try:
            actual = TopicTable(TableCatalog(settings), "t", "id")
            start = actual.progress.offsets.get(0, 0)
            actual.append([rows(start, start + 3)], {0: start + 3})
            done = True
        except Killed:
            pass
        monkeypatch.undo()
        end = TopicTable(TableCatalog(settings), "t", "id").progress.offsets.get(0, 0)
        assert offsets(tmp_path) == list(range(end))
        if done:
            break
        next(last)
    assert next(last) >= 4, "data, manifest, list and metadata are files of their own"


def test_second_writer_of_the_same_offsets_is_rejected(tmp_path, settings):
    catalog = TableCatalog(settings)
    writer, other = TopicTable(catalog, "t", "id"), TopicTable(catalog, "t", "id")
    writer.append([rows(0, 5)], {0: 5})
    with pytest.raises(OffsetsChanged):
        other.append([rows(0, 3)], {0: 3})
    other = TopicTable(catalog, "t", "id")
    assert other.progress.offsets == {0: 5}
    other.append([rows(5, 6)], {0: 6})
    assert offsets(tmp_path) == list(range(6))


@pytest.mark.parametrize("meanwhile", ["repeated", "opened", "written"])
def test_successful_commit_is_not_mistaken_for_a_failure(tmp_path, settings, monkeypatch, meanwhile):
    """Treating it as failed would delete its files and make the table unreadable."""
    catalog, create = TableCatalog(settings), Bucket.create
    writer = TopicTable(catalog, "t", "id")
    writer.append([rows(0, 5)], {0: 5})

    def slow(self, *arguments):
        monkeypatch.undo()
        assert create(self, *arguments)
        if meanwhile == "repeated":  # the response was lost and the store retried
            return create(self, *arguments)
        other = TopicTable(catalog, "t", "id")
        if meanwhile == "written":
            other.append([rows(7, 9)], {0: 9})
        return True

    monkeypatch.setattr(Bucket, "create", slow)
    writer.append([rows(5, 7)], {0: 7})
    assert writer.progress.offsets == {0: 7}
    assert offsets(tmp_path) == list(range(9 if meanwhile == "written" else 7))


def test_offsets_survive_commits_and_expiry_by_other_engines(tmp_path, settings):
    catalog = TableCatalog(settings)
    writer = TopicTable(catalog, "t", "id")
    writer.append([rows(0, 5)], {0: 5})
    external = catalog.load("t")
    external.append(rows(100, 101))
    writer.append([rows(5, 7)], {0: 7})
    assert offsets(tmp_path) == [*range(7), 100]
    # The table property keeps the offsets when another engine expires the snapshots that had them.
    external = catalog.load("t")
    external.append(rows(101, 102))
    with external.maintenance.expire_snapshots() as expire:
        expire.by_ids([each.snapshot_id for each in external.snapshots()[:-1]])
    assert TopicTable(catalog, "t", "id").progress.offsets == {0: 7}


def test_recreated_topic_starts_from_its_first_offset(tmp_path, settings):
    catalog = TableCatalog(settings)
    TopicTable(catalog, "t", "id").append([rows(0, 5)], {0: 5})
    second = TopicTable(catalog, "t", "id2")
    assert second.progress.offsets == {}
    second.append([rows(0, 1)], {0: 1})
    assert offsets(tmp_path) == [0, 0, 1, 2, 3, 4]


def test_same_named_topics_of_two_clusters_keep_separate_offsets(tmp_path, settings):
    """The clusters share the bucket and thus the table. Each resumes at its own offsets, and neither drops
    the table.
    """
    catalog = TableCatalog(settings)
    for end in (2, 4):
        for topic_id, first in (("a", 0), ("b", 100)):
            writer = TopicTable(catalog, "t", topic_id)
            start = writer.progress.offsets.get(0, first)
            writer.append([rows(start, first + end)], {0: first + end})
    expected = [*range(4), *range(100, 104)]
    assert offsets(tmp_path) == expected
    external = catalog.load("t")
    with external.maintenance.expire_snapshots() as expire:
        expire.by_ids([each.snapshot_id for each in external.snapshots()[:-1]])
    assert TopicTable(catalog, "t", "a").progress.offsets == {0: 4}
    drop_table(catalog, "t", "b")
    assert offsets(tmp_path) == expected


def test_restored_topic_resumes_at_the_restore_point(tmp_path, settings):
    """Restore twice. Records after the last upload are lost, and new records reuse their offsets."""
    catalog = TableCatalog(settings)
    TopicTable(catalog, "t", "a").append([rows(0, 6)], {0: 6})
    second = TopicTable(catalog, "t", "b", restored=("a", {0: 4}))
    assert second.progress.offsets == {0: 4}
    second.append([rows(4, 7)], {0: 7})
    assert TopicTable(catalog, "t", "b", restored=("a", {0: 4})).progress.offsets == {0: 7}
    assert TopicTable(catalog, "t", "c", restored=("a", {0: 7})).progress.offsets == {0: 7}
    assert offsets(tmp_path) == [0, 1, 2, 3, 4, 4, 5, 5, 6]


@pytest.mark.parametrize(("archived_end", "resumed_at"), [(9, 5), (4, 4), (0, 2)])
def test_source_skips_its_records_that_a_recovered_copy_wrote(settings, archived_end, resumed_at):
    catalog = TableCatalog(settings)
    TopicTable(catalog, "t", "a").append([rows(0, 2)], {0: 2})
    TopicTable(catalog, "t", "b", restored=("a", {0: 5})).append([rows(2, 7)], {0: 7})
    assert TopicTable(catalog, "t", "a", archived_ends={0: archived_end}).progress.offsets == {0: resumed_at}


def test_recovered_copy_skips_the_records_that_its_source_wrote_meanwhile(settings):
    catalog = TableCatalog(settings)
    TopicTable(catalog, "t", "b", restored=("a", {0: 5})).append([rows(0, 2)], {0: 2})
    TopicTable(catalog, "t", "a", archived_ends={0: 5}).append([rows(2, 7)], {0: 7})
    assert TopicTable(catalog, "t", "b", restored=("a", {0: 5})).progress.offsets == {0: 5}


def test_unreachable_rest_catalog_is_reported(settings):
    with pytest.raises(TableError, match=r"the REST catalog http://127.0.0.1:1 cannot be used: .* refused"):
        TableCatalog(replace(settings, rest=RestCatalog(endpoint="http://127.0.0.1:1")))


def test_rest_catalog_commits_rows_and_rejects_a_stale_writer(tmp_path, settings):
    with RestCatalogServer() as url:
        catalog = TableCatalog(replace(settings, rest=RestCatalog(endpoint=url)))
        writer, other = TopicTable(catalog, "t", "id"), TopicTable(catalog, "t", "id")
        writer.append([rows(0, 5)], {0: 5})
        with pytest.raises(OffsetsChanged):
            other.append([rows(0, 3)], {0: 3})
        TopicTable(catalog, "t", "id").append([rows(5, 6)], {0: 6})
        actual = RestClient("reader", uri=url).load_table("redpanda.t").scan().to_arrow()
        assert sorted(actual["value"].to_pylist()) == [b"%d" % at for at in range(6)]


def test_table_partitioning_follows_the_topic_spec(tmp_path, settings):
    catalog = TableCatalog(settings)
    for end, spec, names in (
        (1, "(hour(redpanda.timestamp))", ["redpanda_timestamp_hour"]),
        (2, "()", []),
        (3, "( bucket(4, redpanda.key), redpanda.partition,day(redpanda.timestamp))", ["redpanda_key_bucket", "redpanda_partition", "redpanda_timestamp_day"]),
    ):  # fmt: skip
        TopicTable(catalog, "t", "id", spec=spec).append([rows(end - 1, end)], {0: end})
        fields = catalog.load("t").spec().fields
        assert [field.name for field in fields if str(field.transform) != "void"] == names
    assert offsets(tmp_path) == [0, 1, 2]


def test_invalid_records_reach_the_dead_letter_table_once(tmp_path, settings):
    """This also holds if the writer crashes between the commits to the two tables."""
    schema = SchemaText("JSON", '{"type": "object", "properties": {"n": {"type": "integer"}}}', ())
    open_request = {
        "topic": "t",
        "topic_id": "id",
        "mode": "value_schema_latest",
        "schema": schema,
        "misfits": "t~dlq",
    }
    open_request |= {"spec": "()", "origin": "id", "first_offsets": {}}
    values = [b'{"n": 1}', b"x", None, b'{"n": "1"}', b'{"n": 99999999999999999999}', b'{"n": 2}']
    batch = build_batch([NewRecord(None, value) for value in values], timestamp_ms=5)
    for attempt in range(2):
        writer = Writer(settings)
        assert writer.open(open_request, b"") == {"offsets": {}}
        writer.add({"partition": 0, "start": 0}, batch)
        if not attempt:
            writer._write_dead_letters(writer._table, {0: 6}, "t~dlq")
    committed = writer.commit({"offsets": {"0": 6}}, b"")
    assert committed.pop("reason").startswith("offset 1 of partition 0: ")
    assert committed == {"rows": 3, "misfits": 3}
    actual = [TableCatalog(settings).load(name).scan().to_arrow().to_pylist() for name in ("t", "t~dlq")]
    good, bad = [sorted(rows, key=lambda row: row["redpanda"]["offset"]) for rows in actual]
    assert [(row["redpanda"]["offset"], row["n"]) for row in good] == [(0, 1), (2, None), (5, 2)]
    assert [(row["redpanda"]["offset"], row["value"]) for row in bad] == [
        (at, values[at]) for at in (1, 3, 4)
    ]


def test_pyiceberg_workarounds_preserve_nulls_and_unusual_strings(settings):
    writer = Writer(settings)
    items = {"type": "object", "properties": {"k": {"type": "string"}}}
    schema = {"type": "object", "properties": {"l": {"type": "array", "items": items}}}
    writer.open(
        {
            "topic": "t",
            "topic_id": "id",
            "mode": "value_schema_latest",
            "schema": SchemaText("JSON", json.dumps(schema), ()),
            "misfits": None,
            "spec": "()",
            "origin": "id",
            "first_offsets": {},
        },
        b"",
    )
    values = [b'{"l": []}', b"{}", json.dumps({"l": [{"k": "\ud7ff" * 20}]}).encode()]
    batch = build_batch([NewRecord(None, value) for value in values], timestamp_ms=5)
    writer.add({"partition": 0, "start": 0}, batch)
    writer.commit({"offsets": {"0": 3}}, b"")
    actual = TableCatalog(settings).load("t").scan().to_arrow().to_pylist()
    assert [row["redpanda"]["headers"] for row in actual] == [None] * 3
    assert [row["l"] for row in actual] == [[], None, [{"k": "\ud7ff" * 20}]]


def test_an_object_with_a_nameless_property_is_json_text(settings):
    text = {"type": "string"}
    nested = {"type": "array", "items": {"type": "object", "properties": {"": text}}}
    for number, (name, kind) in enumerate([("a", text), ("", nested), ("b", nested), ("c", text)]):
        writer = Writer(settings)
        schema = {"type": "object", "properties": {name: kind}}
        writer.open(
            {
                "topic": "t",
                "topic_id": "id",
                "mode": "value_schema_latest",
                "schema": SchemaText("JSON", json.dumps(schema), ()),
                "misfits": "t~dlq",
                "spec": "()",
                "origin": "id",
                "first_offsets": {},
            },
            b"",
        )
        batch = build_batch([NewRecord(None, b"{}")], base_offset=number, timestamp_ms=5)
        writer.add({"partition": 0, "start": number}, batch)
        committed = writer.commit({"offsets": {"0": number + 1}}, b"")
        assert committed["misfits"] == 0
    assert TableCatalog(settings).load("t").schema().column_names[-4:] == ["a", "root", "b", "c"]


def test_unusable_partition_value_rejects_only_its_own_record(settings):
    fields = {"city": {"type": "string"}, "n": {"type": "number"}}
    values = [
        "{}",
        *(f'{{"n": {n}}}' for n in ("0.0", "-0.0", "NaN", "Infinity")),
        f'{{"city": "{"x" * 300}"}}',
    ]
    writer = Writer(settings)
    writer.open(
        {
            "topic": "t",
            "topic_id": "id",
            "mode": "value_schema_latest",
            "schema": SchemaText("JSON", json.dumps({"type": "object", "properties": fields}), ()),
            "misfits": "t~dlq",
            "spec": "(city, n)",
            "origin": "id",
            "first_offsets": {},
        },
        b"",
    )
    batch = build_batch([NewRecord(None, value.encode()) for value in values], timestamp_ms=5)
    writer.add({"partition": 0, "start": 0}, batch)
    committed = writer.commit({"offsets": {"0": 6}}, b"")
    assert (committed["rows"], committed["misfits"]) == (3, 3)
    for name, expected_offsets in (("t", [0, 1, 4]), ("t~dlq", [2, 3, 5])):
        actual = TableCatalog(settings).load(name).scan().to_arrow()["redpanda"].to_pylist()
        assert sorted(row["offset"] for row in actual) == expected_offsets


def test_new_schemas_add_and_widen_columns(settings):
    """Columns are added and widened; a record with an incompatible type is invalid."""
    writer = Writer(settings)
    open_request = {
        "topic": "t",
        "topic_id": "id",
        "mode": "value_schema_id_prefix",
        "schema": None,
        "spec": "()",
    }
    writer.open({**open_request, "misfits": None, "origin": "id", "first_offsets": {}}, b"")
    fields = [
        [("a", "int")],
        [("a", "long"), ("redpanda", "int")],
        [("a", "string")],
        [("a", "int"), ("b", "boolean")],
    ]
    values = [b"\x02", b"\x04\x08", b"\x02x", b"\x06\x01"]
    records = [NewRecord(None, b"\0\0\0\0" + bytes([at]) + value) for at, value in enumerate(values)]
    batch = build_batch(records, timestamp_ms=5)
    assert writer.add({"partition": 0, "start": 0}, batch) == {"unknown": [0, 1, 2, 3]}
    for at, columns in enumerate(fields):
        text = {
            "type": "record",
            "name": "R",
            "fields": [{"name": name, "type": kind} for name, kind in columns],
        }
        writer.schema({"number": at, "schema": ["AVRO", json.dumps(text), []]}, b"")
    writer.add({"partition": 0, "start": 0}, batch)
    assert writer.commit({"offsets": {"0": 4}}, b"") == {
        "rows": 3,
        "misfits": 1,
        "reason": "offset 2 of partition 0: its column types differ from the table's",
    }
    actual = TableCatalog(settings).load("t").scan().to_arrow().to_pylist()
    assert {(row["redpanda"]["offset"], row["a"], row["b"], row["redpanda"]["data"]) for row in actual} == {
        (0, 1, None, None), (1, 2, None, 4), (3, 3, True, None)
    }  # fmt: skip


def test_a_table_is_not_opened_for_writing_on_a_store_that_ignores_preconditions(settings):
    with loopback_store() as server:
        store = StoreSettings(bucket="b", access_key="k", secret_key="s", **server.settings)
        settings = replace(settings, store=store)
        TopicTable(TableCatalog(settings), "t", "id").append([rows(0, 5)], {0: 5})
        server.has_conditional_writes, before = False, dict(server.objects)
        with pytest.raises(ConditionalWriteUnsupported):
            TopicTable(TableCatalog(settings), "t", "id").append([rows(5, 6)], {0: 6})
        assert server.objects == before
