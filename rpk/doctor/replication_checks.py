"""Replication checks through the Kafka API, for clusters without a reachable Admin API, such as Apache Kafka."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.cluster.health.causes import FAILED_SEED, LEADERLESS
from rpk.cluster.health.finding import FATAL, WARNING, Finding
from rpk.doctor.survey import Configs, integer, named, named_brokers, named_partitions
from rpk.out.errors import RpkError
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from rpk.client.kafka.log_dirs import LogDir
    from rpk.client.kafka.model import Partition, TopicPartition
    from rpk.doctor.survey import Survey

AREA = "partitions"
THROTTLED_REPLICAS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
THROTTLED_RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
DISK_FREE_MIN = 0.1
"""The fraction of free space below which a log directory is reported."""
_UNLIMITED = 2**63 - 1


class Replication(NamedTuple):
    """The state of replication, as the Kafka API shows it."""

    partitions: Mapping[TopicPartition, Partition]
    live: Collection[int]
    """The brokers in the metadata."""
    topic_configs: Mapping[str, Configs]
    broker_configs: Mapping[int, Configs]
    directories: Collection[LogDir] = ()
    adding: Mapping[TopicPartition, Collection[int]] | None = None
    """The new replicas of each partition that is being reassigned; None if unknown."""
    unreachable: Collection[int] = ()
    """Live brokers that already have a finding about their listener."""


def read_replication(survey: Survey, topic_configs: Mapping[str, Configs]) -> Replication:
    """Add the log directories and reassignments to what the survey knows."""
    live = {each.node_id for each in survey.metadata.brokers}
    directories = survey.client.log_dirs.describe(topics={})
    survey.omit_errors("disk", "log directories", {d.broker: d.error for d in directories if not d.directory})
    adding = None
    try:
        adding = survey.client.topics.reassignments()
    except RpkError as error:
        survey.omit(AREA, "reassignments and replication throttles", error)
    return Replication(
        survey.partitions,
        live,
        topic_configs,
        survey.broker_configs,
        [each for each in directories if each.directory],
        adding,
        live.difference(survey.client.reachable),
    )


def replication_findings(state: Replication) -> Iterator[Finding]:
    """Report each cause once, with the partitions that it affects as counts. Does no I/O."""
    absent = {
        key: nodes
        for key, each in state.partitions.items()
        if (nodes := _absent(each) - set((state.adding or {}).get(key, ())))
    }
    missing = {node for nodes in absent.values() for node in nodes if node not in state.live}
    if missing:
        verb, pronoun = ("is", "it") if len(missing) == 1 else ("are", "them")
        fix = f"start {pronoun}; if the process is running, its log shows why it cannot reach the controller"
        down = _cause(state, absent, missing, "broker", f"{named_brokers(missing)} {verb} down", fix)
        yield down._replace(explains=(FAILED_SEED, LEADERLESS))
    failed = [(each, each.error.name) for each in state.directories if each.error]
    for each, error in failed:
        finding = f"log directory {each.directory} of broker {each.broker} is offline ({error})"
        fix = "the broker's log shows the I/O error; correct it (free space, permissions or the disk) and restart the broker"
        yield _cause(state, absent, {each.broker}, "disk", finding, fix)
    explained = missing | {each.broker for each, _ in failed} | set(state.unreachable)
    # Without a leader, no replica can be in sync.
    behind = {
        key: nodes
        for key, nodes in absent.items()
        if state.partitions[key].leader >= 0 or not nodes & explained
    }
    if lagging := {node for nodes in behind.values() for node in nodes} - explained:
        fix = "after a restart, wait for them to catch up; otherwise check the broker's log, disk and network"
        if throttle := _throttle(state):
            fix += f"; replication is throttled ({throttle})"
        yield _cause(
            state, behind, lagging, AREA, f"replicas on {named_brokers(lagging)} are out of sync", fix
        )
    yield from _full_directories(state.directories)
    if state.adding:
        yield _reassigning(state, state.adding)
    elif state.adding is not None:
        yield from _leftover_throttles(state)


def _absent(partition: Partition) -> set[int]:
    """Return the replicas that are offline or out of sync."""
    in_sync = set(partition.in_sync) - set(partition.offline) if partition.leader >= 0 else set()
    return set(partition.replicas) - in_sync


def _cause(
    state: Replication,
    absent: Mapping[TopicPartition, set[int]],
    nodes: set[int],
    area: str,
    finding: str,
    fix: str,
) -> Finding:
    offline, rejecting, reduced = [], [], []
    for key in (key for key, each in absent.items() if each & nodes):
        partition = state.partitions[key]
        required = integer(state.topic_configs.get(key[0]), "min.insync.replicas") or 1
        if partition.leader < 0:
            offline.append(key)
        elif len(partition.in_sync) < min(required, len(partition.replicas)):
            rejecting.append(key)
        else:
            reduced.append(key)
    effects = (
        (offline, "without a leader"),
        (rejecting, "below min.insync.replicas, rejecting writes with acks=all"),
        (reduced, "under-replicated"),
    )
    evidence = "; ".join(
        f"{counted(len(keys), 'partition')} {effect} ({named_partitions(keys)})"
        for keys, effect in effects
        if keys
    )
    return Finding(area, FATAL if offline or rejecting else WARNING, finding, evidence, fix)


def _full_directories(directories: Collection[LogDir]) -> Iterator[Finding]:
    for each in directories:
        if 0 <= each.usable_bytes < each.total_bytes * DISK_FREE_MIN:
            yield Finding(
                "disk",
                WARNING,
                f"the disk of broker {each.broker} is nearly full",
                f"{each.usable_bytes / each.total_bytes:.0%} of {each.directory} is free",
                "rpk cluster logdirs describe --aggregate-into topic --sort-by-size shows usage by topic; "
                "free space with rpk topic trim-prefix or a shorter retention.ms",
            )


def _reassigning(state: Replication, adding: Mapping[TopicPartition, Collection[int]]) -> Finding:
    evidence, fix = (
        named_partitions(adding),
        "kafka-reassign-partitions.sh --list shows it, and --cancel reverts it",
    )
    finding = f"the reassignment of {counted(len(adding), 'partition')} has not finished"
    if down := {node for nodes in adding.values() for node in nodes if node not in state.live}:
        evidence += f"; it waits for {named_brokers(down)}, which the cluster cannot reach"
        fix = f"start {named_brokers(down)}; {fix}"
    elif throttle := _throttle(state):
        evidence += f"; it is throttled ({throttle})"
        fix = f"raise the limit with kafka-reassign-partitions.sh --execute --additional --throttle; {fix}"
    return Finding("operations", WARNING, finding, evidence, fix)


def _throttled_brokers(state: Replication) -> dict[int, str]:
    """Return the throttle setting of each broker that has one. Some releases hide its value."""
    return {
        node: f"{name}={configs[name]}" if configs[name] else name
        for node, configs in state.broker_configs.items()
        for name in THROTTLED_RATES
        if name in configs and integer(configs, name) != _UNLIMITED
    }


def _throttle(state: Replication) -> str:
    brokers = _throttled_brokers(state)
    return f"{brokers[min(brokers)]} on {named_brokers(brokers)}" if brokers else ""


def _leftover_throttles(state: Replication) -> Iterator[Finding]:
    """Report throttled topics. A broker's rate has no effect without them."""
    topics = [name for name, each in state.topic_configs.items() if any(map(each.get, THROTTLED_REPLICAS))]
    if topics and (throttle := _throttle(state)):
        yield Finding(
            "operations",
            WARNING,
            f"replication of {named(topics)} is throttled, although no reassignment is in progress",
            f"{throttle}; a replica that falls out of sync may never catch up",
            f"for each topic: rpk topic alter-config {topics[0]} --delete {' --delete '.join(THROTTLED_REPLICAS)}",
        )
