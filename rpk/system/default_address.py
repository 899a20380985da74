"""Finds the address at which other hosts most likely reach this one."""

import socket

from rpk.out.errors import UsageError
from rpk.system import files

ROUTES = "/proc/net/route"


def default_address() -> str:
    """Return the IPv4 address of the default route's interface, or of the only interface besides loopback.

    Raises UsageError if neither exists.
    """
    import psutil

    addresses: dict[str, str] = {}
    for name, entries in psutil.net_if_addrs().items():
        for entry in entries:
            if entry.family == socket.AF_INET and not entry.address.startswith("127."):
                addresses.setdefault(name, entry.address)
    for name in default_interfaces(files.read_text(ROUTES) or ""):
        if name in addresses:
            return addresses[name]
    if len(addresses) != 1:
        raise UsageError(
            "cannot determine this host's address",
            cause=f"it has no default route, and its addresses are: {', '.join(addresses.values()) or 'none'}",
            hint="specify the address with --self",
        )
    return next(iter(addresses.values()))


def default_interfaces(routes: str) -> list[str]:
    """Return the interfaces that have a default route in the text of /proc/net/route, lowest metric first."""
    rows = [line.split() for line in routes.splitlines()[1:]]
    defaults = [(int(row[6]), row[0]) for row in rows if len(row) > 7 and row[1] == row[7] == "00000000"]
    return [name for _, name in sorted(defaults)]
