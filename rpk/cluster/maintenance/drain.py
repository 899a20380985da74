"""Maintenance mode of a whole host."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.admin import Json

_COUNTS = ("partitions", "eligible", "transferring", "failed")


def host_status(shards: Sequence[Json]) -> Json:
    """Combine the maintenance statuses of a host's brokers. A shard that is down leads nothing."""
    statuses = [each.get("maintenance_status") or {"draining": False} for each in shards]
    if len(statuses) == 1:
        return statuses[0]
    if not any(each["draining"] for each in statuses):
        return {"draining": False}
    live = [status for status, each in zip(statuses, shards, strict=True) if each["is_alive"]]
    return {
        "draining": True,
        "finished": all(each["draining"] for each in statuses) and all(each["finished"] for each in live),
        "errors": any(each.get("errors") for each in live),
        **{key: sum(each.get(key, 0) for each in live) for key in _COUNTS},
    }
