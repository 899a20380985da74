"""Interrupts and packet steering, compared with what the tuners would do now."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from rpk.out.wording import and_more
from rpk.tune.checks.row import Row, boolean, tuner_fix
from rpk.tune.facts.host import HostFacts
from rpk.tune.irq.irqbalance_file import banned
from rpk.tune.parameters import Parameters
from rpk.tune.plan import Setting
from rpk.tune.tuners import disk_irq, net

_DISK_CONTROL = re.compile(r"(?<!,) (?:virtio\d+-(?:config|control|event)|nvme\d+q0)$", re.ASCII)
"""The label of a disk's IRQ that completes no requests. The names on a shared IRQ are separated by commas."""


def check_interrupts(facts: HostFacts, parameters: Parameters) -> list[Row]:
    """Check the queues of the disks and of each NIC. Kernel-managed interrupts pass, because they cannot be moved."""
    disk = disk_irq.plan(facts, parameters)
    queues = [irq for irq in disk.ban_irqs if not _DISK_CONTROL.search(facts.interrupts[irq].label)]
    paths = {facts.interrupts[irq].path for irq in queues}
    affinities = [each for each in disk.settings if each.path in paths]
    rows = [
        _bans(facts, "disk_irq_bans", "Disk IRQs banned from irqbalance", queues, "disk_irq"),
        _settings(
            "disk_irq_affinity", "Disk IRQs affinity set", affinities, "disk_irq",
            unknown=disk.unsupported is not None,
        ),
    ]  # fmt: skip
    for name in facts.nic_targets:
        proposal = net.plan(replace(facts, nic_targets=(name,)), parameters)
        settings = [each for each in proposal.settings if f"/{name}/" in each.path or "/irq/" in each.path]
        groups = {
            ending: [each for each in settings if each.path.endswith(ending)]
            for ending in ("smp_affinity", "rps_flow_cnt", "xps_cpus", "rps_cpus")
        }
        rows += [
            _settings("nic_irq_affinity", f"NIC {name} IRQ affinity set", groups["smp_affinity"], "net"),
            _bans(facts, "nic_irq_bans", f"NIC {name} IRQ affinity not balanced", proposal.ban_irqs, "net"),
            _settings("rfs", f"NIC {name} RFS set", groups["rps_flow_cnt"], "net", nic=name),
            _settings("xps", f"NIC {name} XPS set", groups["xps_cpus"], "net", nic=name),
            _settings("rps", f"NIC {name} RPS set", groups["rps_cpus"], "net", nic=name),
        ]
    return rows


def _settings(
    name: str,
    condition: str,
    settings: Sequence[Setting],
    tuner: str,
    *,
    nic: str = "",
    unknown: bool = False,
) -> Row:
    wrong = [each for each in settings if not each.satisfied and each.changeable]
    # No such file (one transmit queue has no xps_cpus) means nothing to set.
    passed = None if unknown else not wrong
    current = None
    if wrong:
        _, owner, attribute = wrong[0].path.rsplit("/", 2)
        subject = (
            f"IRQ {owner}: affinity mask" if attribute == "smp_affinity" else f"{nic} {owner}: {attribute}"
        )
        current = f"{subject} is {wrong[0].current}, expected {wrong[0].desired}{and_more(wrong)}"
    return boolean(
        name,
        condition,
        passed,
        tuner_fix(tuner),
        current=current,
        failure=condition.removesuffix(" set") + " is not set",
    )


def _bans(facts: HostFacts, name: str, condition: str, irqs: Sequence[int], tuner: str) -> Row:
    irqbalance = facts.irqbalance
    if not irqbalance.running:
        return boolean(name, condition, True, "", current="true (irqbalance is not running)")
    missing = sorted(set(irqs) - banned(irqbalance.text, irqbalance.key))
    return boolean(
        name,
        condition,
        not missing,
        tuner_fix(tuner),
        failure=f"irqbalance can move {'NIC' if tuner == 'net' else 'disk'} IRQs",
        current=f"IRQ {','.join(map(str, missing))}: managed by irqbalance, expected banned"
        if missing
        else None,
    )
