"""Network interfaces: their queues, interrupts, driver and channel counts; bonds and VLANs down to hardware."""

import contextlib
import ipaddress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from rpk.tune.facts.device_irqs import has_own_irqs, irqs_of
from rpk.tune.irq.nic_queues import is_control

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.system.ethtool import Channels
    from rpk.system.host import HostReader

NET = "/sys/class/net"
DEPTH_MAX = 8
RESOLVE_S = 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RxQueue:
    """A NIC's receive queue and its RPS and RFS settings, which are None if unreadable."""

    index: int
    path: str
    rps_cpus: str | None
    rps_flow_cnt: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class TxQueue:
    """A NIC's transmit queue. `xps_cpus` is None on a single-queue device, where the kernel rejects reading it."""

    index: int
    path: str
    xps_cpus: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Nic:
    """A network interface. `hardware` is set if it has a device; `lower` names the interfaces under a bond or VLAN."""

    name: str
    hardware: bool
    driver: str
    up: bool
    lower: tuple[str, ...]
    irqs: tuple[int, ...]
    numa_node: int | None
    rx: tuple[RxQueue, ...]
    tx: tuple[TxQueue, ...]
    channels: Channels | None = None
    ntuple: bool | None = None
    addresses: tuple[str, ...] = ()
    has_unknown_irqs: bool = False
    """Whether the device's queues have IRQs, but none was found."""

    @property
    def receive_queues(self) -> int:
        """The number of active receive queues, as ethtool reports it, or else from their directories."""
        if self.channels is not None and (count := self.channels.combined + self.channels.rx):
            return min(count, len(self.rx))
        if self.driver == "mlx5_core":  # Linux 5.3 to 6.0 lists a second directory per channel, for AF_XDP
            return min(len(self.rx), len(self.tx))
        return len(self.rx)


def probe_nics(
    host: HostReader, labels: Mapping[int, str], addresses: Mapping[str, tuple[str, ...]]
) -> dict[str, Nic]:
    """Return every interface but loopback, by name."""
    nics = {}
    for name in host.names(NET):
        base = f"{NET}/{name}"
        if name == "lo" or not host.is_directory(base):
            continue
        hardware = host.exists(f"{base}/device")
        node = host.number(f"{base}/device/numa_node")
        if hardware and node is None:  # virtio: the PCI parent knows
            node = host.number(f"{host.resolve(f'{base}/device').rpartition('/')[0]}/numa_node")
        ethtool = host.ethtool if hardware else None
        irqs = _irqs(host, name, labels) if hardware else ()
        nics[name] = Nic(
            name=name,
            hardware=hardware,
            driver=host.resolve(f"{base}/device/driver").rpartition("/")[2] if hardware else "",
            up=host.read(f"{base}/operstate") not in ("down", "lowerlayerdown", "notpresent"),
            lower=_lower(host, base),
            irqs=irqs,
            numa_node=node if node is not None and node >= 0 else None,
            rx=_rx(host, base),
            tx=_tx(host, base),
            channels=ethtool.channels(name) if ethtool else None,
            ntuple=ethtool.ntuple(name) if ethtool else None,
            addresses=addresses.get(name, ()),
            has_unknown_irqs=hardware and not irqs and has_own_irqs(host, f"{base}/device"),
        )
    return nics


def _irqs(host: HostReader, name: str, labels: Mapping[int, str]) -> tuple[int, ...]:
    """Return the interface's IRQs, or none if only control IRQs were found: those must not pass for its queues."""
    irqs = irqs_of(host, f"{NET}/{name}/device", labels, xen_word=name, interface=name)
    # A shared line lists several devices. The interface's own name may look like a control IRQ's, as in lan-mgmt.
    parts = (part for irq in irqs for part in labels[irq].split(", "))
    return () if all(is_control(part.replace(f"{name}-", "").removesuffix(name)) for part in parts) else irqs


def _lower(host: HostReader, base: str) -> tuple[str, ...]:
    slaves = (host.read(f"{base}/bonding/slaves") or "").split()
    links = [name.removeprefix("lower_") for name in host.names(base) if name.startswith("lower_")]
    return tuple(dict.fromkeys(slaves + links))


def _queues(host: HostReader, base: str, prefix: str) -> list[tuple[int, str]]:
    """Return the queues as (number, path), sorted numerically."""
    names = host.names(f"{base}/queues")
    queues = [
        (int(name.removeprefix(prefix)), f"{base}/queues/{name}")
        for name in names
        if name.startswith(prefix) and name.removeprefix(prefix).isdigit()
    ]
    return sorted(queues)


def _rx(host: HostReader, base: str) -> tuple[RxQueue, ...]:
    return tuple(
        RxQueue(
            index=index,
            path=path,
            rps_cpus=host.read(f"{path}/rps_cpus"),
            rps_flow_cnt=host.read(f"{path}/rps_flow_cnt"),
        )
        for index, path in _queues(host, base, "rx-")
    )


def _tx(host: HostReader, base: str) -> tuple[TxQueue, ...]:
    return tuple(
        TxQueue(index=index, path=path, xps_cpus=host.read(f"{path}/xps_cpus"))
        for index, path in _queues(host, base, "tx-")
    )


def hardware_below(nics: Mapping[str, Nic], name: str, depth: int = 0) -> tuple[str, ...]:
    """Return the hardware interfaces of `name`: itself, the members of a bond, or the parent of a VLAN."""
    nic = nics.get(name)
    if nic is None or depth > DEPTH_MAX:
        return ()
    own = (name,) if nic.hardware else ()
    below = [each for lower in nic.lower for each in hardware_below(nics, lower, depth + 1)]
    return tuple(dict.fromkeys((*own, *below)))


def machine_addresses() -> dict[str, tuple[str, ...]]:
    """Return the IP addresses of each of this machine's interfaces."""
    import psutil

    addresses: dict[str, tuple[str, ...]] = {}
    for label, entries in psutil.net_if_addrs().items():
        name = label.partition(":")[0]  # eth0:1 labels a further address of eth0
        addresses[name] = addresses.get(name, ()) + tuple(
            each.address.partition("%")[0] for each in entries if each.family.name in ("AF_INET", "AF_INET6")
        )
    return addresses


def resolve_listener(address: str) -> set[str]:
    """Return the IP addresses of a listener's address or host name. Raises OSError, at the latest after RESOLVE_S."""
    with contextlib.suppress(ValueError):
        return {str(ipaddress.ip_address(address.strip("[]").partition("%")[0] or "0.0.0.0"))}
    import socket
    import threading
    from concurrent.futures import Future

    result: Future[set[str]] = Future()

    def look_up() -> None:
        try:
            result.set_result(
                {str(each[4][0]).partition("%")[0] for each in socket.getaddrinfo(address, None)}
            )
        except (OSError, UnicodeError) as error:
            result.set_exception(error if isinstance(error, OSError) else OSError("invalid host name"))

    # getaddrinfo has no timeout, and an executor's thread would delay the exit.
    threading.Thread(target=look_up, daemon=True).start()
    try:
        return result.result(RESOLVE_S)
    except TimeoutError:
        raise OSError(f"timed out after {RESOLVE_S:g} s") from None
