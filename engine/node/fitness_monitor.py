"""Keeps a broker's `Fitness` up to date from its own disk and its peers' gossip, and reports its condition (ADR 63)."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Collection, Mapping

from engine.base.conditions import Kind
from engine.base.tasks import BackgroundTask
from engine.controller.balancer.relapses import Relapses
from engine.controller.members.gossip import OVERDUE_S, Gossip, Report
from engine.controller.runtime import Controller
from engine.controller.standing import LeaderReport
from engine.controller.tables.brokers import count_hosts
from engine.model.ids import NodeId
from engine.raft.fitness import Fitness, Unfit, judge, most_severe, rounded_ms
from engine.storage.storage import Storage
from engine.storage.sync_monitor import TICK_MS, SyncMonitor, SyncTimes

logger = logging.getLogger(__name__)

_FIX = (
    "check the disk on its host with iostat -x 1 and dmesg; fit replicas, if there are any, lead its partitions "
    "until it has recovered"
)
_EFFECTS = (
    "slow_disks",
    "disk_overloaded",
    "appends_dropped",
    "stalled_replicas",
    "under_replicated_partitions",
)
SYNC_OVERDUE = Kind(
    name="disk_sync_overdue",
    area="disk",
    summary="broker {subject} is unfit to lead: its disk does not respond",
    fix=_FIX,
    logger=logger,
    critical=True,
    explains=("stalled_disks", *_EFFECTS),
    is_about_broker=True,
)
SYNCS_SLOW = Kind(
    name="disk_syncs_slow",
    area="disk",
    summary="broker {subject} is unfit to lead: its disk is far slower than those of other hosts",
    fix=_FIX,
    logger=logger,
    explains=_EFFECTS,
    is_about_broker=True,
)
_CONDITIONS = {Unfit.SYNC_OVERDUE: SYNC_OVERDUE, Unfit.SYNCS_SLOW: SYNCS_SLOW}
"""The storage reports a full or failing disk itself."""
_NO_FAILURE = (None, "", Unfit.STARTING)


class FitnessMonitor(BackgroundTask):
    """The task that judges this broker and observes the others. Event loop thread only.

    `causes`, `sync_ms` and `clean_start_ms` go into this broker's `Report`.
    """

    def __init__(self, storage: Storage, controller: Controller, gossip: Gossip, fitness: Fitness) -> None:
        super().__init__(self._monitor, "fitness monitor")
        self._storage = storage
        self._controller = controller
        self._gossip = gossip
        self._relapses: defaultdict[int, Relapses] = defaultdict(Relapses)
        self._fitness = fitness
        self._reported_peers: set[int] = set()
        self.causes = frozenset({Unfit.STARTING})
        self.sync_ms = 0
        self.clean_start_ms = storage.context.clock.wall_ms() if storage.report.clean else 0
        gossip.on_fitness = self.publish

    def mark_serving(self) -> None:
        """Report that this broker has begun to accept Kafka clients."""
        self._set_causes(self.causes - {Unfit.STARTING})

    def _set_causes(self, causes: frozenset[Unfit]) -> None:
        if causes != self.causes:
            self.causes = causes
            self.publish()
            self._gossip.send_soon()

    def _leader_report(self) -> LeaderReport | None:
        """Return the most advanced report of a peer that leads the controller. Raft may not know the leader here."""
        leaders = (
            LeaderReport(
                node, report.controller_offset, report.sync_ms, report.maintenance, report.access_offset
            )
            for node, report in self._current_reports().items()
            if report.controller_offset >= 0
        )
        return max(leaders, key=lambda each: each.offset, default=None)

    def connect_freshness(self) -> None:
        """Let the gossip fence this broker. Call it once the controller has started."""
        controller, gossip, freshness = self._controller, self._gossip, self._controller.freshness
        freshness.leader_report = self._leader_report
        freshness.is_disk_hung = lambda: Unfit.SYNC_OVERDUE in self.causes
        freshness.is_peer_fenced = lambda node: (
            (report := gossip.report_of(node)) is not None and report.fenced
        )
        freshness.on_fenced = self._start_handover
        gossip.on_controller_offset = freshness.compare
        controller.on_records.append(lambda _records: gossip.send_soon() if controller.leading else None)
        controller.on_leadership.append(lambda _is_leading: gossip.send_soon())

    def _start_handover(self) -> None:
        """Become unfit before the next tick, because a revocation holds only after the handover."""
        self._set_causes(self.causes | {Unfit.FENCED})

    async def _monitor(self) -> None:
        loop, syncs = asyncio.get_running_loop(), SyncMonitor(self._storage)
        try:
            while True:
                before = loop.time()
                await asyncio.sleep(TICK_MS / 1000)
                if not self._controller.started:
                    # Replicas take part in elections as soon as they are open, and hand over what they win.
                    self.publish()
                    continue
                now, reports = loop.time(), self._current_reports()
                if any(each.controller_offset > self._controller.replayed for each in reports.values()):
                    self._controller.freshness.compare()
                peers_ms = self._latencies_of_other_hosts(reports)
                # A comparison needs recent measurements on both sides.
                self._judge(syncs.tick(is_urgent=self.sync_ms > 0 or any(peers_ms)), peers_ms)
                self._observe(reports, now, was_paused=now - before > OVERDUE_S)
                self.publish()
                self._report_hung_peers(reports if self._controller.leading else {})
        finally:
            syncs.close()
            self._report_hung_peers({})
            self._clear_condition()

    def _current_reports(self) -> dict[int, Report]:
        """Return the reports of the peers whose gossip is on time. A freeze costs leaderships before `ALIVE_S`."""
        gossip, own = self._gossip, self._controller.node_id
        return {
            node: report
            for node in self._controller.brokers
            if node != own and gossip.is_on_time(node) and (report := gossip.report_of(node)) is not None
        }

    def _latencies_of_other_hosts(self, reports: Mapping[int, Report]) -> list[int]:
        brokers = self._controller.brokers
        if (own := brokers.get(self._controller.node_id)) is None:
            return []
        return [
            report.sync_ms
            for node, report in reports.items()
            if report.sync_ms >= 0 and brokers[NodeId(node)].host_key != own.host_key
        ]

    def _judge(self, times: SyncTimes, peers_ms: Collection[int]) -> None:
        cause = judge(times, peers_ms, is_full=self._storage.full, is_failing=self._storage.is_failing)
        sync_ms = rounded_ms(times.expected_ms)
        for other, kind in _CONDITIONS.items():
            if other is not cause:
                kind.clear(str(self._controller.node_id))
        if sync_ms != self.sync_ms:
            self.sync_ms = sync_ms
            self._gossip.send_soon()
        fence = Unfit.FENCED if self._controller.freshness.is_fenced else None
        self._set_causes(self.causes & {Unfit.STARTING} | set(filter(None, (cause, fence))))
        if cause is not None and cause in _CONDITIONS:
            took_ms = times.waiting_ms if cause is Unfit.SYNC_OVERDUE else times.fastest_ms
            _CONDITIONS[cause].report(
                str(self._controller.node_id),
                f"a sync in {self._storage.directory} takes {took_ms} ms or more",
            )

    def _report_hung_peers(self, reports: Mapping[int, Report]) -> None:
        """Record peers' hung disks here too, because a peer cannot store its history until its disk returns."""
        hung = {node for node, report in reports.items() if report.unfit == Unfit.SYNC_OVERDUE}
        for node in self._reported_peers - hung:
            SYNC_OVERDUE.clear(str(node))
        for node in hung:
            SYNC_OVERDUE.report(
                str(node), f"broker {node} reports an overdue sync in {reports[node].disk_path}"
            )
        self._reported_peers = hung

    def _clear_condition(self) -> None:
        for kind in _CONDITIONS.values():
            kind.clear(str(self._controller.node_id))

    def _observe(self, reports: Mapping[int, Report], now: float, *, was_paused: bool) -> None:
        """Count failures. A broker that was paused, or is out of contact with a majority, blames no other."""
        brokers, own = self._controller.state.brokers, self._controller.node_id
        is_out_of_contact = was_paused or (
            len(reports) + 1 < len(brokers.by_id)
            and 2 * count_hosts(brokers.of([own, *reports])) <= count_hosts(brokers.by_id.values())
        )
        for node, broker in brokers.by_id.items():
            if node == own:
                self._relapses[node].observe(
                    now,
                    is_healthy=most_severe(self.causes) in _NO_FAILURE and not was_paused,
                    is_excused=broker.maintenance,
                )
            elif (report := self._gossip.report_of(node)) is not None:
                self._relapses[node].observe(
                    now,
                    is_healthy=node in reports and report.unfit in _NO_FAILURE,
                    is_excused=is_out_of_contact or broker.maintenance,
                    clean_start_ms=report.clean_start_ms,
                )
        for removed in self._relapses.keys() - brokers.by_id.keys():
            del self._relapses[removed]

    def publish(self) -> None:
        """Bring the `Fitness` up to date."""
        fitness, own = self._fitness, self._controller.node_id
        # Only the most severe cause is gossiped, but a full disk has its own field, and outlasts late gossip.
        unfit: dict[int, frozenset[str]] = {
            node: frozenset({Unfit.DISK_FULL})
            for node in self._controller.brokers
            if node != own and (report := self._gossip.report_of(node)) is not None and report.under_pressure
        }
        reports, now = self._current_reports(), asyncio.get_running_loop().time()
        for node, each in reports.items():
            if each.unfit:
                unfit[node] = frozenset({each.unfit, *unfit.get(node, ())})
        unfit[own] = self.causes
        fitness.sync_ms = {node: each.sync_ms for node, each in reports.items()} | {own: self.sync_ms}
        fitness.recovering = {node for node, each in self._relapses.items() if each.is_recovering(now)}
        fitness.update(unfit)
