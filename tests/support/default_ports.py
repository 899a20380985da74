"""Keeps tests away from the default ports, where the developer's own broker may listen."""

import errno
import os
import socket
from contextlib import suppress

RPC_PORT = 33145
PORTS = (8081, 8082, 9092, 9644, RPC_PORT)
IMAGINARY_NETWORK = "198.51.100."
"""The addresses of fake hosts, from a range that is reserved for documentation."""


def reserve_rpc_port():
    """Return a socket that keeps the kernel from assigning the RPC port to a listener on port 0.

    The port is in Linux's ephemeral range, and `refuse_connections` would make that listener unreachable.
    The socket does not listen, so the developer's broker can still bind the port.
    """
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    with suppress(OSError):  # a port in use is not assigned either
        reservation.bind(("127.0.0.1", RPC_PORT))
    return reservation


def refuse_connections():
    """Make this process and its forks find nothing at those ports on loopback, or at `IMAGINARY_NETWORK`.

    librdkafka is not affected.
    """
    connect = socket.socket.connect

    def is_closed(host, port, *_):
        name = os.fsdecode(host)
        return name.startswith(IMAGINARY_NETWORK) or (
            port in PORTS and name in ("127.0.0.1", "localhost", "::1")
        )

    def guarded(self, address):
        if isinstance(address, tuple) and is_closed(*address):
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        connect(self, address)

    socket.socket.connect = guarded
