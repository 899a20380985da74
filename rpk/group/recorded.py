"""Reads each group's conditions, such as refused joins or commits, from the Admin API's response."""

from typing import TYPE_CHECKING

from rpk.client.conditions import dated_summary, merge
from rpk.group.history import Recorded

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.admin import Json


def recorded_by_group(conditions: Iterable[Json]) -> dict[str, list[Recorded]]:
    """Return the active conditions of each group, causes before their effects."""
    listed: dict[str, list[Json]] = {}
    for each in conditions:
        if name := each["subject"] if each["resource"] == "group" else each.get("group"):
            listed.setdefault(name, []).append(each)
    return {name: _recorded(merge(each)) for name, each in listed.items()}


def _recorded(conditions: list[Json]) -> list[Recorded]:
    effects = {kind for each in conditions for kind in each["explains"]}
    return [
        Recorded(each["kind"], dated_summary(each), each["cause"], each["fix"])
        for each in sorted(conditions, key=lambda each: (each["kind"] in effects, each["idle_s"]))
    ]
