"""Tests whether a TCP port of this host is free."""

import errno
import os
import socket
import struct

CONNECT_S = 0.25
_LOOPBACK_OF_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1"}


def check_free(address: str, port: int) -> None:
    """Raise OSError unless a server could listen on the port without taking another program's clients.

    Binding is not enough: macOS lets 127.0.0.1:P be bound beside a listener on *:P, and gives it the connections.
    """
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.socket(family) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # ignore sockets in TIME_WAIT
        if family == socket.AF_INET6:
            probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        probe.bind((address, port))
    if port and _has_listener(family, _LOOPBACK_OF_WILDCARD.get(address, address), port):
        raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))


def is_listening(address: str, port: int) -> bool:
    """Return whether a server accepts connections on this IPv4 address and port."""
    return _has_listener(socket.AF_INET, address, port)


def _has_listener(family: socket.AddressFamily, address: str, port: int) -> bool:
    with socket.socket(family) as client:
        client.settimeout(CONNECT_S)
        if client.connect_ex((address, port)):
            return False
        if client.getsockname()[1] != port:
            return True
        # The kernel chose this very port as the source, so the socket reached itself. Leave no TIME_WAIT on it.
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        return False
