"""The tuning intent: which tuners apply to which devices, under which CPU layout. Pure.

Every tuning command plans from the intent, so that all agree on what "tuned" means. Flags last until the next reboot,
or beyond it with --persist. `intent_file` stores the intent.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from rpk.tune.irq.masks import parse_list
from rpk.tune.parameters import CONFIG_FILE, STATE_FILE
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

VERSION = 1
ALL = "all"


class Device(NamedTuple):
    """A NIC, disk or directory as a flag names it. An empty name means the default devices of its kind."""

    kind: str
    name: str


def cpu_mask(cpu_set: str) -> int | None:
    """Parse a value of --cpu-set; None is the default. Raises ValueError."""
    return None if cpu_set in (ALL, "") else parse_list(cpu_set)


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
    def devices(self) -> tuple[Device, ...]:
        kind = TUNERS[self.tuner].device_kind or ""
        return tuple(Device(kind, name) for name in self.nics + self.disks + self.directories or ("",))

    def only(self, devices: Iterable[Device]) -> Selection:
        """Return this selection reduced to some of its devices."""
        names = {each.name for each in devices}
        return replace(
            self,
            nics=tuple(name for name in self.nics if name in names),
            disks=tuple(name for name in self.disks if name in names),
            directories=tuple(name for name in self.directories if name in names),
        )

    @property
    def key(self) -> tuple[object, ...]:
        """The identity by which a selection replaces an earlier one."""
        return (self.tuner, self.nics, self.disks, self.directories, self.names_devices or self.config)


@dataclass(frozen=True, slots=True, kw_only=True)
class Tuning:
    """Selections in the order of their application, with the values of --mode and --cpu-set (empty: the default)."""

    mode: str = ""
    cpu_set: str = ""
    device_cpu_sets: tuple[tuple[Device, str], ...] = ()
    """The devices that were given another CPU set than `cpu_set`, sorted."""
    selections: tuple[Selection, ...] = ()

    @property
    def devices(self) -> set[Device]:
        return {device for each in self.selections for device in each.devices}

    @property
    def host_cpu_sets(self) -> tuple[int | None, ...]:
        """The value for `Parameters.host_cpu_sets`."""
        own = [text for _, text in self.device_cpu_sets]
        return tuple(dict.fromkeys(cpu_mask(text) for text in (self.cpu_set, *own) if text)) if own else ()

    def cpu_set_of(self, device: Device) -> str:
        return dict(self.device_cpu_sets).get(device, self.cpu_set)

    def cpu_set_scope(self, given: Iterable[Selection]) -> set[Device] | None:
        """Return the devices to which --cpu-set applies in a run of these selections, or None for the whole host."""
        placing = [each for each in given if each.tuner in IRQ_TUNERS]
        if not any(each.names_devices for each in placing):
            return None
        unnamed = {each.tuner for each in placing if not each.names_devices}
        placing += [each for each in self.selections if each.tuner in unnamed]
        return {device for each in placing for device in each.devices}

    def with_cpu_set(
        self, cpu_set: str, scope: Collection[Device] | None, replaced: Mapping[Device, Device] | None = None
    ) -> Tuning:
        """Return this tuning after --cpu-set was given for a scope. An empty value changes nothing.

        The broker gets the CPUs of every stored set, so only those of devices remain. `replaced` maps a device whose
        hardware is placed under other names to one of those.
        """
        if not cpu_set:
            return self
        replaced = replaced or {}
        placed = self.without(self.tuners - IRQ_TUNERS).devices
        sets = {each: self.cpu_set_of(each) for each in placed}
        sets |= dict.fromkeys(placed if scope is None else scope, cpu_set)
        held = {"", *(text for each, text in sets.items() if each not in replaced)}
        sets |= {each: sets[other] for each, other in replaced.items() if sets[each] not in held}
        sets = {each: text for each, text in self.device_cpu_sets if text in held} | sets
        used = set(sets.values())
        differing = {each: text for each, text in sets.items() if text != self.cpu_set}
        # Condition, the host's set, the devices' own sets. Later devices inherit the host's set.
        cases: tuple[tuple[bool, str, dict[Device, str]], ...] = (
            (scope is None or used == {cpu_set}, cpu_set.removesuffix(ALL), {}),
            (used <= {"", ALL}, "", {}),
            (self.cpu_set in used, self.cpu_set, differing),
            (True, "", sets),
        )
        shared, own = next((shared, own) for applies, shared, own in cases if applies)
        return replace(self, cpu_set=shared, device_cpu_sets=tuple(sorted(own.items())))

    def without_devices(self, devices: Collection[Device]) -> Tuning:
        """Return this tuning with the devices removed from its selections."""
        kept = (
            each.only(rest) for each in self.selections if (rest := set(each.devices).difference(devices))
        )
        return replace(self, selections=_latest(kept))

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
    retired: stored devices that were absent when their command was repeated without them. Their absence is no failure.
    journal_only: tuners that a release without an intent applied. Only the journal knows their values.
    """

    version: int = VERSION
    boot_id: str = ""
    applied: Tuning = field(default_factory=Tuning)
    persisted: Tuning = field(default_factory=Tuning)
    state_file: str = STATE_FILE
    configs: dict[str, dict[str, Any]] = field(default_factory=dict)
    journal_only: tuple[str, ...] = ()
    retired: tuple[Device, ...] = ()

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
        own = [each for each in self.applied.selections if each.tuner == tuner]
        current = [each for each in self.in_effect() if each.tuner == tuner]
        stored = [replace(each, config=config) for each in current if self._is_repeated(each, config)]
        replaces_defaults = TUNERS[tuner].device_kind == "nic" and stored and current == own
        return _latest(stored if replaces_defaults else (given, *stored))

    def _is_repeated(self, selection: Selection, config: str) -> bool:
        """Return whether a run with this redpanda.yaml and without flags repeats a stored selection."""
        if selection.write_back_cache == "off" and selection not in self.persisted.selections:
            return False  # disabled flushes can lose data, so only an explicit --persist repeats them
        return selection.names_devices or selection.config == config

    def without_devices(self, devices: Collection[Device], *, persist: bool) -> Intent:
        """Return the intent without these devices, until the next reboot unless `persist` is set."""
        return replace(
            self,
            applied=self.applied.without_devices(devices),
            persisted=self.persisted.without_devices(devices if persist else ()),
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
