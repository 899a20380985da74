"""The guarantees that hold at all times: checked at each election, and on reads while faults happen."""

from collections import defaultdict
from typing import TYPE_CHECKING

from engine.partition.partition import ACKS_ALL, Partition
from engine.raft.group import Group
from engine.storage.storage import Storage
from tests.simulation.cluster.consumer import check_complete, check_readable, check_served, consume
from tests.simulation.cluster.history import History
from tests.simulation.cluster.loop import CURRENT
from tests.simulation.cluster.model import Entry, Violation
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World


def _last_term(partition: Partition, end_offset: int) -> int:
    return partition.leader_epoch if partition.group is None else partition.group.term_at(end_offset - 1)


def _end_term(history: History, partition: Partition) -> int:
    """Return the term of an unreplicated log's end. A log that retention has emptied records none."""
    epochs = partition.log.epochs
    # The latest epoch may have just begun, without a record.
    if (term := epochs.epoch_at(partition.end_offset - 1)) >= 0:
        return term
    if epochs.latest in history.model.logs:
        return epochs.latest
    return max((term for term in history.model.logs if term <= partition.leader_epoch), default=0)


def _holds(partition: Partition, entry: Entry) -> bool:
    log = partition.log
    is_in_range = log.start_offset <= entry.offset < log.durable_offset
    # An only replica that is restored from a backup reuses terms, so one offset may match by chance.
    ends = entry.offset + 1, entry.next_offset
    return is_in_range and all(_last_term(partition, end) == entry.term for end in ends)


def committed(history: History, partition: Partition) -> list[Entry]:
    """Return the entries below the replica's high watermark."""
    end = partition.high_watermark
    return history.model.prefix(_last_term(partition, end), end)


class Checks:
    """The safety checks of one run. Each method raises `Violation`."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._groups: dict[tuple[int, int], set[Group]] = defaultdict(set)
        """The groups that each log id has had on each node, including those of ended processes."""
        self._high_watermarks: dict[Partition, int] = {}

    def _history(self, log_id: int) -> History | None:
        history = self._world.histories.get(log_id)
        return history if history is not None and not history.has_ended and CURRENT.get().alive else None

    # Every step.

    def after_step(self, shard: Shard, storage: Storage) -> None:
        """Check the logs of a process that has just run, and record what it has committed."""
        histories = self._world.histories
        for log in storage.logs.values():
            log.check_invariants()
            durable = log.durable_offset
            if not log.state.has_stopped and (log.start_offset > durable or log.cleaned_offset > durable):
                raise Violation(f"ahead of the disk: {log!r} is trimmed or compacted beyond {durable}")
            if (partition := log.transactions) is not None:
                partition.check_invariants()
                if log.log_id in histories:
                    self._observe(histories[log.log_id], shard, partition)

    def _observe(self, history: History, shard: Shard, partition: Partition) -> None:
        if partition.leads and self._high_watermarks.get(partition) != partition.high_watermark:
            end = self._high_watermarks[partition] = partition.high_watermark
            history.model.committed.update(history.model.prefix(partition.leader_epoch, end))
        if partition.leads or (partition.group is not None and partition.group.leader == shard.node):
            history.highest_leader_start = max(history.highest_leader_start, partition.log.start_offset)
        if (start := partition.log.start_offset) > history.highest_start:
            history.highest_start = start
            logs = history.model.logs.values()
            limit = max(history.cleanup.start_max(log, history.requested_trim) for log in logs)
            if start > limit and not history.is_lossy:
                raise Violation(
                    f"log start: {history} on {shard} starts at {start}, but {limit} has not expired"
                )

    # Elections.

    def leader_changed(self, group: Group) -> None:
        self._groups[group.group_id, group.node].add(group)
        if group.leader == group.node and not group.leads:
            end = group.core.end_offset
            self._world.trace(
                f"node {group.node} is elected for log {group.group_id} in term {group.term} at {end}"
            )
            if history := self._history(group.group_id):
                history.model.elected(group.term, group.term_at(end - 1), end)

    def leadership_changed(self, partition: Partition) -> None:
        if partition.leads and (history := self._history(partition.log.log_id)):
            if partition.group is None and partition.leader_epoch not in history.model.logs:
                history.model.elected(
                    partition.leader_epoch, _end_term(history, partition), partition.end_offset
                )
            try:
                self.check_leader(history, partition)
            except Violation as violation:
                self._world.loop.fail(violation)

    def opened_alone(self, partition: Partition) -> None:
        if history := self._history(partition.log.log_id):
            history.model.elected(partition.leader_epoch, _end_term(history, partition), partition.end_offset)
            self.leadership_changed(partition)

    def check_leader(self, history: History, leader: Partition, *, is_last: bool = False) -> None:
        """A leader has every acknowledged trim and entry, except the entries that all their holders lost.

        It may already be deposed, so later terms count only if it `is_last`.
        """
        model, term = history.model, leader.leader_epoch
        present = set(model.logs[term])
        missing = (
            [entry for entry in model.acknowledged if entry not in present]
            if is_last
            else model.missing(term)
        )
        if missing and not (history.lost_page_cache or history.is_lossy):
            check = "acknowledged" if leader.end_offset else "erased"
            raise Violation(f"{check}: the leader of {history} in term {term} lacks {missing[0]}")
        self._check_trims(history, leader)
        model.drop(missing)
        self._world.counts["dropped"] += len(missing)
        for node in leader.group.configuration.voters if missing and leader.group is not None else ():
            history.dropped_on.setdefault(node, []).extend(missing)
            if self._world.shards[node].cluster is not None:
                self.started(self._world.shards[node])

    def _check_trims(self, history: History, leader: Partition) -> None:
        start, term = leader.log_start_offset, leader.leader_epoch
        for trim in [(offset, when) for offset, when in history.trims if when <= term and start < offset]:
            if not (history.lost_page_cache or history.is_lossy):
                raise Violation(
                    f"trim: the leader of {history} in term {term} starts at {start}, below {trim[0]}"
                )
            history.trims.remove(trim)

    def recovered(self, shard: Shard, storage: Storage) -> None:
        """Apply the limits that docs/reference/recovery-limits.md states for a restart after disk errors."""
        for history in self._world.histories.values():
            log = storage.logs.get(history.log_id)
            if log is not None and shard.node in history.failed_snapshots:
                history.failed_snapshots.remove(shard.node)
                if log.snapshot is None or log.snapshot.offset < log.bases[0]:
                    history.sequences_lost_below = max(history.sequences_lost_below, log.bases[0])

    def started(self, shard: Shard) -> None:
        for history in self._world.histories.values():
            partition = history.replica(shard)
            is_ignored = shard.node in history.lost_logs
            for entry in history.dropped_on.pop(shard.node, ()):
                if partition is not None and not is_ignored and _holds(partition, entry):
                    raise Violation(
                        f"acknowledged: a leader of {history} lacks {entry}, which {shard} still has"
                    )

    # Acknowledgements.

    def copies_required(self, leader: Partition, acks: int) -> int:
        """Return the number of disks that an acknowledged commit promises."""
        own = leader.group
        voters = 1 if own is None else len(own.configuration.voters)
        if own is not None and own.leader not in (None, own.node):
            # A deposed leader whose disk lost a membership change may learn of a commit before it gets that again.
            successors = (each for each in self._groups[own.group_id, own.leader] if each.term >= own.term)
            voters = min([voters, *(len(each.configuration.voters) for each in successors)])
        return max(voters // 2 + 1, min(leader.config.min_insync_replicas, voters) if acks == ACKS_ALL else 0)

    def check_acknowledged(
        self, history: History, shard: Shard, leader: Partition, entry: Entry, copies: int
    ) -> None:
        """An entry with acks=all is readable, and has reached `copies` disks, whose brokers may have ended since."""
        if history.has_ended or history.lost_logs or history.lost_page_cache or history.is_lossy:
            return
        holders = {
            each.node
            for each in self._world.shards
            for group in self._groups[history.log_id, each.node]
            if group.log.durable_offset >= entry.next_offset
        }
        if leader.log.durable_offset >= entry.next_offset:
            holders.add(shard.node)
        else:
            self._world.counts["acknowledged while ahead of its disk"] += 1
        if len(holders) < copies:
            raise Violation(
                f"not durable: {entry} of {history} is on {sorted(holders)}, not on {copies} disks"
            )
        if leader.leads:
            with shard.errors.checking():
                check_readable(f"{history} on {shard}", leader, entry)

    # Reads.

    def check_replica(self, history: History, shard: Shard, *, is_current: bool = False) -> None:
        """Check what the shard serves now, if it serves consumers."""
        with shard.errors.checking(is_final=is_current):
            self._check_replica(history, shard, is_current=is_current)

    def _check_replica(self, history: History, shard: Shard, *, is_current: bool) -> None:
        partition, name = history.replica(shard), f"{history} on {shard}"
        if (
            partition is None
            or history.has_ended
            or history.lost_while_running.get(shard.node) is partition.log
        ):
            return
        if partition.log.damage:
            if shard.errors.may_be_unreadable:
                return  # `has_converged` awaits the repair
            raise Violation(f"false damage: {name} reports {partition.log.damage[0]} on an intact disk")
        if not (partition.leads or partition.follows or is_current):
            return
        max_bytes = self._world.random.choice((1, 300, 1 << 20))
        log = committed(history, partition)
        if partition.leads:
            self._check_trims(history, partition)
        if partition.leads or is_current:
            check_complete(
                name,
                partition,
                log,
                max_bytes,
                cleanup=history.cleanup,
                lossy=history.is_lossy,
                lost_keys=history.model.lost_keys(log) if history.is_lossy else (),
            )
        else:
            # A restart lowers the high watermark, but the transactions that it had passed stay decided.
            earlier = (group.high_watermark for group in self._groups[history.log_id, shard.node])
            end = min(max((partition.high_watermark, *earlier)), partition.end_offset)
            log = history.model.prefix(_last_term(partition, end), end)
            # So do those whose committed markers a failed write lost (ADR 62).
            if shard.disk.was_full or shard.node in self._world.faults.had_errors:
                later = (each for each in history.model.committed if each.offset >= end)
                log += sorted(
                    (each for each in later if each.batch.commits is not None),
                    key=lambda each: (each.offset, each.term),
                )
            check_served(name, consume(partition, max_bytes)[0], log)
