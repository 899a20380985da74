"""Topics, their partitions, configs and storage."""

import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, TypedDict

from rpk.client.kafka import client as kafka
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.configs import TOPIC, Config
from rpk.client.kafka.model import EARLIEST, LATEST, Topic, TopicPartition
from rpk.client.storage_problems import describe_problem
from rpk.cluster.health.finding import FATAL, WARNING, Finding
from rpk.console.call import POLL_S, Call, Name, Names, Params, as_json_string
from rpk.console.findings import FindingRow, finding_row
from rpk.out.errors import RpkError, result_or_raise
from rpk.topic.describe_storage import tiered
from rpk.topic.listed_configs import listed_configs


class TopicParams(Params, frozen=True):
    topic: Name


class TopicsParams(Params, frozen=True):
    """The topics on one page of the topic list, or None for all, which sorting by a total needs."""

    topics: Names | None


class TopicRow(TypedDict):
    name: str
    internal: bool
    partitions: int
    replicas: int
    leaderless: int
    under_replicated: int


class TopicList(TypedDict):
    topics: list[TopicRow]


class Totals(TypedDict):
    """Sums over the partitions of a topic. Each is None unless every partition contributed to it."""

    records_max: str | None
    written: str | None
    size_bytes: int | None


class TopicTotals(Totals):
    name: str
    cleanup: str | None


class TopicDetails(TypedDict):
    time: float
    topics: list[TopicTotals]


class PartitionRow(TypedDict):
    partition: int
    leader: int
    replicas: list[int]
    in_sync: list[int]
    start: str | None
    end: str | None
    size_bytes: int | None


class TopicDescription(Totals):
    time: float
    internal: bool
    replicas: int
    partitions: list[PartitionRow]


class ConfigRow(TypedDict):
    name: str
    value: str | None
    source: str
    read_only: bool
    documentation: str | None


class ConfigList(TypedDict):
    configs: list[ConfigRow]


class StorageRow(TypedDict):
    partition: int
    local_log_size_bytes: int | None
    local_log_start_offset: str | None
    local_log_last_offset: str | None
    cloud_log_size_bytes: int | None
    cloud_log_start_offset: str | None
    cloud_log_last_offset: str | None


class Storage(TypedDict):
    mode: str | None
    partitions: list[StorageRow]
    findings: list[FindingRow]


class _Extent(NamedTuple):
    """The offsets and size of a partition's leader. None means unknown."""

    start: int | None
    end: int | None
    size_bytes: int | None


def is_internal(topic: Topic) -> bool:
    """Whether the cluster or a service manages the topic; not all brokers flag the Schema Registry's."""
    return topic.internal or topic.name == "_schemas" or topic.name.startswith("_redpanda.")


def names(call: Call, _params: Params) -> TopicList:
    """List all topics from a single Metadata request. `details` adds the other columns for the visible ones."""
    with kafka.connect(call.run) as client:
        topics = client.metadata().topics
    rows: list[TopicRow] = [
        {
            "name": topic.name,
            "internal": is_internal(topic),
            "partitions": len(topic.partitions),
            "replicas": topic.replication_factor,
            "leaderless": sum(each.leader < 0 for each in topic.partitions),
            "under_replicated": sum(len(each.in_sync) < len(each.replicas) for each in topic.partitions),
        }
        for topic in topics
    ]
    return {"topics": rows}


def details(call: Call, params: TopicsParams) -> TopicDetails:
    """Return the totals and cleanup policy of each topic. Each request covers all of the topics."""
    if params.topics == ():
        return {"time": time.time(), "topics": []}
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        topics = [topic for topic in client.metadata(params.topics).topics if topic.error is None]
        policies = client.configs.describe(TOPIC, [each.name for each in topics], keys=["cleanup.policy"])
        sampled_s, extents = time.time(), _extents(client, topics)
    rows: list[TopicTotals] = []
    for topic in topics:
        policy = policies.get(topic.name)
        own = [extents[topic.name, each.index] for each in topic.partitions]
        cleanup = policy[0].value if isinstance(policy, list) and policy else None
        rows.append({"name": topic.name, "cleanup": cleanup, **_totals(own)})
    return {"time": sampled_s, "topics": rows}


def describe(call: Call, params: TopicParams) -> TopicDescription:
    """Return a topic's totals, and the replicas, offsets and size of each partition."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        (topic,) = client.named_topics([params.topic])
        sampled_s, extents = time.time(), list(_extents(client, [topic]).values())
    return {
        "time": sampled_s,
        "internal": is_internal(topic),
        "replicas": topic.replication_factor,
        **_totals(extents),
        "partitions": [
            {
                "partition": partition.index,
                "leader": partition.leader,
                "replicas": list(partition.replicas),
                "in_sync": list(partition.in_sync),
                "start": as_json_string(extent.start),
                "end": as_json_string(extent.end),
                "size_bytes": extent.size_bytes,
            }
            for partition, extent in zip(topic.partitions, extents, strict=True)
        ],
    }


def _extents(client: KafkaClient, topics: Sequence[Topic]) -> dict[TopicPartition, _Extent]:
    partitions = {(topic.name, each.index): each for topic in topics for each in topic.partitions}
    led = [key for key, partition in partitions.items() if partition.leader >= 0]
    ends = client.offsets.list(dict.fromkeys(led, LATEST))
    reached = [key for key in led if not isinstance(ends[key], RpkError)]
    client.renew(POLL_S)  # a broker that is down may have used up the time
    starts = client.offsets.list(dict.fromkeys(reached, EARLIEST))
    directories = client.log_dirs.describe(
        brokers=sorted({partitions[key].leader for key in reached}),
        topics={topic.name: [each.index for each in topic.partitions] for topic in topics},
    )
    sizes = {
        (replica.topic, replica.partition, directory.broker): replica.size_bytes
        for directory in directories
        if not directory.directory.startswith("remote://")
        for replica in directory.replicas
    }
    return {
        key: _Extent(
            start=getattr(starts.get(key), "offset", None),
            end=getattr(ends.get(key), "offset", None),
            size_bytes=sizes.get((*key, partition.leader)),
        )
        for key, partition in partitions.items()
    }


def _totals(extents: Sequence[_Extent]) -> Totals:
    def total(values: Sequence[int | None]) -> int | None:
        return None if None in values else sum(filter(None, values))

    start, end = total([each.start for each in extents]), total([each.end for each in extents])
    return {
        # Compaction and transaction markers make this an upper bound.
        "records_max": None if start is None or end is None else str(max(0, end - start)),
        "written": as_json_string(end),
        "size_bytes": total([each.size_bytes for each in extents]),
    }


def configs(call: Call, params: TopicParams) -> ConfigList:
    """List a topic's configs with their sources."""
    return describe_configs(call, TOPIC, params.topic)


def describe_configs(call: Call, kind: int, name: str) -> ConfigList:
    """List the configs of a topic or broker. Brokers return no value for a sensitive config."""
    with kafka.connect(call.run) as client:
        entries = result_or_raise(client.configs.describe(kind, [name], documentation=True)[name])
    if kind == TOPIC:
        entries = listed_configs(entries)
    return {"configs": [_config_row(each) for each in entries]}


def _config_row(config: Config) -> ConfigRow:
    return {
        "name": config.name,
        "value": config.value,
        "source": config.source,
        "read_only": config.read_only,
        "documentation": config.documentation,
    }


def storage(call: Call, params: TopicParams) -> Storage:
    """Return the local and tiered part of each partition; no rows if the cluster does not report them."""
    with kafka.connect(call.run) as client:
        (topic,) = client.named_topics([params.topic])
    reported, problems = tiered(call.run, topic)
    rows: Sequence[Mapping[str, Any]] = reported
    findings = [
        Finding("object storage", FATAL if each.is_fatal else WARNING, each.finding, each.evidence, each.fix)
        for each in map(describe_problem, problems)
    ]
    return {
        "mode": rows[0].get("cloud_storage_mode") if rows else None,
        "partitions": [
            {
                "partition": row["partition"],
                "local_log_size_bytes": row.get("local_log_size_bytes"),
                "local_log_start_offset": as_json_string(row.get("local_log_start_offset")),
                "local_log_last_offset": as_json_string(row.get("local_log_last_offset")),
                "cloud_log_size_bytes": row.get("cloud_log_size_bytes"),
                "cloud_log_start_offset": as_json_string(row.get("cloud_log_start_offset")),
                "cloud_log_last_offset": as_json_string(row.get("cloud_log_last_offset")),
            }
            for row in rows
        ],
        "findings": [finding_row(each.for_cluster(call.run.for_cluster)) for each in findings],
    }
