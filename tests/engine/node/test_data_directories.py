"""Data directories of older releases are read; those of newer releases are rejected and left unchanged."""

import json
import os
import tarfile

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from engine.base.startup import StartFailed
from engine.controller.tables.versions import SUPPORTED
from engine.node.formats import FORMATS, refuse_newer
from engine.storage.disk import HostDisk
from tests.support.brokers.broker import ROOT, BrokerProcess
from tests.support.data.archives import extract
from tests.support.data.newer_format import contents, raise_version
from tools.data_directory import COMMITTED, DIRECTORY, FILLED, GROUP, PROPERTIES, TIMEOUT_S

pytestmark = pytest.mark.integration

ARCHIVES = sorted(DIRECTORY.glob("*.tar.xz"))


def read(bootstrap, topic, partition):
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "x",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
        }
    )
    low, high = consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=TIMEOUT_S)
    consumer.assign([TopicPartition(topic, partition, low)])
    values = []
    while len(values) < high - low:
        (message,) = consumer.consume(1, timeout=TIMEOUT_S)
        if message.error() is None:
            values.append(message.value())
    consumer.close()
    return values


def committed(bootstrap):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": GROUP})
    offsets = consumer.committed([TopicPartition(*name) for name in COMMITTED], timeout=TIMEOUT_S)
    consumer.close()
    return {(offset.topic, offset.partition): offset.offset for offset in offsets}


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda path: path.name.removesuffix(".tar.xz"))
def test_older_releases_data_directory_is_read_and_accepts_writes(tmp_path, archive):
    broker = BrokerProcess(tmp_path, cluster=PROPERTIES)
    with tarfile.open(archive) as tar:
        extract(tar, tmp_path)
    with broker:
        for name, values in FILLED.items():
            assert read(broker.bootstrap, *name) == values
        assert committed(broker.bootstrap) == COMMITTED
        producer = Producer({"bootstrap.servers": broker.bootstrap, "enable.idempotence": True})
        producer.produce("plain", b"more", partition=1)
        assert producer.flush(TIMEOUT_S) == 0
        broker.stop()
        broker.start()
        assert read(broker.bootstrap, "plain", 1) == [*FILLED["plain", 1], b"more"]


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    """A broker that has run on an older release's directory, and stopped."""
    directory = tmp_path_factory.mktemp("newer")
    broker = BrokerProcess(directory, cluster=PROPERTIES)
    with tarfile.open(ARCHIVES[-1]) as tar:
        extract(tar, directory)
    broker.start()
    broker.stop()
    return broker


def failed_start(broker):
    """Return the error line of a failed start, and check that the data directory is unchanged."""
    before = contents(broker.data_directory)
    broker.spawn()
    assert broker.process.wait(60) == 1, broker.log_tail()
    after = contents(broker.data_directory)
    assert after.keys() == before.keys()
    assert [name for name, data in after.items() if data != before[name]] == []
    return next(each for each in reversed(broker.log_tail(5).splitlines()) if each.startswith("redpanda: "))


def test_a_newer_version_of_any_file_is_refused(stopped):
    stopped.start()
    producer = Producer({"bootstrap.servers": stopped.bootstrap})
    producer.produce("plain", b"more")  # else the write-ahead log may be empty
    assert producer.flush(TIMEOUT_S) == 0
    stopped.stop()
    data = stopped.data_directory
    without_format = {"lock", "origin", "pid.lock", "reserve", "mode_defaults.json"}
    files = [path for path in data.iterdir() if path.is_file() and path.name not in without_format]
    # A new file needs a line in FORMATS: an older release must be able to see that it is newer.
    assert {path.name for path in files} <= {each.name for each in FORMATS} | {"config_cache.yaml"}
    newest_wal = max(path for path in data.glob("wal/*.wal") if any(path.read_bytes()[:32]))
    refuse_newer(HostDisk(), data, SUPPORTED)
    for path in (*files, newest_wal):
        original = path.read_bytes()
        if path.suffix == ".yaml":
            path.write_text(json.dumps({**json.loads(original), "_format": 99}))
        else:
            raise_version(path, by=90)
        with pytest.raises(StartFailed, match=f"{path.name}.*nothing was changed"):
            refuse_newer(HostDisk(), data, SUPPORTED)
        path.write_bytes(original)


@pytest.mark.parametrize("name", ["cluster_members", "checkpoint"])
def test_rejected_start_writes_nothing(stopped, name):
    path = stopped.data_directory / name
    original = path.read_bytes()
    raise_version(path, by=90)
    assert f"{name}: written by a newer release" in failed_start(stopped)
    path.write_bytes(original)


def test_a_cluster_at_a_newer_version_is_refused_and_nothing_is_touched(stopped):
    stopped.arguments = (f"--cluster-versions={SUPPORTED.earliest}",)
    assert "this broker's release is too old" in failed_start(stopped)
    stopped.arguments = ()
    stopped.start()
    stopped.stop()


def test_a_new_ext4_mount_with_a_ballast_file_is_an_empty_data_directory(broker):
    data = broker.directory / "data"
    (data / "lost+found").mkdir(parents=True)
    (data / "ballast").write_bytes(b"ballast")
    for name in ("lost+found", "ballast"):
        (data / name).chmod(0)
    if os.geteuid() == 0:
        # Without capabilities, root needs these groups to read a checkout in another user's home directory.
        groups = ",".join({str(path.stat().st_gid) for path in (ROOT, *ROOT.parents)})
        broker.prefix = ("setpriv", f"--groups={groups}", "--bounding-set=-all", "--inh-caps=-all")
    for _ in ("first start", "restart"):
        assert broker.start().stop() == 0
    assert (data / "ballast").stat().st_size == len(b"ballast")
    (data / "lost+found").rmdir()
