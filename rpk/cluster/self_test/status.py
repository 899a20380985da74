"""`rpk cluster self-test status`."""

from collections.abc import Iterator, Sequence

from rpk.client import admin
from rpk.client.admin import Json
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.sizes import human_size
from rpk.out.tables import Pairs, Text, View

EXAMPLES = (
    ("rpk cluster self-test status", "the status or results of each broker"),
    ("rpk cluster self-test status --format json", "JSON output for scripts"),
)
OUTPUT = {
    "node_id": "integer",
    "status": "string: idle, running or unreachable",
    "stage": "string: idle, disk, net or cloud",
    "results": "list of {name, info, test_type, test_id, p50, p90, p99, p999, max_latency in µs, rps, bps, requests, is_slow, warning, …}; "
    "rps is a whole number and at least 1",
}
EXACT_RATE_BELOW = 10
PERCENTILES = {"P50": "p50", "P90": "p90", "P99": "p99", "P999": "p999", "MAX": "max_latency"}


def command() -> None:
    """Show self-test status and results.

    A broker reports results once its tests finish. Latencies are per request. A disk is reported as slow if its
    median latency is at least 100 ms, or 1 s with parallel requests.
    """
    run = current()
    with admin.connect(run) as client:
        reports = client.diagnostics.self_test_status()
    run.out.emit(reports, *(view for report in reports for view in _views(report)))
    for warning in _slow_disks(reports):
        run.out.warning(warning)
    if silent := [str(report["node_id"]) for report in reports if report["status"] == "unreachable"]:
        raise OperationFailed(
            f"broker {', '.join(silent)} did not report its self-test status",
            hint="check for down brokers with rpk cluster health",
        )


def _slow_disks(reports: Sequence[Json]) -> Iterator[str]:
    """Describe each slow disk by its worst result, the slowest disk first."""
    slow = [
        (each["node_id"], row) for each in reports for row in each.get("results") or () if row.get("is_slow")
    ]
    worst: dict[int, Json] = {}
    for node, row in sorted(slow, key=lambda pair: -pair[1]["p50"]):
        worst.setdefault(node, row)
    for node, row in worst.items():
        yield (
            f"the disk of broker {node} is slow: the median request takes {row['p50'] // 1000} ms "
            f"({row['name']}, {row['info']}); check the device, its I/O limits and its other users"
        )


def _rate(result: Json) -> str:
    """Return the requests per second, with decimals where a whole number would mislead."""
    if result["rps"] < EXACT_RATE_BELOW and result.get("requests") and result["duration"]:
        return f"{1000 * result['requests'] / result['duration']:.3g}"
    return str(result["rps"])


def _views(report: Json) -> Iterator[View]:
    node, status = report["node_id"], report["status"]
    if status != "idle":
        where = f", current test: {report['stage']}" if status == "running" and report.get("stage") else ""
        yield Text(f"Node {node} is {status}{where}.")
        return
    results = report.get("results") or ()
    if not results:
        yield Text(f"Node {node} has no results: start a test with rpk cluster self-test start.")
        return
    title: str | None = f"NODE ID: {node} | STATUS: {status.upper()}"
    for result in results:
        yield Pairs(_pairs(result), title=title)
        title = None


def _pairs(result: Json) -> list[tuple[str, object]]:
    pairs = [("NAME", result["name"]), ("INFO", result.get("info") or "-"), ("TYPE", result["test_type"])]
    pairs += [(name.upper(), result[name]) for name in ("warning", "error") if result.get(name)]
    if result.get("rps"):
        pairs += [
            ("DURATION", f"{result['duration']}ms"),
            ("IOPS" if result["test_type"] == "disk" else "REQUESTS", f"{_rate(result)} req/sec"),
            ("THROUGHPUT", f"{human_size(result['bps'])}/sec"),
            *((f"LATENCY {label}", f"{result[key]}us") for label, key in PERCENTILES.items()),
        ]
    return pairs
