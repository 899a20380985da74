"""Tests of `rpk redpanda start` as invoked by Compose files and container test libraries."""

import json
import os
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml

from rpk.config.node_file import NodeFile
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, UsageError
from rpk.redpanda import engine_flags, start
from rpk.redpanda.default_addresses import PORTS, PROXY, REGISTRY
from tests.support.ports import free_ports
from tests.support.waiting import WAIT_SECONDS_MAX

ENTRYPOINT = Path(__file__).resolve().parents[3] / "tools" / "entrypoint.sh"
COMPOSE = (
    "--smp 1 --memory 1G --reserve-memory 0M --overprovisioned --node-id 0 --check=false --default-log-level=warn "
    "--kafka-addr internal://0.0.0.0:9092,external://0.0.0.0:19092 "
    "--advertise-kafka-addr internal://redpanda:9092,external://localhost:19092 "
    "--pandaproxy-addr internal://0.0.0.0:8082,external://0.0.0.0:18082 "
    "--advertise-pandaproxy-addr internal://redpanda:8082,external://localhost:18082 "
    "--schema-registry-addr internal://0.0.0.0:8081,external://0.0.0.0:18081 "
    "--advertise-schema-registry-addr internal://redpanda:8081 "
    "--rpc-addr redpanda:33145 --advertise-rpc-addr redpanda:33145 --mode dev-container"
)


@pytest.fixture
def dry_run(invoke, home, monkeypatch):
    """A function that runs `start --dry-run` as in a container and returns (changes, broker flags, stderr)."""
    config = home / "redpanda.yaml"
    config.touch()
    monkeypatch.setenv("container", "docker")
    for key, port in zip((REGISTRY, PROXY), free_ports(2), strict=True):
        monkeypatch.setitem(PORTS, key, port)

    def run(*words, **environment):
        for name, value in environment.items():
            monkeypatch.setenv(name, value)
        done = invoke("redpanda", "start", "--config", config, *words, "--dry-run", "--format", "json")
        assert done.status == 0, done.stderr
        assert config.read_text() == ""
        document = json.loads(done.stdout)
        flags = document["command"][document["command"].index("--redpanda-cfg") + 2 :]
        return {each["key"]: each["new"] for each in document["changes"]}, flags, done.stderr

    return run


def test_compose_file_flags_become_config_and_broker_flags(dry_run):
    saved, words, stderr = dry_run(*COMPOSE.split(), RP_BOOTSTRAP_USER="me:secret")
    assert words == [
        "--smp=1", "--memory=1G", "--mode=dev-container", "--overprovisioned", "--default-log-level=warn"
    ]  # fmt: skip
    assert saved["redpanda.admin"] == [{"address": "0.0.0.0", "port": 9644}]
    assert saved["redpanda.kafka_api"][1] == {"name": "external", "address": "0.0.0.0", "port": 19092}
    assert saved["redpanda.advertised_rpc_api"] == {"address": "redpanda", "port": 33145}
    assert saved["schema_registry.schema_registry_api"][0]["port"] == 8081
    registry, end = stderr.splitlines()
    assert "--advertise-schema-registry-addr has no effect" in registry
    assert end == "dry run: nothing was changed"


def test_container_listens_on_all_interfaces_by_default(dry_run):
    saved, _, stderr = dry_run()
    assert saved["redpanda.kafka_api"] == [{"address": "0.0.0.0", "port": 9092}]
    assert saved["redpanda.advertised_kafka_api"] == [{"address": "127.0.0.1", "port": 9092}]
    assert "set another with --advertise-kafka-addr" in stderr


def test_naming_one_listener_leaves_the_defaults_of_the_others(dry_run):
    saved, _, _ = dry_run("--kafka-addr", "0.0.0.0:19092", "--advertise-rpc-addr", "broker-1:33145")
    assert saved["redpanda.rpc_server"] == {"address": "0.0.0.0", "port": 33145}
    for key in (REGISTRY, PROXY):
        assert saved[key] == [{"address": "0.0.0.0", "port": PORTS[key]}]


def test_default_listeners_authenticate_when_every_kafka_listener_does(dry_run):
    saved, _, _ = dry_run("--set", "redpanda.kafka_api[0].authentication_method=sasl")
    assert saved["redpanda.kafka_api"] == [
        {"address": "0.0.0.0", "port": 9092, "authentication_method": "sasl"}
    ]
    assert [saved[key][0]["authentication_method"] for key in (REGISTRY, PROXY)] == ["http_basic"] * 2


def test_a_default_port_that_is_in_use_does_not_prevent_the_start(dry_run):
    with socket.create_server(("127.0.0.1", PORTS[REGISTRY])):
        saved, _, stderr = dry_run("--kafka-addr", f"0.0.0.0:{PORTS[PROXY]}")
    assert not {REGISTRY, PROXY} & saved.keys()
    assert "the Schema Registry is disabled" in stderr
    assert "choose another with --pandaproxy-addr" in stderr


def test_one_of_several_brokers_on_a_host_takes_no_default_ports(dry_run, monkeypatch):
    monkeypatch.setattr("rpk.redpanda.default_addresses.in_container", lambda _: False)
    assert REGISTRY not in dry_run("--mode", "dev-container", "--kafka-addr", "127.0.0.1:19092")[0]
    assert REGISTRY in dry_run("--mode", "dev-container", "--kafka-addr", "127.0.0.1:9092")[0]


def test_environment_variables_substitute_for_flags(dry_run):
    saved, _, _ = dry_run(REDPANDA_KAFKA_ADDRESS="a://0.0.0.0:1", REDPANDA_ADVERTISE_KAFKA_ADDRESS="a://h:2")
    assert saved["redpanda.advertised_kafka_api"] == [{"name": "a", "address": "h", "port": 2}]


def test_container_starts_one_shard_unless_port_stride_is_set(dry_run):
    _, words, stderr = dry_run("--smp", "4")
    assert words == ["--smp=1"]
    assert "--smp 4: starting one shard" in stderr
    assert dry_run("--smp", "4", "--shard-port-stride", "10")[1] == ["--smp=4", "--shard-port-stride", "10"]


def test_no_default_listeners_are_added_outside_a_container(dry_run, monkeypatch):
    monkeypatch.delenv("container")
    monkeypatch.setattr("rpk.redpanda.default_addresses.CONTAINER_MARKER_FILES", ())
    monkeypatch.setattr("rpk.redpanda.default_addresses.VARIABLES", ())
    assert dry_run("--smp", "4")[:2] == ({"redpanda.data_directory": start.DATA_DIRECTORY}, ["--smp=4"])


@pytest.mark.parametrize(
    ("words", "stderr"),
    [
        (["--kafka-adr", "x"], "did you mean --kafka-addr"),
        (["--reactor-backnd=epoll"], "did you mean --reactor-backend"),
        (["--default-log-level", "warn", "stray"], "unexpected argument 'stray'"),
    ],
)
def test_unknown_flag_or_argument_is_a_usage_error(words, stderr):
    with pytest.raises(UsageError) as caught:
        engine_flags.reject_unknown(words, ["--kafka-addr"])
    assert stderr in f"{caught.value.message} {caught.value.hint}"


def test_a_file_that_cannot_be_written_gets_its_changes_as_flags(tmp_path, monkeypatch):
    (tmp_path / "redpanda.yaml").write_text("redpanda:\n  data_directory: /d\n  rack: a\n")
    file = NodeFile.load(str(tmp_path / "redpanda.yaml"))
    file.set("redpanda.rack", "b")

    def refuse(self):
        raise OperationFailed("cannot write")

    monkeypatch.setattr(NodeFile, "save", refuse)
    assert start.set_flags(start.save(Run(), file, "bundled")) == ['--set=redpanda.rack="b"']
    with pytest.raises(OperationFailed):
        start.save(Run(), file, "redpanda")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("given", "run"),
    [
        (
            ["redpanda start", "--smp 1", "--mode dev-container"],
            "redpanda start --smp 1 --mode dev-container",
        ),
        (["redpanda", "start", "--memory=1G"], "redpanda start --memory=1G"),
        (["redpanda start --smp 1 --memory 1G"], "redpanda start --smp 1 --memory 1G"),
        (
            ["redpanda", "start", "--set redpanda.superusers=[a, b]"],
            "redpanda start --set redpanda.superusers=[a,~b]",
        ),
        (["topic", "create", "a b"], "topic create a~b"),
        (["cluster", "health", "-X admin.hosts=a"], "cluster health -X admin.hosts=a"),
        (["rpk", "redpanda start", "--smp=1 --check=false"], "redpanda start --smp=1 --check=false"),
    ],
)
def test_the_entrypoint_splits_words_as_compose_files_write_them(tmp_path, given, run):
    """In `run`, a tilde stands for a space inside one argument."""
    program = tmp_path / "rpk"
    program.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    program.chmod(0o755)
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(
        ["sh", str(ENTRYPOINT), *given],
        env=environment,
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    assert done.stdout.splitlines() == [word.replace("~", " ") for word in run.split()]


@pytest.mark.integration
def test_a_test_library_starts_a_broker_and_waits_for_its_log(tmp_path):
    """Mimic the Python library: one internal listener, and one that advertises the mapped port."""
    inside, outside, admin = free_ports(3)
    config, log = tmp_path / "redpanda.yaml", tmp_path / "log"
    config.write_text(
        yaml.safe_dump(
            {
                "redpanda": {
                    "data_directory": str(tmp_path / "data"),
                    "admin": {"address": "0.0.0.0", "port": admin},
                    # With a listener in the file, the registry and the proxy leave their fixed ports to other tests.
                    "kafka_api": {"address": "127.0.0.1", "port": inside},
                }
            }
        )
    )
    rpk = [sys.executable, "-m", "rpk.cli.main"]
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("RPK_", "REDPANDA_", "XDG_"))
    }
    environment |= {"HOME": str(tmp_path), "container": "docker"}
    words = [
        "redpanda",
        "start",
        "--config",
        str(config),
        "--mode",
        "dev-container",
        "--smp",
        "1",
        "--memory",
        "1G",
    ]
    words += ["--kafka-addr", f"PLAINTEXT://0.0.0.0:{inside},OUTSIDE://0.0.0.0:{outside}"]
    words += ["--advertise-kafka-addr", f"PLAINTEXT://127.0.0.1:{inside},OUTSIDE://localhost:{outside}"]
    with log.open("wb") as opened:
        broker = subprocess.Popen([*rpk, *words], env=environment, stderr=opened, stdout=opened)
    try:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while "Successfully started Redpanda!" not in (text := log.read_text()):
            assert broker.poll() is None, text
            assert time.monotonic() < deadline, text
            time.sleep(0.05)
        assert "Started Kafka API server" in text
        for where in (["--config", str(config)], ["-X", f"brokers=localhost:{outside}"]):
            done = subprocess.run(
                [*rpk, "cluster", "info", "-b", *where],
                env=environment, capture_output=True, text=True, check=False, timeout=60,
            )  # fmt: skip
            assert done.returncode == 0, done.stderr
        assert "localhost" in done.stdout
    finally:
        broker.terminate()
        broker.wait(WAIT_SECONDS_MAX)
