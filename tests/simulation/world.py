"""A deterministic simulation of a Raft group in virtual time, with network, disk and clock faults and
membership changes.

The seed determines the run, including its fault probabilities, so that seeds exercise different scenarios. A
run first checks safety under faults, then heals them and checks liveness.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import replace
from random import Random

from engine.model.ids import NodeId
from engine.raft.config import RaftConfig
from engine.raft.errors import RaftRefusal
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration
from engine.raft.ready import Role
from tests.simulation.checkers import (
    Acknowledged,
    Committed,
    ElectionSafety,
    LogMatching,
    TermMonotonicity,
    Violation,
    require,
)
from tests.simulation.clocks import MINUTE_MS
from tests.simulation.disk import Batch, Disk, Image
from tests.simulation.host import Envelope, Host
from tests.simulation.links import KINDS, BadLinks

TICK = 10
"""Virtual time units per tick."""
START_MS = 1_700_000_000_000
CHAOS_TICKS = 400
ELECT_TICKS = 150
"""The deadline for electing a leader after the faults are healed."""
HANDOVER_TICKS = 10
"""The extra time allowed for replacing a leader that has just removed itself."""
PROBE_TICKS = 600
"""The deadline for committing a record while one node's links are still faulty."""
PROBE_PAYLOAD = "in spite"
"""The payload of the record that must be committed despite faulty links."""
SETTLE_TICKS = 40
"""The time allowed for messages in flight to arrive."""
STABLE_LEADER_TICKS = 100
"""The time for which a leader with working links must keep its leadership."""
FAULT_FREE_TICKS = 60
"""The fault-free time allowed for electing a leader that is in contact with all nodes."""
CONVERGE_TICKS = 3000
"""The deadline for all replicas to catch up at the end of a run."""
NO_HANGS = {"hang": 0.0}
"""The fault settings of pinned seeds, whose schedules a hung disk would change."""


class World:
    def __init__(
        self, seed: int, *, traced: bool = False, fault_settings: Mapping[str, object] | None = None
    ) -> None:
        self.random = random = Random(seed)
        self.now = 0
        self.events: list[tuple[int, int, Callable[..., None], tuple[object, ...]]] = []
        self._sequence = 0
        self.traced = traced
        self.counts: Counter[str] = Counter()
        self.elections = ElectionSafety()
        self.terms = TermMonotonicity()
        self.logs = LogMatching()
        self.committed = Committed()
        self.acknowledged = Acknowledged()
        self.config = RaftConfig(
            election_ticks=random.choice((5, 10)),
            heartbeat_ticks=random.choice((1, 2)),
            quiet_ticks=random.choice((10, 40)),
            append_bytes_max=random.choice((8, 30, 1000)),
            inflight_messages_max=random.choice((1, 4, 64)),
            inflight_bytes_max=random.choice((20, 1000)),
            uncommitted_bytes_max=random.choice((60, 100_000)),
            tail_runs_max=random.choice((1, 3, 100)),
        )
        # Fault probabilities and workload.
        self.drop = random.choice((0.0, 0.01, 0.1, 0.3))
        self.repeat = random.choice((0.0, 0.05))
        self.slow = random.choice((0.0, 0.02, 0.2))
        self.crash = random.choice((0.0, 0.005, 0.02))
        self.cut = random.choice((0.0, 0.01, 0.03))
        self.stall = random.choice((0.0, 0.02, 0.3))
        self.lost_tail = random.choice((0.0, 0.01))
        self.retention = random.choice((0.0, 0.01, 0.05))
        self.change = random.choice((0.0, 0.01, 0.05))
        self.transfer = random.choice((0.0, 0.01, 0.05))
        self.crash_soon = random.choice((0.0, 0.0, 0.02, 0.1))
        """The probability of a crash right after writing a vote, mark, truncation or reset."""
        self.early_change = random.choice((0.0, 0.0, 0.5))
        """The probability of a membership change right after an election, and of isolating a leader right
        after a transfer.
        """
        self.has_equal_timeouts = random.random() < 0.25
        """Whether all election timeouts are nearly equal, which causes split votes."""
        self.load = random.choice((0.02, 0.1, 0.4))
        self.node_count = random.choice((3, 3, 4, 5))
        self.voter_count = random.choice((5, 5, 3, 2, 1))
        # Separate generators keep the runs of existing seeds unchanged when a fault kind is added.
        later = Random(seed + (1 << 40))
        self.flip = later.choice((0.0, 0.0, 0.02, 0.1))
        """The probability of corrupting a batch on the one faulty disk."""
        self.keep_removed = later.random() < 0.5
        """Whether removed replicas keep running instead of being deleted."""
        self.commit_notice_share = later.choice((0.0, 0.5))
        """The fraction of replicas that set `wants_commits`."""
        self.full_soon = Random(seed + (1 << 41)).choice((0.0, 0.0, 0.1))
        """The probability that the disk fills up while a vote, mark, truncation or reset is being written."""
        self.corrupts_uncommitted = Random(seed + (1 << 42)).random() < 0.5
        """Whether corruption also affects uncommitted batches."""
        loses = Random(seed + (1 << 43))
        self.lose = loses.choice((0.0, 0.0, 0.003, 0.01)) if not self.flip else 0.0
        """The probability of losing a log, or of replacing a disk with an empty one or a backup. At most a
        minority, or one of two voters, is affected at a time.
        """
        if self.lose:
            self.change = self.early_change = 0.0  # the limit on lost logs assumes fixed voters
            self.voter_count = max(self.voter_count, 2)
        if self.flip:
            self.change = self.early_change = 0.0  # an intact copy stays among the voters
        links = Random(seed + (1 << 44))
        self.bad_links = links.choice(("", "", *KINDS))
        """The kind of persistent link fault (`BadLinks`), or "" for none."""
        self.clocks = Random(seed + (1 << 45))
        self.clock_jump = self.clocks.choice((0.0, 0.02))
        """The probability of a wall clock jump. A nonzero value also enables time-based retention."""
        self.sync_loss_random = Random(seed + (1 << 46))
        self.sync_loss = self.sync_loss_random.choice((0.0, 0.02)) if not self.lose and not self.flip else 0.0
        """The probability that a disk loses synced data. This affects one disk at a time, while the leader
        and the network are stable.

        Entries held only by that disk and the leader would be lost if the leader failed before noticing. No
        protocol that trusts the disks of a majority can prevent that.
        """
        if self.sync_loss:
            self.change = self.early_change = 0.0
            self.voter_count = max(self.voter_count, 3)
        self.hangs = Random(seed + (1 << 47))
        self.hang = self.hangs.choice((0.0, 0.02)) if not self.sync_loss else 0.0
        """The probability that a disk, usually the leader's, completes no sync for up to several election timeouts."""
        self.hung: set[NodeId] = set()
        self.faults_paused_for: NodeId | None = None
        """The node whose disk is losing synced data. Other faults are suspended while this is set."""
        for name, value in (fault_settings or {}).items():
            setattr(self, name, value)
        self.is_healing = False
        self.blocked: set[tuple[NodeId, NodeId]] = set()
        nodes = [NodeId(node) for node in range(1, self.node_count + 1)]
        configuration = Configuration(voters=tuple(nodes[: self.voter_count]))
        self.links = BadLinks(self.bad_links, nodes, links)
        self.bad_disk = later.choice(nodes)
        self.waiting = {node for node in nodes if later.random() < self.commit_notice_share}
        """The nodes that set `wants_commits`."""
        self.hosts = {node: Host(self, node, Disk(configuration)) for node in nodes}
        self.trace("world", configuration, self.config)

    # --- time ---

    def random_below(self, limit: int) -> int:
        """Return a random integer below `limit` for a Raft core."""
        return self.random.randrange(
            min(limit, 2) if self.has_equal_timeouts and not self.is_healing else limit
        )

    @property
    def now_ms(self) -> int:
        """The true wall clock time, which Raft itself does not use."""
        return START_MS + self.now * MINUTE_MS // TICK

    def later(self, delay: int, call: Callable[..., None], *arguments: object) -> None:
        self._sequence += 1
        heapq.heappush(self.events, (self.now + delay, self._sequence, call, arguments))

    def trace(self, *event: object) -> None:
        if self.traced:
            print(f"{self.now:6}", *event)

    def count(self, event: str) -> None:
        self.counts[event] += 1

    def run_until(self, end: int) -> None:
        events = self.events
        while events and events[0][0] <= end:
            self.now, _, call, arguments = heapq.heappop(events)
            call(*arguments)
        self.now = end

    def run(self) -> None:
        if self.lose:
            self.later(0, self._back_up_disk)
        for host in self.hosts.values():
            host.start()
            self.later(self.random.randint(0, TICK), self._tick, host)
        self.later(0, self._inject_faults)
        if self.bad_links:
            self.later(0, self._break_links)
            self.later(0, self._flap)
        self.run_until(CHAOS_TICKS * TICK)
        self._heal()
        if self.bad_links:
            self._check_progress_with_bad_links()
        self.run_until(self.now + ELECT_TICKS * TICK)
        if self._leader() is None:  # a leader that removed itself may be handing over
            self.run_until(self.now + HANDOVER_TICKS * TICK)
        require(self._leader() is not None, "nobody leads after all is healed")
        deadline = self.now + CONVERGE_TICKS * TICK
        while True:
            self._delete_removed()
            self._propose_at_the_end()
            self.run_until(self.now + 20 * TICK)
            try:
                self._check_liveness()
            except Violation:
                if self.now > deadline:
                    raise
            else:
                return

    def _tick(self, host: Host) -> None:
        self.later(TICK if self.is_healing else self.random.choice((9, 10, 10, 11)), self._tick, host)
        if host.core is None:
            return
        host.tick()
        if host.clock.now % self.config.heartbeat_ticks == 0:
            for peer in self.hosts.values():
                if peer is not host and peer.core is not None and not self._lost(host.node, peer.node):
                    peer.note_contact(host.node, host.incarnation)

    # --- network ---

    def is_cut(self, a: NodeId, b: NodeId) -> bool:
        """Return whether the link between two nodes is blocked in either direction."""
        return self._is_blocked(a, b) or self._is_blocked(b, a)

    def _is_blocked(self, sender: NodeId, to: NodeId) -> bool:
        return self.faults_paused_for is None and self._is_broken(sender, to)

    def _is_broken(self, sender: NodeId, to: NodeId) -> bool:
        return (sender, to) in self.blocked or (sender, to) in self.links.lost

    def _lost(self, sender: NodeId, to: NodeId) -> bool:
        if self.faults_paused_for is not None:
            return False
        return self._is_broken(sender, to) or (self.drop > 0 and self.random.random() < self.drop)

    def _break_links(self) -> None:
        """Periodically move the link fault to a random node."""
        if not self.is_healing:
            self.later(self.links.random.randint(20 * TICK, 200 * TICK), self._break_links)
            self._move_link_fault(self.links.random.choice(list(self.hosts)))

    def _move_link_fault(self, node: NodeId, leader: NodeId | None = None) -> None:
        self.links.hit(node, leader)
        self.count(f"{self.bad_links} link")
        self.trace(self.bad_links, node, sorted(self.links.lost))

    def _flap(self) -> None:
        self.later(self.links.random.randint(1, 15 * TICK), self._flap)
        self.links.flap()

    def send(self, message: object, batches: tuple[Batch, ...] = ()) -> None:
        random = self.random
        self.trace("send", message)
        if self._lost(message.sender, message.to):
            return
        envelope = Envelope(message, batches, self.hosts[message.sender].incarnation)
        for _ in range(1 + (random.random() < self.repeat)):
            delay = random.randint(1, 4) if random.random() >= self.slow else random.randint(1, 20 * TICK)
            self.later(delay, self._deliver, envelope)

    def call(
        self, requester: Host, to: NodeId, handler: Callable[[Host, Host], Callable[[], None] | None]
    ) -> None:
        """Simulate an RPC: run `handler(host, requester)` on node `to`, then the callback that it returns on the
        caller.

        Each step is skipped if a node that it needs has crashed or restarted.
        """

        def arrive(incarnations: tuple[int, int]) -> None:
            host = self.hosts[to]
            if (host.incarnation, requester.incarnation) == incarnations and host.core is not None:
                callback = handler(host, requester)
                host.drain()
                if callback is not None and not self.is_cut(requester.node, to):
                    self.later(self.random.randint(1, 4 * TICK), respond, incarnations, callback)

        def respond(incarnations: tuple[int, int], callback: Callable[[], None]) -> None:
            if requester.incarnation == incarnations[1] and requester.core is not None:
                callback()
                requester.drain()

        if not self.is_cut(requester.node, to):
            incarnations = (self.hosts[to].incarnation, requester.incarnation)
            self.later(self.random.randint(1, 4 * TICK), arrive, incarnations)

    def _deliver(self, envelope: Envelope) -> None:
        host = self.hosts[envelope.message.to]
        if (self.lose or self.sync_loss) and host.core is not None and not host.is_current(envelope):
            return
        if host.core is not None and not self._is_blocked(envelope.message.sender, host.node):
            self.trace("step", envelope.message)
            host.receive(envelope)
            self.count(type(envelope.message).__name__)

    # --- disks ---

    def schedule_sync(self, host: Host) -> None:
        disk = host.disk
        if disk.queue and not disk.syncing:
            disk.begin_sync()
            slow = self.random.random() < self.stall
            delay = self.random.randint(10, 300) if slow else self.random.randint(1, 6)
            self.later(delay, self._synced, host, disk.epoch)

    def _synced(self, host: Host, epoch: int) -> None:
        if host.core is None or host.disk.epoch != epoch:
            return
        if host.node in self.hung:
            self.later(TICK, self._synced, host, epoch)
        else:
            host.synced()

    def _hang_disk(self) -> None:
        other = self.hangs.choice(list(self.hosts.values()))
        host = (self._leader() or other) if self.hangs.random() < 0.8 else other
        if host.node not in self.hung:
            self.trace("disk hangs", host.node)
            self.count("hung disk")
            self.hung.add(host.node)
            if host.core is not None:
                host.propose(f"d{self._sequence}", 1)
                host.drain()
            self.later(
                self.hangs.randint(TICK, self.hangs.choice((4, 30)) * TICK),
                self._end_hang,
                host,
                host.incarnation,
            )

    def _end_hang(self, host: Host, incarnation: int) -> None:
        """Let the pending writes succeed, fail for lack of space, or end in a crash."""
        self.trace("disk resumes", host.node)
        self.hung.discard(host.node)
        ending = self.hangs.choice((None, self._fill_disk, self._crash_now))
        if ending is not None and not self.is_healing:
            ending(host, incarnation)

    def check_durable(self, leader: Host, batch: Batch) -> None:
        """Check that an acknowledged batch is on a majority of disks, if the voters are fixed and keep synced data."""
        if self.change or self.early_change or self.lose or self.sync_loss:
            return
        voters = leader.core.configuration.voters
        holders = [node for node in voters if self.hosts[node].disk.durable.has_stored(batch)]
        require(2 * len(holders) > len(voters), f"{batch} is acknowledged, but durable only on {holders}")

    # --- faults and workload ---

    def _inject_faults(self) -> None:
        if self.is_healing:
            return
        self.later(TICK // 2, self._inject_faults)
        random = self.random
        if self.faults_paused_for is not None:
            self._run_workload(random)
            return
        if self.sync_loss and self.sync_loss_random.random() < self.sync_loss:
            self._prepare_synced_data_loss()
            return
        if self.hangs.random() < self.hang:
            self._hang_disk()
        host = random.choice(list(self.hosts.values()))
        if random.random() < self.cut:
            self._cut_network()
        if host.core is None:
            if random.random() < 0.1:
                self._restart(host)
            return
        if random.random() < self.crash:
            self._crash(host)
            return
        if random.random() < self.lost_tail:
            self.trace("tail lost", host.node)
            host.lose_tail()
        if random.random() < self.retention:
            host.move_start()
        if self.clock_jump:
            self._set_clocks(host)
        if self.lose and random.random() < self.lose:
            self._lose_log(host)
            return
        if self.flip and host.node == self.bad_disk and random.random() < self.flip:
            below = host.core.log.durable.offset
            if not self.corrupts_uncommitted:
                below = min(host.verified.offset, below)
            if host.disk.flip(random, below):
                self.trace("flip", host.node)
                self.later(random.randint(0, 300), host.repair_damage, host.incarnation)
        self._run_workload(random)

    def _set_clocks(self, host: Host) -> None:
        random = self.clocks
        if random.random() < self.clock_jump:
            host.wall.jump(random)
            self.count("clock set")
        if random.random() < 0.1:
            start = host.core.log.start
            host.move_start(by_age=True)
            if host.core.log.start != start:
                self.count("deleted for its age")

    def _run_workload(self, random: Random) -> None:
        leaders = [
            candidate
            for candidate in self.hosts.values()
            if candidate.core is not None and candidate.core.role is Role.LEADER
        ]
        if not leaders:
            return
        leader = random.choice(leaders)
        if random.random() < self.load:
            for _ in range(random.choice((1, 1, 3))):
                leader.propose(
                    f"p{self._sequence}-{random.random():.6f}"[: random.randint(5, 15)], random.randint(1, 5)
                )
        if len(leaders) > 1 or random.random() < 0.1:
            for candidate in leaders:
                candidate.read(object())
        if random.random() < self.transfer:
            self._try(leader, "transfer", leader.core.transfer_leadership, random.choice(list(self.hosts)))
            if random.random() < self.early_change:
                self.later(random.randint(0, 10), self._isolate, leader)
        if random.random() < self.change:
            self._change(leader, random)
        leader.drain()

    def on_elected(self, host: Host) -> None:
        """Handle the election of `host`, possibly scheduling an immediate membership change."""
        self.trace("leads", host.node, host.core.term, host.core.log.end)
        if not self.is_healing and self.random.random() < self.early_change:
            self.later(self.random.randint(0, 5), self._change_members_early, host)

    def _change_members_early(self, host: Host) -> None:
        if host.core is not None and host.core.role is Role.LEADER and not self.is_healing:
            self._change(host, self.random)
            host.propose(f"h{self._sequence}", 1)
            host.drain()
            if self.random.random() < 0.5:
                self._cut_network()

    def on_metadata_write(self, host: Host) -> None:
        """Possibly schedule a crash or a full disk on `host`, which has just begun to write Raft metadata."""
        if self.faults_paused_for is not None:
            return
        if self.crash_soon and not self.is_healing and self.random.random() < self.crash_soon:
            self.later(self.random.randint(0, 10), self._crash_now, host, host.incarnation)
        if self.full_soon and not self.is_healing and self.random.random() < self.full_soon:
            self.later(self.random.randint(0, 5), self._fill_disk, host, host.incarnation)

    def _fill_disk(self, host: Host, incarnation: int) -> None:
        if host.core is not None and host.incarnation == incarnation:
            self.trace("tail lost", host.node)
            self.count("tail lost")
            if host.leads_ahead_of_disk:
                self.count("full while ahead of its disk")
            host.lose_tail()

    def _crash_now(self, host: Host, incarnation: int) -> None:
        if (
            self.faults_paused_for is None
            and host.core is not None
            and host.incarnation == incarnation
            and not self.is_healing
        ):
            self._crash(host)
            if host.core is None and self.random.random() < 0.7:
                self._restart(host)

    def _isolate(self, host: Host) -> None:
        if not self.is_healing:
            others = [node for node in self.hosts if node != host.node]
            self.blocked = {(host.node, node) for node in others} | {(node, host.node) for node in others}
            self.trace("isolated", host.node)

    def _change(self, leader: Host, random: Random) -> None:
        old = leader.core.configuration
        node = random.choice(list(self.hosts))
        new = random.choice((old.adding_voter, old.adding_voter, old.adding_learner, old.removing))(node)
        self._try(leader, "change", leader.core.propose_configuration, new)

    def _try(self, host: Host, event: str, call: Callable[..., None], argument: object) -> None:
        self.trace(event, host.node, argument)
        try:
            call(argument)
            self.count(event)
        except RaftRefusal as refusal:
            self.trace("refused", refusal)

    def _crash_only(self, host: Host) -> None:
        self.trace("crash", host.node)
        self.count("crash")
        if host.leads_ahead_of_disk:
            self.count("crashed while ahead of its disk")
        host.crash()

    def _crash(self, host: Host) -> None:
        self._crash_only(host)
        if self.random.random() < 0.3:
            self._restart(host)

    def _back_up_disk(self) -> None:
        """Periodically back up a random host's disk."""
        if not self.is_healing:
            self.later(self.random.randint(5 * TICK, 100 * TICK), self._back_up_disk)
            host = self.random.choice(list(self.hosts.values()))
            host.backup = host.disk.durable.copy()

    def _lose_log(self, host: Host) -> None:
        """Crash a voter and delete its log, or replace its disk with an empty one or a backup, unless too
        many logs are lost already.
        """
        voters = next(iter(self.hosts.values())).disk.durable.configuration.voters
        lost = {
            other.node
            for other in self.hosts.values()
            if other.disk.durable.integrity is not Integrity.COMPLETE
        } | {host.node}
        if host.node not in voters or len(lost & set(voters)) > (
            1 if len(voters) == 2 else (len(voters) - 1) // 2
        ):
            return
        self._crash_only(host)
        image = host.disk.durable
        kind = self.random.choice(("directory", "disk", "backup"))
        if kind == "directory":
            left = replace(image, batches=[])
        elif kind == "backup" and host.backup is not None:
            left = host.backup.copy()
        else:
            left = Image(Configuration(voters=voters))
        if kind != "directory":
            self.terms.forget(host.node)
            self.elections.forget(host.node)
        self.trace("lost", host.node, kind)
        self.count(f"lost {kind}")
        self.committed.lost_log(host.node)
        host.disk.lose_log(left)

    def _prepare_synced_data_loss(self) -> None:
        """Suspend other faults, so that there is a stable leader when a disk loses synced data."""
        self.faults_paused_for = self.sync_loss_random.choice(list(self.hosts))
        for host in self.hosts.values():
            if host.core is None:
                self._restart(host)
        self.later(FAULT_FREE_TICKS * TICK, self._lose_synced_data)

    def _lose_synced_data(self) -> None:
        host, leader = self.hosts[self.faults_paused_for], self._leader()
        voters = leader.core.configuration.voters if leader is not None else ()
        # Only a leader can notice the loss, and any host in a later term can depose it first.
        term = max(each.disk.volatile.term for each in self.hosts.values())
        follows = host is not leader and host.node in voters and term <= leader.core.term
        if follows and not self.is_healing:
            self._crash_only(host)
            self.count("lie")
            host.disk.lose_synced_data(self.sync_loss_random)
            self._restart(host)
        self.later(FAULT_FREE_TICKS * TICK, self._resume_faults)

    def _resume_faults(self) -> None:
        """Resume other faults once the affected replica has caught up."""
        host, leader = self.hosts[self.faults_paused_for], self._leader()
        if host.core is None:
            self._restart(host)
        is_back = leader is None or host.core.log.durable >= leader.core.commit
        # Until the refill is durable a crash undoes it, and the next loss would affect a majority.
        if is_back and not host.core.lost_log and host.disk.durable.integrity is Integrity.COMPLETE:
            self.faults_paused_for = None
        else:
            self.later(TICK, self._resume_faults)

    def _restart(self, host: Host) -> None:
        if self.clocks.random() < 0.5:
            host.wall.reboot()
        self.trace("restart", host.node)
        host.start()
        self.trace("started", host.node, host.core.term, host.core.log.start, host.core.log.end)

    def _cut_network(self) -> None:
        random = self.random
        nodes = list(self.hosts)
        kind = random.random()
        self.blocked.clear()
        if kind < 0.4:
            side = set(random.sample(nodes, random.randint(1, len(nodes) - 1)))
            self.blocked = {(a, b) for a in nodes for b in nodes if (a in side) != (b in side)}
        elif kind < 0.6:
            a, b = random.sample(nodes, 2)
            self.blocked = {(a, b)} if random.random() < 0.5 else {(a, b), (b, a)}
        self.trace("blocked", sorted(self.blocked))

    # --- healing and liveness checks ---

    def _heal(self) -> None:
        self.trace("heal")
        self.is_healing = True
        self.hung.clear()
        self.blocked.clear()
        self.drop = self.repeat = self.slow = self.stall = 0.0
        for host in self.hosts.values():
            if host.core is None:
                self._restart(host)

    def _check_progress_with_bad_links(self) -> None:
        """Check that the group commits a record while the links of one node, often the leader, are faulty."""
        random, leader = self.links.random, self._leader()
        if leader is None:
            self._move_link_fault(random.choice(list(self.hosts)))
        else:
            self._move_link_fault(random.choice([leader.node, *self.hosts]), leader.node)
        deadline = self.now + PROBE_TICKS * TICK
        while self._tolerates_one_fault() and PROBE_PAYLOAD not in self.acknowledged.payloads.values():
            require(
                self.now < deadline, f"nothing is committed while the links of one node are {self.bad_links}"
            )
            for host in self.hosts.values():
                if host.core is not None and not any(
                    proposal.batch.payload == PROBE_PAYLOAD for proposal in host.waiting
                ):
                    host.propose(PROBE_PAYLOAD, 1)
                    host.drain()
            self.run_until(self.now + 5 * TICK)
        self._check_leader_is_stable()
        self.links.heal()
        self.trace("links heal")

    def _check_leader_is_stable(self) -> None:
        """Check that a follower with faulty links does not depose the leader."""
        self.run_until(self.now + SETTLE_TICKS * TICK)
        leader = self._leader()
        if leader is None or leader.node == self.links.node or not self._tolerates_one_fault():
            return
        self.count("in spite of bad links")
        term = leader.core.term
        self.run_until(self.now + STABLE_LEADER_TICKS * TICK)
        now = self._leader()
        require(
            now is leader and leader.core.term == term,
            f"node {leader.node} was unseated: the links of node {self.links.node} are {self.bad_links}",
        )

    def _tolerates_one_fault(self) -> bool:
        """Return whether the group must tolerate one faulty node: no log loss or corruption, and at least
        three voters in every configuration.
        """
        cores = [host.core for host in self.hosts.values() if host.core is not None]
        return not self.lose and not self.flip and all(len(core.configuration.voters) > 2 for core in cores)

    def _delete_removed(self) -> None:
        """Stop the replicas that are no longer members, as the controller does.

        With `keep_removed`, stop only those whose addition never took effect, because Raft cannot notify
        them.
        """
        leader = self._leader()
        for host in self.hosts.values():
            if (
                leader is not None
                and host is not leader
                and leader.core.commit == leader.core.log.end
                and host.node not in leader.core.configuration.members
                and not (self.keep_removed and self._was_removed(leader, host))
            ):
                host.core = None

    @staticmethod
    def _was_removed(leader: Host, host: Host) -> bool:
        _, marks = leader.core.log.committed_members(leader.core.commit)
        return host.core is not None and 0 < marks >= host.core.log.committed_members(host.core.log.end)[1]

    def _propose_at_the_end(self) -> None:
        leader = self._leader()
        if leader is None or "the end" in self.acknowledged.payloads.values():
            return
        if not any(proposal.batch.payload == "the end" for proposal in leader.waiting):
            leader.propose("the end", 1)
        if "the end" not in leader.reads:
            leader.read("the end")
        leader.drain()

    def _leader(self) -> Host | None:
        leaders = [
            host for host in self.hosts.values() if host.core is not None and host.core.role is Role.LEADER
        ]
        return max(leaders, key=lambda host: host.core.term, default=None)

    def _check_liveness(self) -> None:
        leader = self._leader()
        require(leader is not None, "nobody leads at the end")
        require("the end" in self.acknowledged.payloads.values(), "the last proposal was not committed")
        require("the end" not in leader.reads, "the last read was not answered")
        end = leader.core.log.end
        for node in leader.core.configuration.members:
            core = self.hosts[node].core
            require(core is not None, f"node {node} is a member again")
            require(
                core.log.end == core.commit == end, f"node {node} is at {core.log.end}, the leader at {end}"
            )
            require(core.leader == leader.node, f"node {node} follows {core.leader}")
            require(core.next_deadline_tick is None, f"node {node} is not quiet: {core.next_deadline_tick}")
        for node in leader.core.configuration.members:
            batches = {batch.base_offset: batch for batch in self.hosts[node].disk.durable.batches}
            start = self.hosts[node].core.log.start.offset
            for offset, payload in self.acknowledged.payloads.items():
                if offset >= start:
                    require(
                        offset in batches and batches[offset].payload == payload,
                        f"node {node} lost the acknowledged record at {offset}",
                    )


def simulate(seed: int, *, traced: bool = False, fault_settings: Mapping[str, object] | None = None) -> World:
    """Run one seed, with `fault_settings` overriding attributes of `World`. A failure gets a note with the replay command."""
    world = World(seed, traced=traced, fault_settings=fault_settings)
    try:
        world.run()
    except Exception as error:
        error.add_note(f"seed {seed} at {world.now}; replay: python -m tests.simulation {seed}")
        raise
    return world
