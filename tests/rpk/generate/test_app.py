"""`rpk generate app`: every program is run or compiled, against a broker with TLS and logins."""

import json
import os
import re
import runpy
import shutil
import signal
import stat
import subprocess
import sys
import time
from contextlib import closing
from unittest.mock import MagicMock

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.interop.conftest import (  # noqa: F401 - fixtures
    go_module,
    java_class_path,
    java_installed,
    kafkajs_home,
)
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

GO_ENVIRONMENT = dict(os.environ)
"""Keeps Go's caches, which a test's own HOME would hide."""


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """A cluster that requires TLS and authentication, with the topic `orders`."""
    local = LocalCluster(tmp_path_factory.mktemp("user"))
    try:
        local.rpk("container", "start", "--any-port", "--secure", "--topic", "orders:3")
        yield local
    finally:
        local.purge()


def produce_and_consume(words, directory, environment=None):
    """Produce two lines with the generated app, and consume until both arrive."""
    run = {"cwd": directory, "env": {**os.environ, **(environment or {})}}
    value = f"hello from {directory.name}"
    sent = subprocess.run(
        [*words, "produce"],
        input=f"{value} 1\n{value} 2\n",
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS_MAX,
        check=False,
        **run,
    )
    assert sent.returncode == 0, sent.stderr
    assert len(re.findall(r"sent to partition \d, offset \d+", sent.stdout)) == 2
    log = directory / "consumed"
    with log.open("w") as output:
        consumer = subprocess.Popen(
            [*words, "consume"],
            stdout=output,
            stderr=subprocess.STDOUT,
            preexec_fn=lambda: signal.signal(
                signal.SIGINT, signal.SIG_DFL
            ),  # background test runs ignore SIGINT
            **run,
        )
    try:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not {f"{value} 1", f"{value} 2"} <= set(log.read_text().splitlines()):
            assert consumer.poll() is None, log.read_text()
            assert time.monotonic() < deadline, log.read_text()
            time.sleep(0.1)
        consumer.send_signal(signal.SIGINT)
        assert consumer.wait(WAIT_SECONDS_MAX) in (0, 130), log.read_text()
    finally:
        consumer.kill()
        consumer.wait()


@pytest.mark.integration
@pytest.mark.timeout(180)
def test_python_app_produces_and_consumes_as_a_new_user(secure, tmp_path):
    project = tmp_path / "python"
    user = ("--new-sasl-credentials", "shop:pass:word")
    assert str(project) in secure.rpk("generate", "app", "-l", "python", "-o", str(project), *user).stdout
    assert stat.S_IMODE((project / "kafka.json").stat().st_mode) == 0o600
    settings = json.loads((project / "kafka.json").read_text())
    assert settings["sasl.username"] == "shop"
    assert (settings["topic.metadata.refresh.interval.ms"], settings["metadata.max.age.ms"]) == (
        5000,
        300_000,
    )
    assert len((project / "README.md").read_text().splitlines()) == 3
    produce_and_consume([sys.executable, "app.py"], project)
    refused = secure.rpk("generate", "app", "-l", "python", "-o", str(project), expected=1)
    assert "already exists" in refused.stderr


@pytest.mark.interop
@pytest.mark.timeout(300)
def test_javascript_app_produces_and_consumes(secure, tmp_path, request):
    project = tmp_path / "javascript"
    secure.rpk("generate", "app", "-l", "javascript", "-o", str(project))
    produce_and_consume(built("javascript", project, request), project)


@pytest.mark.interop
@pytest.mark.timeout(300)
@pytest.mark.soak
def test_java_app_produces_and_consumes(secure, tmp_path, request):
    project = tmp_path / "java"
    secure.rpk("generate", "app", "-l", "java", "-o", str(project))
    produce_and_consume(built("java", project, request), project)


@pytest.mark.interop
@pytest.mark.timeout(600)
@pytest.mark.soak
def test_go_app_produces_and_consumes(secure, tmp_path, request):
    project = tmp_path / "go"
    secure.rpk("generate", "app", "-o", str(project))
    produce_and_consume(built("go", project, request), project)


def built(language, project, request):
    """Prepare a generated project, and return the command that runs it."""
    if language == "javascript":
        (project / "node_modules").symlink_to(request.getfixturevalue("kafkajs_home") / "node_modules")
        return ["node", "app.mjs"]
    if language == "java":
        return [
            "java",
            "-Xmx128m",
            "-cp",
            request.getfixturevalue("java_class_path"),
            "src/main/java/App.java",
        ]
    if language == "go":
        for name in ("go.mod", "go.sum"):  # the module versions that are in the cache
            shutil.copy(request.getfixturevalue("go_module") / name, project / name)
        subprocess.run(
            ["go", "build", "-o", "app", "."], cwd=project, env=GO_ENVIRONMENT, check=True, timeout=500
        )
        return ["./app"]
    return [sys.executable, "app.py"]


@pytest.mark.timeout(600)
@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="only Linux has /dev/full")
@pytest.mark.parametrize(
    "language",
    [
        pytest.param("python", marks=pytest.mark.integration),
        pytest.param("javascript", marks=pytest.mark.interop),
        pytest.param("java", marks=[pytest.mark.interop, pytest.mark.soak]),
        pytest.param("go", marks=[pytest.mark.interop, pytest.mark.soak]),
    ],
)
def test_app_reads_committed_records_and_commits_only_handled_ones(invoke, tmp_path, request, language):
    project, log = tmp_path / "project", tmp_path / "consumed"
    with BrokerProcess(tmp_path / "broker") as broker:
        brokers = ("-X", f"brokers={broker.bootstrap}")
        assert invoke("topic", "create", "orders", "-p", "1", *brokers).status == 0
        assert invoke("generate", "app", "-l", language, "-o", str(project), *brokers).status == 0
        consume = [*built(language, project, request), "consume"]
        producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "shop"})
        producer.init_transactions(WAIT_SECONDS_MAX)
        for value in ("first", "aborted", "last"):  # at offsets 0, 2 and 4
            producer.begin_transaction()
            producer.produce("orders", value)
            assert producer.flush(WAIT_SECONDS_MAX) == 0
            (producer.abort_transaction if value == "aborted" else producer.commit_transaction)(
                WAIT_SECONDS_MAX
            )
        del producer  # or it logs failed connections after the test
        observer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "orders-app"})

        def committed():
            return observer.committed([TopicPartition("orders", 0)], WAIT_SECONDS_MAX)[0].offset

        with closing(observer), open("/dev/full", "w") as full, log.open("w") as output:
            failed = subprocess.run(consume, cwd=project, stdout=full, timeout=WAIT_SECONDS_MAX, check=False)
            assert failed.returncode != 0
            assert committed() <= 0
            with subprocess.Popen(
                consume,
                cwd=project,
                stdout=output,
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            ) as app:
                try:
                    wait_until(lambda: "last" in log.read_text(), "the app prints the last record")
                    app.send_signal(signal.SIGINT)
                    assert app.wait(WAIT_SECONDS_MAX) in (0, 130)
                finally:
                    app.kill()
            assert log.read_text().split() == ["first", "last"]
            assert committed() >= 5


def test_invalid_flags_are_rejected(invoke):
    for words in (
        ("-l", "cobol"),
        ("--no-user", "--new-sasl-credentials", "a:b"),
        ("--new-sasl-credentials", "a"),
        ("-l", "java", "-X", "tls.insecure_skip_verify=true", "-X", "tls.enabled=true"),
        ("-X", "user=a", "-X", "sasl.mechanism=OAUTHBEARER", "-X", "pass=token:x"),
    ):
        assert invoke("generate", "app", *words).status == 2, words


def test_python_app_consumes_by_default(invoke, monkeypatch, home):
    assert invoke("generate", "app", "-l", "python").status == 0
    client = MagicMock()
    client.Consumer.return_value.poll.side_effect = KeyboardInterrupt
    monkeypatch.setitem(sys.modules, "confluent_kafka", client)
    monkeypatch.setattr(sys, "argv", ["app.py"])
    runpy.run_path(str(home / "work/app/app.py"))
    client.Consumer.return_value.subscribe.assert_called_once_with(["orders"])


@pytest.mark.parametrize(("unsent", "wait_s"), [(10, 0), (99_000, 0.1)])
def test_python_app_waits_when_its_send_queue_is_nearly_full(invoke, monkeypatch, home, unsent, wait_s):
    assert invoke("generate", "app", "-l", "python").status == 0
    client = MagicMock()
    client.Producer.return_value.__len__.return_value = unsent
    client.Producer.return_value.flush.return_value = 0
    monkeypatch.setitem(sys.modules, "confluent_kafka", client)
    monkeypatch.setattr(sys, "argv", ["app.py", "produce"])
    monkeypatch.setattr(sys, "stdin", ["a\n"])
    runpy.run_path(str(home / "work/app/app.py"))
    client.Producer.return_value.poll.assert_called_once_with(wait_s)


def test_java_properties_are_escaped(invoke, monkeypatch, home):
    monkeypatch.setenv("RPK_PASS", 'a\\b"ü😀')
    assert invoke("generate", "app", "-l", "java", "-X", "user=x").status == 0
    text = (home / "work/app/kafka.properties").read_text()
    assert text.isascii()
    assert r'password="a\\\\b\\"\u00fc\ud83d\ude00";' in text


def test_invalid_output_path_or_topic_fails_without_side_effects(invoke, home):
    (home / "work/taken").write_text("")
    user = ("--new-sasl-credentials", "shop:hunter2", "-X", "brokers=127.0.0.1:1")
    done = invoke("generate", "app", "-o", "taken", *user)
    assert (done.status, done.stderr) == (1, "error: cannot create the directory taken\ncause: File exists\n")
    done = invoke("generate", "app", "--topic", 'x"; import os #', *user)
    assert done.status == 2
    assert "is not a valid topic name" in done.stderr
    assert [path.name for path in (home / "work").iterdir()] == ["taken"]
