"""The tuning intent: which tuners apply to which devices, under which CPU layout. Pure.

Every tuning command plans from the intent, so that all agree on what "tuned" means. Flags last until the next reboot,
or beyond it with --persist. `intent_file` stores the intent.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from rpk.tune.parameters import CONFIG_FILE, STATE_FILE
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

VERSION = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class TuneFlags:
    """The flags as given. An empty value defers to the intent, and then to redpanda.yaml."""

    mode: str = ""
    disks: tuple[str, ...] = ()
    nics: tuple[str, ...] = ()
    directories: tuple[str, ...] = ()
    cpu_set: str = ""
    reboot_allowed: bool = False
    write_back_cache: str = ""
    root: str = ""
    state_file: str = STATE_FILE


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """One tuner and the devices that it applies to. Without devices, the redpanda.yaml at `config` selects them."""

    tuner: str
    config: str = CONFIG_FILE
    nics: tuple[str, ...] = ()
    disks: tuple[str, ...] = ()
    directories: tuple[str, ...] = ()
    write_back_cache: str = ""
    boot_id: str | None = field(default=None, compare=False)
    """The boot in which the tuner last ran; None if it is known only from the boot service."""

    @classmethod
    def of(cls, tuner: str, flags: TuneFlags, config: str) -> Selection:
        """Return the selection that these flags make for a tuner."""
        kind = TUNERS[tuner].device_kind
        return cls(
            tuner=tuner,
            config=config,
            nics=flags.nics if kind == "nic" else (),
            disks=flags.disks if kind == "disk" else (),
            directories=flags.directories if kind == "disk" else (),
            write_back_cache=flags.write_back_cache if tuner == "disk_write_cache" else "",
        )

    @property
    def names_devices(self) -> bool:
        return bool(self.nics or self.disks or self.directories)

    @property
    def key(self) -> tuple[object, ...]:
        """The identity by which a selection replaces an earlier one."""
        return (self.tuner, self.nics, self.disks, self.directories, self.names_devices or self.config)


@dataclass(frozen=True, slots=True, kw_only=True)
class Tuning:
    """Selections in the order of their application, with the values of --mode and --cpu-set (empty: the default)."""

    mode: str = ""
    cpu_set: str = ""
    selections: tuple[Selection, ...] = ()

    @property
    def tuners(self) -> frozenset[str]:
        return frozenset(each.tuner for each in self.selections)

    def merged(self, later: Tuning) -> Tuning:
        """Return this tuning followed by `later`, whose layout counts only if it includes an IRQ tuner."""
        selections = _latest((*self.selections, *later.selections))
        return replace(later if later.tuners & IRQ_TUNERS else self, selections=selections)

    def without(self, names: Collection[str]) -> Tuning:
        """Return this tuning without the named tuners. The layout is removed with the last IRQ tuner."""
        kept = tuple(each for each in self.selections if each.tuner not in names)
        return Tuning().merged(replace(self, selections=kept))


@dataclass(frozen=True, slots=True, kw_only=True)
class Intent:
    """The tuning that a host should have now (`applied`) and after a reboot (`persisted`).

    configs: the tuning settings of each redpanda.yaml, for users who cannot read that file.
    journal_only: tuners that a release without an intent applied. Only the journal knows their values.
    """

    version: int = VERSION
    boot_id: str = ""
    applied: Tuning = field(default_factory=Tuning)
    persisted: Tuning = field(default_factory=Tuning)
    state_file: str = STATE_FILE
    configs: dict[str, dict[str, Any]] = field(default_factory=dict)
    journal_only: tuple[str, ...] = ()

    def in_boot(self, boot_id: str) -> Intent:
        """Return the intent of this boot. Unpersisted selections remain, so that status reports their loss."""
        if boot_id == self.boot_id:
            return self
        earlier = {each: each for each in self.applied.selections}
        persisted = tuple(earlier.get(each, each) for each in self.persisted.selections)
        return replace(
            self, boot_id=boot_id, applied=replace(self.persisted, selections=_latest((*earlier, *persisted)))
        )

    def in_effect(self) -> list[Selection]:
        """Return the selections that were applied in this boot or are persisted."""
        return [
            each
            for each in self.applied.selections
            if each.boot_id == self.boot_id or each in self.persisted.selections
        ]

    def select(self, tuner: str, flags: TuneFlags, config: str) -> tuple[Selection, ...]:
        """Return what a run of this tuner covers: the devices of the flags, or else the stored ones.

        Stored NICs replace the default ones, unless a reboot lost some. Stored disks add to those of the data directory.
        """
        given = Selection.of(tuner, flags, config)
        if given.names_devices or given.write_back_cache:
            return (given,)
        stored = [
            replace(each, config=config)
            for each in self.in_effect()
            if each.tuner == tuner
            and (each.names_devices or each.config == config)
            # Disabled flushes can lose data, so only an explicit --persist repeats them.
            and (each.write_back_cache != "off" or each in self.persisted.selections)
        ]
        has_lost = any(
            each.tuner == tuner and each not in self.in_effect() for each in self.applied.selections
        )
        return _latest(
            stored if stored and TUNERS[tuner].device_kind == "nic" and not has_lost else (given, *stored)
        )

    def after(self, run: Tuning, persisted: Collection[str]) -> Intent:
        """Return the intent after a run, in which the `persisted` tuners were given with --persist."""
        run = replace(run, selections=tuple(replace(each, boot_id=self.boot_id) for each in run.selections))
        # A run on the default devices replaces the selections that a reboot lost.
        current, renewed = self.in_effect(), {each.tuner for each in run.selections if not each.names_devices}
        kept = (each for each in self.applied.selections if each.tuner not in renewed or each in current)
        return replace(
            self,
            applied=replace(self.applied, selections=tuple(kept)).merged(run),
            persisted=self.persisted.merged(run.without(run.tuners.difference(persisted))),
        )

    def without(self, names: Collection[str]) -> Intent:
        """Return the intent after the named tuners are reverted."""
        return replace(self, applied=self.applied.without(names), persisted=self.persisted.without(names))


def _latest(selections: Iterable[Selection]) -> tuple[Selection, ...]:
    """Drop each selection that a later one replaces."""
    latest: dict[tuple[object, ...], Selection] = {}
    for each in selections:
        latest.pop(each.key, None)
        latest[each.key] = each
    return tuple(latest.values())


def with_devices_of(flags: TuneFlags, selections: Sequence[Selection]) -> TuneFlags:
    """Return the flags with the devices of all these selections."""
    return replace(
        flags,
        nics=tuple(dict.fromkeys(name for each in selections for name in each.nics)),
        disks=tuple(dict.fromkeys(name for each in selections for name in each.disks)),
        directories=tuple(dict.fromkeys(name for each in selections for name in each.directories)),
    )
