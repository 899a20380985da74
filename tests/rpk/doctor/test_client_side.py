"""Doctor's client-side checks against real brokers."""

import threading
import time
from contextlib import closing

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from rpk.cluster.health.finding import FATAL, NOT_CHECKED
from rpk.config.settings import Settings, Value
from rpk.doctor import client_side, group_checks, transaction_checks
from rpk.doctor.checks import Clients
from rpk.doctor.http_checks import proxy_problem
from rpk.group import lag_causes
from tests.support.brokers.broker import BrokerProcess
from tests.support.external import apache_kafka
from tests.support.fakes.kafka import FakeBroker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

HOUR_MS = 3_600_000


@pytest.fixture(scope="module")
def bundled(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), registry={}, proxy={}) as process:
        yield process


@pytest.fixture(scope="module", params=["bundled", pytest.param("apache", marks=pytest.mark.soak)])
def bootstrap(request, tmp_path_factory):
    if request.param == "bundled":
        yield request.getfixturevalue("bundled").bootstrap
        return
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    with apache_kafka.ApacheKafka(tmp_path_factory.mktemp("kafka"), heap="512m") as kafka:
        yield kafka.bootstrap


@pytest.fixture(autouse=True)
def _short_samples(monkeypatch, home):
    monkeypatch.setattr(group_checks, "WATCH_S", 1.0)
    monkeypatch.setattr(client_side, "FAILOVER_S", 0.0)


def check(address, admin_host=None, down=(), **values):
    texts = {"brokers": address, "globals.dial_timeout": "30s", **values}
    clients = Clients(Settings({name: Value(text, "-X") for name, text in texts.items()}), 30.0)
    with clients.kafka(address) as client:
        return client_side.findings(clients, client, admin_host, admin_host, down)


def about(address, name):
    return [each for each in check(address) if name in f"{each.finding} {each.evidence}"]


def create(address, topic, partitions=1, **config):
    admin = AdminClient({"bootstrap.servers": address})
    admin.create_topics([NewTopic(topic, partitions, 1, config=config)])[topic].result(30)
    return admin


def produce(producer, topic, count):
    for _ in range(count):
        producer.produce(topic, b"x", partition=0, timestamp=int(time.time() * 1000) - HOUR_MS)
    assert producer.flush(30) == 0


def join(address, name, offset, protocol="classic"):
    """Return a member of group `name` that has committed `offset` in the topic of the same name."""
    consumer = Consumer(
        {
            "bootstrap.servers": address,
            "group.id": name,
            "group.protocol": protocol,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
        }
    )
    consumer.subscribe([name])
    assert consumer.poll(60).error() is None
    consumer.commit(offsets=[TopicPartition(name, 0, offset)], asynchronous=False)
    return closing(consumer)


def test_healthy_cluster_passes_every_check(bundled):
    registry = {"registry.hosts": bundled.registry_url}
    assert check(bundled.bootstrap, bundled.admin_url.removeprefix("http://"), **registry) == []


def test_http_apis_are_distinguished_from_other_servers(bundled):
    proxy, admin = (url.removeprefix("http://") for url in (bundled.proxy_url, bundled.admin_url))
    assert proxy_problem(proxy, 30) == ""
    assert "HTTP 404" in proxy_problem(admin, 30)
    assert [each.area for each in check(bundled.bootstrap, **{"registry.hosts": admin})] == [
        "schema registry"
    ]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_stuck_consumer_is_reported_until_it_leaves(bootstrap, protocol):
    name = f"stuck-{protocol}"
    create(bootstrap, name)
    produce(Producer({"bootstrap.servers": bootstrap}), name, 10)
    with join(bootstrap, name, 3, protocol):
        (finding,) = about(bootstrap, name)
    assert f"7 records pending in {name}/0" in finding.evidence
    assert not about(bootstrap, name)


def test_group_without_members_is_mentioned_once_records_arrive(bootstrap):
    admin = create(bootstrap, "deserted")
    producer = Producer({"bootstrap.servers": bootstrap})
    produce(producer, "deserted", 10)
    with join(bootstrap, "deserted", 3):
        pass
    assert not about(bootstrap, "deserted")
    for _ in range(2):
        producer.produce("deserted", b"x", timestamp=int(time.time() * 1000) + HOUR_MS // 6)
    assert producer.flush(30) == 0
    (entry,) = about(bootstrap, "deserted")
    admin.delete_consumer_groups(["deserted"])["deserted"].result(30)
    assert (entry.severity, "records keep arriving: 9 are pending" in entry.evidence) == (NOT_CHECKED, True)


def test_abandoned_groups_are_reported_and_do_not_hide_a_stuck_one(bootstrap, monkeypatch):
    monkeypatch.setattr(group_checks, "GROUPS_MAX", 2)
    admin = create(bootstrap, "zulu")
    produce(Producer({"bootstrap.servers": bootstrap}), "zulu", 10)
    with join(bootstrap, "zulu", 3):
        for name in ("a1", "a2", "a3"):
            offsets = ConsumerGroupTopicPartitions(name, [TopicPartition("zulu", 0, 1)])
            admin.alter_consumer_group_offsets([offsets])[name].result(30)
        findings = " ".join(each.finding for each in check(bootstrap))
    assert "group zulu are not committing" in findings
    assert "may be abandoned" in findings


def test_commit_after_every_record_is_reported_without_lag(bootstrap, monkeypatch):
    monkeypatch.setattr(lag_causes, "COMMITS_PER_S_MIN", 0.1)
    create(bootstrap, "chatty", partitions=3)
    producer, done = Producer({"bootstrap.servers": bootstrap}), threading.Event()
    produce(producer, "chatty", 1)

    def commit_each():
        while not done.wait(0.002):
            producer.produce("chatty", b"x", partition=0)
            producer.flush(30)
            consumer.commit(consumer.poll(60), asynchronous=False)

    with join(bootstrap, "chatty", 1) as consumer:
        thread = threading.Thread(target=commit_each)
        thread.start()
        try:
            wait_until(lambda: about(bootstrap, "group chatty appears to commit after every record"))
        finally:
            done.set()
            thread.join()


def test_offset_that_retention_overtook_is_reported(bootstrap, invoke):
    admin = create(bootstrap, "trimmed")
    produce(Producer({"bootstrap.servers": bootstrap}), "trimmed", 10)
    with join(bootstrap, "trimmed", 3):
        (deletion,) = admin.delete_records([TopicPartition("trimmed", 0, 8)]).values()
    deletion.result(30)
    (finding,) = about(bootstrap, "trimmed")
    assert "starts at 8, but the group is at 3" in finding.evidence
    assert (
        invoke(*finding.fix.rpartition(": rpk ")[2].split(), "--yes", "-X", f"brokers={bootstrap}").status
        == 0
    )
    assert not about(bootstrap, "trimmed")


def test_open_transaction_is_blamed_instead_of_its_consumer(bootstrap, monkeypatch, invoke):
    monkeypatch.setattr(transaction_checks, "LONG_S", 0.0)
    create(bootstrap, "ledger")
    produce(Producer({"bootstrap.servers": bootstrap}), "ledger", 2)
    producer = Producer(
        {"bootstrap.servers": bootstrap, "transactional.id": "payer", "transaction.timeout.ms": 600_000}
    )
    producer.init_transactions(60)
    producer.begin_transaction()
    produce(producer, "ledger", 5)
    with join(bootstrap, "ledger", 2):
        (finding,) = about(bootstrap, "ledger")
        assert "holds back 5 records in ledger/0" in finding.evidence
        fix = finding.fix.partition(": rpk ")[2].split()
        assert invoke(*fix, "--yes", "-X", f"brokers={bootstrap}").status == 0
        assert not about(bootstrap, "ledger")  # the remaining lag consists of aborted records


def test_transaction_that_holds_offsets_is_named(bootstrap, invoke):
    create(bootstrap, "held")
    produce(Producer({"bootstrap.servers": bootstrap}), "held", 10)
    producer = Producer(
        {"bootstrap.servers": bootstrap, "transactional.id": "etl", "transaction.timeout.ms": 600_000}
    )
    producer.init_transactions(60)
    producer.begin_transaction()
    with join(bootstrap, "held", 3) as consumer:
        offsets = [TopicPartition("held", 0, 5)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 60)
        (finding,) = about(bootstrap, "held")
        assert finding.finding == "group held cannot fetch its offsets while transaction etl holds them"
        why = invoke("group", "why", "held", "--for", "10ms", "-X", f"brokers={bootstrap}")
        assert "while transaction etl holds them" in why.stdout
    producer.abort_transaction(60)


def test_min_insync_above_the_replica_count_is_reported(bootstrap, invoke):
    create(bootstrap, "strict", **{"min.insync.replicas": "2"})
    produce(Producer({"bootstrap.servers": bootstrap, "acks": 1}), "strict", 1)
    (finding,) = about(bootstrap, "strict")
    assert invoke(*finding.fix.split()[1:], "-X", f"brokers={bootstrap}").status == 0
    assert not about(bootstrap, "strict")


def test_address_of_another_cluster_is_reported_unless_its_broker_is_down(bundled):
    with FakeBroker(others={2: ("127.0.0.1", int(bundled.bootstrap.rpartition(":")[2]))}) as fake:
        (finding,) = (each for each in check(fake.address) if each.severity != NOT_CHECKED)
        assert (finding.severity, finding.finding.endswith("leads to another cluster")) == (FATAL, True)
        assert {each.severity for each in check(fake.address, down=[2])} == {NOT_CHECKED}


def test_a_member_without_any_commit_is_reported_only_while_records_arrive(bootstrap):
    name, producer, done = "forgetful", Producer({"bootstrap.servers": bootstrap}), threading.Event()
    create(bootstrap, name)
    produce(producer, name, 10)

    def write():
        producer.produce(name, b"x")
        producer.flush(30)

    def keep_writing():
        while not done.wait(0.05):
            write()

    settings = {"bootstrap.servers": bootstrap, "group.id": name, "enable.auto.commit": False}
    with closing(Consumer(settings)) as consumer:
        consumer.subscribe([name])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment())
        assert about(bootstrap, name) == []
        write()
        assert [each.severity for each in about(bootstrap, name)] == [NOT_CHECKED]
        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            (finding,) = about(bootstrap, name)
        finally:
            done.set()
            writer.join()
    assert "are not committing offsets" in finding.finding
