"""`rpk redpanda start`."""

import json
import os
import re
import shlex
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from typer import Context, Option

from engine.config.open_start import VARIABLE as OPEN_START_VARIABLE
from rpk.config.node_check import DATA_DIRECTORY, check
from rpk.config.node_file import NodeFile, parse_value
from rpk.config.redact import redact_arguments, redact_changes, secret_values
from rpk.config.run import Run, current
from rpk.config.scalars import as_bool
from rpk.config.yaml_file import parse_mapping, read_mapping
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.tables import Text
from rpk.redpanda import default_addresses, engine_flags, engines, preparation, start_check
from rpk.redpanda.listeners import parse, parse_list, parse_seeds
from rpk.redpanda.open_choice import open_start_reason
from rpk.redpanda.ports import KAFKA_PORT, PROXY_PORT, REGISTRY_PORT, RPC_PORT
from rpk.system import paths

EXAMPLES = (
    ("rpk redpanda start --config ./redpanda.yaml", "start the broker of that file in the foreground"),
    (
        "rpk redpanda start --kafka-addr 0.0.0.0:9092 --advertise-kafka-addr broker-1:9092",
        "the addresses are also saved to the file",
    ),
    ("rpk redpanda start --tune", "check and tune the host, then start on the assigned CPUs"),
    ("rpk redpanda start --smp 4", "four shards on ports 9092, 9102, 9112, 9122"),
    ("rpk redpanda start --join-token-file join-token", "join a secured cluster as a new broker"),
    (
        "rpk redpanda start --engine redpanda --install-dir /opt/redpanda",
        "start an installed Redpanda instead",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "message": "string, with --dry-run; otherwise nothing is printed",
    "changes": "list of {key, old, new}",
    "command": "list of strings",
}
CONTEXT_SETTINGS = {"ignore_unknown_options": True, "allow_extra_args": True}
STATE_FILE = "/var/run/redpanda_node_tuner_state.yaml"

Addresses = Annotated[
    list[str] | None, Option(metavar="LIST", help="Comma-separated list of [name://]host:port.")
]
Address = Annotated[str | None, Option(metavar="HOST:PORT", help="Internal RPC address.")]


def command(
    context: Context,
    seeds: Annotated[
        list[str] | None,
        Option("--seeds", "-s", metavar="LIST", help="RPC addresses of the seed brokers, as host:port."),
    ] = None,
    kafka_addr: Addresses = None,
    pandaproxy_addr: Addresses = None,
    schema_registry_addr: Addresses = None,
    rpc_addr: Address = None,
    advertise_kafka_addr: Addresses = None,
    advertise_pandaproxy_addr: Addresses = None,
    advertise_rpc_addr: Address = None,
    set_: Annotated[
        list[str] | None,
        Option("--set", metavar="KEY=VALUE", help="Set a key of redpanda.yaml and save it."),
    ] = None,
    smp: Annotated[
        int,
        Option(
            "--smp",
            "-c",
            min=0,
            help="Number of shards, each a broker on one CPU; defaults to rpk.smp, or 1.",
        ),
    ] = 0,
    memory: Annotated[
        str | None, Option(metavar="SIZE", help="Total memory limit for all shards, such as 2G.")
    ] = None,
    mode: Annotated[
        str | None,
        Option(metavar="MODE", help="Use dev-container for development defaults on the first start."),
    ] = None,
    node_id: Annotated[int, Option("--node-id", hidden=True)] = -1,
    cpuset: Annotated[
        str | None, Option(metavar="LIST", help="CPUs to run on; defaults to those assigned by tuning.")
    ] = None,
    join_token_file: Annotated[
        str | None,
        Option(
            metavar="FILE",
            help="Token file for joining a secured cluster (rpk security join-token); defaults to RPK_JOIN_TOKEN.",
        ),
    ] = None,
    tune: Annotated[bool, Option("--tune", help="Tune this host first; requires root.")] = False,
    host_check: Annotated[
        bool | None,
        Option("--check/--no-check", help="Check this host first; by default, only in production mode."),
    ] = None,
    engine: Annotated[
        str | None,
        Option(
            metavar="NAME", help="bundled, or redpanda for an installed Redpanda; defaults to rpk.engine."
        ),
    ] = None,
    install_dir: Annotated[
        str | None,
        Option(
            "--install-dir",
            metavar="DIR",
            help="Redpanda installation directory, which contains bin/redpanda.",
        ),
    ] = None,
    reserve_memory: Annotated[str | None, Option("--reserve-memory", hidden=True)] = None,
    lock_memory: Annotated[
        bool | None,
        Option(
            "--lock-memory/--no-lock-memory",
            help="Keep the broker's memory out of swap; defaults to rpk.enable_memory_locking.",
        ),
    ] = None,
    io_properties: Annotated[str | None, Option("--io-properties", hidden=True)] = None,
    io_properties_file: Annotated[str | None, Option("--io-properties-file", hidden=True)] = None,
    overprovisioned: Annotated[bool, Option("--overprovisioned", hidden=True)] = False,
    unsafe_bypass_fsync: Annotated[bool | None, Option("--unsafe-bypass-fsync", hidden=True)] = None,
    advertise_schema_registry_addr: Annotated[
        list[str] | None, Option("--advertise-schema-registry-addr", hidden=True)
    ] = None,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the command line and what would be saved.")
    ] = False,
) -> None:
    """Start the broker in the foreground.

    Reads --config, ./redpanda.yaml or /etc/redpanda/redpanda.yaml. Addresses, seeds and --set values are
    saved to that file, preserving comments; the file is written only if it changes. The broker then replaces
    this process, and on SIGTERM it drains and exits 0. Engine flags are passed through to the broker.

    In a container, the Kafka API, Admin API, Schema Registry and HTTP Proxy listen on all interfaces by
    default, so that published ports work. On a host, --mode dev-container starts them on loopback. In both
    cases only one shard runs, regardless of --smp, because the ports of other shards would not be published;
    set --shard-port-stride to start them anyway.

    In development mode in a container, and with RPK_COMPAT=rpk, a new cluster's Admin API needs no login even
    if Kafka clients do. rpk redpanda mode production ends that.

    --smp N runs N shards (default 1), each a broker pinned to a CPU. Shard k listens on each configured port
    plus 10 * k (--shard-port-stride changes the 10), stores its data in shards/k of the data directory, and
    gets its node ID from the cluster. The shards of a host share a failure domain, so the replicas of a
    partition are placed on different hosts. Shards that hold data share the CPUs if there are too few.

    --join-token-file reads a token from rpk security join-token. It is needed only for the first start, with
    an empty data directory. The token contains the cluster's addresses, so --seeds is not required.

    --tune applies the enabled tuners and runs the broker on the CPUs that they assign to it. --engine
    redpanda starts an installed Redpanda, with a command line built from the flags, redpanda.yaml,
    io-config.yaml and tuning.
    """
    run = current()
    own = [
        name for each in context.command.params if not getattr(each, "hidden", False) for name in each.opts
    ]
    engine_flags.reject_unknown(context.args, own)
    path = run.options.config or paths.redpanda_yaml(run.environment)
    file = NodeFile.load(path, required=run.options.config is not None)
    if file.get("redpanda.data_directory") is None:
        file.set("redpanda.data_directory", DATA_DIRECTORY)
    has_own_listeners = bool(file.get("redpanda.kafka_api"))
    is_container = default_addresses.in_container(run.environment)
    has_container_defaults = is_container or mode == "dev-container"
    lists = {
        "redpanda.kafka_api": (kafka_addr, "KAFKA_ADDRESS", KAFKA_PORT, "--kafka-addr"),
        "pandaproxy.pandaproxy_api": (pandaproxy_addr, "PANDAPROXY_ADDRESS", PROXY_PORT, "--pandaproxy-addr"),
        "schema_registry.schema_registry_api": (
            schema_registry_addr, "SCHEMA_REGISTRY_ADDRESS", REGISTRY_PORT, "--schema-registry-addr",
        ),
        "redpanda.advertised_kafka_api": (
            advertise_kafka_addr, "ADVERTISE_KAFKA_ADDRESS", KAFKA_PORT, "--advertise-kafka-addr",
        ),
        "pandaproxy.advertised_pandaproxy_api": (
            advertise_pandaproxy_addr, "ADVERTISE_PANDAPROXY_ADDRESS", PROXY_PORT, "--advertise-pandaproxy-addr",
        ),
    }  # fmt: skip
    set_listeners(file, run.environment, lists)
    set_rpc_addresses(file, run.environment, rpc_addr, advertise_rpc_addr)
    if texts := seeds or from_environment(run.environment, "SEEDS"):
        file.set(
            "redpanda.seed_servers", [{"host": each} for each in parse_seeds(texts, RPC_PORT, "--seeds")]
        )
    if node_id >= 0:
        file.set("redpanda.node_id", node_id)
    for text in set_ or ():
        apply(file, text, is_container=is_container)
    name = engines.select_engine(file, engine)
    if has_container_defaults:
        default_addresses.add_listeners(run, file, has_own_listeners=has_own_listeners)
    default_addresses.advertise(run, file)
    warn_ignored_flags(run, advertise_schema_registry_addr)
    check(file)
    smp_word = str(smp) if smp else None
    if name == engines.BUNDLED and has_container_defaults:
        smp_word = container_shard_count(run, file, smp_word, context.args)
    if dry_run:
        tuned = preparation.TunedSettings()
        unsaved: list[dict[str, object]] = []
    else:
        unsaved = save(run, file, name)
        tuned = prepare(run, path, file, mode=mode, tune=tune, host_check=host_check)
    tuned = applicable_tuning(run, file, tuned, cpuset=cpuset, smp=smp_word)
    cpuset, smp_word = preparation.cpuset_and_shards(tuned, cpuset, smp_word)
    if name == engines.REDPANDA:
        engine_options = engines.EngineFlags(
            smp=smp_word, memory=memory, mode=mode, cpuset=cpuset, reserve_memory=reserve_memory,
            io_properties=io_properties, io_properties_file=io_properties_file, overprovisioned=overprovisioned,
            lock_memory=lock_memory, unsafe_bypass_fsync=unsafe_bypass_fsync, rest=tuple(context.args),
        )  # fmt: skip
        if join_token_file is not None:
            raise UsageError(
                "--join-token-file: Redpanda does not support join tokens", hint="remove the flag"
            )
        program = engines.redpanda_program(install_dir, run.environment)
        line = engines.redpanda_command(program, file, engine_options, swap=has_swap())
    else:
        arguments = broker_arguments(
            file,
            context.args,
            {"smp": smp_word, "memory": memory, "mode": mode, "cpuset": cpuset},
            overprovisioned=overprovisioned,
            unsafe_bypass_fsync=unsafe_bypass_fsync,
            lock_memory=lock_memory,
        )
        if join_token_file is not None:
            arguments.append(f"--join-token-file={os.path.abspath(join_token_file)}")
        public = [each for each in unsaved if not _has_secret(each)]
        line = engines.bundled_command(path, [*set_flags(public), *arguments])
        if dry_run and (user := run.environment.get(start_check.USER_VARIABLE)):
            planned = set_flags(redact_changes(unsaved_changes(file)))
            flags = [f"--redpanda-cfg={os.path.abspath(path)}", *planned, *arguments]
            start_check.check_as(run, user, flags)
    if dry_run:
        show(run, file, line)
    else:
        secrets = [each for each in unsaved if _has_secret(each)]
        exec_broker(run, line, secret_changes=secrets, open_reason=open_start_reason(run, file, mode))


def set_listeners(
    file: NodeFile,
    environment: Mapping[str, str],
    lists: Mapping[str, tuple[Sequence[str] | None, str, int, str]],
) -> None:
    """Set listener lists from flags, or else from the environment.

    `lists` maps each key to (flag values, variable name, default port, flag name).
    """
    for key, (flag, variable, port, name) in lists.items():
        if texts := flag or from_environment(environment, variable):
            file.set(key, parse_list(texts, port, name))


def set_rpc_addresses(
    file: NodeFile, environment: Mapping[str, str], own: str | None, advertised: str | None
) -> None:
    """Set the internal RPC address and its advertised address from flags, or else from the environment."""
    for key, text, variable, name in (
        ("redpanda.rpc_server", own, "RPC_ADDRESS", "--rpc-addr"),
        ("redpanda.advertised_rpc_api", advertised, "ADVERTISE_RPC_ADDRESS", "--advertise-rpc-addr"),
    ):
        if text or from_environment(environment, variable):
            listener = parse(text or from_environment(environment, variable)[0], RPC_PORT, name)
            file.set(key, {"address": listener["address"], "port": listener["port"]})


def warn_ignored_flags(run: Run, advertised_registry: list[str] | None) -> None:
    """Warn about flags that container files commonly pass but that have no effect."""
    if advertised_registry:
        run.out.warning(
            "--advertise-schema-registry-addr has no effect: clients connect to the registry directly"
        )


def prepare(
    run: Run, path: str, file: NodeFile, *, mode: str | None, tune: bool, host_check: bool | None
) -> preparation.TunedSettings:
    """Tune and then check the host, if requested, and return the settings that tuning has assigned to the broker."""
    relaxed = mode == "dev-container" or file.flag("redpanda.developer_mode")
    section = file.get("rpk", default={})
    production = not relaxed and any(
        str(key).startswith("tune_") and as_bool(value) for key, value in dict(section).items()
    )
    should_check = production if host_check is None else host_check
    if should_check or tune:
        from rpk.tune.session import TuneFlags, open_session

        options = run.options.config
        run.options.config = path if os.path.exists(path) else options
        try:
            session = open_session(run, TuneFlags())
        finally:
            run.options.config = options
        if tune:
            preparation.tune_host(run, session)
        if should_check:
            preparation.check_host(run, session)
    if relaxed or not os.path.exists(STATE_FILE):
        return preparation.TunedSettings()
    from rpk.system.host import HostReader
    from rpk.tune.session import state_of

    tuned = preparation.tuned_settings(state_of(HostReader()))
    if tuned.latency_us is not None:
        preparation.hold_latency(run, tuned.latency_us)
    return preparation.within_cgroup(tuned)


def applicable_tuning(
    run: Run, file: NodeFile, tuned: preparation.TunedSettings, *, cpuset: str | None, smp: str | None
) -> preparation.TunedSettings:
    """Drop the tuned CPU set if a flag overrides it, or if it is too small for the shards that must run."""
    if not tuned.cpuset:
        return tuned
    additional = dict(re.findall(r"(--\w+)[= ](\d\S*)", " ".join(file.words("rpk.additional_start_flags"))))
    if not tuned.is_binding and (cpuset is not None or "--cpuset" in additional):
        return replace(tuned, cpuset="", cpus=0)
    if smp is not None and tuned.is_binding:
        from rpk.redpanda.shard_count import stored_shards

        # --smp is capped at the tuned CPUs, which must not omit a shard with data.
        smp = str(
            stored_shards(run.out, Path(str(file.get("redpanda.data_directory") or DATA_DIRECTORY))) or 1
        )
    required = additional.get("--smp") or smp or str(file.get("rpk.smp") or 1)
    return preparation.without_undersized_cpuset(run, tuned, required)


def has_swap() -> bool:
    import psutil

    return psutil.swap_memory().total > 0


def from_environment(environment: Mapping[str, str], name: str) -> list[str]:
    """Return `REDPANDA_<name>` as a list, empty when it is not set."""
    text = environment.get(f"REDPANDA_{name}", "").strip()
    return [text] if text else []


def apply(file: NodeFile, text: str, *, is_container: bool = False) -> None:
    """Apply one `--set KEY=VALUE`. A key without a section belongs to `redpanda`."""
    key, equals, raw = text.partition("=")
    if not equals or not key.strip():
        raise UsageError(f"--set {text}: expected KEY=VALUE", hint="for example --set redpanda.rack=a")
    key = key.strip()
    value = parse_value(raw, f"--set {key}")
    default_addresses.set_key(
        file, key if "." in key else f"redpanda.{key}", value, is_container=is_container
    )


def save(run: Run, file: NodeFile, engine: str) -> list[dict[str, object]]:
    """Save the file. If it is read-only, return the changes to pass to the bundled engine instead.

    Raises OperationFailed if neither is possible.
    """
    try:
        file.save()
    except OperationFailed as error:
        if engine == engines.BUNDLED and os.access(file.path, os.R_OK):
            run.out.warning(f"cannot write {file.path}: the flags apply to this start only")
            return unsaved_changes(file)
        elsewhere = "specify another file with --config FILE"
        error.hint = f"{error.hint}; {elsewhere}" if error.hint else elsewhere
        raise
    return []


def set_flags(changes: Sequence[Mapping[str, object]]) -> list[str]:
    """Return the bundled engine's flags for changes that the file on disk lacks."""
    return [f"--set={_assignment(each)}" for each in changes]


def _assignment(change: Mapping[str, object]) -> str:
    return f"{change['key']}={json.dumps(change['new'])}"


def _has_secret(change: Mapping[str, object]) -> bool:
    return any(secret_values({change["key"]: change["new"]}))


def unsaved_changes(file: NodeFile) -> list[dict[str, object]]:
    """Return {key, old, new} for each second-level key that differs from the file on disk."""
    before = read_mapping(file.path) or {}
    changes: list[dict[str, object]] = []
    for section, content in parse_mapping(file.text(), file.path).items():
        old_section = before.get(section)
        known = old_section if isinstance(old_section, dict) else {}
        for key, value in (content if isinstance(content, dict) else {}).items():
            if key not in known or known[key] != value:
                changes.append({"key": f"{section}.{key}", "old": known.get(key), "new": value})
    return changes


def container_shard_count(run: Run, file: NodeFile, smp: str | None, rest: Sequence[str]) -> str | None:
    """Return the shard count in a container: 1 unless --shard-port-stride is given, since other shards' ports
    are not published.
    """
    requested = smp or file.get("rpk.smp")
    if (
        requested is None
        or str(requested) == "1"
        or any(word.startswith("--shard-port-stride") for word in rest)
    ):
        return smp
    run.out.warning(
        f"--smp {requested}: starting one shard, because the ports of other shards would be unreachable from "
        "outside this container; use --shard-port-stride 10 to start all shards"
    )
    return "1"


def broker_arguments(
    file: NodeFile,
    rest: list[str],
    flags: Mapping[str, str | None],
    *,
    overprovisioned: bool,
    unsafe_bypass_fsync: bool | None,
    lock_memory: bool | None = None,
) -> list[str]:
    """Return the bundled broker's arguments. Flags override the `rpk` section of the file."""
    arguments: list[str] = []
    smp = flags["smp"] or file.get("rpk.smp")
    for name, value in (("smp", smp), *((name, flags[name]) for name in ("memory", "mode", "cpuset"))):
        if value is not None:
            arguments.append(f"--{name}={value}")
    if overprovisioned or file.flag("rpk.overprovisioned"):
        arguments.append("--overprovisioned")
    if file.flag("rpk.enable_memory_locking") if lock_memory is None else lock_memory:
        arguments.append("--lock-memory=true")
    if unsafe_bypass_fsync is not None:
        arguments.append(f"--unsafe-bypass-fsync={'true' if unsafe_bypass_fsync else 'false'}")
    return [*arguments, *file.words("rpk.additional_start_flags"), *rest]


def show(run: Run, file: NodeFile, line: list[str]) -> None:
    """Print the dry run's result: the keys that would be saved and the command that would run."""
    changes, line = redact_changes(unsaved_changes(file)), redact_arguments(line)
    shown = [
        f"Would save to {file.path}: {each['key']}: {_format_value(each['old'])} -> {_format_value(each['new'])}"
        for each in changes
    ]
    sentence = f"Would run {shlex.join(line)}"
    data = {"ok": True, "message": sentence, "changes": changes, "command": line}
    run.out.document(data, Text(*shown, sentence))


def exec_broker(
    run: Run,
    line: list[str],
    *,
    secret_changes: Sequence[Mapping[str, object]] = (),
    open_reason: str | None = None,
) -> None:
    """Replace this process by the broker. Every user can read its command line, so secrets go in its environment."""
    environment = dict(run.environment)
    if open_reason:
        environment[OPEN_START_VARIABLE] = open_reason
    if secret_changes:
        from engine.config.overrides import SECRET_SETS_VARIABLE

        environment[SECRET_SETS_VARIABLE] = "\n".join(map(_assignment, secret_changes))
    run.debug("exec " + " ".join(redact_arguments(line)))
    run.out.release_warnings()
    run.out.flush()
    sys.stderr.flush()
    try:
        os.execve(line[0], line, environment)
    except OSError as error:
        raise OperationFailed("the broker could not be started", cause=str(error)) from error


def _format_value(value: object) -> str:
    """Format a redpanda.yaml value on one line."""
    return "not set" if value is None else value if isinstance(value, str) else json.dumps(value)
