"""Tests of the broker command line that `rpk redpanda start` builds, and of how tuning affects it."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from rpk.config.node_file import NodeFile
from rpk.config.run import Options, Run
from rpk.out.errors import NotFound, UsageError
from rpk.redpanda import preparation
from rpk.redpanda.engines import EngineFlags, redpanda_command, redpanda_program, select_engine
from rpk.redpanda.preparation import TunedSettings, cpuset_and_shards, tuned_settings
from rpk.redpanda.start import prepare
from tests.support.machines.one_kernel import taking_turns

ROOT = Path(__file__).resolve().parents[3]
RECORDER = """#!/bin/sh
for word in "$0" "$@"; do printf '%s\\n' "$word"; done > {out}
"""


@pytest.fixture
def kernel_lock():
    """Serialize the tests that change kernel settings."""
    with taking_turns():
        yield


@pytest.fixture
def installed(tmp_path):
    """A fake Redpanda installation whose executable records its arguments."""
    program = tmp_path / "opt" / "bin" / "redpanda"
    program.parent.mkdir(parents=True)
    program.write_text(RECORDER.format(out=tmp_path / "given"))
    program.chmod(0o755)
    return tmp_path


def start(home, *words, config):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("REDPANDA_")}
    return subprocess.run(
        [sys.executable, "-m", "rpk.cli.main", "redpanda", "start", "--config", str(config), *words],
        capture_output=True, text=True, cwd=ROOT, check=False, timeout=60, env={**environment, "HOME": str(home)},
    )  # fmt: skip


@pytest.mark.integration
def test_an_installed_redpanda_gets_its_command_line(home, installed):
    config = installed / "redpanda.yaml"
    config.write_text(
        f"redpanda:\n  data_directory: {installed}/data\n  developer_mode: true\n"
        "rpk:\n  engine: redpanda\n  smp: 2\n  overprovisioned: true\n  additional_start_flags: [--abort-on-x]\n"
    )
    (installed / "io-config.yaml").write_text("disks: []\n")
    done = start(
        home, "--install-dir", str(installed / "opt"), "--memory", "2G", "--cpuset", "0-1", "--num-io-queues", "3",
        "--no-lock-memory", config=config,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert (installed / "given").read_text().splitlines() == [
        str(installed / "opt/bin/redpanda"), "--redpanda-cfg", str(config),
        f"--io-properties-file={installed}/io-config.yaml", "--smp=2", "--memory=2G", "--cpuset=0-1",
        "--lock-memory=false", "--overprovisioned", "--abort-on-x", "--num-io-queues", "3",
    ]  # fmt: skip


def test_bundled_is_the_default(tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text("rpk: {}\n")
    assert select_engine(NodeFile.load(str(path)), None) == "bundled"
    assert select_engine(NodeFile.load(str(path)), "redpanda") == "redpanda"
    with pytest.raises(UsageError, match="unknown engine"):
        select_engine(NodeFile.load(str(path)), "kafka")


def line(tmp_path, text="redpanda: {}\n", *, swap=True, **choices):
    path = tmp_path / "redpanda.yaml"
    path.write_text(text)
    return redpanda_command("redpanda", NodeFile.load(str(path)), EngineFlags(**choices), swap=swap)[3:]


def test_memory_is_locked_only_with_swap(tmp_path):
    text = "rpk: {enable_memory_locking: true}\n"
    assert "--lock-memory=true" in line(tmp_path, text)
    assert "--lock-memory=false" in line(tmp_path, text, swap=False)
    assert "--lock-memory=true" in line(tmp_path, text, swap=False, lock_memory=True)


def test_dev_container_mode_sets_development_flags(tmp_path):
    assert line(tmp_path, mode="dev-container") == [
        "--smp=1", "--lock-memory=false", "--overprovisioned", "--reserve-memory=0M", "--unsafe-bypass-fsync=true",
    ]  # fmt: skip


def test_io_properties_exclude_each_other(tmp_path):
    assert line(tmp_path, io_properties="{}")[0] == "--io-properties={}"
    with pytest.raises(UsageError):
        line(tmp_path, io_properties="{}", io_properties_file="x")


def test_not_installed(tmp_path):
    with pytest.raises(NotFound, match=r"executable .* not found"):
        redpanda_program(str(tmp_path), {})
    if not any(os.path.exists(f"{each}/bin/redpanda") for each in ("/opt/redpanda", "/usr", "/usr/local")):
        with pytest.raises(NotFound, match="not installed"):
            redpanda_program(None, {"PATH": str(tmp_path)})


@pytest.mark.parametrize(
    ("state", "tuned"),
    [
        ({}, TunedSettings()),
        ({"cpusets": {}}, TunedSettings()),
        ({"cpusets": {"redpanda_cpuset": "1-3,5"}}, TunedSettings(cpuset="1-3,5", cpus=4)),
        ({"cpusets": {"redpanda_cpuset": "x"}, "cpu_dma_latency_us": 1}, TunedSettings(latency_us=1)),
        ({"cpusets": 3, "cpu_dma_latency_us": -1}, TunedSettings()),
    ],
)
def test_tuned_settings_are_parsed_from_tuner_state(state, tuned):
    assert tuned_settings(state) == tuned


def test_tuned_cpuset_is_used_and_caps_the_shard_count():
    tuned = TunedSettings(cpuset="1-3", cpus=3)
    assert cpuset_and_shards(tuned, None, "8") == ("1-3", "3")
    assert cpuset_and_shards(tuned, None, "2") == ("1-3", "2")
    assert cpuset_and_shards(tuned, None, None) == ("1-3", None)
    assert cpuset_and_shards(TunedSettings(), "0", "8") == ("0", "8")
    with pytest.raises(UsageError, match="conflicts with tuning"):
        cpuset_and_shards(tuned, "0-7", None)


def test_tuned_cpuset_is_ignored_if_smaller_than_saved_shard_count():
    tuned = TunedSettings(cpuset="1-3", cpus=3, latency_us=1)
    assert preparation.without_undersized_cpuset(Run(), tuned, "3") == tuned
    assert preparation.without_undersized_cpuset(Run(), tuned, "4") == TunedSettings(latency_us=1)


@pytest.mark.parametrize(
    ("mode", "section", "flags", "stored", "expected"),
    [
        ("mq", "smp: 2", (), 0, ["--smp=2", "--cpuset=1-2"]),
        ("mq", "smp: 3", (), 0, ["--smp=3"]),
        ("mq", "", ("--smp", "3"), 0, ["--smp=3"]),
        ("mq", "", ("--cpuset", "4"), 0, ["--cpuset=4"]),
        ("mq", "additional_start_flags: [--smp=3]", (), 0, ["--smp=3"]),
        ("mq", "additional_start_flags: [--cpuset=4]", (), 0, ["--cpuset=4"]),
        ("sq", "", ("--smp", "3"), 0, ["--smp=2", "--cpuset=1-2"]),
        ("sq", "", ("--smp", "3"), 3, ["--smp=3"]),
    ],
)
def test_tuned_cpuset_does_not_prevent_a_start(
    invoke, tmp_path, monkeypatch, mode, section, flags, stored, expected
):
    config = tmp_path / "redpanda.yaml"
    config.write_text(f"redpanda: {{data_directory: {tmp_path}}}\nrpk: {{{section}}}\n")
    for index in range(stored):
        (tmp_path / (f"shards/{index}" if index else "") / "cluster_members").mkdir(parents=True)
    tuned = tuned_settings({"cpusets": {"irq_mode": mode, "redpanda_cpuset": "1-2"}})
    argv = []
    monkeypatch.setattr("rpk.redpanda.start.prepare", lambda *_, **__: tuned)
    monkeypatch.setattr("rpk.redpanda.start.exec_broker", lambda _, line, **__: argv.extend(line))
    done = invoke("redpanda", "start", "--config", str(config), "--shard-port-stride=10", *flags)
    assert done.status == 0, done.stderr
    assert [word for word in argv if word.startswith(("--smp", "--cpuset"))] == expected


def test_tuned_cpus_that_the_kernel_refuses_are_not_counted():
    assert preparation.within_cgroup(TunedSettings(cpuset="4094-4095", cpus=2)).cpus == 0


@pytest.mark.parametrize(
    ("setting", "flags", "is_locked"),
    [
        ("true", (), True),
        ("false", (), False),
        ("false", ("--lock-memory",), True),
        ("true", ("--no-lock-memory",), False),
    ],
)
def test_the_bundled_broker_locks_memory_on_request(invoke, tmp_path, setting, flags, is_locked):
    config = tmp_path / "redpanda.yaml"
    config.write_text(f"rpk: {{enable_memory_locking: {setting}}}\n")
    done = invoke("redpanda", "start", "--config", str(config), "--dry-run", *flags)
    assert done.status == 0
    assert ("--lock-memory=true" in done.stdout) is is_locked


@pytest.mark.integration
def test_fatal_check_failure_aborts_start(home, installed):
    config = installed / "redpanda.yaml"
    config.write_text("redpanda:\n  data_directory: /proc/version/x\nrpk:\n  engine: redpanda\n")
    done = start(home, "--check", "--install-dir", str(installed / "opt"), "--format", "json", config=config)
    assert done.returncode == 10
    assert "not a directory" in json.loads(done.stderr.splitlines()[-1])["message"]
    assert not (installed / "given").exists()


@pytest.mark.real_host
@pytest.mark.root
@pytest.mark.skipif(
    not os.access("/dev/cpu_dma_latency", os.W_OK), reason="the latency device cannot be opened"
)
@pytest.mark.usefixtures("kernel_lock")
def test_cpu_latency_limit_survives_exec_until_the_broker_exits():
    def latency():
        with open("/dev/cpu_dma_latency", "rb", buffering=0) as file:
            return int.from_bytes(file.read(4), "little")

    before = latency()
    code = (
        "import os\nfrom rpk.config.run import Run\nfrom rpk.redpanda.preparation import hold_latency\n"
        "hold_latency(Run(), 1)\nos.execv('/bin/sh', ['sh', '-c', 'echo ready; read end'])"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT
    ) as broker:
        assert broker.stdout.readline() == "ready\n"
        assert latency() == 1
        broker.communicate("end\n")
    assert latency() == before


@pytest.mark.real_host
@pytest.mark.root
@pytest.mark.skipif(os.geteuid() != 0, reason="tuning a real host needs root")
@pytest.mark.usefixtures("kernel_lock")
def test_check_tune_start(home, installed):
    """Only swappiness is tuned, and it is restored afterwards."""
    from rpk.system.host import HostReader
    from rpk.tune.journal import FILE

    swappiness = Path("/proc/sys/vm/swappiness")
    before = swappiness.read_text()
    if HostReader().read_only("/proc/sys") or os.path.exists(FILE):
        pytest.skip("/proc/sys cannot be written here, or this host is tuned")
    config = installed / "redpanda.yaml"
    config.write_text(
        f"redpanda:\n  data_directory: {installed}/data\nrpk:\n  engine: redpanda\n  tune_swappiness: true\n"
    )
    try:
        done = start(home, "--tune", "--install-dir", str(installed / "opt"), config=config)
        assert done.returncode == 0, done.stderr
        assert "host checks failed" in done.stderr
        assert swappiness.read_text() == "1\n"
        assert (installed / "given").exists()
    finally:
        words = [sys.executable, "-m", "rpk.cli.main", "redpanda", "tune", "revert", "--force"]
        subprocess.run(words, cwd=ROOT, check=False, capture_output=True)
        if swappiness.read_text() != before:
            swappiness.write_text(before)
    assert swappiness.read_text() == before


def test_host_check_runs_after_tuning(tmp_path, monkeypatch):
    done = []
    monkeypatch.setattr(preparation, "tune_host", lambda *_: done.append("tune"))
    monkeypatch.setattr(preparation, "check_host", lambda *_: done.append("check"))
    path = str(tmp_path / "redpanda.yaml")
    prepare(Run(Options(), {}), path, NodeFile.load(path), mode=None, tune=True, host_check=True)
    assert done == ["tune", "check"]


def test_the_join_token_stays_in_its_file(home, installed, invoke):
    config = installed / "redpanda.yaml"
    config.write_text(f"redpanda:\n  data_directory: {installed}/data\n")
    words = ("redpanda", "start", "--config", config, "--join-token-file", "token", "--dry-run")
    shown = json.loads(invoke(*words, "--format", "json").stdout)
    assert f"--join-token-file={os.getcwd()}/token" in shown["command"]
    refused = invoke(*words, "--engine", "redpanda")
    assert refused.status == 2
    assert "does not support join tokens" in refused.stderr
