"""Unmounting and mounting a topic on a real broker that is killed at every step."""

import json
import urllib.request
from urllib.error import HTTPError

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.engine.tiered.broker_clients import (
    finish_migration,
    migration,
    produce,
    read_all,
    run_rpk,
    start_migration,
    state,
    value,
)
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")

CONFIG = {"redpanda.remote.write": "true", "redpanda.remote.read": "true", "segment.bytes": "20000"}
COUNT = 1000


def dry_run(broker, verb, subject):
    """Return why the broker would reject the operation, or an empty string."""
    path, body = f"topics/{verb}", {"topics": [{"topic": subject}]}
    if verb == "mount":
        body = {"topics": [{"source_topic_reference": {"topic": subject}}]}
    if verb == "cancel-unmount":
        path, body = f"migrations/{subject}?action=cancel", {}
    request = urllib.request.Request(
        f"{broker.admin_url}/v1/dry_run/{path}",
        json.dumps(body).encode(),
        {"Content-Type": "application/json"},
    )
    try:
        with urllib.request.urlopen(request, timeout=60):
            return ""
    except HTTPError as error:
        return json.load(error)["message"]


@pytest.fixture
def bucket(tmp_path):
    return FolderBucket(tmp_path / "bucket")


@pytest.fixture
def broker(tmp_path, bucket):
    with BrokerProcess(tmp_path / "broker", cluster=bucket.properties) as process:
        yield process


@pytest.mark.soak
def test_unmount_and_mount_lose_no_records_when_the_broker_is_killed(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic("t", 1, 1, config=CONFIG)])["t"].result(30)
    produce(broker, "t", range(COUNT))
    finish_migration(broker, start_migration(broker, "unmount", "t"), kills=True)
    assert "t" not in admin.list_topics(timeout=30).topics
    assert "t/" in run_rpk(broker, "cluster", "storage", "list-mountable")
    finish_migration(broker, start_migration(broker, "mount", "t", "--to", "again"), kills=True)
    expected = [(number, value(number)) for number in range(COUNT)]
    assert read_all(broker, "again", 0, COUNT) == expected


def test_unmounting_topic_rejects_writes_and_the_unmount_can_be_cancelled(broker, bucket):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic("t", 1, 1, config=CONFIG)])["t"].result(30)
    produce(broker, "t", range(COUNT))
    # An open transaction delays the unmount.
    open_transaction = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "x"})
    open_transaction.init_transactions(60)
    open_transaction.begin_transaction()
    open_transaction.produce("t", value(COUNT), partition=0)
    assert open_transaction.flush(60) == 0
    assert dry_run(broker, "unmount", "nosuch") == "the topic nosuch does not exist"
    # Released versions of rpk match these messages to choose their hints.
    assert dry_run(broker, "mount", "nosuch").startswith("object storage has no topic")
    assert dry_run(broker, "cancel-unmount", "99").startswith(
        ("there is no mount ", "there is no migration ")
    )
    assert not dry_run(broker, "unmount", "t")
    number = start_migration(broker, "unmount", "t")
    assert "already" in dry_run(broker, "unmount", "t")

    def refusal():
        refused = []
        producer = Producer({"bootstrap.servers": broker.bootstrap})
        producer.produce("t", b"no", partition=0, on_delivery=lambda error, _: refused.append(error))
        assert producer.flush(60) == 0
        return refused[0]

    assert refusal().name() == "TOPIC_EXCEPTION"
    assert state(broker, number) == "executing"
    assert not dry_run(broker, "cancel-unmount", str(number))
    assert state(broker, number) == "executing"
    run_rpk(broker, "cluster", "storage", "cancel-unmount", str(number))
    assert "reason" not in migration(broker, number), "a cancelled unmount has no wait reason"
    assert "can no longer be cancelled" in dry_run(broker, "cancel-unmount", str(number))
    wait_until(lambda: refusal() is None, "the topic accepts writes again")
    open_transaction.commit_transaction(60)
    finish_migration(broker, start_migration(broker, "unmount", "t"), kills=False)
    finish_migration(broker, start_migration(broker, "mount", "t", "--to", "again"), kills=False)
    actual = read_all(broker, "again", 0, COUNT + 1)
    assert actual[: COUNT + 1] == [(at, value(at)) for at in range(COUNT + 1)]
    end = bucket.end("t")
    produce(broker, "again", range(10))
    wait_until(lambda: bucket.end("t") >= end + 10, "the renamed topic keeps uploading")

    def is_recorded():
        storage = json.loads(run_rpk(broker, "topic", "describe-storage", "again", "--format", "json"))
        return storage["partitions"][0]["cloud_log_last_offset"] >= end + 9

    wait_until(is_recorded, "the mounted topic's manifests are recorded")
