"""The host's CPU layout: its invariants on generated topologies, and how it is shown."""

import random
from dataclasses import replace

import pytest

from rpk.config.run import Options, Run
from rpk.out.screen import Screen
from rpk.tune import layout_view, summary, view
from rpk.tune.facts.interrupts import Interrupt
from rpk.tune.irq.irqbalance_file import banned_cpus
from rpk.tune.irq.masks import cpus, format_list, parse_list, parse_mask, strided_ranges, union
from rpk.tune.irq.modes import MODES
from rpk.tune.irq.topology import build
from rpk.tune.layout import cpu_layout
from rpk.tune.planner import make_plan
from rpk.tune.tuners import disk_irq, net
from tests.rpk.tune.conftest import everything, facts_of, plan_of, values
from tests.support.fakes.machines import gcp_virtio


@pytest.fixture(scope="module")
def small_host(tmp_path_factory):
    """The facts of a host with a four-queue NIC and a SCSI disk."""
    return facts_of(gcp_virtio(tmp_path_factory.mktemp("host")).kernel())


def with_cpus(facts, *, nodes, cores_per_node, threads, interleaved):
    count = nodes * cores_per_node
    cores = tuple(union(1 << core + thread * count for thread in range(threads)) for core in range(count))
    masks = {
        node: union(cores[node::nodes] if interleaved else cores[node * cores_per_node :][:cores_per_node])
        for node in range(nodes)
    }
    return with_cpu_facts(
        facts, online=union(cores), cores=cores, nodes=masks, tree=build([*cores, *masks.values()])
    )


def with_cpu_facts(facts, **changes):
    return replace(facts, cpu=replace(facts.cpu, **changes))


def planned_cpus(proposal, ending="smp_affinity"):
    return union(parse_mask(each.desired) for each in proposal.settings if each.path.endswith(ending))


def test_layout_invariants_hold_on_generated_topologies(small_host):
    modes = set()
    for seed in range(200):
        rng = random.Random(seed)
        facts = with_cpus(
            small_host,
            nodes=rng.choice((1, 2, 4)),
            cores_per_node=rng.randint(2, 8),
            threads=rng.choice((1, 2)),
            interleaved=rng.random() < 0.5,
        )
        online = facts.cpu.online
        isolated, banned, chosen = (rng.choice((0, rng.getrandbits(64) & online)) for _ in range(3))
        # Two cores stay usable: one for interrupts and one for shards.
        usable = union(rng.sample(facts.cpu.cores, 2))
        isolated, banned = isolated & ~usable, banned & ~usable
        facts = with_cpu_facts(facts, isolated=isolated, irq_banned=banned)
        parameters = everything(
            mode=rng.choice((None, None, *MODES)),
            cpu_set=chosen | usable if chosen else None,
            dedicated_allowed=rng.random() < 0.5,
        )
        network, disk = net.plan(facts, parameters), disk_irq.plan(facts, parameters)
        assert network.broker_settings == disk.broker_settings, seed
        if network.unsupported:
            assert parameters.mode == "dedicated", "only one CPU on each node, all of them reserved"
            assert layout_view.describe(facts, parameters) is None
            continue
        layout = cpu_layout(facts.cpu, parameters)
        modes.add(layout.mode)
        allowed = parameters.cpu_set or online & ~isolated
        irqs = planned_cpus(network) | planned_cpus(disk)
        assert irqs and not (irqs | planned_cpus(network, "rps_cpus")) & (banned | isolated | ~allowed), seed
        assert layout.compute | layout.interrupts == allowed, seed
        assert layout.mode == "mq" or not irqs & layout.compute, seed
        passed = network.broker_settings["cpusets"].get("redpanda_cpuset")
        assert passed == (format_list(layout.compute) if chosen or layout.mode != "mq" else None), seed

        smp = rng.randint(1, layout.compute.bit_count())
        nodes = layout_view.describe(facts, replace(parameters, mode=layout.mode, smp=smp))["nodes"]
        shards = union(parse_list(node["shard_cpus"]) for node in nodes)
        assert not shards & ~layout.compute and smp in (1, shards.bit_count()), seed
        nodes = layout_view.describe(facts, parameters)["nodes"]
        shown = [each["cpus"] for node in nodes for each in node["interrupts"] if each["kind"] == "disk"]
        assert union(map(parse_list, shown)) == planned_cpus(disk), seed
    assert modes == set(MODES)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('IRQBALANCE_BANNED_CPUS="1,00000003" # real time', "0-1,32"),
        ("IRQBALANCE_BANNED_CPUS=1\nexport IRQBALANCE_BANNED_CPULIST='4-5,7'", "0,4-5,7"),
        ("IRQBALANCE_BANNED_CPULIST=1\nIRQBALANCE_BANNED_CPULIST=2\n#IRQBALANCE_BANNED_CPULIST=3", "2"),
        ("IRQBALANCE_BANNED_CPUS=\nIRQBALANCE_BANNED_CPULIST=$CPUS", ""),
    ],
)
def test_banned_cpus_are_read_from_both_variables(text, expected):
    assert format_list(banned_cpus(text)) == expected


@pytest.mark.parametrize(
    ("ban", "cpu_set", "used", "is_noted"),
    [("0,2", None, "1,3", False), ("2-3", 0b1100, "0-1", True), ("0-3", None, "0-3", True)],
)
def test_interrupts_avoid_banned_cpus_while_another_remains(machine, ban, cpu_set, used, is_noted):
    fake_host = machine("ec2_ena")
    fake_host.file("/etc/sysconfig/irqbalance", f"IRQBALANCE_BANNED_CPULIST={ban}")
    proposal = net.plan(facts_of(fake_host.kernel()), everything(cpu_set=cpu_set))
    assert (format_list(planned_cpus(proposal)), bool(proposal.notes)) == (used, is_noted)


def test_a_ban_moves_dedicated_cpus_within_their_node_and_keeps_their_number(small_host):
    facts = with_cpus(small_host, nodes=2, cores_per_node=32, threads=1, interleaved=False)
    cpu = replace(facts.cpu, irq_banned=parse_list("4-31,36-63"))
    assert format_list(cpu_layout(cpu, everything(dedicated_allowed=True)).interrupts) == "2-3,34-35"


def test_the_disk_tuner_alone_takes_no_cpu_from_the_broker_by_default(small_host):
    facts = with_cpus(small_host, nodes=1, cores_per_node=16, threads=1, interleaved=False)
    parameters = replace(everything(dedicated_allowed=True), enabled=frozenset({"disk_irq"}))
    assert disk_irq.plan(facts, parameters).broker_settings == {"cpusets": {}}


def test_the_layout_of_one_tuner_has_the_hosts_shards_and_its_own_devices(small_host):
    facts = with_cpus(small_host, nodes=1, cores_per_node=16, threads=1, interleaved=False)
    (node,) = layout_view.describe(facts, everything(dedicated_allowed=True), ["disk_irq"])["nodes"]
    assert node["shard_cpus"] == "0-14"
    assert node["interrupts"] == [{"device": "sda", "kind": "disk", "cpus": "15"}]


def test_the_nvme_admin_queue_is_not_placed_and_does_not_shift_the_others(machine):
    planned = values(plan_of(machine("ec2_ena").kernel(), ["disk_irq"]))
    assert planned == {"/proc/irq/30/smp_affinity": "4", "/proc/irq/31/smp_affinity": "2"}


@pytest.mark.parametrize(
    ("driver", "cores", "options", "is_set"),
    [
        ("mlx5_core", 8, {}, True),
        ("mlx5_core", 4, {}, False),
        ("mlx5_core", 8, {"rps_rfs_allowed": False}, False),
        ("mlx5_core", 8, {"mode": "sq"}, False),
        ("ixgbe", 8, {}, False),
        ("i40e", 8, {}, False),
    ],
)
def test_ntuple_is_enabled_only_for_accelerated_rfs(small_host, driver, cores, options, is_set):
    facts = with_cpus(small_host, nodes=1, cores_per_node=cores, threads=1, interleaved=False)
    facts = replace(facts, nics={"eth0": replace(facts.nics["eth0"], driver=driver, ntuple=False)})
    assert [action.kind for action in net.plan(facts, everything(**options)).actions] == ["ntuple"] * is_set


def test_strided_ranges_name_exactly_the_cpus_of_the_mask():
    assert strided_ranges(parse_list("0,2,4,6,9-11,20,22")) == ["0-6:2", "9-11", "20", "22"]
    for mask in range(1 << 10):
        numbers = []
        for part in strided_ranges(mask):
            bounds, _, stride = part.partition(":")
            numbers += list(cpus(parse_list(bounds)))[:: int(stride or 1)]
        assert numbers == list(cpus(mask))


def large_host(small_host, *, interleaved):
    """Return the facts of 192 CPUs, 4 NICs, 12 SCSI disks and 12 NVMe disks with kernel-managed IRQs."""
    facts = with_cpus(small_host, nodes=2, cores_per_node=48, threads=2, interleaved=interleaved)
    interrupts = {}

    def irqs(name, count, *, changeable=True):
        numbers = tuple(range(len(interrupts), len(interrupts) + count))
        for irq in numbers:
            interrupts[irq] = Interrupt(
                number=irq,
                label=f"{name}-TxRx-{irq}",
                affinity=facts.cpu.online,
                effective=1,
                changeable=changeable,
            )
        return numbers

    nic, disk = facts.nics["eth0"], facts.disks["sda"]
    nic = replace(nic, rx=nic.rx * 9, tx=nic.tx * 9, channels=None)
    nics = {
        name: replace(nic, name=name, irqs=irqs(name, 36), numa_node=at % 2)
        for at, name in enumerate(f"enp129s0f{port}np{port}" for port in range(4))
    }
    disks = {}
    for at in range(12):
        for name, nvme in ((f"nvme{at}n1", True), (f"sd{chr(ord('a') + at)}", False)):
            numbers = irqs(name, 8 if nvme else 1, changeable=not nvme)
            disks[name] = replace(disk, name=name, irqs=numbers, numa_node=at % 2)
    return replace(
        facts, interrupts=interrupts, nics=nics, nic_targets=tuple(nics), disks=disks, irq_disks=tuple(disks)
    )


@pytest.mark.parametrize("interleaved", [False, True])
@pytest.mark.parametrize("mode", ["mq", "dedicated"])
def test_192_cpus_and_28_devices_fit_a_terminal(small_host, monkeypatch, mode, interleaved):
    facts, parameters = large_host(small_host, interleaved=interleaved), everything(mode=mode, smp=84)
    layout, run = layout_view.describe(facts, parameters), Run(Options(), {})
    assert layout_view.views(run, layout) == [], "a pipe gets no table"
    monkeypatch.setattr(summary, "is_terminal", lambda stream: True)
    rows = view.plan_rows(make_plan(facts, parameters, ["net", "disk_irq"]))
    table, plan = (
        [line for each in views for line in Screen(80, colour=False).view(each)]
        for views in (
            layout_view.views(run, layout),
            summary.tables(run, view.PLAN_COLUMNS, rows, change=("now", "wanted")),
        )
    )
    assert len(table) <= 18 and max(map(len, table + plan)) <= 80
    assert table[-1] == "The kernel places 96 IRQs of 12 devices."
    assert [parse_list(node["shard_cpus"]).bit_count() for node in layout["nodes"]] == [42, 42]
    assert [len(node["interrupts"]) for node in layout["nodes"]] == [8 if mode == "mq" else 10] * 2


def test_rows_name_cpus_and_effects(machine):
    plan = plan_of(machine("nvme_server").kernel(), ["net", "coredump"], everything(mode="sq-split"))
    shown = {(row["now"], row["wanted"]) for row in summary.merge(view.plan_rows(plan), "path")}
    assert shown >= {
        ("bans no IRQs", "bans IRQs 34-53"),
        ("CPUs 0-63", "spread over CPUs 0,32"),
        ("off", "CPUs 1-31,33-63"),
        ("absent", "broker on CPUs 1-31, 33-63"),
        ("absent", "present"),
    }
