"""Rules that infer the causes of a group's lag from samples taken a few seconds apart. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from rpk.client.kafka.model import TopicPartition
from rpk.group import stalls
from rpk.group.lag_trends import SKEW_FIX, Progress, Trend, classify, slow_fix

FATAL, WARNING = "fatal", "warning"
STABLE = "Stable"
HOT_LAG_FRACTION = 0.8
"""The share of the total lag from which a single partition counts as hot."""
NAMED_MAX = 5


class Cause(NamedTuple):
    """A cause of lag, with its evidence and a suggested fix."""

    cause: str
    """The cause's identifier, for scripts."""
    severity: str
    """FATAL if the lag never clears or keeps growing; WARNING if it only clears more slowly."""
    finding: str
    evidence: str
    fix: str


class PartitionOffsets(NamedTuple):
    """A group's committed offset and the log's offsets for one partition. Unknown values are None."""

    committed: int | None
    start: int | None
    end: int | None
    stable: int | None
    """The last stable offset."""
    empty: int = 0
    """The number of offsets between `committed` and `stable`, if all are transaction markers or aborted records."""

    @property
    def position(self) -> int:
        """The offset of the next record to consume."""
        return max(self.start or 0, self.committed or 0) + self.empty

    @property
    def lag(self) -> int:
        """The number of records not yet consumed."""
        if self.start is None or self.end is None:
            return 0
        return max(0, self.end - self.position)


class OpenTransaction(NamedTuple):
    """An open transaction that blocks read-committed consumers."""

    producer_id: int
    transactional_id: str | None
    seconds: float
    """The time since the transaction's last record."""


class Throttling(NamedTuple):
    """Evidence that quotas apply to the group's clients and have throttled consumers."""

    seconds: float
    """The total throttle time since the brokers started. It is cumulative because a throttled client sends
    nothing to sample.
    """
    limits: Sequence[str]
    """Descriptions of the quotas that apply to the group's clients."""


class GroupSamples(NamedTuple):
    """The samples taken of a group."""

    seconds: float
    """The time between `before` and `after`."""
    states: Sequence[str]
    """The group's state in each sample."""
    members: Sequence[int]
    """The member count in each sample."""
    changes: int
    """How often the membership changed between samples."""
    before: Mapping[TopicPartition, PartitionOffsets]
    after: Mapping[TopicPartition, PartitionOffsets]
    transactions: Mapping[TopicPartition, OpenTransaction]
    throttling: Throttling | None
    group: str = ""
    rejoins: int = 0
    """The number of members that joined, if one of them left again."""
    restarts: str = ""
    """The brokers' evidence that the consumers keep restarting."""
    held: frozenset[TopicPartition] = frozenset()
    """The partitions whose offsets were pending in a transaction before and after."""
    holders: Sequence[str] = ()
    """The ids of the transactions that may hold them."""
    unassigned: Mapping[TopicPartition, int] = MappingProxyType({})
    """The number of unread records in each subscribed partition that had no member before and after."""
    owners: Mapping[TopicPartition, str] = MappingProxyType({})
    """The member id of each assigned partition."""

    @property
    def lag(self) -> int:
        """The total lag in the last sample."""
        return sum(offsets.lag for offsets in self.after.values())

    @property
    def advanced(self) -> set[TopicPartition]:
        """The partitions whose committed offset grew, or was committed for the first time."""
        return {
            key
            for key, offsets in self.after.items()
            if offsets.committed is not None
            and (
                (old := self.before.get(key)) is None
                or old.committed is None
                or old.committed < offsets.committed
            )
        }

    @property
    def self_assigned(self) -> bool:
        """Whether consumers commit without joining the group, as those that call assign() do."""
        return not any(self.members) and not (self.rejoins or self.restarts) and bool(self.advanced)

    def rate(self, field: str) -> float:
        """Return how fast the `committed` or `end` offsets advanced, in records per second."""
        return sum(self._moved(key, field) for key in self.after) / self.seconds if self.seconds else 0.0

    def _moved(self, key: TopicPartition, field: str) -> int:
        before = self.before.get(key, self.after[key])
        old, new = getattr(before, field), getattr(self.after[key], field)
        if old is None and field == "committed":
            old = before.start
        return max(0, new - old) if new is not None and old is not None else 0

    @property
    def trends(self) -> dict[Trend, set[TopicPartition]]:
        """The partitions with records that stayed pending for the whole period, by trend."""
        return classify(
            {
                key: Progress(
                    member=self.owners.get(key, str(key)),
                    is_behind=bool(offsets.lag) and offsets.position < (self.before[key].end or 0),
                    written=self._moved(key, "end"),
                    read=self._moved(key, "committed"),
                )
                for key, offsets in self.after.items()
                if key in self.before and key not in self.transactions
            }
        )


def causes(samples: GroupSamples) -> list[Cause]:
    """Return the causes of the lag, most severe first; empty if there is no lag or nothing is wrong."""
    if samples.lag and (stall := _held(samples) or _restart_loop(samples)):
        return [stall]
    detected = [*_fatal(samples), *_warnings(samples)] if samples.lag else []
    if unassigned := samples.unassigned:
        evidence = f"{_records(sum(unassigned.values()))} unread in {_named(unassigned)}"
        finding = "Partitions of a subscribed topic are assigned to no member"
        detected.append(Cause("unread_partitions", WARNING, finding, evidence, stalls.UNASSIGNED_FIX))
    return sorted(detected, key=lambda each: each.severity != FATAL)


def _held(samples: GroupSamples) -> Cause | None:
    if not (held := samples.held - samples.advanced):
        return None
    return Cause(
        "open_transaction",
        FATAL,
        f"The group cannot fetch its offsets while {stalls.holder_name(samples.holders)} holds them",
        f"UNSTABLE_OFFSET_COMMIT for {samples.seconds:.0f} s in {_named(held)}",
        stalls.release_fix(samples.holders),
    )


def _restart_loop(samples: GroupSamples) -> Cause | None:
    if samples.rejoins < stalls.REJOINS_MIN and not samples.restarts:
        return None
    waited = {key for key, offsets in samples.before.items() if offsets.lag} - samples.advanced
    stuck = [
        key for key in waited - samples.transactions.keys() if key in samples.after and samples.after[key].lag
    ]
    if not stuck:
        return None
    key = max(sorted(stuck), key=lambda each: samples.after[each].lag)
    offset = samples.after[key].position
    rejoins = samples.restarts or f"{samples.rejoins} rejoins in {samples.seconds:.0f} s"
    return Cause(
        "rebalancing",
        FATAL,
        f"Consumers keep leaving and rejoining, and do not get past offset {offset} of {key[0]}/{key[1]}",
        f"{rejoins}; no offset advanced in {_named(stuck)}",
        stalls.skip_fix(samples.group, key, offset),
    )


def _fatal(samples: GroupSamples) -> Iterator[Cause]:
    lagging = {key: offsets for key, offsets in samples.after.items() if offsets.lag}
    written, read = samples.rate("end"), samples.rate("committed")
    if not samples.members[-1] and not samples.self_assigned:
        evidence = f"{_records(samples.lag)} pending in {_count(len(lagging), 'partition')}"
        if written:
            evidence += f", growing by {written:.0f} per second"
        fix = "start the group's consumers"
        if not any(samples.members) and not samples.rejoins and not samples.advanced:
            evidence += f"; no offset advanced in {samples.seconds:.0f} s"
            fix += (
                "; if they assign their own partitions, as Flink does, set --for above their commit interval"
            )
        yield Cause("no_members", FATAL, "The group has no members", evidence, fix)
        yield from _open_transactions(
            samples
        )  # an open transaction may be blocking a consumer that never joins
        return
    unsettled = sum(state != STABLE for state in samples.states)
    if not samples.self_assigned and (2 * unsettled > len(samples.states) or samples.changes > 1):
        yield Cause(
            "rebalancing",
            FATAL,
            "The group keeps rebalancing",
            f"not Stable in {unsettled} of {len(samples.states)} samples; membership changed {_count(samples.changes, 'time')} in {samples.seconds:.0f} s",
            "check the consumer logs for members that leave and rejoin; if they are slow, raise max.poll.interval.ms or session.timeout.ms",
        )
        return
    yield from _open_transactions(samples)
    stuck = lagging.keys() - samples.transactions.keys()
    if not stuck:
        return
    if samples.throttling is not None and written >= read:
        yield _throttled(samples, FATAL)
    elif not samples.advanced:
        yield Cause(
            "no_commits",
            FATAL,
            "The group has members, but they are not committing offsets",
            f"no offset advanced in {samples.seconds:.0f} s; {_records(samples.lag)} pending in {_named(lagging)}",
            "check whether the consumers are stuck, failing on a record, or committing infrequently",
        )
    elif (trends := samples.trends)[Trend.SLOW] or trends[Trend.SKEWED]:
        yield Cause(
            "too_slow",
            FATAL,
            "Records are produced faster than the group consumes them",
            f"{written:.0f} records written and {read:.0f} committed per second; {_records(samples.lag)} pending",
            SKEW_FIX if trends[Trend.SKEWED] else slow_fix(samples.members[-1], len(samples.after)),
        )


def _open_transactions(samples: GroupSamples) -> Iterator[Cause]:
    for key, transaction in samples.transactions.items():
        offsets = samples.after[key]
        owner = transaction.transactional_id or f"producer {transaction.producer_id}"
        yield Cause(
            "open_transaction",
            FATAL,
            f"An open transaction blocks read-committed consumers in {key[0]}/{key[1]}",
            f"the transaction of {owner} has been idle for {transaction.seconds:.0f} s and blocks {_records(offsets.lag)}",
            f"rpk cluster txn abort {owner}" if transaction.transactional_id else "rpk cluster txn hanging",
        )


def _warnings(samples: GroupSamples) -> Iterator[Cause]:
    unread: dict[TopicPartition, PartitionOffsets] = {}
    if samples.advanced and (samples.self_assigned or samples.members[-1]):
        trends = samples.trends
        unread = {key: samples.after[key] for key in trends[Trend.STUCK] | trends[Trend.STOPPED]}
    if unread:
        if samples.self_assigned:
            finding = "Consumers assign their own partitions, and commit offsets for only some of them"
            fix = "check that each partition is assigned to a consumer: the group does not distribute them"
        else:
            finding = "The group commits offsets for only some of its partitions"
            fix = "if a longer --for gives the same result, the consumers of these partitions are stuck or failing on a record; find them with rpk group describe"
        yield Cause(
            "unread_partitions",
            WARNING,
            finding,
            f"no offset advanced in {samples.seconds:.0f} s in {_named(unread)}, where the lag is {_records(sum(offsets.lag for offsets in unread.values()))}",
            fix,
        )
    key, offsets = max(samples.after.items(), key=lambda item: item[1].lag)
    is_read = (samples.members[-1] or samples.self_assigned) and key not in unread
    is_behind = offsets.position < (samples.before.get(key, offsets).end or 0)
    if len(samples.after) > 1 and offsets.lag >= HOT_LAG_FRACTION * samples.lag and is_read and is_behind:
        yield Cause(
            "hot_partition",
            WARNING,
            f"One partition has most of the lag: {key[0]}/{key[1]}",
            f"{_records(offsets.lag)} of {samples.lag}, in one of {len(samples.after)} partitions",
            SKEW_FIX,
        )
    if samples.throttling is not None and samples.rate("end") < samples.rate("committed"):
        yield _throttled(samples, WARNING)


def _throttled(samples: GroupSamples, severity: str) -> Cause:
    delayed = samples.throttling or Throttling(0.0, ())
    read = samples.rate("committed")
    return Cause(
        "throttled",
        severity,
        "Quotas are throttling the consumers",
        f"{', '.join(delayed.limits)}; consumers were throttled for {delayed.seconds:.0f} s since the brokers started, and commit {read:.0f} records per second",
        "raise the quotas with rpk cluster quotas alter",
    )


def _records(count: int) -> str:
    return _count(count, "record")


def _count(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def _named(keys: Iterable[TopicPartition]) -> str:
    names = [f"{topic}/{number}" for topic, number in sorted(keys)]
    rest = len(names) - NAMED_MAX
    return ", ".join(names[:NAMED_MAX]) + (f" and {rest} more" if rest > 0 else "")
