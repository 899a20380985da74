"""The state of a cluster: its APIs, brokers, traffic, findings and partition moves."""

import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import compress
from typing import NotRequired, TypedDict

from prometheus_client.parser import text_string_to_metric_families

from rpk.client import admin, registry
from rpk.client.admin_errors import is_withheld
from rpk.client.fan_out import THREADS_MAX
from rpk.client.hosts import Hosts
from rpk.client.kafka import client as kafka
from rpk.client.kafka.configs import BROKER
from rpk.client.kafka.model import LATEST
from rpk.client.members import call_members, members
from rpk.cluster.health.finding import split_not_checked
from rpk.cluster.host_lookup import look_up_hosts
from rpk.config.address_sources import ADMIN, REGISTRY, Api
from rpk.config.run import Run
from rpk.console.api.topics import ConfigList, describe_configs, is_internal
from rpk.console.call import POLL_S, Call, Int32, Params
from rpk.console.findings import FindingRow, finding_row, name_topics
from rpk.doctor.checks import Clients, diagnose
from rpk.doctor.local_cluster import find_local_cluster
from rpk.out.errors import AuthError, RpkError, result_or_raise

PROBE_S = 2
_TIMEOUT_ERRORS = ("TIMED_OUT", "DIAL_TIMED_OUT")
_BYTES = "redpanda_kafka_request_bytes_total"
_LATENCY = "redpanda_kafka_request_latency_seconds_bucket"


class TrafficParams(Params, frozen=True):
    """Parameters of a traffic sample. `metrics` is true if the cluster has an Admin API that serves metrics."""

    metrics: bool


class BrokerParams(Params, frozen=True):
    broker: Int32


class Features(TypedDict):
    admin: bool
    registry: bool
    absent: list[str]


class BrokerRow(TypedDict):
    id: int
    address: str | None
    rack: str | None
    up: bool
    leaders: int
    replicas: int
    disk_bytes: int | None
    free_bytes: int


class HostRow(BrokerRow):
    """A host's totals, with the id, address and disk of its first live shard."""

    shards: int
    shards_up: int


class ClusterState(TypedDict):
    cluster_id: str | None
    brokers: list[BrokerRow]
    hosts: NotRequired[list[HostRow]]
    topics: int
    partitions: int
    leaderless: int
    under_replicated: int


class Counters(TypedDict):
    """The bytes that a broker has received and sent, and its produce requests by latency bucket."""

    produce: float
    consume: float
    latency: dict[str, float]


class Traffic(TypedDict):
    """A sample: `brokers` and `missing` if it comes from metrics, otherwise `offsets` and `partitions`."""

    time: float
    brokers: NotRequired[dict[int, Counters]]
    missing: NotRequired[list[int]]
    offsets: NotRequired[str]
    partitions: NotRequired[int]


class SkippedCheck(TypedDict):
    check: str
    reason: str


class Health(TypedDict):
    findings: list[FindingRow]
    not_checked: list[SkippedCheck]


Move = TypedDict(
    "Move",
    {
        "topic": str,
        "partition": int,
        "from": list[int],
        "to": list[int],
        "size_bytes": int,
        "moved_bytes": int,
    },
)


class Moves(TypedDict):
    moves: list[Move]


def probe_admin(run: Run) -> object:
    """Make a request that the Admin API refuses if it requires authentication."""
    with admin.connect(run) as client:
        return client.brokers.all()


def probe_registry(run: Run) -> object:
    """Make a request that the Schema Registry rejects if it requires authentication."""
    with registry.connect(run) as client:
        return client.get("/config")


def features(call: Call, _params: Params) -> Features:
    """Report which optional APIs exist, and why the others are hidden."""
    call.run.options.timeout = call.run.options.timeout or f"{PROBE_S}s"

    def absence(api: Api, probe: Callable[[Run], object]) -> str | None:
        try:
            probe(call.run)
        except AuthError as error:
            # Otherwise the API exists, and its screens show the authorization error.
            if is_withheld(error):
                return f"{error.message}; {error.fix}"
        except RpkError as error:
            # One frozen broker uses up the probe's time, while the others still serve the API.
            if error.name not in _TIMEOUT_ERRORS or call.run.settings.is_default(api.key):
                return error.message
        return None

    with ThreadPoolExecutor(2) as pool:
        no_admin, no_registry = pool.map(absence, (ADMIN, REGISTRY), (probe_admin, probe_registry))
    return {
        "admin": no_admin is None,
        "registry": no_registry is None,
        "absent": [*filter(None, (no_admin, no_registry))],
    }


def brokers(call: Call, _params: Params) -> ClusterState:
    """List the brokers with their partitions and disks. One that holds replicas but is not in the metadata is down."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        metadata = client.metadata()
        disks = client.log_dirs.describe(topics={})
    partitions = [partition for topic in metadata.topics for partition in topic.partitions]
    leaders = Counter(partition.leader for partition in partitions)
    replicas = Counter(node for partition in partitions for node in partition.replicas)
    listed = {broker.node_id: broker for broker in metadata.brokers}
    rows: list[BrokerRow] = []
    for node in sorted({*listed, *replicas}):
        own = [disk for disk in disks if disk.broker == node]
        sized = [disk for disk in own if disk.total_bytes > 0 and not disk.directory.startswith("remote://")]
        timed_out = any(disk.error and disk.error.retryable and not disk.directory for disk in own)
        rows.append(
            {
                "id": node,
                "address": listed[node].address if node in listed else None,
                "rack": listed[node].rack if node in listed else None,
                "up": node in listed and not timed_out,
                "leaders": leaders[node],
                "replicas": replicas[node],
                "disk_bytes": sum(disk.total_bytes for disk in sized) or None,
                "free_bytes": sum(disk.usable_bytes for disk in sized),
            }
        )
    state: ClusterState = {
        "cluster_id": metadata.cluster_id,
        "brokers": rows,
        "topics": sum(not is_internal(topic) for topic in metadata.topics),
        "partitions": len(partitions),
        "leaderless": leaders[-1],
        "under_replicated": sum(len(each.in_sync) < len(each.replicas) for each in partitions),
    }
    if hosts := look_up_hosts(call.run, metadata):
        state["hosts"] = [_host_row(own, hosts) for own in hosts.group(rows, lambda row: row["id"])]
    return state


def _host_row(shards: list[BrokerRow], hosts: Hosts) -> HostRow:
    first = max(shards, key=lambda row: row["up"])
    host = hosts.of(first["id"])
    return {
        **first,
        "address": first["address"] or (host.name if host else None),
        "leaders": sum(row["leaders"] for row in shards),
        "replicas": sum(row["replicas"] for row in shards),
        "shards": len(host.nodes) if host else 1,
        "shards_up": sum(row["up"] for row in shards),
    }


def broker_configs(call: Call, params: BrokerParams) -> ConfigList:
    """List a broker's configs with their sources."""
    return describe_configs(call, BROKER, str(params.broker))


def traffic(call: Call, params: TrafficParams) -> Traffic:
    """Sample the counters from which the page computes rates and percentiles."""
    return _from_metrics(call.run) if params.metrics else _from_offsets(call.run)


def _from_metrics(run: Run) -> Traffic:
    """Collect the counters of every broker that responds, and list the others as missing."""
    with connect_for_polling(run) as client:
        listed = members(client, probe_down_brokers=False)
        counters, errors = call_members(
            listed, lambda each: _counters(client.diagnostics.metrics(address=each.address))
        )
    if not counters:
        raise next(iter(errors.values()))
    return {"time": time.time(), "brokers": counters, "missing": list(errors)}


def connect_for_polling(run: Run) -> admin.AdminClient:
    """Connect to the Admin API addresses that respond, with the timeout of a poll."""
    run.check_addresses(run, ADMIN)
    return admin.connect_to(run, _responding_addresses(run), run.timeout_s(POLL_S))


def _responding_addresses(run: Run) -> Sequence[str]:
    """Return the Admin API addresses that respond. An unresponsive one would use up the shared deadline."""
    addresses = run.settings.admin_addresses
    if len(addresses) == 1:
        return addresses

    def responds(address: str) -> bool:
        with admin.connect_to(run, [address], PROBE_S) as client, suppress(RpkError):
            return bool(client.brokers.node_config(address))
        return False

    with ThreadPoolExecutor(THREADS_MAX) as pool:
        return list(compress(addresses, pool.map(responds, addresses))) or addresses


def _counters(metrics: str) -> Counters:
    """Sum one broker's bytes by direction, and its produce latency buckets by their upper bound."""
    totals = {"produce": 0.0, "consume": 0.0}
    buckets = []
    for line in metrics.splitlines():
        if line.startswith(_LATENCY) and 'redpanda_request="produce"' in line:
            buckets.append(line)
        elif line.startswith(_BYTES):
            # There are two for each partition, too many for the parser. Topic names cannot contain quotes.
            direction = line.partition('redpanda_request="')[2].partition('"')[0]
            if direction in totals:
                totals[direction] += float(line.rpartition("}")[2].split()[0])
    latency: dict[str, float] = {}
    for family in text_string_to_metric_families("\n".join(buckets)):
        for sample in family.samples:
            latency[sample.labels["le"]] = latency.get(sample.labels["le"], 0) + sample.value
    return {"produce": totals["produce"], "consume": totals["consume"], "latency": latency}


def _from_offsets(run: Run) -> Traffic:
    """Sum the end offsets, whose growth gives the produce rate when no metrics are available."""
    with kafka.connect(run, timeout_s=POLL_S) as client:
        topics = [topic for topic in client.metadata().topics if not is_internal(topic)]
        keys = [(topic.name, each.index) for topic in topics for each in topic.partitions if each.leader >= 0]
        ends = client.offsets.list(dict.fromkeys(keys, LATEST))
    return {
        "time": time.time(),
        "offsets": str(sum(result_or_raise(end).offset for end in ends.values())),
        "partitions": len(keys),
    }


def findings(call: Call, _params: Params) -> Health:
    """Return the findings of `rpk doctor`, without the checks of hosts, which only the command runs."""
    run = call.run
    clients = Clients(run.settings, check_admin=lambda: run.check_addresses(run, ADMIN))
    problems, not_checked = split_not_checked(
        diagnose(clients, local=find_local_cluster(run.environment, run.settings), namer=name_topics)
    )
    return {
        "findings": [finding_row(each.for_cluster(run.for_cluster)) for each in problems],
        "not_checked": [
            {"check": each.finding, "reason": each.evidence} for each in not_checked if each.area != "host"
        ],
    }


def moves(call: Call, _params: Params) -> Moves:
    """List the partition moves in progress."""
    with admin.connect(call.run, timeout_s=POLL_S) as client:
        active = client.partitions.moves()
    rows: list[Move] = [
        {
            "topic": each["topic"],
            "partition": each["partition"],
            "from": [replica["node_id"] for replica in each.get("previous_replicas") or ()],
            "to": [replica["node_id"] for replica in each.get("current_replicas") or ()],
            "size_bytes": each["partition_size"],
            "moved_bytes": each["bytes_moved"],
        }
        for each in active
    ]
    return {"moves": rows}
