"""TCP connections by host name. The DNS lookup and all connection attempts share one timeout."""

import socket
from collections.abc import Callable

from rpk.client.deadline import Deadline
from rpk.client.net.dns import look_up
from rpk.config.settings import split_address


def dial(address: str, timeout_s: float, debug: Callable[[str], None] = lambda _: None) -> socket.socket:
    """Connect to the first of the host's addresses that accepts. Raises OSError, including for DNS failures."""
    host, port = split_address(address)
    limit = Deadline(timeout_s)
    addresses = look_up(host, port, limit.remaining_s())
    for at, each in enumerate(addresses[:-1]):
        # Divide the time, so that an unresponsive address leaves some for the others.
        share_s = limit.remaining_s() / (len(addresses) - at)
        try:
            return _connected(each, port, share_s)
        except OSError as error:
            debug(f"{each}: {error}")
    return _connected(addresses[-1], port, limit.remaining_s())


def _connected(address: str, port: int, timeout_s: float) -> socket.socket:
    """Connect to an IP address. It is passed as bytes, because for a string Python would load its IDNA tables
    (3 ms).
    """
    connected = socket.create_connection((address.encode(), port), timeout=timeout_s)  # type: ignore[arg-type]  # bytes are fine
    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connected
