"""`rpk.testing` and the `kafka_broker` pytest fixture, used from a separate project."""

import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient

from rpk.out.errors import OperationFailed, UsageError
from rpk.system.process import identify
from rpk.testing import KafkaBroker
from tests.support.waiting import WAIT_SECONDS_MAX

ROOT = Path(__file__).resolve().parents[2]


def run_pytest(directory: Path, text: str) -> subprocess.Popen[str]:
    """Start pytest on one file in an otherwise empty directory. The plugin loads through its entry point."""
    (directory / "test_theirs.py").write_text(text)
    (directory / "pytest.ini").write_text("[pytest]\naddopts = --strict-markers\nfilterwarnings = error\n")
    return subprocess.Popen(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:randomly", "-p", "no:cacheprovider"],
        cwd=directory,
        env={**os.environ, "TMPDIR": str(directory)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def await_nothing_left(directory: Path) -> None:
    """Wait until the broker's data is deleted, which happens after it exits."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while list(directory.glob("rpk-container-*")):
        assert time.monotonic() < deadline, "the broker's data outlived its user"
        time.sleep(0.05)


@pytest.mark.integration
def test_the_documented_example_passes_and_leaves_nothing(tmp_path):
    section = (ROOT / "docs" / "ci.md").read_text().split("## pytest fixture", 1)[1]
    (example,) = re.findall(r"```python\n(.*?)```", section.split("\n## ", 1)[0], re.S)
    child = run_pytest(
        tmp_path,
        example
        + """

def test_the_next_one_finds_no_topic_of_it(kafka_broker):
    from confluent_kafka.admin import AdminClient

    topics = AdminClient({"bootstrap.servers": kafka_broker.bootstrap_servers}).list_topics(timeout=10).topics
    assert list(topics) == []
""",
    )
    output, _ = child.communicate(timeout=WAIT_SECONDS_MAX)
    assert child.returncode == 0, output
    assert "2 passed" in output
    await_nothing_left(tmp_path)


@pytest.mark.integration
def test_broker_stops_when_pytest_is_killed(tmp_path):
    child = run_pytest(
        tmp_path,
        """
import time

def test_hangs(kafka_broker):
    print("started", flush=True)
    with open("started", "w") as file:
        file.write("yes")
    time.sleep(600)
""",
    )
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not (tmp_path / "started").exists():
        assert time.monotonic() < deadline and child.poll() is None, child.communicate()[0]
        time.sleep(0.05)
    (cluster,) = tmp_path.glob("rpk-container-*/cluster.json")
    pid = int(re.search(r'"pid": (\d+)', cluster.read_text())[1])
    assert identify(pid) is not None
    child.send_signal(signal.SIGKILL)
    child.communicate()
    await_nothing_left(tmp_path)
    assert identify(pid) is None


@pytest.mark.integration
def test_kafka_broker_works_as_a_context_manager(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", None)
    broker = KafkaBroker(topics=["orders:12", "users"])
    with pytest.raises(Exception, match="the broker is not running"):
        _ = broker.bootstrap_servers
    with broker:
        common = {"bootstrap.servers": broker.bootstrap_servers}
        admin = AdminClient(common)
        topics = admin.list_topics(timeout=30).topics
        assert {name: len(topic.partitions) for name, topic in topics.items()} == {"orders": 12, "users": 1}
        with broker.cleaned():
            broker.create_topics("passing:2")
            producer = Producer(common)
            producer.produce("users", b"ann")
            assert producer.flush(30) == 0
            consumer = Consumer({**common, "group.id": "readers", "auto.offset.reset": "earliest"})
            consumer.subscribe(["users"])
            assert consumer.consume(1, timeout=30)[0].value() == b"ann"
            consumer.commit(asynchronous=False)
            consumer.close()
        assert set(admin.list_topics(timeout=30).topics) == {"orders", "users", "__consumer_offsets"}
        groups = admin.list_consumer_groups(request_timeout=30).result().valid
        assert groups == []
    await_nothing_left(tmp_path)


@pytest.mark.parametrize("text", ["", ":3", "a:", "a:0", "a:x", "a:-1", "a:1:2:3", "a:٣", "a:99999999999"])
def test_invalid_topic_spec_is_rejected_before_starting(text, tmp_path, monkeypatch):
    monkeypatch.setattr("rpk.testing.starter.start", lambda *_: pytest.fail("started for nothing"))
    with pytest.raises(UsageError, match=re.escape(repr(text))):
        KafkaBroker(topics=[text]).start()


@pytest.mark.integration
def test_startup_failure_includes_the_broker_error():
    with pytest.raises(OperationFailed) as raised:
        KafkaBroker(settings=["redpanda.data_directory=/proc/nowhere"]).start()
    assert any("/proc/nowhere" in note for note in raised.value.__notes__)


@pytest.mark.integration
def test_a_wrong_setting_is_a_usage_error():
    with pytest.raises(UsageError, match="unknown cluster property 'enable_idempotense'") as raised:
        KafkaBroker(settings=["enable_idempotense=true"]).start()
    assert raised.value.hint == "did you mean enable_idempotence?"


def test_every_start_method_gives_the_same_error_on_an_unsupported_system(invoke, monkeypatch):
    started = invoke("container", "start", "--any-port", "--dry-run"), invoke("container", "run", "-h")
    assert [each.status for each in started] == [0, 0]  # their libraries are loaded as on Linux
    monkeypatch.setattr(sys, "platform", "freebsd14")
    start, run = invoke("container", "start", "--any-port"), invoke("container", "run", "--", "rpk")
    assert (start.status, start.stderr) == (run.status, run.stderr)
    with pytest.raises(OperationFailed, match="the broker does not run on freebsd14") as raised:
        KafkaBroker().start()
    assert raised.value.message in start.stderr
