"""Port assignment for local brokers: the requested ports, else the defaults in steps of 1000, else free ports."""

import errno
import random
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Any

from rpk.config.lists import comma_separated
from rpk.container.cluster import Node, Ports
from rpk.out.errors import OperationFailed, UsageError
from rpk.system.platform import is_locked_by_another
from rpk.system.polling import wait_until
from rpk.system.ports import check_free

HOST = "127.0.0.1"
DEFAULT_PORTS = {"kafka": 9092, "admin": 9644, "proxy": 8082, "schema_registry": 8081, "rpc": 33145}
PORT_STEP = 1000
PORT_MAX = 65535
RANDOM_PORTS = range(20_000, 32_768)
"""The range for random ports. It is below Linux's ephemeral range, where an outgoing connection could take
the port first.
"""
TRIES_MAX = 1000
LOCK_NAME = "rpk-container-ports"
LOCK_WAIT_S = 30.0


@contextmanager
def port_lock() -> Iterator[None]:
    """Hold a host-wide lock from choosing ports until the brokers listen on them.

    After 30 s, or if the lock cannot be created, continue without it.
    """
    with ExitStack() as held:
        wait_until(lambda: not is_locked_by_another(LOCK_NAME, held), LOCK_WAIT_S, 0.02)
        yield


def parse(name: str, args: Iterable[str]) -> list[int] | None:
    """Parse one `--…-ports` flag. Return None for `any`, and [] if the flag was not given."""
    texts = comma_separated(args)
    if texts == ["any"]:
        return None
    ports: list[int] = []
    for text in texts:
        if not text.isdecimal() or not 0 < int(text) <= PORT_MAX:
            raise UsageError(
                f"--{name}-ports: {text!r} is not a port", hint="use numbers from 1 to 65535, or any"
            )
        ports.append(int(text))
    return ports


def plan(
    count: int, requested: Mapping[str, Sequence[int] | None], *, strict: bool, taken: Iterable[int] = ()
) -> tuple[list[Ports], list[str]]:
    """Return the ports for `count` brokers, and a note for each port that had to be substituted.

    The second argument maps each kind (`kafka`, `admin`, …) to a list of ports, which is extended in steps of
    1000, or to None for any free port. With `strict`, a busy port is an error.
    """
    used = set(taken)
    notes: list[str] = []
    columns: dict[str, list[int]] = {}
    for kind, default_port in DEFAULT_PORTS.items():
        requested_ports = requested.get(kind, ())
        column: list[int] = []
        for at in range(count):
            if requested_ports is None:
                port = _any_free(used)
            else:
                given = at < len(requested_ports)
                expected = (
                    requested_ports[at]
                    if given
                    else (column[-1] if column else default_port - PORT_STEP) + PORT_STEP
                )
                port = (
                    expected if _is_free(expected, used) else _next_free(kind, expected, used, strict=strict)
                )
                if port != expected:
                    notes.append(_substitution_note(at, kind, expected, port))
            used.add(port)
            column.append(port)
        columns[kind] = column
    plans: list[dict[str, Any]] = [{kind: columns[kind][at] for kind in DEFAULT_PORTS} for at in range(count)]
    return [Ports(**plan) for plan in plans], notes


def ports_from_flags(node_id: int, flags: Mapping[str, Sequence[int] | None]) -> dict[str, int]:
    """Return the ports, by kind, that the port flags request for a broker."""
    return {
        kind: listed[node_id]
        if node_id < len(listed)
        else listed[-1] + PORT_STEP * (node_id + 1 - len(listed))
        for kind, listed in flags.items()
        if listed
    }


def required_ports(node: Node, flags: Mapping[str, Sequence[int] | None], *, strict: bool) -> dict[str, int]:
    """Return the ports that the flags request for an existing broker; `strict` adds those requested earlier."""
    return (_earlier_requests(node, flags) if strict else {}) | ports_from_flags(node.node_id, flags)


def unmet(requested: Mapping[str, int], ports: Ports) -> dict[str, int]:
    """Return the requested ports that differ from the assigned ones."""
    return {kind: port for kind, port in requested.items() if port != getattr(ports, kind)}


def replan(
    nodes: Sequence[Node],
    flags: Mapping[str, Sequence[int] | None],
    *,
    strict: bool,
    taken: Iterable[int] = (),
) -> tuple[list[Node], list[str]]:
    """Return stopped brokers with the ports for their restart, and a note for each substitute.

    A listener gets its required port, else its previous one, else a free one that is not in `taken`. With
    `strict`, it is an error if the first choice is busy, unless the flag is `any`.
    """
    required = {
        (node.node_id, kind): port
        for node in nodes
        for kind, port in required_ports(node, flags, strict=strict).items()
    }
    previous = {(node.node_id, kind): getattr(node.ports, kind) for node in nodes for kind in DEFAULT_PORTS}
    assigned: dict[tuple[int, str], int] = {}
    for listener, port in (*required.items(), *previous.items()):
        if listener not in assigned and _is_free(port, set(assigned.values())):
            assigned[listener] = port
    reserved, planned, notes = set(taken), [], []
    for node in nodes:
        requested = _earlier_requests(node, flags) | ports_from_flags(node.node_id, flags)
        for kind in DEFAULT_PORTS:
            listener, used = (node.node_id, kind), reserved | set(assigned.values())
            expected = required.get(listener, previous[listener])
            if assigned.get(listener) != expected:
                if flags.get(kind, ()) is None:
                    assigned[listener] = _any_free(used)
                else:
                    requested.setdefault(kind, expected)
                    if strict or listener not in assigned:
                        assigned[listener] = _next_free(kind, expected, used, strict=strict)
                notes.append(_substitution_note(node.node_id, kind, expected, assigned[listener]))
            elif kind in requested and _is_free(requested[kind], used):
                notes.append(
                    f"broker {node.node_id} stays on port {expected} for {kind.replace('_', ' ')}; "
                    f"to return to {requested[kind]}, stop the cluster and start it with --strict-ports"
                )
        own: dict[str, Any] = {kind: assigned[node.node_id, kind] for kind in DEFAULT_PORTS}
        ports = replace(node.ports, **own)
        planned.append(replace(node, ports=ports, requested_ports=unmet(requested, ports)))
    return planned, notes


def _earlier_requests(node: Node, flags: Mapping[str, Sequence[int] | None]) -> dict[str, int]:
    """Return the ports that the broker did not get, except those whose flag is now `any`."""
    return {
        kind: port
        for kind, port in node.requested_ports.items()
        if kind in DEFAULT_PORTS and flags.get(kind, ()) is not None
    }


def _substitution_note(node_id: int, kind: str, expected: int, port: int) -> str:
    return f"port {expected} is in use; broker {node_id} uses {port} for {kind.replace('_', ' ')}"


def _next_free(kind: str, expected: int, used: set[int], *, strict: bool) -> int:
    if strict:
        raise OperationFailed(
            f"port {expected} for {kind.replace('_', ' ')} is in use",
            hint=f"free the port, choose another with --{kind.replace('_', '-')}-ports, or omit --strict-ports",
        )
    for port in range(expected + 1, min(PORT_MAX, expected + TRIES_MAX) + 1):
        if _is_free(port, used):
            return port
    raise OperationFailed(f"no free port above {expected}", hint="use --any-port")


def _is_free(port: int, used: set[int]) -> bool:
    if port in used or port > PORT_MAX:
        return False
    try:
        check_free(HOST, port)
    except OSError as error:
        if error.errno == errno.EACCES:
            raise OperationFailed(f"permission denied for port {port}") from error
        return False
    return True


def _any_free(used: set[int]) -> int:
    for _ in range(TRIES_MAX):
        port = random.choice(RANDOM_PORTS)
        if _is_free(port, used):
            return port
    raise OperationFailed("no free port on this host")
