"""The sockets that a shard opens, derived from its settings without opening them."""

import errno
import ipaddress
import socket
import sys
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from engine.base.startup import StartFailed
from engine.config.address import Address
from engine.config.node_config import NodeConfig
from engine.node.shards.plan import listening

RPC = "rpc"
_OPENING_ORDER = {RPC: 1, "kafka": 2}
"""The HTTP listeners come before these."""


class Endpoint(NamedTuple):
    """The address of a listening socket."""

    ip: str
    port: int
    is_dual_stack: bool = False
    """Whether it takes the IPv4 port too, if `ip` is the IPv6 wildcard."""

    def overlaps(self, other: Endpoint) -> bool:
        """Return whether the kernel refuses to let both listen."""
        return self.port == other.port != 0 and (self._covers(other) or other._covers(self))

    def _covers(self, other: Endpoint) -> bool:
        own, theirs = ipaddress.ip_address(self.ip), ipaddress.ip_address(other.ip)
        # BSD kernels allow a wildcard beside an address.
        is_wildcard = own.is_unspecified and sys.platform == "linux"
        return own == theirs or (is_wildcard and (own.version == theirs.version or self.is_dual_stack))

    def bind_error(self) -> OSError | None:
        """Return why this process could not bind the address, unless the reason is that it is in use."""
        try:
            with socket.socket(socket.AF_INET6 if ":" in self.ip else socket.AF_INET) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind((self.ip, self.port))
        except OSError as error:
            if error.errno in (errno.EADDRNOTAVAIL, errno.EACCES, errno.EPERM, errno.EAFNOSUPPORT):
                return error
        return None


class ListenerSockets(NamedTuple):
    """A listener of redpanda.yaml and the sockets that it needs."""

    name: str
    address: Address
    endpoints: Sequence[Endpoint] | None
    """Empty if the name is unknown; None if it cannot be resolved now."""

    def overlaps(self, others: Sequence[Endpoint] | None) -> bool:
        """Return whether one of `others` would keep this listener from opening."""
        return any(own.overlaps(other) for own in self.endpoints or () for other in others or ())

    def failure(self, config: NodeConfig, reason: str) -> StartFailed:
        """Return the error for a listener that cannot open."""
        return StartFailed(f"{config.file}: the {self.name} listener cannot open {self.address}: {reason}")


def resolve(address: Address) -> list[Endpoint] | None:
    """Return the endpoints of an address: none for an unknown name, and None if the lookup failed."""
    try:
        found = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    except socket.gaierror as error:
        return [] if error.errno == socket.EAI_NONAME else None
    except UnicodeError:
        return []
    return [Endpoint(str(each[4][0]), address.port) for each in found]


def listener_sockets(config: NodeConfig) -> Iterator[ListenerSockets]:
    """Yield a shard's listeners in the order in which it opens them."""
    ranked = [(_OPENING_ORDER.get(name.split()[0], 0), name, address) for name, address in listening(config)]
    for rank, name, address in sorted(ranked, key=lambda each: each[0]):
        endpoints = resolve(address)
        if (
            endpoints and not rank
        ):  # `HttpServer` binds only the first address, and leaves IPV6_V6ONLY as it is
            first = endpoints[0]
            endpoints = [first._replace(is_dual_stack=first.ip == "::" and _is_dual_stack_default())]
        yield ListenerSockets(name, address, endpoints)


def _is_dual_stack_default() -> bool:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            return not probe.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY)
    except OSError:
        return False
