"""The public metric families of Kafka and inter-broker requests."""

from engine.metrics.family import Family, single
from engine.metrics.histogram import LatencyHistogram
from engine.metrics.sources import MetricsSources

PRODUCE, FETCH = 0, 1
_EMPTY = LatencyHistogram()


def request_families(sources: MetricsSources) -> list[Family]:
    return [*_produce_and_fetch(sources), *_servers(sources), *_node_status(sources)]


def _produce_and_fetch(sources: MetricsSources) -> list[Family]:
    requests = Family(
        "redpanda_kafka_request_latency_seconds",
        "histogram",
        "Latency of produce and fetch requests, excluding the time that a fetch waits for new records.",
    )
    handlers = Family(
        "redpanda_kafka_handler_latency_seconds",
        "histogram",
        "Latency of produce and fetch requests, including the time that a fetch waits for records.",
    )
    latencies = sources.kafka.latencies()
    requests.add_histogram(latencies.get(PRODUCE, _EMPTY), {"redpanda_request": "produce"})
    requests.add_histogram(sources.kafka.fetch_latency, {"redpanda_request": "consume"})
    for api_key, handler in ((PRODUCE, "produce"), (FETCH, "fetch")):
        handlers.add_histogram(latencies.get(api_key, _EMPTY), {"handler": handler})
    return [requests, handlers]


def _servers(sources: MetricsSources) -> list[Family]:
    connections = Family("redpanda_rpc_active_connections", "gauge", "Open connections.")
    errors = Family(
        "redpanda_rpc_request_errors_total",
        "counter",
        "Kafka requests that closed their connection; internal requests answered with an error.",
    )
    latency = Family(
        "redpanda_rpc_request_latency_seconds", "histogram", "Latency of Kafka and internal RPC requests."
    )
    kafka, labels = sources.kafka, {"redpanda_server": "kafka"}
    connections.add(kafka.connections_open, labels)
    errors.add(kafka.request_errors, labels)
    latency.add_histograms([_EMPTY, *kafka.latencies().values()], labels)
    if sources.rpc is not None:
        internal = {"redpanda_server": "internal"}
        connections.add(len(sources.rpc.connections), internal)
        errors.add(sources.rpc.errors, internal)
        latency.add_histogram(sources.rpc.latency, internal)
    return [
        connections,
        errors,
        latency,
        single(
            "redpanda_rpc_received_bytes",
            "counter",
            "Bytes received from Kafka clients.",
            kafka.received_bytes,
            labels,
        ),
        single(
            "redpanda_rpc_sent_bytes", "counter", "Bytes sent to Kafka clients.", kafka.sent_bytes, labels
        ),
    ]


def _node_status(sources: MetricsSources) -> list[Family]:
    status = sources.node_status
    if status is None:
        return []
    name = "redpanda_node_status_rpcs_"
    return [
        single(f"{name}sent", "gauge", "Liveness requests sent to other brokers.", status.sent),
        single(f"{name}received", "gauge", "Liveness requests received from other brokers.", status.received),
        single(f"{name}timed_out", "gauge", "Liveness requests that timed out.", status.timed_out),
    ]
