"""The planned CPU layout as JSON, and as a table for a terminal."""

from typing import TYPE_CHECKING, TypedDict

from engine.node.shards.cpus import shard_order
from rpk.out.tables import Column, Table, Text, View
from rpk.out.wording import counted
from rpk.tune import summary
from rpk.tune.facts.host import probe_host
from rpk.tune.irq.masks import cpus, format_list, parse_list, parse_mask, strided_ranges, union
from rpk.tune.irq.modes import PlacementError, default_cpus
from rpk.tune.layout import cpu_layout, device_placement
from rpk.tune.tuners import net
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from rpk.config.run import Run
    from rpk.tune.facts.cpu import CpuFacts
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.intent import Selection
    from rpk.tune.parameters import Parameters
    from rpk.tune.plan import Setting
    from rpk.tune.session import Session

OUTPUT = (
    "{mode, shards, broker_cpus, isolated_cpus, banned_cpus, nodes: list of {node, cpus, shard_cpus, interrupts: "
    "list of {device, kind, cpus}}, kernel_managed: {irqs, devices}}, or null if the mode or CPU set is impossible"
)
COLUMNS = (Column("NUMA-NODE", "node"), Column("USE", "use"), Column("CPUS", "cpus"))
DEVICES_MAX = 4
"""The most devices that a row names, and the most rows for a node's NICs or disks, without -v."""


class DeviceCpus(TypedDict):
    """The CPUs of one NUMA node that handle a device's interrupts. `kind` is `nic` or `disk`."""

    device: str
    kind: str
    cpus: str


class NodeLayout(TypedDict):
    node: int
    cpus: str
    shard_cpus: str
    interrupts: list[DeviceCpus]


class ManagedIrqs(TypedDict):
    irqs: int
    devices: list[str]


class Layout(TypedDict):
    """The `layout` field of JSON output. CPU sets are lists such as `0-3,7`."""

    mode: str
    shards: int
    broker_cpus: str
    isolated_cpus: str
    banned_cpus: str
    nodes: list[NodeLayout]
    kernel_managed: ManagedIrqs


def describe_selections(session: Session, selections: Sequence[Selection]) -> Layout | None:
    """Return the layout of these selections, each with its own CPU sets."""
    placing = [each for each in selections if each.tuner in IRQ_TUNERS & session.parameters.enabled]
    parts = [(name, probe_host(session.host, request), own) for name, request, own in session.parts(placing)]
    return describe(session.facts(), session.parameters, {each.tuner for each in placing}, parts)


def describe(
    facts: HostFacts,
    parameters: Parameters,
    names: Collection[str] = IRQ_TUNERS,
    parts: Sequence[tuple[str, HostFacts, Parameters]] = (),
) -> Layout | None:
    """Return the layout that the enabled tuners of `names` plan, or None if the mode or CPU set is impossible.

    `parts` holds the tuner and inputs of each group of devices, by default those of `facts`.
    """
    running = parameters.enabled.intersection(names, IRQ_TUNERS)
    cpu = facts.cpu
    try:
        placement = cpu_layout(cpu, parameters)
    except PlacementError:
        return None
    count = parameters.smp or 1
    broker = placement.broker if running else default_cpus(cpu)
    shards = _shard_cpus(cpu, broker, count)
    placed: list[tuple[str, str, int]] = []
    managed: dict[str, set[str]] = {}
    devices: dict[tuple[str, str], list[Setting]] = {}
    for part in parts or [(name, facts, parameters) for name in running]:
        devices.update(_device_settings(*part))
    for (kind, name), settings in sorted(devices.items(), key=lambda item: item[0][0] != "nic"):
        placed.append((kind, name, union(parse_mask(each.desired) for each in settings if each.changeable)))
        if paths := {each.path for each in settings if not each.changeable}:
            managed[name] = paths
    return Layout(
        mode=placement.mode,
        shards=count,
        broker_cpus=format_list(broker),
        isolated_cpus=format_list(cpu.isolated & cpu.online),
        banned_cpus=format_list(cpu.irq_banned),
        nodes=[
            NodeLayout(
                node=number,
                cpus=format_list(node),
                shard_cpus=format_list(shards & node),
                interrupts=[
                    DeviceCpus(device=name, kind=kind, cpus=format_list(mask & node))
                    for kind, name, mask in placed
                    if mask & node
                ],
            )
            for number, node in sorted(cpu.nodes.items())
        ],
        kernel_managed=ManagedIrqs(irqs=len(set().union(*managed.values())), devices=list(managed)),
    )


def _shard_cpus(cpu: CpuFacts, broker: int, count: int) -> int:
    """Return the CPUs that run shards. A single shard is pinned only if the set has isolated CPUs."""
    if count == 1 and not broker & cpu.isolated:
        return broker
    order = shard_order(
        cpus(broker),
        cores=map(cpus, cpu.cores),
        nodes=map(cpus, cpu.nodes.values()),
        isolated=cpus(cpu.isolated),
    )
    return union(1 << number for number in order[:count])


def _device_settings(
    tuner: str, facts: HostFacts, parameters: Parameters
) -> Iterator[tuple[tuple[str, str], list[Setting]]]:
    """Yield the kind and name of each device of a tuner, with the planned affinities of its active queues."""
    planned = {setting.path: setting for setting in TUNERS[tuner].plan(facts, parameters).settings}

    def settings(irqs: Sequence[int]) -> list[Setting]:
        return [planned[path] for irq in irqs if (path := facts.interrupts[irq].path) in planned]

    if TUNERS[tuner].device_kind == "nic":
        placement = device_placement(facts.cpu, parameters)
        for name in facts.nic_targets:
            queues = net.queue_irqs(facts, facts.nics[name], placement, parameters)
            yield ("nic", name), settings(queues.receive + queues.transmit)
    else:
        for name in facts.irq_disks:
            yield ("disk", name), settings(facts.disks[name].irqs)


def views(run: Run, layout: Layout | None) -> list[View]:
    """Return the layout's table for a terminal. A pipe gets none, because scripts parse the first table."""
    if layout is None or not summary.is_text_on_terminal(run):
        return []
    brief = summary.is_brief(run)
    rows = []
    for node in layout["nodes"]:
        uses = [("shards", parse_list(node["shard_cpus"]))]
        for kind, noun in (("nic", "NIC"), ("disk", "disk")):
            devices = [each for each in node["interrupts"] if each["kind"] == kind]
            uses += [
                (f"IRQs of {_names(names, noun, brief=brief)}", mask)
                for mask, names in _grouped(devices, brief=brief)
            ]
        rows += [{"node": node["node"], "use": use, "cpus": _cpu_list(mask)} for use, mask in uses]
    lines = [
        f"{label}: {_cpu_list(parse_list(text))}"
        for label, text in (
            ("Isolated CPUs", layout["isolated_cpus"]),
            ("CPUs banned in irqbalance", layout["banned_cpus"]),
        )
        if text
    ]
    if (managed := layout["kernel_managed"])["irqs"]:
        lines.append(
            f"The kernel places {counted(managed['irqs'], 'IRQ')} of {_names(managed['devices'], 'device', brief=brief)}."
        )
    caption = f"Planned CPU layout: {counted(layout['shards'], 'shard')}, IRQ mode {layout['mode']}"
    if any(":" in str(row["cpus"]) for row in rows):
        caption += " (0-6:2 means 0, 2, 4, 6)"
    return [Table(COLUMNS, rows, caption=caption), *([Text(*lines)] if lines else [])]


def _grouped(devices: Sequence[DeviceCpus], *, brief: bool) -> list[tuple[int, list[str]]]:
    """Group devices by their CPUs. If `brief`, too many groups become one."""
    groups: dict[int, list[str]] = {}
    for each in devices:
        groups.setdefault(parse_list(each["cpus"]), []).append(each["device"])
    if brief and len(groups) > DEVICES_MAX:
        return [(union(groups), [each["device"] for each in devices])]
    return list(groups.items())


def _names(names: Sequence[str], noun: str, *, brief: bool) -> str:
    return counted(len(names), noun) if brief and len(names) > DEVICES_MAX else ", ".join(names)


def _cpu_list(mask: int) -> str:
    """Format CPUs with spaces, at which a table can wrap."""
    return ", ".join(strided_ranges(mask)) or "none"
