"""Cluster history for `rpk doctor --since`: ended conditions, outages, changes and deletions."""

import math
import time
from shlex import quote
from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.client.admin_errors import is_withheld
from rpk.client.hosts import NO_HOSTS, Hosts
from rpk.client.records import probe
from rpk.doctor.survey import not_checked
from rpk.out.errors import NotFound, RpkError
from rpk.out.tables import Text
from rpk.out.wording import listed

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.client.admin import Json
    from rpk.cluster.health.finding import Finding, Loss
    from rpk.config.run import Run

_CHECK = "earlier problems"
_FIELDS = ("kind", "area", "severity", "subject", "summary", "cause", "fix", "since_ms", "until_ms")
_SAME_OUTAGE_MS = 5_000
"""The longest gap between two records of one outage: brokers notice it, and shards start, at different times."""
_RETENTION_DEFAULTS = {"retention.ms": "log_retention_ms", "retention.bytes": "retention_bytes"}
"""Each retention limit, and the cluster property that is its default."""


def read_history(run: Run, seconds: float) -> tuple[list[Json], list[Finding]]:
    """Return what happened or ended in the last `seconds`, and what could not be checked."""
    try:
        with admin.connect(run) as client:
            response = client.cluster.condition_history()
            hosts = _hosts(client)
    except NotFound:
        return [], [not_checked("cluster", _CHECK, "these brokers keep no history; read their logs")]
    except RpkError as error:
        return [], [not_checked("cluster", _CHECK, str(error))]
    gaps = []
    if nodes := response["unchecked_nodes"]:
        gaps.append(f"{hosts.subject(nodes)} down or without a history")
    if response["hidden_count"]:  # counts each broker's copy, of any age
        gaps.append("some entries, possibly older ones, concern resources that this user may not describe")
    first_ms = (time.time() - seconds) * 1000
    recent = [each for each in merge(response["conditions"], hosts) if each["until_ms"] >= first_ms]
    return recent, [not_checked("cluster", _CHECK, gap) for gap in gaps]


def _hosts(client: admin.AdminClient) -> Hosts:
    """Return the hosts' shards; none for a user who may read only the history of its own topics and groups."""
    try:
        return Hosts.from_brokers(client.brokers.all())
    except RpkError as error:
        if not is_withheld(error):
            raise
        return NO_HOSTS


def merge(rows: Iterable[Json], hosts: Hosts) -> list[Json]:
    """Return one entry for each thing that happened, however many brokers recorded it; oldest first."""
    groups: list[list[Json]] = []
    latest: dict[object, tuple[list[Json], int]] = {}
    for row in sorted(rows, key=lambda row: row["since_ms"]):
        event = row.get("event")
        if row["kind"] == "topic_deleted" and row["subject"].startswith(probe.PREFIX):
            continue  # every rpk container start deletes one
        offset = event["offset"] if event else -1
        key = (row["kind"], row["subject"], offset) if event else row["summary"]
        group, until_ms = latest.get(key, ([], 0))
        # A change has one offset in the controller log, whenever each broker applied it.
        if not group or (offset < 0 and until_ms + (_SAME_OUTAGE_MS if event else 0) < row["since_ms"]):
            groups.append(group := [])
        group.append(row)
        latest[key] = group, max(until_ms, row["until_ms"])
    return [_merged(group, hosts) for group in groups]


def _merged(rows: Sequence[Json], hosts: Hosts) -> Json:
    nodes = sorted({row["node_id"] for row in rows})
    entry = {field: rows[0][field] for field in _FIELDS} | {"node_ids": nodes, "changes": []}
    entry["until_ms"] = max(row["until_ms"] for row in rows)
    if not (event := rows[0].get("event")):
        return entry | {"where": hosts.name(nodes)}
    if event["offset"] >= 0:
        return entry | {"until_ms": entry["since_ms"], "where": "", "changes": event["changes"]}
    if down := sorted({node for row in rows for node in row["event"]["nodes"]}):
        # Only a broker itself knows whether it had stopped, or was cut off.
        own = next((row for row in rows if row["node_id"] in row["event"]["nodes"]), None)
        name = hosts.name(down) if hosts.of(down[0]) else f"{hosts.name(down)} on host {event['host']}"
        summary = f"{name} {'was down' if own else 'could not be reached'}"
        cause = own["cause"] if own else f"no response to {hosts.name(nodes)}"
        return entry | {"summary": summary, "cause": cause, "node_ids": down, "where": ""}
    widest = max(rows, key=lambda row: row["event"]["partition_count"])
    topics = widest["event"]["topics"]
    summary = widest["summary"] + (f", in {listed(topics, 5)}" if topics else "")
    return entry | {"summary": summary, "cause": widest["cause"], "where": ""}


def explain_losses(findings: Iterable[Finding], history: Sequence[Json]) -> list[Finding]:
    """Attribute deleted records to a retention limit that was lower than it is now, if the history has one."""
    explained = []
    for each in findings:
        if each.loss is None or (earlier := _lower_limit(each.loss, history)) is None:
            explained.append(each)
            continue
        change, until_ms = earlier
        explained.append(
            each._replace(
                finding=f"an earlier {change['name']} ({change['old']}) probably deleted records before group "
                f"{each.loss.group} consumed them",
                evidence=f"{each.evidence}; {change['name']} was {change['old']} until {_local_time(until_ms)}",
                fix=f"the limit has been raised since; to continue with what is left: rpk group seek "
                f"{quote(each.loss.group)} --to start --topics {each.loss.topic}",
            )
        )
    return explained


def _lower_limit(loss: Loss, history: Sequence[Json]) -> tuple[Json, int] | None:
    """Return the change that ended the topic's lowest earlier retention limit, and its time."""
    for name, current in (("retention.ms", loss.retention_ms), ("retention.bytes", loss.retention_bytes)):
        own: list[tuple[Json, int]] = []
        default: list[tuple[Json, int]] = []
        for entry in history:
            is_own = entry["subject"] == loss.topic
            if is_own and entry["kind"] == "topic_deleted":
                own, default = [], []
            for change in entry["changes"]:
                if is_own and change["name"] == name:
                    own.append((change, entry["since_ms"]))
                elif change["name"] == _RETENTION_DEFAULTS[name]:
                    default.append((change, entry["since_ms"]))
        now = math.inf if current is None else current
        # A topic whose limit equals the default is taken to follow it.
        changes = own or (default if default and _limit(default[-1][0]["new"]) == now else [])
        if lower := [each for each in changes if _limit(each[0]["old"]) < now]:
            return min(reversed(lower), key=lambda each: _limit(each[0]["old"]))
    return None


def _limit(value: str) -> float:
    """Parse a retention limit: -1 and null mean that there is none."""
    return int(value) if value.isdecimal() else math.inf


def _local_time(time_ms: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(time_ms / 1000))


def history_view(history: Iterable[Json]) -> Text:
    """Render the history in local time."""
    lines = []
    for each in history:
        when = " to ".join(dict.fromkeys(_local_time(each[key]) for key in ("since_ms", "until_ms")))
        lines.append(f"{', '.join(filter(None, (when, each['where'], each['severity'])))}: {each['summary']}")
        lines += [f"  {change['name']}: {change['old']} -> {change['new']}" for change in each["changes"]]
        lines += [f"  {field}: {each[field]}" for field in ("cause", "fix") if each[field]]
    return Text(*lines or ["None recorded."], title="EARLIER PROBLEMS AND CHANGES")
