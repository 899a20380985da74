"""Reconciles journal entries after a reboot: values that the boot files reapply, and bans of renumbered IRQs."""

from collections.abc import Sequence
from dataclasses import replace

from rpk.system.host import HostReader
from rpk.tune import persist
from rpk.tune.actions import SwitchUnit, WriteFile, WriteValue
from rpk.tune.facts.interrupts import Irqbalance
from rpk.tune.irq.irqbalance_file import banned
from rpk.tune.journal import Entry, Journal
from rpk.tune.plan import Step
from rpk.tune.tuners import fstrim
from rpk.tune.verify import read_back


def set_by_boot_files(host: HostReader, entry: Entry) -> bool:
    """Return whether the sysctl.d file or the udev rules set the entry's value, or systemd starts its timer."""
    if isinstance(entry.action, SwitchUnit):
        return entry.action.unit in host.names(fstrim.WANTS)
    if not isinstance(entry.action, WriteValue):
        return False
    disk, _ = persist.queue_attribute(entry.action.path)
    return persist.sets_at_boot(
        entry.action.path,
        sysctl=host.read(persist.SYSCTL) or "",
        udev=host.read(persist.UDEV) or "",
        serial=host.device_property("block", disk, "ID_SERIAL") if disk else "",
    )


def in_this_boot(host: HostReader, entries: Sequence[Entry], boot_id: str) -> list[Entry]:
    """Return the entries, with those that the boot files have reapplied assigned to this boot."""
    return [
        replace(entry, boot_id=boot_id) if _reapplied(host, entry, boot_id) else entry for entry in entries
    ]


def move_to_this_boot(host: HostReader, journal: Journal, boot_id: str) -> None:
    """Move reapplied entries to this boot. They hold the only record of the value from before tuning."""
    for entry in journal.entries():
        if _reapplied(host, entry, boot_id):
            step = Step(tuner=entry.tuner, action=entry.action, owners=entry.owners)
            (step_id,) = journal.intend(boot_id, [step])
            journal.done(step_id, None, entry.companions_after)
            journal.dropped(entry.ids)


def stale_bans(entries: Sequence[Entry], irqbalance: Irqbalance, boot_id: str) -> frozenset[int]:
    """Return the IRQs that rpk banned and has not moved in this boot. The operator's own bans are never included."""
    edits = (entry for entry in entries if entry.action.target == irqbalance.config)
    ours = {irq for entry in edits for irq in own_bans(entry, irqbalance.key)}
    moved = {entry.action.target for entry in entries if entry.boot_id == boot_id}
    return frozenset(irq for irq in ours if f"/proc/irq/{irq}/smp_affinity" not in moved)


def own_bans(entry: Entry, key: str) -> set[int]:
    """Return the IRQs that the writes of a journal entry have banned in the variable `key`."""
    ours: set[int] = set()
    for action in reversed(entry.known):
        if isinstance(action, WriteFile):
            old, new = (banned(file.text if file else "", key) for file in (action.old, action.new))
            ours = ours & new | new - old
    return ours


def _reapplied(host: HostReader, entry: Entry, boot_id: str) -> bool:
    return entry.lost(boot_id) and set_by_boot_files(host, entry) and read_back(host, entry.action).is_new
