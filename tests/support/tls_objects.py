"""Tracks the TLS state of connections with the garbage collector off, to find reference cycles."""

import gc
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from weakref import WeakSet


@dataclass
class TlsObjects:
    created: int = 0
    alive: WeakSet[ssl.SSLObject] = field(default_factory=WeakSet)


@contextmanager
def tls_objects(*contexts: ssl.SSLContext) -> Iterator[TlsObjects]:
    """Turn the collector off, and track each connection that starts a handshake with one of `contexts`."""
    objects = TlsObjects()

    class Tracked(ssl.SSLObject):
        def do_handshake(self) -> None:
            objects.created += self not in objects.alive
            objects.alive.add(self)
            super().do_handshake()

    for context in contexts:
        context.sslobject_class = Tracked
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield objects
    finally:
        if was_enabled:
            gc.enable()
