"""Checks clocks, free ports and firewalls before a deployment changes anything.

The hosts have no rpk yet. systemd-socket-activate(1) holds their ports open during the check, which distinguishes a
firewall that rejects connections from a port that nobody listens on.
"""

from __future__ import annotations

import shlex
import socket
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from rpk.config.endpoints import join_host_port
from rpk.deploy.addresses import is_loopback
from rpk.deploy.host_ports import HostPorts, ports_of, spans
from rpk.deploy.options import Options
from rpk.deploy.plan import Plan
from rpk.deploy.servers import HOSTS_AT_ONCE, Listener, Server, enter_all
from rpk.out.errors import OperationFailed
from rpk.redpanda.config_bootstrap import bind_address, is_ip_address
from rpk.security.rollout.begin import CLOCK_SKEW_S_MAX

CLOCK_WARNING_S = 5.0
CONNECT_S = 3
CONNECTIONS_MAX = 200
PROBE_S = 120.0
_WILDCARDS = ("*", "0.0.0.0", "::")
_LISTEN = """
systemd-socket-activate {flags} sleep {seconds} </dev/null >/dev/null 2>&1 &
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
    held: list[int]
    """The ports that the check opens."""

    def blocked(self, address: str, ports: Collection[int], failures: Failures) -> set[int]:
        listening = {*self.held, *(each.port for each in _listeners(self.server))}
        return {
            port
            for port in ports
            if (address, port) in failures and (port in listening or not failures[address, port])
        }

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


def check(plan: Plan, options: Options) -> list[str]:
    """Raise OperationFailed with all problems of the first failing kind, or return warnings."""
    targets = [_target(server, ports_of(server, options)) for server in plan.hosts]
    _raise(
        [
            *_clocks(plan.hosts, CLOCK_SKEW_S_MAX),
            *(each for target in targets for each in _used_ports(target)),
        ]
    )
    warnings = list(_clocks(plan.hosts, CLOCK_WARNING_S))

    def needed(source: Server, target: _Target) -> list[int]:
        redeems_token = source in plan.joining and target.server in plan.members and not options.is_open
        return [] if source is target.server else [*target.ports.rpc, *target.ports.admin[:redeems_token]]

    def probe(source: Server) -> Failures:
        return _connect_from(
            source, [(each.server.address, port) for each in targets for port in needed(source, each)]
        )

    listeners = (each.server.remote.holding(_listen_script(each)) for each in targets if each.held)
    with enter_all(listeners), ThreadPoolExecutor(HOSTS_AT_ONCE) as pool:
        running = pool.map(probe, plan.hosts)
        own = _connect(
            [(each.server.client_address, port) for each in targets for port in _client_ports(each, plan)]
        )
        results = list(zip(plan.hosts, running, strict=True))
    between: list[_Blocked] = []
    outside: list[_Blocked] = []
    optional: list[_Blocked] = []
    for target in targets:
        server, ports = target.server, target.ports
        for source, failures in results:
            if blocked := target.blocked(server.address, ports.all, failures):
                between.append(_Blocked(source, server, target.describe(blocked)))
        if blocked := target.blocked(server.client_address, ports.all, own):
            (optional if blocked <= set(ports.http) else outside).append(
                _Blocked(None, server, target.describe(blocked))
            )
    warnings += _firewalls(optional)
    problems = [*_firewalls(between), *_firewalls(outside)]
    _raise(
        problems,
        "Check cloud security groups too. To use other addresses, see --hosts and --public-addresses",
    )
    return [f"{each.text}; {each.fix}" for each in warnings]


def _target(server: Server, ports: HostPorts) -> _Target:
    # A broker that is starting must find its ports free.
    can_listen = server.can_hold_ports and not server.has_process
    return _Target(server, ports, sorted(ports.all) if can_listen else [])


def _client_ports(target: _Target, plan: Plan) -> list[int]:
    ports = target.ports
    return [*ports.kafka, *ports.admin, *(() if target.server in plan.members else ports.http)]


def _raise(problems: Sequence[_Problem], *advice: str) -> None:
    if problems:
        raise OperationFailed(
            "; ".join(each.text for each in problems),
            hint=". ".join(("; ".join(dict.fromkeys(each.fix for each in problems)), *advice)),
            name="PREFLIGHT_FAILED",
        )


def _clocks(hosts: Sequence[Server], limit_s: float) -> Iterator[_Problem]:
    for server in hosts:
        if abs(offset := server.clock_offset_s) > limit_s:
            yield _Problem(
                f"the clock of {server.name} is {abs(offset):.0f} s {'ahead of' if offset > 0 else 'behind'} this machine's",
                "synchronize the clocks, which certificates and retention depend on: timedatectl set-ntp true",
            )


def _listeners(server: Server) -> list[Listener]:
    """Return the sockets that overlap with the broker's bind address."""
    bind = bind_address(server.address, server.resolved)
    return [each for each in server.listeners if bind in _WILDCARDS or each.address in (bind, *_WILDCARDS)]


def _used_ports(target: _Target) -> Iterator[_Problem]:
    server, ports = target.server, target.ports.all
    used = {each.port: each.process for each in _listeners(server) if each.port in ports}
    for port, process in sorted(used.items()) if not server.has_process else ():
        yield _Problem(
            f"port {port} of {server.name} is in use{f' by {process}' if process else ''}",
            "stop that program, or move it to another port",
        )


def _firewalls(blocked: Sequence[_Blocked]) -> Iterator[_Problem]:
    """Yield one problem for each set of ports, since the hosts usually share their firewall rules."""
    for ports in dict.fromkeys(each.ports for each in blocked):
        same = [each for each in blocked if each.ports == ports]
        sources = dict(sorted((each.source.name, _ip_address(each.source)) for each in same if each.source))
        targets = {
            each.target.name: each.target.address if sources else each.target.client_address for each in same
        }
        rules = (
            f"ufw allow proto tcp from {source} to any port {ports.replace('-', ':')}"
            for source in sources.values() or ["CLIENT_NETWORK"]
        )
        yield _Problem(
            f"{'the other hosts' if sources.keys() & targets else ', '.join(sources) or 'this machine'} cannot reach "
            f"{', '.join(f'{name} at {address}' for name, address in targets.items())} on TCP port {ports}",
            f"on {', '.join(targets)}, open them, for example with {' && '.join(rules)}",
        )


def _ip_address(server: Server) -> str:
    own = (each for each in server.resolved if not is_loopback(each))
    return server.address if is_ip_address(server.address) else next(own, server.main_ip_address)


def _listen_script(target: _Target) -> str:
    bind = bind_address(target.server.address, target.server.resolved)
    flags = shlex.join(f"--listen={join_host_port(bind, port)}" for port in target.held)
    return _LISTEN.format(flags=flags, seconds=PROBE_S, last=target.held[-1])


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
