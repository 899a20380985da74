"""Keeps the kernel from assigning the broker's RPC ports, which are in its ephemeral range, to outgoing connections."""

import os
from collections.abc import Set
from pathlib import Path

from rpk.client.hosts import id_ranges
from rpk.redpanda.service_unit import HEAD
from rpk.system import files

SYSCTL = "/proc/sys/net/ipv4/ip_local_reserved_ports"
BOOT_FILE = "/etc/sysctl.d/99-zz-rpk-ports.conf"
"""Sorts after 99-sysctl.conf, whose value it includes: the last assignment replaces the others."""
_OWN = "# The broker's ports: "


def reserve(ports: Set[int]) -> None:
    """Replace the ports of the previous call, now and at boot. Other reserved ports stay. Raises OSError."""
    lines = (files.read_text(BOOT_FILE) or "").splitlines()
    previous = _parse(next((line.removeprefix(_OWN) for line in lines if line.startswith(_OWN)), ""))
    if not ports and not lines:
        return
    current = _parse(Path(SYSCTL).read_text(encoding="ascii"))
    others = current - previous
    value = id_ranges(others | ports)
    if current != others | ports:
        Path(SYSCTL).write_text(f"{value}\n", encoding="ascii")
    if ports:
        files.make_directory(os.path.dirname(BOOT_FILE))
        text = f"{HEAD}\n{_OWN}{id_ranges(ports - others)}\nnet.ipv4.ip_local_reserved_ports = {value}\n"
        files.write_text(BOOT_FILE, text, mode=0o644)
    else:
        files.remove(BOOT_FILE)


def _parse(text: str) -> set[int]:
    bounds = (part.split("-") for part in text.strip().split(",") if part)
    return {port for each in bounds for port in range(int(each[0]), int(each[-1]) + 1)}
