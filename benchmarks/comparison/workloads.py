"""The cells of the comparison, in the order in which they run on a cluster."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from functools import partial

from benchmarks.comparison import client_loads, raw_loads
from benchmarks.comparison.topics import Topic
from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """The load and topic layout of one cell."""

    title: str
    load: Callable[[Topic], AbstractContextManager[raw_loads.RunWindow]]
    partitions: int = 1
    topic_config: Mapping[str, str] = field(default_factory=dict)
    has_fixed_rate: bool = False
    variant_of: str | None = None
    """The preceding cell, if the two share their topics and alternate their windows so that they can be compared."""
    warm_up_seconds_max: float = float("inf")
    """Warm-up limit for a load that would otherwise fill the disk."""
    warm_up_shares: int = 1
    """A multiple of the usual warm-up limit, for a load with much code for Kafka to compile."""
    internal_topic: str | None = None
    """The coordinator's topic that the load writes to. It gets each side's durability too."""
    setup_seconds: float = 3
    """An estimate for `--time-limit` of the cell's setup on all sides."""


LIVE = {"connections": 4, "depth": 64, "rate": 1000}
_keyed = partial(Workload, partitions=99, warm_up_shares=4, setup_seconds=6)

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
    "tls": Workload(
        title="produce one 100 B record with TLS and SASL, 64 connections",
        load=partial(raw_loads.produce, connections=64, tls=True),
        warm_up_shares=5,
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
    # These send few requests, so they follow the cells that have warmed Kafka's network code.
    "keyed": _keyed(title="produce keyed batches to 99 partitions", load=raw_loads.keyed),
    "keyed_tls": _keyed(
        title="produce keyed batches to 99 partitions with TLS and SASL",
        load=partial(raw_loads.keyed, tls=True),
        variant_of="keyed",
        warm_up_shares=2,
    ),
    "bulk_produce": Workload(
        title="produce 1 MiB in batches of 256 KB with TLS and SASL",
        load=raw_loads.bulk_produce,
        partitions=3,
        # Retention lets Kafka warm up for minutes without filling the disk.
        topic_config={"segment.bytes": str(128 << 20), "retention.bytes": str(128 << 20)},
        warm_up_shares=5,
    ),
    "bulk_consume": Workload(
        title="consume 1 MiB from the page cache with TLS and SASL",
        load=raw_loads.bulk_consume,
        partitions=3,
        warm_up_shares=3,
        setup_seconds=15,
    ),
    # A fixed rate warms a JVM slowly, so these follow the cells that have exercised the same code.
    "catch_up": Workload(
        title="catch-up read of 1 MiB from the page cache with a concurrent producer",
        load=partial(raw_loads.catch_up, **LIVE),
    ),
    "paced": Workload(
        title="produce at 1,000 a second with TLS and SASL",
        load=partial(raw_loads.produce, tls=True, **LIVE),
        has_fixed_rate=True,
    ),
}

PUBLISHED = ("keyed_tls", "keyed", "bulk_produce", "bulk_consume", "tls", "paced", "catch_up", "commit")
"""The cells that a published run must have, in the order of the tables: the main uses, and some that Kafka wins."""
