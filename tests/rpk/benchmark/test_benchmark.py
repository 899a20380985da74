"""`rpk benchmark` against a real broker: report, exit status and topic cleanup."""

import json
import os
import resource
import signal
from pathlib import Path

import pytest

from rpk.benchmark.session import _Session
from rpk.benchmark.step import Step
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.model import Metadata, Topic
from tests.support.brokers.broker import BrokerProcess

SHORT = ("--warmup", 0, "--duration", "200ms", "--clients", 2, "-p", 2, "--format", "json")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("benchmark")) as process:
        yield process


@pytest.fixture
def rpk(invoke, broker, monkeypatch):
    monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
    return invoke


def topics(rpk):
    return {topic["name"] for topic in json.loads(rpk("topic", "list", "--format", "json").stdout)}


@pytest.mark.integration
def test_redpanda_flags_are_accepted_and_metrics_file_is_written(rpk):
    flags = ("--topic", "theirs", "-r", 1, "--reset-topic", "--wait-leadership-balanced=false")
    done = rpk("benchmark", "produce", *SHORT, *flags, "--record-size", 1, "--metrics-json", "m.json")
    assert done.status == 0, done.stderr
    result = json.loads(done.stdout)["result"]
    assert result["sent"] == result["acknowledged"] > 0
    metrics = json.loads(Path("m.json").read_text())
    assert metrics.keys() == {"requests_per_sec", "mb_per_sec", "errors"}
    assert metrics["requests_per_sec"] == pytest.approx(result["records_per_sec"])
    assert "theirs" not in topics(rpk)


@pytest.mark.integration
def test_the_metrics_file_can_be_a_pipe(rpk):
    read_fd, write_fd = os.pipe()
    with open(read_fd) as reader:
        with open(write_fd, "w"):
            done = rpk("benchmark", "produce", *SHORT, "--metrics-json", f"/dev/fd/{write_fd}")
        assert done.status == 0, done.stderr
        assert json.load(reader)["errors"] == 0


@pytest.mark.integration
def test_an_existing_topic_is_never_deleted(rpk):
    rpk("topic", "create", "orders")
    rpk("topic", "produce", "orders", stdin="mine\n")
    for flags in ((), ("--reset-topic",)):
        refused = rpk("benchmark", "produce", *SHORT, "--topic", "orders", *flags)
        assert (refused.status, "--use-existing-topic" in refused.stderr) == (1, True)
    done = rpk("benchmark", "e2e", *SHORT, "--topic", "orders", "--use-existing-topic", "--rate", 100)
    report = json.loads(done.stdout)
    assert (done.status, report["result"]["acknowledged"], report["missing"]) == (0, 20, 0)
    assert not report["topic"]["deleted"]
    assert rpk("topic", "consume", "orders", "-n", 1, "-f", "%v").stdout == "mine"


@pytest.mark.integration
def test_topic_recreated_during_the_run_is_not_deleted(rpk, monkeypatch):
    def recreate(session):
        from rpk.client.kafka.client import connect
        from rpk.client.kafka.topics import NewTopic

        with connect(session._run) as client:
            client.topics.delete(["taken"])
            assert client.topics.create([NewTopic("taken")])[0].error is None

    monkeypatch.setattr(_Session, "measure", recreate)
    assert "was recreated" in rpk("benchmark", "produce", "--topic", "taken", "-p", 1).stderr
    assert "taken" in topics(rpk)


@pytest.mark.integration
def test_rate_search_fails_when_no_rate_meets_the_latency_limit(rpk):
    done = rpk("benchmark", "produce", *SHORT, "--max-p99", "1us", "--rate", 40)
    report = json.loads(done.stdout)
    assert (done.status, report["result"]) == (1, None)
    assert [(step["rate"], step["passed"]) for step in report["steps"]] == [(40, False), (10, False)]
    assert "LATENCY_LIMIT_NOT_MET" in done.stderr


@pytest.mark.integration
def test_the_topic_is_deleted_after_an_error(rpk):
    limit = ("-c", "max.message.bytes=1024", "--record-size", "4KiB")
    done = rpk("benchmark", "produce", *SHORT, "--topic", "small", *limit)
    assert (done.status, "MESSAGE_TOO_LARGE" in done.stderr) == (1, True)
    assert "-c max.message.bytes=" in done.stderr
    assert "small" not in topics(rpk)


@pytest.mark.integration
def test_unauthorized_topic_error_suggests_a_prefixed_acl(rpk, monkeypatch):
    def denied(_metadata, name):
        return Topic(name, "", False, (), broker_error(29, f"cannot describe topic {name}"))

    monkeypatch.setattr(Metadata, "topic", denied)
    done = rpk("benchmark", "produce", *SHORT)
    assert done.status == 4
    assert "create,delete,write --topic rpk-benchmark- --resource-pattern-type prefixed" in done.stderr


@pytest.mark.integration
def test_the_limit_on_open_files_is_raised_or_reported(rpk, monkeypatch):
    limits = []
    monkeypatch.setattr(resource, "getrlimit", lambda _kind: (20, 100))
    monkeypatch.setattr(resource, "setrlimit", lambda _kind, limit: limits.append(limit))
    assert rpk("benchmark", "produce", *SHORT).status == 0
    done = rpk("benchmark", "produce", *SHORT, "--clients", 50, "--topic", "files")
    assert (done.status, "TOO_MANY_OPEN_FILES" in done.stderr) == (1, True)
    assert limits == [(52, 100), (100, 100)]
    assert "files" not in topics(rpk)


@pytest.mark.integration
def test_a_hangup_under_nohup_does_not_stop_the_test(rpk, monkeypatch, on_hangup):
    on_hangup(signal.SIG_IGN)
    monkeypatch.setattr(_Session, "measure", lambda _session: signal.raise_signal(signal.SIGHUP))
    assert rpk("benchmark", "produce", *SHORT).status == 0


@pytest.mark.integration
def test_the_topic_is_deleted_after_repeated_hangups(rpk, monkeypatch, on_hangup):
    def hang_up(_session):
        signal.raise_signal(signal.SIGHUP)
        signal.raise_signal(signal.SIGHUP)

    on_hangup(lambda *_: None)
    monkeypatch.setattr(_Session, "measure", hang_up)
    assert rpk("benchmark", "produce", *SHORT, "--topic", "hangup").status == 129
    assert "hangup" not in topics(rpk)


@pytest.mark.integration
def test_the_topic_is_deleted_after_ctrl_c(rpk, monkeypatch):
    send_next = Step._send_next

    def interrupted(self, now_s):
        send_next(self, now_s)
        signal.raise_signal(signal.SIGINT)

    monkeypatch.setattr(Step, "_send_next", interrupted)
    done = rpk("benchmark", "end-to-end", "--topic", "stopped", "--clients", 2, "-p", 2, "--format", "json")
    report = json.loads(done.stdout)
    assert (done.status, report["interrupted"], report["errors"], report["missing"]) == (130, True, 0, 0)
    assert "stopped" not in topics(rpk)
    text = rpk("benchmark", "produce", "--clients", 2, "-p", 2, "--warmup", "1h").stdout
    assert ("0.0s of 60s" in text, "THROUGHPUT" in text) == (True, False)


@pytest.mark.parametrize(
    "flags",
    [
        ("--rate", 0), ("--duration", 0), ("--max-p99", 50), ("--acks", 0), ("--clients", 0), ("--record-size", 15),
        ("-p", 0), ("--use-existing-topic", "--reset-topic"), ("--metrics-json", "nosuch/m.json"),
        ("--metrics-json", "."),
    ],
)  # fmt: skip
def test_invalid_flags_are_named(invoke, flags):
    done = invoke("benchmark", "end-to-end", *flags, "-X", "brokers=127.0.0.1:1")
    assert (done.status, flags[0] in done.stderr) == (2, True)
