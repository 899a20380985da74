"""Commands succeed and report correct results while brokers are killed, paused or partitioned."""

import json
import random
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.brokers.local_cluster import RPK
from tests.support.waiting import WAIT_SECONDS_MAX

SEED = 21
FAULTS = (("kill",), ("pause",), ("partition",), ("partition", "--clients"))
TIMEOUT = "50s"
RECORDS = 3000

pytestmark = [pytest.mark.chaos, pytest.mark.xdist_group("local-chaos"), pytest.mark.timeout(400)]


@pytest.fixture(autouse=True)
def healthy(cluster):
    yield
    restore_cluster(cluster)


def restore_cluster(cluster):
    cluster.rpk("container", "heal")
    cluster.rpk("container", "start")
    cluster.rpk("cluster", "health", "--exit-when-healthy", "--expect-brokers", "3", "--timeout", "1m")


class User:
    """Runs commands against the cluster and checks their output."""

    def __init__(self, cluster):
        self.cluster = cluster

    def text(self, *argv, **more):
        """Return the lines of stdout, asserting that stderr is empty."""
        run = self.cluster.rpk(*argv, "--timeout", TIMEOUT, **more)
        assert run.stderr == "", (argv, run.stderr)
        return run.stdout.splitlines()

    def json(self, *argv, **more):
        """Return stdout parsed as JSON."""
        return json.loads("\n".join(self.text(*argv, "--format", "json", **more)))

    def changes(self, *argv):
        """Run a mutating command, assert that every item succeeded, and return the items."""
        items = self.json(*argv)
        assert items, argv
        assert all(item["ok"] for item in items), (argv, items)
        return items

    def round(self, topic, group):
        """Run the lifecycle of a topic and a group, yielding after each command."""
        (created,) = self.changes("topic", "create", topic, "-p", "3", "-r", "3")
        assert (created["created"], created["partitions"]) == (True, 3)
        yield
        assert topic in {each["name"] for each in self.json("topic", "list")}
        yield
        numbers = [str(number) for number in range(300)]
        lines = "".join(f"{number} {number}\n" for number in numbers)
        receipts = self.text("topic", "produce", topic, "-f", r"%k %v\n", "-o", r"%v\n", stdin=lines)
        assert sorted(receipts, key=int) == numbers
        yield
        (described,) = self.json("topic", "describe", topic, "-a")
        assert sum(each["high_watermark"] for each in described["partitions"]) == 300
        yield
        assert sorted(self.text("topic", "consume", topic, "-o", ":end", "-f", r"%v\n"), key=int) == numbers
        yield
        self.changes("topic", "alter-config", topic, "--set", "retention.ms=7200000")
        yield
        (grown,) = self.changes("topic", "add-partitions", topic, "-n", "1")
        assert (grown["before"], grown["after"]) == (3, 4)
        yield
        (trimmed,) = self.changes("topic", "trim-prefix", topic, "-o", "10", "-p", "0", "-y")
        assert trimmed["new_start_offset"] == 10
        yield
        assert len(set(self.text("topic", "consume", topic, "-g", group, "-n", "100", "-f", r"%v\n"))) == 100
        yield
        assert group in {each["group"] for each in self.json("group", "list")}
        yield
        (group_now,) = self.json("group", "describe", group)
        assert group_now["total_lag"] >= 190
        assert not [each for each in group_now["partitions"] if each["error"]]
        yield
        self.changes("group", "seek", group, "--to", "start")
        yield
        self.changes("group", "offset-delete", group, "-t", f"{topic}:1")
        yield
        self.changes("group", "delete", group)
        yield
        self.changes("topic", "delete", topic)
        yield

    def cluster_commands(self):
        """Run cluster-level commands, yielding after each."""
        assert self.json("cluster", "info")["brokers"]
        yield
        health = self.cluster.rpk(
            "cluster", "health", "--format", "json", "--timeout", TIMEOUT, expected=None
        )
        assert health.returncode in (0, 10), health
        assert json.loads(health.stdout)["is_healthy"] is (health.returncode == 0)
        yield
        self.json("cluster", "partitions", "list", "--all")
        yield
        self.json("cluster", "config", "set", "log_retention_ms", "600000000")
        yield
        assert self.text("cluster", "config", "get", "log_retention_ms") == ["600000000"]
        yield
        self.json("cluster", "maintenance", "status")
        yield
        assert self.json("redpanda", "admin", "brokers", "list")
        yield


@pytest.mark.soak
def test_every_command_succeeds_right_after_a_broker_fault(cluster):
    """Each command runs before a new leader is elected, so it must retry until failover completes."""
    user, rng = User(cluster), random.Random(SEED)
    steps = [user.round("orders", "billing"), user.cluster_commands()]
    while steps:
        for step in tuple(steps):
            fault, *options = rng.choice(FAULTS)
            cluster.rpk("container", fault, str(rng.randrange(3)), *options)
            try:
                next(step)
            except StopIteration:
                steps.remove(step)
            cluster.rpk("container", *(("start",) if fault == "kill" else ("heal",)))


@pytest.mark.parametrize("fault", [pytest.param("partition", marks=pytest.mark.soak), "pause"])
def test_producer_fails_over_from_an_unreachable_leader(cluster, fault):
    """The leader's connections stay open. When partitioned, it still responds but knows of no new leader."""
    user = User(cluster)
    user.changes("topic", "create", fault, "-p", "1", "-r", "3")
    produce = subprocess.Popen(
        [RPK, "topic", "produce", fault, "-o", r"%o %v\n"],
        env=cluster.environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    produce.stdin.write("before\n")
    produce.stdin.flush()
    assert produce.stdout.readline() == "0 before\n"
    leader = user.json("topic", "describe", fault, "-p")[0]["partitions"][0]["leader"]
    cluster.rpk("container", fault, str(leader))
    assert produce.communicate("meanwhile\n", timeout=WAIT_SECONDS_MAX * 0.9) == ("1 meanwhile\n", "")
    assert produce.returncode == 0


@pytest.mark.soak
def test_read_only_commands_report_the_other_brokers_while_the_first_is_frozen(cluster):
    cluster.rpk("topic", "create", "replicated", "-p", "3", "-r", "3")
    cluster.rpk("topic", "create", "single", "-p", "3", "-r", "1")
    cluster.rpk("group", "seek", "lagging", "--to", "start", "--topics", "single", "--allow-new-topics")
    cluster.rpk("container", "pause", "0")
    survivors = {"RPK_BROKERS": cluster.addresses(1, 2), "RPK_ADMIN_HOSTS": cluster.admin(1)}

    def has_failed_over():
        topics = cluster.json("topic", "describe", "replicated", "single", "__consumer_offsets", **survivors)
        lost = [each for topic in topics for each in topic["partitions"] if each["leader"] <= 0]
        return [each["leader"] for each in lost] == [-1]

    cluster.wait(has_failed_over, "the partitions of broker 0 have no new leaders")
    # Command → exit status, part of stdout, and whether stderr names the broker.
    expected = {
        "cluster loggers list": (1, "kafka", True),
        "cluster connections list": (1, "CLIENT-ID", True),
        "cluster logdirs describe": (1, "replicated", True),
        "cluster self-test status": (1, "Node 2", True),
        "security status": (1, cluster.admin(2), True),
        "group describe lagging": (1, "TOTAL-LAG", True),
        "topic describe single -p": (0, "LEADER_NOT_AVAILABLE", True),
        "topic describe-storage single": (1, "LOCAL-BYTES", False),
        "topic describe-storage replicated": (0, "LOCAL-BYTES", False),
        "group list": (0, "lagging", False),
        "cluster txn list": (0, "COORDINATOR", False),
        "cluster info --detailed": (0, "IS-ALIVE", False),
        "security acl list": (0, "PRINCIPAL", False),
    }

    def run(line):
        return cluster.rpk(*line.split(), "--timeout", "20s", expected=None)

    with ThreadPoolExecutor(len(expected)) as pool:
        runs = dict(zip(expected, pool.map(run, expected), strict=True))
    for line, (status, printed, is_named) in expected.items():
        result = runs[line]
        assert result.returncode == status, result
        assert printed in result.stdout, result
        assert not is_named or "broker 0" in result.stderr, result


def test_records_are_delivered_exactly_once_across_leader_kills(cluster):
    """A streaming producer and a consumer both lose the partition leader while running."""
    user = User(cluster)
    user.changes("topic", "create", "stream", "-p", "1", "-r", "3")
    consume = subprocess.Popen(
        [RPK, "topic", "consume", "stream", "-n", str(RECORDS), "-f", r"%o %v\n"],
        env=cluster.environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    produce = subprocess.Popen(
        [RPK, "topic", "produce", "stream", "-o", r"%o %v\n"],
        env=cluster.environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    outputs = {}
    reader = threading.Thread(target=lambda: outputs.update({consume: consume.communicate()}), daemon=True)
    reader.start()
    for number in range(RECORDS):
        produce.stdin.write(f"{number}\n")
        if number % 100 == 0:
            produce.stdin.flush()
            time.sleep(0.2)
        if number in (RECORDS // 4, RECORDS // 2):
            leader = user.json("topic", "describe", "stream", "-p")[0]["partitions"][0]["leader"]
            cluster.rpk("container", "kill", str(leader))
            if number < RECORDS // 2:
                cluster.rpk("container", "start")
    outputs[produce] = produce.communicate(timeout=WAIT_SECONDS_MAX)
    reader.join(WAIT_SECONDS_MAX)
    expected = [f"{number} {number}" for number in range(RECORDS)]
    for each in (produce, consume):
        stdout, stderr = outputs[each]
        assert (each.returncode, stderr) == (0, "")
        assert stdout.splitlines() == expected
