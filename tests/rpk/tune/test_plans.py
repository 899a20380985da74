"""Tests of the tuning plans for fake hosts against known expected values."""

import pytest

from rpk.tune.actions import SetChannels, WriteFile
from rpk.tune.irq.masks import parse_mask
from tests.rpk.tune.conftest import everything, plan_of, values


def nic_masks(plan, machine, word):
    """Return the planned affinity masks, in IRQ order, of the interrupts whose label contains `word`."""
    affinities = values(plan, "/smp_affinity")
    return [
        f"{parse_mask(affinities[f'/proc/irq/{number}/smp_affinity']):x}"
        for number, label in machine.irqs
        if word in label and f"/proc/irq/{number}/smp_affinity" in affinities
    ]


def flows(plan):
    return sorted(set(values(plan, "/rps_flow_cnt").values()))


def masks(plan, ending):
    return sorted({f"{parse_mask(text):x}" for text in values(plan, ending).values()})


def test_ena_spreads_over_cores_first(machine):
    fake_host = machine("ec2_ena")
    plan = plan_of(fake_host.kernel(), ["net"])
    assert nic_masks(plan, fake_host, "Tx-Rx") == ["1", "4", "2", "8"]
    assert nic_masks(plan, fake_host, "mgmnt") == []
    assert masks(plan, "rps_cpus") == ["0"], "four queues for four CPUs: the hardware does it"


def test_virtio_queue_pair_shares_one_cpu(machine):
    fake_host = machine("gcp_virtio")
    plan = plan_of(fake_host.kernel(), ["net"])
    assert nic_masks(plan, fake_host, "virtio1-") == ["1", "1", "4", "4", "2", "2", "8", "8"]


def test_dedicated_mode_with_one_interrupt_cpu(machine):
    fake_host = machine("ec2_ena")
    kernel = fake_host.kernel()
    plan = plan_of(kernel, ["net"], everything(mode="dedicated", dedicated_ratio=4))
    change = next(step.action for step in plan.steps if isinstance(step.action, SetChannels))
    assert (change.old, change.new) == ((4, 0, 0), (1, 0, 0))
    assert set(nic_masks(plan, fake_host, "Tx-Rx")) == {"8"}
    assert masks(plan, "rps_cpus") == ["7"]
    assert flows(plan) == ["32768"]
    state = next(step.action.new.text for step in plan.steps if isinstance(step.action, WriteFile))
    assert 'redpanda_cpuset: "0-2"' in state
    assert 'interrupts_cpuset: "3"' in state


def test_dedicated_mode_spreads_active_queues_first(machine):
    fake_host = machine("gcp_virtio", live=2)
    fake_host.channels["eth0"] = fake_host.channels["eth0"].__class__(combined=2, combined_max=4)
    plan = plan_of(fake_host.kernel(), ["net"], everything(mode="dedicated", dedicated_ratio=2))
    assert nic_masks(plan, fake_host, "virtio1-") == ["4", "4", "8", "8", "4", "4", "8", "8"]
    assert masks(plan, "rps_cpus") == ["3"]
    assert flows(plan) == ["16384"]


def test_dedicated_mode_on_azure(machine):
    fake_host = machine("azure")
    plan = plan_of(
        fake_host.kernel(), ["net"], everything(mode="dedicated", dedicated_ratio=4), nics=("enP1s1",)
    )
    assert nic_masks(plan, fake_host, "comp") == ["8", "80", "8", "8", "8", "80", "80", "80"]
    assert masks(plan, "rps_cpus") == ["77"]


def test_dedicated_by_default_when_allowed(machine):
    fake_host = machine("nvme_server")
    parameters = everything(dedicated_allowed=True, dedicated_ratio=16)
    plan = plan_of(fake_host.kernel(), ["net"], parameters)
    spared = set(nic_masks(plan, fake_host, "TxRx"))
    # One in 16 of the 64 CPUs is reserved, split evenly between the two NUMA nodes.
    assert len(spared) == 4
    mask = sum(int(text, 16) for text in spared)
    low_node = sum((1 << core) | (1 << (core + 32)) for core in range(16))
    assert (mask & low_node).bit_count() == 2


def test_driver_with_few_queues_gets_two_distributions(machine):
    fake_host = machine("nvme_server")
    plan = plan_of(fake_host.kernel(), ["net"])
    placed = nic_masks(plan, fake_host, "TxRx")
    assert len(set(placed[:16])) == 16
    assert len(set(placed[16:])) == 4
    assert flows(plan) == ["2048"]


def test_disk_irqs_stay_on_the_devices_numa_node(machine):
    fake_host = machine("nvme_server")
    plan = plan_of(fake_host.kernel(), ["disk_irq"])
    node = sum((1 << core) | (1 << (core + 32)) for core in range(16, 32))
    desired = [parse_mask(text) for text in values(plan, "smp_affinity").values()]
    desired += [parse_mask(refusal.desired) for tuner in plan.tuners for refusal in tuner.refused]
    assert len(desired) == 8
    assert all(mask & node == mask for mask in desired)


def test_kernel_managed_irqs_are_skipped_without_failing(machine):
    plan = plan_of(machine("nvme_server").kernel(), ["disk_irq"])
    refused = plan.tuners[0].refused
    assert len(refused) == 8
    assert all(refusal.excused and refusal.reason == "managed by the kernel" for refusal in refused)


@pytest.mark.parametrize(
    ("mode", "interrupts", "compute"),
    [("sq", "1", "e"), ("sq-split", "5", "a"), ("sq_split", "5", "a"), ("mq", "f", "0")],
)
def test_mode_sets_irq_and_rps_masks(machine, mode, interrupts, compute):
    from rpk.tune.irq.modes import parse_mode

    fake_host = machine("ec2_ena")
    plan = plan_of(fake_host.kernel(), ["net"], everything(mode=parse_mode(mode)))
    union = 0
    for text in nic_masks(plan, fake_host, "Tx-Rx"):
        union |= int(text, 16)
    assert f"{union:x}" == interrupts
    assert masks(plan, "rps_cpus") == [compute]


def test_cpu_set_uses_system_cpu_numbers(machine):
    fake_host = machine("ec2_ena")
    plan = plan_of(fake_host.kernel(), ["net"], everything(cpu_set=0b1100))
    assert set(nic_masks(plan, fake_host, "Tx-Rx")) == {"4", "8"}
    assert {parse_mask(text) & ~0b1100 for text in values(plan, "xps_cpus").values()} == {0}


def test_impossible_mode_or_cpu_set_is_reported_as_unsupported(machine):
    fake_host = machine("ec2_ena")
    single_cpu = plan_of(fake_host.kernel(), ["net"], everything(mode="sq", cpu_set=0b1)).tuners[0]
    assert "leaves no CPU for the broker" in single_cpu.unsupported
    none = plan_of(fake_host.kernel(), ["net"], everything(cpu_set=1 << 70)).tuners[0]
    assert "is online" in none.unsupported


def test_irqbalance_bans_are_written_before_irqs_move(machine):
    plan = plan_of(machine("nvme_server").kernel(), ["disk_irq", "net"])
    first = plan.steps[0]
    assert isinstance(first.action, WriteFile)
    assert first.owners == ("disk_irq", "net")
    assert 'IRQBALANCE_ARGS="--bar --banirq=26' in first.action.new.text
    assert 'OPTIONS="--foo"\n' in first.action.new.text


def test_cpu_tuner_finds_every_policy(machine):
    plan = plan_of(machine("nvme_server").kernel(), ["cpu"])
    assert len(values(plan, "scaling_governor")) == 64
    assert values(plan, "boost") == {"/sys/devices/system/cpu/cpufreq/boost": "0"}


def test_boot_options(machine):
    fake_host = machine("nvme_server")
    fake_host.file("/etc/default/grub", 'GRUB_CMDLINE_LINUX="root=UUID=abc quiet"')
    fake_host.file("/sys/devices/system/cpu/cpuidle/current_driver", "intel_idle")
    fake_host.file("/sys/module/intel_idle/parameters/max_cstate", "9")
    fake_host.file("/usr/sbin/update-grub", "", 0o755)
    tuner = plan_of(fake_host.kernel(), ["cpu"], everything(reboot_allowed=True)).tuners[0]
    assert tuner.reboot
    assert tuner.steps[0].action.reload == ("/usr/sbin/update-grub",)
    assert (
        "root=UUID=abc quiet intel_idle.max_cstate=0 processor.max_cstate=1" in tuner.steps[0].action.new.text
    )
    assert not plan_of(fake_host.kernel(), ["cpu"]).tuners[0].reboot


def test_clock_sources(machine):
    assert plan_of(machine("gcp_virtio").kernel(), ["clocksource"]).steps[0].action.new == "tsc"
    arm = plan_of(machine("arm_box").kernel(), ["clocksource"]).tuners[0]
    assert arm.unsupported == "Clocksource setting not available for this architecture"
    assert arm.is_optional
    azure = plan_of(machine("azure").kernel(), ["clocksource"]).tuners[0]
    assert "not available" in azure.unsupported


@pytest.mark.parametrize(
    ("model", "is_local"),
    [
        ("nvme_card", True),
        ("nvme_card1", True),
        ("nvme_card-pd", False),
        ("PersistentDisk", False),
        ("", False),
    ],
)
def test_flushes_are_disabled_only_on_local_ssds(machine, model, is_local):
    (tuner,) = plan_of(machine("gcp_virtio", model=model).kernel(), ["disk_write_cache"]).tuners
    assert len(tuner.steps) == is_local
    assert tuner.unsupported == (None if is_local else "no disk is a Local SSD")


def test_write_through_is_set_only_on_gcp_or_on_request(machine):
    gcp, ec2 = machine("gcp_virtio").kernel(), machine("ec2_ena").kernel()
    assert values(plan_of(gcp, ["disk_write_cache"]), "write_cache")
    assert plan_of(ec2, ["disk_write_cache"]).tuners[0].unsupported == (
        "Disk write cache tuner is only supported in GCP"
    )
    requested = plan_of(ec2, ["disk_write_cache"], everything(write_back_cache=False))
    assert list(values(requested, "write_cache").values()) == ["write through"]


def test_one_bad_disk_does_not_stop_the_others(machine):
    fake_host = machine("bonded_mlx5")
    kernel = fake_host.kernel()
    fake_host.file(
        "/sys/devices/pci0000:00/0000:00:10.0/nvme/nvme0/block/nvme0n1/queue/scheduler", "[bfq] kyber"
    )
    tuner = plan_of(kernel, ["disk_scheduler"]).tuners[0]
    assert len(tuner.steps) == 1
    assert "neither the none nor the noop" in tuner.refused[0].reason


def test_aio_limit_adds_to_current_usage(machine):
    fake_host = machine("ec2_ena")
    kernel = fake_host.kernel()
    fake_host.file("/proc/sys/fs/aio-nr", "2000000")
    assert int(next(iter(values(plan_of(kernel, ["aio_events"])).values()))) > 2_000_000


def test_rps_flow_count_is_rounded_to_a_power_of_two(machine):
    fake_host = machine("ec2_ena", queues=3)
    plan = plan_of(fake_host.kernel(), ["net"])
    assert flows(plan) == ["16384"]


def test_fstrim_with_systemd(machine):
    fake_host = machine("ec2_ena")
    fake_host.directory("/run/systemd/system")
    fake_host.directory("/etc/systemd/system/timers.target.wants")
    fake_host.file("/usr/sbin/fstrim", "", 0o755)
    steps = plan_of(fake_host.kernel(), ["fstrim"]).steps
    assert [step.action.kind for step in steps] == ["file", "file", "link", "unit"]


def test_ballast_is_refused_if_file_has_data_or_disk_lacks_space(machine):
    fake_host = machine("ec2_ena")
    kernel = fake_host.kernel()
    fake_host.file("/var/lib/redpanda/data/ballast", "x" * (2 << 20))
    tuner = plan_of(kernel, ["ballast_file"]).tuners[0]
    assert "contains data" in tuner.refused[0].reason
    huge = plan_of(
        kernel,
        ["ballast_file"],
        everything().__class__(enabled=frozenset({"ballast_file"}), ballast_bytes=1 << 60),
    ).tuners[0]
    assert "are free" in huge.refused[0].reason


def test_everything_off_plans_nothing(machine):
    from rpk.tune.parameters import Parameters

    plan = plan_of(machine("ec2_ena").kernel(), None, Parameters())
    assert plan.empty
    assert not any(tuner.enabled for tuner in plan.tuners)


def test_planning_is_deterministic(machine):
    kernel = machine("nvme_server").kernel()
    assert plan_of(kernel) == plan_of(kernel)
