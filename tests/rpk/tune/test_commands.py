"""Tests of `rpk redpanda tune`, `check` and `mode` on fake host trees."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from rpk.config.run import Options, Run
from rpk.system.host import HostReader
from rpk.tune.session import TuneFlags, open_session
from rpk.tune.tuners.table import TUNERS
from tests.support.fakes.kernel import snapshot_tree

CONFIG = """\
# kept
redpanda:
  data_directory: /var/lib/redpanda/data   # here
  kafka_api: [{address: 0.0.0.0, port: 9092}]
rpk:
  coredump_dir: /cores
  ballast_file_size: 1MiB
"""


@pytest.fixture
def tree(machine):
    """A factory that returns the root of a fake host with the named tuners enabled (default: all)."""

    def make(name, *enabled):
        fake_host = machine(name)
        keys = [TUNERS[each].key for each in enabled or TUNERS]
        fake_host.file("/etc/redpanda/redpanda.yaml", CONFIG + "".join(f"  {key}: true\n" for key in keys))
        return fake_host.root

    return make


def tuned(done):
    return {each["name"]: each for each in json.loads(done.stdout)["tuners"]}


def test_plan_apply_verify_status_revert(invoke, tree):
    root = tree("ec2_ena", "swappiness", "disk_scheduler", "transparent_hugepages")
    before = snapshot_tree(root)
    dry = invoke("redpanda", "tune", "all", "--dry-run", "--root", root, "--format", "json")
    assert dry.status == 0, dry.stderr
    assert [step["path"] for step in json.loads(dry.stdout)["plan"]] == [
        "/proc/sys/vm/swappiness",
        "/sys/kernel/mm/transparent_hugepage/enabled",
    ]
    assert snapshot_tree(root) == before
    applied = invoke("redpanda", "tune", "all", "--root", root, "--format", "json")
    assert applied.status == 0, applied.stderr
    states = {name: each["state"] for name, each in tuned(applied).items()}
    assert states["swappiness"] == "applied"
    assert states["disk_scheduler"] == "already-ok"
    assert states["net"] == "disabled"
    assert all(change["verified"] for change in json.loads(applied.stdout)["changes"])
    again = invoke("redpanda", "tune", "all", "--root", root, "--format", "json")
    assert json.loads(again.stdout)["changes"] == []
    status = invoke("redpanda", "tune", "status", "--root", root, "--format", "json")
    assert json.loads(status.stdout)["tuned"] is True
    with open(f"{root}/proc/sys/vm/swappiness", "w") as file:
        file.write("10\n")
    assert invoke("redpanda", "tune", "status", "--root", root, "--exit-code").status == 11
    refused = invoke("redpanda", "tune", "revert", "--root", root)
    assert refused.status == 1
    assert "--force" in refused.stderr
    assert invoke("redpanda", "tune", "revert", "--root", root, "--force").status == 0
    assert invoke("redpanda", "tune", "revert", "--root", root).stdout == "Nothing to revert.\n"


def test_all_tuners_disabled_prints_how_to_enable_them(invoke, machine):
    fake_host = machine("ec2_ena")
    root = fake_host.root
    missing = invoke("redpanda", "tune", "all", "--root", root)
    assert (missing.status, "redpanda.yaml does not exist" in missing.stderr) == (2, True)
    fake_host.file("/etc/redpanda/redpanda.yaml", CONFIG)
    done = invoke("redpanda", "tune", "all", "--root", root)
    assert done.status == 0
    assert "rpk redpanda mode prod" in done.stderr
    assert not os.path.exists(f"{root}/var/lib/rpk")


@pytest.mark.parametrize(
    ("words", "status", "text"),
    [
        (("nett",), 2, "did you mean net?"),
        (("all", "--mode", "wild"), 2, "'wild' is not a valid mode"),
        (("all", "--cpu-set", "x"), 2, "is not a valid CPU list"),
        (("all", "--write-back-cache", "maybe"), 2, "must be on or off"),
        (("all", "--root", "/nonexistent"), 2, "not a directory"),
        (("stat",), 2, "did you mean status?"),
        (("help", "nomerge"), 2, "did you mean disk_nomerges?"),
    ],
)
def test_invalid_arguments_are_usage_errors(invoke, tree, words, status, text):
    done = invoke("redpanda", "tune", *words, *(["--dry-run"] if "all" in words else []))
    assert done.status == status
    assert text in done.stderr
    assert done.stdout == ""


def test_flags_before_and_after_the_names(invoke, tree):
    root = tree("ec2_ena")
    first = invoke("redpanda", "tune", "--root", root, "--dry-run", "net", "--mode", "sq_split")
    second = invoke("redpanda", "tune", "run", "net", "--dry-run", "-m", "sq-split", "--root", root)
    assert (first.status, first.stdout) == (0, second.stdout)
    assert "mode sq-split" in first.stdout


def test_unsupported_tuner_fails_the_run_only_if_required(invoke, tree):
    root = tree("ec2_ena", "clocksource", "disk_write_cache")
    assert invoke("redpanda", "tune", "all", "--root", root).status == 0
    root = tree("arm_box", "fstrim", "disk_irq")
    done = invoke("redpanda", "tune", "all", "--root", root, "--format", "json")
    assert done.status == 1
    assert json.loads(done.stderr)["name"] == "ITEMS_FAILED"
    assert tuned(done)["fstrim"]["error"]["name"] == "UNSUPPORTED"
    assert tuned(done)["disk_irq"]["error"] is None


def test_list_and_help_cover_every_tuner(invoke, tree, golden):
    root = tree("ec2_ena", "swappiness")
    done = invoke("redpanda", "tune", "list", "--root", root)
    assert done.status == 0
    golden("tune/list.txt", done.stdout)
    rows = json.loads(invoke("redpanda", "tune", "list", "--root", root, "--format", "json").stdout)
    assert [row["name"] for row in rows] == sorted(TUNERS)
    for name, record in TUNERS.items():
        text = invoke("redpanda", "tune", "help", name).stdout
        assert text.startswith(f'"{name}" tuner description')
        assert f"rpk.{record.key}" in text
        assert all((record.what, record.why, record.risk, record.undo, record.summary.endswith(".")))
    golden("tune/help_net.txt", invoke("redpanda", "tune", "help", "net").stdout)


def test_dry_run_text_matches_golden_file(invoke, tree, golden):
    root = tree("gcp_virtio")
    done = invoke("redpanda", "tune", "all", "--dry-run", "--root", root)
    golden("tune/plan.txt", done.stdout.replace(root, ""))


def test_read_only_container_gets_the_script(invoke, tree):
    root = tree("container", "swappiness")
    before = snapshot_tree(root)
    done = invoke("redpanda", "tune", "swappiness", "--root", root)
    assert done.status == 4
    assert "put '/proc/sys/vm/swappiness' '1'" in done.stdout
    assert snapshot_tree(root) == before
    data = invoke("redpanda", "tune", "swappiness", "--root", root, "--format", "json")
    assert data.status == 4
    assert "put '/proc/sys/vm/swappiness' '1'" in json.loads(data.stdout)["host_script"]


@pytest.mark.integration
def test_output_script_applies_and_undo_script_reverts(invoke, tree, tmp_path):
    root = tree("nvme_server", "swappiness", "disk_scheduler")
    before = snapshot_tree(root)
    path = tmp_path / "tune.sh"
    done = invoke("redpanda", "tune", "all", "--root", root, "--output-script", path, "--format", "json")
    assert done.status == 0
    assert snapshot_tree(root) == before
    undo = tmp_path / "tune.undo.sh"
    assert os.access(path, os.X_OK) and os.access(undo, os.X_OK)
    environment = {**os.environ, "RPK_TUNE_ROOT": root}
    subprocess.run([path], env=environment, check=True)
    assert Path(f"{root}/proc/sys/vm/swappiness").read_text() == "1\n"
    assert invoke("redpanda", "tune", "all", "--root", root, "--dry-run").stdout == "Nothing to change.\n"
    subprocess.run([undo], env=environment, check=True)
    assert Path(f"{root}/proc/sys/vm/swappiness").read_text() == "60\n"
    assert invoke("redpanda", "tune", "all", "--output-script", tmp_path).status == 2


def test_persist_writes_boot_files_and_revert_removes_them(invoke, tree):
    root = tree("nvme_server", "swappiness", "disk_scheduler", "disk_nomerges", "disk_irq")
    # Values that are already correct must be persisted too.
    Path(f"{root}/sys/block/nvme0n1/queue/scheduler").write_text("[none] mq-deadline\n")
    before = snapshot_tree(root)
    flags = ("--root", root)
    assert invoke("redpanda", "tune", "all", "--persist", *flags).status == 0
    assert "vm.swappiness = 1\n" in Path(f"{root}/etc/sysctl.d/90-rpk-tune.conf").read_text()
    rules = Path(f"{root}/etc/udev/rules.d/90-rpk-tune.rules").read_text()
    assert 'KERNEL=="nvme0n1", ATTR{queue/scheduler}="none", ATTR{queue/nomerges}="2"' in rules
    unit = Path(f"{root}/etc/systemd/system/rpk-tune.service").read_text()
    assert re.search(r"^ExecStart=\S?/.* redpanda tune all$", unit, re.M)
    assert not re.search(r"smp_affinity|/irq/", unit + rules)
    status = json.loads(invoke("redpanda", "tune", "status", *flags, "--format", "json").stdout)
    assert status["persistent"] is True
    assert all(row["survives_reboot"] for row in status["changes"])
    assert invoke("redpanda", "tune", "revert", *flags).status == 0
    assert snapshot_tree(root) == before


def test_udev_rule_matches_disk_by_serial_number(invoke, tree, monkeypatch):
    root = tree("nvme_server", "disk_nomerges")
    known = {("block", "nvme0n1", "ID_SERIAL"): "Fast_SSD_S4X-1"}
    monkeypatch.setattr(HostReader, "device_property", lambda _, *which: known.get(which, ""))
    assert invoke("redpanda", "tune", "all", "--persist", "--root", root).status == 0
    rules = Path(f"{root}/etc/udev/rules.d/90-rpk-tune.rules").read_text()
    assert 'ENV{DEVTYPE}=="disk", ENV{ID_SERIAL}=="Fast_SSD_S4X-1", ATTR{queue/nomerges}="2"' in rules
    assert "KERNEL" not in rules
    known["block", "nvme0n1", "ID_SERIAL"] = 'a"*'
    assert invoke("redpanda", "tune", "revert", "--root", root).status == 0
    assert invoke("redpanda", "tune", "all", "--persist", "--root", root).status == 0
    assert 'KERNEL=="nvme0n1"' in Path(f"{root}/etc/udev/rules.d/90-rpk-tune.rules").read_text()


def test_status_after_a_reboot(invoke, tree):
    root = tree("ec2_ena", "swappiness")
    invoke("redpanda", "tune", "all", "--root", root)
    for path, text in (("random/boot_id", "next"), ("../vm/swappiness", "60")):
        with open(f"{root}/proc/sys/kernel/{path}", "w") as file:
            file.write(text + "\n")
    done = invoke("redpanda", "tune", "status", "--root", root)
    assert "Tuning is not active." in done.stdout
    assert "lost" in done.stdout


def test_tuner_state_records_the_brokers_cpuset(invoke, tree):
    root = tree("ec2_ena", "net", "cpu_latency")
    assert invoke("redpanda", "tune", "all", "--root", root, "--mode", "sq-split").status == 0
    from rpk.tune.session import state_of

    state = state_of(HostReader(root))
    assert state["cpusets"] == {
        "irq_mode": "sq-split", "redpanda_cpuset": "1,3", "redpanda_cpuset_size": 2, "interrupts_cpuset": "0,2",
        "interrupts_cpuset_size": 2,
    }  # fmt: skip
    assert state["cpu_dma_latency_us"] == 1
    assert invoke("redpanda", "tune", "net", "--root", root, "--mode", "mq").status == 0
    assert state_of(HostReader(root)) == {"cpusets": {}, "cpu_dma_latency_us": 1}


def test_queue_counts_are_changed_in_two_rounds(machine, monkeypatch, invoke):
    """The first round creates the queues, and the second configures them."""
    from rpk.tune import session

    fake_host = machine("azure", live=1)
    fake_host.file(
        "/etc/redpanda/redpanda.yaml",
        "rpk: {tune_network: true, allow_dedicated_interrupt_mode: true, cores_per_dedicated_interrupt_core: 2}\n",
    )
    kernel = fake_host.kernel()
    path = kernel.resolve("/sys/class/net/enP1s1")

    def appear(interface, count):
        fake_host.queues(interface, path, count, count)

    kernel.ethtool.on_channels = appear
    monkeypatch.setattr(session, "HostWriter", lambda root: kernel)
    done = invoke("redpanda", "tune", "net", "-n", "enP1s1", "--root", fake_host.root, "--format", "json")
    assert done.status == 0, done.stderr
    paths = [change["path"] for change in json.loads(done.stdout)["changes"]]
    assert paths[0] == "enP1s1 channels"
    assert [each for each in paths if each.endswith("rx-3/rps_cpus")]
    assert kernel.ethtool.channels("enP1s1").combined == 4
    assert (
        json.loads(
            invoke(
                "redpanda", "tune", "net", "-n", "enP1s1", "--root", fake_host.root, "--format", "json"
            ).stdout
        )["changes"]
        == []
    )


# -- check ----------------------------------------------------------------------------------------------------


def test_check_rows_and_exit_codes(invoke, tree, golden):
    root = tree("ec2_ena")
    done = invoke("redpanda", "check", "--root", root, "--format", "json")
    assert done.status == 0, done.stderr
    rows = {row["condition"]: row for row in json.loads(done.stdout)["checks"]}
    assert rows["Swappiness"] == {
        "name": "swappiness", "condition": "Swappiness", "required": "1", "current": "60", "severity": "warning",
        "passed": False, "fix": "rpk redpanda tune swappiness",
    }  # fmt: skip
    assert rows["Clock Source"]["passed"] is True
    assert rows["NTP Synced"]["passed"] is None
    assert [name for name in rows if name.startswith("NIC eth0 ")]
    assert [name for name in rows if name.startswith("Dir '/var/lib/redpanda/data'")]
    strict = invoke("redpanda", "check", "--root", root, "--strict")
    assert strict.status == 10
    assert strict.stdout.splitlines()[0].split() == ["CONDITION", "REQUIRED", "CURRENT", "SEVERITY", "PASSED"]
    text = re.sub(r"(free space \[GiB\] *>= 10 *)\S+ *", r"\1N  ", strict.stdout)
    golden("tune/check.txt", text)


def test_check_passes_after_tuning(invoke, tree):
    root = tree("ec2_ena")
    tuned = invoke("redpanda", "tune", "all", "--root", root)
    assert (tuned.status, "fstrim unsupported: systemd is not running" in tuned.stderr) == (1, True)
    assert invoke("redpanda", "tune", "revert", "fstrim", "--root", root).status == 0
    rows = json.loads(invoke("redpanda", "check", "--root", root, "--format", "json").stdout)["checks"]
    failed = {row["name"] for row in rows if row["passed"] is False}
    assert failed <= {"io_config", "free_space"}


@pytest.mark.parametrize(
    ("config", "word"),
    [
        ("redpanda: {developer_mode: perhaps}", "developer_mode"),
        ("redpanda: {node_id: -1, data_directory: /x}", "node_id"),
        ("redpanda: {data_directory: /x, kafka_api: [{port: 1}]}", "kafka_api[0]"),
        ("redpanda: {data_directory: /x, seed_servers: [{host: {port: 1}}]}", "seed_servers[0]"),
        ("redpanda: {data_directory: ''}", "data_directory"),
        ("redpanda: {data_directory: /proc/version/x}", "not a directory"),
    ],
)
def test_check_exits_10_on_fatal_config_errors(invoke, machine, config, word):
    fake_host = machine("ec2_ena")
    fake_host.file("/etc/redpanda/redpanda.yaml", config)
    fake_host.file("/proc/version", "x")
    done = invoke("redpanda", "check", "--root", fake_host.root)
    assert done.status == 10
    assert word in done.stderr


# -- mode -----------------------------------------------------------------------------------------------------


def test_mode_preserves_unrelated_keys_and_comments(invoke, tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text(CONFIG + "  tune_fstrim: true\n  smp: 3\n  unknown_key: [1,  2]  # mine\n")
    path.chmod(0o640)
    assert invoke("redpanda", "mode", "prod", "--config", path, "--dry-run").status == 0
    assert "tune_network" not in path.read_text()
    done = invoke("redpanda", "mode", "p", "--config", path)
    assert done.status == 0
    text = path.read_text()
    for word in ("# kept", "# here", "# mine", "unknown_key: [1,", "coredump_dir: /cores"):
        assert word in text
    for name, record in TUNERS.items():
        assert (f"  {record.key}: true\n" in text) == (record.prod == "on"), name
    assert path.stat().st_mode & 0o777 == 0o640
    stamp = path.stat().st_mtime_ns
    assert "already" in invoke("redpanda", "mode", "prod", "--config", path).stdout
    assert path.stat().st_mtime_ns == stamp
    assert invoke("redpanda", "mode", "recovery", "--config", path).status == 0
    assert "recovery_mode_enabled: true" in path.read_text()
    assert invoke("redpanda", "mode", "d", "--config", path).status == 0
    text = path.read_text()
    assert "developer_mode: true" in text
    assert "overprovisioned: true" in text
    assert "tune_" not in text
    assert "smp" not in text
    assert "coredump_dir: /cores" in text


def test_unknown_mode_is_a_usage_error(invoke):
    done = invoke("redpanda", "mode", "fast")
    assert done.status == 2
    assert "development, production or recovery" in done.stderr


@pytest.mark.integration
def test_tuning_code_is_loaded_only_where_it_is_used():
    code = (
        "import sys; from rpk.cli.main import main; main(['redpanda', 'tune', '--help'])\n"
        "print([name for name in sys.modules if name.startswith('rpk.tune.') and name != 'rpk.tune.commands'])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines()[-1] == "[]"


def test_ballast_file_defaults_to_the_data_directory(tmp_path):
    config = tmp_path / "redpanda.yaml"
    options = Options()
    options.config = str(config)
    for section, path in (("", "/big/disk/ballast"), ("rpk:\n  ballast_file_path: /other\n", "/other")):
        config.write_text(f"redpanda:\n  data_directory: /big/disk/\n{section}")
        assert open_session(Run(options, {}), TuneFlags()).parameters.ballast_path == path
