"""The conditions that the Admin API lists for each broker, merged into those of the cluster."""

from typing import TYPE_CHECKING

from rpk.out.escape import one_line

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.admin import Json

CRITICAL = "critical"
RECENT_S = 10
"""The time of a condition's last occurrence is shown if it is longer ago than this."""
_TEXTS = ("kind", "area", "severity", "resource", "subject", "summary", "cause", "fix")


def merge(listed: Iterable[Json]) -> list[Json]:
    """Merge the equal conditions of several brokers, critical and old ones first.

    Control characters are escaped, because the texts quote what clients sent.
    """
    groups: dict[tuple[str, str, str], list[Json]] = {}
    for each in listed:
        escaped = {**each, **{key: one_line(each[key]) for key in _TEXTS}}
        groups.setdefault((each["kind"], each["subject"], each["summary"]), []).append(escaped)
    return sorted(
        map(_merged, groups.values()), key=lambda each: (each["severity"] != CRITICAL, each["since_ms"])
    )


def _merged(group: list[Json]) -> Json:
    latest = min(group, key=lambda each: each["idle_s"])
    return {
        **{key: latest[key] for key in _TEXTS},
        "nodes": sorted({each["node_id"] for each in group}),
        "since_ms": min(each["since_ms"] for each in group),
        "age_s": max(each["age_s"] for each in group),
        "idle_s": latest["idle_s"],
        "count": sum(each["count"] for each in group),
        "explains": list(latest["explains"]),
        "subject_node": -1 if latest["subject_node"] is None else latest["subject_node"],
    }


def dated_summary(condition: Json) -> str:
    """Return a condition's summary, with the time of its last occurrence unless that is recent."""
    summary, idle_s = condition["summary"], condition["idle_s"]
    return f"{summary} (last seen {rough_duration(idle_s)} ago)" if idle_s > RECENT_S else str(summary)


def rough_duration(seconds: int) -> str:
    """Return a duration in the largest unit of which it has at least two."""
    for unit, length_s in (("days", 86400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * length_s:
            return f"{seconds // length_s} {unit}"
    return f"{max(seconds, 1)} s"
