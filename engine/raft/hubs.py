"""Chooses each host's hub, and exchanges the pulses with which hubs vouch for running shards (ADR 58).

    shard ── itself ──► its hub ── its host's shards ──► other hubs ── all shards ──► their shards

A pulse is ``is_hub u8``, then ``node i32, incarnation u64`` for each shard. Times are in ticks. Loop thread only.
"""

import struct
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import starmap
from typing import TYPE_CHECKING, NamedTuple

from engine.rpc.methods import Method
from engine.rpc.network import Network

if TYPE_CHECKING:
    from engine.raft.interfaces import ShardState

TAKEOVER_MS = 1_500
"""The silence after which the next shard replaces a hub; shorter than the time for which gossip stays valid."""
_ENTRY = struct.Struct(">iQ")
_PULSE = Method.PULSE.number


class Links(NamedTuple):
    """The shards with which this one exchanges periodic messages."""

    is_hub: bool
    local: frozenset[int]
    """For a hub, the other shards of its host; for any other shard, its hub."""
    remote: frozenset[int] = frozenset()
    """For a hub, the hubs of the other hosts."""


@dataclass(slots=True)
class _Pulse:
    tick: int
    data: bytes
    is_hub: bool
    vouched: dict[int, int]


def encode_pulse(vouched: Mapping[int, int], *, is_hub: bool) -> bytes:
    return bytes([is_hub]) + b"".join(starmap(_ENTRY.pack, vouched.items()))


class Hubs:
    """One shard's view of the hubs."""

    def __init__(self, shard: ShardState, network: Network) -> None:
        self.links: Links | None = None
        """None while every shard talks to every other."""
        self.on_links: Callable[[Links | None], None] = lambda _links: None
        self._shard = shard
        self._network = network
        self._local: Sequence[int] = ()
        self._remote: dict[Sequence[int], int] = {}
        """The other hosts, each with the tick at which it last had a hub."""
        self._pulses: dict[int, _Pulse] = {}
        self._incarnation = 0
        self._hub = -1
        self._hub_seen_at = 0
        self._sources: list[_Pulse] = []
        """The pulses from which the vouched shards were last computed."""
        self._to_local = self._to_remote = b""
        network.on_message(_PULSE, self._received)

    def set_hosts(self, hosts: Sequence[tuple[int, ...]]) -> None:
        """Set the shards of all hosts, each in order. Hubs are used only if some host has several."""
        node, now = self._shard.node, self._shard.clock.now
        self._local = next((host for host in hosts if node in host), (node,))
        self._remote = {host: self._remote.get(host, now) for host in hosts if node not in host}
        if all(len(host) == 1 for host in hosts):
            self._shard.nodes.vouch({}, now)
            self._set_links(None)
            return
        if self.links is None or self._hub not in self._local:
            self._hub, self._hub_seen_at = self._local[0], now
        self._choose_links()

    def heartbeat(self, incarnation: int) -> None:
        """Expire silent shards, and send this interval's pulses."""
        if self.links is None:
            return
        if incarnation != self._incarnation:
            self._incarnation, self._to_local = incarnation, b""
        self._choose_links()
        self._update_vouched()
        self._send()

    def disconnected(self, node: int) -> None:
        """Stop relying on a shard whose connection closed."""
        if self._pulses.pop(node, None) is not None:
            if node == self._hub:
                self._hub_seen_at -= self._takeover_ticks
            self.heartbeat(self._incarnation)

    @property
    def _takeover_ticks(self) -> int:
        config = self._shard.config
        return max(TAKEOVER_MS // config.tick_ms, 3 * config.raft.heartbeat_ticks)

    def _received(self, sender: int, payload: memoryview) -> None:
        data, before, now = bytes(payload), self._pulses.get(sender), self._shard.clock.now
        if before is not None and before.data == data:
            before.tick = now
        elif self.links is not None and len(data) % _ENTRY.size == 1:
            pulse = self._pulses[sender] = _Pulse(
                now, data, bool(data[0]), dict(_ENTRY.iter_unpack(data[1:]))
            )
            if before is not None and not before.vouched.items() <= pulse.vouched.items():
                self._update_vouched()
                if self.links.is_hub:
                    self._send()  # a withdrawal must not wait for an interval at each hop

    def _choose_links(self) -> None:
        node, now, takeover = self._shard.node, self._shard.clock.now, self._takeover_ticks
        self._pulses = {
            sender: pulse for sender, pulse in self._pulses.items() if now - pulse.tick < takeover
        }
        hubs = {sender for sender, pulse in self._pulses.items() if pulse.is_hub}
        rank = self._local.index(node)
        earlier = next((shard for shard in self._local[:rank] if shard in hubs), None)
        if earlier is not None:
            self._hub, self._hub_seen_at = earlier, self._pulses[earlier].tick
        elif now - self._hub_seen_at >= takeover * (rank - self._local.index(self._hub)).bit_length():
            self._hub = node
        if self._hub != node:
            self._set_links(Links(is_hub=False, local=frozenset({self._hub})))
            return
        remote: set[int] = set()
        for host, seen_at in self._remote.items():
            if known := hubs.intersection(host):
                self._remote[host] = now
            # Any shard may be the hub of a silent host: try the first, and the others in turn.
            remote |= known or {host[0], host[2 * (now - seen_at) // takeover % len(host)]}
        self._set_links(Links(is_hub=True, local=frozenset(self._local) - {node}, remote=frozenset(remote)))

    def _set_links(self, links: Links | None) -> None:
        if links == self.links:
            return
        if self.links is None or not self.links.is_hub:
            self._remote = dict.fromkeys(self._remote, self._shard.clock.now)
        self.links, self._to_local = links, b""
        self.on_links(links)

    def _update_vouched(self) -> None:
        shard, links = self._shard, self.links
        assert links is not None
        oldest = shard.clock.now - shard.nodes.suspect_ticks
        fresh = {sender: pulse for sender, pulse in self._pulses.items() if pulse.tick > oldest}
        sources = list(fresh.values())
        if self._to_local and sources == self._sources:
            return
        self._sources = sources
        own: dict[int, int] = {shard.node: self._incarnation}
        vouched: dict[int, int] = {}
        for sender, pulse in fresh.items():
            if links.is_hub and sender in links.local:
                own[sender] = pulse.vouched.get(sender, 0)  # no more, or two hubs would vouch in a circle
            elif sender in links.local or sender in links.remote:
                vouched |= pulse.vouched
        vouched |= own
        self._to_remote = encode_pulse(own, is_hub=links.is_hub)
        self._to_local = encode_pulse(vouched, is_hub=True) if links.is_hub else self._to_remote
        shard.nodes.vouch(vouched, shard.clock.now)

    def _send(self) -> None:
        assert self.links is not None
        for nodes, data in ((self.links.local, self._to_local), (self.links.remote, self._to_remote)):
            for node in nodes:
                self._network.send_now(node, _PULSE, (data,))
