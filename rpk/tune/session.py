"""Builds the `Session` of a tune command from its flags, the stored intent and redpanda.yaml."""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from rpk.config.keys import suggestion
from rpk.config.lists import comma_separated
from rpk.config.node_file import MISSING_HINT
from rpk.config.run import Run
from rpk.config.scalars import as_bool, as_int
from rpk.config.sizes import size_bytes
from rpk.config.yaml_file import read_mapping
from rpk.out.errors import ConfigError, OperationFailed, UsageError
from rpk.system import paths
from rpk.system.host import HostReader
from rpk.system.host_writer import HostWriter
from rpk.tune import config_copy
from rpk.tune import parameters as defaults
from rpk.tune.absent_devices import absent_devices, devices_to_forget, kept_devices, retired_devices
from rpk.tune.facts.cpu import probe_cpu
from rpk.tune.facts.files import snapshot
from rpk.tune.facts.host import HostFacts, ProbeRequest, probe_host
from rpk.tune.facts.state_file import parse_state
from rpk.tune.grub import BLS_ENTRIES, DROP_INS
from rpk.tune.intent import ALL, Device, Intent, Selection, TuneFlags, Tuning, cpu_mask, with_devices_of
from rpk.tune.intent_file import intent_of_boot_unit, read_intent
from rpk.tune.irq.modes import PlacementError, parse_mode
from rpk.tune.layout import CpuLayout, cpu_layout
from rpk.tune.parameters import Parameters
from rpk.tune.persist import DIRECTORIES, LINK
from rpk.tune.persist import FILES as PERSIST_FILES
from rpk.tune.tuners import cpu_latency
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

if TYPE_CHECKING:
    from typer import Context

__all__ = ["ALL", "TuneFlags"]

WRITE_BACK_CACHE = {"": None, "on": True, "off": False}
PARAMETER_KEYS = (
    "allow_dedicated_interrupt_mode", "allow_rps_rfs_tuner", "ballast_file_path", "ballast_file_size", "coredump_dir",
    "cores_per_dedicated_interrupt_core", "engine", "keep_cpu_boost", "smp", *(each.key for each in TUNERS.values()),
)  # fmt: skip
"""The keys of the `rpk` section that tuning reads. The intent publishes them, so none may hold a secret."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Session:
    """The host, configuration, parameters and probe request of a tune command."""

    host: HostWriter
    config_path: str
    config: Mapping[str, Any]
    """The whole redpanda.yaml; empty when there is none."""
    has_config_file: bool
    parameters: Parameters
    request: ProbeRequest
    """Covers the devices of all tuners."""
    intent: Intent
    flags: TuneFlags
    """The flags, with the mode and CPU set that are in effect; empty for their defaults."""
    layout: Tuning
    """The mode and CPU sets after this run, with the selections in effect before it."""
    forgotten: frozenset[Device]
    """The absent devices that this run removes. `intent` already lacks them."""
    kept: Sequence[Device]
    """The absent devices that stay stored although this run names others of their kind. It does not fail on them."""
    retired: frozenset[Device]
    """The absent devices on which neither this run nor a later one fails."""

    @property
    def stored_config_path(self) -> str:
        """The absolute path of redpanda.yaml within the host's tree. A unit's copy stands for its original."""
        path = os.path.abspath(self.config_path)
        path = path.removeprefix(self.host.root) if path.startswith(f"{self.host.root}/") else path
        return config_copy.original_of(self.host, path)

    @property
    def data_directory(self) -> str:
        return _data_directory(_section(self.config, "redpanda", self.config_path))

    @property
    def changes_layout(self) -> bool:
        applied = self.intent.applied
        return replace(self.layout, selections=applied.selections) != applied

    def selections(self, names: Sequence[str]) -> list[Selection]:
        """Return what a run of these tuners covers. A new CPU layout also moves the interrupts placed earlier."""
        config = self.stored_config_path
        named = [each for name in names for each in self.intent.select(name, self.flags, config)]
        placing = IRQ_TUNERS & self.parameters.enabled
        if not (self.changes_layout and placing.intersection(names)):
            return named
        present = Tuning(selections=tuple(self.intent.in_effect())).without_devices(self.kept)
        placed = (replace(each, config=config) for each in present.selections if each.tuner in placing)
        return [*(each for each in placed if each not in named), *named]

    def parts(self, selections: Sequence[Selection]) -> Iterator[tuple[str, ProbeRequest, Parameters]]:
        """Yield the tuner and inputs of each group of devices that is planned together.

        A group shares a CPU set. Stored devices that are absent form their own, so that the rest are still tuned.
        Retired ones are in none.
        """
        absent = absent_devices(self.host, self.intent.applied.selections)
        for each in selections:
            groups: dict[tuple[str, bool], list[Device]] = {}
            for device in (device for device in each.devices if device not in self.retired):
                cpu_set = self.layout.cpu_set_of(device) if each.tuner in IRQ_TUNERS else self.flags.cpu_set
                groups.setdefault((cpu_set, device in absent), []).append(device)
            cache = WRITE_BACK_CACHE[each.write_back_cache]
            for (cpu_set, _), devices in groups.items():
                parameters = replace(self.parameters, cpu_set=cpu_mask(cpu_set), write_back_cache=cache)
                yield each.tuner, self.request_for(each.only(devices)), parameters

    def request_for(self, selection: Selection) -> ProbeRequest:
        """Return the probe request, reduced to the devices of one selection."""
        kind = TUNERS[selection.tuner].device_kind
        if kind == "nic":
            return replace(self.request, nics=selection.nics or None)
        if kind is None:
            return self.request
        return replace(
            self.request,
            disks=selection.disks,
            directories=selection.directories if selection.names_devices else (self.data_directory,),
            use_existing_ancestor=not selection.names_devices,
        )

    def public_config(self) -> dict[str, Any]:
        """Return the part of redpanda.yaml that plans depend on."""
        return public_config(self.config, self.config_path)

    def cpu_layout(self) -> CpuLayout | None:
        """Return the host's CPU layout, or None if the mode or a CPU set is impossible."""
        try:
            return cpu_layout(probe_cpu(self.host), self.parameters)
        except PlacementError:
            return None

    def facts(self) -> HostFacts:
        """Probe the host. The result is not cached."""
        return probe_host(self.host, self.request)


def public_config(config: Mapping[str, Any], path: str) -> dict[str, Any]:
    """Return the part of the redpanda.yaml at `path` that plans depend on. It has no secrets."""
    tuned, node = _section(config, "rpk", path), _section(config, "redpanda", path)
    listeners = [{"address": address} for address in listen_addresses(node)]
    return {
        "redpanda": {"data_directory": _data_directory(node), "kafka_api": listeners},
        "rpk": {key: tuned[key] for key in PARAMETER_KEYS if key in tuned},
    }


def split(args: Sequence[str] | None) -> tuple[str, ...]:
    """Flatten repeated comma-separated flag values."""
    return tuple(comma_separated(args))


def given_cpu_set(context: Context, value: str) -> str:
    """Return the value of --cpu-set, or an empty string if the flag is absent: only an explicit `all` resets it."""
    source = context.get_parameter_source("cpu_set")
    return "" if source is None or source.name == "DEFAULT" else value


def open_session(
    run: Run, choices: TuneFlags, names: Sequence[str] = tuple(TUNERS), *, persist: bool = False
) -> Session:
    """Read redpanda.yaml, the intent and the flags of a run of `names`. Raises ConfigError or UsageError for invalid input."""
    if choices.root and not os.path.isdir(choices.root):
        raise UsageError(f"--root {choices.root} is not a directory")
    host = HostWriter(choices.root or "/")
    path = run.options.config or paths.redpanda_yaml(run.environment)
    if choices.root and not run.options.config:
        path = host.at(defaults.CONFIG_FILE)
    config = read_mapping(path)
    if config is None and run.options.config:
        raise ConfigError(f"file {path} does not exist", hint=MISSING_HINT)
    try:
        intent = read_intent(host)
    except OperationFailed as error:
        # This must not keep a broker from starting. Applying tuners reads the intent again, and fails.
        run.out.warning(f"the stored tuning is unavailable: {error.message}")
        intent = intent_of_boot_unit(host)
    return _session(host, intent, choices, path, config, names=names, persist=persist)


def stored_sessions(host: HostWriter, intent: Intent) -> list[Session]:
    """Return a session for each redpanda.yaml of the intent, latest last. Its stored settings replace a file that
    is missing or unreadable.
    """
    sessions = []
    for path in dict.fromkeys(each.config for each in reversed(intent.applied.selections)):
        readable = os.access(host.at(path), os.R_OK)
        config = (
            read_mapping(host.at(path)) if readable or path not in intent.configs else intent.configs[path]
        )
        sessions.append(
            _session(host, intent, TuneFlags(state_file=intent.state_file), host.root + path, config)
        )
    return sessions[::-1]


def _session(
    host: HostWriter,
    intent: Intent,
    choices: TuneFlags,
    path: str,
    config: Mapping[str, Any] | None,
    *,
    names: Sequence[str] = (),
    persist: bool = False,
) -> Session:
    has_config_file = config is not None
    config = config or {}
    tuned = _section(config, "rpk", path)
    node = _section(config, "redpanda", path)
    data = _data_directory(node)
    choices = replace(
        choices,
        mode=choices.mode or intent.applied.mode,
        directories=tuple(os.path.abspath(each) if host.is_machine else each for each in choices.directories),
    )
    parameters = read_parameters(tuned, choices, path, data)
    given = [Selection.of(name, choices, path) for name in names]
    running = [each for each in given if each.tuner in parameters.enabled]
    forgotten = devices_to_forget(host, intent, running, persist=persist)
    intent = intent.without_devices(forgotten, persist=persist)
    layout = Tuning(
        mode=parameters.mode or "",
        cpu_set=intent.applied.cpu_set,
        device_cpu_sets=tuple(each for each in intent.applied.device_cpu_sets if each[0] not in forgotten),
        selections=tuple(intent.in_effect()),
    )
    named = bool(choices.disks or choices.directories)
    retired = retired_devices(host, intent, running, persist=persist)
    selections = Tuning(selections=tuple(intent.in_effect())).without_devices(retired).selections
    stored = with_devices_of(choices, selections)
    default_nics = any(TUNERS[each.tuner].device_kind == "nic" and not each.nics for each in selections)
    request = ProbeRequest(
        directories=choices.directories if named else tuple(dict.fromkeys((data, *stored.directories))),
        disks=choices.disks if named else stored.disks,
        use_existing_ancestor=not named,
        nics=choices.nics or (() if default_nics else stored.nics) or None,
        listen=tuple(listen_addresses(node)),
        files=(
            *(path for each in TUNERS.values() for path in each.files),
            choices.state_file,
            *PERSIST_FILES,
            *cpu_latency.probed_files(host),
        ),
        conf_directories=(BLS_ENTRIES, DROP_INS),
        present=(
            *(path for each in TUNERS.values() for path in each.paths),
            "/etc/systemd",
            *DIRECTORIES,
            LINK,
        ),
        ballast_path=parameters.ballast_path,
        ballast_bytes=parameters.ballast_bytes,
    )
    session = Session(
        host=host,
        config_path=path,
        config=config,
        has_config_file=has_config_file,
        parameters=parameters,
        request=request,
        intent=intent,
        flags=choices,
        layout=layout,
        forgotten=forgotten,
        kept=kept_devices(host, intent, running),
        retired=retired,
    )
    if choices.cpu_set:
        layout = _layout_with_cpu_set(session, running, persist=persist)
    return replace(
        session,
        parameters=replace(parameters, cpu_set=cpu_mask(layout.cpu_set), host_cpu_sets=layout.host_cpu_sets),
        flags=replace(
            choices, mode=layout.mode, cpu_set=(choices.cpu_set or layout.cpu_set).removesuffix(ALL)
        ),
        layout=layout,
    )


def _layout_with_cpu_set(session: Session, running: Sequence[Selection], *, persist: bool) -> Tuning:
    """Return the session's layout after the devices of a run got its --cpu-set."""
    layout, persisted, cpu_set = session.layout, session.intent.persisted, session.flags.cpu_set
    scope = layout.cpu_set_scope(running)
    if scope is None:
        return layout.with_cpu_set(cpu_set, None)
    if absent := absent_devices(session.host, running):
        # A mistyped name is not stored, and the run that fails on it replaces nothing.
        return layout.with_cpu_set(cpu_set, scope - (absent - layout.devices))
    replaced = _replaced_devices(session, running, scope)
    if not persist and scope <= persisted.devices and cpu_set in map(persisted.cpu_set_of, scope):
        # The boot service restores the persisted layout, even if a default device comes up late.
        replaced = {
            each: other
            for each, other in replaced.items()
            if each not in persisted.devices or persisted.cpu_set_of(each) != layout.cpu_set_of(each)
        }
    return layout.with_cpu_set(cpu_set, scope, replaced)


def _replaced_devices(
    session: Session, running: Sequence[Selection], scope: Collection[Device]
) -> dict[Device, Device]:
    """Map each device whose hardware is all placed by later ones to one of those. The scope is placed last.

    The defaults, a bond, a directory and a link can all select the same hardware as a device's own name.
    """
    stored = [each for each in session.layout.selections if each.tuner in IRQ_TUNERS]
    order = [device for each in stored for device in each.devices if device not in scope]
    if not order:
        return {}
    placing = (each for each in (*stored, *running) if each.tuner in IRQ_TUNERS)
    hardware = {}
    for device, selection in {device: each for each in placing for device in each.devices}.items():
        facts = probe_host(session.host, session.request_for(selection.only([device])))
        hardware[device] = facts.nic_targets if device.kind == "nic" else facts.irq_disks
    owners = {(each.kind, name): each for each in (*order, *sorted(scope)) for name in hardware[each]}
    return {
        each: owners[each.kind, hardware[each][0]]
        for each in order
        if hardware[each] and each not in owners.values()
    }


def _data_directory(node: Mapping[str, Any]) -> str:
    return str(node.get("data_directory") or defaults.DATA_DIRECTORY)


def read_parameters(tuned: Mapping[str, Any], choices: TuneFlags, path: str, data: str) -> Parameters:
    """Build the parameters from the `rpk` section and the flags. The ballast file defaults to the data directory."""
    try:
        mode = parse_mode(choices.mode)
    except ValueError as error:
        raise UsageError(f"--mode {error}") from error
    try:
        cpu_set = cpu_mask(choices.cpu_set)
    except ValueError as error:
        raise UsageError(f"--cpu-set {error}", hint="use OS CPU numbers, such as 0-3,7, or all") from error
    if choices.write_back_cache not in WRITE_BACK_CACHE:
        raise UsageError(f"--write-back-cache must be on or off, not {choices.write_back_cache}")
    ratio = as_int(tuned.get("cores_per_dedicated_interrupt_core"))
    smp = as_int(tuned.get("smp"))
    return Parameters(
        mode=mode,
        cpu_set=cpu_set,
        reboot_allowed=choices.reboot_allowed,
        ballast_path=str(tuned.get("ballast_file_path") or f"{data.rstrip('/')}/{defaults.BALLAST_NAME}"),
        ballast_bytes=parse_size(tuned.get("ballast_file_size"), path),
        coredump_directory=str(tuned.get("coredump_dir") or defaults.COREDUMP_DIRECTORY),
        dedicated_allowed=_flag(tuned, "allow_dedicated_interrupt_mode", path, default=False),
        dedicated_ratio=ratio if isinstance(ratio, int) and ratio > 0 else defaults.DEDICATED_RATIO,
        rps_rfs_allowed=_flag(tuned, "allow_rps_rfs_tuner", path, default=True),
        keep_boost=_flag(tuned, "keep_cpu_boost", path, default=False),
        write_back_cache=WRITE_BACK_CACHE[choices.write_back_cache],
        smp=smp if isinstance(smp, int) and smp > 0 else None,
        bundled_engine=tuned.get("engine") != "redpanda",
        state_file=choices.state_file,
        enabled=frozenset(
            name for name, tuner in TUNERS.items() if _flag(tuned, tuner.key, path, default=False)
        ),
    )


def parse_tuner_names(args: Sequence[str]) -> list[str]:
    """Parse tuner names given as `all`, `a,b` or `a b`. Raises UsageError for an unknown name."""
    names = list(dict.fromkeys(split(args)))
    if not names:
        raise UsageError("missing tuner name", hint="use all, or names from rpk redpanda tune list")
    if ALL in names:
        return list(TUNERS)
    for name in names:
        if name not in TUNERS:
            near = suggestion(name, [*TUNERS, ALL, "list", "help", "status", "revert"])
            raise UsageError(
                f"unknown tuner {name!r}",
                hint=f"did you mean {near}?" if near else "rpk redpanda tune list shows the available tuners",
            )
    return names


def parse_size(value: object, path: str) -> int:
    """Parse rpk.ballast_file_size, such as 1GiB or 500MB, to bytes. Return the default if it is unset."""
    if value is None or value == "":
        return defaults.BALLAST_BYTES
    size = size_bytes(str(as_int(value) or value))
    if size is None:
        raise ConfigError(
            f"{path}: invalid rpk.ballast_file_size {value!r}", hint="use a size such as 1GiB or 500MB"
        )
    return size


def listen_addresses(node: Mapping[str, Any]) -> list[str]:
    """Return the addresses of the Kafka and RPC listeners, defaulting to 0.0.0.0."""
    addresses = []
    for name in ("kafka_api", "rpc_server"):
        value = node.get(name)
        for each in value if isinstance(value, list) else [value]:
            if isinstance(each, dict) and each.get("address") is not None:
                addresses.append(str(each["address"]))
    return addresses or ["0.0.0.0"]


def state_of(host: HostReader, path: str = defaults.STATE_FILE) -> dict[str, object]:
    """Return the content of the node tuner state file."""
    file = snapshot(host, path)
    return parse_state(file.text if file else None)


def broker_service_tunes(host: HostReader) -> bool:
    """Return whether redpanda.service runs the enabled tuners before it starts the broker."""
    return " redpanda tune " in (host.read(defaults.BROKER_UNIT) or "")


def _section(config: Mapping[str, Any], name: str, path: str) -> Mapping[str, Any]:
    value = config.get(name)
    if value is None:
        return {}
    if not isinstance(value, dict):
        raise ConfigError(f"{path}: {name} must be a mapping, not {type(value).__name__}")
    return value


def _flag(tuned: Mapping[str, Any], key: str, path: str, *, default: bool) -> bool:
    value = tuned.get(key)
    if value is None:
        return default
    flag = as_bool(value)
    if flag is None:
        raise ConfigError(f"{path}: rpk.{key} must be true or false, not {value!r}")
    return flag
