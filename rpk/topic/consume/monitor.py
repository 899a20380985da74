"""Supervises a read of any source: tells a quiet topic from an outage, a deletion, damage or an open transaction.

Probes run in a thread, so that a slow broker does not hold up the partitions of the others.
"""

import threading
import time
from concurrent.futures import Future
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records.cluster import MISSING
from rpk.out.errors import RpkError, TransientError
from rpk.topic.consume.probe import Prober, Report, Wanted

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.librdkafka import ConsumerOptions
    from rpk.config.run import Run

OUTAGE_S = 30.0
"""How long a read with a stop condition waits for unavailable partitions."""
FOLLOWING_OUTAGE_S = 900.0
TRANSACTION_S = 120.0
"""How long a read waits for an open transaction: twice the default transaction.timeout.ms."""
INTERVAL_S = 5.0
TICK_S = 1.0
"""How often positions are compared, and the interval of probes while something is wrong."""
HEALTH_HINT = "check the brokers with rpk cluster health; --timeout sets how long to wait"


class Following(NamedTuple):
    """Makes a read take up new partitions. It began with `partitions`; `patterns` select further topics."""

    partitions: Collection[TopicPartition]
    patterns: Sequence[str] = ()


class Monitor:
    """Schedules the probes, and limits the waits that they reveal. Only the reading thread calls it."""

    def __init__(
        self,
        run: Run,
        cluster: Cluster,
        options: ConsumerOptions,
        *,
        outage_s: float | None = None,
        timeout_s: float = 0.0,
        following: Following | None = None,
    ) -> None:
        """timeout_s: replaces the limits on outages and open transactions."""
        self.cluster = cluster
        self.outage_s = timeout_s or outage_s or OUTAGE_S
        self.problem: RpkError | None = None
        """Why the last probe was incomplete."""
        self.initial_topics = frozenset(cluster.topic_ids)
        self._out = run.out
        self._transaction_s = timeout_s or TRANSACTION_S
        self._prober = Prober(run, cluster, options, following.patterns if following else ())
        self._known = set(following.partitions) if following else None
        self._denied: set[str] = set()
        self._missing: set[str] = set()
        self._probe: Future[Report] | None = None
        self._last: Report | None = None
        self._wanted: Mapping[TopicPartition, Wanted] = {}
        self._ticked_s = self._failing_since_s = time.monotonic()
        self._due_s = self._ticked_s + INTERVAL_S
        self._announced: set[str] = set()

    @property
    def blocker(self) -> str | None:
        """The open transaction that the read is waiting for, if any."""
        return min(self._last.blocked.values(), default=None) if self._last else None

    def poll(
        self, wanted: Callable[[], Mapping[TopicPartition, Wanted]], silent_s: float, *, confirms: bool
    ) -> Report | None:
        """Return a probe's report if one is ready, and start the next probe when it is due. Never waits.

        silent_s: the time since the last record. confirms: the read may have nothing left, so look now.
        Raises RpkError for a wait that has lasted too long.
        """
        if self._probe is not None:
            if not self._probe.done():
                return None
            probe, self._probe = self._probe, None
            return self._accept(probe.result(), silent_s)
        now_s = time.monotonic()
        if now_s - self._ticked_s < TICK_S and not (confirms and not (self._last and self._last.is_thorough)):
            return None
        before, self._wanted, self._ticked_s = self._wanted, wanted(), now_s
        stalled = {
            key
            for key, each in self._wanted.items()
            if each.position >= 0 and (confirms or silent_s >= TICK_S or before.get(key) == each)
        }
        if confirms or now_s >= self._due_s or (silent_s >= TICK_S and any(map(self._is_suspect, stalled))):
            self._probe = Future()
            report = Report(wanted=self._wanted, started_s=now_s, is_thorough=confirms)
            threading.Thread(target=self._run_probe, args=(self._probe, report, stalled), daemon=True).start()
        return None

    def _is_suspect(self, key: TopicPartition) -> bool:
        """Whether a silent partition may have more to deliver, for no known reason."""
        position, end = self._wanted[key]
        if self._last is None:
            return end is not None
        is_behind = end is not None or position < self._last.ends.get(key, 0)
        return is_behind and key not in self._last.blocked and not self._prober.is_readable(key, position)

    def _run_probe(self, outcome: Future[Report], report: Report, stalled: set[TopicPartition]) -> None:
        try:
            self._prober.list_partitions(report)
            self._prober.examine(report, stalled)
        except Exception as error:  # noqa: BLE001 - raised in the reading thread
            outcome.set_exception(error)
        else:
            outcome.set_result(report)

    def _accept(self, report: Report, silent_s: float) -> Report:
        now_s, self._last = time.monotonic(), report
        is_urgent = report.problem or report.storage_error or MISSING in report.ids.values()
        self._due_s = now_s if is_urgent else now_s + INTERVAL_S
        if report.problem is None and self.problem is not None and "outage" in self._announced:
            self._announced.remove("outage")
            self._out.notice("the partitions are available again")
        if self.problem is None:
            self._failing_since_s = now_s
        self.problem = report.problem
        if report.problem is not None:
            failing_s = now_s - self._failing_since_s
            if min(failing_s, silent_s) >= self.outage_s:
                raise self.outage(f"the records have been unavailable for {self.outage_s:g}s")
            if failing_s and not self.lost_topics(report.ids):
                self._announce(
                    "outage",
                    self._out.warning,
                    f"{reason(report.problem)}; retrying for up to {self.outage_s:g}s",
                )
        elif report.stale is not None and not report.stale.retryable and silent_s >= INTERVAL_S:
            raise report.stale
        if report.blocked and silent_s >= self._transaction_s:
            raise _blocked(report, f"it has not ended for {self._transaction_s:g}s")
        if report.blocked and silent_s >= INTERVAL_S:
            waiting = f"waiting up to {self._transaction_s:g}s for {min(report.blocked.values())}"
            self._announce("transaction", self._out.notice, f"{waiting}; committed records follow it")
        if report.stale is not None and report.stale.retryable and self._known is not None:
            self._announce("stale", self._out.warning, reason(report.stale))
        elif report.problem is None:
            self._announced.discard("stale")
        return report

    def _announce(self, subject: str, print_line: Callable[[str], None], text: str) -> None:
        if subject not in self._announced:
            self._announced.add(subject)
            print_line(text)

    def lost_topics(self, ids: Mapping[str, str]) -> dict[str, bool]:
        """Return the covered topics that these IDs show to be gone, each with whether it was recreated."""
        covered = self.cluster.topic_ids
        return {
            name: now != MISSING
            for name, now in ids.items()
            if name in covered and (now == MISSING or (now and covered[name] and now != covered[name]))
        }

    def confirmed_losses(self, report: Report) -> dict[str, bool]:
        """Like `lost_topics`, but a deletion takes two probes: a broker that is starting may not know a topic yet."""
        lost, before = self.lost_topics(report.ids), self._missing
        self._missing = {name for name, is_recreated in lost.items() if not is_recreated}
        return {name: is_recreated for name, is_recreated in lost.items() if is_recreated or name in before}

    def new_partitions(self, report: Report) -> list[TopicPartition]:
        """Return the partitions that the read covers from now on."""
        if self._known is None:
            return []
        lost = self.lost_topics(report.ids)
        topics = [each for each in report.followed if each.name not in self._denied and each.name not in lost]
        keys = {(topic.name, each.index) for topic in topics for each in topic.partitions} - self._known
        self.cluster.covering(topic for topic in topics if topic.partitions)
        self._known |= keys
        return sorted(keys)

    def forget(self, topic: str, *, is_denied: bool) -> None:
        """Stop covering a topic. A deleted one is followed again if it is recreated; that would repeat a denied one."""
        self.cluster.topic_ids = {
            name: each for name, each in self.cluster.topic_ids.items() if name != topic
        }
        self._known = self._known and {key for key in self._known if key[0] != topic}
        self._denied |= {topic} if is_denied else set()
        self._due_s = 0.0

    def timeout_error(self, wanted: Mapping[TopicPartition, Wanted], shown: int) -> RpkError | None:
        """Return why records are missing when --timeout expires, if the cluster shows a cause."""
        last, report = self._last, Report(wanted=wanted, started_s=0.0, is_thorough=False)
        if last is not None and (last.blocked or last.storage_error):
            held = last.blocked or wanted
            if any(wanted.get(key) == last.wanted.get(key) for key in held):
                return last.storage_error or _blocked(last, "it did not end within --timeout")
        self._prober.list_partitions(report)
        self.problem = report.problem
        return self.problem and self.outage(f"timed out after reading {shown} records")

    def outage(self, message: str) -> RpkError:
        """Return the error for a read that ends during the current problem."""
        name = "ALL_BROKERS_DOWN" if self.problem and self.problem.code is None else "TIMED_OUT"
        return TransientError(
            message, cause=reason(self.problem) if self.problem else None, hint=HEALTH_HINT, name=name
        )


def _blocked(report: Report, cause: str) -> RpkError:
    return TransientError(
        f"committed records cannot be read behind {min(report.blocked.values())}",
        cause=cause,
        hint="wait longer with --timeout, or find it with rpk cluster txn list and end it with rpk cluster txn abort",
        name="OPEN_TRANSACTION",
    )


def reason(error: RpkError) -> str:
    """Return an error's message and cause in one line."""
    return f"{error.message}: {error.cause}" if error.cause else error.message
