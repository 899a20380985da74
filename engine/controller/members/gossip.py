"""Gossip of liveness, health and leaderships from each broker to every other, twice a second and on every
change.

A message holds the sender's health report and the leaderships that the receiver has not acknowledged.
Leaderships are versioned by a counter of the sender's changes since it started, and the response reports the
version received. The missing ones are therefore resent after a lost message, a receiver restart (version 0)
or a sender restart (a new incarnation).

A response also names the brokers whose gossip is overdue. The first peer that still receives it relays it in its own
messages, with its age, until it arrives directly again. A broken link therefore hides no broker and no leader.

Where hosts have several shards, messages travel only on the links of hubs, which forward the rest (`forwarding`).
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterator, Mapping, Set
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from typing import Any

from msgspec.structs import replace

from engine.base.clock import Clock
from engine.base.conditions import Kind
from engine.base.os_conditions import OPEN_FILE_LIMIT
from engine.base.tasks import end_tasks
from engine.controller.leaders import Leader, Leaders
from engine.controller.members.forwarding import Delivered, ForwardedReport, Listings, Stamp
from engine.controller.members.leadership_feed import PAGE_SIZE, LeadershipFeed
from engine.metrics.rpc import NodeStatusMetrics
from engine.model.ids import NO_NODE
from engine.raft.hubs import Links
from engine.rpc import messages
from engine.rpc.errors import CallTimeout, RpcError
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

INTERVAL_S = 0.5
ALIVE_S = 3.0
"""A broker is considered down after this long without a message."""
CALL_TIMEOUT_MS = 2_000
OVERDUE_S = 1.5
"""Gossip is requested from other peers after this long, so that it arrives before `ALIVE_S` has passed."""
HUB_CHANGE_S = 1.0
"""How long the brokers behind a disconnected hub stay up, so that the next hub can list them."""
NEVER = -1e9
UNREACHABLE_S = 3.0
"""A peer is notified that it is unreachable once its messages have arrived for this long while connections to
it fail.
"""
BATCH_S = 0.005
"""How long changes are batched before they are sent."""

UNREACHABLE = Kind(
    name="advertised_rpc_address_unreachable",
    area="network",
    summary="broker {subject} is running, but other brokers cannot connect to its advertised RPC address",
    fix="set its redpanda.advertised_rpc_api to an address that other hosts can reach, and open the port in firewalls",
    logger=logger,
    expires_s=ALIVE_S,
    explains=("unreachable_nodes", "under_replicated_partitions", "stalled_replicas"),
    log_level=logging.ERROR,
    is_about_broker=True,
)
# Such a broker may be unable to accept the request for its own conditions.
PEER_OUT_OF_FILES = Kind(
    name="peer_open_file_limit",
    area="limits",
    summary="broker {subject} has run out of file descriptors",
    fix=OPEN_FILE_LIMIT.fix,
    logger=logger,
    critical=True,
    expires_s=ALIVE_S,
    explains=(*UNREACHABLE.explains, "disk_failures"),
    is_about_broker=True,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainReport:
    """Progress of a broker in maintenance mode in transferring its leaderships."""

    draining: bool = False
    finished: bool = False
    errors: bool = False
    partitions: int = 0
    eligible: int = 0
    transferring: int = 0
    failed: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """A broker's health, as it reports it."""

    version: str = ""
    cores: int = 1
    recovery_mode: bool = False
    disk_path: str = ""
    disk_free_bytes: int = 0
    disk_total_bytes: int = 0
    config_version: int = 0
    needs_restart: bool = False
    under_pressure: bool = False
    """Whether the broker's disk is full, so that it rejects produce requests."""
    room_bytes: int = 0
    """While the disk is full: how much it still stores for leaders that need it."""
    damaged: list[str] = field(default_factory=list)
    """Partitions (topic/number) with damaged data on this broker's disk that is not repaired yet."""
    refilling: list[int] = field(default_factory=list)
    """Log ids of local replicas that lost their log, or cannot verify it, and have not yet caught up with a leader."""
    unverified: list[int] = field(default_factory=list)
    """The subset of `refilling` that is not lost, but write-cached and unverified after a crash (ADR 54)."""
    stalled: list[str] = field(default_factory=list)
    """Some of the followers that make no progress in partitions led by this broker, with the cause."""
    stalled_count: int = 0
    records_gone: list[str] = field(default_factory=list)
    """Single-replica partitions whose log was missing at startup, each with a description of the lost records."""
    failed: list[str] = field(default_factory=list)
    """Directories and partitions with disk errors, with the reason."""
    failed_fields: list[tuple[str | None, str | None]] = field(default_factory=list)
    """The partition (topic/number) and the errno of each item of `failed`."""
    set_aside: list[str] = field(default_factory=list)
    """Orphaned logs that were moved to a separate directory, with their paths."""
    clock_jump_s: int = 0
    """The size of a wall clock jump within the last day; negative if backwards."""
    certificates: list[str] = field(default_factory=list)
    """The broker's certificates that have expired or will soon."""
    balancer_stalled: bool = False
    """Whether replicas should move but no broker can take them. Only the controller leader sets it."""
    drain: DrainReport = field(default_factory=DrainReport)
    unreached_by: list[int] = field(default_factory=list)
    """Brokers that receive this one's messages but cannot connect to its advertised address."""
    unfit: str = ""
    """Why the broker should not lead, as a value of `raft.fitness.Unfit`; empty if it is fit."""
    sync_ms: int = -1
    """The broker's rounded sync latency; -1 if it reports none."""
    clean_start_ms: int = 0
    """When the process started, if it followed a clean shutdown; otherwise 0."""
    maintenance: list[int] = field(default_factory=list)
    """The brokers in maintenance mode, for those that are fenced. Only the controller leader sets it."""
    controller_offset: int = -1
    """The offset after the last replayed controller record. Only the controller leader sets it."""
    access_offset: int = -1
    """The offset after the last of those records that may change permissions."""
    fenced: bool = False


@dataclass(slots=True)
class _Peer:
    """State of one other broker."""

    last_contact: float = NEVER
    """When its last message or response arrived."""
    contact_since: float = NEVER
    """When contact resumed after the last silence of `ALIVE_S`, such as a pause or a network partition."""
    received_at: float = NEVER
    """When its last message arrived. If a link is broken one way, only responses do."""
    relay: int | None = None
    """The broker that relays its gossip."""
    relayed_at: float = NEVER
    """When the relay last received its gossip."""
    wanted: dict[int, tuple[int, int]] = field(default_factory=dict)
    """The brokers whose gossip this peer requests, each with the last incarnation and version that it received."""
    report: Report | None = None
    encoded_report: dict[str, Any] = field(default_factory=dict)
    """The report as received, including the fields of later releases."""
    feed: LeadershipFeed = field(default_factory=LeadershipFeed)
    since: float = 0.0
    """When the first message of the current incarnation arrived."""
    unreached: str = ""
    """The peer's reported reason why it cannot connect to this broker; empty if it can."""
    acked: int = 0
    """The version of this broker's leaderships that the peer has acknowledged."""
    address: tuple[str, int] | None = None
    forwarded_report: ForwardedReport = field(default_factory=ForwardedReport)
    delivered: Delivered = field(default_factory=Delivered)
    sender: asyncio.Task[None] | None = None
    wake: asyncio.Event = field(default_factory=asyncio.Event)


class Gossip:
    """The gossip sender, receiver and failure detector of this broker. Event loop thread only."""

    def __init__(
        self,
        network: RpcNetwork,
        clock: Clock,
        *,
        node_id: int,
        leaders: Leaders,
        report: Callable[[], Report],
        changed: Callable[[], None],
        address: tuple[str, int] | None = None,
        found: Callable[[int, str, int], None] | None = None,
    ) -> None:
        """`changed` is called when a broker comes up or goes down, and when its disk fills up or recovers.

        `address` is this broker's advertised RPC address. Every message includes it, because a broker whose
        address changed while it was down cannot register until the leader reaches it. `found` is called with
        the addresses of others.
        """
        self.metrics = NodeStatusMetrics()
        self.on_fitness: Callable[[], None] = lambda: None
        """Called when a peer's `Report.unfit` changes."""
        self.on_controller_offset: Callable[[], None] = lambda: None
        """Called when a peer reports another `controller_offset`."""
        self._network = network
        self._clock = clock
        self._node_id = node_id
        self._leaders = leaders
        self._report = report
        self._changed = changed
        self._address = address if address is not None and address[1] else None
        self._learn_address = found
        self._peers: dict[int, _Peer] = {}
        self._feed = LeadershipFeed(clock.wall_ms())
        self._links: Links | None = None
        self._linked: dict[int, _Peer] = {}
        """The peers to which messages are sent."""
        self._in_contact: set[int] = set()
        self._listings = Listings()
        self._alive: frozenset[int] = frozenset()
        """The peers that are in contact, or listed by a hub."""
        self._relayed: frozenset[int] = frozenset()
        self._changes = 0
        """Counts the changes to what a hub forwards."""
        self._overdue: dict[int, _Peer] = {}
        """The peers whose gossip does not arrive directly."""
        self._encoded_report: dict[str, Any] | None = None
        """This broker's encoded report, until something changes or the next interval begins."""
        self._send_timer: asyncio.TimerHandle | None = None
        self._detector: asyncio.Task[None] | None = None
        self._closed = False

    def start(self) -> None:
        """Register the RPC handler and start the failure detector."""
        Method.GOSSIP.serve(self._network, self._received)
        self._network.on_down.append(self._connection_lost)
        self._detector = asyncio.get_running_loop().create_task(self._detect_failures(), name="liveness")

    async def close(self) -> None:
        """Stop sending."""
        self._closed = True
        if self._send_timer is not None:
            self._send_timer.cancel()
        await end_tasks(*(other.sender for other in self._peers.values()), self._detector)

    # ---- brokers

    def set_others(self, node_ids: Collection[int]) -> None:
        """Exchange gossip with these brokers, and no others."""
        for node_id in set(self._peers) - set(node_ids):
            self._overdue.pop(node_id, None)
            task = self._peers.pop(node_id).sender
            if task is not None:
                task.cancel()
        for node_id in set(node_ids) - set(self._peers) - {self._node_id}:
            # No message yet: count the silence from now on.
            self._peers[node_id] = _Peer(last_contact=self._clock.monotonic())
        self.set_links(self._links)

    def set_links(self, links: Links | None) -> None:
        """Send messages only on these links; None sends to every broker."""
        self._links, self._linked = links, {}
        for node_id, other in self._peers.items():
            if not self._closed and (links is None or node_id in links.local or node_id in links.remote):
                self._linked[node_id] = other
                other.sender = other.sender or asyncio.get_running_loop().create_task(
                    self._send(node_id, other), name=f"gossip with {node_id}"
                )
            elif other.sender is not None:
                other.sender.cancel()
                other.sender, other.unreached, other.wanted = None, "", {}
        if not self._requests_relays:
            self._overdue.clear()
        self._changes += 1
        self._update_alive()

    @property
    def _requests_relays(self) -> bool:
        return self._links is None or self._links.is_hub

    def alive(self, node_id: int) -> bool:
        """Return whether the broker is this one, or its gossip reached this one or a hub within `ALIVE_S`."""
        return node_id == self._node_id or node_id in self._alive

    def is_relayed(self, node_id: int) -> bool:
        """Return whether the broker is up according to a peer that relays its gossip."""
        return node_id in self._relayed

    def silent_s(self, node_id: int) -> float:
        """Return the seconds since the broker's last message, at most since this broker started; 0 for this broker."""
        other = self._peers.get(node_id)
        is_listed = node_id in self._alive and node_id not in self._in_contact
        return 0.0 if other is None or is_listed else max(self._clock.monotonic() - other.last_contact, 0.0)

    def is_on_time(self, node_id: int) -> bool:
        """Return whether the broker's gossip is not overdue, or is relayed."""
        return (self.alive(node_id) and self.silent_s(node_id) <= OVERDUE_S) or self.is_relayed(node_id)

    def report_of(self, node_id: int) -> Report | None:
        """Return the broker's latest report, or None."""
        if node_id == self._node_id:
            return self._report()
        other = self._peers.get(node_id)
        return None if other is None else other.report

    def announced_by(self, node_id: int, log_id: int) -> Leader | None:
        """Return the latest announcement of a live broker for a group."""
        return (self._feed if node_id == self._node_id else self._peers[node_id].feed).get(log_id)

    # ---- own leaderships

    def lead(self, log_id: int, term: int, in_sync: Collection[int]) -> None:
        """Announce that this broker leads the group in `term`, with these in-sync members."""
        self._set_own(log_id, Leader(self._node_id, term, tuple(sorted(in_sync))))

    def stopped_leading(self, log_id: int, term: int) -> None:
        """Announce that this broker, which led the group in `term`, no longer does."""
        self._set_own(log_id, Leader(NO_NODE, term))

    def forget(self, log_id: int) -> None:
        """Stop announcing a group that was removed from this broker."""
        self._feed.forget({log_id})

    def forget_deleted(self, log_ids: Set[int]) -> None:
        """Forget the leaders of deleted partitions, and stop announcing and relaying them."""
        for feed in (self._feed, *(other.feed for other in self._peers.values())):
            feed.forget(log_ids)
        for log_id in log_ids:
            self._leaders.forget(log_id)

    def _set_own(self, log_id: int, leader: Leader) -> None:
        if self._feed.get(log_id) == leader:
            return
        self._feed.append([(log_id, leader)], self._feed.version + 1)
        self._leaders.learn(log_id, leader)
        self.send_soon()

    def send_soon(self) -> None:
        """Send changes to the others without waiting for the next interval."""
        self._encoded_report = None
        self._wake_soon()

    def _wake_soon(self) -> None:
        if self._send_timer is None and not self._closed:
            self._send_timer = asyncio.get_running_loop().call_later(BATCH_S, self._send_now)

    def _send_now(self) -> None:
        self._send_timer = None
        for other in self._linked.values():
            other.wake.set()

    # ---- messages

    async def _send(self, node_id: int, other: _Peer) -> None:
        while True:
            other.wake.clear()
            with suppress(RpcError):
                message, sent = self._with_forwarded(node_id, other, self._message(other))
                response = await self._call(node_id, message)
                if other.delivered.confirm(response.receiver, sent, response.forwarded):
                    other.wake.set()
                self._mark_up(node_id)
                other.acked = response.seen if response.incarnation == self._feed.incarnation else 0
                self._note_unreachable(node_id, other, response)
                before = other.wanted
                other.wanted = {node: (incarnation, seen) for node, incarnation, seen in response.wanted}
                if other.acked < self._feed.version or self._has_more_to_relay(other, before):
                    continue
            with suppress(TimeoutError):
                async with asyncio.timeout(INTERVAL_S):
                    await other.wake.wait()

    async def _call(self, node_id: int, message: messages.Gossip) -> messages.GossipResponse:
        self.metrics.sent += 1
        try:
            return await Method.GOSSIP.call(self._network, node_id, message, timeout_ms=CALL_TIMEOUT_MS)
        except CallTimeout:
            self.metrics.timed_out += 1
            raise

    def _message(self, other: _Peer) -> messages.Gossip:
        if self._encoded_report is None:
            self._encoded_report = asdict(self._report())
        own = _encode(self._node_id, self._feed, other.acked, self._encoded_report)
        return replace(own, at=self._address, relayed=tuple(self._relayed_to(other)))

    async def _received(self, _sender: int, message: messages.Gossip) -> messages.GossipResponse:
        self.metrics.received += 1
        other = self._peers.get(message.node)
        if other is None:
            # Not (yet) in this broker's metadata: keep nothing, so that it sends everything again later.
            return messages.GossipResponse(incarnation=message.incarnation)
        if self._apply(other, message, is_direct=True):
            self._relay_soon(message.node)
        self._mark_up(message.node)
        self._note_received((message.node,))
        self._accept_relayed(message)
        forwarded = self._accept_forwarded(message)
        unreached = None
        if self._clock.monotonic() - max(other.since, other.contact_since) >= UNREACHABLE_S:
            unreached = self._network.unreachable(message.node, UNREACHABLE_S)
        return messages.GossipResponse(
            incarnation=message.incarnation,
            seen=other.feed.version,
            unreached=unreached or "",
            unreached_errno=self._network.connect_errno(message.node) if unreached else None,
            forwarded=forwarded or (),
            receiver=-1 if forwarded is None else self._feed.incarnation,
            wanted=tuple(
                (node_id, origin.feed.incarnation, origin.feed.version)
                for node_id, origin in self._overdue.items()
                if self._may_relay(message.node, origin)
            ),
        )

    def _apply(self, origin: _Peer, message: messages.Gossip, *, is_direct: bool = False) -> bool:
        """Record a broker's gossip, from any source. Return whether it had new leaderships."""
        if message.at is not None and self._learn_address is not None:
            origin.address = message.at
            self._learn_address(message.node, *message.at)
        if origin.feed.incarnation != message.incarnation:
            for log_id in origin.feed:
                self._leaders.withdraw(log_id, message.node)
            origin.feed, origin.since = LeadershipFeed(message.incarnation), self._clock.monotonic()
            self._forward_soon()
        if origin.report is None or message.report != origin.encoded_report:
            before, report = origin.report, _report(message.report)
            origin.report, origin.encoded_report = report, message.report
            if before is None or (before.drain, before.under_pressure) != (
                report.drain,
                report.under_pressure,
            ):
                self._changed()
                self._forward_soon()
            elif (before.unfit, before.sync_ms) != (report.unfit, report.sync_ms):
                self._forward_soon()
            if before is None or before.unfit != report.unfit:
                self.on_fitness()
            if report.controller_offset != (-1 if before is None else before.controller_offset):
                self._forward_soon()
                self._relay_soon(message.node)
                self.on_controller_offset()
        self._changes += origin.forwarded_report.update(
            message.report, self._clock.monotonic(), is_direct=is_direct
        )
        if not message.since == origin.feed.version < message.upto:
            return False  # the response tells the sender where to continue
        changes = [
            (log_id, Leader(node, term, tuple(in_sync))) for log_id, node, term, in_sync in message.leaders
        ]
        origin.feed.append(changes, message.upto)
        for log_id, leader in changes:
            self._leaders.learn(log_id, leader)
        self._forward_soon()
        return True

    @property
    def unreached_by(self) -> list[int]:
        """Brokers that report that they cannot connect to this one, though they receive its messages."""
        return sorted(node_id for node_id, other in self._linked.items() if other.unreached)

    def _note_unreachable(self, node_id: int, other: _Peer, response: messages.GossipResponse) -> None:
        """Record whether a peer can connect to this broker, and why not."""
        reason, errno = response.unreached, response.unreached_errno
        if bool(reason) != bool(other.unreached):
            self._encoded_report = None
        other.unreached = reason
        if errno == "EMFILE":
            PEER_OUT_OF_FILES.report(str(node_id), f"it cannot connect to {reason}")
        elif reason:
            UNREACHABLE.report(
                str(self._node_id),
                f"broker {node_id} cannot connect to this one at its advertised address {reason}",
            )

    # ---- forwarding

    def _forward_soon(self) -> None:
        self._changes += 1
        # A hub without other shards, as every joining shard is until it registers, has nothing to forward.
        if self._links is not None and self._links.is_hub and self._links.local:
            self._wake_soon()

    def _with_forwarded(
        self, node_id: int, other: _Peer, message: messages.Gossip
    ) -> tuple[messages.Gossip, dict[int, Stamp]]:
        """Add what a hub forwards to `node_id`, and also return the stamps of that gossip."""
        links, delivered = self._links, other.delivered
        if links is None or not links.is_hub:
            return message, {}
        up, relayed = self._alive, self._relayed
        if node_id not in links.local:
            up, relayed = links.local & self._in_contact, frozenset()
        sent: dict[int, Stamp] = {}
        forwarded, size = [], 0
        is_due = (
            delivered.complete_at != self._changes and delivered.receiver >= 0 and node_id in self._in_contact
        )
        for origin_id in (up | relayed) - {node_id} if is_due else ():
            origin = self._peers[origin_id]
            stamp = Stamp(origin.feed.incarnation, origin.feed.version, origin.forwarded_report.number)
            if origin.report is not None and delivered.stamps.get(origin_id) != stamp and size < PAGE_SIZE:
                seen = delivered.version_of(origin_id, stamp.incarnation)
                gossip = _encode(origin_id, origin.feed, seen, origin.encoded_report)
                forwarded.append(replace(gossip, at=origin.address))
                sent[origin_id], size = stamp, size + len(gossip.leaders)
        if is_due and not sent:
            delivered.complete_at = self._changes
        return replace(message, up=tuple(up), up_relayed=tuple(relayed), forwarded=tuple(forwarded)), sent

    def _accept_forwarded(self, message: messages.Gossip) -> tuple[tuple[int, int], ...] | None:
        """Apply what a hub forwards, and return the versions seen; None if this shard does not use that hub."""
        links, now = self._links, self._clock.monotonic()
        # Each shard has one kind of source, so that no two keep a dead broker alive between them.
        if (
            message.up is None
            or links is None
            or message.node not in (links.remote if links.is_hub else links.local)
        ):
            return None
        seen = []
        for gossip in message.forwarded:
            origin = self._peers.get(gossip.node)
            # Just after a restart, another hub may still forward the previous process.
            if origin is not None and (
                gossip.incarnation >= origin.feed.incarnation or now - origin.since > ALIVE_S
            ):
                if self._apply(origin, gossip):
                    self._relay_soon(gossip.node)
                seen.append((gossip.node, origin.feed.version))
        if self._listings.set(message.node, message.up, message.up_relayed, now + ALIVE_S):
            self._update_alive()
        if links.is_hub:
            self._note_received(message.up)
        return tuple(seen)

    # ---- relaying

    def _note_received(self, node_ids: Collection[int]) -> None:
        """Record that the gossip of these brokers arrives from their own host."""
        now = self._clock.monotonic()
        for node_id in self._peers.keys() & node_ids:
            self._peers[node_id].received_at = now
            self._overdue.pop(node_id, None)
            self._set_relay(self._peers[node_id], None)

    def _relayable(self, other: _Peer) -> Iterator[tuple[int, _Peer]]:
        """Yield the brokers whose gossip `other` requests and this broker receives directly.

        Relayed gossip is not passed on, so brokers cannot keep a dead one alive among themselves.
        """
        for node_id in other.wanted:
            origin = self._peers.get(node_id)
            if origin and node_id in self._alive and self._clock.monotonic() - origin.received_at <= ALIVE_S:
                yield node_id, origin

    def _relayed_to(self, other: _Peer) -> Iterator[tuple[int, messages.Gossip]]:
        for node_id, origin in self._relayable(other):
            incarnation, seen = other.wanted[node_id]
            since = seen if incarnation == origin.feed.incarnation else 0
            age_ms = int((self._clock.monotonic() - origin.received_at) * 1000)
            yield age_ms, _encode(node_id, origin.feed, since, origin.encoded_report)

    def _has_more_to_relay(self, other: _Peer, before: Mapping[int, tuple[int, int]]) -> bool:
        """Return whether `other` has just requested a broker's gossip, or made progress and is still behind."""
        return any(
            node_id not in before
            or other.wanted[node_id] not in {before[node_id], (origin.feed.incarnation, origin.feed.version)}
            for node_id, origin in self._relayable(other)
        )

    def _relay_soon(self, node_id: int) -> None:
        for other in self._linked.values():
            if node_id in other.wanted:
                other.wake.set()

    def _may_relay(self, node_id: int, origin: _Peer) -> bool:
        """Return whether `node_id` is the origin's relay, or may become it. One relay at a time bounds the traffic."""
        return origin.relay in {None, node_id} or self._clock.monotonic() - origin.relayed_at > OVERDUE_S

    def _accept_relayed(self, message: messages.Gossip) -> None:
        relayed = {gossip.node: (age_ms, gossip) for age_ms, gossip in message.relayed}
        for node_id, origin in self._overdue.items():
            if node_id in relayed and self._may_relay(message.node, origin):
                age_ms, gossip = relayed[node_id]
                origin.relayed_at = self._clock.monotonic() - age_ms / 1000
                self._apply(origin, gossip)
                self._set_relay(origin, message.node)
            elif origin.relay == message.node:
                self._set_relay(origin, None)

    def _set_relay(self, origin: _Peer, relay: int | None) -> None:
        before, origin.relay = origin.relay, relay
        if (before is None) != (relay is None):
            self._update_alive()

    def _find_overdue(self, now: float) -> None:
        for node_id, other in self._peers.items() if self._requests_relays else ():
            if now - other.received_at > OVERDUE_S:
                self._overdue[node_id] = other
                if now - other.relayed_at > ALIVE_S:
                    self._set_relay(other, None)

    # ---- liveness

    def _mark_up(self, node_id: int) -> None:
        other = self._peers.get(node_id)
        if other is None:
            return
        now = self._clock.monotonic()
        if now - other.last_contact > ALIVE_S:
            other.contact_since = now
        other.last_contact = now
        if node_id not in self._in_contact:
            logger.info("broker %d is alive", node_id)
            self._in_contact.add(node_id)
            other.wake.set()
            self._forward_soon()
            self._update_alive()

    def _update_alive(self) -> None:
        self._in_contact.intersection_update(self._peers)
        alive = (self._listings.up() | self._in_contact).intersection(self._peers)
        relays = (node_id for node_id, origin in self._overdue.items() if origin.relay is not None)
        relayed = self._listings.relayed().union(relays).intersection(self._peers)
        if (alive, relayed) == (self._alive, self._relayed):
            return
        for node_id in (self._alive - alive).intersection(self._peers).difference(self._linked):
            self._peers[node_id].last_contact = self._clock.monotonic()
            self._relay_soon(node_id)
        self._alive, self._relayed = alive, relayed
        self._forward_soon()
        self._changed()

    def _connection_lost(self, node_id: int) -> None:
        """Mark the broker down immediately, to detect a dead process quickly. A live one recovers with its
        next message.
        """
        if (other := self._peers.get(node_id)) is not None and self._requests_relays:
            other.received_at = NEVER
            self._overdue[node_id] = other
            self._relay_soon(node_id)
        if node_id in self._alive:
            logger.info("lost the connection to broker %d", node_id)
            self._in_contact.discard(node_id)
            self._listings.disconnected(node_id, self._clock.monotonic() + HUB_CHANGE_S)
            self._update_alive()

    async def _detect_failures(self) -> None:
        last = self._clock.monotonic()
        while True:
            await asyncio.sleep(INTERVAL_S)
            now = self._clock.monotonic()
            # After a pause of this process, the messages that arrived meanwhile have not been read yet.
            paused_s = now - last if now - last > 2 * INTERVAL_S + 1 else 0.0
            for other in self._peers.values() if paused_s else ():
                other.last_contact += paused_s
            last = now
            self._encoded_report = None
            self._find_overdue(now)
            silent = {
                node_id for node_id in self._in_contact if now - self._peers[node_id].last_contact > ALIVE_S
            }
            if self._listings.expire(now, paused_s) or silent:
                before = self._alive
                self._in_contact -= silent
                self._update_alive()
                if dead := sorted(before - self._alive):
                    logger.warning(
                        "no gossip for %g s from broker(s) %s: considering them down", ALIVE_S, dead
                    )


def _encode(node_id: int, feed: LeadershipFeed, seen: int, report: dict[str, Any]) -> messages.Gossip:
    """Return a broker's gossip for a receiver that has version `seen` of its feed."""
    since = min(seen, feed.version)
    changes, upto = feed.page(since)
    return messages.Gossip(
        node=node_id,
        incarnation=feed.incarnation,
        since=since,
        upto=upto,
        leaders=[(log_id, leader.node_id, leader.term, list(leader.in_sync)) for log_id, leader in changes],
        report=report,
    )


def _report(body: Mapping[str, object]) -> Report:
    """Decode a report from any release. Missing or mistyped fields keep their defaults."""
    drain = body.get("drain")
    drained = _well_typed(_DRAIN_TYPES, drain if isinstance(drain, dict) else {})
    return Report(drain=DrainReport(**drained), **_well_typed(_REPORT_TYPES, body))


def _field_types(blank: Report | DrainReport) -> dict[str, type]:
    return {name: type(value) for name, value in asdict(blank).items() if not isinstance(value, dict)}


_REPORT_TYPES, _DRAIN_TYPES = _field_types(Report()), _field_types(DrainReport())


def _well_typed(kinds: Mapping[str, type], body: Mapping[str, object]) -> dict[str, Any]:
    return {name: value for name, value in body.items() if kinds.get(name) is type(value)}
