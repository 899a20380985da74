"""Decides which hosts may join a cluster that requires logins and has no join secret.

A broker receives the cluster's records and secrets, so a private address is not enough there.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Callable, Iterable

from engine.base.errors import OperatingError

RESOLVE_S = 1.0
CACHE_S = 1.0
"""How long resolved addresses are reused, which limits the DNS lookups that unauthenticated callers cause."""


class JoinRefused(OperatingError):
    """A caller without a secret or a certificate is neither a seed server nor a member."""


class JoinPolicy:
    """Checks the address of a caller that has proved nothing. Loop thread only."""

    def __init__(self, is_closed: Callable[[], bool], known_hosts: Callable[[], Iterable[str]]) -> None:
        """`known_hosts` returns the names or addresses of this broker, its seed servers and the cluster's members."""
        self._is_closed = is_closed
        self._known_hosts = known_hosts
        self._lock = asyncio.Lock()
        self._addresses: set[str] = set()
        self._expires_at = float("-inf")

    async def check(self, address: str) -> None:
        """Raise `JoinRefused` unless a broker at this IP address may create or join the cluster."""
        if not self._is_closed():
            return
        caller = _normalized(address)
        if caller.startswith("127.") or caller == "::1" or caller in await self._known_addresses():
            return
        raise JoinRefused(
            f"the cluster requires logins, and {address} is neither a seed server nor a member: give all brokers the "
            "same redpanda.join_secret_file, or join with a token from rpk security join-token"
        )

    async def _known_addresses(self) -> set[str]:
        async with self._lock:
            now = asyncio.get_running_loop().time
            if now() >= self._expires_at:
                resolved = await asyncio.gather(*map(_resolve, set(self._known_hosts())))
                self._addresses = {address for each in resolved for address in each}
                self._expires_at = now() + CACHE_S
            return self._addresses


async def _resolve(host: str) -> list[str]:
    try:
        async with asyncio.timeout(RESOLVE_S):
            entries = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:  # the caller retries, and the name of a host that is down may be gone
        return []
    return [_normalized(str(entry[4][0])) for entry in entries]


def _normalized(address: str) -> str:
    try:
        parsed = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:  # the connection has closed
        return ""
    return str(getattr(parsed, "ipv4_mapped", None) or parsed)
