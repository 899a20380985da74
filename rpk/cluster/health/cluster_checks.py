"""Findings derived from the cluster's health overview and its conditions. Pure."""

from collections.abc import Callable, Iterator, Sequence

from engine.model.health_entries import CERTIFICATE, DAMAGED, DISK_FAILURE, Entry
from rpk.client.admin import Json
from rpk.client.conditions import RECENT_S
from rpk.client.hosts import Hosts
from rpk.client.storage_problems import describe_problem
from rpk.cluster.health.causes import (
    CUT_OFF,
    FENCED_API,
    LEADERLESS,
    OUTAGE_EFFECTS,
    REPEATED_WARNING,
    STALLED,
    UNDER_REPLICATED,
    UNRESPONSIVE,
    warnings_of,
)
from rpk.cluster.health.conditions import describe_condition, one_per_host, subject_brokers
from rpk.cluster.health.finding import FATAL, NOT_CHECKED, WARNING, Finding
from rpk.cluster.health.outages import NETWORK_FIX, lost_logs_hint
from rpk.cluster.health.problems import (
    UNUSABLE,
    disk_failure_fix,
    join_names,
)
from rpk.cluster.health.reasons import describe_reasons
from rpk.cluster.health.requests import STALLED_MS
from rpk.cluster.health.views import entries
from rpk.out.wording import counted

DISK_FREE_MIN = 0.1
"""The fraction of free space below which a disk is reported."""
NAMED_MAX = 5
"""The maximum number of partitions named in a finding; `rpk cluster health` lists more."""
SUBJECTS_MAX = 3
"""The maximum number of findings for one kind of condition."""
_LEADERLESS_REASONS = ("lost_majority", "unverified", "no_leader")
_NEED_LEADERS = (
    "coordinator_cannot_load",
    "coordinator_cannot_write",
    "coordinator_topic_missing",
    "producer_ids_unavailable",
    "transaction_markers_pending",
    "schemas_topic_unavailable",
    "audit_log_unwritable",
)
"""Kinds of conditions that leaderless partitions cause. No condition can name a cause that only rpk sees."""
_CUT_OFF_KINDS = (
    *_NEED_LEADERS,
    "frequent_elections",
    "unstable_peer",
    "maintenance_mode_left_on",
    "partition_move_blocked",
    "partition_move_source_down",
)
_NO_CONNECTIONS = (UNRESPONSIVE, "nodes_down", "broken_links")
_ALSO_EXPLAINS = {
    "open_file_limit": (*_NO_CONNECTIONS, "open_files_near_limit"),
    "peer_open_file_limit": _NO_CONNECTIONS,
    "host_file_limit": _NO_CONNECTIONS,
    "injected_network_fault": (*_NO_CONNECTIONS, "broker_fenced"),
    "injected_disk_fault": (
        "slow_disks",
        "stalled_disks",
        "disk_sync_overdue",
        "disk_syncs_slow",
        "broker_fenced",
    ),
    "disk_sync_overdue": ("broker_fenced",),
    "broker_fenced": (FENCED_API,),
    "open_file_connection_limit": (UNRESPONSIVE, "open_files_near_limit"),
    "connection_limit": (UNRESPONSIVE,),
    "address_connection_limit": (UNRESPONSIVE,),
}
"""Kind of condition → further effects, which rpk observes and the brokers do not."""
_SLOW_LOOP_KINDS = ("cpu_throttled", "cpu_starved", "stalled_by_cpu", "stalled_by_disk", "stalled_by_work")
"""While one of these lasts, the broker misses timeouts as if the network had failed."""
_STORAGE_WARNINGS = warnings_of("storage", "raft", "partition")
_UNOPENED_BUCKET = ("settings", "folder")
"""The kinds of object storage problems with which a broker also raises `bucket_unavailable`."""
_FREE_SPACE = (
    "free disk space: rpk cluster logdirs describe --aggregate-into topic --sort-by-size shows usage by topic, and "
    "rpk topic trim-prefix deletes the oldest records; a shorter retention.ms keeps it free"
)

PartitionNamer = Callable[[Sequence[str], int], str]
"""Describes a list of partitions, given some of their names and their number."""


def name_partitions(names: Sequence[str], count: int) -> str:
    """Name the first partitions, and count the rest."""
    return join_names(names, count, NAMED_MAX)


def cluster_findings(
    overview: Json, brokers: Sequence[Json], namer: PartitionNamer = name_partitions
) -> list[Finding]:
    """Report the problems in the overview of `rpk cluster health` and in the broker list, likely causes first.

    Brokers that are down are left to `outages`.
    """
    findings = known_findings(overview, brokers, namer)
    reported = {"nodes_down", "partial_view", *(kind for each in findings for kind in each.kinds)}
    unknown = [each for each in overview["unhealthy_reasons"] if each not in reported]
    if unknown or not (overview["is_healthy"] or overview["unhealthy_reasons"]):
        evidence = describe_reasons({**overview, "unhealthy_reasons": unknown}) or ""
        finding = "the cluster is not healthy"
        findings.append(
            Finding("cluster", FATAL, finding, evidence, "rpk cluster health", kinds=tuple(unknown))
        )
    return findings


def known_findings(
    overview: Json, brokers: Sequence[Json] = (), namer: PartitionNamer = name_partitions
) -> list[Finding]:
    """Return `cluster_findings` without the one about reasons that this release does not know."""
    return [
        *_network(overview),
        *_disks(overview, brokers),
        *_replicas(overview),
        *condition_findings(overview["conditions"], Hosts.from_overview(overview)),
        *_partitions(overview, namer),
        *_others(overview),
    ]


def _network(overview: Json) -> Iterator[Finding]:
    """Report running brokers that take no part in replication, or only with some of the others."""
    for each in overview.get("unreachable_nodes") or ():
        others = Hosts.from_overview(overview).name(each["from"], plural="broker")
        yield Finding(
            "network",
            FATAL,
            f"broker {each['node_id']} is running, but {others} cannot connect to {each['address']}",
            fix="set its redpanda.advertised_rpc_api to a reachable address, or open the port",
            kinds=("unreachable_nodes",),
            explains=(*OUTAGE_EFFECTS, STALLED, "broken_links"),
            nodes=(each["node_id"],),
            shard_check=("unreachable", each["node_id"]),
        )
    if links := overview["broken_links"]:
        yield Finding(
            "network",
            FATAL,
            "some brokers cannot reach each other",
            "; ".join(links),
            NETWORK_FIX,
            kinds=("broken_links",),
            as_effect="; ".join(links),
            explains=(*OUTAGE_EFFECTS, STALLED),
        )
    if nodes := overview["nodes_in_recovery_mode"]:
        yield Finding(
            "broker",
            FATAL,
            f"recovery mode is enabled on {Hosts.from_overview(overview).name(nodes)}",
            "a broker in recovery mode serves no partitions",
            "on the broker's host, run rpk redpanda config set redpanda.recovery_mode_enabled false, and restart it",
            kinds=("nodes_in_recovery_mode",),
            explains=(*OUTAGE_EFFECTS, STALLED),
            nodes=tuple(nodes),
        )


def _disks(overview: Json, brokers: Sequence[Json]) -> Iterator[Finding]:
    """Report full, nearly full, failed and slow disks."""
    full = overview.get("high_disk_usage_nodes") or ()
    disks = [
        (each["node_id"], disk) for each in brokers for disk in each.get("disk_space") or () if disk["total"]
    ]
    if full:
        stalled = (
            f"stalled uploads prevent freeing disk space: {each.finding}; {each.fix}"
            for each in map(describe_problem, overview["object_storage_problems"])
        )
        shown = {own[0] for own in Hosts.from_overview(overview).group(full, int)}
        yield Finding(
            "disk",
            FATAL,
            f"the disk of {Hosts.from_overview(overview).name(full)} is full and rejects writes",
            "; ".join(dict.fromkeys(_describe_space(disk) for node, disk in disks if node in shown)),
            next(stalled, _FREE_SPACE),
            kinds=("high_disk_usage_nodes",),
            explains=("unusable_disk_full", STALLED, UNDER_REPLICATED, *_STORAGE_WARNINGS),
            nodes=tuple(full),
        )
    for node, disk in disks:
        if node not in full and disk["free"] < disk["total"] * DISK_FREE_MIN:
            yield Finding(
                "disk",
                WARNING,
                f"the disk of broker {node} is nearly full",
                _describe_space(disk),
                _FREE_SPACE,
                shard_check=("disk space", node),
            )
    yield from _disk_failures(entries(overview, DISK_FAILURE))
    for disk in overview["slow_disks"]:
        finding = Finding(
            "disk",
            WARNING,
            f"the disk of broker {disk['node_id']} is slow",
            f"a sync takes {disk['sync_ms']} ms or more",
            "check disk load with iostat -x 1 on its host, or benchmark the disk with rpk cluster self-test start",
            kinds=("slow_disks",),
            nodes=(disk["node_id"],),
            shard_check=("slow disk", disk["node_id"]),
        )
        if disk["sync_ms"] >= STALLED_MS:
            finding = finding._replace(
                severity=FATAL, kinds=("stalled_disks",), explains=(*OUTAGE_EFFECTS, STALLED)
            )
        yield finding


def _describe_space(disk: Json) -> str:
    return f"{disk['free'] / disk['total']:.0%} of {disk['path']} is free"


def _disk_failures(failures: Sequence[Entry]) -> Iterator[Finding]:
    for node in dict.fromkeys(each.node for each in failures):
        own = [each for each in failures if each.node == node]
        errors = [each.detail for each in own]
        finding = f"files of broker {node} are missing or cannot be written"
        fix = disk_failure_fix(own)
        yield Finding(
            "disk",
            FATAL,
            finding,
            join_names(errors, limit=NAMED_MAX),
            fix,
            kinds=("disk_failures",),
            explains=("unusable_storage_failed", LEADERLESS, UNDER_REPLICATED, STALLED, *_STORAGE_WARNINGS),
            nodes=(node,),
            shard_check=(fix, node),
            as_effect=f"{counted(len(errors), 'storage failure')} on broker {node}: {errors[0]}",
        )


def _listed(
    overview: Json,
    key: str,
    severity: str,
    noun: str,
    state: str,
    fix: str,
    namer: PartitionNamer = name_partitions,
) -> Finding:
    """Report one of the overview's lists of partitions or replicas. `state` may contain ``{is}``."""
    names = overview[key]
    count = overview.get(f"{key.rpartition('_')[0]}_count") or len(names)
    finding = f"{counted(count, noun)} {state.replace('{is}', 'is' if count == 1 else 'are')}"
    return Finding("partitions", severity, finding, namer(names, count), fix, kinds=(key,))


def _replicas(overview: Json) -> Iterator[Finding]:
    """Report replicas that lost records, are damaged, or are catching up after a crash."""
    if overview.get("lost_records"):
        fix = "restore the files from a backup if there is one; replication.factor=3 prevents such a loss"
        yield _listed(overview, "lost_records", FATAL, "partition", "lost records", fix)
    if overview.get("damaged_partitions"):
        fix = _damage_fix(entries(overview, DAMAGED))
        damaged = _listed(overview, "damaged_partitions", FATAL, "replica", "{is} damaged on disk", fix)
        yield damaged._replace(explains=("unusable_damaged", *_STORAGE_WARNINGS))
    wait = "wait for them to catch up: rpk cluster health --exit-when-healthy"
    if overview.get("refilling_replicas"):
        lost = lost_logs_hint(overview)
        state = "{is} being refilled after a lost log"
        refilling = _listed(overview, "refilling_replicas", WARNING, "replica", state, lost or wait)
        yield refilling._replace(explains=(UNDER_REPLICATED, LEADERLESS) if lost else (UNDER_REPLICATED,))
    if overview.get("unverified_replicas"):
        state = "{is} unverified after a crash"
        yield _listed(overview, "unverified_replicas", WARNING, "write-cached replica", state, wait)


def _damage_fix(replicas: Sequence[Entry]) -> str:
    """Return the fix for damaged replicas. It names one that is the only damaged one of its partition."""
    names = [each.partition for each in replicas]
    for each in replicas:
        if names.count(each.partition) == 1:
            return (
                f"brokers repair damaged replicas automatically; if {each.partition} stays damaged and has other "
                f"replicas, stop broker {each.node}, move {each.partition}_* out of its data directory, and restart "
                "it to replicate the partition again"
            )
    return "brokers repair damaged replicas from an intact one; their logs list the offsets"


def condition_findings(conditions: Sequence[Json], hosts: Hosts) -> Iterator[Finding]:
    """Report the brokers' conditions. Beyond `SUBJECTS_MAX` of a kind, the subjects are only counted."""
    by_kind: dict[str, list[Json]] = {}
    for each in one_per_host(conditions, hosts):
        by_kind.setdefault(_kind(each), []).append(each)
    for group in by_kind.values():
        if len(group) <= SUBJECTS_MAX:
            yield from (_condition(each, hosts) for each in group)
            continue
        first, *others = sorted(group, key=lambda each: -each["count"])
        subjects = join_names([each["subject"] for each in others], limit=NAMED_MAX)
        finding = _condition(first, hosts).with_fixes_of(_condition(each, hosts) for each in others)
        yield finding._replace(
            evidence=f"{finding.evidence}; likewise {subjects}, which rpk cluster health lists",
            nodes=tuple(sorted({node for each in group for node in _condition(each, hosts).nodes})),
            as_effect=f"{finding.finding} (and {len(others)} more of this kind)",
        )


def _kind(condition: Json) -> str:
    """Return the name by which causes refer to a condition."""
    if condition["kind"] != REPEATED_WARNING:
        return str(condition["kind"])
    (kind,) = warnings_of(condition["subject"].partition(":")[0].partition(".")[0])
    return kind


def _condition(condition: Json, hosts: Hosts) -> Finding:
    kind = _kind(condition)
    is_slow = kind in _SLOW_LOOP_KINDS and condition["idle_s"] <= RECENT_S
    effects = (*_NO_CONNECTIONS, CUT_OFF, "unreachable_nodes") if is_slow else _ALSO_EXPLAINS.get(kind, ())
    return describe_condition(condition, hosts)._replace(
        kinds=(kind, CUT_OFF) if kind in _CUT_OFF_KINDS else (kind,),
        explains=(*condition["explains"], *effects),
        nodes=subject_brokers(condition) or tuple(condition["nodes"]),
    )


def _partitions(overview: Json, namer: PartitionNamer) -> Iterator[Finding]:
    """Report unavailable and under-replicated partitions, which usually have one of the other findings as cause."""
    reasons = overview["unhealthy_reasons"]
    if stalled := overview.get(STALLED):
        fix = (
            f"check the logs of the follower's broker and of its leader for {stalled[0]}. If the stall persists, "
            "restart the follower's broker"
        )
        finding = _listed(overview, STALLED, FATAL, "follower", "{is} stalled", fix)
        yield finding._replace(explains=(UNDER_REPLICATED, *warnings_of("raft")))
    if "no_elected_controller" in reasons:
        fix = "check that a majority of the brokers is up and connected; their logs show why elections fail"
        yield Finding("cluster", FATAL, "no controller is elected", fix=fix, kinds=("no_elected_controller",))
    groups = overview["unusable_partitions"]
    for group in groups:
        why, fix = UNUSABLE.get(group["reason"], (group["reason"], ""))
        text, kinds = (
            f"{counted(group['count'], 'partition')} cannot be used: {why}",
            [f"unusable_{group['reason']}"],
        )
        if group["reason"] in _LEADERLESS_REASONS:
            kinds.append(LEADERLESS)
        elif group["reason"] == "min_insync_replicas" and UNDER_REPLICATED in reasons:
            kinds.append(UNDER_REPLICATED)
        names = namer(group["partitions"], group["count"])
        yield Finding(
            "partitions",
            WARNING if group["reason"] == "disabled" else FATAL,
            text,
            names,
            fix,
            kinds=tuple(kinds),
            explains=_NEED_LEADERS if LEADERLESS in kinds else (),
            as_effect=f"{text} ({names})",
        )
    if overview.get(LEADERLESS) and not any(each["reason"] in _LEADERLESS_REASONS for each in groups):
        yield _listed(
            overview, LEADERLESS, FATAL, "partition", "{is} leaderless", UNUSABLE["no_leader"][1], namer
        )
    if overview.get(UNDER_REPLICATED):
        # Followers that do not catch up are reported as stalled.
        fix = "followers catch up on their own, as after a restart: rpk cluster health --exit-when-healthy waits for them"
        yield _listed(overview, UNDER_REPLICATED, WARNING, "partition", "{is} under-replicated", fix, namer)


def _others(overview: Json) -> Iterator[Finding]:
    """Report problems with object storage, certificates and clocks."""
    for problem in overview["object_storage_problems"]:
        stored = describe_problem(problem)
        if problem["kind"] == "unchecked":
            yield Finding(
                "object storage",
                NOT_CHECKED,
                "tiered storage and Iceberg tables",
                stored.evidence,
                stored.fix,
            )
        else:
            severity = FATAL if stored.is_fatal else WARNING
            effects = warnings_of("tiered", "objectstore", "lakehouse") if stored.is_fatal else ()
            if problem["kind"] in _UNOPENED_BUCKET:
                effects += ("bucket_unavailable",)
            yield Finding(
                "object storage", severity, stored.finding, stored.evidence, stored.fix, explains=effects
            )
    for each in entries(overview, CERTIFICATE):
        yield Finding(
            "tls",
            WARNING,
            "a certificate needs attention",
            each.text,
            "rpk security status",
            shard_check=("certificate", each.node),
        )
    for node, seconds in (overview.get("clock_jumps") or {}).items():
        yield Finding(
            "clock",
            WARNING,
            f"the clock of broker {node} jumped by {seconds:+d} s",
            fix="run a time service such as chrony on its host",
            shard_check=("clock jump", int(node)),
        )
