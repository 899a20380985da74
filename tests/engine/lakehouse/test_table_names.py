from dataclasses import replace

import pyarrow as pa
import pytest

from engine.lakehouse.settings import TableSettings
from engine.lakehouse.worker.catalogs import TableCatalog, TableNameTaken
from engine.lakehouse.worker_process import environment
from engine.objectstore.store import StoreSettings

SCHEMA = pa.schema([("n", pa.int64())])


def test_naming_settings_apply_to_new_tables_only_and_never_merge_two(tmp_path):
    settings = TableSettings(store=StoreSettings(bucket=f"file://{tmp_path}"), base_location="tables")
    TableCatalog(settings).create("old.t", SCHEMA, {})
    catalog = TableCatalog(replace(settings, dot_replacement="_", dead_letter_suffix="_dlq"))
    for name in ("new.t", "new.t~dlq"):
        catalog.create(name, SCHEMA, {})
    assert [catalog.load(name).name()[-1] for name in ("old.t", "new.t", "new.t~dlq")] == [
        "old.t",
        "new_t",
        "new_t_dlq",
    ]
    with pytest.raises(TableNameTaken):
        catalog.load("new_t")


def test_the_worker_inherits_encryption_but_no_unused_credentials(monkeypatch):
    monkeypatch.setenv("AWS_SERVER_SIDE_ENCRYPTION", "aws:kms")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "host")
    variables = environment(TableSettings(store=StoreSettings(bucket="b"), base_location="tables"))
    assert variables["AWS_SERVER_SIDE_ENCRYPTION"] == "aws:kms"
    assert "AWS_SECRET_ACCESS_KEY" not in variables
