"""Detection of slow disks."""

import logging
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.admin.services.fan_out import fan_out
from engine.rpc.errors import RpcError
from engine.rpc.methods import Method
from engine.storage.disk_probe import SLOW_MS, WAIT_S, DiskProbe

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.rpc.network import RpcNetwork
    from engine.storage.storage import Storage

RESPONSE_TIMEOUT_MS = int(WAIT_S * 1000) + 1_000

logger = logging.getLogger(__name__)


class SlowDisks:
    """Asks every live broker to probe its own disk."""

    def __init__(self, storage: Storage, controller: Controller, network: RpcNetwork) -> None:
        self._probe = DiskProbe(storage.disk, storage.directory)
        self._controller = controller
        self._network = network

    def serve(self) -> None:
        """Start serving requests from other brokers."""
        Method.PROBE_DISK.serve(self._network, lambda _sender, _nothing: self._probe_local())

    async def find(self) -> Mapping[int, int]:
        """Return the sync latency in milliseconds by node id, for the slow brokers."""
        nodes = [node for node in sorted(self._controller.brokers) if self._controller.is_running(node)]
        latencies = await fan_out(nodes, self._request_probe)
        return {node: ms[0] for node, ms in zip(nodes, latencies, strict=True) if ms and ms[0] >= SLOW_MS}

    async def _probe_local(self) -> tuple[int, ...]:
        sync_ms = await self._probe.sync_ms()
        return () if sync_ms is None else (sync_ms,)

    async def _request_probe(self, node: int) -> tuple[int, ...]:
        if node == self._controller.node_id:
            return await self._probe_local()
        try:
            return await Method.PROBE_DISK.call(self._network, node, None, timeout_ms=RESPONSE_TIMEOUT_MS)
        except RpcError as error:
            logger.debug("broker %d did not probe its disk: %s", node, error)
            return ()
