"""The cells of the comparison, in the order in which they run on a cluster."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial

from benchmarks.comparison import client_loads, metadata_change, raw_loads, request_loads, tool_loads
from benchmarks.comparison.topics import Topic
from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """The load and topic layout of one cell."""

    title: str
    load: Callable[[Topic], AbstractContextManager[raw_loads.RunWindow]]
    partitions: int = 1
    topics: int = 1
    """How many topics with that many partitions exist. The load is given the first."""
    is_read_only: bool = False
    """Whether the load writes no records, so that one measurement of each broker applies to both durability settings."""
    has_fixed_rate: bool = False
    is_secured: bool = False
    """Whether the cell runs on the secured clusters. On the others, replication is in plaintext too."""
    shards: int = 1
    """Above 1, the bundled side is a separate broker with `--smp`, and the cell does not run replicated."""
    warm_up_seconds_max: float = float("inf")
    """Warm-up limit for a load that would otherwise fill the disk."""
    warm_up_shares: int = 1
    """A multiple of the usual warm-up limit, for a load with much code for Kafka to compile."""
    internal_topic: str | None = None
    """The coordinator's topic that the load writes to. It gets each side's durability too."""
    setup_seconds: float = 3
    window_overhead_seconds: float = 0
    """Estimates for `--time-limit`: the cell's setup on all sides, and how far a window exceeds its nominal length."""


_LIVE = {"connections": 4, "depth": 64, "rate": 1000}
_keyed = partial(Workload, partitions=99, warm_up_shares=4, setup_seconds=6)
_tool = partial(Workload, partitions=6, setup_seconds=8, window_overhead_seconds=3)
_many_topics = partial(Workload, topics=90, partitions=10, is_read_only=True, setup_seconds=8)

WORKLOADS = {
    "small": Workload(
        title="produce one 100 B record, 64 connections", load=partial(raw_loads.produce, connections=64)
    ),
    "large": Workload(
        title="produce 16 KiB",
        load=partial(raw_loads.produce, records=16, size=1024, connections=4, depth=4),
        warm_up_seconds_max=6,
    ),
    "fetch": Workload(title="small fetch", load=raw_loads.small_fetch),
    "zstd": Workload(
        title="5,000 zstd records", load=partial(client_loads.compressed, records=5000), partitions=6
    ),
    "tls": Workload(
        title="produce one 100 B record with TLS and SASL, 64 connections",
        load=partial(raw_loads.produce, connections=64, tls=True),
        is_secured=True,
    ),
    "smp": Workload(
        title="produce one 100 B record, `--smp 2`",
        load=partial(raw_loads.produce_to_each, connections=64),
        partitions=2,
        shards=2,
    ),
    "commit": Workload(
        title="offset commit",
        load=client_loads.offset_commits,
        partitions=6,
        warm_up_shares=2,
        internal_topic=CONSUMER_OFFSETS,
    ),
    "transaction": Workload(
        title="transaction on 3 partitions",
        load=partial(client_loads.transactions, partitions=3),
        partitions=6,
        warm_up_shares=3,
        internal_topic=TRANSACTION_STATE,
    ),
    "heartbeat": Workload(title="Heartbeat", load=request_loads.heartbeats, partitions=16, is_read_only=True),
    "offset_fetch": Workload(
        title="OffsetFetch", load=request_loads.offset_fetches, partitions=6, is_read_only=True
    ),
    "list_offsets": Workload(title="ListOffsets", load=request_loads.list_offsets, is_read_only=True),
    "metadata": Workload(
        title="Metadata of one topic", load=request_loads.topic_metadata, partitions=6, is_read_only=True
    ),
    # These send few requests, so they follow the cells that have warmed Kafka's network code.
    "keyed": _keyed(title="produce keyed batches to 99 partitions", load=raw_loads.keyed),
    "keyed_tls": _keyed(
        title="produce keyed batches to 99 partitions with TLS and SASL",
        load=partial(raw_loads.keyed, tls=True),
        is_secured=True,
    ),
    # A fixed rate warms a JVM slowly, so these follow the cells that have exercised the same code.
    "catch_up": Workload(
        title="catch-up read of 1 MiB beside a live producer", load=partial(raw_loads.catch_up, **_LIVE)
    ),
    "paced": Workload(
        title="produce at 1,000 a second with TLS and SASL",
        load=partial(raw_loads.produce, tls=True, **_LIVE),
        is_secured=True,
        has_fixed_rate=True,
    ),
    "end_to_end": Workload(
        title="end to end, 2,000 a second, 100 partitions",
        load=partial(client_loads.end_to_end, rate=2000),
        partitions=100,
        has_fixed_rate=True,
    ),
    "consumers": Workload(
        title="1,000 consumers that heartbeat and commit",
        load=partial(request_loads.idle_consumers, groups=100),
        partitions=10,
        has_fixed_rate=True,
        internal_topic=CONSUMER_OFFSETS,
        setup_seconds=8,
    ),
    "perf_produce": _tool(
        title="producer-perf-test, 1 KB",
        load=partial(tool_loads.producer_performance, size=1000, records_per_second=130_000),
    ),
    "perf_small": _tool(
        title="producer-perf-test, 100 B",
        load=partial(tool_loads.producer_performance, size=100, records_per_second=600_000),
    ),
    "perf_wide": _tool(
        title="producer-perf-test, 1 KB to 200 partitions",
        load=partial(tool_loads.producer_performance, size=1000, records_per_second=100_000),
        partitions=200,
        setup_seconds=25,
        window_overhead_seconds=8,
    ),
    "perf_consume": _tool(
        title="consumer-perf-test, 1 KB",
        load=partial(tool_loads.consumer_performance, records_per_second=200_000, backlog=600_000),
        is_read_only=True,
        setup_seconds=12,
    ),
    "perf_latency": _tool(
        title="e2e-latency, 100 B",
        load=partial(tool_loads.end_to_end_latency, records_per_second=1500),
        partitions=1,
    ),
    # Last, because the brokers delete their partitions in the background.
    "full_metadata": _many_topics(
        title="Metadata of 900 partitions, 40 clients",
        load=partial(request_loads.full_metadata, connections=40),
    ),
    "metadata_change": _many_topics(
        title="Metadata of 900 partitions for all 40 after a change",
        load=partial(metadata_change.refresh_after_change, clients=40),
    ),
}

PUBLISHED = ("keyed_tls", "keyed", "tls", "paced", "catch_up", "commit")
"""The cells that a published run must have, in the order of the tables: the main uses, and some that Kafka wins."""
PUBLISHED_BROKERS = 3
