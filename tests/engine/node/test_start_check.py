"""The start check beside a running broker agrees with the real start that follows, for generated edits."""

import json
import os
import random
import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest
import yaml

from engine.security.authority import new_authority, new_node
from rpk.redpanda.running_service import observe
from tests.support.brokers.broker import BrokerFailed, BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.ports import free_port
from tests.support.seeds import seeds

pytestmark = pytest.mark.integration
# File modes must apply to root too.
UNPRIVILEGED = () if os.geteuid() else ("setpriv", "--bounding-set=-dac_override,-dac_read_search")
LISTENERS = ("kafka", "admin", "rpc", "registry", "proxy")
STUCK_S = 8
"""How long a start that waits for a connection which cannot come is watched."""


class Host:
    """A running broker, and its redpanda.yaml as a document to edit."""

    def __init__(self, broker, stack):
        self.broker, self.stack, self.data = broker, stack, broker.data_directory
        self.document = yaml.safe_load(broker.config_path.read_text())
        self.node = self.document["redpanda"]

    def listener(self, name):
        if name == "registry":
            return self.document["schema_registry"]["schema_registry_api"][0]
        if name == "proxy":
            return self.document["pandaproxy"]["pandaproxy_api"][0]
        return self.node["rpc_server"] if name == "rpc" else self.node[name.replace("kafka", "kafka_api")][0]

    def chmod(self, path, mode):
        self.stack.callback(lambda: path.exists() and path.chmod(0o700))
        path.chmod(mode)

    def refusal(self):
        """Save the edits, and return the check's reason, or an empty text."""
        broker = self.broker
        broker.config_path.write_text(yaml.safe_dump(self.document))
        line = [*broker.prefix, sys.executable, "-m", "engine.node.start_check", *broker.arguments]
        done = subprocess.run(
            [*line, f"--redpanda-cfg={broker.config_path}"],
            input=json.dumps(observe(broker.pid)),
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode in (0, 2), done.stderr
        assert broker.process.poll() is None
        return done.stdout if done.returncode else ""

    def restart_failure(self, timeout_s=60):
        self.broker.stop()
        try:
            self.broker.start(timeout_s)
        except BrokerFailed as error:
            return str(error)
        return ""

    def assert_agreement(self, edits):
        refusal, failure = self.refusal(), self.restart_failure()
        assert bool(refusal) == bool(failure), f"{edits}\ncheck: {refusal}\nstart: {failure}"


def share_port(host, draw):
    first, second = draw.sample(LISTENERS, 2)
    address = draw.choice(["127.0.0.1", "127.0.0.2", "0.0.0.0", "localhost", "::"])
    host.listener(first).update(address=address, port=host.listener(second)["port"])
    return first, second, address


def add_listener(host, draw):
    port = draw.choice([host.listener("admin")["port"], free_port()])
    entry = {"name": f"n{draw.random()}", "address": draw.choice(["0.0.0.0", "127.0.0.2"]), "port": port}
    host.node["admin"].append(entry)
    return entry


def move_listener(host, draw):
    name = draw.choice(LISTENERS)
    change = draw.choice(
        [{"port": free_port()}, {"address": "192.0.2.1"}, {"address": "0.0.0.0"}, {"port": 70000}]
    )
    host.listener(name).update(change)
    return name, change


def swap_ports(host, draw):
    first, second = map(host.listener, draw.sample(LISTENERS, 2))
    first["port"], second["port"] = second["port"], first["port"]
    return first, second


def take_port(host, draw):
    name, port = draw.choice(LISTENERS), free_port()
    host.stack.enter_context(socket.create_server((draw.choice(["127.0.0.1", "127.0.0.2"]), port)))
    host.listener(name)["port"] = port
    return name


def set_key(host, draw):
    key, values = draw.choice(
        [
            ("node_id", [None, 0, 7, -1]),
            ("rack", ["a", None]),
            ("developer_mode", [True, "perhaps"]),
            ("fips_mode", ["enabled", "disabled"]),
            ("empty_seed_starts_cluster", [False, True]),
            ("advertised_rpc_api", [{"address": "127.0.0.1", "port": free_port()}]),
            ("seed_servers", [[{"host": {"address": "127.0.0.1", "port": free_port()}}]]),
            ("join_secret_file", [str(host.broker.directory / "absent")]),
            ("no_such_key", [1]),
        ]
    )
    host.node[key] = draw.choice(values)
    return key, host.node[key]


def add_tls(host, draw):
    node, other = (new_node(new_authority("CA"), "node", ["127.0.0.1"]) for _ in range(2))
    certificate, key = host.broker.directory / "a.pem", host.broker.directory / "a.key"
    certificate.write_text(node.certificate)
    key.write_text(draw.choice([node.key, node.key, other.key, ""]))
    name = draw.choice(["kafka_api_tls", "admin_api_tls"])
    host.node[name] = [{"enabled": draw.random() < 0.8, "cert_file": str(certificate), "key_file": str(key)}]
    return name, host.node[name]


def restrict_path(host, draw):
    path = draw.choice([host.data, *sorted(host.data.rglob("*"))])
    mode = draw.choice([0, 0o500])
    host.chmod(path, mode)
    return path, oct(mode)


def add_foreign_path(host, draw):
    path = host.data / draw.choice(["lost+found", "notes.txt", "backup"])
    path.touch() if path.suffix else path.mkdir(exist_ok=True)
    host.chmod(path, draw.choice([0, 0o500]))
    return path, oct(path.stat().st_mode)


def damage_identity(host, draw):
    name = draw.choice(["node_uuid", "cluster_members"])
    copies, is_removed = [name, f"{name}.copy"][: draw.choice([1, 2])], draw.random() < 0.5
    for each in copies:
        (host.data / each).unlink() if is_removed else (host.data / each).write_bytes(b"damaged")
    return copies, is_removed


SETTINGS = (share_port, add_listener, move_listener, swap_ports, take_port, set_key, set_key, add_tls)
FILES = (restrict_path, restrict_path, restrict_path, add_foreign_path, damage_identity)


@pytest.fixture
def start(tmp_path):
    """Returns a function that starts a host with all five listeners."""
    with ExitStack() as stack:

        def started():
            broker = BrokerProcess(tmp_path, registry={}, proxy={}, prefix=UNPRIVILEGED, forkable=False)
            stack.enter_context(broker)
            host = Host(broker, stack)
            host.node["advertised_kafka_api"] = [dict(host.listener("kafka"))]
            return host

        yield started


def edit(host, seed):
    draw = random.Random(seed)
    edits = draw.choices(SETTINGS, k=draw.choice([0, 1, 1, 2]))
    if not edits or draw.random() < 0.2:
        edits.append(draw.choice(FILES))
    applied = [(each.__name__, each(host, draw)) for each in edits]
    # A broker without its list of members depends on its seeds, whose responses the check cannot know.
    if (damage_identity.__name__, (["cluster_members", "cluster_members.copy"], True)) in applied:
        host.node.pop("seed_servers", None)
    return applied


@pytest.mark.parametrize("seed", seeds(8, soak=150))
def test_the_check_agrees_with_the_start(start, seed):
    host = start()
    host.assert_agreement(edit(host, seed))


@pytest.mark.parametrize(
    ("change", "cause"),
    [
        (lambda host: host.listener("proxy").update(host.listener("registry")), "already in use"),
        (
            lambda host: host.listener("admin").update(host.listener("kafka"), address="0.0.0.0"),
            "already in use",
        ),
        (lambda host: host.node.update(node_id=7), "belongs to node 0"),
        (lambda host: host.chmod(host.data / "wal", 0o500), "wal: Permission denied"),
    ],
    ids=["port", "wildcard", "node_id", "wal"],
)
def test_the_check_and_the_start_give_the_same_reason(start, change, cause):
    host = start()
    change(host)
    refusal = host.refusal()
    assert cause in refusal
    assert refusal.strip() in host.restart_failure()


def test_an_empty_directory_is_refused_and_a_copy_is_not(start, tmp_path):
    host = start()
    host.node["data_directory"] = str(tmp_path / "other")
    assert "would start a new, empty cluster" in host.refusal()
    host.node["seed_servers"] = [{"host": host.listener("rpc") | {"address": "localhost"}}]
    assert "would start a new, empty cluster" in host.refusal()
    assert not (tmp_path / "other").exists()
    shutil.copytree(host.data, tmp_path / "other")
    assert host.refusal() == ""


@pytest.mark.parametrize("shards", [1, pytest.param(2, marks=pytest.mark.soak)])
def test_a_member_must_listen_where_the_others_connect(tmp_path, shards):
    with ClusterProcesses(tmp_path, 3, shards=shards) as cluster, ExitStack() as stack:
        host = Host(cluster.brokers[1], stack)
        assert host.refusal() == ""
        host.node["data_directory"] = str(tmp_path / "empty")
        assert "belongs to another broker" in host.refusal()
        node_id = host.node.pop("node_id")
        assert host.refusal() == ""  # it would join as a new broker
        host.node.update(data_directory=str(host.data), node_id=node_id)
        advertised = host.node["advertised_rpc_api"] = dict(host.listener("rpc"))
        advertised["port"] = free_port()
        assert "make the two agree" in host.refusal()
        with socket.create_server(("127.0.0.1", advertised["port"])):  # as a forwarding proxy would
            assert shards > 1 or host.refusal() == ""
        advertised["port"], host.listener("rpc")["port"] = host.listener("rpc")["port"], advertised["port"]
        assert "make the two agree" in host.refusal()
        assert "not ready" in host.restart_failure(STUCK_S)
