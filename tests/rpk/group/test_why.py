"""`rpk group why` with real consumers."""

import json
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from rpk.group import activity, diagnosis, empty_ranges
from rpk.group.sampler import Sampler
from rpk.out.errors import AuthError
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def test_commits_without_members_count_as_reading(invoke, tmp_path, monkeypatch):
    with BrokerProcess(tmp_path / "broker") as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        assert invoke("topic", "produce", "t", stdin="x\n" * 100).status == 0
        settings = {"bootstrap.servers": broker.bootstrap, "group.id": "job", "enable.auto.commit": False}
        with closing(Consumer(settings)) as consumer:
            consumer.assign([TopicPartition("t", 0, 0)])
            consumer.commit(consumer.poll(60), asynchronous=False)
            sample = Sampler.sample

            def commit_and_sample(*arguments):
                consumer.commit(consumer.poll(60), asynchronous=False)
                return sample(*arguments)

            with monkeypatch.context() as patch:
                patch.setattr(Sampler, "sample", commit_and_sample)
                reading = invoke(
                    "group", "why", "job", "--for", "60ms", "--timeout", "1m", "--format", "json"
                )
        stopped = invoke("group", "why", "job", "--for", "60ms", "--timeout", "1m", "--format", "json")
    report = json.loads(reading.stdout)
    assert (reading.status, report["members"], report["self_assigned"], report["causes"]) == (0, 0, True, [])
    assert report["committed_per_second"] > 0
    assert (report["catch_up_seconds"] > 0, json.loads(stopped.stdout)["catch_up_seconds"]) == (True, None)
    assert stopped.status == 10
    assert [each["cause"] for each in json.loads(stopped.stdout)["causes"]] == ["no_members"]


def test_markers_and_aborted_records_are_not_lag(invoke, tmp_path, monkeypatch):
    def diagnose():
        result = invoke("group", "why", "job", "--for", "60ms", "--timeout", "1m", "--format", "json")
        report = json.loads(result.stdout)
        return result.status, report["lag"], [each["cause"] for each in report["causes"]]

    def write():
        producer.begin_transaction()
        producer.produce("t", b"x")
        assert producer.flush(60) == 0

    monkeypatch.setattr(empty_ranges, "SECONDS_MAX", 60.0)
    with BrokerProcess(tmp_path / "broker") as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        settings = {"bootstrap.servers": broker.bootstrap}
        producer = Producer(settings | {"transactional.id": "pay", "transaction.timeout.ms": 600_000})
        producer.init_transactions(60)
        write()
        producer.commit_transaction(60)
        write()
        producer.abort_transaction(60)
        write()  # begins only once the markers of the others are written
        with closing(Consumer(settings | {"group.id": "job"})) as consumer:
            consumer.commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)
            assert diagnose() == (10, 1, ["no_members", "open_transaction"])
            producer.commit_transaction(60)
            wait_until(lambda: diagnose() == (10, 5, ["no_members"]))
            consumer.commit(offsets=[TopicPartition("t", 0, 5)], asynchronous=False)
            assert diagnose() == (0, 0, [])


def test_consumers_that_leave_before_their_first_commit_have_lag(invoke, tmp_path, monkeypatch):
    def start_consumer():
        consumer = Consumer(settings | {"enable.auto.commit": False, "auto.offset.reset": "earliest"})
        consumer.subscribe(["t"])
        assert consumer.poll(60)
        return closing(consumer)

    def watch_two_restarts(sampler, groups, *_):
        for _ in range(2):
            with start_consumer():
                sampler.sample(groups)
        watch(sampler, groups, 0.01, lambda _: True)

    watch = Sampler.watch
    with BrokerProcess(tmp_path / "broker") as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        assert invoke("topic", "produce", "t", stdin="x\n" * 7).status == 0
        settings = {"bootstrap.servers": broker.bootstrap, "group.id": "job"}
        with start_consumer():
            pass
        monkeypatch.setattr(Sampler, "watch", watch_two_restarts)
        result = invoke("group", "why", "job", "--timeout", "2m", "--format", "json")
    report = json.loads(result.stdout)
    assert (result.status, report["lag"]) == (10, 7)
    assert "do not get past offset 0 of t/0" in report["causes"][0]["finding"]


def test_static_member_that_has_left_is_named(invoke, tmp_path, monkeypatch):
    with BrokerProcess(tmp_path / "broker", cluster={"group_consumer_session_timeout_ms": 60_000}) as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        assert invoke("topic", "produce", "t", stdin="x\n" * 7).status == 0
        settings = {"bootstrap.servers": broker.bootstrap, "group.id": "job", "auto.offset.reset": "earliest"}
        static = {"group.protocol": "consumer", "group.instance.id": "pod-b"}
        with closing(Consumer(settings | static)) as consumer:
            consumer.subscribe(["t"])
            assert consumer.poll(60)
        result = invoke("group", "why", "job", "--for", "60ms", "--timeout", "1m", "--format", "json")
    (cause,) = json.loads(result.stdout)["causes"]
    assert "have left the group" in cause["finding"]
    assert "pod-b" in cause["evidence"]


def test_only_a_recently_active_empty_group_is_sampled(invoke, tmp_path, monkeypatch):
    def visit(group):
        settings = {"bootstrap.servers": broker.bootstrap, "group.id": group, "enable.auto.commit": False}
        with closing(Consumer(settings | {"auto.offset.reset": "earliest"})) as consumer:
            consumer.subscribe(["t"])
            assert consumer.poll(60)

    def is_sampled(group):
        watched.clear()
        result = invoke("group", "why", group, "--for", "1ms", "--timeout", "1m")
        assert (result.status, "no committed offsets" in result.stdout) == (0, True), result.stderr
        return bool(watched)

    watched = []
    monkeypatch.setattr(Sampler, "watch", lambda *arguments: watched.append(arguments))
    with BrokerProcess(tmp_path / "broker", cluster={"group_topic_partitions": 1}) as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        assert invoke("topic", "create", "t").status == 0
        assert invoke("topic", "produce", "t", stdin="x\n").status == 0
        visit("job")
        assert is_sampled("job")

        # From here on, only what follows counts as recent.
        since_s = time.time() + 0.002
        wait_until(lambda: time.time() > since_s)
        clock = SimpleNamespace(time=lambda: since_s + diagnosis.RECENT_S)
        monkeypatch.setattr(activity, "time", clock)
        monkeypatch.setattr(activity, "SECONDS_MAX", 15.0)
        assert not is_sampled("job")

        visit("job-2")
        assert (is_sampled("job"), is_sampled("job-2")) == (False, True)

        def deny(*_):
            raise AuthError("denied")

        monkeypatch.setattr(activity, "require_permission", deny)
        assert is_sampled("job")
