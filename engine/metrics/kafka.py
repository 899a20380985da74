"""Kafka API and partition counters: plain integers that the hot path increments directly."""

# Import the module rather than its names, which the .pxd binds to C when compiled.
import engine.metrics.histogram as histogram

API_KEYS_MAX = 256


class PartitionCounters:
    """One partition's traffic since it was opened on this shard."""

    __slots__ = (
        "fetched_bytes",
        "fetched_from_follower_bytes",
        "fetched_records",
        "produced_bytes",
        "produced_records",
        "refused_batches",
    )

    def __init__(self) -> None:
        self.produced_bytes = 0
        self.produced_records = 0
        self.refused_batches = 0
        """Produced batches that were rejected."""
        self.fetched_bytes = 0
        self.fetched_records = 0
        """Records fetched by clients from this replica, as leader or follower."""
        self.fetched_from_follower_bytes = 0
        """Bytes fetched while this replica was a follower (KIP-392); not included in `fetched_bytes`."""


class KafkaMetrics:
    """The Kafka API's counters of one shard."""

    __slots__ = (
        "_latency",
        "connections_accepted",
        "connections_open",
        "connections_refused",
        "fetch_latency",
        "received_bytes",
        "request_errors",
        "requests",
        "sent_bytes",
    )

    def __init__(self) -> None:
        self.requests = [0] * API_KEYS_MAX
        """Completed requests, by API key."""
        self.request_errors = 0
        """Requests that closed their connection."""
        self.received_bytes = 0
        self.sent_bytes = 0
        self.connections_open = 0
        self.connections_accepted = 0
        self.connections_refused = 0
        self.fetch_latency = histogram.LatencyHistogram()
        """The latency of fetches without their wait for new records, which the consumer requested."""
        self._latency: dict[int, histogram.LatencyHistogram] = {}

    def latency(self, api_key: int) -> histogram.LatencyHistogram:
        """Return the API's histogram of the time from a request's last byte to its response, creating it if needed."""
        api_latency = self._latency.get(api_key)
        if api_latency is None:
            api_latency = self._latency.setdefault(api_key, histogram.LatencyHistogram())
        return api_latency

    def record_request(self, api_key: int, seconds: float) -> None:
        """Record a completed request; `api_key` must be in the dispatch table."""
        self.requests[api_key] += 1
        self.latency(api_key).observe(seconds)

    def latencies(self) -> dict[int, histogram.LatencyHistogram]:
        """Return the latency histograms of the APIs used so far, by API key."""
        return dict(self._latency)
