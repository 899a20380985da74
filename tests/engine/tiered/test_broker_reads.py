"""Remote reads, recovery and read replicas on real brokers, with unmodified Kafka clients."""

import json
import shutil
import urllib.request

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    NewPartitions,
    NewTopic,
    OffsetSpec,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from tests.engine.tiered.broker_clients import list_offset, local_bytes, produce, read_all, run_rpk, value
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.registry import ask, record
from tests.support.brokers.transforms import Transforms
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")

COUNT = 3000
CONFIG = {
    "redpanda.remote.write": "true",
    "redpanda.remote.read": "true",
    "segment.bytes": "20000",
    "retention.local.target.bytes": "30000",
}


def produce_in_transactions(broker, topic, count):
    """Produce transactions of 100 records, aborting every third. Return the committed values."""
    producer = Producer(
        {"bootstrap.servers": broker.bootstrap, "batch.size": 4000, "transactional.id": topic}
    )
    producer.init_transactions(60)
    kept = []
    for number in range(count):
        values = [value(number * 100 + at) for at in range(100)]
        producer.begin_transaction()
        for payload in values:
            producer.produce(topic, payload, partition=0)
        if number % 3 == 2:
            assert producer.flush(60) == 0
            producer.abort_transaction(60)
        else:
            producer.commit_transaction(60)
            kept += values
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    # A commit is acknowledged before its marker is written.
    wait_until(lambda: list_offset(admin, topic, OffsetSpec.latest()) >= count * 101, "the last marker")
    return kept


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    return FolderBucket(tmp_path_factory.mktemp("bucket"))


@pytest.fixture(scope="module")
def broker(tmp_path_factory, bucket):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=bucket.properties, registry={}) as broker:
        yield broker


@pytest.fixture(scope="module")
def admin(broker):
    return AdminClient({"bootstrap.servers": broker.bootstrap})


@pytest.fixture(scope="module")
def other(tmp_path_factory, bucket):
    """A broker of another cluster with the same bucket."""
    with BrokerProcess(tmp_path_factory.mktemp("other"), cluster=bucket.properties) as broker:
        yield broker


def tiered(broker, admin, bucket, topic, write):
    """Create a topic with only its tail on disk. Return the result of `write` and the end offset."""
    admin.create_topics([NewTopic(topic, 1, 1, config=CONFIG)])[topic].result(30)
    written = write()
    end = list_offset(admin, topic, OffsetSpec.latest())
    wait_until(lambda: bucket.end(topic) >= end, "all records are uploaded")
    wait_until(lambda: local_bytes(broker, topic) < 100_000, "old segments are deleted locally")
    return written, end


def test_tiered_topic_is_readable_from_its_first_offset(broker, admin, bucket):
    tiered(broker, admin, bucket, "t", lambda: produce(broker, "t", range(COUNT)))
    assert list_offset(admin, "t", OffsetSpec.earliest()) == 0
    expected = [(number, value(number)) for number in range(COUNT)]
    assert read_all(broker, "t", 0, COUNT) == expected
    assert read_all(broker, "t", 1234, COUNT) == expected[1234:]

    rows = json.loads(run_rpk(broker, "cluster", "logdirs", "describe", "--topics", "t", "--format", "json"))
    assert {row["dir"] for row in rows} == {str(broker.data_directory), f"remote://{bucket.directory}"}
    storage = json.loads(run_rpk(broker, "topic", "describe-storage", "t", "--format", "json"))["partitions"][
        0
    ]
    assert storage["cloud_storage_mode"] == "full"
    assert storage["cloud_log_last_offset"] == COUNT - 1
    assert storage["ms_since_last_manifest_upload"] >= 0
    assert sorted(row["size_bytes"] for row in rows) == [
        storage["local_log_size_bytes"],
        storage["cloud_log_size_bytes"],
    ]

    admin.delete_records([TopicPartition("t", 0, 500)])
    wait_until(lambda: list_offset(admin, "t", OffsetSpec.earliest()) == 500, "records are deleted")
    broker.kill()
    shutil.rmtree(broker.data_directory / "cloud_storage_cache")
    (objects,) = bucket.directory.glob("*/kafka/t/0_*")
    shutil.move(objects, aside := bucket.directory.with_name("aside"))
    broker.start()
    wait_until(lambda: list_offset(admin, "t", OffsetSpec.earliest()) == 500, "the start offset is restored")

    def problems():
        actual = json.loads(run_rpk(broker, "topic", "describe-storage", "t", "--format", "json"))["problems"]
        return [each["kind"] for each in actual]

    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "none"})
    try:
        consumer.assign([TopicPartition("t", 0, 500)])
        wait_until(
            lambda: consumer.poll(0.1) is None and problems() == ["unreadable"], "operators hear of it"
        )
        shutil.copytree(aside, objects, dirs_exist_ok=True)
        message = consumer.poll(60)
        assert (message.error(), message.offset()) == (None, 500)
    finally:
        consumer.close()
    run_rpk(broker, "cluster", "config", "set", "cloud_storage_enabled", "false")
    assert problems() == ["off"]
    run_rpk(broker, "cluster", "config", "set", "cloud_storage_enabled", "true")
    assert read_all(broker, "t", 500, COUNT) == expected[500:]


@pytest.mark.soak
def test_read_committed_skips_aborted_remote_records(broker, admin, bucket):
    kept, end = tiered(broker, admin, bucket, "x", lambda: produce_in_transactions(broker, "x", 20))
    assert [payload for _, payload in read_all(broker, "x", 0, end)] == kept
    everything = read_all(broker, "x", 0, end, **{"isolation.level": "read_uncommitted"})
    assert [payload for _, payload in everything] == [value(number) for number in range(2000)]


@pytest.mark.soak
def test_another_cluster_recovers_a_topic_from_the_bucket(broker, admin, bucket, other):
    kept, end = tiered(broker, admin, bucket, "r", lambda: produce_in_transactions(broker, "r", 10))
    other_admin = AdminClient({"bootstrap.servers": other.bootstrap})
    other_admin.create_topics([NewTopic("r", -1, 1, config={"redpanda.remote.recovery": "true"})])[
        "r"
    ].result(60)
    assert list_offset(other_admin, "r", OffsetSpec.earliest()) == 0
    assert list_offset(other_admin, "r", OffsetSpec.latest()) == end
    assert [payload for _, payload in read_all(other, "r", 0, end)] == kept
    produce(other, "r", range(1000))
    assert [payload for _, payload in read_all(other, "r", 0, end + 1000)] == kept + [
        value(at) for at in range(1000)
    ]
    with pytest.raises(KafkaException, match="no topic nosuch"):
        other_admin.create_topics([NewTopic("nosuch", -1, 1, config={"redpanda.remote.recovery": "true"})])[
            "nosuch"
        ].result(60)


@pytest.mark.soak
def test_previous_owner_stops_uploading_until_the_topic_is_returned(broker, admin, bucket, other):
    tiered(broker, admin, bucket, "o", lambda: produce(broker, "o", range(1000)))
    other_admin = AdminClient({"bootstrap.servers": other.bootstrap})
    other_admin.create_topics([NewTopic("o", -1, 1, config={"redpanda.remote.recovery": "true"})])[
        "o"
    ].result(60)
    produce(broker, "o", range(1000, 1500))
    produce(other, "o", range(2000, 2300))

    def problems():
        actual = json.loads(run_rpk(broker, "cluster", "health", "--format", "json"))
        return [problem for problem in actual["object_storage_problems"] if "o/0" in problem["partitions"]]

    wait_until(problems, "the old cluster notices")
    assert [(problem["kind"], problem["waiting_bytes"] > 0) for problem in problems()] == [
        ("taken_over", True)
    ]
    with urllib.request.urlopen(f"{other.admin_url}/v1/cluster/uuid", timeout=60) as response:
        uuid = json.load(response)["cluster_uuid"]
    wait_until(lambda: f"o: the cluster {uuid} has taken the topic over" in broker.log())
    assert f"{uuid} has taken the topic over" in run_rpk(broker, "cluster", "health")
    wait_until(lambda: bucket.end("o") == 1300, "the new owner uploads")
    expected = [(number, value(number)) for number in range(1500)]
    assert read_all(broker, "o", 0, 1500) == expected
    ours = [(number, value(number + 1000)) for number in range(1000, 1300)]
    assert read_all(other, "o", 0, 1300) == expected[:1000] + ours

    other_admin.delete_topics(["o"])["o"].result(30)
    wait_until(lambda: not problems(), "the old cluster owns the topic again")
    wait_until(lambda: bucket.end("o") == 1500, "the old cluster uploads the remaining records")
    assert bucket.records(bucket.manifest("o")) == dict(expected)

    other_admin.create_topics([NewTopic("o", -1, 1, config={"redpanda.remote.recovery": "true"})])[
        "o"
    ].result(60)
    assert list_offset(other_admin, "o", OffsetSpec.latest()) == 1500
    run_rpk(broker, "cluster", "storage", "reclaim", "o")
    produce(broker, "o", range(1500, 1600))
    wait_until(lambda: bucket.end("o") == 1600, "uploads resume after the reclaim")


def test_read_replica_follows_the_source_topic_through_the_bucket(broker, admin, bucket, other):
    tiered(broker, admin, bucket, "s", lambda: produce(broker, "s", range(1000)))
    other_admin = AdminClient({"bootstrap.servers": other.bootstrap})
    config = {"redpanda.remote.readreplica": bucket.properties["cloud_storage_bucket"]}
    other_admin.create_topics([NewTopic("s", -1, -1, config=config)])["s"].result(60)
    wait_until(
        lambda: list_offset(other_admin, "s", OffsetSpec.latest()) == 1000, "the read replica has all records"
    )
    expected = [(number, value(number)) for number in range(1500)]
    assert read_all(other, "s", 0, 1000) == expected[:1000]
    produce(broker, "s", range(1000, 1500))
    wait_until(
        lambda: list_offset(other_admin, "s", OffsetSpec.latest()) == 1500,
        "the read replica follows its source",
    )
    assert read_all(other, "s", 900, 1500) == expected[900:]

    admin.create_partitions([NewPartitions("s", 2)])["s"].result(30)
    wait_until(
        lambda: len(other_admin.list_topics("s", timeout=30).topics["s"].partitions) == 2, "it gets them too"
    )

    refused = []
    producer = Producer({"bootstrap.servers": other.bootstrap})
    producer.produce("s", b"no", partition=0, on_delivery=lambda error, _: refused.append(error))
    assert producer.flush(60) == 0
    assert refused[0].name() == "TOPIC_EXCEPTION"
    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        other_admin.delete_records([TopicPartition("s", 0, 10)])[TopicPartition("s", 0, 10)].result(30)
    (nothing,) = other_admin.delete_records([TopicPartition("s", 0, 0)]).values()
    assert nothing.result(30).low_watermark == 0


def produce_latest(broker, topic, keys, rounds):
    """Produce several values per key and a tombstone for the first key. Return the latest value by key."""
    producer = Producer({"bootstrap.servers": broker.bootstrap, "batch.size": 2000})
    for number in range(rounds):
        for key in range(keys):
            producer.produce(topic, value(number * keys + key), key=b"%d" % key, partition=0)
    producer.produce(topic, None, key=b"0", partition=0)
    assert producer.flush(60) == 0
    return {b"%d" % key: value((rounds - 1) * keys + key) for key in range(1, keys)}


def latest(broker, topic):
    """Return the topic's latest value by key, and its record count."""
    consumer = Consumer(
        {"bootstrap.servers": broker.bootstrap, "group.id": "none", "enable.partition.eof": True}
    )
    actual, count = {}, 0
    try:
        consumer.assign([TopicPartition(topic, 0, 0)])
        while (message := consumer.poll(60)) is not None and message.error() is None:
            actual[message.key()] = message.value()
            count += 1
        assert message is not None
        assert message.error().name() == "_PARTITION_EOF", message.error()
    finally:
        consumer.close()
    return {key: value for key, value in actual.items() if value is not None}, count


@pytest.mark.soak
def test_read_replicas_are_served_while_a_broker_is_down(broker, admin, bucket, tmp_path):
    tiered(broker, admin, bucket, "v", lambda: produce(broker, "v", range(1000)))
    cluster = ClusterProcesses(tmp_path, 3, cluster=bucket.properties)
    try:
        cluster.start()
        other_admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        config = {"redpanda.remote.readreplica": bucket.properties["cloud_storage_bucket"]}
        other_admin.create_topics([NewTopic("v", -1, -1, config=config)])["v"].result(60)
        expected = [(number, value(number)) for number in range(1000)]
        wait_until(
            lambda: list_offset(other_admin, "v", OffsetSpec.latest()) == 1000,
            "the read replica has all records",
        )
        served_by = other_admin.list_topics("v", timeout=30).topics["v"].partitions[0].leader
        cluster.brokers[served_by].kill()
        left = cluster.brokers[(served_by + 1) % 3]
        other_admin = AdminClient({"bootstrap.servers": left.bootstrap})

        def is_taken_over():
            return other_admin.list_topics("v", timeout=30).topics["v"].partitions[0].leader not in {
                -1,
                served_by,
            }

        wait_until(is_taken_over, "another broker serves the partition")
        assert read_all(left, "v", 0, 1000) == expected
    finally:
        cluster.stop()


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_whole_cluster_restore_recovers_data_and_metadata(broker, admin, bucket, tmp_path):
    """The restore includes users, offsets, schemas, transforms and the latest values of compacted topics."""
    config = {
        "redpanda.remote.write": "true",
        "cleanup.policy": "compact",
        "segment.bytes": "10000",
        "min.cleanable.dirty.ratio": "0.1",
    }
    admin.create_topics([NewTopic("latest", 1, 1, config=config)])["latest"].result(30)
    values = produce_latest(broker, "latest", 10, 60)
    schema = record("x")
    assert ask(broker.registry_url, "POST", "/subjects/s-value/versions", schema)[0] == 200
    transforms = Transforms(broker)
    transforms.create("in", "out", redpanda_remote_write="true", redpanda_remote_read="true")
    assert transforms.deploy("copy")[0] == 200
    transforms.produce("in", ["one"])
    assert transforms.values("out", 1) == ["one"]
    kept, end = tiered(broker, admin, bucket, "a", lambda: produce_in_transactions(broker, "a", 10))
    admin.create_topics([NewTopic("plain", 3, 1, config={"retention.ms": "1234567"})])["plain"].result(30)
    admin.alter_user_scram_credentials(
        [
            UserScramCredentialUpsertion(
                "ann", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 5000), b"secret"
            )
        ]
    )["ann"].result(30)
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "readers"})
    consumer.commit(offsets=[TopicPartition("a", 0, 123)], asynchronous=False)
    consumer.close()

    def has_copy():
        offsets = [path.read_text() for path in bucket.directory.glob("cluster_metadata/*/offsets/0/*")]
        states = [
            path.read_text() for path in bucket.directory.glob("cluster_metadata/*/*/controller.snapshot")
        ]
        actual = [json.dumps(json.loads(text)) for text in states]
        uploaded = ("_schemas", "__transform_code", "__transform_offsets", "latest", "in", "out")
        return any('"readers"' in text for text in offsets) and any(
            "ann" in text and "copy" in text and all(bucket.end(topic) for topic in uploaded)
            for text in actual
        )

    wait_until(lambda: bucket.end("latest") == 601, "the compacted topic is uploaded")
    wait_until(has_copy, "the cluster's metadata is in the bucket")
    wait_until(
        lambda: b"1" in bucket.records(bucket.manifest("__transform_offsets")).values(),
        "the transform's offset after its first record is uploaded",
    )
    for topic in ("_schemas", "__transform_code", "in", "out"):
        end_offset = list_offset(admin, topic, OffsetSpec.latest())
        wait_until(
            lambda topic=topic, end_offset=end_offset: bucket.end(topic) >= end_offset, f"{topic} is uploaded"
        )
    with urllib.request.urlopen(f"{broker.admin_url}/v1/cluster/uuid", timeout=60) as response:
        uuid = json.load(response)["cluster_uuid"]
    broker.stop()
    try:
        with BrokerProcess(tmp_path / "again", cluster=bucket.properties, registry={}) as again:
            options = ("--polling-interval", "100ms", "--cluster-uuid-override", uuid)
            run_rpk(again, "cluster", "storage", "restore", "start", "--wait", *options)
            other_admin = AdminClient({"bootstrap.servers": again.bootstrap})
            topics = other_admin.list_topics(timeout=30).topics
            assert {"a", "plain"} <= topics.keys()
            assert len(topics["plain"].partitions) == 3
            assert [backup for _, backup in read_all(again, "a", 0, end)] == kept
            assert list(
                other_admin.describe_user_scram_credentials(["ann"])["ann"].result(30).scram_credential_infos
            )
            consumer = Consumer({"bootstrap.servers": again.bootstrap, "group.id": "readers"})
            (actual,) = consumer.committed([TopicPartition("a", 0)], timeout=30)
            consumer.close()
            assert actual.offset == 123

            wait_until(
                lambda: "latest-0 was downloaded from object storage" in again.log(), "records come back"
            )
            assert latest(again, "latest")[0] == values
            assert list_offset(other_admin, "latest", OffsetSpec.latest()) == 601
            more = produce_latest(again, "latest", 10, 60)
            wait_until(lambda: latest(again, "latest")[1] < 400, "compaction continues")
            assert latest(again, "latest")[0] == more

            status, actual = ask(again.registry_url, "GET", "/subjects/s-value/versions/1")
            assert (status, json.loads(actual["schema"])) == (200, json.loads(schema["schema"]))
            assert ask(again.registry_url, "POST", "/subjects/s-value/versions", record("x", "y="))[0] == 200

            transforms = Transforms(again)
            transforms.produce("in", ["two"])
            assert transforms.values("out", 2) == ["one", "two"]
    finally:
        broker.start()
