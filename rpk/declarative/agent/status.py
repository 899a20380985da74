"""The result of one round of the agent, as a report and as metrics. It holds names and counts, never values."""

import time
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from prometheus_client import CollectorRegistry, Gauge, generate_latest

from rpk.declarative.state import HOSTS, KINDS
from rpk.declarative.steps import Step
from rpk.out.errors import RpkError

IN_SYNC, APPLIED, DRIFTED, FAILED = "in_sync", "applied", "drifted", "failed"
LISTED_STEPS_MAX = 200


@dataclass(slots=True)
class Status:
    """The result of one round. `drift` lists the remaining differences, or is None if the cluster could not
    be compared.
    """

    stage: str = "source"
    """The stage in which the round ended: source, file, hosts, plan or apply."""
    revision: str = ""
    cluster_id: str = ""
    applied: list[Step] = field(default_factory=list)
    drift: list[Step] | None = None
    error: RpkError | None = None
    notes: list[str] = field(default_factory=list)
    """Notes for the local log: objects that were not compared or not deleted, and the cluster's warnings."""
    mistakes: set[str] = field(default_factory=set)
    """The notes that warn of a likely mistake."""
    time_s: float = field(default_factory=time.time)

    @property
    def state(self) -> str:
        """One of `in_sync`, `applied`, `drifted` and `failed`."""
        return FAILED if self.error else DRIFTED if self.drift else APPLIED if self.applied else IN_SYNC

    def report(self) -> dict[str, Any]:
        """Return the JSON that leaves the host. An error's text stays in the local log, since it may quote anything."""
        return {
            "schema_version": 1,
            "state": self.state,
            "time": round(self.time_s, 3),
            "revision": self.revision,
            "cluster_id": self.cluster_id,
            "applied": _step_names(self.applied),
            "applied_count": len(self.applied),
            "drift": _step_names(self.drift or []),
            "drift_count": None if self.drift is None else len(self.drift),
            "error": self.error and {"stage": self.stage, "name": self.error.name},
        }

    def metrics(self) -> bytes:
        """Return the round's metrics in the Prometheus text format."""
        registry = CollectorRegistry()

        def gauge(name: str, about: str, *labels: str) -> Gauge:
            return Gauge(f"rpk_agent_{name}", about, labels, registry=registry)

        gauge("last_run_timestamp_seconds", "When the last round started.").set(self.time_s)
        gauge("last_run_success", "1 if the last round had no error.").set(self.error is None)
        gauge("applied_changes", "Changes that the last round applied.").set(len(self.applied))
        gauge("source_info", "The revision that the last round pulled.", "revision").labels(
            self.revision
        ).set(1)
        if self.drift is not None:
            drift, counts = (
                gauge("drift", "Differences left after the last round.", "kind"),
                Counter(step.kind for step in self.drift),
            )
            for kind in (*KINDS, HOSTS):
                drift.labels(kind).set(counts[kind])
        return generate_latest(registry)


def _step_names(steps: list[Step]) -> list[dict[str, str]]:
    return [
        {"action": step.action, "kind": step.kind, "name": step.name} for step in steps[:LISTED_STEPS_MAX]
    ]
