"""Admin API routes for debug bundles, metrics, self-tests and fault injection."""

from typing import TYPE_CHECKING

from rpk.client.admin_api.area import Area, path

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.admin import Json

CLUSTER_REPORTS = {
    "brokers": "brokers",
    "broker_uuids": "broker_uuids",
    "health_overview": "cluster/health_overview",
    "uuid": "cluster/uuid",
    "features": "features",
    "license": "features/license",
    "cluster_config": "cluster_config",
    "cluster_config_status": "cluster_config/status",
    "cluster_partitions": "cluster/partitions",
    "reconfigurations": "partitions/reconfigurations",
    "partition_balancer_status": "cluster/partition_balancer/status",
    "security_report": "security/report",
    "transforms": "transform",
}
"""Name in a debug bundle → route, for responses that are the same on every broker."""
BROKER_REPORTS = {
    "node_config": "node_config",
    "cluster_view": "cluster_view",
    "maintenance_status": "maintenance",
    "raft_status": "raft/recovery/status",
    "partition_leader_table": "debug/partition_leaders_table",
    "is_node_isolated": "debug/is_node_isolated",
    "controller_status": "debug/controller_status",
    "disk_stat_data": "debug/storage/disk_stat/data",
}
"""Name in a debug bundle → route, for responses that differ between brokers."""


class Diagnostics(Area):
    """Reports, logs, metrics, self-tests and injected faults."""

    def report(self, name: str) -> Json:
        """Return one of `CLUSTER_REPORTS` or `BROKER_REPORTS`."""
        return self._get((CLUSTER_REPORTS | BROKER_REPORTS)[name])

    def log(self) -> str:
        """Return a broker's recent log lines."""
        return self._client.text(path("debug/log"))

    def metrics(self, endpoint: str = "public_metrics", address: str | None = None) -> str:
        """Return `public_metrics` or `metrics` in the Prometheus text format."""
        return self._client.text(f"/{endpoint}", address=address)

    def start_self_test(self, tests: Sequence[Mapping[str, object]], nodes: Sequence[int]) -> Json:
        """Start a self-test on these brokers and return its id."""
        return self._client.post(path("debug/self_test/start"), {"tests": tests, "nodes": nodes})

    def self_test_status(self) -> list[dict[str, Json]]:
        """List each broker's self-test status and results."""
        return list(self._get("debug/self_test/status"))

    def stop_self_test(self) -> None:
        """Stop the self-test on all brokers."""
        self._client.post(path("debug/self_test/stop"))

    def faults(self) -> list[Json]:
        """List the faults injected into a broker."""
        return list(self._get("debug/faults")["faults"])

    def inject_fault(self, kind: str, parameters: Mapping[str, object] | None) -> None:
        self._client.put(path("debug/faults", kind), parameters)

    def clear_faults(self) -> None:
        """Remove all injected faults from a broker."""
        self._client.delete(path("debug/faults"))
