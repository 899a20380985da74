"""Tests that transactions stay atomic and complete when their coordinator is killed (kill -9) in each phase."""

import os
import subprocess
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.coordinator.placement import partition_for
from engine.model.topic_name import TRANSACTION_STATE
from tests.interop.scenario import go_files
from tests.interop.transaction_helpers import PARTITIONS, TIMEOUT_SECONDS, read, read_until, send
from tests.support.brokers.cluster import ClusterProcesses

pytestmark = [
    pytest.mark.interop,
    pytest.mark.timeout(300),
    pytest.mark.xdist_group("transactions-kill"),
    pytest.mark.provokes,
]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    processes = ClusterProcesses(tmp_path_factory.mktemp("transactions-kill"))
    try:
        processes.start()
        # Create the transaction state topic.
        Producer({"bootstrap.servers": processes.bootstrap, "transactional.id": "first"}).init_transactions(
            60
        )
        yield processes
    finally:
        processes.stop()


def kill_coordinator(cluster, transactional_id):
    """Kill the coordinator of the transactional id and return its node id."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        partitions = admin.list_topics(TRANSACTION_STATE, timeout=20).topics[TRANSACTION_STATE].partitions
        leader = partitions[partition_for(transactional_id, len(partitions))].leader
        if leader >= 0:
            break
        assert time.monotonic() < deadline, "nobody coordinates it"
        time.sleep(0.1)
    cluster.brokers[leader].kill()
    return leader


def until_done(end):
    """Call `end` (commit or abort), retrying on retriable errors."""
    deadline = time.monotonic() + 2 * TIMEOUT_SECONDS
    while True:
        try:
            end(TIMEOUT_SECONDS)
        except KafkaException as error:
            assert error.args[0].retriable(), error
            assert time.monotonic() < deadline
        else:
            return


@pytest.mark.parametrize("phase", ["begun", "written", "committing", "aborting", "answered"])
def test_transaction_completes_after_a_coordinator_kill_in_any_phase(cluster, topic, phase):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(topic, PARTITIONS, 3)])[topic].result(30)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": topic, "log_level": 0})
    producer.init_transactions(TIMEOUT_SECONDS)
    producer.begin_transaction()
    killed = kill_coordinator(cluster, topic) if phase == "begun" else None
    send(producer, topic, ["a", "b", "c"])
    if phase == "written":
        killed = kill_coordinator(cluster, topic)
    end = producer.abort_transaction if phase == "aborting" else producer.commit_transaction
    if phase in ("committing", "aborting"):
        ending = threading.Thread(target=until_done, args=(end,))
        ending.start()
        killed = kill_coordinator(cluster, topic)
        ending.join()
    else:
        until_done(end)
    if phase == "answered":
        killed = kill_coordinator(cluster, topic)
    expected = [] if phase == "aborting" else ["a", "b", "c"]
    if expected:
        read_until(cluster.bootstrap, topic, expected)
    cluster.brokers[killed].start()
    cluster.wait_healthy(at=killed)

    producer.begin_transaction()
    send(producer, topic, ["d"])
    until_done(producer.commit_transaction)
    read_until(cluster.bootstrap, topic, [*expected, "d"])
    assert read(cluster.bootstrap, topic, "read_uncommitted") == ["a", "b", "c", "d"]


class Steps:
    """A Java or Go producer process that executes one step per call. `program` is its command line."""

    def __init__(self, *program, **options):
        self.process = subprocess.Popen(
            program,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            **options,
        )

    def __call__(self, step):
        self.process.stdin.write(step + "\n")
        self.process.stdin.flush()
        reply = self.process.stdout.readline()
        assert reply == "done\n", f"{step}: {reply}{self.process.stderr.read()}"

    def close(self):
        self.process.communicate(timeout=60)


@pytest.fixture
def steps(request, cluster, topic):
    """A `Steps` producer in the parametrized language, on a new topic."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(topic, PARTITIONS, 3)])[topic].result(30)
    arguments = (cluster.bootstrap, topic, f"group-{topic}")
    if request.param == "java":
        process = Steps(*request.getfixturevalue("java_client"), "Steps", *arguments)
    else:
        home = request.getfixturevalue("go_module")
        process = Steps("go", "run", *go_files("steps.go"), *arguments, cwd=home, env=os.environ)
    yield process
    process.close()


SCRIPT = (
    "init",
    "begin",
    "send a b c",
    "offset 2",
    "commit",
    "begin",
    "send dropped",
    "abort",
    "begin",
    "send d",
    "commit",
)


SOAK = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("steps", "killed_before"),
    [
        ("java", "send a b c"),
        pytest.param("java", "every step", marks=SOAK),
        pytest.param("go", "every step", marks=SOAK),
    ],
    indirect=["steps"],
)
def test_protocol_v2_transactions_survive_coordinator_kills(cluster, topic, steps, request, killed_before):
    language = request.node.callspec.params["steps"]
    for step in SCRIPT:
        if language == "go" and step.startswith(("init", "offset")):
            continue
        if killed_before in (step, "every step") and step != "init":
            killed = kill_coordinator(cluster, topic)
            steps(step)
            cluster.brokers[killed].start()
            cluster.wait_healthy(at=killed)
        else:
            steps(step)
    read_until(cluster.bootstrap, topic, ["a", "b", "c", "d"])
    if language == "java":
        reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": f"group-{topic}"})
        (committed,) = reader.committed([TopicPartition(topic, 0)], timeout=TIMEOUT_SECONDS)
        reader.close()
        assert committed.offset == 2
