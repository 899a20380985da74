"""Tests of share groups (KIP-932) with librdkafka, the Java client, franz-go and rpk."""

import itertools
import json
import os
import subprocess
import sys
import time
import uuid
from pathlib import Path

import pytest
import requests
from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.share_groups import configure
from tests.support.clients.raw_kafka import RawKafka
from tests.support.external import apache_kafka

DEADLINE_SECONDS = 60.0
ACCEPT, RELEASE, REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT
RENEW = 4
"""The wire value of the RENEW acknowledge type, which librdkafka does not define."""

pytestmark = [pytest.mark.interop, pytest.mark.timeout(240)]


@pytest.fixture
def admin(bundled_bootstrap):
    return AdminClient({"bootstrap.servers": bundled_bootstrap, "log_level": 0})


@pytest.fixture
def members(bundled_bootstrap, topic, admin):
    """A factory of share consumers in a group that starts at the earliest offset. They are closed after the test."""
    consumers = []
    admin.create_topics([NewTopic(topic, 2, 1)])[topic].result(30)
    configure(
        admin, f"group-{topic}", share_auto_offset_reset="earliest", share_record_lock_duration_ms="2000"
    )

    def member(mode="explicit"):
        consumer = ShareConsumer(
            {
                "bootstrap.servers": bundled_bootstrap,
                "group.id": f"group-{topic}",
                "share.acknowledgement.mode": mode,
                "log_level": 0,
            }
        )
        consumers.append(consumer)
        consumer.subscribe([topic])
        return consumer

    yield member
    for consumer in consumers:
        consumer.close()


def produce(bootstrap, topic, count):
    producer = Producer({"bootstrap.servers": bootstrap})
    for at in range(count):
        producer.produce(topic, b"%d" % at, partition=at % 2)
    assert producer.flush(30) == 0


def poll_until(consumers, condition, handle):
    """Poll the consumers until `condition` holds, acknowledging each record with the type that `handle` returns."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline
        for consumer in consumers:
            messages = list(consumer.poll(0.1))
            for message in messages:
                assert message.error() is None, message.error()
                consumer.acknowledge(message, handle(int(message.value())))
            if messages:
                failed = {
                    topic_partition: error
                    for topic_partition, error in consumer.commit_sync(30).items()
                    if error
                }
                assert not failed


def test_members_share_partitions_and_each_record_is_accepted_once(bundled_bootstrap, members, topic):
    consumers = [members() for _ in range(3)]
    produce(bundled_bootstrap, topic, 3_000)
    accepted, released = [], set()

    def handle(value):
        if value % 10 == 0 and value not in released:
            released.add(value)
            return RELEASE
        accepted.append(value)
        return REJECT if value % 7 == 0 else ACCEPT

    poll_until(consumers, lambda: len(accepted) >= 3_000, handle)
    assert sorted(accepted) == list(range(3_000))


def test_records_are_redelivered_after_their_lock_expires(bundled_bootstrap, members, topic):
    produce(bundled_bootstrap, topic, 10)
    slow, *quick = [members() for _ in range(4)]  # two for each partition
    deadline = time.monotonic() + DEADLINE_SECONDS
    kept = []
    while not kept:
        assert time.monotonic() < deadline
        kept = list(slow.poll(0.5))
    accepted = []
    poll_until(quick, lambda: len(accepted) == 10, lambda value: accepted.append(value) or ACCEPT)
    for message in kept:
        slow.acknowledge(message, ACCEPT)
    results = slow.commit_sync(30)
    assert results
    assert all(error is not None for error in results.values()), "it is too late"


def test_implicit_acknowledgements_survive_a_consumer_restart(bundled_bootstrap, members, topic, admin):
    produce(bundled_bootstrap, topic, 100)
    received = []
    deadline = time.monotonic() + DEADLINE_SECONDS
    consumer = members("implicit")
    while len(received) < 100:
        assert time.monotonic() < deadline
        received += [int(message.value()) for message in consumer.poll(0.5)]
    consumer.commit_sync(30)
    consumer.close()
    produce(bundled_bootstrap, topic, 100)
    again = members("implicit")
    while len(received) < 200:
        assert time.monotonic() < deadline
        received += [int(message.value()) for message in again.poll(0.5)]
    assert sorted(received) == sorted([*range(100)] * 2)
    assert TopicPartition(topic, 0) in again.commit_sync(30)


def test_rejected_records_go_to_the_dead_letter_queue(bundled_bootstrap, members, topic, admin):
    queue = f"dlq.{topic}"
    admin.create_topics([NewTopic(queue, 1, 1)])[queue].result(30)
    configure(
        admin,
        f"group-{topic}",
        errors_deadletterqueue_topic_name=queue,
        errors_deadletterqueue_copy_record_enable="true",
    )
    produce(bundled_bootstrap, topic, 20)
    received = []

    def handle(value):
        received.append(value)
        return REJECT if value % 10 == 3 else ACCEPT

    poll_until([members()], lambda: len(received) == 20, handle)
    reader = Consumer({"bootstrap.servers": bundled_bootstrap, "group.id": queue})
    reader.assign([TopicPartition(queue, 0, 0)])
    letters = reader.consume(2, 30)
    reader.close()
    assert sorted(item.value() for item in letters) == [b"13", b"3"]
    assert {dict(item.headers())["__dlq.errors.topic"] for item in letters} == {topic.encode()}


def test_read_committed_skips_aborted_records(bundled_bootstrap, members, topic, admin):
    configure(admin, f"group-{topic}", share_isolation_level="read_committed")
    producer = Producer({"bootstrap.servers": bundled_bootstrap, "transactional.id": topic})
    producer.init_transactions(30)
    for start, end in ((0, producer.commit_transaction), (50, producer.abort_transaction)) * 2:
        producer.begin_transaction()
        for at in range(start, start + 50):
            producer.produce(topic, b"%d" % at, partition=at % 2)
        producer.flush(30)
        end(30)
    received = []

    def is_done():
        """The lag must reach zero, including markers and aborted records."""
        return (
            len(received) == 100 and rpk(bundled_bootstrap, "describe", f"group-{topic}")[0]["total_lag"] == 0
        )

    poll_until([members()], is_done, lambda value: received.append(value) or ACCEPT)
    assert sorted(received) == sorted([*range(50)] * 2)


def test_a_group_may_forbid_its_members_to_renew_locks(bundled_bootstrap, members, topic, admin):
    """A rejected renewal gets the same error as in Apache Kafka, and the member keeps its lock."""
    group = f"group-{topic}"
    configure(admin, group, share_renew_acknowledge_enable="false", share_record_lock_duration_ms="60000")
    produce(bundled_bootstrap, topic, 1)
    with RawKafka(bundled_bootstrap) as raw:
        (entry,) = raw.ask(ApiKey.METADATA, 12, {"topics": [{"name": topic}]}).topics
        member, epochs = {"group_id": group, "member_id": str(uuid.uuid4())}, itertools.count()
        joining = {**member, "member_epoch": 0, "rack_id": None, "subscribed_topic_names": [topic]}
        assert raw.ask(ApiKey.SHARE_GROUP_HEARTBEAT, 1, joining).error_code == ErrorCode.NONE

        def ask(key, acks=(), **fields):
            partition = {"partition_index": 0, "acknowledgement_batches": list(acks)}
            topics = [{"topic_id": entry.topic_id, "partitions": [partition]}]
            body = {**member, "share_session_epoch": next(epochs), "topics": topics, **fields}
            return raw.ask(key, 2, body).responses

        def send_acknowledgement(kind):
            acks = {"first_offset": 0, "last_offset": 0, "acknowledge_types": [kind]}
            (response,) = ask(ApiKey.SHARE_ACKNOWLEDGE, [acks], is_renew_ack=kind == RENEW)
            return response.partitions[0].error_code

        fetch_limits = {
            "max_wait_ms": 1_000,
            "min_bytes": 1,
            "max_bytes": 1 << 20,
            "max_records": 10,
            "batch_size": 10,
        }
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not any(
            item.partitions[0].acquired_records for item in ask(ApiKey.SHARE_FETCH, **fetch_limits)
        ):
            assert time.monotonic() < deadline
        assert send_acknowledgement(RENEW) == ErrorCode.INVALID_RECORD_STATE
        assert send_acknowledgement(int(ACCEPT.value)) == ErrorCode.NONE


def rpk(bootstrap, *args, expected=0):
    """Run `rpk group` and return its parsed JSON output."""
    command = [str(Path(sys.executable).with_name("rpk")), "group", *args]
    run = subprocess.run(
        [*command, "--format", "json", "-X", f"brokers={bootstrap}"],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert run.returncode == expected, run
    return json.loads(run.stdout or "null")


def test_rpk_describes_seeks_and_deletes_a_share_group(bundled_bootstrap, members, topic):
    group = f"group-{topic}"
    produce(bundled_bootstrap, topic, 20)
    consumer, received = members(), []
    poll_until([consumer], lambda: len(received) == 20, lambda value: received.append(value) or ACCEPT)
    (described,) = rpk(bundled_bootstrap, "describe", group)
    assert (described["state"], described["balancer"], described["total_lag"]) == ("Stable", "simple", 0)
    assert [item["current_offset"] for item in described["partitions"]] == [10, 10]
    assert [len(item["assigned"]) for item in described["members_details"]] == [2]
    rpk(bundled_bootstrap, "seek", group, "--to", "start", expected=1)
    consumer.close()
    rpk(bundled_bootstrap, "seek", group, "--to", "start")
    (described,) = rpk(bundled_bootstrap, "describe", group)
    assert (described["state"], described["total_lag"]) == ("Empty", 20)
    again = members()
    poll_until([again], lambda: len(received) == 40, lambda value: received.append(value) or ACCEPT)
    again.close()
    rpk(bundled_bootstrap, "offset-delete", group, "-t", f"{topic}:0", expected=2)
    rpk(bundled_bootstrap, "offset-delete", group, "-t", topic)
    assert not rpk(bundled_bootstrap, "describe", group)[0]["partitions"]
    rpk(bundled_bootstrap, "delete", group)
    assert group not in {item["group"] for item in rpk(bundled_bootstrap, "list")}


def java(command, *args):
    """Run a Java command with these arguments and return its stdout."""
    run = subprocess.run(
        [*command, *args],
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    assert "Error" not in run.stdout, run.stdout
    return run.stdout


def test_java_share_consumer_and_kafka_tools_work(bundled_bootstrap, topic, java_client):
    results = json.loads(java(java_client, "ShareGroups", bundled_bootstrap, topic).splitlines()[-1])
    assert results == {"accepted": 2_000, "twice": 0, "failed": 0, "delivered_again": 200, "members": 3}

    group, to = f"group-{topic}", ("--bootstrap-server", bundled_bootstrap)
    tools = (*apache_kafka.QUICK_JAVA, "-Xmx256m", "-cp", apache_kafka.tools_class_path())

    def share_groups(*args):
        return java(tools, "org.apache.kafka.tools.consumer.group.ShareGroupCommand", *to, *args)

    def offsets():
        """Start offset and lag by partition."""
        lines = share_groups("--describe", "--group", group, "--offsets").splitlines()
        rows = [line.split() for line in lines if line.startswith(group)]
        return {int(row[2]): tuple(row[3:]) for row in rows}

    listed = java(tools, "org.apache.kafka.tools.GroupsCommand", *to, "--list", "--share")
    assert group in listed
    assert {topic_partition: entry[0] for topic_partition, entry in offsets().items()} == {0: "2000"}
    share_groups("--delete", "--group", group)
    with RawKafka(bundled_bootstrap) as raw:
        listed = raw.ask(ApiKey.LIST_GROUPS, 5, {"types_filter": ["share"]}).groups
    assert group not in {item.group_id for item in listed}


@pytest.fixture
def franz_go_broker(tmp_path):
    """franz-go's ETL test can release a record five times, the default limit, yet expects every record to be accepted."""
    with BrokerProcess(tmp_path, cluster={"group_share_delivery_count_limit": 10}) as broker:
        yield broker


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_franz_go_passes_its_own_tests(franz_go_broker, go_module):
    """Run franz-go's own share group tests, which cover member churn and every acknowledge type."""
    run = subprocess.run(
        ["go", "test", "-v", "-count=1", "-run", "TestShareGroup", "github.com/twmb/franz-go/pkg/kgo"],
        cwd=go_module,
        env={
            **os.environ,
            "KGO_SEEDS": franz_go_broker.bootstrap,
            "KGO_TEST_RF": "1",
            "KGO_TEST_RECORDS": "10000",
        },
        capture_output=True,
        text=True,
        timeout=800,
        check=False,
    )
    assert run.returncode == 0, run.stdout[-5000:] + run.stderr
    for name in ("TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin"):
        assert f"--- PASS: {name}" in run.stdout


def test_cluster_defaults_apply_without_a_restart(tmp_path):
    with BrokerProcess(tmp_path) as broker:
        upsert = {"group_share_partition_max_record_locks": 100, "group_share_heartbeat_interval_ms": 700}
        requests.put(
            f"{broker.admin_url}/v1/cluster_config", json={"upsert": upsert, "remove": []}, timeout=30
        ).raise_for_status()
        client = {"bootstrap.servers": broker.bootstrap, "log_level": 0}
        admin = AdminClient(client)
        admin.create_topics([NewTopic("jobs", 1, 1)])["jobs"].result(30)
        configure(admin, "workers", share_auto_offset_reset="earliest")
        producer = Producer({**client, "batch.num.messages": 10})
        for at in range(500):
            producer.produce("jobs", b"%d" % at)
        assert producer.flush(30) == 0

        consumer = ShareConsumer({**client, "group.id": "workers", "share.acknowledgement.mode": "explicit"})
        try:
            consumer.subscribe(["jobs"])
            deadline = time.monotonic() + DEADLINE_SECONDS
            while not (held := list(consumer.poll(0.5))):
                assert time.monotonic() < deadline
        finally:
            consumer.close()
        assert 100 <= len(held) < 110

        with RawKafka(broker.bootstrap) as raw:
            member = {"group_id": "workers", "member_id": str(uuid.uuid4()), "member_epoch": 0}
            joining = {**member, "rack_id": None, "subscribed_topic_names": ["jobs"]}
            assert raw.ask(ApiKey.SHARE_GROUP_HEARTBEAT, 1, joining).heartbeat_interval_ms == 700


def test_seek_below_the_log_start_stores_the_log_start(bundled_bootstrap, admin, members, topic):
    group = f"group-{topic}"
    produce(bundled_bootstrap, topic, 20)
    consumer, received = members(), []
    poll_until([consumer], lambda: len(received) == 20, lambda value: received.append(value) or ACCEPT)
    consumer.close()
    for trim in admin.delete_records([TopicPartition(topic, index, 5) for index in range(2)]).values():
        trim.result(30)
    starts = [{"partition_index": 0, "start_offset": 0}, {"partition_index": 1, "start_offset": 7}]
    with RawKafka(bundled_bootstrap) as raw:  # rpk would clamp the offsets itself
        body = {"group_id": group, "topics": [{"topic_name": topic, "partitions": starts}]}
        assert raw.ask(ApiKey.ALTER_SHARE_GROUP_OFFSETS, 0, body).error_code == ErrorCode.NONE
    (described,) = rpk(bundled_bootstrap, "describe", group)
    assert [item["current_offset"] for item in described["partitions"]] == [5, 7]
