"""Admin API routes for brokers, the cluster and its configuration."""

from typing import TYPE_CHECKING, cast

from rpk.client.admin_api.area import Area, path

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from engine.config.list_edits import ListEdit
    from rpk.client.admin import Json
    from rpk.client.admin_api.responses import (
        Broker,
        ConfigStatus,
    )
    from rpk.out.errors import RpkError


class Brokers(Area):
    """Membership, maintenance mode, node configuration and loggers."""

    def all(self) -> list[Broker]:
        return self._get("brokers") or []

    def describe(self, node_id: int) -> Broker:
        """Return one member. Raises NotFound for an unknown id."""
        return cast("Broker", self._get("brokers", node_id))

    def uuids(self) -> dict[int, str]:
        """Return the UUID of each node id, including decommissioned brokers."""
        return {each["node_id"]: each["uuid"] for each in self._get("broker_uuids")}

    def decommission(self, node_id: int) -> None:
        self._client.put(path("brokers", node_id, "decommission"))

    def decommission_status(self, node_id: int) -> Json:
        return self._get("brokers", node_id, "decommission")

    def recommission(self, node_id: int) -> None:
        """Cancel a decommission."""
        self._client.put(path("brokers", node_id, "recommission"))

    def set_host_decommission(self, host_id: str, *, enabled: bool) -> None:
        """Decommission or recommission all shards of a host, or none."""
        self._client.put(path("hosts", host_id, "decommission" if enabled else "recommission"))

    def host_decommission_status(self, host_id: str) -> Json:
        """Return the progress of all shards. Raises NotFound once the host is removed."""
        return self._get("hosts", host_id, "decommission")

    def set_maintenance(self, node_id: int, *, enabled: bool) -> None:
        self._client.request("PUT" if enabled else "DELETE", path("brokers", node_id, "maintenance"))

    def node_config(self, address: str | None = None) -> Json:
        """Return the `redpanda` section of a broker's configuration, with defaults."""
        return self._get("node_config", address=address)

    def node_configs(self) -> dict[str, Json | RpkError]:
        """Return the node configuration, or the error, of each address."""
        return self._client.get_each(path("node_config"))

    def readiness(self) -> dict[str, Json | RpkError]:
        """Return the readiness status, or the error, of each address."""
        return self._client.get_each(path("status/ready"))

    def restart_risks(self, limit: int, address: str | None = None) -> dict[str, list[str]]:
        """Return the partitions that a restart of the responding broker would affect, by risk."""
        return dict(self._get("broker/pre_restart_probe", address=address, limit=str(limit))["risks"])

    def in_sync_percent(self, address: str | None = None) -> int:
        """Return the percentage of the responding broker's replicas that are in sync."""
        return int(self._get("broker/post_restart_probe", address=address)["load_reclaimed_pc"])

    def loggers(self, address: str, *, levels: bool = False) -> list[dict[str, Json]]:
        """List a broker's loggers, optionally with their levels."""
        return list(self._get("loggers", address=address, **({"include-levels": "true"} if levels else {})))

    def set_log_level(self, address: str, logger: str, level: str, expiry_s: int) -> Json:
        """Set a logger's level. Some releases return the new level and its expiry, others None."""
        query: dict[str, str | int] = {"level": level, "expires": expiry_s}
        return self._client.request("PUT", path("config/log_level", logger), query=query, address=address)


class Cluster(Area):
    """Identity, health and license."""

    def uuid(self) -> Json:
        """Return the object that holds `cluster_uuid`."""
        return self._get("cluster/uuid")

    def health(self) -> Json:
        """Return the health overview."""
        return self._get("cluster/health_overview")

    def version(self) -> int:
        """Return the active cluster version."""
        return int(self._get("features")["cluster_version"])

    def slow_disks(self, address: str) -> Json:
        """List the brokers whose disks sync slowly."""
        return self._get("cluster/slow_disks", address=address)

    def conditions(self, address: str | None = None) -> Json:
        """Return the brokers' active conditions. Raises NotFound on Redpanda."""
        return self._get("cluster/conditions", address=address)

    def condition_history(self) -> Json:
        """Return the brokers' ended conditions. Raises NotFound on Redpanda."""
        return self._get("cluster/conditions/history")

    def enterprise_features(self) -> Json:
        """Return the license status and the enterprise features in use."""
        return self._get("features/enterprise")

    def license(self) -> dict[str, Json]:
        """Return the properties of the license; empty without one."""
        return self._get("features/license").get("license") or {}

    def set_license(self, text: str) -> None:
        self._client.put(path("features/license"), text.encode())


class Config(Area):
    """Cluster properties."""

    def values(self, *, defaults: bool = True) -> dict[str, Json]:
        """Return all properties, or only those that were set."""
        return self._get("cluster_config", include_defaults=str(defaults).lower()) or {}

    def lookup(self, name: str) -> Json:
        """Return an object that holds one property."""
        return self._get("cluster_config", key=name)

    def schema(self, address: str | None = None) -> dict[str, dict[str, Json]]:
        """Return the description of each property."""
        return dict(self._get("cluster_config/schema", address=address)["properties"])

    def status(self) -> list[ConfigStatus]:
        """List the configuration status of each broker."""
        return list(self._get("cluster_config/status"))

    def alter(
        self, upserts: Mapping[str, object], removes: Iterable[str], edits: Sequence[ListEdit] = ()
    ) -> Json:
        """Set and reset properties, and edit items of lists. In a dry run the cluster only validates the values."""
        body: dict[str, object] = {"upsert": dict(upserts), "remove": list(removes)}
        if edits and self._merges_edits():
            body["edit"] = {edit.name: {"add": edit.add, "remove": edit.remove} for edit in edits}
        elif edits:
            from engine.config.list_edits import as_whole_values

            lists, emptied = as_whole_values(edits, self.values())
            body = {"upsert": {**upserts, **lists}, "remove": [*removes, *emptied]}
        query = {"dry_run": "true"} if self._client.dry_run else {}
        return self._client.put(path("cluster_config"), body, **query)

    def _merges_edits(self) -> bool:
        """Whether the cluster applies list edits itself. Redpanda accepts only whole values."""
        features = self._get("features").get("features") or ()
        return any(each["name"] == "list_edits" and each["state"] == "active" for each in features)
