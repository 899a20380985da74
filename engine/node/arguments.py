"""The broker's command line. Other Redpanda flags are accepted and ignored.

It is parsed by hand: every flag may be written ``--name value`` or ``--name=value``, unknown flags must not
fail, and the standard parsers would delay the first listening socket by milliseconds.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.controller.tables.versions import SUPPORTED, VersionRange
from engine.rpc.hello import VERSION_MAX, VERSION_MIN

USAGE = """\
usage: python -m engine.node --redpanda-cfg FILE [flags]

  --redpanda-cfg FILE        the node file (redpanda.yaml)
  --set SECTION.KEY=VALUE    set a key of the node file for this run; may be repeated
  --smp N                    shards: one broker per CPU, each with its own ports, directory and node id; 1 by default
  --shard-port-stride N      shard k listens on each port of the node file + k times N; 10 by default
  --memory SIZE              memory bound of all shards together, such as 512M or 2G
  --cpuset LIST              run on these CPUs, such as 0,2-3
  --lock-memory              keep the memory of every shard out of swap; needs an unlimited RLIMIT_MEMLOCK
  --mode dev-container       first start with the defaults of a development container
  --overprovisioned          share the CPUs with others: no pinning
  --unsafe-bypass-fsync      acknowledge without waiting for the disk: a power cut loses data
  --default-log-level LEVEL  error, warn, info, debug or trace
  --logger-log-level A=LEVEL[:B=LEVEL]
  --join-token-file FILE     join a secured cluster with the token in FILE (default: $RPK_JOIN_TOKEN)
  --ready-fd N               write a line to this descriptor when ready, then close it
  --recover plan|apply|replace
                             with the broker stopped: rebuild its cluster metadata
  --recover-snapshot         with --recover: prepare a data directory restored from a snapshot instead
  --recover-topic NAME       with --recover: import this topic instead, from each --recover-from DIR
  --version                  print the version
"""

_UNITS = {"": 1, "k": 2**10, "m": 2**20, "g": 2**30, "t": 2**40}
_SIZE = re.compile(r"([0-9]{1,15})([kmgtKMGT]?)(?:i?[bB])?", re.ASCII)
LEVELS = ("error", "warn", "info", "debug", "trace")
MODES = ("dev-container",)
RECOVER = ("plan", "apply", "replace")
PID_MAX = 2**22
MEMORY_BYTES_MIN = 128 * 2**20
_SWITCH_FLAGS = frozenset(
    {"overprovisioned", "version", "help", "lock-memory", "unsafe-bypass-fsync", "recover-snapshot"}
)
"""Flags that take a value only in the form ``--name=value``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Arguments:
    """The parsed command line."""

    config_file: str | None = None
    sets: tuple[str, ...] = ()
    smp: int = 1
    port_stride: int = 10
    shard: int | None = None
    """This process's shard index; None for the supervisor or a host's only shard."""
    host_shards: tuple[int, ...] = (0,)
    """The indices of all shards that the host runs, in ascending order."""
    versions: VersionRange = SUPPORTED
    """The cluster versions to advertise, a subrange of `SUPPORTED`. For upgrade tests."""
    protocol_version: int = VERSION_MAX
    """The highest inter-broker protocol version to use. For upgrade tests."""
    supervisor_pid: int = 0
    """The supervisor's PID; set only for shards."""
    memory_bytes: int | None = None
    cpus: frozenset[int] | None = None
    helper_cpus: frozenset[int] | None = None
    """CPUs for the helper processes of a pinned shard."""
    lock_memory: bool = False
    mode: str | None = None
    overprovisioned: bool = False
    bypass_fsync: bool = False
    log_level: str = "info"
    logger_levels: dict[str, str] = field(default_factory=dict)
    join_token_file: str | None = None
    """A file with a token from `rpk security join-token`."""
    ready_fd: int | None = None
    recover: str | None = None
    """The mode of metadata recovery after the loss of the controller log; see `engine.node.recover`."""
    recover_snapshot: bool = False
    recover_topic: str | None = None
    recover_from: tuple[str, ...] = ()
    version: bool = False
    help: bool = False
    ignored: tuple[str, ...] = ()
    """Flags that were accepted but have no effect."""


def _usage_error(flag: str, value: str | None, allowed: str) -> StartFailed:
    shown = "no value" if value is None else repr(value[:80])
    return StartFailed(f"--{flag}: {shown}; must be {allowed}", ExitCode.USAGE)


def size_bytes(flag: str, raw: str | None) -> int:
    """Parse a size such as ``512M``. Raises `StartFailed`."""
    match = _SIZE.fullmatch(raw or "")
    if match is None:
        raise _usage_error(flag, raw, "a size such as 512M or 2G")
    return int(match[1]) * _UNITS[match[2].lower()]


def _number(flag: str, raw: str | None, minimum: int, maximum: int) -> int:
    if (
        raw is None
        or not raw.isascii()
        or not raw.isdigit()
        or len(raw) > 7
        or not minimum <= int(raw) <= maximum
    ):
        raise _usage_error(flag, raw, f"a number from {minimum} to {maximum}")
    return int(raw)


def cpu_list(flag: str, raw: str | None) -> frozenset[int]:
    """Parse a CPU list such as ``0,2-3``. Raises `StartFailed`."""
    cpus: set[int] = set()
    for part in (raw or "").split(","):
        first, dash, last = part.partition("-")
        low = _number(flag, first, 0, 4095)
        high = _number(flag, last, low, 4095) if dash else low
        cpus.update(range(low, high + 1))
    return frozenset(cpus)


def _versions(flag: str, raw: str | None) -> VersionRange:
    """Parse a version range such as ``29`` or ``29-30``, which must be within `SUPPORTED`."""
    first, dash, last = (raw or "").partition("-")
    earliest = _number(flag, first, SUPPORTED.earliest, SUPPORTED.latest)
    latest = _number(flag, last, earliest, SUPPORTED.latest) if dash else earliest
    return VersionRange(earliest=earliest, latest=latest)


def _choice(flag: str, raw: str | None, allowed: Sequence[str]) -> str:
    if raw is None or raw not in allowed:
        raise _usage_error(flag, raw, "one of " + ", ".join(allowed))
    return raw


def _levels(flag: str, raw: str | None) -> dict[str, str]:
    levels = {}
    for part in (raw or "").split(":"):
        name, equals, level = part.partition("=")
        if not name or not equals:
            raise _usage_error(flag, raw, "NAME=LEVEL[:NAME=LEVEL]")
        levels[name] = _choice(flag, level, LEVELS)
    return levels


def _boolean(flag: str, raw: str | None) -> bool:
    return raw is None or _choice(flag, raw.lower(), ("true", "false", "1", "0")) in {"true", "1"}


def _split(argv: Sequence[str]) -> list[tuple[str, str | None]]:
    """Split `argv` into (flag, value or None) pairs. Raises `StartFailed` for a positional argument."""
    pairs: list[tuple[str, str | None]] = []
    at = 0
    while at < len(argv):
        item = argv[at]
        at += 1
        if item in {"-h", "-c"}:
            item = "--help" if item == "-h" else "--smp"
        if not item.startswith("--") or len(item) == 2:
            raise StartFailed(f"{item[:80]!r} is not a flag; try --help", ExitCode.USAGE)
        name, equals, value = item[2:].partition("=")
        if equals:
            pairs.append((name, value))
        elif name not in _SWITCH_FLAGS and at < len(argv) and not argv[at].startswith("--"):
            pairs.append((name, argv[at]))
            at += 1
        else:
            pairs.append((name, None))
    return pairs


def _memory(flag: str, raw: str | None) -> int:
    size = size_bytes(flag, raw)
    if size < MEMORY_BYTES_MIN:
        raise _usage_error(flag, raw, f"at least {MEMORY_BYTES_MIN // 2**20}M")
    return size


def _path(flag: str, raw: str | None) -> str:
    if not raw:
        raise _usage_error(flag, raw, "a path")
    return raw


_FIELDS: dict[str, tuple[str, Callable[[str, str | None], object]]] = {
    "redpanda-cfg": ("config_file", _path),
    "config": ("config_file", _path),
    "smp": ("smp", lambda flag, raw: _number(flag, raw, 1, 4096)),
    "shard-port-stride": ("port_stride", lambda flag, raw: _number(flag, raw, 1, 10_000)),
    "shard": ("shard", lambda flag, raw: _number(flag, raw, 0, 4095)),
    "host-shards": ("host_shards", lambda flag, raw: tuple(sorted(cpu_list(flag, raw)))),
    "cluster-versions": ("versions", _versions),
    "protocol-version": (
        "protocol_version",
        lambda flag, raw: _number(flag, raw, VERSION_MIN, VERSION_MAX),
    ),
    "supervisor-pid": ("supervisor_pid", lambda flag, raw: _number(flag, raw, 1, PID_MAX)),
    "memory": ("memory_bytes", _memory),
    "cpuset": ("cpus", cpu_list),
    "helper-cpuset": ("helper_cpus", cpu_list),
    "lock-memory": ("lock_memory", _boolean),
    "mode": ("mode", lambda flag, raw: _choice(flag, raw, MODES)),
    "overprovisioned": ("overprovisioned", _boolean),
    "unsafe-bypass-fsync": ("bypass_fsync", _boolean),
    "default-log-level": ("log_level", lambda flag, raw: _choice(flag, raw, LEVELS)),
    "join-token-file": ("join_token_file", _path),
    "ready-fd": ("ready_fd", lambda flag, raw: _number(flag, raw, 3, 65_535)),
    "recover": ("recover", lambda flag, raw: _choice(flag, raw, RECOVER)),
    "recover-snapshot": ("recover_snapshot", _boolean),
    "recover-topic": ("recover_topic", lambda _flag, raw: raw or ""),
    "version": ("version", _boolean),
    "help": ("help", _boolean),
}
"""The `Arguments` field and the parser of each flag."""


def parse_arguments(argv: Sequence[str]) -> Arguments:
    """Parse the command line, excluding the program name. Raises `StartFailed` with the usage exit code."""
    values: dict[str, object] = {}
    sets: list[str] = []
    sources: list[str] = []
    ignored: list[str] = []
    levels: dict[str, str] = {}
    for flag, raw in _split(argv):
        if flag in _FIELDS:
            name, read = _FIELDS[flag]
            values[name] = read(flag, raw)
        elif flag == "set":
            sets.append(raw or "")
        elif flag == "recover-from":
            sources.append(_path(flag, raw))
        elif flag == "logger-log-level":
            levels |= _levels(flag, raw)
        else:
            ignored.append(f"--{flag}" if raw is None else f"--{flag}={raw}")
    values["recover_from"] = tuple(sources)
    return Arguments(sets=tuple(sets), ignored=tuple(ignored), logger_levels=levels, **values)  # type: ignore[arg-type]  # typed above, by flag
