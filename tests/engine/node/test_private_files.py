"""The parts of a data directory that hold secrets are closed to other users."""

import stat

import pytest

from tests.support.brokers.broker import BrokerProcess


@pytest.mark.integration
def test_a_start_closes_what_an_earlier_release_left_open(tmp_path):
    broker = BrokerProcess(tmp_path, cluster={"iceberg_rest_catalog_token": "hunter2"})
    broker.start().stop()
    data = broker.data_directory
    for path in data.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)
    broker.start().stop()
    with_secret = [each for each in data.rglob("*") if each.is_file() and b"hunter2" in each.read_bytes()]
    assert with_secret
    for path in with_secret:
        assert not (data / path.relative_to(data).parts[0]).stat().st_mode & stat.S_IRWXO, path
