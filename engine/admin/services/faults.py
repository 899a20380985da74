"""Fault injection for `rpk container partition` and related commands; developer mode only.

Faults are not persisted, so a restart clears them. An active fault is logged repeatedly.
"""

import asyncio
import logging
from typing import TYPE_CHECKING, NamedTuple

from engine.base.conditions import FROM_TABLE, Kind
from engine.base.errors import ChangeRefused
from engine.storage.slow_disk import SlowableDisk

if TYPE_CHECKING:
    from engine.net.server import Server
    from engine.rpc.network import RpcNetwork
    from engine.storage.disk import Disk

logger = logging.getLogger(__name__)

REMINDER_INTERVAL_S = 30.0

# `FaultInjector` logs the faults itself, at each change.
NETWORK_FAULT = Kind(
    name="injected_network_fault",
    area="network",
    summary="an injected network partition isolates a broker",
    fix="rpk container heal",
    logger=logger,
    explains=("nodes_down", "no_elected_controller", "leaderless_partitions", "under_replicated_partitions"),
    log_level=logging.DEBUG,
)
DISK_FAULT = Kind(
    name="injected_disk_fault",
    area="disk",
    summary="an injected fault makes a broker's disk slow",
    fix="rpk container heal",
    logger=logger,
    log_level=logging.DEBUG,
)


class Faults(NamedTuple):
    """The faults injected into this broker."""

    peers: tuple[int, ...] = ()
    """Brokers that this one is isolated from."""
    clients: bool = False
    """Whether it is isolated from Kafka clients."""
    disk_delay_ms: int = 0
    """Added to every disk sync."""


class FaultInjector:
    """Isolates this broker from other brokers or from clients, or slows its disk."""

    def __init__(self, network: RpcNetwork, server: Server, disk: Disk, *, allowed: bool) -> None:
        """`server` is the Kafka API's server."""
        self._network = network
        self._server = server
        self._disk = disk
        self._is_stopping = False
        self.allowed = allowed
        self.active = Faults()
        self._reminder: asyncio.TimerHandle | None = None

    def change(self, faults: Faults) -> None:
        """Replace the active faults. Raises `ChangeRefused`."""
        if not self.allowed:
            raise ChangeRefused(
                400,
                "faults can be injected in developer mode only: "
                "redpanda.developer_mode is not true in the broker's redpanda.yaml",
            )
        if self._is_stopping:
            raise ChangeRefused(503, "the broker is stopping")
        if faults.disk_delay_ms and not isinstance(self._disk, SlowableDisk):
            raise ChangeRefused(
                400,
                "a slow disk has no effect: this broker does not sync to disk (--unsafe-bypass-fsync)",
            )
        self._apply(faults)
        self._log()

    async def end(self) -> None:
        """Clear all faults and refuse new ones, at shutdown."""
        self._is_stopping = True
        if self.active != Faults():
            self._apply(Faults())
            self._log()

    def _apply(self, faults: Faults) -> None:
        before, self.active = self.active, faults
        if faults.peers != before.peers:
            self._network.cut_off(faults.peers)
        if faults.clients != before.clients:
            self._server.hold(faults.clients)
        if isinstance(self._disk, SlowableDisk):
            self._disk.sync_delay_s = faults.disk_delay_ms / 1000
        for kind, part in (
            (NETWORK_FAULT, faults._replace(disk_delay_ms=0)),
            (DISK_FAULT, Faults(disk_delay_ms=faults.disk_delay_ms)),
        ):
            if part == Faults():
                kind.clear()
            else:
                kind.report("", "; ".join(_descriptions(part)))

    def _log(self) -> None:
        if self._reminder is not None:
            self._reminder.cancel()
            self._reminder = None
        if self.active == Faults():
            logger.warning("FAULT INJECTION: ended", extra={FROM_TABLE: True})
            return
        logger.warning("FAULT INJECTION: %s", "; ".join(_descriptions(self.active)), extra={FROM_TABLE: True})
        self._reminder = asyncio.get_running_loop().call_later(REMINDER_INTERVAL_S, self._log)


def _descriptions(faults: Faults) -> list[str]:
    """Describe each fault for the log."""
    texts = []
    if faults.peers:
        texts.append(f"isolated from broker(s) {', '.join(map(str, faults.peers))}")
    if faults.clients:
        texts.append("isolated from Kafka clients")
    if faults.disk_delay_ms:
        texts.append(f"{faults.disk_delay_ms} ms added to every disk sync")
    return texts
