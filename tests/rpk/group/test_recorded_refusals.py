"""`rpk group why` and `rpk doctor` name the refusals that the broker has recorded for a group."""

import json
import zlib
from contextlib import closing

import kafka
import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition
from kafka.coordinator.assignors.range import RangePartitionAssignor

from engine.base.conditions import Kind
from engine.coordinator.groups import conditions
from engine.kafka.conditions import access
from rpk.doctor import group_checks
from rpk.group import diagnosis, faust, lag_causes
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

LONG_SESSION = {"session.timeout.ms": 3_600_000, "max.poll.interval.ms": 3_600_000}


@pytest.fixture
def broker(invoke, tmp_path, monkeypatch):
    monkeypatch.setattr(diagnosis, "REFUSALS_SECONDS_MAX", 30.0)
    with BrokerProcess(tmp_path / "broker") as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", f"{broker.address}:{broker.admin_port}")
        assert invoke("topic", "create", "t").status == 0
        assert invoke("topic", "produce", "t", "-z", "none", stdin="x\n" * 10).status == 0
        yield broker


def subscribed(broker, **settings):
    defaults = {"group.id": "g", "enable.auto.commit": False, "auto.offset.reset": "earliest", "log_level": 0}
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, **defaults, **settings})
    consumer.subscribe(["t"])
    return closing(consumer)


def why(invoke, *flags):
    return invoke("group", "why", "g", "--for", "60ms", "--timeout", "1m", *flags)


def test_every_condition_of_a_group_is_classified():
    kinds = {
        each.name for each in vars(conditions).values() if isinstance(each, Kind) and each.resource == "group"
    }
    others = {conditions.REBALANCING.name, conditions.RESTARTING.name, conditions.OFFSETS_EXPIRED.name}
    kinds |= {access.DENIED.name, conditions.TOO_MANY_GROUPS.name}
    assert kinds - others == lag_causes._REFUSALS.keys()


@pytest.mark.integration
@pytest.mark.parametrize(("committed", "status"), [(None, 5), ("start", 10), ("end", 0)])
def test_a_refused_session_timeout_is_named_and_the_status_stays(invoke, broker, committed, status):
    if committed:
        assert (
            invoke("group", "seek", "g", "--to", committed, "--topics", "t", "--allow-new-topics").status == 0
        )
    assert why(invoke, "--strict").status == status
    with subscribed(broker, **LONG_SESSION) as consumer:
        assert consumer.poll(60).error()
    result = why(invoke, "--strict")
    assert result.status == status
    for text in ("requested session.timeout.ms=3600000", "group_max_session_timeout_ms"):
        assert text in " ".join((result.stdout + result.stderr).split())


@pytest.mark.integration
def test_a_refused_join_is_shown_beside_members_without_lag(invoke, broker):
    with subscribed(broker) as member:
        member.commit(member.consume(10, 60)[-1], asynchronous=False)
        with subscribed(broker, **LONG_SESSION) as refused:
            assert refused.poll(60).error()
        text, document = why(invoke), json.loads(why(invoke, "--format", "json").stdout)
    assert "requested session.timeout.ms=3600000" in text.stdout
    assert (document["lag"], document["members"], document["causes"]) == (0, 1, [])
    assert [each["cause"] for each in document["refusals"]] == ["session_timeout_rejected"]


@pytest.mark.integration
def test_a_denied_group_is_named_and_the_placeholder_is_not(invoke, broker, monkeypatch):
    for line in (
        "security user create admin --password sesame",
        "security acl create --allow-principal ANONYMOUS --operation read --topic t",
        "cluster config set superusers admin",
        "cluster config set kafka_enable_authorization true",
    ):
        assert invoke(*line.split()).status == 0
    for _ in range(3):  # a denial is recorded when it recurs
        assert invoke("topic", "consume", "t", "-n", "1", "-f", "%o %v\n").stdout == "0 x\n"
        assert invoke("topic", "consume", "t", "-n", "1", "--format", "json").status == 0
    for _ in range(3):
        with subscribed(broker) as consumer:
            assert consumer.poll(60).error()
    monkeypatch.setenv("RPK_USER", "admin")
    monkeypatch.setenv("RPK_PASS", "sesame")
    report = invoke("doctor", "--format", "json").stdout
    assert "may not describe group g" in report
    assert "rpk-without-a-group" not in report
    result = why(invoke)
    assert result.status == 5
    for text in ("User:ANONYMOUS may not describe group g", "--operation read --group g"):
        assert text in " ".join(result.stderr.split())


@pytest.mark.integration
def test_both_commands_name_refused_commits(invoke, broker, monkeypatch):
    monkeypatch.setattr(group_checks, "OVERDUE_S", 0.0)
    monkeypatch.setattr(group_checks, "LATE_S", 0.001)
    monkeypatch.setattr(group_checks, "WATCH_S", 1.0)
    with subscribed(broker) as consumer:
        consumer.commit(consumer.poll(60), asynchronous=False)
        with pytest.raises(KafkaException):
            consumer.commit(offsets=[TopicPartition("t", 0, 9, "m" * 5000)], asynchronous=False)
        result, report = why(invoke, "--format", "json"), invoke("doctor", "--format", "json")
    (cause,) = json.loads(result.stdout)["causes"]
    assert (result.status, cause["cause"]) == (10, "no_commits")
    assert cause["evidence"].startswith("offset commits of group g are rejected because their metadata")
    findings = [each for each in json.loads(report.stdout)["findings"] if each["area"] == "groups"]
    fixes = [each["fix"].partition("; if that")[0] for each in (cause, *findings)]
    assert fixes == [conditions.METADATA_TOO_LARGE.fix] * 3


def listing(*changelogs):
    distribution = {"http://worker:6066": {each: [0] for each in changelogs}}
    return zlib.compress(json.dumps({"changelog_distribution": distribution}).encode())


def assignor_with(name, data):
    def assign(cluster, members):
        assignments = RangePartitionAssignor.assign(cluster, members)
        for each in assignments.values():
            each.user_data = data
        return assignments

    return type("Assignor", (RangePartitionAssignor,), {"name": name, "assign": staticmethod(assign)})


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"text",
        listing("a")[:20],
        *map(zlib.compress, (b"\xff", b"[]", b"{}", b"[" * 100_000, b" " * (9 << 20) + b"{}")),
        *(zlib.compress(b'{"changelog_distribution": %s}' % each) for each in (b"null", b'{"a": 1}')),
    ],
    ids=len,
)
def test_malformed_assignor_data_lists_nothing(data):
    assert faust._listed(data) is None


@pytest.mark.integration
@pytest.mark.parametrize(
    ("assignor", "data", "topic", "policy", "expected"),
    [
        pytest.param("faust", listing("custom"), "custom", "compact", [], id="listed"),
        pytest.param("faust", listing(), "g-source-changelog", "compact", ["no_commits"], id="unlisted"),
        ("faust", b"", "g-counts-changelog", "compact", []),
        ("faust", b"", "g-windows-changelog", "compact,delete", []),
        ("faust", b"", "g-source-changelog", "delete", ["no_commits"]),
        ("faust", b"", "other-counts-changelog", "compact", ["no_commits"]),
        ("range", b"", "g-counts-changelog", "compact", ["no_commits"]),
    ],
)
def test_only_faust_need_not_commit_its_own_changelog(
    invoke, broker, assignor, data, topic, policy, expected
):
    assert invoke("topic", "create", topic, "-c", f"cleanup.policy={policy}").status == 0
    assert invoke("topic", "produce", topic, "-k", "k", "-z", "none", stdin="x\n" * 10).status == 0
    consumer = kafka.KafkaConsumer(
        "t",
        topic,
        bootstrap_servers=broker.bootstrap,
        group_id="g",
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        partition_assignment_strategy=[assignor_with(assignor, data)],
    )
    with closing(consumer):
        wait_until(lambda: consumer.poll(10_000), "records arrive")
        consumer.commit({kafka.TopicPartition("t", 0): kafka.OffsetAndMetadata(10, "", -1)})
        causes = json.loads(why(invoke, "--format", "json").stdout)["causes"]
    assert [each["cause"] for each in causes if each["severity"] == "fatal"] == expected
