"""A host of two shards, as processes."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.request
from contextlib import suppress
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.brokers.loop_guard import guarded_environment
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

STRIDE = 10
READY = re.compile(r"redpanda ready: node (\d+),(\d+) kafka \S+ admin \S+ in \d+ ms pid (\d+)")


def is_free(port):
    with socket.socket() as probe, suppress(OSError):
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind(("127.0.0.1", port))
        return True
    return False


class Host:
    """`python -m engine.node --smp 2` over one directory."""

    def __init__(self, directory):
        self.directory = directory
        self.log = directory / "log"
        self.process = None
        result = []
        while len(result) < 3:
            (port,) = free_ports(1)
            if is_free(port + STRIDE) and not {port, port + STRIDE} & {
                each + more for each in result for more in (0, STRIDE)
            }:
                result.append(port)
        self.kafka, self.admin, self.rpc = result
        section = {
            "data_directory": str(directory / "data"),
            "kafka_api": {"address": "127.0.0.1", "port": self.kafka},
            "admin": {"address": "127.0.0.1", "port": self.admin},
            "rpc_server": {"address": "127.0.0.1", "port": self.rpc},
            "developer_mode": True,
            "storage_min_free_bytes": 10 * 2**20,
            "group_initial_rebalance_delay": 0,
            "group_topic_partitions": 2,
        }
        (directory / "redpanda.yaml").write_text(json.dumps({"redpanda": section}))

    def run(self, smp=2):
        argv = ["--redpanda-cfg", str(self.directory / "redpanda.yaml"), f"--smp={smp}", "--overprovisioned"]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", "engine.node", *argv],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=guarded_environment(os.environ),
            )
        return self.process

    def start(self):
        self.log.write_bytes(b"")
        self.run()
        wait_until(self.is_ready_or_exited, "ready")
        match = READY.search(self.log.read_text())
        assert match is not None, self.log.read_text()
        assert int(match[3]) == self.process.pid
        self.nodes = {int(match[1]), int(match[2])}

    def is_ready_or_exited(self):
        return self.process.poll() is not None or "redpanda ready" in self.log.read_text()

    def shards(self):
        """Process ids by shard."""
        result = {}
        for entry in Path("/proc").glob("[0-9]*/cmdline"):
            with suppress(OSError):
                argv = entry.read_bytes().decode(errors="replace").split("\0")  # of any process here
                flags = dict(argument.partition("=")[::2] for argument in argv)
                if flags.get("--supervisor-pid") == str(self.process.pid):
                    result[int(flags["--shard"])] = int(entry.parent.name)
        return result

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.kafka}"

    def get(self, path, shard=0):
        with urllib.request.urlopen(
            f"http://127.0.0.1:{self.admin + shard * STRIDE}{path}", timeout=20
        ) as response:
            return json.loads(response.read())


@pytest.fixture
def host(tmp_path):
    result = Host(tmp_path)
    yield result
    if result.process is not None:
        result.process.kill()
        result.process.wait(60)


def produce(host, count):
    """Produce `count` records across the partitions of `t`."""
    producer = Producer({"log_level": 0, "bootstrap.servers": host.bootstrap, "linger.ms": 5})
    failures = []
    for number in range(count):
        producer.produce(
            "t",
            b"%d" % number,
            partition=number % 4,
            on_delivery=lambda e, _: failures.append(e) if e else None,
        )
    assert producer.flush(60) == 0
    assert not failures


def consume(host, group, count):
    consumer = Consumer(
        {
            "log_level": 0,
            "bootstrap.servers": host.bootstrap,
            "group.id": group,
            "auto.offset.reset": "earliest",
        }
    )
    consumer.subscribe(["t"])
    result = []
    wait_until(
        lambda: (
            result.extend(each.value() for each in consumer.consume(count, 0.2) if each.error() is None)
            or len(result) >= count
        ),
        "all records",
    )
    consumer.close()
    return {int(each) for each in result}


def test_commands_and_probes_cover_the_host(host):
    host.start()

    def lines(command):
        argv = [sys.executable, "-m", "rpk.cli.main", *command.split()]
        env = {**os.environ, "RPK_BROKERS": host.bootstrap, "RPK_ADMIN_HOSTS": f"127.0.0.1:{host.admin}"}
        result = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=60, check=True)
        return result.stdout.splitlines()

    wait_until(lambda: all_alive(host), "both shards")
    _, row = lines("cluster info -b")
    assert "2/2" in row
    assert len(lines("cluster info -b --shards")) == 3
    lines("topic create t -p 4")
    at_risk = host.get("/v1/broker/pre_restart_probe")["risks"]["rf1_offline"]
    assert {f"kafka/t/{index}" for index in range(4)} <= set(at_risk)


def test_two_shards_are_two_brokers_of_one_host(host):
    host.start()
    brokers = host.get("/v1/brokers")
    assert {broker["node_id"] for broker in brokers} == host.nodes
    assert [broker["shard"]["index"] for broker in brokers] == [0, 1]
    assert len({broker["shard"]["host_id"] for broker in brokers}) == 1
    (together,) = host.get("/v1/cluster/health_overview")["hosts"]
    assert set(together["nodes"]) == host.nodes

    client = AdminClient({"log_level": 0, "bootstrap.servers": host.bootstrap})
    client.create_topics([NewTopic("t", 4, 1)])["t"].result(60)
    placed = client.list_topics("t", timeout=60).topics["t"].partitions
    assert {each.leader for each in placed.values()} == host.nodes
    with pytest.raises(KafkaException, match="the cluster has 1"):
        client.create_topics([NewTopic("more", 1, 2)])["more"].result(60)
    produce(host, 400)
    assert consume(host, "g", 400) == set(range(400))
    offsets = client.list_topics("__consumer_offsets", timeout=60).topics["__consumer_offsets"]
    assert {len(partition.replicas) for partition in offsets.partitions.values()} == {1}

    check_one_shard_runs_the_self_test(host)
    check_one_target_covers_both_shards(host)

    before = host.shards()
    os.kill(before[1], signal.SIGKILL)
    wait_until(
        lambda: host.shards().get(1) not in {None, before[1]} and all_alive(host),
        "shard 1 again",
    )
    assert host.shards()[0] == before[0]
    assert consume(host, "again", 400) == set(range(400))
    text = host.log.read_text()
    assert "shard 1 was killed by SIGKILL; restarting it" in text
    assert "[shard 1] " in text

    before = host.shards()
    host.process.kill()
    host.process.wait(60)
    wait_until(lambda: not host.shards(), "no shard left")
    host.start()
    assert consume(host, "after", 400) == set(range(400))

    host.process.send_signal(signal.SIGTERM)
    assert host.process.wait(60) == 0
    assert not host.shards()
    assert host.run(smp=1).wait(60) == 2
    assert "shards/1 holds the data of shard 1" in host.log.read_text()


def check_one_shard_runs_the_self_test(host):
    plan = json.dumps({"tests": [{"type": "disk", "duration_ms": 20, "skip_read": True}]}).encode()
    url = f"http://127.0.0.1:{host.admin}/v1/debug/self_test/start"
    urllib.request.urlopen(
        urllib.request.Request(url, plan, {"Content-Type": "application/json"}), timeout=20
    ).close()
    wait_until(lambda: all(each["results"] for each in host.get("/v1/debug/self_test/status")), "results")
    (first,), (second,) = (each["results"] for each in host.get("/v1/debug/self_test/status"))
    assert first["info"] == "write run"
    assert second["warning"] == "broker 0 runs the tests for this host"


def check_one_target_covers_both_shards(host):
    first, second = (f"127.0.0.1:{host.admin + offset}" for offset in (0, STRIDE))
    flags = ("-X", f"brokers={host.bootstrap}", "-X", f"admin.hosts={second},{first}", "--format", "json")
    command = [sys.executable, "-m", "rpk", "generate", "prometheus-config", *flags]
    environment = os.environ | {"HOME": str(host.directory), "XDG_CONFIG_HOME": str(host.directory)}
    (job,) = json.loads(subprocess.check_output(command, env=environment, timeout=60))
    assert job["static_configs"] == [{"targets": [first]}]

    def shard_labels(url, agent="Prometheus"):
        request = urllib.request.Request(f"http://{url}", headers={"User-Agent": agent})
        with urllib.request.urlopen(request, timeout=20) as response:
            text = response.read().decode()
        series = [line.rpartition(" ")[0] for line in text.splitlines()]
        assert len(series) == len(set(series))
        return set(re.findall(r'_seconds.*shard="(\d+)"', text))

    for url in (f"{first}/public_metrics", f"{first}/metrics", f"{second}/public_metrics?scope=host"):
        assert shard_labels(url) == {"0", "1"}
    assert shard_labels(f"{first}/public_metrics", "rpk/1") == {"0"}
    assert shard_labels(f"{first}/public_metrics?scope=shard") == {"0"}
    assert len(shard_labels(f"{second}/public_metrics")) == 1


def all_alive(host):
    with suppress(urllib.error.URLError, OSError):
        return all(each["is_alive"] for each in host.get("/v1/brokers", shard=1))
    return False


def test_shard_startup_failure_stops_the_supervisor_with_its_exit_code(host):
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", host.admin + STRIDE))
        taken.listen()
        assert host.run().wait(60) == 1
    assert not host.shards()
    text = host.log.read_text()
    assert re.search(r"\[shard 1\] redpanda: .*in use", text), text
    assert "shard 1 did not start" in text


def test_no_shard_starts_if_shard_0s_rpc_port_is_in_use(host):
    with socket.create_server(("127.0.0.1", host.rpc)):
        assert host.run().wait(60) == 1
    text = host.log.read_text()
    assert f"redpanda: rpc_server cannot open 127.0.0.1:{host.rpc}: it is in use" in text
    assert "[shard" not in text


def test_shard_does_not_join_a_foreign_broker_on_shard_0s_port(host, tmp_path):
    """Simulates a broker that takes the port just after the supervisor found it free."""
    host.run(smp=1)
    wait_until(host.is_ready_or_exited, "ready")
    argv = ["--smp=2", "--shard=1", f"--supervisor-pid={os.getpid()}", "--overprovisioned"]
    argv += [
        f"--redpanda-cfg={tmp_path / 'redpanda.yaml'}",
        f"--set=redpanda.data_directory={tmp_path / 'other'}",
    ]
    shard = subprocess.run(
        [sys.executable, "-m", "engine.node", *argv], capture_output=True, text=True, timeout=60, check=False
    )
    assert shard.returncode == 1, shard.stderr
    assert shard.stderr.splitlines()[-1].startswith(
        f"redpanda: another broker answers at 127.0.0.1:{host.rpc}, where the first shard of this host should"
    )
    assert len(host.get("/v1/brokers")) == 1
