"""On generated hosts, tune, check and status agree, any changed value is reported, and revert restores the host."""

import json
import random
import shutil
from pathlib import Path

import pytest

from rpk.config.run import Run
from rpk.redpanda.preparation import tuned_settings, without_undersized_cpuset
from rpk.system.host_writer import HostWriter
from rpk.tune.irq.masks import parse_list, parse_mask, union
from rpk.tune.parameters import CONFIG_FILE, STATE_FILE
from rpk.tune.session import state_of
from rpk.tune.tuners.table import TUNERS
from tests.rpk.tune.runs import boot_commands
from tests.support.fakes.kernel import snapshot_tree
from tests.support.fakes.machines import PCI, Machine

CPU = "/sys/devices/system/cpu"
OTHER_VALUES = {
    "scheduler": "[mq-deadline] none",
    "enabled": "always [madvise] never",
    "current_clocksource": "hpet",
    "scaling_governor": "powersave",
}
NAMES = sorted(set(TUNERS) - {"fstrim"})  # fstrim needs a running systemd


def generated_host(root, rng):
    nodes, per_node, threads = rng.choice([1, 2, 4]), rng.choice([4, 5]), rng.choice([1, 2])
    count = nodes * per_node
    host = Machine(str(root), count * threads)
    cores = [union(1 << core + thread * count for thread in range(threads)) for core in range(count)]
    masks = [union(cores[node::nodes]) for node in range(nodes)]
    host.topology(cores, masks, masks)
    host.file(f"{CPU}/isolated", rng.choice(["", f"2-{count - 1}"]))
    host.file(f"{CPU}/cpufreq/policy0/scaling_governor", rng.choice(["powersave", "performance"]))
    host.file(f"{CPU}/cpufreq/boost", rng.choice("01"))
    for n in range(2):
        queues = rng.choice([1, 2, 5])
        irqs = [host.irq(f"PCI-MSIX eth{n}-TxRx-{queue}") for queue in range(queues)]
        host.nic(f"eth{n}", f"{PCI}/0000:00:0{n}.0", "igb", irqs=irqs, rx=queues, tx=queues, node=n % nodes)
    array = host.disk("md0", "/sys/devices/virtual/block/md0", "9:0", scheduler="none")
    host.file(f"{array}/md/level", rng.choice(["raid0", "raid5"]))
    disks = []
    for n in range(3):
        device = f"{PCI}/0000:00:1{n}.0"
        if rng.random() < 0.5:
            name, device = f"nvme{n}n1", f"{device}/nvme/nvme{n}"
            irqs = [host.irq(f"PCI-MSIX nvme{n}q{q}", managed=bool(q and n)) for q in range(3)]
        else:
            name, irqs = f"sd{'abc'[n]}", [host.irq("PCI-MSI ahci")]
        path = host.disk(name, device, f"8:{16 * n}", irqs=irqs, node=rng.randrange(nodes))
        disks.append(name)
        if n:
            host.link(f"{array}/slaves/{name}", path)
            host.link(f"{path}/holders/md0", array)
    host.mount("/", "9:0", "xfs", "/dev/md0")
    if rng.random() < 0.5:
        host.file("/proc/700/comm", "irqbalance")
        host.file(
            "/etc/default/irqbalance",
            'IRQBALANCE_ARGS=""\n' + rng.choice(["", "IRQBALANCE_BANNED_CPULIST=0"]),
        )
    settings = {TUNERS[name].key: True for name in NAMES}
    settings |= {key: rng.random() < 0.5 for key in ("allow_dedicated_interrupt_mode", "keep_cpu_boost")}
    host.file(CONFIG_FILE, json.dumps({"rpk": {**settings, "ballast_file_size": "4KiB"}}))
    return host.finish(), disks


def random_flags(rng, host, disks):
    choices = {
        "--mode": ["auto", "mq", "sq", "sq-split", "dedicated"],
        "--cpu-set": ["all", f"0-{host.cpus - 1}", "1-3"],
        "--nic": ["eth0", "eth1"],
        "--disks": disks,
    }
    flags = [f"{flag}={rng.choice(values)}" for flag, values in choices.items() if rng.random() < 0.5]
    return flags + rng.choice([[], ["--persist"]])


@pytest.mark.usefixtures("emulated_kernel")
@pytest.mark.parametrize(
    "seed", [*range(4), *(pytest.param(n, marks=pytest.mark.soak) for n in range(4, 40))]
)
def test_commands_agree_on_a_generated_host(tmp_path, invoke, seed):
    rng = random.Random(seed)
    host, disks = generated_host(tmp_path / "host", rng)

    def rpk(*args, statuses=(0,)):
        done = invoke("redpanda", *args, "--root", host.root, "--format", "json")
        assert done.status in statuses, (args, done.stderr)
        return json.loads(done.stdout)

    def failed_checks():
        rows = rpk("check", statuses=(0, 10))["checks"]
        return [row for row in rows if row["passed"] is False and "redpanda tune" in row["fix"]]

    before = snapshot_tree(host.root)
    for _ in range(2):
        rpk("tune", rng.choice(["all", "net", "disk_irq,disk_nomerges"]), *random_flags(rng, host, disks))
        rpk("tune", "status", "--exit-code")
    rpk("tune", "all")
    assert (rpk("tune", "all", "--dry-run")["plan"], failed_checks()) == ([], [])

    rows = rpk("tune", "status", "--exit-code")["changes"]
    rng.shuffle(rows)
    kinds = {(row["tuner"], row["path"].rpartition("/")[2]): row for row in rows}
    for (_, name), row in kinds.items():
        path = Path(HostWriter(host.root).at(row["path"]))
        if not row["path"].startswith(("/proc", "/sys")) or not path.stat().st_mode & 0o200:
            continue
        tuned = path.read_text()
        path.write_text(OTHER_VALUES.get(name, "1" if row["wanted"].lstrip("0,") == "2" else "2"))
        changes = rpk("tune", "status", "--exit-code", statuses=(11,))["changes"]
        assert [each["path"] for each in changes if each["state"] != "in-force"] == [row["path"]]
        assert failed_checks(), row
        path.write_text(tuned)

    for name in rng.sample(["net", "disk_irq", "cpu_latency"], 2):
        rpk("tune", "revert", name)
        rpk("tune", "status", "--exit-code")
    rpk("tune", "revert")
    assert snapshot_tree(host.root) == before


def boot(root, boot_id, cpus, nics):
    """Replace the kernel's files with those of this hardware. Return the host and the IRQs of each NIC."""
    for directory in ("proc", "sys"):
        shutil.rmtree(root / directory, ignore_errors=True)
    Path(f"{root}{STATE_FILE}").unlink(missing_ok=True)
    host = Machine(str(root), cpus)
    host.topology([1 << cpu for cpu in range(cpus)], [(1 << cpus) - 1], [(1 << cpus) - 1])
    irqs = {name: [host.irq(f"PCI-MSIX {name}-TxRx-{queue}") for queue in range(2)] for name in nics}
    for n, name in enumerate(nics):
        host.nic(name, f"{PCI}/0000:00:0{n}.0", "igb", irqs=irqs[name], rx=2, tx=2)
    host.finish().file("/proc/sys/kernel/random/boot_id", boot_id)
    return host, irqs


@pytest.mark.usefixtures("emulated_kernel")
@pytest.mark.parametrize(
    "seed", [*range(4), *(pytest.param(n, marks=pytest.mark.soak) for n in range(4, 40))]
)
def test_runs_keep_their_meaning_while_the_hardware_changes(tmp_path, invoke, seed):
    rng, root = random.Random(seed), tmp_path / "host"
    nics, cpu_sets = ["eth0", "eth1", "eth2"], {}

    def tune(*args, statuses=(0,)):
        done = invoke("redpanda", "tune", *args, "--root", str(root), "--format", "json")
        assert done.status in statuses, (args, done.stderr)
        return json.loads(done.stdout)

    def affinities():
        read = host.kernel().read
        return {
            name: union(parse_mask(read(f"/proc/irq/{n}/smp_affinity")) for n in irqs[name]) for name in nics
        }

    for generation in range(3):
        cpus = rng.choice([8, 16])
        smp = rng.choice([1, 3, cpus - 1, cpus])
        nics[rng.randrange(3)] = renamed = f"ens{generation}"
        host, irqs = boot(root, f"changed-{generation}", cpus, nics)
        settings = {"tune_network": True, "allow_dedicated_interrupt_mode": True, "smp": smp}
        host.file(CONFIG_FILE, json.dumps({"rpk": settings}))
        for args in boot_commands(host):
            tune(*args, statuses=(0, 1))
        for named in ([renamed], *(rng.sample(nics, rng.randrange(3)) for _ in range(2))):
            cpu_set = rng.choice(["", "", "0-3", "4-7", "2-7", "all"])
            flags = {"--nic": ",".join(named), "--cpu-set": cpu_set, "--mode": rng.choice(["", "auto", "sq"])}
            tune(rng.choice(["net", "all"]), "--persist", *(f"{k}={v}" for k, v in flags.items() if v))
            for name in named or list(cpu_sets):
                cpu_sets[name] = cpu_set or cpu_sets.get(name, "all")
            for name, mask in affinities().items():
                assert cpu_sets.get(name, "all") == "all" or not mask & ~parse_list(cpu_sets[name]), name

        before = affinities(), state_of(host.kernel()).get("cpusets") or {}
        host, irqs = boot(root, f"same-{generation}", cpus, nics)
        for args in boot_commands(host):
            tune(*args)
        state = state_of(host.kernel())
        assert (affinities(), state.get("cpusets") or {}) == before
        tuned = tuned_settings(state)
        used = without_undersized_cpuset(Run(), tuned, str(smp))
        layout = tune("status", "--exit-code", statuses=(0 if used == tuned else 11,))["layout"]
        assert layout["broker_cpus"] == (used.cpuset or f"0-{cpus - 1}")
        assert layout["mode"] != "dedicated" or used == tuned
