"""Tells a partition leader that another broker knows its term, or a later one, from a different leader.

Raft deposes a stale leader through its followers. A group that continues after losing its files has none that
remember the old terms, so brokers and clients would ignore its leader until it had passed them.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from engine.controller.leaders import Leaders
from engine.controller.members.gossip import INTERVAL_S, Gossip
from engine.controller.members.leadership_feed import PAGE_SIZE
from engine.partition.manager import PartitionManager
from engine.rpc.errors import RpcError
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork

REQUEST_TIMEOUT_MS = 2_000


class StaleTerms:
    """Client and server of `Method.STALE_TERMS`. Event loop thread only."""

    def __init__(
        self,
        network: RpcNetwork,
        node_id: int,
        leaders: Leaders,
        gossip: Gossip,
        partitions: PartitionManager,
    ) -> None:
        self._network = network
        self._node_id = node_id
        self._leaders = leaders
        self._gossip = gossip
        self._partitions = partitions

    async def run(self) -> None:
        """Notify leaders that stay overruled for a whole interval, which an ordinary election does not cause."""
        Method.STALE_TERMS.serve(self._network, self._handle)
        before: dict[int, set[tuple[int, int]]] = {}
        while True:
            await asyncio.sleep(INTERVAL_S)
            stale = {node: self._stale(node) for node in self._leaders.overruled if self._gossip.alive(node)}
            for node, terms in stale.items():
                if lasting := sorted(terms.intersection(before.get(node, ()))):
                    await self._notify(node, lasting[:PAGE_SIZE])
            before = stale

    def _stale(self, node: int) -> set[tuple[int, int]]:
        """Return (log id, known term) for each overruled leadership that `node` still announces."""
        log_ids, stale = self._leaders.overruled[node], set()
        for log_id in tuple(log_ids):
            announced, known = self._gossip.announced_by(node, log_id), self._leaders.get(log_id)
            if (
                announced
                and node in announced.in_sync
                and announced != known
                and announced.term <= known.term
            ):
                stale.add((log_id, known.term))
            else:
                log_ids.discard(log_id)
        return stale

    async def _notify(self, node: int, terms: list[tuple[int, int]]) -> None:
        if node == self._node_id:
            await self._handle(node, terms)
            return
        with suppress(RpcError):  # repeated while the leadership is announced
            await Method.STALE_TERMS.call(self._network, node, terms, timeout_ms=REQUEST_TIMEOUT_MS)

    async def _handle(self, _sender: int, terms: Sequence[tuple[int, int]]) -> None:
        self._partitions.lead_after(dict(terms))
