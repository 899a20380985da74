"""Text and JSON output of a load test's plan and results, and the error with which a failed test exits."""

import json
import os
from typing import TYPE_CHECKING, Any

from rpk.out.errors import OperationFailed, RpkError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Pairs, Table
from rpk.system.files import refused

if TYPE_CHECKING:
    from rpk.benchmark.histogram import Histogram
    from rpk.benchmark.load_topic import LoadTopic
    from rpk.benchmark.model import Result, Workload
    from rpk.out.output import Output

OUTPUT = {
    "mode": "produce or end-to-end",
    "topic": "{name, partitions, replicas, deleted}",
    "brokers": "integer",
    "workload": "{rate, max_p99_ms, record_size, clients, acks, linger_ms, warmup_s, duration_s}",
    "result": "the only step, or the fastest step of a search that passed; null if none did",
    "steps": "list of {rate, records_per_sec, mib_per_sec, produce_latency_ms, end_to_end_latency_ms, "
    "send_delay_ms, measured_s, sent, acknowledged, errors, missing, unsent, sustained, passed, client_limit}; "
    "a latency is {p50, p90, p99, p999, max}",
    "errors": "integer: records that were not acknowledged, in all steps",
    "missing": "integer: acknowledged records that were not consumed; null for produce",
    "client_limit": "why the client limited the result, or null",
    "interrupted": "boolean",
    "estimated_bytes": "only with --dry-run: bytes to be stored on all replicas; null without a fixed rate",
}
_PERCENTILES = {"p50": 50, "p90": 90, "p99": 99, "p999": 99.9, "max": 100}
_LATENCY_COLUMNS = (
    Column("LATENCY-MS", "name"),
    *(Column("P99.9" if key == "p999" else key.upper(), key) for key in _PERCENTILES),
)
_STEP_COLUMNS = (
    Column("RATE", "rate"),
    Column("RECORDS/S", "records_per_sec"),
    Column("P50-MS", "p50"),
    Column("P99-MS", "p99"),
    Column("SUSTAINED", "sustained"),
    Column("PASSED", "passed"),
    Column("CLIENT-LIMIT", "client_limit"),
)
_MIB = 1 << 20


def _ms(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds * 1000, 2)


def _percentiles(histogram: Histogram | None) -> dict[str, float | None] | None:
    if histogram is None or not histogram.count:
        return None
    return {key: _ms(histogram.percentile_s(percent)) for key, percent in _PERCENTILES.items()}


def _is_stdout(path: str) -> bool:
    try:
        return os.path.samestat(os.stat(path), os.fstat(1))
    except OSError:
        return False


def format_summary(result: Result) -> str:
    """Format throughput, p99 latency and errors as one line."""
    p99_ms = _ms(result.latency.percentile_s(99))
    text = f"{result.records_per_s:.0f} records/s, p99 {'-' if p99_ms is None else p99_ms} ms"
    return f"{text}, {result.errors} errors" if result.errors else text


def _describe_setup(
    workload: Workload, topic: LoadTopic, measured_s: float | None = None
) -> tuple[dict[str, object], list[tuple[str, object]]]:
    """Return the JSON fields and text lines that describe the test. `measured_s` is the actual duration if it
    was cut short.
    """
    duration = f"{workload.duration_s:g}s"
    if measured_s is not None and measured_s < workload.duration_s:
        duration = f"{measured_s:.1f}s of {duration}"
    mode = "end-to-end" if workload.end_to_end else "produce"
    if workload.max_p99_s is not None:
        load = f"search for the highest rate with p99 up to {workload.max_p99_s * 1000:g} ms"
        load += f", at most {workload.rate} records/s" if workload.rate else ""
    else:
        load = f"{workload.rate} records/s" if workload.rate else "one record in flight per client"
    data: dict[str, object] = {
        "mode": mode,
        "topic": {
            "name": topic.name,
            "partitions": topic.partitions,
            "replicas": topic.replicas,
            "deleted": topic.deleted,
        },
        "brokers": topic.brokers,
        "workload": {
            "rate": workload.rate,
            "max_p99_ms": _ms(workload.max_p99_s),
            "record_size": workload.record_bytes,
            "clients": workload.clients,
            "acks": workload.acks,
            "linger_ms": workload.linger_ms,
            "warmup_s": workload.warmup_s,
            "duration_s": workload.duration_s,
        },
    }
    lines: list[tuple[str, object]] = [
        ("MODE", mode),
        ("TOPIC", f"{topic.name} (partitions {topic.partitions}, replicas {topic.replicas})"),
        ("BROKERS", topic.brokers),
        ("LOAD", load),
        ("RECORD-SIZE", human_size(workload.record_bytes)),
        ("CLIENTS", f"{workload.clients} (acks {workload.acks}, linger {workload.linger_ms} ms)"),
        ("DURATION", f"{duration} after a warm-up of {workload.warmup_s:g}s"),
    ]
    return data, lines


def print_plan(out: Output, workload: Workload, topic: LoadTopic, *, existing: bool) -> None:
    """Print what a test would do."""
    data, lines = _describe_setup(workload, topic)
    size = None
    if workload.rate and workload.max_p99_s is None:
        records = round(workload.rate * (workload.warmup_s + workload.duration_s))
        size = records * workload.record_bytes * topic.replicas
        lines.append(("WRITES", f"{human_size(size)} on all replicas"))
    lines.append(("AFTERWARDS", "the records stay in the topic" if existing else "the topic is deleted"))
    out.document({"dry_run": True, **data, "estimated_bytes": size}, Pairs(lines))


class Outcome:
    """The overall result of a test, derived from one or more steps."""

    def __init__(self, workload: Workload, steps: list[Result], *, interrupted: bool) -> None:
        self._workload = workload
        self._steps = steps
        self._interrupted = interrupted
        self._errors = sum(step.errors for step in steps)
        self._missing = sum(step.missing for step in steps)
        by_rate = sorted(steps, key=lambda step: step.rate or 0)
        failed = [step for step in by_rate if self._passed(step) is False]
        self._best = next((step for step in reversed(by_rate) if self._passed(step) is not False), None)
        self._reached_ceiling = not failed and by_rate[-1].rate == workload.rate
        # The bottleneck of a search is that of its failing step with the lowest rate.
        limiting = steps[:1] if workload.max_p99_s is None else failed[:1]
        self._client_limit = limiting[0].client_limit if limiting else None

    def _passed(self, step: Result) -> bool | None:
        limit_s = self._workload.max_p99_s
        return None if limit_s is None else step.meets(limit_s)

    def _mib_per_s(self, step: Result) -> float:
        return step.records_per_s * self._workload.record_bytes / _MIB

    def _fields(self, step: Result) -> dict[str, Any]:
        return {
            "rate": step.rate,
            "records_per_sec": round(step.records_per_s, 1),
            "mib_per_sec": round(self._mib_per_s(step), 3),
            "produce_latency_ms": _percentiles(step.produce),
            "end_to_end_latency_ms": _percentiles(step.end_to_end),
            "send_delay_ms": _percentiles(step.send_delay),
            "measured_s": round(step.measured_s, 3),
            "sent": step.sent,
            "acknowledged": step.acknowledged,
            "errors": step.errors,
            "missing": step.missing if self._workload.end_to_end else None,
            "unsent": step.unsent,
            "sustained": step.sustained,
            "passed": self._passed(step),
            "client_limit": step.client_limit,
        }

    def print(self, out: Output, topic: LoadTopic) -> None:
        """Print the report, then warnings about how to read it."""
        best, searched = self._best, self._workload.max_p99_s is not None
        data, lines = _describe_setup(
            self._workload, topic, best.measured_s if best and self._interrupted else None
        )
        data |= {
            "result": best and self._fields(best),
            "steps": [self._fields(step) for step in self._steps],
            "errors": self._errors,
            "missing": self._missing if self._workload.end_to_end else None,
            "client_limit": self._client_limit,
            "interrupted": self._interrupted,
        }
        tables = []
        if searched:
            lines.append(("HIGHEST-RATE", best and f"{best.rate} records/s"))
            rows = [self._fields(step) | (_percentiles(step.latency) or {}) for step in self._steps]
            tables.append(Table(_STEP_COLUMNS, rows))
        if best is not None and best.measured_s:
            lines.append(
                ("THROUGHPUT", f"{best.records_per_s:.0f} records/s, {self._mib_per_s(best):.2f} MiB/s")
            )
            kinds = {"produce": best.produce, "end-to-end": best.end_to_end, "send-delay": best.send_delay}
            rows = [
                {"name": name, **percentiles}
                for name, each in kinds.items()
                if (percentiles := _percentiles(each))
            ]
            tables.append(Table(_LATENCY_COLUMNS, rows))
        lines.append(("ERRORS", self._errors))
        if self._workload.end_to_end:
            lines.append(("MISSING", self._missing))
        out.document(data, Pairs(lines), *tables)
        if self._interrupted:
            out.warning("the test was interrupted, so its results are incomplete")
        elif searched and self._reached_ceiling:
            out.notice("the search ended at --rate; the cluster may sustain more")
        elif best is not None and not best.sustained:
            out.warning(f"the rate was not sustained: {best.records_per_s:.0f} of {best.rate} records/s")
        if self._client_limit is not None:
            out.warning(
                f"the client was the limit: {self._client_limit}. The cluster may be faster: "
                "run the test on an idle host, or run several tests at once and add their rates"
            )

    def write_metrics(self, out: Output, path: str) -> None:
        """Write the file of `--metrics-json`, with the fields that Redpanda's rpk writes."""
        best = self._best
        metrics = {
            "requests_per_sec": best.records_per_s if best else 0,
            "mb_per_sec": self._mib_per_s(best) if best else 0,
            "errors": self._errors,
        }
        text = json.dumps(metrics, indent=2) + "\n"
        if _is_stdout(path):
            out.raw(text)
            return
        try:
            # Written in place: an atomic rename would replace a pipe or a device such as /dev/null.
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
        except OSError as error:
            raise refused("write", path, error) from error

    def failure(self) -> RpkError | None:
        """Return the error to exit with, or None if the test succeeded."""
        sent = sum(step.sent for step in self._steps)
        if first := next((step.first_error for step in self._steps if step.first_error), None):
            return OperationFailed(
                f"{self._errors} of {sent} records were not produced",
                cause=first.cause or first.message,
                hint=first.hint or "check rpk cluster health",
                name=first.name,
                code=first.code,
            )
        if self._missing:
            return OperationFailed(
                f"{self._missing} of {sent} records were acknowledged but not consumed",
                hint="check rpk cluster health and the topic's retention, or wait longer with --timeout",
                name="RECORDS_MISSING",
            )
        if self._best is None:
            last = self._steps[-1]
            return OperationFailed(
                "no rate met --max-p99",
                cause=f"the step at {last.rate} records/s measured {format_summary(last)}",
                hint="raise --max-p99",
                name="LATENCY_LIMIT_NOT_MET",
            )
        if self._best.unsent:
            return OperationFailed(
                f"{self._best.unsent} of {sent + self._best.unsent} records were not sent in time",
                cause=f"the {'client' if self._client_limit else 'cluster'} could not keep up with --rate",
                hint="lower --rate, or search for the highest rate with --max-p99",
                name="RATE_NOT_SUSTAINED",
            )
        return None
