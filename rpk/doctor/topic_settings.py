"""Rules for topic settings and replica placements that cannot work as intended. Pure."""

from collections import Counter
from typing import TYPE_CHECKING

from rpk.client.kafka.groups import OFFSETS_TOPIC
from rpk.cluster.health.finding import WARNING, Finding
from rpk.doctor.survey import Configs, integer, named, named_partitions
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from rpk.client.kafka.model import Metadata

AREA = "topic"
TOPIC_KEYS = ("min.insync.replicas", "max.message.bytes", "placement.racks")
IMBALANCE_FACTOR = 1.8
IMBALANCE_MIN = 8
"""A broker is overloaded if it leads IMBALANCE_FACTOR times its share, and this many partitions more."""


def setting_findings(
    metadata: Metadata,
    topic_configs: Mapping[str, Configs],
    broker_configs: Mapping[int, Configs],
    *,
    is_apache_kafka: bool,
) -> Iterator[Finding]:
    """Report each kind of problem once, with the topics that have it."""
    yield from _min_insync(metadata, topic_configs, is_apache_kafka=is_apache_kafka)
    yield from _message_size(topic_configs, broker_configs)
    if is_apache_kafka:
        yield from _offsets_topic(metadata, broker_configs)


def _min_insync(
    metadata: Metadata, configs: Mapping[str, Configs], *, is_apache_kafka: bool
) -> Iterator[Finding]:
    short = [
        (topic, required)
        for topic in metadata.topics
        if (required := integer(configs.get(topic.name), "min.insync.replicas") or 0)
        > topic.replication_factor
        > 0
    ]
    if not short:
        return
    topic, required = short[0]
    replicas, alter = topic.replication_factor, f"rpk topic alter-config {topic.name} --set"
    fix = f"{alter} min.insync.replicas={max(1, replicas - 1)}"
    if required <= len(metadata.brokers):
        target = min(required + 1, len(metadata.brokers))
        more = (
            "add replicas with kafka-reassign-partitions.sh"
            if is_apache_kafka
            else f"{alter} replication.factor={target}"
        )
        fix = f"{more}, or {fix}"
    yield Finding(
        AREA,
        WARNING,
        f"min.insync.replicas exceeds the replication factor of {named(each.name for each, _ in short)}",
        f"{topic.name} requires {required} and has {counted(replicas, 'replica')}, so writes with acks=all get fewer "
        "copies than required"
        + (", and older releases of Apache Kafka reject them" if is_apache_kafka else ""),
        fix,
    )


def _message_size(
    topic_configs: Mapping[str, Configs], broker_configs: Mapping[int, Configs]
) -> Iterator[Finding]:
    # replica.fetch.max.bytes is no limit: a fetch always returns its first batch (KIP-74).
    limits = [
        (limit, node)
        for node, each in broker_configs.items()
        if (limit := integer(each, "socket.request.max.bytes"))
    ]
    if not limits:
        return
    limit, node = min(limits)
    names = [
        name for name, each in topic_configs.items() if (integer(each, "max.message.bytes") or 0) > limit
    ]
    if names:
        yield Finding(
            AREA,
            WARNING,
            f"max.message.bytes of {named(names)} exceeds the largest request that brokers accept",
            f"{names[0]} allows {topic_configs[names[0]]['max.message.bytes']} bytes, but broker {node} disconnects "
            f"clients whose requests exceed socket.request.max.bytes ({limit})",
            f"raise the brokers' limit, or rpk topic alter-config {names[0]} --set max.message.bytes={limit}",
        )


def one_rack(
    metadata: Metadata, configs: Mapping[str, Configs], *, is_apache_kafka: bool
) -> Iterator[Finding]:
    """Report replicated partitions that a single rack holds although the cluster has several."""
    racks = {each.node_id: each.rack for each in metadata.brokers if each.rack}
    if len(set(racks.values())) < 2:
        return
    exposed = {
        (topic.name, each.index): each.replicas
        for topic in metadata.topics
        if not configs.get(topic.name, {}).get("placement.racks")
        for each in topic.partitions
        if len(each.replicas) > 1
        and racks.keys() >= set(each.replicas)
        and len({racks[node] for node in each.replicas}) == 1
    }
    if exposed:
        (topic, index), replicas = min(exposed.items())
        other = next(node for node, rack in racks.items() if rack != racks[replicas[0]])
        targets = ",".join(map(str, (*replicas[:-1], other)))
        yield Finding(
            AREA,
            WARNING,
            f"all replicas of {counted(len(exposed), 'partition')} are in one rack",
            f"{named_partitions(exposed)}; {topic}/{index} is unavailable if rack {racks[replicas[0]]} fails",
            "move a replica of each to another rack with kafka-reassign-partitions.sh"
            if is_apache_kafka
            else f"move a replica of each to another rack: rpk cluster partitions move {topic} -p {index}:{targets}",
        )


def _offsets_topic(metadata: Metadata, broker_configs: Mapping[int, Configs]) -> Iterator[Finding]:
    topic, brokers = metadata.topic(OFFSETS_TOPIC), len(metadata.brokers)
    required = min(integer(each, "offsets.topic.replication.factor") or 0 for each in broker_configs.values())
    if topic is None and required > brokers:
        yield Finding(
            AREA,
            WARNING,
            f"consumer groups cannot work, because {OFFSETS_TOPIC} cannot be created",
            f"offsets.topic.replication.factor is {required}, but the cluster has {counted(brokers, 'live broker')}",
            f"start more brokers, or set offsets.topic.replication.factor={brokers} in server.properties and restart",
        )
    elif topic is not None and topic.replication_factor == 1 < brokers:
        yield Finding(
            AREA,
            WARNING,
            f"{OFFSETS_TOPIC} has only one replica",
            "while any broker is down, the groups that it coordinates cannot consume",
            "add replicas with kafka-reassign-partitions.sh",
        )


def leader_imbalance(metadata: Metadata, *, is_balancer_on: bool, is_apache_kafka: bool) -> Iterator[Finding]:
    """Report a broker that leads far more than its share, unless the balancer will correct that."""
    if is_balancer_on and not is_apache_kafka:
        return
    partitions = [each for topic in metadata.topics for each in topic.partitions if each.replicas]
    if (overloaded := _overloaded([each.leader for each in partitions], len(metadata.brokers))) is None:
        return
    if not is_apache_kafka:
        cause, fix = "enable_leader_balancer is false", "rpk cluster config set enable_leader_balancer true"
    elif _overloaded([each.replicas[0] for each in partitions], len(metadata.brokers)):
        cause = "the first replicas, which are the preferred leaders, are spread unevenly"
        fix = "spread the replicas with kafka-reassign-partitions.sh"
    elif not is_balancer_on:
        cause = "auto.leader.rebalance.enable is false"
        fix = f"kafka-leader-election.sh --bootstrap-server {metadata.brokers[0].address} --election-type preferred --all-topic-partitions"
    else:
        return
    node, led = overloaded
    yield Finding(
        "leaders", WARNING, f"broker {node} leads {led} of {len(partitions)} partitions", cause, fix
    )


def _overloaded(leaders: list[int], brokers: int) -> tuple[int, int] | None:
    """Return the busiest broker and the number of partitions that it leads, if that is far above its share."""
    for node, led in Counter(each for each in leaders if each >= 0).most_common(1):
        share = len(leaders) / brokers
        if led >= max(share * IMBALANCE_FACTOR, share + IMBALANCE_MIN):
            return node, led
    return None
