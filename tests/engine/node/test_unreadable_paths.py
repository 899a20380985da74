"""A start or a recovery does not take a path that it cannot read for a missing one."""

import errno
from types import SimpleNamespace

import pytest

from engine.base.paths import exists, is_directory
from engine.base.startup import StartFailed
from engine.config.cluster_config import PROPERTY_NAMES
from engine.config.errors import ConfigError
from engine.config.first_start import first_start_properties
from engine.config.node_config import load_node_config
from engine.controller.tables import state_copy
from engine.node import config_cache
from engine.node.lost_metadata import check_lost_metadata
from engine.node.pid_file import PidFile
from engine.node.recover_snapshot import restored_shards
from engine.node.recover_topic import find_sources
from engine.storage.disk import HostDisk
from tests.support.fakes.unreadable import make_unreadable


@pytest.fixture(params=[errno.EIO, errno.EACCES], ids=errno.errorcode.get)
def unreadable(request, monkeypatch):
    return lambda path: make_unreadable(monkeypatch, path, request.param)


def test_a_path_that_leads_nowhere_is_missing(tmp_path):
    (tmp_path / "file").touch()
    (tmp_path / "loop").symlink_to("loop")
    (tmp_path / "dangling").symlink_to("missing")
    names = [".", "file", "file/below", "loop", "dangling", "missing"]
    assert [name for name in names if exists(tmp_path / name)] == [".", "file"]
    assert [name for name in names if is_directory(tmp_path / name)] == ["."]


def test_an_unreadable_bootstrap_file_is_not_skipped(tmp_path, unreadable):
    (tmp_path / "redpanda.yaml").write_text("redpanda: {data_directory: /x}")
    config = load_node_config(tmp_path / "redpanda.yaml", cluster_names=PROPERTY_NAMES)
    unreadable(config.bootstrap_file)
    with pytest.raises(ConfigError, match=r"\.bootstrap\.yaml.*cannot be read"):
        first_start_properties(config)


def test_an_unreadable_config_cache_is_no_first_start(tmp_path, unreadable):
    unreadable(tmp_path / config_cache.NAME)
    with pytest.raises(OSError, match=config_cache.NAME):
        config_cache.read_cache(tmp_path)


def test_an_unreadable_copy_of_the_metadata_allows_no_new_cluster(tmp_path, unreadable):
    unreadable(tmp_path / state_copy.FILE_NAME)
    with pytest.raises(OSError, match=state_copy.FILE_NAME):
        check_lost_metadata(SimpleNamespace(logs={}), tmp_path, None, "redpanda.yaml")


def test_an_unreachable_data_directory_is_reported_with_its_cause(tmp_path, monkeypatch):
    make_unreadable(monkeypatch, tmp_path, errno.EACCES)
    with pytest.raises(StartFailed, match="Permission denied"):
        PidFile(tmp_path)


@pytest.mark.parametrize("name", ["shards", "shards/1", "shards/2"])
def test_a_snapshot_recovery_omits_no_unreadable_shard(tmp_path, unreadable, name):
    for index in (1, 2):
        (tmp_path / f"shards/{index}/kafka").mkdir(parents=True)
    unreadable(tmp_path / name)
    with pytest.raises(OSError, match=name):
        restored_shards(HostDisk(), tmp_path)


def test_an_unreadable_saved_directory_is_not_called_missing(tmp_path, unreadable):
    unreadable(tmp_path / "saved")
    with pytest.raises(OSError, match="saved"):
        find_sources(HostDisk(), [str(tmp_path / "saved")], "orders", tmp_path / "data")
