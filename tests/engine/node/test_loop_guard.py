"""The event loop of a running broker makes no blocking file operation (ADR 61)."""

import os
import shutil
import signal
import sys
import urllib.request
from contextlib import closing, suppress
from pathlib import Path

import psutil
import pytest
import yaml
from confluent_kafka import Consumer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient

from engine.wire.api_keys import ApiKey
from tests.engine.node.test_shards import Host
from tests.support.brokers import loop_guard, share_groups
from tests.support.brokers.broker import ROOT, BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.brokers.http_proxy import BINARY, Proxy
from tests.support.brokers.transforms import Transforms
from tests.support.clients.raw_kafka import RawKafka
from tests.support.data.authority import write_server_files
from tests.support.ports import free_ports
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the guard needs /proc")

VALUES = [f"{number:04}" * 2000 for number in range(40)]
SEGMENT_BYTES = 400_000
PLANTED = """
import os, signal, sys, threading
from engine.node.__main__ import main

def planted(*_):
    thread = threading.Thread(target=os.listdir)
    thread.start()
    thread.join()
    os.stat("/proc/self")
    handle = os.open("redpanda.yaml", os.O_RDONLY)
    os.stat(handle)
    os.pread(handle, 1, 0)
    os.sendfile(os.pipe()[1], handle, 0, 1)
    os.fsync(handle)
    os.statvfs(".")
    os.mkdir("done")

signal.signal(signal.SIGUSR2, planted)
sys.exit(main(sys.argv[-2:]))
"""


def segments(broker, topic, suffix="log"):
    return set(broker.data_directory.glob(f"kafka/{topic}/*/*.{suffix}"))


def evict(*brokers):
    for broker in brokers:
        for path in segments(broker, "*") | segments(broker, "*", "index"):
            with suppress(FileNotFoundError), path.open("rb") as file:
                os.fdatasync(file)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def get(broker, path):
    with urllib.request.urlopen(broker.admin_url + path, timeout=WAIT_SECONDS_MAX) as response:
        return response.read()


def consumer(broker, **settings):
    return closing(Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "g", **settings}))


def add_tls_listener(broker):
    """Add a TLS listener, and return the client settings for it."""
    directory, (port,) = broker.directory, free_ports(1)
    write_server_files(directory)
    broker.add_listener("tls", port)
    document = yaml.safe_load(broker.config_path.read_text())
    files = {"cert_file": str(directory / "node.crt"), "key_file": str(directory / "node.key")}
    document["redpanda"]["kafka_api_tls"] = [{"name": "tls", "enabled": True, **files}]
    broker.config_path.write_text(yaml.safe_dump(document))
    return {
        "bootstrap.servers": f"{broker.address}:{port}",
        "security.protocol": "SSL",
        "ssl.ca.location": str(directory / "ca.crt"),
    }


@pytest.mark.integration
def test_planted_calls_are_caught(tmp_path):
    with BrokerProcess(tmp_path, guarded=True, prefix=(sys.executable, "-c", PLANTED)) as broker:
        get(broker, "/v1/status/ready")
        broker.signal(signal.SIGUSR2)
        wait_until((tmp_path / "done").exists)
    shutil.rmtree(tmp_path)  # as pytest does before it checks a passed test
    findings = loop_guard.take_findings().strip().split("\n\n")
    assert [each.split()[0] for each in findings] == [
        "open",
        "pread",
        "sendfile",
        "fsync",
        "statvfs",
        "mkdir",
    ]
    assert all("in planted" in each for each in findings)


@pytest.mark.integration
def test_the_shards_of_a_host_are_guarded(tmp_path, monkeypatch):
    monkeypatch.setattr(loop_guard, "GUARDS_ALL", True)
    host = Host(tmp_path)
    try:
        host.start()
        report = Path(loop_guard.shared_report().name).resolve()
        for index in (0, 1):
            assert report in [Path(file.path) for file in psutil.Process(host.shards()[index]).open_files()]
    finally:
        host.process.terminate()
        host.process.wait(WAIT_SECONDS_MAX)


def test_exceptions_name_interpreted_functions():
    """A rule for a compiled module would hold only in an interpreted checkout."""
    rules = [rule for rules in loop_guard.EXCEPTIONS.values() for rule in rules]
    for rule in rules:
        if isinstance(rule, loop_guard.Under) and rule.caller.startswith("engine."):
            module, function = rule.caller.split(":")
            assert f'"{module}"' not in (ROOT / "setup.py").read_text()
            assert f"def {function}" in (ROOT / f"{module.replace('.', '/')}.py").read_text()


def test_every_exception_is_documented():
    (adr,) = (ROOT / "docs" / "adr").glob("0061-*")
    assert [name for name in loop_guard.EXCEPTIONS if f"| {name} |" not in adr.read_text()] == []


@pytest.mark.integration
def test_reads_of_evicted_data(tmp_path):
    broker = BrokerProcess(tmp_path, guarded=True, proxy={}, cluster={"data_transforms_enabled": True})
    tls = add_tls_listener(broker)
    with broker:
        client = Transforms(broker)
        client.create("in", "out", segment_bytes=SEGMENT_BYTES, retention_ms=-1)
        for timestamp in (1000, 2000):
            client.produce("in", VALUES, timestamp=timestamp)
        admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        share_groups.configure(admin, "shared", share_auto_offset_reset="earliest")
        with consumer(broker) as plain:
            plain.commit(offsets=[TopicPartition("in", 0, 7)], asynchronous=False)
        assert broker.stop() == 0
        evict(broker)
        broker.start()
        with consumer(broker) as plain:
            assert plain.committed([TopicPartition("in", 0)], WAIT_SECONDS_MAX)[0].offset == 7
            evict(broker)
            (found,) = plain.offsets_for_times([TopicPartition("in", 0, 1500)], WAIT_SECONDS_MAX)
            assert found.offset == len(VALUES)
        evict(broker)
        assert client.values("in", 2 * len(VALUES)) == 2 * VALUES
        evict(broker)
        with consumer(broker, **tls) as secure:
            secure.assign([TopicPartition("in", 0, 0)])
            assert secure.poll(WAIT_SECONDS_MAX).value().decode() == VALUES[0]
        evict(broker)
        with closing(ShareConsumer({"bootstrap.servers": broker.bootstrap, "group.id": "shared"})) as shared:
            shared.subscribe(["in"])
            wait_until(lambda: any(message.error() is None for message in shared.poll(0.2)))
        evict(broker)
        path = "/topics/in/partitions/0/records?offset=0&timeout=30000&max_bytes=100000"
        status, records = Proxy(broker.proxy_url).ask("GET", path, accept=BINARY)
        assert (status, records[0]["offset"]) == (200, 0)
        evict(broker)
        assert client.deploy("copy")[0] == 200
        assert client.values("out", len(VALUES)) == VALUES


@pytest.mark.integration
def test_catch_up_and_maintenance(tmp_path, monkeypatch):
    monkeypatch.setattr(loop_guard, "GUARDS_ALL", True)
    with ClusterProcesses(tmp_path, cluster={"log_compaction_interval_ms": 100}) as cluster:
        first, second, follower = cluster.brokers
        client, admin = Transforms(first, second), AdminClient({"bootstrap.servers": first.bootstrap})
        create_topic(cluster, "t", 1, {"segment.bytes": str(SEGMENT_BYTES)})
        with consumer(first) as plain:
            plain.commit(offsets=[TopicPartition("t", 0, 0)], asynchronous=False)
        evict(*cluster.brokers)  # the follower's coordinators move to the others
        assert follower.stop() == 0
        client.produce("t", VALUES, key="k")
        client.produce("t", VALUES, key="k")
        client.produce("t", VALUES, key="k")
        evict(*cluster.brokers)
        follower.start()
        wait_until(lambda: len(segments(follower, "t")) >= 3)
        cluster.wait_healthy()

        evict(*cluster.brokers)
        (trim,) = admin.delete_records([TopicPartition("t", 0, 5)]).values()
        assert trim.result().low_watermark == 5
        client.configure("t", cleanup_policy="compact", write_caching="true")
        wait_until(lambda: segments(first, "t", "compacted") and not segments(first, "t", "swap"))
        client.produce("t", ["cached"], key="k")
        oldest = min(segments(first, "t"))
        client.configure("t", cleanup_policy="delete", retention_ms=1)
        wait_until(lambda: not oldest.exists())

        cluster.admin(
            "/v1/cluster_config", method="PUT", body={"upsert": {"fetch_max_bytes": 7654321}, "remove": []}
        )
        wait_until(lambda: "7654321" in (first.data_directory / "config_cache.yaml").read_text())
        for path in ("/v1/cluster/health_overview", "/v1/brokers", "/metrics", "/public_metrics"):
            assert get(first, path)
        with closing(RawKafka(first.bootstrap)) as raw:
            assert raw.ask(ApiKey.DESCRIBE_LOG_DIRS, 4, {"topics": None}).results[0].total_bytes > 0
        admin.delete_topics(["t"])["t"].result()
        wait_until(lambda: not any((each.data_directory / "kafka/t").exists() for each in cluster.brokers))
