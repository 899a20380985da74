"""The data directory and a directory bucket are closed to other users."""

import os
import stat
from pathlib import Path

import pytest

from engine.config.cluster_config import ClusterConfig
from engine.objectstore.settings import store_settings
from engine.objectstore.store import ObjectStore
from tests.support.brokers.broker import BrokerProcess


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def open_bucket(folder):
    config = ClusterConfig()
    config.replace({"cloud_storage_enabled": True, "cloud_storage_bucket": f"file://{folder}"}, 0)
    ObjectStore(store_settings(config))


@pytest.fixture(autouse=True)
def usual_umask():
    previous = os.umask(0o022)
    yield
    os.umask(previous)


@pytest.mark.integration
def test_a_start_closes_existing_directories_and_keeps_the_group(tmp_path):
    cache = tmp_path / "cache"
    broker = BrokerProcess(tmp_path, node={"cloud_storage_cache_directory": str(cache)})
    for directory in (broker.data_directory, cache):
        directory.mkdir()
        directory.chmod(0o2775)
    with broker:
        assert (mode(broker.data_directory), mode(cache)) == (0o2770, 0o2770)


@pytest.mark.parametrize("exists", [False, True])
def test_a_directory_bucket_is_closed(tmp_path, exists):
    if exists:
        (tmp_path / "bucket").mkdir()
    open_bucket(tmp_path / "bucket")
    assert mode(tmp_path / "bucket") == 0o750


def test_in_a_directory_of_another_owner_old_and_new_entries_are_closed(tmp_path, monkeypatch):
    volume, outside, chmod = tmp_path / "volume", tmp_path / "outside", Path.chmod
    (volume / "old").mkdir(parents=True)
    outside.mkdir()
    (volume / "link").symlink_to(outside)

    def refuse_volume(path, new_mode):
        if path == volume:
            raise PermissionError(1, "Operation not permitted")
        chmod(path, new_mode)

    monkeypatch.setattr(Path, "chmod", refuse_volume)
    open_bucket(volume)
    (volume / "new").touch()
    assert [mode(each) for each in (volume / "old", volume / "new", outside)] == [0o750, 0o640, 0o755]


def test_a_directory_of_the_system_keeps_its_mode_and_entries(tmp_path, monkeypatch):
    shared = tmp_path.resolve() / "tmp"
    (shared / "foreign").mkdir(parents=True)
    monkeypatch.setattr("engine.base.private_directory.SYSTEM_DIRECTORIES", {str(shared)})
    open_bucket(shared)
    (shared / "new").touch()
    assert [mode(each) for each in (shared, shared / "foreign", shared / "new")] == [0o755, 0o755, 0o640]
