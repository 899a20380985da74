"""Fails each bucket request of an Iceberg table's creation, commit and snapshot expiry in turn."""

from contextlib import suppress

import pytest

pytest.importorskip("pyiceberg")
pytest.importorskip("obstore")

from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import TableSettings
from engine.lakehouse.worker import commits, expiry
from engine.lakehouse.worker.catalogs import TableCatalog
from engine.lakehouse.worker.table import OffsetsChanged, TopicTable
from engine.objectstore.errors import StoreError
from engine.objectstore.store import StoreSettings
from tests.support.data.tables import append_up_to, offsets_in
from tests.support.fakes.failing_bucket import FailingBucket, Fault

pytestmark = pytest.mark.integration

SETTINGS = TableSettings(store=StoreSettings(bucket="bucket"), base_location="tables", rest=None)
KEEP_ONE_SNAPSHOT = {"history.expire.max-snapshot-age-ms": "0", "history.expire.min-snapshots-to-keep": "1"}


def run(operation: str, bucket: FailingBucket) -> FailingBucket:
    """Write rows before, during and after the fault; a new process must then read each exactly once."""
    with pytest.MonkeyPatch.context() as patch:
        bucket.install(patch)
        patch.setattr(expiry, "BATCH_MIN", 1)
        catalog = TableCatalog(SETTINGS)
        if operation != "create":
            append_up_to(catalog, 1)
        if operation == "expire":
            append_up_to(catalog, 2)
            catalog.load("t").transaction().set_properties(KEEP_ONE_SNAPSHOT).commit_transaction()
        bucket.is_armed = True
        with suppress(StoreError, TableError, OffsetsChanged):
            if operation == "expire":
                TopicTable(catalog, "t", "id").expire_snapshots()
            else:
                append_up_to(catalog, 2)
        bucket.is_armed = False
        with suppress(StoreError, TableError, OffsetsChanged):
            append_up_to(catalog, 3)
        bucket.heal()
        append_up_to(TableCatalog(SETTINGS) if bucket.fault is Fault.CRASH else catalog, 4)
        assert offsets_in(TableCatalog(SETTINGS)) == [0, 1, 2, 3], (bucket.position, bucket.fault)
    return bucket


def sweep(operation: str, method: str | None = None) -> None:
    requests = run(operation, FailingBucket()).requests
    assert any(request.method == "create" for request in requests)
    for position, request in enumerate(requests):
        for fault in request.faults if method in {None, request.method} else ():
            run(operation, FailingBucket(position, fault))


def test_every_fault_of_the_commit_point():
    sweep("append", "create")


@pytest.mark.soak
@pytest.mark.parametrize("operation", ["create", "append", "expire"])
def test_every_fault_of_every_request(operation):
    sweep(operation)


def test_sweep_detects_the_deletion_of_committed_files(monkeypatch):
    monkeypatch.setattr(commits._Append, "is_committed_in", lambda *_: False)
    with pytest.raises(TableError, match="no such object"):
        sweep("append", "create")
