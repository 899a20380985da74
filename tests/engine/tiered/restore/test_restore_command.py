"""`rpk cluster storage restore` on real brokers: dry run, conflicts, a failed item and a second run."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from tests.engine.tiered.broker_clients import restore, rpk
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.lost_cluster import PATH, Clients, quick
from tests.support.brokers.share_groups import configure
from tests.support.brokers.transforms import Transforms
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytest.importorskip("obstore")
pytestmark = [pytest.mark.integration, pytest.mark.timeout(600)]

ACL = (
    ResourceType.TOPIC,
    "orders",
    ResourcePatternType.LITERAL,
    "User:ann",
    "*",
    AclOperation.READ,
    AclPermissionType.ALLOW,
)


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    """The bucket of a cluster whose consumers had read 15 records of `orders`, of which 10 were uploaded."""
    directory = tmp_path_factory.mktemp("lost")
    bucket = FolderBucket(directory / "bucket")
    # Keep the default interval: changes trigger a backup regardless.
    hourly = {**quick(bucket), "cloud_storage_cluster_metadata_upload_interval_ms": 3_600_000}
    with BrokerProcess(directory, cluster=hourly) as broker:
        clients, transforms = Clients(broker), Transforms(broker)
        clients.create("orders")
        clients.create("out", config={})
        clients.create("other")
        clients.produce("other", 0, ["one"])
        clients.produce("orders", 0, map(str, range(10)))
        wait_until(lambda: bucket.end("orders") == 10 and bucket.end("other") == 1)
        transforms.configure("orders", redpanda_remote_write="false")
        clients.produce("orders", 0, map(str, range(10, 15)))
        assert transforms.deploy("copy", topic="orders")[0] == 200
        for group in ("billing", "share"):
            clients.commit(group, "orders", 0, 15)
        admin = AdminClient(clients.settings)
        configure(admin, "share", share_auto_offset_reset="earliest")
        for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512):
            change = UserScramCredentialUpsertion("ann", ScramCredentialInfo(mechanism, 4096), b"secret")
            clients.admin("alter_user_scram_credentials", [change])
        clients.admin("create_acls", [AclBinding(*ACL)])
        assert clients.http("POST", "/v1/security/roles", {"role": "readers"})[0] == 201
        assert (
            rpk(broker, "quotas", "alter", "--name", "client-id=c", "--add", "producer_byte_rate=7000")[0]
            == 0
        )

        def has_transform_offset():
            manifest = bucket.manifest("__transform_offsets")
            return manifest is not None and b"15" in bucket.records(manifest).values()

        wait_until(lambda: has_transform_offset() and bucket.end("__transform_code"))
        clients.wait_for_backup(bucket)
        broker.kill()
    return bucket


@pytest.fixture
def bucket(lost, tmp_path):
    return FolderBucket(shutil.copytree(lost.directory, tmp_path / "bucket"))


@pytest.fixture
def broker(bucket, tmp_path):
    with BrokerProcess(tmp_path / "new", cluster=quick(bucket)) as started:
        yield started


def test_conflict_blocks_the_restore_until_it_is_resolved(broker, bucket):
    clients = Clients(broker)
    clients.create("orders", config={})
    status, stdout, _ = restore(broker, "--dry-run", "--format", "json")
    items = {(item["kind"], item["name"]): item for item in json.loads(stdout)["items"]}
    assert (status, items["topic", "orders"]["state"]) == (1, "conflict")
    assert items["topic", "other"]["detail"] == "1 offset in the bucket"
    assert all(item["as_of_ms"] for item in items.values())
    status, _, stderr = restore(broker)
    assert (status, "topic orders: exists in this cluster" in stderr) == (1, True)
    assert clients.http("GET", PATH) == (200, {"state": "inactive"})
    assert clients.http("GET", "/v1/security/users") == (200, [])
    assert not list(bucket.directory.glob("meta/**/owner.*"))

    clients.admin("delete_topics", ["orders"])
    status, stdout, _ = restore(broker)
    assert (status, stdout.splitlines()[-1]) == (0, "The cluster is restored.")
    assert clients.committed("billing") == clients.committed("share") == {("orders", 0): 10}
    assert len(clients.admin("describe_user_scram_credentials", ["ann"])["ann"].scram_credential_infos) == 2
    admin = AdminClient(clients.settings)
    assert admin.describe_acls(AclBindingFilter(*ACL)).result(60) == [AclBinding(*ACL)]
    (configs,) = clients.admin("describe_configs", [ConfigResource(ResourceType.GROUP, "share")]).values()
    assert configs["share.auto.offset.reset"].value == "earliest"
    assert "readers" in str(clients.http("GET", "/v1/security/roles"))
    assert "7000" in rpk(broker, "quotas", "describe")[1]

    new = [f"new {number}" for number in range(8)]
    clients.produce("orders", 0, new)
    assert list(clients.read("out", 0, 0, lambda found: new[-1] in found.values()).values()) == new


def test_a_failed_item_is_reported_and_a_second_run_restores_it(broker, bucket):
    clients = Clients(broker)
    member = Consumer({**clients.settings, "group.id": "billing", "enable.auto.commit": False})
    member.committed([TopicPartition("orders", 0)], 60)  # waits for the coordinator, and so for its topic
    member.subscribe(["__consumer_offsets"])
    wait_until(lambda: member.poll(0.05) is not False and member.assignment(), "the group has a member")
    paths = list(bucket.directory.glob("*/meta/kafka/other/*/manifest.json.*"))
    whole = [path.read_bytes() for path in paths]
    for path in paths:
        path.write_bytes(b"damaged")
    try:
        status, stdout, stderr = restore(broker)
    finally:
        member.close()
    assert (status, "The cluster is restored" in stdout, "2 of" in stderr) == (1, False, True)
    assert "does not match its checksum" in stdout
    assert "the group has active members" in stdout
    assert clients.topics() == {"orders": 1, "out": 1}

    clients.produce("orders", 0, ["new"] * 8)
    clients.commit("share", "orders", 0, 12)
    for path, data in zip(paths, whole, strict=True):
        path.write_bytes(data)
    assert restore(broker)[0] == 0
    assert clients.offsets("other", 0) == (0, 1)
    assert clients.committed("billing") == {("orders", 0): 10}, "the restored end, not the present one"
    assert clients.committed("share") == {("orders", 0): 12}, "restored items are not restored again"


@pytest.mark.soak
def test_a_missing_segment_fails_its_topic_until_the_records_are_trimmed(broker, bucket):
    clients, manifest = Clients(broker), bucket.manifest("orders")
    last = manifest.segments[-1]
    (bucket.directory / manifest.partition.segment_key(last.name)).unlink()
    for flags in (["--dry-run"], []):
        status, stdout, _ = restore(broker, *flags)
        assert (status, "The cluster is restored" in stdout, str(last.name) in stdout) == (1, False, True)
    assert "trim-prefix --partitions 0 --offset 10" in stdout
    assert clients.committed("billing") == {("orders", 0): 10}

    def is_unreadable():
        return "unreadable" in str(clients.http("GET", "/v1/cloud_storage/problems"))

    clients.read("orders", 0, last.base_offset, lambda _: is_unreadable())
    clients.trim("orders", 0, 10)
    assert restore(broker)[0] == 0
    wait_until(lambda: not is_unreadable(), "health no longer names the trimmed records")


@pytest.mark.parametrize("has_code", [True, False])
def test_a_waiting_producer_stores_no_original_in_a_restored_topic(tmp_path, has_code):
    def deploy(broker):
        mask = "export default (record) => ({ ...record, value: '***' })"
        fields = {"topic": "users", "on_write": True, "offset": None}
        assert Transforms(broker).deploy("mask", mask, "users", **fields)[0] == 200

    bucket = FolderBucket(tmp_path / "bucket")
    with BrokerProcess(tmp_path / "lost", cluster=quick(bucket)) as broker:
        Clients(broker).create("users", config={})
        deploy(broker)
        wait_until(lambda: bucket.end("__transform_code"))
        if not has_code:
            Transforms(broker).configure("__transform_code", redpanda_remote_write="false")
            deploy(broker)
        Clients(broker).wait_for_backup(bucket)
        broker.kill()
    with BrokerProcess(tmp_path / "new", cluster=quick(bucket)) as broker, ThreadPoolExecutor(1) as pool:
        waits = {"topic.metadata.propagation.max.ms": 120_000, "topic.metadata.refresh.interval.ms": 10}
        producer, sent = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 0, **waits}), 0
        restoring = pool.submit(restore, broker)
        while not restoring.done():
            producer.produce("users", "original")
            producer.poll(0.01)
            sent += 1
        status, stdout, _ = restoring.result()
        assert (status, "users rejects writes" in stdout) == (int(not has_code), not has_code)
        if not has_code:
            deploy(broker)
            assert restore(broker)[0] == 0
        assert producer.flush(60) == 0
        assert Transforms(broker).values("users", sent) == ["***"] * sent


def test_operator_stays_authenticated_and_the_command_waits_through_a_restart(broker, monkeypatch):
    """The lost cluster had a user of the same name with another password."""
    user = {"username": "ann", "password": "a new password", "algorithm": "SCRAM-SHA-256"}
    assert Clients(broker).http("POST", "/v1/security/users", user)[0] == 200
    clients = Clients(broker, login=("ann", "a new password"))
    clients.set_properties(superusers=["ann"], admin_api_require_auth=True)
    monkeypatch.setenv("RPK_USER", "ann")
    monkeypatch.setenv("RPK_PASS", "a new password")
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(restore, broker, "--format", "json")
        wait_until(lambda: clients.status().get("counts", {}).get("restored"), "the restore is running")
        broker.kill()
        broker.start()
        status, stdout, stderr = waiting.result()
    assert status == 0, stderr
    others = [
        (item["name"], item["state"]) for item in json.loads(stdout)["items"] if item["state"] != "restored"
    ]
    assert others == [("ann", "kept")]
    assert clients.status()["state"] == "inactive"
    assert clients.topics() == {"orders": 1, "other": 1, "out": 1}
