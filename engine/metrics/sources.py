"""The samples that other packages provide at scrape time, and the callables that return them.

The node fills in a `MetricsSources`; an omitted source yields nothing. All sources are called on the shard's
loop thread. Partitions, groups and topics are consumed over several loop iterations, so their iterators must
tolerate concurrent changes.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from engine.metrics.histogram import LatencyHistogram
from engine.metrics.host import HostMetrics
from engine.metrics.kafka import KafkaMetrics, PartitionCounters
from engine.metrics.rpc import NodeStatusMetrics, RpcMetrics

GROUP_METRICS = ("group", "partition", "consumer_lag")
"""Categories of consumer group metrics: member and topic counts, committed offsets, and lag."""


class PartitionSample(NamedTuple):
    """The offsets, size and traffic of one partition on this broker."""

    namespace: str
    topic: str
    partition: int
    high_watermark: int
    log_start_offset: int
    size_bytes: int
    segments: int
    counters: PartitionCounters
    behind: int = 0
    """Replicas that lag or whose broker is down. Only the leader counts them, or else the first running replica."""
    hanging: int = 0
    """Hanging transactions; 0 unless this broker is the leader."""


class GroupSample(NamedTuple):
    """A consumer group that this broker coordinates."""

    group: str
    members: int
    offsets: dict[tuple[str, int], int]
    """(topic, partition) → committed offset."""
    lags: dict[tuple[str, int], int]
    """(topic, partition) → consumer lag in records."""
    is_lag_known: bool = True
    """False if `lags` lacks a partition, so that its sum would understate the lag."""


class TopicSample(NamedTuple):
    """One topic of the cluster."""

    namespace: str
    topic: str
    partitions: int
    replication_factor: int
    leadership_changes: int = 0
    """Elections in its partitions that this broker won."""


class ClusterSample(NamedTuple):
    """The cluster as this broker sees it."""

    brokers: int
    topics: int
    partitions: int
    unavailable_partitions: int
    moving_to_node: int = 0
    """Partitions whose ongoing reassignment adds a replica on this broker."""
    moving_from_node: int = 0
    leads_controller: bool = True
    is_current: bool = True
    """False if this broker is fenced, or cut off from the controller leader or the majority."""


class ProducersSample(NamedTuple):
    """The state of idempotent producers on this broker: one entry per producer and partition replica."""

    entries: int
    entries_max: int
    evicted: int
    """Entries evicted since startup because of `entries_max`."""


class ReplicationSample(NamedTuple):
    """Replication faults that this broker detected."""

    stalled: int
    """Followers without progress, in partitions that this broker leads."""
    stalls: int
    """Follower stalls since startup."""
    dropped_requests: int
    """Raft append requests that this broker's followers dropped since startup."""


class QuotaSample(NamedTuple):
    """The throttle times caused by one kind of client quota."""

    rule: str
    """The entity type of the quota."""
    kind: str
    """The quantity that the quota limits."""
    delays: LatencyHistogram


class TransformSample(NamedTuple):
    """The counters of one data transform on this broker, since the transform started."""

    name: str
    execution_errors: int
    """Input records that the transform failed to process."""
    failures: int
    """Times that processing of a partition stopped with an error."""
    read_bytes: int
    write_bytes: int
    lag: int
    """Input records not yet written to all output topics, in partitions that this broker leads."""
    states: Mapping[str, int]
    """The number of partitions in each state."""
    output_lags: Mapping[str, int]
    """The lag in records by output topic, in partitions that this broker leads."""


class ObjectStorageSample(NamedTuple):
    """Object storage counters since startup."""

    upload_errors: int
    """Failed uploads and deletions, which are retried."""
    uploaded_segments: int
    uploaded_bytes: int
    deleted_objects: int
    waiting_bytes: int
    """Bytes not yet uploaded, in partitions that this broker leads."""
    read_errors: int
    read_bytes: int
    cache_hits: int
    cache_misses: int
    cache_bytes: int


class TableSample(NamedTuple):
    """The counters of one topic's Iceberg table, since this broker started writing it."""

    topic: str
    rows: int
    misfits: int
    """Records that could not be converted to rows."""
    commits: int
    lag: int
    """Records and transaction markers not yet committed to the table."""


class DiskSample(NamedTuple):
    """The data directory's file system."""

    total_bytes: int
    free_bytes: int
    alert: int
    """0: OK; 1: low; 2: writes are rejected."""


class FlushSample(NamedTuple):
    """Write-ahead log counters since startup."""

    flushes: int
    flushed_bytes: int
    waits: LatencyHistogram
    """Time that each group commit waited before it started."""
    times: LatencyHistogram
    """Duration of each group commit."""


class CertificateSample(NamedTuple):
    """A certificate that this broker presents. Times are in Unix seconds."""

    api: str
    """kafka, admin or rpc."""
    listener: str
    serial: int
    not_before: int
    not_after: int
    ca_not_after: int | None
    """The earliest expiry time of the trusted CA certificates; None if there are none."""
    loaded_at: int


class HttpSample(NamedTuple):
    """Request metrics of the HTTP Proxy or the Schema Registry."""

    latency: LatencyHistogram
    errors: Mapping[str, int]
    """Error responses by status class: 4xx, 5xx."""
    requests_ratio: float
    """Requests in flight, as a fraction of the connection limit."""
    memory_ratio: float
    """Bytes buffered for clients, as a fraction of the limit."""


class SchemasSample(NamedTuple):
    """The Schema Registry's state on this broker; empty until the first request loads `_schemas`."""

    requests: HttpSample
    schemas: int
    schema_bytes: int
    subjects: Mapping[str, tuple[int, int]]
    """Subject name → (live versions, soft-deleted versions)."""


async def _nothing() -> None:
    """The default for asynchronous sources, which does nothing."""


@dataclass(slots=True, kw_only=True)
class MetricsSources:
    """All metric sources of one shard."""

    kafka: KafkaMetrics
    version: str
    revision: str = ""
    started: float = 0.0
    """Reading of the monotonic clock at process start, in seconds."""
    memory_limit_bytes: int = 0
    rpc: RpcMetrics | None = None
    node_status: NodeStatusMetrics | None = None
    partitions: Callable[[], Iterable[PartitionSample]] = field(default=lambda: ())
    groups: Callable[[], Iterable[GroupSample]] = field(default=lambda: ())
    group_metrics: Callable[[], Collection[str]] = field(default=lambda: GROUP_METRICS)
    """The enabled categories of `GROUP_METRICS`."""
    refresh: Callable[[], Awaitable[None]] = field(default=_nothing)
    """Awaited before the public families are sampled."""
    topics: Callable[[], Iterable[TopicSample]] = field(default=lambda: ())
    cluster: Callable[[], Awaitable[ClusterSample | None]] = field(default=_nothing)
    producers: Callable[[], ProducersSample | None] = field(default=lambda: None)
    replication: Callable[[], ReplicationSample | None] = field(default=lambda: None)
    quotas: Callable[[], Iterable[QuotaSample]] = field(default=lambda: ())
    disk: Callable[[], DiskSample | None] = field(default=lambda: None)
    certificates: Callable[[], Iterable[CertificateSample]] = field(default=lambda: ())
    flush: Callable[[], FlushSample | None] = field(default=lambda: None)
    loop_delays: LatencyHistogram = field(default_factory=LatencyHistogram)
    """Event loop lag, measured with a timer."""
    log_lines_dropped: Callable[[], int] = field(default=lambda: 0)
    """Log lines dropped because standard error was not read in time."""
    events: Callable[[], Mapping[str, int]] = field(default=lambda: {})
    """Counts of rare events since startup, by name."""
    faults: Callable[[], Mapping[str, float]] = field(default=lambda: {})
    """Injected faults and their magnitude: isolated peers, blocked clients, seconds of fsync delay."""
    conditions: Callable[[], Mapping[tuple[str, str], int]] = field(default=lambda: {})
    """The number of active conditions, by kind and severity."""
    transactions: Callable[[], Mapping[str, int]] = field(default=lambda: {})
    """The number of transactional ids that this broker coordinates, by state."""
    transforms: Callable[[], Iterable[TransformSample]] = field(default=lambda: ())
    object_storage: Callable[[], ObjectStorageSample | None] = field(default=lambda: None)
    tables: Callable[[], Iterable[TableSample]] = field(default=lambda: ())
    proxy: Callable[[], HttpSample | None] = field(default=lambda: None)
    registry: Callable[[], SchemasSample | None] = field(default=lambda: None)
    aggregate: Callable[[], bool] = field(default=lambda: False)
    """Whether partition labels are to be dropped (`aggregate_metrics`)."""
    host: HostMetrics | None = None
    """Collects the metrics of all shards; None on a host without a supervisor."""
