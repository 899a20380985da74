"""A port is free only if nothing answers on it, whatever `bind` permits."""

import socket

import pytest

from rpk.console import listener
from rpk.container import addresses
from rpk.out.errors import OperationFailed
from rpk.system.ports import check_free
from tests.support.ports import free_ports


@pytest.fixture
def shadowed_port(monkeypatch):
    """A port that has a listener and can still be bound, as on macOS."""
    bind = socket.socket.bind

    def permissive_bind(self, address):
        self.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        bind(self, address)

    monkeypatch.setattr(socket.socket, "bind", permissive_bind)
    with socket.create_server(("127.0.0.1", free_ports(1)[0])) as other:
        yield other.getsockname()[1]


def test_a_local_cluster_leaves_another_program_its_port(shadowed_port):
    with pytest.raises(OperationFailed, match=f"port {shadowed_port} for kafka is in use"):
        addresses.plan(1, {"kafka": [shadowed_port]}, strict=True)


@pytest.mark.parametrize("address", ["127.0.0.1", "0.0.0.0"])
def test_the_console_leaves_another_program_its_port(shadowed_port, address):
    with pytest.raises(OperationFailed, match="cannot listen"):
        listener._bind(socket.AF_INET, address, shadowed_port, tries=1).close()


def test_a_probe_that_reaches_itself_leaves_the_port_free(monkeypatch):
    (port,) = free_ports(1)
    connect = socket.socket.connect_ex

    def from_the_same_port(self, address):
        self.bind(address)
        return connect(self, address)

    monkeypatch.setattr(socket.socket, "connect_ex", from_the_same_port)
    check_free("127.0.0.1", port)
    socket.create_server(("127.0.0.1", port)).close()
