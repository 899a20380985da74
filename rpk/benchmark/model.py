"""The parameters of a load test, and the measurements of one step."""

import struct
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from rpk.benchmark.histogram import Histogram

if TYPE_CHECKING:
    from rpk.out.errors import RpkError

STAMP = struct.Struct(">8sQ")
"""Prefix of each value in an end-to-end test: the step's random ID and the record's sequence number."""
TOPIC_PREFIX = "rpk-benchmark-"
SUSTAINED_SHARE = 0.95
_BUSY_SHARE = 0.9
_LATE_S = 0.005


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """The load to generate. `rate` is in records per second; with `max_p99_s` it is the upper bound of the search."""

    end_to_end: bool
    rate: int | None
    max_p99_s: float | None
    record_bytes: int
    clients: int
    acks: int
    linger_ms: int
    warmup_s: float
    duration_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicPlan:
    """The topic to create or, with `existing`, to reuse. If `replicas` is None, it is three or the broker
    count if lower.
    """

    name: str
    generated: bool
    """Whether the name is `TOPIC_PREFIX` and a random suffix."""
    existing: bool
    partitions: int
    replicas: int | None
    configs: dict[str, str]
    wait_balanced: bool


@dataclass(slots=True, kw_only=True)
class Result:
    """The measurements of one step at one rate.

    If `rate` is None, each client sends a record when its previous one is acknowledged. Latencies and
    `completed` cover the measured period; the other counts include the warm-up.
    """

    rate: int | None
    produce: Histogram = field(default_factory=Histogram)
    end_to_end: Histogram | None = None
    send_delay: Histogram = field(default_factory=Histogram)
    """How late the client sent records, excluding waits for free space in its queue."""
    measured_s: float = 0.0
    completed: int = 0
    """Records acknowledged, or consumed in an end-to-end test, during the measured period."""
    sent: int = 0
    acknowledged: int = 0
    errors: int = 0
    missing: int = 0
    unsent: int = 0
    first_error: RpkError | None = None
    busy_share: float = 0.0
    """Fraction of the time for which the sending and receiving thread was busy."""
    cpu_share: float = 0.0
    """CPU usage of the process, as a fraction of all cores available to it."""

    @property
    def latency(self) -> Histogram:
        """End-to-end latency in an end-to-end test, otherwise produce latency."""
        return self.end_to_end or self.produce

    @property
    def records_per_s(self) -> float:
        return self.completed / self.measured_s if self.measured_s else 0.0

    @property
    def sustained(self) -> bool:
        """Whether the throughput kept up with the rate, give or take a record at the end of the period."""
        due = (self.rate or 0) * self.measured_s
        return not self.unsent and self.completed + 1 >= due * SUSTAINED_SHARE

    def meets(self, max_p99_s: float) -> bool:
        """Whether every record arrived, at the requested rate and within the latency limit."""
        p99_s = self.latency.percentile_s(99)
        complete = self.sustained and not self.errors and not self.missing
        return complete and p99_s is not None and p99_s <= max_p99_s

    @property
    def client_limit(self) -> str | None:
        """The reason why the client, rather than the cluster, limited the result; otherwise None."""
        if self.busy_share >= _BUSY_SHARE:
            return f"its sending thread was busy {self.busy_share:.0%} of the time"
        if self.cpu_share >= _BUSY_SHARE:
            return f"it used {self.cpu_share:.0%} of this host's CPU"
        if self.errors or self.missing:
            return None  # the latencies omit these records, so the send delay cannot be compared with them
        late_s = self.send_delay.percentile_s(99) or 0.0
        if late_s >= max(_LATE_S, (self.latency.percentile_s(99) or 0.0) / 2):
            return f"it sent records {late_s * 1000:.1f} ms late at p99"
        return None
