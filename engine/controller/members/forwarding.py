"""The bookkeeping of gossip that hubs forward: which brokers they list as up, and what each link still lacks (ADR 58).

Pure; `gossip` sends and receives.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

DISK_CHANGE_MIN = 0.001
"""The share of a disk by which its free space must change to be forwarded before `DISK_REFRESH_S`."""
DISK_REFRESH_S = 10.0
_FREE = "disk_free_bytes"


class Stamp(NamedTuple):
    """Identifies a state of one broker's gossip."""

    incarnation: int
    version: int
    report: int
    """The number of the report, as counted by the forwarding hub."""


@dataclass(slots=True)
class ForwardedReport:
    """The health report of one broker as it is forwarded. Free disk space changes constantly, so it may lag."""

    body: Mapping[str, Any] = field(default_factory=dict)
    number: int = 0
    _changed_at: float = 0.0

    def update(self, body: Mapping[str, Any], now: float, *, is_direct: bool) -> bool:
        """Adopt `body` if it is worth forwarding, and return whether it was."""
        if body == self.body or (
            is_direct and now - self._changed_at < DISK_REFRESH_S and self._is_close(body)
        ):
            return False
        self.body, self.number, self._changed_at = body, self.number + 1, now
        return True

    def _is_close(self, body: Mapping[str, Any]) -> bool:
        sizes = body.get(_FREE), self.body.get(_FREE), body.get("disk_total_bytes")
        match sizes:
            case int(free), int(before), int(total) if abs(free - before) < total * DISK_CHANGE_MIN:
                return {**body, _FREE: before} == self.body
        return False


@dataclass(slots=True)
class Delivered:
    """The forwarded gossip that one receiver has confirmed."""

    receiver: int = -1
    """The incarnation of the receiver; another one has nothing."""
    stamps: dict[int, Stamp] = field(default_factory=dict)
    complete_at: int = -1
    """The sender's count of changes when the receiver last lacked nothing."""

    def version_of(self, node: int, incarnation: int) -> int:
        """Return the version of this process's leaderships that the receiver has."""
        stamp = self.stamps.get(node)
        return stamp.version if stamp is not None and stamp.incarnation == incarnation else 0

    def confirm(self, receiver: int, sent: Mapping[int, Stamp], seen: Iterable[tuple[int, int]]) -> bool:
        """Record the versions in a response, and return whether the next message should follow at once."""
        has_changed = receiver != self.receiver
        if has_changed:
            self.receiver, self.stamps, self.complete_at = receiver, {}, -1
        for node, version in seen:
            if node in sent:
                stamp = sent[node]._replace(version=min(version, sent[node].version))
                has_changed |= stamp != self.stamps.get(node) and stamp != sent[node]
                self.stamps[node] = stamp
        return has_changed


@dataclass(slots=True)
class _Listing:
    up: frozenset[int]
    relayed: frozenset[int]
    expires_at: float


class Listings:
    """The brokers that hubs list as up, or as relayed around a broken link. A listing outlasts a change of hubs."""

    def __init__(self) -> None:
        self._by_hub: dict[int, _Listing] = {}

    def set(self, hub: int, up: Iterable[int], relayed: Iterable[int], expires_at: float) -> bool:
        """Replace a hub's listing, and return whether it has changed."""
        before = self._by_hub.get(hub)
        after = self._by_hub[hub] = _Listing(frozenset(up), frozenset(relayed), expires_at)
        return before is None or (before.up, before.relayed) != (after.up, after.relayed)

    def disconnected(self, node: int, expires_at: float) -> None:
        """Drop a broker whose connection closed, until it is listed again, and shorten its own listing."""
        for listing in self._by_hub.values():
            listing.up -= {node}
        if node in self._by_hub:
            self._by_hub[node].expires_at = min(self._by_hub[node].expires_at, expires_at)

    def expire(self, now: float, paused_s: float) -> bool:
        """Drop old listings, not counting the time for which this process was paused. Return whether there were any."""
        count = len(self._by_hub)
        for listing in self._by_hub.values():
            listing.expires_at += paused_s
        self._by_hub = {hub: listing for hub, listing in self._by_hub.items() if listing.expires_at > now}
        return len(self._by_hub) < count

    def up(self) -> frozenset[int]:
        return frozenset().union(*(listing.up for listing in self._by_hub.values()))

    def relayed(self) -> frozenset[int]:
        return frozenset().union(*(listing.relayed for listing in self._by_hub.values()))
