"""The brokers' ended conditions, for `rpk doctor --since`."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.doctor.survey import named, not_checked
from rpk.out.errors import NotFound, RpkError
from rpk.out.tables import Text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.admin import Json
    from rpk.cluster.health.finding import Finding
    from rpk.config.run import Run

_CHECK = "earlier problems"
_FIELDS = ("kind", "area", "severity", "summary", "cause", "fix", "since_ms", "until_ms")


def read_history(run: Run, seconds: float) -> tuple[list[Json], list[Finding]]:
    """Return the conditions that ended in the last `seconds`, and what could not be checked."""
    try:
        with admin.connect(run) as client:
            response = client.cluster.condition_history()
    except NotFound:
        return [], [not_checked("cluster", _CHECK, "these brokers keep no history; read their logs")]
    except RpkError as error:
        return [], [not_checked("cluster", _CHECK, str(error))]
    gaps = []
    if nodes := response["unchecked_nodes"]:
        gaps.append(f"broker {named(map(str, nodes))} is down or keeps no history")
    if hidden := response["hidden_count"]:
        gaps.append(f"{hidden} concern resources that this user may not describe")
    first_ms = (time.time() - seconds) * 1000
    recent = merge_overlapping(each for each in response["conditions"] if each["until_ms"] >= first_ms)
    return recent, [not_checked("cluster", _CHECK, gap) for gap in gaps]


def merge_overlapping(conditions: Iterable[Json]) -> list[Json]:
    """Merge the equal conditions that several brokers had at the same time; oldest first."""
    merged: list[Json] = []
    latest: dict[str, Json] = {}
    for each in sorted(conditions, key=lambda each: each["since_ms"]):
        period = latest.get(each["summary"])
        if period is None or period["until_ms"] < each["since_ms"]:
            period = latest[each["summary"]] = {field: each[field] for field in _FIELDS} | {"node_ids": []}
            merged.append(period)
        period["until_ms"] = max(period["until_ms"], each["until_ms"])
        period["node_ids"] = sorted({*period["node_ids"], each["node_id"]})
    return merged


def history_view(periods: Iterable[Json]) -> Text:
    """Render ended conditions in local time."""
    lines = []
    for each in periods:
        start, end = (
            time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(each[key] / 1000))
            for key in ("since_ms", "until_ms")
        )
        lines += [
            f"{start} to {end}, broker {named(map(str, each['node_ids']))}, {each['severity']}: {each['summary']}",
            f"  cause: {each['cause']}",
            f"  fix: {each['fix']}",
        ]
    return Text(*lines or ["None recorded."], title="EARLIER PROBLEMS")
