"""Brokers of a three-broker cluster lose their metadata, and fetch it from the others or from one that recovered it."""

import shutil
import subprocess
import sys

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import read_all
from tests.support.brokers.broker import BrokerFailed
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path)
    try:
        yield processes.start()
    finally:
        processes.stop()


def fill_topic(cluster, topic, count=100):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(topic, 2, 3)])[topic].result(30)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    for number in range(count):
        producer.produce(topic, b"%d" % number)
    assert producer.flush(60) == 0


def recover(broker, mode):
    command = [sys.executable, "-m", "engine.node", "--redpanda-cfg", str(broker.config_path)]
    return subprocess.run(
        [*command, "--recover", mode], check=False, capture_output=True, text=True, timeout=60
    )


def logs(broker):
    return {path.name for path in broker.data_directory.glob("kafka/*/*")}


def test_topic_created_while_a_broker_was_down_survives_metadata_loss(cluster):
    fill_topic(cluster, "early")
    lost, offline = cluster.brokers[1], cluster.brokers[2]
    offline.kill()
    fill_topic(cluster, "late")
    expected = {topic: read_all(cluster.bootstrap, topic, 2) for topic in ("early", "late")}
    assert all(len(records) == 100 for records in expected.values())
    before = logs(lost)
    for broker in cluster.brokers:
        broker.kill()
    shutil.rmtree(lost.data_directory / "redpanda")
    cluster.start()
    cluster.wait_healthy(brokers=3, seconds=60)
    assert {topic: read_all(cluster.bootstrap, topic, 2) for topic in expected} == expected
    assert logs(lost) == before
    assert "waiting for the brokers 0, 2 to send it" in lost.log_path.read_text()
    assert not list(cluster.brokers[0].directory.parent.glob("*/data/set_aside"))


def test_one_broker_recovers_metadata_that_all_have_lost(cluster):
    fill_topic(cluster, "t")
    expected = read_all(cluster.bootstrap, "t", 2)
    for broker in cluster.brokers:
        assert broker.stop() == 0
        shutil.rmtree(broker.data_directory / "redpanda")
    # They do not create a new cluster, even though they are a majority.
    for broker in cluster.brokers:
        broker.spawn()
    with pytest.raises(BrokerFailed, match="not ready"):
        cluster.brokers[0].wait_ready(8)
    for broker in cluster.brokers:
        broker.kill()
    assert recover(cluster.brokers[0], "apply").returncode == 0
    cluster.start()
    cluster.wait_healthy(brokers=3, seconds=60)
    assert read_all(cluster.bootstrap, "t", 2) == expected


@pytest.mark.parametrize("on_the_survivor", [pytest.param(True, marks=pytest.mark.soak), False])
def test_recovered_metadata_replaces_all_copies_after_majority_loss(cluster, on_the_survivor):
    """This includes the third broker's intact log, which is longer than the recovered one."""
    for topic in ("s", "t", "u"):
        fill_topic(cluster, topic)
    expected = {topic: read_all(cluster.bootstrap, topic, 2) for topic in ("s", "t", "u")}
    for broker in cluster.brokers:
        assert broker.stop() == 0
    for broker in cluster.brokers[:2]:
        shutil.rmtree(broker.data_directory / "redpanda")
    survivor = cluster.brokers[2]
    for broker in cluster.brokers:
        broker.spawn()
    wait_until(lambda: "recover --majority-lost" in survivor.log())
    wait_until(lambda: "is gone on broker 0, 1" in survivor.log())
    survivor.kill()
    assert "broker 0 runs at" in recover(survivor, "replace").stderr
    for broker in cluster.brokers:
        broker.kill()

    refused = recover(survivor, "apply")
    assert refused.returncode == 1
    assert "--majority-lost" in refused.stderr
    chosen = survivor if on_the_survivor else cluster.brokers[0]
    completed = recover(chosen, "replace" if on_the_survivor else "apply")
    assert completed.returncode == 0, completed.stderr
    cluster.start()
    cluster.wait_healthy(brokers=3, seconds=60)
    fill_topic(cluster, "later")
    assert {topic: read_all(cluster.bootstrap, topic, 2) for topic in expected} == expected
    assert not list(survivor.directory.glob("data/set_aside/*/kafka"))


def test_metadata_recovered_on_two_brokers_is_not_mixed(cluster):
    fill_topic(cluster, "t")
    expected = read_all(cluster.bootstrap, "t", 2)
    for broker in cluster.brokers:
        assert broker.stop() == 0
        shutil.rmtree(broker.data_directory / "redpanda")
    first, second, third = cluster.brokers
    for broker in (first, second):
        assert recover(broker, "apply").returncode == 0
    first.start()
    second.spawn()
    with pytest.raises(BrokerFailed, match="recovered on this broker, and broker 0 has it too"):
        second.wait_ready(30)
    shutil.rmtree(second.data_directory / "redpanda")
    second.start()
    third.start()
    cluster.wait_healthy(brokers=3, seconds=60)
    assert read_all(cluster.bootstrap, "t", 2) == expected
