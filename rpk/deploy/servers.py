"""Inspection of the hosts of a deployment."""

import ipaddress
import re
import socket
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from engine.security.founding import AUTHORITY_VARIABLE, UUID_VARIABLE
from rpk.config.node_check import DATA_DIRECTORY
from rpk.config.yaml_file import parse_mapping
from rpk.deploy.release import PACKAGED_PROGRAM, PROGRAM, Release
from rpk.deploy.scripts import script
from rpk.out.errors import ConfigError, OperationFailed
from rpk.redpanda import service_unit
from rpk.redpanda.config_bootstrap import is_ip_address, listener_host
from rpk.redpanda.service_install import USER as SERVICE_USER
from rpk.system.accounts import LOST_AND_FOUND
from rpk.system.installation import DIRECTORY, LAUNCHER
from rpk.system.mounts import parse_mounts
from rpk.system.remote import Remote
from rpk.tune.parameters import BALLAST_NAME

CONFIG = "/etc/redpanda/redpanda.yaml"
FIRST_PROPERTIES = "/etc/redpanda/.bootstrap.yaml"
JOIN_SECRET = "/etc/redpanda/join_secret"
UNFINISHED = "/etc/redpanda/.unfinished"
"""Exists from the time that bootstrap writes redpanda.yaml until the host is a member. Holds `Server.preset_addresses`."""
REMOVED = "/etc/redpanda/.removed"
"""Marks a host that has left its cluster and kept its data."""
FSTAB = "/etc/fstab"
FIRST_USER_VARIABLE = "RP_BOOTSTRAP_USER"
INSPECT_S = 30.0
FREE_KIB_MIN = 1_000_000
HOSTS_AT_ONCE = 16
TOOLS = ("awk", "bash", "find", "findmnt", "flock", "getent", "grep", "ip", "sed", "sha256sum", "ss", "timeout", "useradd", "xargs")  # fmt: skip
"""The programs that the scripts of a deployment run."""
UNPACKING_TOOLS = ("gzip", "tar")
_BROKER_ENTRIES = ("lock", "wal", "shards", "joining")
_HOST_VARIABLES = {
    "tools": " ".join((*TOOLS, *UNPACKING_TOOLS)),
    "program": PROGRAM,
    "packaged": PACKAGED_PROGRAM,
    "launcher": LAUNCHER,
    "directory": DIRECTORY,
    "unit": service_unit.PATH,
    "unit_head": service_unit.HEAD,
    "packaged_units": " ".join(service_unit.PACKAGED),
    "config": CONFIG,
    "first_properties": FIRST_PROPERTIES,
    "unfinished": UNFINISHED,
    "removed": REMOVED,
    "first_start": service_unit.FIRST_START_FILE,
    "first_variables": f"{FIRST_USER_VARIABLE}|{UUID_VARIABLE}|{AUTHORITY_VARIABLE}",
}


class Program(NamedTuple):
    """A file at a path where rpk may be installed."""

    sha256: str
    is_ours: bool
    """Whether it is an executable of `make dist` or a launcher of `rpk.system.installation`, of any release."""


class Listener(NamedTuple):
    """A listening TCP socket."""

    address: str
    port: int
    process: str
    local_cluster: str = ""
    """The directory of the `rpk container` cluster that the process belongs to; empty if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """The observed state of a host."""

    remote: Remote
    machine: str
    has_systemd: bool
    programs: Mapping[str, Program]
    """The files that exist at the paths where rpk may be installed."""
    service_program: str | None
    """The program that the service starts; None if the service is not installed."""
    state: str
    """The service's state, as reported by systemctl is-active."""
    running_interpreter: str
    """The interpreter of the running broker (/opt/rpk/VERSION/bin/python); empty if none is running."""
    free_kib: int
    unresolved_host: str
    """A host name that the server cannot resolve; empty if all resolve."""
    config: Mapping[str, Any] | None
    """The parsed redpanda.yaml."""
    first_properties: str = ""
    """The text of .bootstrap.yaml."""
    first_user: str = field(default="", repr=False)
    """NAME:PASSWORD:MECHANISM of a new cluster's administrator, present until the cluster is fully secured."""
    first_cluster: str = ""
    first_authority: str = field(default="", repr=False)
    """The UUID and the encoded CA of that cluster."""
    is_unfinished: bool = False
    """Whether a bootstrap configured this host and stopped before the host was a member."""
    preset_addresses: tuple[str, str] = ("", "")
    """The addresses for brokers and for clients that redpanda.yaml had before that bootstrap."""
    was_removed: bool = False
    public_address: str = ""
    """The address for clients; empty if it is `address`."""
    ip_addresses: Sequence[str] = ()
    """The addresses of all interfaces; empty if they are not known."""
    main_ip_address: str = ""
    """The first address on the interface of the default route."""
    resolved: Sequence[str] = ()
    """The IP addresses to which the host resolves its own `address`."""
    lookups: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The IP addresses to which this machine resolves the names that clients may get for the host."""
    listeners: Sequence[Listener] = ()
    cores: int = 1
    clock_offset_s: float = 0.0
    """How far the host's clock is at least ahead of this machine's; negative if it is behind."""
    can_hold_ports: bool = False
    """Whether the host has systemd-socket-activate(1)."""
    peers: Mapping[str, str] = field(default_factory=dict)
    """The IP address to which the host resolves each host's address."""
    missing_tools: Sequence[str] = ()
    glibc: tuple[int, ...] = ()
    """The version of the C library; empty if it is not known."""
    memory_kib: int = 0
    foreign_unit: str = ""
    """The path of a redpanda.service that rpk did not write; empty if there is none."""
    read_only: Sequence[str] = ()
    noexec: Sequence[str] = ()
    """The directories of an installation that root cannot write to, and those in which no program can run."""
    firewall: str = ""
    """firewalld, ufw, iptables, or nftables and its input chain; empty if none was found."""
    unwritable_data: str = ""
    """The data directory or its closest existing parent, if root cannot create files in it."""
    closed_parent: str = ""
    """A directory on the way to the data directory that the service's user cannot enter."""
    data_free_kib: int | None = None
    node_ids: frozenset[int] = frozenset()
    """The brokers in the data directory."""
    data_directory: str = DATA_DIRECTORY
    has_data: bool = False
    """Whether the data directory holds anything other than lost+found and the ballast file."""
    has_foreign_data: bool = False
    """Whether it has data, but none of the files that a broker creates first or that a deletion removes last."""
    is_member: bool = False
    """Whether the data directory belongs to a cluster."""
    cluster: str = ""
    """That cluster's UUID; empty if it is not known."""
    join_secret: str = field(default="", repr=False)
    unmounted: str = ""
    """A mount point of /etc/fstab that holds the data directory but is not mounted; empty if there is none."""
    inner_mounts: Sequence[str] = ()
    """The mount points inside the data directory."""

    @property
    def name(self) -> str:
        """The host as the user specified it."""
        return self.remote.name

    @property
    def address(self) -> str:
        """The address at which other brokers reach the host."""
        return self.remote.address

    @property
    def client_address(self) -> str:
        """The address at which clients and this machine reach the host."""
        return self.public_address or self.address

    @property
    def client_ip_addresses(self) -> list[str]:
        """The host's own IP addresses to which `client_address` leads, IPv4 first; none behind NAT."""
        found = self.lookups.get(self.client_address, [self.client_address])
        own = (str(ipaddress.ip_address(each)) for each in found if is_ip_address(each))
        return sorted(
            {
                each
                for each in own
                if each in self.ip_addresses and not ipaddress.ip_address(each).is_loopback
            },
            key=lambda each: (":" in each, each),
        )

    @property
    def configured(self) -> tuple[str, str]:
        """The addresses for brokers and for clients in redpanda.yaml; empty where it has none."""
        rpc, kafka = (
            listener_host(self.setting(f"redpanda.{advertised}") or self.setting(f"redpanda.{bound}"))
            for advertised, bound in (
                ("advertised_rpc_api", "rpc_server"),
                ("advertised_kafka_api", "kafka_api"),
            )
        )
        return rpc, kafka

    @property
    def has_process(self) -> bool:
        """Whether the service runs or is starting."""
        return self.state in ("active", "activating")

    @property
    def installed_program(self) -> str:
        """The path of any release of rpk, preferably the service's; empty if the host has none."""
        ours = [path for path, program in self.programs.items() if program.is_ours]
        return self.service_program if self.service_program in ours else next(iter(ours), "")

    def lacks(self, address: str) -> bool:
        """Return whether `address` is an IP address that is known to be on none of the host's interfaces."""
        if not self.ip_addresses or not is_ip_address(address):
            return False
        parsed = ipaddress.ip_address(address.partition("%")[0])
        return not (parsed.is_loopback or parsed.is_unspecified or str(parsed) in self.ip_addresses)

    @property
    def is_running(self) -> bool:
        """Whether the host runs a ready broker of a cluster."""
        return self.is_member and self.state == "active"

    @property
    def seeds(self) -> list[str]:
        """The hosts in `seed_servers`."""
        seeds = self.setting("redpanda.seed_servers")
        return [seed_host(seed) for seed in seeds] if isinstance(seeds, list) else []

    def setting(self, key: str) -> object:
        """Return the value of SECTION.NAME in redpanda.yaml, or None."""
        section, _, name = key.partition(".")
        values = (self.config or {}).get(section)
        return values.get(name) if isinstance(values, dict) else None

    def program(self, release: Release) -> str:
        """Return the path at which this host has, or will get, `release`."""
        if self.service_program:
            return self.service_program
        installed = (path for path, program in self.programs.items() if program.sha256 == release.sha256)
        return next(installed, release.default_program)

    def has(self, release: Release) -> bool:
        """Return whether `release` is installed."""
        program = self.programs.get(self.program(release))
        return program is not None and program.sha256 == release.sha256


def seed_host(seed: object) -> str:
    """Return the address in an entry of `seed_servers`."""
    inner = seed.get("host", seed) if isinstance(seed, dict) else seed
    return str(inner.get("address") if isinstance(inner, dict) else inner)


def run_on_all[Target, T](targets: Iterable[Target], action: Callable[[Target], T]) -> list[T]:
    """Run `action` for all hosts concurrently; raise the first failure once all have finished."""
    with ThreadPoolExecutor(HOSTS_AT_ONCE) as pool:
        running = [pool.submit(action, target) for target in targets]
    return [each.result() for each in running]


@contextmanager
def enter_all(contexts: Iterable[AbstractContextManager[None]]) -> Iterator[None]:
    """Enter the contexts of several hosts concurrently."""
    with ExitStack() as stack:
        run_on_all(contexts, stack.enter_context)
        yield


def locked(hosts: Iterable[Remote]) -> AbstractContextManager[None]:
    """Hold the deployment lock of every host, since two commands may share only one of them."""
    return enter_all(host.locked() for host in hosts)


def inspect(host: Remote, addresses: Sequence[str]) -> Server:
    """Read the state of a host, except for its data directory. Checks that it can resolve `addresses`."""
    names = " ".join(address for address in addresses if re.fullmatch(r"[\w.-]+", address))
    sent_s = time.time()
    facts = _facts(
        host, "inspect_listeners", "inspect_host", names=names, own=host.address, **_HOST_VARIABLES
    )
    first = {key: values[0] for key, values in facts.items()}
    clock_s, cpus = float(first.get("time") or sent_s), int(first.get("cpus") or 1)
    programs = (line.split(" ", 2) for line in facts.get("program", ()))
    config = "\n".join(facts.get("config", ()))
    preset_rpc, _, preset_kafka = first.get("unfinished", "").partition(",")
    return Server(
        remote=host,
        machine=first.get("machine", ""),
        has_systemd="systemd" in facts,
        programs={path: Program(sha256, kind == "ours") for kind, sha256, path in programs},
        service_program=first.get("service"),
        state=first.get("state", ""),
        running_interpreter=first.get("runs", ""),
        free_kib=int(first.get("free") or 0),
        unresolved_host=first.get("unknown", ""),
        config=_parse_config(config, host) if config.strip() else None,
        first_properties="".join(f"{line}\n" for line in facts.get("first_properties", ())),
        first_user=first.get(FIRST_USER_VARIABLE, ""),
        first_cluster=first.get(UUID_VARIABLE, ""),
        first_authority=first.get(AUTHORITY_VARIABLE, ""),
        is_unfinished="unfinished" in facts or FIRST_USER_VARIABLE in facts,
        preset_addresses=(preset_rpc, preset_kafka),
        was_removed="removed" in facts,
        ip_addresses=facts.get("ip", ()),
        main_ip_address=first.get("main_ip", ""),
        resolved=facts.get("resolved", ()),
        listeners=[_listener(line) for line in facts.get("listener", ())],
        cores=min(int(first.get("cores") or 0) or cpus, cpus),
        clock_offset_s=max(clock_s - time.time(), 0) or min(clock_s + 1 - sent_s, 0),
        can_hold_ports="holds_ports" in facts,
        peers=dict(line.split(" ", 1) for line in facts.get("peer", ())),
        missing_tools=facts.get("missing", ()),
        glibc=tuple(map(int, re.findall(r"\d+", first.get("libc", ""))[:2])),
        memory_kib=int(first.get("memory") or 0),
        foreign_unit=first.get("foreign_unit", ""),
        read_only=facts.get("read_only", ()),
        noexec=facts.get("noexec", ()),
        firewall=first.get("firewall", ""),
    )


def _parse_config(text: str, host: Remote) -> Mapping[str, Any]:
    try:
        return parse_mapping(text, f"{host.name}:{CONFIG}")
    except ConfigError as error:
        error.hint = f"correct the file on {host.name}"
        raise


def _listener(line: str) -> Listener:
    endpoint, process, cluster = line.split("\t", 2)
    address, _, port = endpoint.rpartition(":")
    return Listener(
        address.partition("%")[0].strip("[]").removeprefix("::ffff:"), int(port), process, cluster
    )


def inspect_all(hosts: Sequence[Remote], requested_directory: str | None = None) -> list[Server]:
    """Read the state of the hosts and of their data directories."""
    addresses = [host.address for host in hosts]
    return run_on_all(hosts, lambda host: inspect_data(inspect(host, addresses), requested_directory))


def with_lookups(inspected: Sequence[Server], public_addresses: Mapping[str, str]) -> list[Server]:
    """Add this machine's view of the names that clients may get. The preflight checks report one that is unknown."""

    def look_up(name: str) -> list[str]:
        try:
            return [str(each[4][0]) for each in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
        except OSError, UnicodeError:
            return []

    def complete(server: Server) -> Server:
        names = {public_addresses.get(server.name, ""), server.configured[1], server.address} - {""}
        return replace(server, lookups={name: look_up(name) for name in names if not is_ip_address(name)})

    return run_on_all(inspected, complete)


def inspect_data(server: Server, requested_directory: str | None) -> Server:
    """Add the state of the data directory: the configured one if it belongs to a cluster, otherwise the requested one."""
    configured = _with_data(server, str(server.setting("redpanda.data_directory") or DATA_DIRECTORY))
    if (
        configured.is_member
        or configured.unmounted
        or requested_directory in (None, configured.data_directory)
    ):
        return configured
    return _with_data(server, str(requested_directory))


def _with_data(server: Server, directory: str) -> Server:
    secret_file = str(server.setting("redpanda.join_secret_file") or "")
    variables = {
        "data": directory,
        "secret": secret_file or "/dev/null",
        "fstab": FSTAB,
        "user": SERVICE_USER,
    }
    facts = _facts(server.remote, "inspect_mounts", "inspect_data", **variables)
    entries = set(facts.get("entry", ())) - {LOST_AND_FOUND, BALLAST_NAME}
    return replace(
        server,
        data_directory=directory,
        has_data=bool(entries),
        has_foreign_data=bool(entries) and "member" not in facts and entries.isdisjoint(_BROKER_ENTRIES),
        is_member="member" in facts,
        cluster=facts.get("cluster", [""])[0],
        node_ids=frozenset(map(int, facts.get("node", ()))),
        join_secret="\n".join(facts.get("secret", ())),
        unmounted=facts.get("unmounted", [""])[0],
        inner_mounts=_inner_mounts(facts),
        unwritable_data=facts.get("unwritable", [""])[0],
        closed_parent=facts.get("closed", [""])[0],
        data_free_kib=int(free) if (free := facts.get("free", [""])[0]).isdigit() else None,
    )


def inspect_mounts(server: Server) -> tuple[str, list[str]]:
    """Return the real path of the data directory, and the mount points that are inside it now."""
    facts = _facts(server.remote, "inspect_mounts", data=server.data_directory)
    return facts["real"][0], _inner_mounts(facts)


def _inner_mounts(facts: Mapping[str, Sequence[str]]) -> list[str]:
    """Read the mount table, since a bind mount has the device of its source."""
    inside = facts.get("real", [""])[0].rstrip("/") + "/"
    points = {each.point for each in parse_mounts("\n".join(facts.get("mount", ())))}
    return sorted(each for each in points if each.startswith(inside))


def _facts(host: Remote, *scripts: str, **variables: str) -> dict[str, list[str]]:
    facts: dict[str, list[str]] = {}
    for line in host.run(script(*scripts, **variables), timeout_s=INSPECT_S).splitlines():
        key, _, value = line.partition("=")
        facts.setdefault(key, []).append(value)
    return facts


def require_own_data(server: Server) -> None:
    """Raise OperationFailed unless the data directory is a broker's, and so may be emptied."""
    if server.has_foreign_data:
        raise OperationFailed(
            f"{server.data_directory} on {server.name} has files, but no broker's data, so it is not emptied",
            hint=f"correct redpanda.data_directory in its {CONFIG}, or omit --delete-data",
        )


def require_tools(hosts: Iterable[Server], tools: Sequence[str]) -> None:
    """Raise OperationFailed, which names every host that lacks one of the programs."""
    missing = {host.name: [tool for tool in tools if tool in host.missing_tools] for host in hosts}
    if lacking := [f"{name} lacks {', '.join(names)}" for name, names in missing.items() if names]:
        raise OperationFailed(
            "; ".join(lacking),
            hint="install these programs with the host's package manager",
            name="PREFLIGHT_FAILED",
        )


def validate(server: Server, release: Release) -> None:
    """Raise OperationFailed if the release cannot be installed on the server."""
    name, path = server.name, server.program(release)
    if server.machine != release.machine:
        raise OperationFailed(
            f"{name} has architecture {server.machine}, but {release.source} is built for {release.machine}",
            hint=f"run make dist on a host with architecture {server.machine}, copy its dist/rpk here, and pass {release.flag} PATH",
        )
    if not server.has_systemd:
        raise OperationFailed(
            f"{name}: systemd is not running", hint="see docs/clusters.md for manual deployment"
        )
    program = server.programs.get(path)
    if server.service_program and (not program.is_ours if program else " " in path):
        raise OperationFailed(
            f"the service on {name} runs {path}, which rpk cannot replace",
            hint="see docs/upgrading.md and docs/clusters.md for the manual steps",
        )
    if program is not None and not program.is_ours:
        raise OperationFailed(f"{name} has a different program at {path}", hint="move that file elsewhere")
    if not server.has(release) and not release.preparation:
        require_tools([server], UNPACKING_TOOLS)
    if server.unresolved_host:
        raise OperationFailed(
            f"{name} cannot resolve host {server.unresolved_host}",
            hint=f"specify its address: --hosts {server.unresolved_host}=10.0.0.1,…",
        )
    if server.free_kib < FREE_KIB_MIN and server.service_program is None:
        raise OperationFailed(f"{name} has less than 1 GB free in /opt", hint="free disk space in /opt")
