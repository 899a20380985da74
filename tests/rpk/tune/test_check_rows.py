"""The tuning rows of `check` follow the plans."""

import json

import pytest

from rpk.tune.tuners import aio_events, clocksource, coredump, cpu
from tests.rpk.tune.conftest import facts_of

GOVERNOR = "/sys/devices/system/cpu/cpufreq/policy0/scaling_governor"
HUGE_PAGES = "/sys/kernel/mm/transparent_hugepage/enabled"


def configure(fake_host, settings):
    fake_host.file("/etc/redpanda/redpanda.yaml", f"rpk: {{ballast_file_size: 4KiB, {settings}}}")


def failures(invoke, fake_host):
    done = invoke("redpanda", "check", "--root", fake_host.root, "--format", "json")
    return {row["name"]: row["fix"] for row in json.loads(done.stdout)["checks"] if row["passed"] is False}


def tune(invoke, fake_host, names):
    done = invoke("redpanda", "tune", names, "--root", fake_host.root)
    assert done.status == 0, done.stderr


@pytest.mark.parametrize(
    ("tuner", "path", "value", "row", "fails_if_disabled"),
    [
        ("cpu", GOVERNOR, "powersave", "cpu_governor", False),
        ("cpu", cpu.BOOST, "1", "cpu_boost", False),
        ("aio_events", aio_events.PATH, "65536", "aio", False),
        ("clocksource", clocksource.PATH, "kvm-clock", "clocksource", False),
        ("clocksource", clocksource.PATH, "hpet", "clocksource", True),
        ("transparent_hugepages", HUGE_PAGES, "always [madvise] never", "transparent_hugepages", False),
        ("ballast_file", "/var/lib/redpanda/data/ballast", "", "ballast_file", False),
        ("coredump", coredump.PATTERN, "core", "other_tuning", False),
    ],
)
def test_a_pending_change_fails_one_row(invoke, machine, tuner, path, value, row, fails_if_disabled):
    fake_host = machine("ec2_ena")
    fake_host.file(path, value)
    configure(fake_host, "")
    assert (row in failures(invoke, fake_host)) == fails_if_disabled
    configure(fake_host, f"tune_{tuner}: true")
    before = failures(invoke, fake_host)
    tune(invoke, fake_host, tuner)
    assert before.items() - failures(invoke, fake_host).items() == {(row, f"rpk redpanda tune {tuner}")}


def test_a_missing_ban_fails_the_row_of_its_device(invoke, machine):
    fake_host = machine("ec2_ena")
    configure(fake_host, "tune_network: true, tune_disk_irq: true")
    fake_host.file("/proc/9/comm", "irqbalance")
    rows = {"disk_irq_bans", "nic_irq_bans"}
    assert rows <= failures(invoke, fake_host).keys(), "irqbalance has no options file"
    facts = facts_of(fake_host.kernel())
    disk, nic = facts.disks["nvme0n1"].irqs, facts.nics["eth0"].irqs
    for irqs, failed in ((disk, {"nic_irq_bans"}), (nic, {"disk_irq_bans"}), (disk + nic, set())):
        options = " ".join(f"--banirq={irq}" for irq in irqs)
        fake_host.file("/etc/default/irqbalance", f'OPTIONS="{options}"')
        assert rows & failures(invoke, fake_host).keys() == failed


@pytest.mark.parametrize("enabled", [False, True])
def test_the_fstrim_timer_is_required_only_if_its_tuner_is_enabled(invoke, machine, enabled):
    fake_host = machine("ec2_ena")
    fake_host.directory("/run/systemd/system")
    fake_host.file("/usr/sbin/fstrim", "", 0o755)
    configure(fake_host, f"tune_fstrim: {enabled}")
    assert ("fstrim" in failures(invoke, fake_host)) == enabled


@pytest.mark.parametrize(
    ("name", "text", "fails"),
    [
        ("bonded_mlx5", "rpk: {}", True),
        ("bonded_mlx5", "rpk: {smp: 1}", False),
        ("bonded_mlx5", "rpk: {additional_start_flags: [--smp=4]}", False),
        ("bonded_mlx5", "rpk: {engine: redpanda}", False),
        ("bonded_mlx5", "redpanda: {developer_mode: true}", False),
        ("ec2_ena", "rpk: {}", False),
    ],
)
def test_one_shard_by_default_fails_on_a_production_host_with_many_cores(invoke, machine, name, text, fails):
    fake_host = machine(name)
    fake_host.file("/etc/redpanda/redpanda.yaml", text)
    assert ("shards" in failures(invoke, fake_host)) == fails


@pytest.mark.parametrize(
    ("settings", "fails"), [("", False), ("smp: 2", False), ("smp: 3", True), ("engine: redpanda", True)]
)
def test_memory_is_counted_per_shard(invoke, machine, settings, fails):
    fake_host = machine("ec2_ena")
    fake_host.file("/proc/meminfo", f"MemTotal: {4 << 20} kB")
    configure(fake_host, settings)
    assert ("memory" in failures(invoke, fake_host)) == fails


@pytest.mark.parametrize(("path", "on", "off"), [(cpu.BOOST, "1", "0"), (cpu.NO_TURBO, "0", "1")])
def test_keep_cpu_boost_restores_boost_on_a_tuned_host(invoke, machine, path, on, off):
    fake_host = machine("ec2_ena")
    fake_host.file(path, on)
    fake_host.file(GOVERNOR, "powersave")
    kernel = fake_host.kernel()
    configure(fake_host, "tune_cpu: true")
    assert (
        "rpk.keep_cpu_boost"
        in invoke("redpanda", "tune", "all", "--dry-run", "--root", fake_host.root).stdout
    )
    tune(invoke, fake_host, "cpu")
    assert kernel.read(path) == off
    configure(fake_host, "tune_cpu: true, keep_cpu_boost: true")
    assert "cpu_boost" in failures(invoke, fake_host)
    tune(invoke, fake_host, "cpu")
    assert (kernel.read(path), kernel.read(GOVERNOR)) == (on, "performance")
    assert "cpu_boost" not in failures(invoke, fake_host)
    tune(invoke, fake_host, "revert")
    assert (kernel.read(path), kernel.read(GOVERNOR)) == (on, "powersave")
