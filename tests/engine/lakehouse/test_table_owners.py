"""A topic continues and drops its own table, and no other."""

import re
from contextlib import suppress

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import TableSettings
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.catalogs import TableCatalog
from engine.lakehouse.worker.drops import DropDenied, drop_table
from engine.lakehouse.worker.table import OffsetsChanged, TopicTable
from engine.objectstore.errors import StoreError
from engine.objectstore.store import ObjectStore, StoreSettings
from tests.engine.lakehouse.test_table import offsets, rows
from tests.support.fakes.loopback_store import loopback_store


@pytest.fixture
def catalog(tmp_path):
    return TableCatalog(TableSettings(store=StoreSettings(bucket=str(tmp_path)), base_location="tables"))


def write(table, end):
    table.append([rows(table.progress.offsets.get(0, 0), end)], {0: end})


def replica(catalog, topic_id="replica"):
    return TopicTable(catalog, "t", topic_id, restored=("a", {}), is_read_replica=True)


def files(tmp_path):
    return [each for each in (tmp_path / "tables").rglob("*") if each.is_file()]


def test_a_drop_deletes_the_file_of_an_interrupted_write(tmp_path, catalog):
    write(TopicTable(catalog, "t", "a"), 3)
    files(tmp_path)[0].with_name("rows.parquet#1").write_bytes(b"rows")
    drop_table(catalog, "t", "a")
    assert not files(tmp_path)


def test_an_empty_table_is_dropped_only_with_its_creator(tmp_path, catalog):
    TopicTable(catalog, "t", "a")
    drop_table(catalog, "t", "b")
    assert files(tmp_path)
    drop_table(catalog, "t", "a")
    assert not files(tmp_path)


def test_a_slow_drop_spares_the_successor(tmp_path, catalog, monkeypatch):
    write(TopicTable(catalog, "t", "a"), 5)

    def overtaken(bucket, location):
        monkeypatch.undo()
        drop_table(catalog, "t", "a")
        write(TopicTable(catalog, "t", "b"), 2)
        return bucket.names(location)

    monkeypatch.setattr(Bucket, "names", overtaken)
    with pytest.raises(TableError, match="changed"):
        drop_table(catalog, "t", "a")
    drop_table(catalog, "t", "a")
    assert offsets(tmp_path) == [0, 1]


def test_a_late_commit_does_not_reach_the_successor(tmp_path, catalog):
    late = TopicTable(catalog, "t", "a")
    catalog.drop("t")
    write(TopicTable(catalog, "t", "b"), 2)
    with pytest.raises(TableError, match="created again"):
        write(late, 5)
    assert offsets(tmp_path) == [0, 1]


@pytest.mark.parametrize("suffix", [".parquet", "v0.metadata.json", "v2.metadata.json", ".text"])
def test_an_interrupted_drop_is_completed(tmp_path, catalog, monkeypatch, suffix):
    write(TopicTable(catalog, "t", "a"), 5)
    delete = ObjectStore.delete

    async def partly(store, keys, **options):
        await delete(store, [key for key in keys if not key.endswith(suffix)], **options)
        if any(key.endswith(suffix) for key in keys):
            raise StoreError("interrupted")

    monkeypatch.setattr(ObjectStore, "delete", partly)
    with suppress(StoreError):
        drop_table(catalog, "t", "a")
    monkeypatch.undo()
    assert files(tmp_path)
    drop_table(catalog, "t", "a")
    assert not files(tmp_path)


@pytest.mark.parametrize("status", [200, 403])
def test_a_bucket_that_forbids_deletions_denies_the_drop(status):
    def deny_each_key(request):
        error = b"<Error>%s<Code>AccessDenied</Code><Message>no</Message></Error>"
        keys = re.findall(rb"<Key>.*?</Key>", request)
        return b"<DeleteResult>%s</DeleteResult>" % b"".join(error % key for key in keys)

    with loopback_store(post_status=status) as server:
        server.post_body = deny_each_key
        store = StoreSettings(bucket="b", region="r", access_key="a", secret_key="s", **server.settings)
        catalog = TableCatalog(TableSettings(store=store, base_location="tables"))
        TopicTable(catalog, "t", "a")
        with pytest.raises(DropDenied):
            drop_table(catalog, "t", "a")


def test_a_drop_deletes_files_with_escaped_partition_values(tmp_path, catalog):
    write(TopicTable(catalog, "t", "a", spec="(value, redpanda.timestamp)"), 2)
    drop_table(catalog, "t", "a")
    assert not files(tmp_path)


def test_a_recovered_topic_keeps_the_table_of_its_source(tmp_path, catalog):
    write(TopicTable(catalog, "t", "a"), 2)
    write(TopicTable(catalog, "t", "b", restored=("a", {0: 2})), 3)
    drop_table(catalog, "t", "b")
    assert offsets(tmp_path) == [0, 1, 2]


def test_a_mounted_topic_continues_after_another_topic_had_its_name(catalog):
    write(TopicTable(catalog, "t", "a"), 5)
    write(TopicTable(catalog, "t", "other"), 1)
    assert TopicTable(catalog, "t", "b", restored=("a", {0: 5})).progress.offsets == {0: 5}


@pytest.mark.parametrize("source", ["a", "mounted"])
def test_a_read_replica_leaves_the_empty_table_of_its_source(catalog, source):
    TopicTable(catalog, "t", source, restored=("a", {}))
    with pytest.raises(TableError, match="belongs to the source"):
        replica(catalog)


def test_a_source_takes_over_the_table_of_its_read_replicas(tmp_path, catalog):
    first, second = replica(catalog), replica(catalog, "second")
    write(first, 2)
    with pytest.raises(OffsetsChanged):
        write(second, 3)
    second = replica(catalog, "second")
    write(second, 3)
    write(TopicTable(catalog, "t", "a"), 5)
    with pytest.raises(TableError, match="belongs to the source"):
        write(second, 5)
    drop_table(catalog, "t", "second")
    assert offsets(tmp_path) == list(range(5))
    drop_table(catalog, "t", "a")
    assert not files(tmp_path)
