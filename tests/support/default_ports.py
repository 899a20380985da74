"""Keeps tests away from the default ports, where the developer's own broker may listen."""

import errno
import os
import socket

PORTS = (8081, 8082, 9092, 9644, 33145)


def refuse_connections():
    """Make this process and its forks find nothing at those ports on loopback. librdkafka is not affected."""
    connect = socket.socket.connect

    def guarded(self, address):
        if (
            isinstance(address, tuple)
            and address[1] in PORTS
            and os.fsdecode(address[0]) in ("127.0.0.1", "localhost", "::1")
        ):
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        connect(self, address)

    socket.socket.connect = guarded
