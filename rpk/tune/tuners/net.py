"""The network tuner: NIC queue counts, IRQ affinity, receive and transmit steering, and backlogs."""

from itertools import zip_longest
from typing import TYPE_CHECKING

from rpk.tune.actions import Action, Comparison, SetChannels, SetNtuple
from rpk.tune.facts.nic import hardware_below
from rpk.tune.irq.masks import format_mask
from rpk.tune.irq.modes import PlacementError, near_device
from rpk.tune.irq.nic_queues import DRIVERS_WITH_CHANNELS, RSS_QUEUES_MAX, QueueIrqs, classify, spread
from rpk.tune.irq.topology import distribute
from rpk.tune.irq.topology import restrict as restrict_tree
from rpk.tune.layout import ban_notes, cpu_layout, device_placement
from rpk.tune.plan import Proposal, Refusal, Setting
from rpk.tune.tuners.affinity import affinity_settings, broker_settings
from rpk.tune.tuners.record import Tuner, number_setting

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.facts.nic import Nic
    from rpk.tune.irq.modes import Placement
    from rpk.tune.parameters import Parameters

FLOWS = 32_768
SOMAXCONN = 4096
SYN_BACKLOG = 4096
FLOW_TABLE = "/proc/sys/net/core/rps_sock_flow_entries"
BACKLOGS = (
    (FLOW_TABLE, FLOWS, "flow table size for receive flow steering (RFS)"),
    ("/proc/sys/net/core/somaxconn", SOMAXCONN, "backlog of connections waiting to be accepted"),
    ("/proc/sys/net/ipv4/tcp_max_syn_backlog", SYN_BACKLOG, "backlog of half-open connections"),
)


def power_of_two(count: int) -> int:
    """Round a flow count up to a power of two, as the kernel does. 0 stays 0."""
    return 1 << (count - 1).bit_length() if count > 0 else 0


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose settings for each selected NIC under one mode, followed by the host-wide backlogs."""
    if facts.nic_problems:
        return Proposal(unsupported="; ".join(facts.nic_problems))
    settings: list[Setting] = []
    actions: list[Action] = []
    refused: list[Refusal] = []
    ban: list[int] = []
    try:
        placement = device_placement(facts.cpu, parameters)
    except PlacementError as error:
        return Proposal(unsupported=str(error))
    for name in facts.nic_targets:
        nic = facts.nics[name]
        queues, change = channel_count(nic, placement, parameters)
        if change is not None:
            actions.append(change)
        irqs = queue_irqs(facts, nic, placement, parameters)
        # Ban only the IRQs that are placed here; irqbalance keeps the rest.
        ban += (*irqs.receive, *irqs.transmit, *irqs.idle)
        settings += _interrupts(facts, nic, placement, parameters)
        steering, uses_rfs = _receive(facts, nic, placement, parameters, queues)
        settings += steering
        settings += _transmit(facts, nic, placement, None if change is None else queues)
        if nic.ntuple is False and nic.driver in NTUPLE_DRIVERS and placement.mode == "mq" and uses_rfs:
            actions.append(
                SetNtuple(
                    interface=name, old=False, new=True, why="accelerated RFS; may briefly take the NIC down"
                )
            )
    settings += [
        setting
        for path, desired, why in BACKLOGS
        if (setting := number_setting(facts, path, desired, why)) is not None
    ]
    notes = () if facts.nic_targets else ("no network interface is selected; tuning only the backlogs",)
    return Proposal(
        settings=tuple(settings),
        actions=tuple(actions),
        refused=tuple(refused),
        ban_irqs=tuple(sorted(ban)),
        broker_settings=broker_settings(cpu_layout(facts.cpu, parameters)),
        notes=(*notes, *ban_notes(facts.cpu, parameters)),
        warnings=tuple(
            f"found no queue IRQs of {name}, so they are not placed; check that the interface is up, "
            "and that /proc/interrupts lists them under its name"
            for name in facts.nic_targets
            if facts.nics[name].has_unknown_irqs
        ),
    )


NTUPLE_DRIVERS = ("ice", "mlx5_core", "bnxt_en")
"""Drivers with accelerated RFS, which needs ntuple filters.

ixgbe and i40e steer flows by themselves (ATR). On ixgbe, enabling ntuple disables that and resets the NIC.
"""


def channel_count(nic: Nic, placement: Placement, parameters: Parameters) -> tuple[int, SetChannels | None]:
    """Return the NIC's resulting receive queue count, and the action, if any, that sets one queue per interrupt CPU."""
    queues = nic.receive_queues
    channels = nic.channels
    allowed = parameters.dedicated_allowed or placement.mode == "dedicated"
    if channels is None or nic.driver not in DRIVERS_WITH_CHANNELS or not allowed:
        return queues, None
    served = placement.interrupts.bit_count()
    old = (channels.combined, channels.rx, channels.tx)
    if channels.combined_max:
        new = (min(channels.combined_max, served), channels.rx, channels.tx)
    else:
        new = (channels.combined, min(channels.rx_max, served), min(channels.tx_max, served))
    count = new[0] or new[1]
    if new == old or not count:
        return count or queues, None
    return count, SetChannels(interface=nic.name, old=old, new=new, why="one queue per interrupt CPU")


def queue_irqs(facts: HostFacts, nic: Nic, placement: Placement, parameters: Parameters) -> QueueIrqs:
    """Group the NIC's IRQs by the queues that it has after tuning."""
    queues, change = channel_count(nic, placement, parameters)
    return classify(
        {irq: facts.interrupts[irq].label for irq in nic.irqs},
        rx_queues=min(queues, RSS_QUEUES_MAX.get(nic.driver, queues)),
        tx_queues=len(nic.tx) if change is None else queues,
    )


def _interrupts(facts: HostFacts, nic: Nic, placement: Placement, parameters: Parameters) -> list[Setting]:
    """Place the NIC's IRQs together with those of its bond's other ports, also if these are not selected.

    The ports alternate, so each spans all the CPUs: in an active-backup bond, one carries all the traffic.
    """
    ports = {
        name: queue_irqs(facts, facts.nics[name], placement, parameters) for name in _ports_with(facts, nic)
    }
    own = ports[nic.name]
    near = near_device(facts.cpu, placement.interrupts, nic.numa_node, len(own.receive))
    kinds = zip(*((each.receive, each.transmit, each.idle) for each in ports.values()), strict=True)
    groups = [[irq for row in zip_longest(*kind) for irq in row if irq is not None] for kind in kinds]
    pairs = [pair for pair in spread(facts.cpu.tree, near, groups) if pair[0] in nic.irqs]
    return affinity_settings(facts, pairs, f"{nic.name} interrupts, mode {placement.mode}")


def _ports_with(facts: HostFacts, nic: Nic) -> list[str]:
    """Return the NIC and the other ports of its bond that have their own IRQs on its NUMA node, by name."""
    below = (hardware_below(facts.nics, upper) for upper in facts.nics)
    others = (facts.nics[name] for ports in below if nic.name in ports for name in ports)
    near = (
        each for each in others if each.numa_node == nic.numa_node and set(each.irqs).isdisjoint(nic.irqs)
    )
    return sorted({nic.name, *(each.name for each in near)})


def _receive(
    facts: HostFacts, nic: Nic, placement: Placement, parameters: Parameters, queues: int
) -> tuple[list[Setting], bool]:
    """Return the RPS and RFS settings, and whether RFS is on. Both are off if every CPU has a receive queue."""
    live = [queue for queue in nic.rx if queue.index < queues]
    # The kernel drops isolated CPUs from rps_cpus. Banned ones are left out because RPS interrupts its target.
    targets = placement.compute & ~facts.cpu.isolated & ~facts.cpu.irq_banned
    receiving = min(len(live), RSS_QUEUES_MAX.get(nic.driver, len(live)))
    enough = placement.mode == "mq" and receiving >= targets.bit_count()
    off = enough or not targets or not parameters.rps_rfs_allowed
    mask = 0 if off else targets
    flows = 0 if off or not live else power_of_two(FLOWS // len(live))
    why = "every CPU has a receive queue" if enough else "distributes packets across the broker's CPUs"
    if off and not enough:
        why = (
            "the broker's CPUs are isolated or banned in irqbalance"
            if parameters.rps_rfs_allowed
            else "rpk.allow_rps_rfs_tuner is false"
        )
    settings = []
    for queue in live:
        if queue.rps_cpus is not None:
            settings.append(
                Setting(
                    path=f"{queue.path}/rps_cpus", comparison=Comparison.MASK, current=queue.rps_cpus,
                    desired=format_mask(mask), why=why,
                )
            )  # fmt: skip
        if queue.rps_flow_cnt is not None:
            settings.append(
                Setting(
                    path=f"{queue.path}/rps_flow_cnt", comparison=Comparison.NUMBER,
                    current=queue.rps_flow_cnt, desired=str(flows),
                    why="steers packets to the thread that reads the socket" if flows else why,
                )
            )  # fmt: skip
    return settings, flows > 0


def _transmit(facts: HostFacts, nic: Nic, placement: Placement, left: int | None) -> list[Setting]:
    """Return XPS settings that give each transmit queue its own CPUs. `left` is the new queue count, if it changes."""
    live = [queue for queue in nic.tx if queue.xps_cpus is not None and (left is None or queue.index < left)]
    base = placement.compute | placement.interrupts
    shares = distribute(restrict_tree(facts.cpu.tree, base), len(live))
    return [
        Setting(
            path=f"{queue.path}/xps_cpus",
            comparison=Comparison.MASK,
            current=queue.xps_cpus or "0",
            desired=format_mask(mask),
            why="one transmit queue per group of CPUs",
        )
        for queue, mask in zip(live, shares, strict=True)
    ]


TUNER = Tuner(
    name="net",
    key="tune_network",
    summary="Distribute network IRQs and packets across CPUs, and raise backlogs.",
    what="For each NIC that the broker listens on (bonds and VLANs are resolved to their hardware devices): bans its IRQs in "
    "irqbalance, assigns them by mode (mq, sq, sq-split, dedicated), and sets RPS, RFS and XPS. Dedicated mode also sets "
    "one queue per interrupt CPU. Raises net.core.rps_sock_flow_entries to 32768, and somaxconn and tcp_max_syn_backlog "
    "to 4096. Writes the remaining CPUs to the node tuner state file, which the broker uses to pin its shards. "
    "In mq mode with RFS, enables ntuple filters for accelerated RFS on ice, mlx5 and bnxt NICs.",
    why="By default, one CPU may handle the packets of all connections, and bursts of new connections may be refused.",
    risk="The sq and dedicated modes help only if the broker stays off the interrupt CPUs. Changing the queue count briefly "
    "takes the NIC down, and enabling ntuple may.",
    device_kind="nic",
    places_irqs=True,
    plan=plan,
)
