"""Device names, queue names of drivers, isolated CPUs, and the daemons that compete with tuning."""

import json
import re
import socket
from pathlib import Path

import pytest

from rpk.tune import summary
from rpk.tune.executors import apply
from rpk.tune.facts import host as host_facts
from rpk.tune.irq.irqbalance_file import banned
from rpk.tune.irq.masks import parse_mask
from rpk.tune.tuners.table import TUNERS
from tests.rpk.tune.conftest import everything, facts_of, plan_of, values
from tests.support.fakes.machines import PCI, Machine


def enable(fake_host, *names, more=""):
    fake_host.file(
        "/etc/redpanda/redpanda.yaml",
        "rpk:\n" + "".join(f"  {TUNERS[name].key}: true\n" for name in names) + more,
    )


def queue_disks(fake_host, name):
    return facts_of(fake_host.kernel(), directories=(), disks=(name,)).queue_disks


def test_disk_links_and_device_mapper_names_are_resolved(machine):
    fake_host = machine("gcp_virtio")
    mapped = fake_host.disk("dm-0", "/sys/devices/virtual/block/dm-0", "253:0")
    fake_host.file(f"{mapped}/dm/name", "vg-data")
    fake_host.link(f"{mapped}/slaves/sda", "/sys/class/block/sda")
    fake_host.link("/dev/disk/by-id/scsi-1", "../../sda")
    fake_host.link("/dev/vg/data", "../dm-0")
    for name in ("/dev/disk/by-id/scsi-1", "/dev/vg/data", "/dev/mapper/vg-data", "vg-data"):
        assert queue_disks(fake_host, name) == ("sda",), name
    assert queue_disks(fake_host, "/dev/mapper/other") == ()
    fake_host.file(f"{mapped}/dm/uuid", "mpath-3600")
    assert queue_disks(fake_host, "vg-data") == ("dm-0", "sda")


def test_nvme_multipath_disk_is_tuned_through_its_paths(machine):
    fake_host = machine("gcp_virtio")
    head = "/sys/devices/virtual/nvme-subsystem/nvme-subsys1/nvme1n1"
    fake_host.file(f"{head}/queue/nomerges", "0")
    fake_host.link("/sys/class/block/nvme1n1", head)
    for minor, name in enumerate(("nvme1c1n1", "nvme1c2n1", "nvme1c1n11")):
        fake_host.disk(name, f"{PCI}/0000:00:0a.0/nvme/nvme1", f"259:{minor}")
    assert queue_disks(fake_host, "nvme1n1") == ("nvme1c1n1", "nvme1c2n1")


def test_xen_disk_has_the_blkif_irqs(machine):
    fake_host = machine("arm_box")
    irq = fake_host.irq("xen-dyn -event blkif")
    path = fake_host.disk("xvdb", "/sys/devices/vbd-51728", "202:16")
    fake_host.link(f"{path}/device", "../..")
    fake_host.file("/sys/devices/vbd-51728/modalias", "xen:vbd")
    assert facts_of(fake_host.finish().kernel(), directories=(), disks=("xvdb",)).disks["xvdb"].irqs == (irq,)


def test_zfs_is_not_a_failure_but_a_missing_disk_is(machine, invoke):
    fake_host = machine("ec2_ena")
    fake_host.mount("/var/lib/redpanda", "0:44", "zfs", "tank/data")
    enable(fake_host.finish(), "disk_irq", "disk_scheduler", "disk_nomerges", "ballast_file")
    done = invoke("redpanda", "tune", "all", "--root", fake_host.root)
    assert (done.status, "is on zfs" in done.stdout) == (0, True)
    assert invoke("redpanda", "tune", "all", "-d", "sdz", "--root", fake_host.root).status == 1


def test_listener_host_name_selects_its_interface(machine, monkeypatch):
    def getaddrinfo(name, port):
        if name != "broker.example":
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [(socket.AF_INET, 0, 0, "", ("192.0.2.2", 0))]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    monkeypatch.setattr(
        host_facts, "_addresses", lambda _: {"eth0": ("2001:db8::1",), "eth1": ("192.0.2.2",)}
    )
    kernel = machine("bonded_mlx5").kernel()
    assert facts_of(kernel, listen=("broker.example",)).nic_targets == ("eth1",)
    assert facts_of(kernel, listen=("2001:DB8:0::1",)).nic_targets == ("eth0",)
    assert "cannot resolve the listener address typo" in facts_of(kernel, listen=("typo",)).nic_problems[0]


@pytest.mark.parametrize(
    ("driver", "control", "transmit", "receive", "first"),
    [
        ("vmxnet3", "eth0-event-16", None, "eth0-rxtx-{}", 0),
        ("vmxnet3", "eth0-event-32", "eth0-tx-{}", "eth0-rx-{}", 0),
        ("iavf", "iavf-0000:00:04.0:mbx", None, "iavf-eth0-TxRx-{}", 0),
        ("virtio_net", "virtio1-config", "virtio1-output.{}", "virtio1-input.{}", 0),
        ("mlx5_core", "mlx5_async0@pci:0000:00:04.0", None, "mlx5_comp{}@pci:0000:00:04.0", 0),
        ("mlx4_core", "mlx4-async@pci:0000:00:04.0", None, "mlx4-{}@0000:00:04.0", 1),
        ("gve", "gve-mgmnt@pci:0000:00:04.0", "gve-ntfy-blk{}@pci", "gve-ntfy-blk{}@pci", 16),
        ("tg3", "eth0", "eth0-tx-{}", "eth0-rx-{}", 1),
        ("vif", "eth0", "xen-dyn -event eth0-q{}-tx", "xen-dyn -event eth0-q{}-rx", 0),
        ("cxgb4", "eth0", None, "eth0 (queue {})", 0),
        ("sfc", "eth0", None, "eth0-{}", 0),
    ],
)
def test_each_active_receive_queue_gets_its_own_core(tmp_path, driver, control, transmit, receive, first):
    fake_host = Machine(str(tmp_path), 8)
    fake_host.topology([0b10001 << core for core in range(4)])
    other = [fake_host.irq(f"PCI-MSI 1-edge {control}")]
    other += [fake_host.irq(transmit.format(n)) for n in range(16)] if transmit else []
    queues = [fake_host.irq(receive.format(first + n)) for n in range(16)]
    fake_host.nic("eth0", f"{PCI}/0000:00:04.0", driver, irqs=other + queues, rx=4, tx=4)
    masks = values(plan_of(fake_host.finish().kernel(), ["net"]), "smp_affinity")
    assert [masks[f"/proc/irq/{irq}/smp_affinity"] for irq in queues[:4]] == ["1", "2", "4", "8"]
    assert f"/proc/irq/{other[0]}/smp_affinity" not in masks


@pytest.mark.parametrize(("count", "expected"), [(2, [[0, 2], [1, 3]]), (4, [[0, 1, 2, 3], [4, 5, 6, 7]])])
def test_the_ports_of_a_bond_get_different_cores_and_then_different_threads(tmp_path, count, expected):
    fake_host = Machine(str(tmp_path), 8)
    fake_host.topology([0b10001 << core for core in range(4)])
    ports = {name: [fake_host.irq(f"ice-{name}-TxRx-{n}") for n in range(count)] for name in ("eth0", "eth1")}
    for number, (name, irqs) in enumerate(ports.items()):
        fake_host.nic(name, f"{PCI}/0000:00:04.{number}", "ice", irqs=irqs, rx=count, tx=count)
    fake_host.file("/sys/class/net/bond0/bonding/slaves", "eth1 eth0")
    kernel = fake_host.finish().kernel()
    for selected in ("bond0",), ("eth1",):
        masks = values(plan_of(kernel, ["net"], everything(mode="mq"), nics=selected), "smp_affinity")
        for name, cpus in zip(ports, expected, strict=True):
            planned = [masks.get(f"/proc/irq/{irq}/smp_affinity") for irq in ports[name]]
            assert planned == [f"{1 << cpu:x}" if selected[0] in ("bond0", name) else None for cpu in cpus]


@pytest.mark.parametrize(("driver", "channels"), [("mlx5_core", None), ("other", (4, 8))])
def test_queue_directories_beyond_the_channel_count_are_not_queues(tmp_path, driver, channels):
    fake_host = Machine(str(tmp_path), 8)
    fake_host.topology([0b10001 << core for core in range(4)])
    irqs = [fake_host.irq(f"PCI-MSI {n}-edge mlx5_comp{n}@pci") for n in range(8)]
    fake_host.nic("eth0", f"{PCI}/0000:00:04.0", driver, irqs=irqs, rx=8, tx=4, channels=channels)
    plan = plan_of(fake_host.finish().kernel(), ["net"], everything(mode="mq"))
    masks = values(plan, "smp_affinity")
    assert [masks[f"/proc/irq/{irq}/smp_affinity"] for irq in irqs[:4]] == ["1", "2", "4", "8"]
    assert list(values(plan, "rps_cpus").values()) == ["ff"] * 4


@pytest.mark.parametrize(
    ("mode", "cpu_set"), [(None, None), ("sq", None), ("dedicated", None), ("sq-split", 0xFF)]
)
def test_isolated_cpus_get_no_interrupts_or_packets(machine, mode, cpu_set):
    fake_host = machine("bonded_mlx5")
    fake_host.file("/sys/devices/system/cpu/isolated", "0")
    fake_host.file("/sys/devices/system/cpu/nohz_full", "6-7")
    plan = plan_of(fake_host.kernel(), ["net", "disk_irq"], everything(mode=mode, cpu_set=cpu_set))
    masks = [*values(plan, "smp_affinity").values(), *values(plan, "rps_cpus").values()]
    assert masks and not any(parse_mask(mask) & 0b1100_0001 for mask in masks)


def test_bans_of_renumbered_irqs_are_removed_and_the_operators_stay(machine, invoke):
    fake_host = machine("ec2_ena")
    enable(fake_host, "net", "disk_irq")
    fake_host.file("/proc/9/comm", "irqbalance")
    fake_host.file("/etc/default/irqbalance", 'OPTIONS="--banirq=2"')

    def bans(*args):
        assert invoke("redpanda", "tune", *args, "--root", fake_host.root).status == 0
        return banned(fake_host.kernel().read("/etc/default/irqbalance"), "OPTIONS")

    assert bans("all") == {2, *range(25, 29), 30, 31}
    fake_host.irqs = [each for each in fake_host.irqs if "Tx-Rx" not in each[1]]
    fake_host.file(f"{PCI}/0000:00:05.0/msi_irqs/{fake_host.irq('eth0-Tx-Rx-0', number=250)}", "msix")
    fake_host.finish().file("/proc/sys/kernel/random/boot_id", "next")
    assert bans("net") == {2, 30, 31, 250}
    assert bans("revert") == {2}


def test_irq_that_irqbalance_moves_before_its_restart_is_moved_back(machine, invoke, monkeypatch):
    fake_host = machine("ec2_ena")
    enable(fake_host, "net")
    fake_host.file("/proc/9/comm", "irqbalance")
    fake_host.file("/etc/default/irqbalance", 'OPTIONS=""')
    path = "/proc/irq/25/smp_affinity"
    desired = values(plan_of(fake_host.kernel(), ["net"]))[path]
    fake_host.file(path, desired)
    perform = apply.perform

    def rebalance_first(host, action, **options):
        if action.target == "/etc/default/irqbalance":
            fake_host.file(path, "3")
        perform(host, action, **options)

    monkeypatch.setattr(apply, "perform", rebalance_first)
    result = invoke("redpanda", "tune", "net", "--root", fake_host.root, "--format", "json")
    assert result.status == 0
    assert parse_mask(fake_host.kernel().read(path)) == parse_mask(desired) != 3
    paths = [change["path"] for change in json.loads(result.stdout)["changes"]]
    assert paths[-1] == path and len(paths) == len(set(paths))


def test_values_that_tuned_would_undo_are_reported(machine, invoke):
    fake_host = machine("ec2_ena")
    enable(fake_host, "swappiness", "net", "disk_scheduler")
    fake_host.file("/etc/tuned/active_profile", "guest")
    fake_host.file(
        "/usr/lib/tuned/base/tuned.conf",
        "[sysctl]\nvm.swappiness=10\nnet.core.somaxconn=>2048\n[disk]\nelevator=bfq",
    )
    fake_host.file("/etc/tuned/guest/tuned.conf", "[main]\ninclude=base\n[sysctl]\nvm.swappiness = 30")

    def warnings(*flags):
        done = invoke("redpanda", "tune", "all", "--dry-run", "--root", fake_host.root, *flags)
        return [
            line.split(" sets ")[1].split(" whenever")[0]
            for line in done.stderr.splitlines()
            if "TuneD" in line
        ]

    assert warnings() == []
    fake_host.file("/proc/9/comm", "tuned")
    scheduler = "/sys/block/*/queue/scheduler to bfq"
    assert warnings() == ["/proc/sys/vm/swappiness to 30", scheduler]
    assert warnings("--persist") == [scheduler], "TuneD reapplies sysctl.d after its profile"


@pytest.mark.parametrize(
    ("engine", "reason"), [("bundled", "uses no AIO"), ("redpanda", "Redpanda reserves")]
)
def test_reasons_and_checks_follow_the_engine(machine, invoke, engine, reason):
    fake_host = machine("arm_box")
    enable(fake_host, "aio_events", more=f"  engine: {engine}\n")
    assert reason in invoke("redpanda", "tune", "all", "--dry-run", "--root", fake_host.root).stdout
    enable(fake_host, more=f"  engine: {engine}\n")
    fixes = invoke("redpanda", "check", "--root", fake_host.root).stdout
    assert ("I/O config file is missing" in fixes) == ("tune aio_events" in fixes) == (engine == "redpanda")


def test_a_large_plan_fits_a_screen_and_verbose_lists_every_value(machine, invoke, monkeypatch):
    fake_host = machine("nvme_server")
    enable(
        fake_host,
        *(name for name, tuner in TUNERS.items() if tuner.prod == "on"),
        more="  ballast_file_size: 4KiB\n",
    )
    command = ("redpanda", "tune", "all", "--root", fake_host.root)
    steps = json.loads(invoke(*command, "--dry-run", "--format", "json").stdout)["plan"]
    verbose = invoke(*command, "--dry-run", "-v").stdout
    assert len(steps) > 100 and all(step["path"] in verbose for step in steps)
    monkeypatch.setattr(summary, "is_terminal", lambda stream: True)
    brief = invoke(*command, "--dry-run").stdout
    layout, _, changes = brief.partition("TUNER")
    assert layout.startswith("Planned CPU layout") and len(layout.splitlines()) <= 8
    assert len(changes.splitlines()) <= 26 and "policy*/scaling_governor (64)" in changes
    applied = invoke(*command).stdout
    assert "8 IRQs: managed by the kernel" in applied
    assert not any("smp_affinity" in line and "refused" in line for line in applied.splitlines())
    assert "ERROR" not in applied and "GCP" not in brief + applied


def without_msi_list(fake_host, device, *, legacy):
    """Empty the MSI list of a PCI device, and give it a legacy IRQ."""
    for entry in Path(f"{fake_host.root}{device}/msi_irqs").iterdir():
        entry.unlink()
    fake_host.file(f"{device}/irq", str(legacy))


@pytest.mark.parametrize("name", ["ec2_ena", "gcp_virtio", "nvme_server"])
@pytest.mark.parametrize("legacy", [0, 11])
def test_queues_are_found_by_name_without_an_msi_list(machine, name, legacy):
    fake_host = machine(name)
    fake_host.irq("IO-APIC 11-fasteoi uhci_hcd:usb1", number=11)
    # Xen's interrupt chip does not show the device's address.
    fake_host.irqs = [(irq, re.sub(r"\S*PCI-MSI\S*", "xen-pirq", label)) for irq, label in fake_host.irqs]
    fake_host.finish()
    expected = values(plan_of(fake_host.kernel(), ["net", "disk_irq"]))
    for listing in list(Path(f"{fake_host.root}/sys/devices").rglob("msi_irqs")):
        without_msi_list(fake_host, str(listing.parent).removeprefix(fake_host.root), legacy=legacy)
    assert any("/irq/" in path for path in expected)
    assert values(plan_of(fake_host.kernel(), ["net", "disk_irq"])) == expected


def test_a_management_irq_does_not_pass_for_queues_that_were_not_found(machine, invoke):
    fake_host = machine("ec2_ena")
    without_msi_list(fake_host, f"{PCI}/0000:00:05.0", legacy=0)
    fake_host.irqs = [each for each in fake_host.irqs if "Tx-Rx" not in each[1]]
    enable(fake_host.finish(), "net")
    assert not any("/irq/" in path for path in values(plan_of(fake_host.kernel(), ["net"])))
    done = invoke("redpanda", "tune", "net", "--root", fake_host.root)
    assert done.status == 0
    assert "warning: net: found no queue IRQs of eth0" in done.stderr


@pytest.mark.parametrize(("other", "own_label"), [("eth0-2", "eth0"), ("lan-mgmt", "eth0, lan-mgmt")])
def test_a_legacy_irq_is_not_confused_with_another_interface(machine, other, own_label):
    fake_host = machine("ec2_ena")
    without_msi_list(fake_host, f"{PCI}/0000:00:05.0", legacy=11)
    fake_host.irqs = [each for each in fake_host.irqs if not re.search("eth0|ena|00:05", each[1])]
    fake_host.irq(f"IO-APIC 11-fasteoi {own_label}", number=11)
    fake_host.irq(f"IO-APIC 10-fasteoi {other}", number=10)
    fake_host.directory(f"/sys/class/net/{other}")
    planned = values(plan_of(fake_host.finish().kernel(), ["net"]))
    assert [path for path in planned if "/irq/" in path] == ["/proc/irq/11/smp_affinity"]
