"""Classify the IRQs of a NIC by their names, and spread those of the active queues across CPUs."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from rpk.tune.irq.topology import CpuSet, distribute_single, restrict

RSS_QUEUES_MAX = {"ixgbe": 16, "ixgbevf": 4, "i40e": 64, "i40evf": 16, "iavf": 16}
"""The maximum number of RSS receive queues by driver, regardless of the number of interrupts."""
DRIVERS_WITH_CHANNELS = ("ena", "virtio_net", "virtio", "gve", "gvnic", "mlx5_core", "mana")
"""Drivers whose queue counts may be set."""

_CONTROL = re.compile(r"[-_:.](?:event|async|config|mgmn?t|misc|mbx|mailbox|ctrl|cmd|pages|fdir|hwc)", re.I)
_XEN_CHIP = re.compile(r"xen-[\w-]+ ?-event")
"""The prefix that Xen adds to every IRQ label, before the driver's name for it."""
_QUEUE = re.compile(
    r"[-_:.(](?:tx-?rx|rx-?tx|rx|tx|input|output|fp|comp|queue|q|ntfy-block|ntfy-blk)[-_. ]?(\d+)", re.I
)
_NUMBERED = re.compile(r"-(\d+)(?:@\S*)?$")
"""The fallback for drivers that only number their IRQs, such as mlx4 and sfc."""
_TRANSMIT = re.compile(r"(?<!rx)[-_](?:tx|output)(?![-_]?rx)(?![a-z])", re.I)


@dataclass(frozen=True, slots=True, kw_only=True)
class QueueIrqs:
    """The IRQs that carry packets, each group in queue order. `receive` includes combined queues."""

    receive: tuple[int, ...]
    transmit: tuple[int, ...]
    idle: tuple[int, ...]


def classify(labels: Mapping[int, str], *, rx_queues: int, tx_queues: int) -> QueueIrqs:
    """Group a NIC's IRQs, given the number of active queues (0 if unknown). Control IRQs are omitted.

    Drivers allocate IRQs for their maximum queue count and use the first ones. Some number them from 1.
    """
    data = {irq: label for irq, label in labels.items() if not is_control(label)}
    indexes = _indexes(_QUEUE, data) or _indexes(_NUMBERED, data)
    if not indexes:
        return QueueIrqs(receive=tuple(sorted(data or labels)), transmit=(), idle=())
    irqs = sorted(indexes, key=lambda irq: (indexes[irq], irq))
    if all("ntfy-bl" in labels[irq] for irq in irqs):
        transmit = irqs[: len(irqs) // 2]  # gve numbers its transmit blocks first
    else:
        transmit = [irq for irq in irqs if _TRANSMIT.search(labels[irq])]
    receive = [irq for irq in irqs if irq not in transmit]
    rx_count, tx_count = rx_queues or len(receive), tx_queues or len(transmit)
    idle = {*receive[rx_count:], *transmit[tx_count:]}
    return QueueIrqs(
        receive=tuple(receive[:rx_count]),
        transmit=tuple(transmit[:tx_count]),
        idle=tuple(irq for irq in irqs if irq in idle),
    )


def is_control(label: str) -> bool:
    """Return whether the IRQ with this label carries no packets."""
    return _CONTROL.search(_XEN_CHIP.sub("", label)) is not None


def _indexes(pattern: re.Pattern[str], labels: Mapping[int, str]) -> dict[int, int]:
    return {irq: int(match[1]) for irq, label in labels.items() if (match := pattern.search(label))}


def spread(tree: CpuSet, mask: int, groups: Sequence[Sequence[int]]) -> list[tuple[int, int]]:
    """Return (IRQ, mask of one CPU) pairs. Each group is spread separately, so idle IRQs never displace active ones."""
    part = restrict(tree, mask)
    return sorted(
        pair for group in groups for pair in zip(group, distribute_single(part, len(group)), strict=True)
    )
