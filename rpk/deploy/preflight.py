"""Checks resources, clocks, names, free ports and firewalls before a deployment changes anything.

The hosts have no rpk yet. systemd-socket-activate(1) holds their ports open during the check, which distinguishes a
firewall that rejects connections from a port with no listener.
"""

import os
import shlex
import socket
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from rpk.config.endpoints import Endpoint as HttpEndpoint
from rpk.config.endpoints import join_host_port
from rpk.deploy import exposure, firewall_rules, host_config, local_firewall, proxy_route
from rpk.deploy.addresses import is_loopback
from rpk.deploy.host_ports import HostPorts, endpoints_of, ports_of, spans
from rpk.deploy.options import Options
from rpk.deploy.plan import Plan
from rpk.deploy.release import PROGRAM, Release
from rpk.deploy.servers import CONFIG, FIRST_PROPERTIES, HOSTS_AT_ONCE, Listener, Server, enter_all
from rpk.out.errors import OperationFailed
from rpk.redpanda.config_bootstrap import is_ip_address
from rpk.redpanda.shard_count import SHARD_MEMORY_BYTES
from rpk.security.rollout.begin import CLOCK_SKEW_S_MAX
from rpk.system import paths
from rpk.system.installation import DIRECTORY
from rpk.system.remote import Local

CLOCK_WARNING_S = 5.0
GLIBC_MIN = (2, 28)
DATA_FREE_KIB_MIN = 6 * 2**20
"""The defaults of the ballast file and of storage_min_free_bytes, below which a broker rejects records."""
CONNECT_S = 3
CONNECTIONS_MAX = 200
PROBE_S = 120.0
_RESERVE = "storage_min_free_bytes"
_WILDCARDS = ("*", "0.0.0.0", "::")
_LISTEN = """
systemd-socket-activate {arguments} </dev/null >/dev/null 2>&1 &
trap "kill $! 2>/dev/null; wait" EXIT
while kill -0 $! 2>/dev/null && ! grep -qs ':{last:04X} 0*:0000 0A' /proc/net/tcp /proc/net/tcp6; do sleep 0.02; done
"""
# Reads lines of HOST PORT, and prints those that fail. bash reports the errno only as text.
_CONNECT = f"""
xargs -r -n 2 -P {CONNECTIONS_MAX} sh -c '
error=$(LC_ALL=C timeout {CONNECT_S} bash -c "exec 3<>/dev/tcp/\\$0/\\$1" "$0" "$1" 2>&1) && exit
case $error in *refused*) echo "$0 $1 refused" ;; *) echo "$0 $1 dropped" ;; esac'
"""

Endpoint = tuple[str, int]
Failures = dict[Endpoint, bool]
"""For each endpoint that failed, whether it refused the connection."""


class _Target(NamedTuple):
    server: Server
    ports: HostPorts
    bound: list[Endpoint]
    """The addresses and ports of the planned listeners, by port."""
    held: list[int]
    """The ports that the check opens."""
    proxied: list[HttpEndpoint]
    """The Admin APIs that this machine reaches through an HTTP proxy."""

    def blocked(self, address: str, ports: Collection[int], failures: Failures) -> set[int]:
        listening = {*self.held, *(each.port for each in _listeners(self))}
        return {
            port
            for port in ports
            if (address, port) in failures and (port in listening or not failures[address, port])
        }

    def unserved(self, ports: Collection[int]) -> set[int]:
        """Return the ports on which no planned listener has the host's own address for clients."""
        own = {*self.server.client_ip_addresses, *_WILDCARDS}
        served = {port for address, port in self.bound if address in own}
        return set(ports) - served if self.server.client_ip_addresses else set()

    def describe(self, ports: Collection[int]) -> str:
        return ",".join(span for listener in self.ports for span in spans(set(listener).intersection(ports)))


class _Blocked(NamedTuple):
    source: Server | None
    """None for this machine."""
    target: Server
    ports: str


class _Problem(NamedTuple):
    text: str
    fix: str


def check(plan: Plan, release: Release, options: Options) -> list[str]:
    """Raise OperationFailed with all problems of the first failing kind, or return warnings."""
    targets = [_target(server, plan, options) for server in plan.hosts]
    new = [*plan.creating, *plan.joining]
    has_own_reserve = any(_RESERVE in each.first_properties for each in plan.hosts)
    with_defaults = [each for each in plan.creating if each.config is None and not has_own_reserve]
    _raise(
        [
            *(each for server in new for each in _resources(server, release)),
            *_closed_parents(new),
            *_small_disks(with_defaults),
            *_misresolved(plan.hosts),
            *_clocks(plan.hosts, CLOCK_SKEW_S_MAX),
            *(each for target in targets for each in _used_ports(target)),
        ]
    )
    warnings = [
        *_clocks(plan.hosts, CLOCK_WARNING_S),
        *_oversubscribed(new, options.shards or 1),
        *_small_disks(each for each in new if each not in with_defaults),
        *(each for target in targets if target.server in new for each in _own_firewall(target)),
    ]

    def needed(source: Server, target: _Target) -> list[int]:
        redeems_token = source in plan.joining and target.server in plan.members and not options.is_open
        if source is target.server:
            # The shards of a host connect to each other at its advertised address.
            return [*target.ports.rpc] if len(target.ports.rpc) > 1 else []
        return [*target.ports.rpc, *target.ports.admin[:redeems_token]]

    def probe(source: Server) -> Failures:
        private = [(each.server.address, port) for each in targets for port in needed(source, each)]
        return _connect_from(source, [*private, *public])

    public = {
        (each.server.client_address, each.ports.kafka[0]): each
        for each in targets
        if each.server.client_address != each.server.address
    }

    listeners = (each.server.remote.holding(_listen_script(each)) for each in targets if each.held)
    with enter_all(listeners), ThreadPoolExecutor(HOSTS_AT_ONCE) as pool:
        running = pool.map(probe, plan.hosts)
        own = _connect(
            [
                (each.server.client_address, port)
                for each in targets
                for port in _client_ports(each, plan, options)
            ]
        )
        proxy = _proxy_problems(targets, pool)
        results = list(zip(plan.hosts, running, strict=True))
    _raise(proxy)
    between: list[_Blocked] = []
    outside: list[_Blocked] = []
    optional: list[_Blocked] = []
    looped: list[_Problem] = []
    for target in targets:
        server, ports = target.server, target.ports
        for source, failures in results:
            if blocked := target.blocked(server.address, ports.all, failures):
                if source is server:
                    looped.append(_unreachable_from_itself(server, target.describe(blocked)))
                else:
                    between.append(_Blocked(source, server, target.describe(blocked)))
        if blocked := target.blocked(server.client_address, ports.all, own):
            is_optional = blocked <= set(ports.http)
            if unserved := target.unserved(blocked):
                (warnings if is_optional else looped).append(_no_listener(server, target.describe(unserved)))
            else:
                (optional if is_optional else outside).append(
                    _Blocked(None, server, target.describe(blocked))
                )
    warnings += _firewalls(optional)
    warnings += _unreachable_public_addresses(public, results)
    problems = [*looped, *_firewalls(between), *_firewalls(outside)]
    _raise(
        problems,
        "Check cloud security groups too. To use other addresses, see --hosts and --public-addresses",
    )
    return [f"{each.text}; {each.fix}" for each in warnings]


def _target(server: Server, plan: Plan, options: Options) -> _Target:
    ports, completed = ports_of(server, options), host_config.planned(server, plan.seeds, options)
    # A broker that is starting must find its ports free.
    can_listen = server.can_hold_ports and not server.has_process
    admin = (
        HttpEndpoint(join_host_port(server.client_address, port), https=not options.is_open)
        for port in ports.admin
    )
    return _Target(
        server,
        ports,
        bound=endpoints_of(completed, ports),
        held=sorted(ports.all) if can_listen else [],
        proxied=list(filter(proxy_route.is_proxied, admin)),
    )


def _client_ports(target: _Target, plan: Plan, options: Options) -> list[int]:
    ports = target.ports
    direct_admin = () if target.proxied else ports.admin
    # The plan already warns of the services that stay private.
    kept = {port for each in exposure.of(target.server, plan.seeds, options).kept.values() for port in each}
    http = () if target.server in plan.members else (port for port in ports.http if port not in kept)
    return [*ports.kafka, *direct_admin, *http]


def _proxy_problems(targets: Sequence[_Target], pool: ThreadPoolExecutor) -> list[_Problem]:
    probes = [(target.server, endpoint) for target in targets if target.held for endpoint in target.proxied]
    obstacles = pool.map(proxy_route.obstacle, (endpoint for _, endpoint in probes))
    failed = {
        server.name: (server, text) for (server, _), text in zip(probes, obstacles, strict=True) if text
    }
    if not failed:
        return []
    addresses = ",".join(server.client_address for server, _ in failed.values())
    text = f"the Admin API of {', '.join(failed)} cannot be reached: {next(iter(failed.values()))[1]}"
    return [_Problem(text, f"to connect directly, add {addresses} to NO_PROXY and no_proxy")]


def _no_listener(server: Server, ports: str) -> _Problem:
    return _Problem(
        f"{server.name} has no listener at {server.client_address} on TCP port {ports}",
        f"add that address to the listeners in its {CONFIG}, or remove them to get the defaults",
    )


def _own_firewall(target: _Target) -> Iterator[_Problem]:
    server, ports = target.server, target.ports
    if not (isinstance(server.remote, Local) and server.firewall) or is_loopback(server.client_address):
        return
    rules = server.remote.run(local_firewall.RULES, timeout_s=PROBE_S)
    if closed := local_firewall.closed_ports(rules, {*ports.kafka, *ports.admin, *ports.http}):
        described = target.describe(closed)
        yield _Problem(
            f"the firewall of this host has no rule that admits clients on other machines to TCP port {described}",
            firewall_rules.advice(server.firewall, ["CLIENT_NETWORK"], described),
        )


def _raise(problems: Sequence[_Problem], *advice: str) -> None:
    if problems:
        raise OperationFailed(
            "; ".join(each.text for each in problems),
            hint=". ".join(("; ".join(dict.fromkeys(each.fix for each in problems)), *advice)),
            name="PREFLIGHT_FAILED",
        )


def _resources(server: Server, release: Release) -> Iterator[_Problem]:
    """Yield what would stop the installation or the first start on a new host."""
    name, programs = server.name, os.path.dirname(PROGRAM)
    unused = {DIRECTORY, programs} if server.has(release) else {programs} if release.preparation else set()
    for path in sorted(set(server.read_only) - unused):
        yield _Problem(f"{path} on {name} is not writable", "mount its file system read-write")
    for path in sorted({DIRECTORY, programs}.intersection(server.noexec) - unused):
        yield _Problem(f"{path} on {name} is mounted noexec", "mount its file system with exec")
    if server.glibc and server.glibc < GLIBC_MIN and not release.preparation:
        version, needed = (".".join(map(str, each)) for each in (server.glibc, GLIBC_MIN))
        yield _Problem(f"{name} has glibc {version}", f"use a distribution with glibc {needed} or later")
    if server.foreign_unit:
        yield _Problem(
            f"{name} has {server.foreign_unit}, which rpk did not create",
            "remove that service or its package",
        )
    if server.unwritable_data:
        yield _Problem(
            f"{server.unwritable_data} on {name} is not a writable directory", "correct it, or use --data-dir"
        )


def _closed_parents(hosts: Iterable[Server]) -> Iterator[_Problem]:
    for server in hosts:
        if server.closed_parent:
            yield _Problem(
                f"the service's user cannot reach {server.data_directory} on {server.name}, "
                f"because it may not enter {server.closed_parent}",
                f"run chmod o+x {shlex.quote(server.closed_parent)} there, or use --data-dir",
            )


def _small_disks(hosts: Iterable[Server]) -> Iterator[_Problem]:
    for server in hosts:
        if server.data_free_kib is not None and server.data_free_kib < DATA_FREE_KIB_MIN:
            yield _Problem(
                f"{server.name} has only {server.data_free_kib // 1024} MiB free for {server.data_directory}",
                f"provide more than {DATA_FREE_KIB_MIN // 2**20} GiB, use --data-dir, or lower {_RESERVE} "
                f"(for a new cluster, in {FIRST_PROPERTIES})",
            )


def _oversubscribed(hosts: Sequence[Server], shards: int) -> Iterator[_Problem]:
    for server in hosts:
        if 0 < server.memory_kib * 1024 < shards * SHARD_MEMORY_BYTES:
            yield _Problem(
                f"{server.name} has {server.memory_kib // 1024 // shards} MiB of memory per shard",
                f"each needs {SHARD_MEMORY_BYTES // 2**20} MiB: add memory, or lower --shards",
            )


def _misresolved(hosts: Sequence[Server]) -> Iterator[_Problem]:
    """Yield the names that lead to the wrong host, where a test connection would succeed too."""
    for source in hosts:
        for target in hosts:
            found = source.peers.get(target.address)
            if source is target or not found or is_ip_address(target.address):
                continue
            is_foreign = found not in target.ip_addresses and any(
                found in each.ip_addresses for each in hosts
            )
            if is_foreign or is_loopback(found):
                yield _Problem(
                    f"{source.name} resolves {target.address} to {found}, which is not {target.name}",
                    "correct DNS or /etc/hosts, or use --hosts HOST=ADDRESS",
                )


def _unreachable_from_itself(server: Server, ports: str) -> _Problem:
    return _Problem(
        f"{server.name} cannot reach itself at {server.address} on TCP port {ports}, as its shards must",
        f"behind NAT, use --hosts {server.name}={server.main_ip_address or 'PRIVATE'} "
        f"--public-addresses {server.name}={server.address}"
        if any(map(server.lacks, server.resolved))
        else f"on {server.name}, {firewall_rules.advice(server.firewall, [_ip_address(server)], ports)}",
    )


def _unreachable_public_addresses(
    public: Mapping[Endpoint, _Target], results: Sequence[tuple[Server, Failures]]
) -> Iterator[_Problem]:
    """Yield a problem if rpk on the hosts cannot use the advertised Kafka addresses. The brokers do not need them."""
    blocked = [
        (source.name, join_host_port(address, port))
        for source, failures in results
        for (address, port), target in public.items()
        if target.blocked(address, [port], failures)
    ]
    if blocked:
        sources, endpoints = (", ".join(dict.fromkeys(each)) for each in zip(*blocked, strict=True))
        yield _Problem(
            f"{sources} cannot reach {endpoints}, so rpk doctor, the agent and other Kafka clients do not work there",
            "allow the Kafka ports from the hosts' public addresses, or give --public-addresses names that "
            "resolve to the private addresses on the hosts",
        )


def _clocks(hosts: Sequence[Server], limit_s: float) -> Iterator[_Problem]:
    for server in hosts:
        if abs(offset := server.clock_offset_s) > limit_s:
            yield _Problem(
                f"the clock of {server.name} is {abs(offset):.0f} s {'ahead of' if offset > 0 else 'behind'} this machine's",
                "synchronize the clocks, which certificates and retention depend on: timedatectl set-ntp true",
            )


def _listeners(target: _Target) -> list[Listener]:
    """Return the sockets that overlap with the planned listeners."""
    return [
        each
        for each in target.server.listeners
        for address, port in target.bound
        if each.port == port and (address in _WILDCARDS or each.address in (address, *_WILDCARDS))
    ]


def _used_ports(target: _Target) -> Iterator[_Problem]:
    server, used = target.server, {each.port: each for each in _listeners(target)}
    for port, listener in sorted(used.items()) if not server.has_process else ():
        holder, fix = listener.process, "stop that program, or move it to another port"
        if listener.local_cluster:
            name = paths.local_cluster_name(listener.local_cluster)
            holder = "a local cluster"
            fix = (
                f"on {server.name}, as the user who started that cluster, "
                f"run rpk container stop --name {name or 'default'}"
            )
        yield _Problem(f"port {port} of {server.name} is in use{f' by {holder}' if holder else ''}", fix)


def _firewalls(blocked: Sequence[_Blocked]) -> Iterator[_Problem]:
    """Yield one problem for each set of ports, since the hosts usually share their firewall rules."""
    for ports in dict.fromkeys(each.ports for each in blocked):
        same = [each for each in blocked if each.ports == ports]
        sources = dict(sorted((each.source.name, _ip_address(each.source)) for each in same if each.source))
        targets = {
            each.target.name: each.target.address if sources else each.target.client_address for each in same
        }
        firewalls = {each.target.name: each.target.firewall for each in same}
        fixes = (
            f"on {', '.join(name for name in targets if firewalls[name] == firewall)}, "
            + firewall_rules.advice(firewall, [*sources.values()] or ["CLIENT_NETWORK"], ports)
            for firewall in dict.fromkeys(firewalls.values())
        )
        yield _Problem(
            f"{'the other hosts' if sources.keys() & targets else ', '.join(sources) or 'this machine'} cannot reach "
            f"{', '.join(f'{name} at {address}' for name, address in targets.items())} on TCP port {ports}",
            "; ".join(fixes),
        )


def _ip_address(server: Server) -> str:
    own = (each for each in server.resolved if not is_loopback(each))
    return server.address if is_ip_address(server.address) else next(own, server.main_ip_address)


def _listen_script(target: _Target) -> str:
    flags = [f"--listen={join_host_port(*each)}" for each in target.bound]
    program = (
        ["--accept", "--inetd", "sh", "-c", proxy_route.RESPONDER]
        if target.proxied
        else ["sleep", f"{PROBE_S}"]
    )
    return _LISTEN.format(arguments=shlex.join([*flags, *program]), last=target.held[-1])


def _connect_from(source: Server, endpoints: Sequence[Endpoint]) -> Failures:
    lines = "".join(f"{host} {port}\n" for host, port in endpoints)
    output = source.remote.run(_CONNECT, timeout_s=PROBE_S, stdin=lines) if lines else ""
    return {
        (host, int(port)): result == "refused" for host, port, result in map(str.split, output.splitlines())
    }


def _connect(endpoints: Sequence[Endpoint]) -> Failures:
    failures: Failures = {}

    def attempt(endpoint: Endpoint) -> None:
        try:
            socket.create_connection(endpoint, CONNECT_S).close()
        except socket.gaierror as error:
            raise OperationFailed(
                f"this machine cannot resolve {endpoint[0]}",
                hint="add the name to DNS, or give clients another address with --public-addresses",
            ) from error
        except OSError as error:
            failures[endpoint] = isinstance(error, ConnectionRefusedError)

    with ThreadPoolExecutor(CONNECTIONS_MAX) as pool:
        list(pool.map(attempt, endpoints))
    return failures
