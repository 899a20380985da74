"""Finds conditions in the cluster's metadata: conflicting addresses, blocked operations and poor placement.

The checks are pure. Each yields the problems that exist now; `engine.node.cluster_monitor` reports them.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from engine.base.conditions import Kind, Resource
from engine.controller.decisions.force_recovery import recovery_command, with_down_shards
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.racks import allowed_racks, describe, misplaced_nodes
from engine.controller.tables.brokers import Broker, count_hosts
from engine.controller.tables.state import ClusterState
from engine.controller.tables.versions import next_version

logger = logging.getLogger(__name__)

NEARLY_FULL = 0.9
LISTED_MAX = 20
IMBALANCE_MIN = 3
"""Fewer misplaced leaders or replicas than this are not worth a report."""


class Problem(NamedTuple):
    """The arguments of one `Kind.report`."""

    kind: Kind
    subject: str
    cause: str
    fix: str | None = None


def _kind(
    name: str,
    area: str,
    summary: str,
    fix: str,
    *,
    after_s: float,
    resource: Resource = "cluster",
    is_about_broker: bool = False,
) -> Kind:
    return Kind(
        name=name,
        area=area,
        summary=summary,
        fix=fix,
        logger=logger,
        resource=resource,
        after_s=after_s,
        log_level=logging.INFO,
        is_about_broker=is_about_broker,
    )


SHARED_ADDRESS = Kind(
    name="duplicate_advertised_address",
    area="network",
    summary="several brokers advertise the same Kafka address {subject}, so clients reach only one of them",
    fix="give each broker its own address in redpanda.advertised_kafka_api (rpk redpanda config set), and restart it",
    logger=logger,
    critical=True,
)
REPLACED_BROKER = Kind(
    name="replaced_broker_still_registered",
    area="brokers",
    summary="broker {subject} was replaced by a broker with a new id, and is still a member",
    fix="rpk cluster brokers decommission {subject} --force --wait",
    logger=logger,
    after_s=5.0,
    explains=("nodes_down", "under_replicated_partitions", "rpc_handshake_refused", "rpc_caller_refused"),
    log_level=logging.INFO,
    is_about_broker=True,
)
MAINTENANCE = _kind(
    "maintenance_mode_left_on",
    "brokers",
    "broker {subject} is still in maintenance mode",
    "when the work on it is done: rpk cluster maintenance disable {subject}",
    after_s=60.0,
    is_about_broker=True,
)
DECOMMISSION_BLOCKED = _kind(
    "decommission_blocked",
    "brokers",
    "the decommission of broker {subject} cannot finish: no broker can take its replicas",
    "start or add a broker, lower the topics' replication.factor, or cancel with rpk cluster brokers recommission {subject}",
    after_s=10.0,
    is_about_broker=True,
)
MOVE_BLOCKED = _kind(
    "partition_move_blocked",
    "partitions",
    "partition moves cannot finish because their destination, broker {subject}, is down",
    "start that broker, or rpk cluster partitions move-cancel --node {subject}",
    after_s=20.0,
    is_about_broker=True,
)
MOVE_SOURCE_DOWN = _kind(
    "partition_move_source_down",
    "partitions",
    "partition moves cannot finish because their source, broker {subject}, is down",
    "start that broker, as cancelling the moves does not restore the partitions",
    after_s=20.0,
    is_about_broker=True,
)
BALANCER_STALLED = _kind(
    "partition_balancer_stalled",
    "partitions",
    "the partition balancer finds no broker for the replicas of full or unavailable brokers",
    "add a broker or free disk space; rpk cluster partitions balancer-status has the details",
    after_s=20.0,
)
MIXED_VERSIONS = _kind(
    "mixed_versions",
    "upgrade",
    "an upgrade is unfinished: the brokers run different releases, with an older one on {subject}",
    "finish it with rpk cluster upgrade, or roll the other brokers back",
    after_s=90.0,
)
VERSION_HELD = _kind(
    "cluster_version_held",
    "upgrade",
    "the features of the installed release are off because features_auto_enable is false",
    "once no rollback is needed: rpk cluster config set features_auto_enable true",
    after_s=60.0,
)
PARTITION_LIMIT = _kind(
    "partitions_near_limit",
    "limits",
    "the cluster is at or near its partition limit",
    "delete unused topics, add brokers, or rpk cluster config set topic_partitions_per_shard N",
    after_s=0.0,
)
OUTSIDE_RACKS = _kind(
    "replicas_outside_racks",
    "partitions",
    "topic {subject} has replicas outside its placement.racks that do not move",
    "start or add brokers in those racks, or rpk topic alter-config {subject} --delete placement.racks",
    after_s=30.0,
    resource="topic",
)
SINGLE_RACK = _kind(
    "replicas_in_one_rack",
    "partitions",
    "topic {subject} has partitions whose replicas are all in one rack",
    "move a replica of each to another rack: rpk cluster partitions move {subject} -p PARTITION:BROKER,BROKER,...",
    after_s=15.0,
    resource="topic",
)
SHARED_HOST = _kind(
    "replicas_share_host",
    "partitions",
    "topic {subject} has partitions with several replicas on one host, which fail together",
    "rpk cluster partitions balance separates them if another host is up and has room; otherwise start or add a "
    "host, or lower the topic's replication.factor",
    after_s=0.0,
    resource="topic",
)
LEADERS_UNBALANCED = _kind(
    "leader_balancer_off",
    "partitions",
    "leadership stays unbalanced because the leader balancer is off",
    "rpk cluster config set enable_leader_balancer true",
    after_s=20.0,
)
EMPTY_BROKER = _kind(
    "broker_without_replicas",
    "partitions",
    "broker {subject} has no partitions because automatic balancing is off",
    "rpk cluster partitions balance",
    after_s=20.0,
    is_about_broker=True,
)


def address_problems(state: ClusterState, alive: Collection[int]) -> Iterator[Problem]:
    """Find live brokers that share a Kafka address, and dead brokers whose RPC address a live one has."""
    brokers = state.brokers.by_id.values()
    live = [broker for broker in brokers if broker.node_id in alive]
    advertisers = defaultdict(list)
    for broker in live:
        for endpoint in broker.endpoints:
            if endpoint.port:
                advertisers[endpoint].append(broker.node_id)
    for endpoint, nodes in advertisers.items():
        if len(nodes) > 1:
            address = f"{endpoint.host}:{endpoint.port}"
            listener = f" for listener {endpoint.name}" if endpoint.name else ""
            yield Problem(SHARED_ADDRESS, address, f"brokers {_list(nodes)} advertise {address}{listener}")
    owners = {broker.rpc: broker.node_id for broker in live}
    for broker in brokers:
        rpc = broker.rpc
        if rpc is not None and rpc in owners and broker.node_id not in alive:
            yield Problem(
                REPLACED_BROKER,
                str(broker.node_id),
                f"it is down, and broker {owners[rpc]} now has its address {rpc.host}:{rpc.port}, "
                "as after a start with an empty data directory",
                _removal_fix(state, broker, alive),
            )


def _removal_fix(state: ClusterState, broker: Broker, alive: Collection[int]) -> str:
    """Return the next step to remove a replaced broker, with its host if all of that is down."""
    shards = [node for node, each in state.brokers.by_id.items() if each.host_key == broker.host_key]
    is_whole = len(shards) > 1 and not any(node in alive for node in shards)
    target = broker.host_key if is_whole else broker.node_id
    if all(each.draining for each in state.brokers.of(shards if is_whole else [broker.node_id])):
        return f"rpk cluster brokers decommission-status {target} shows what its removal is waiting for"
    return f"rpk cluster brokers decommission {target} --force --wait"


def decommission_problems(
    state: ClusterState, alive: Collection[int], stuck: Iterable[tuple[str, int]]
) -> Iterator[Problem]:
    """Find decommissions with replicas that have no destination. `stuck` is `MovePlan.stuck`."""
    brokers = state.brokers.by_id
    partitions = [
        topic.partitions[index]
        for name, index in stuck
        if (topic := state.topics.by_name.get(name)) is not None and index < len(topic.partitions)
    ]
    staying = [node for node, broker in brokers.items() if not broker.draining]
    down = [node for node in staying if node not in alive]
    unit, remaining = "host" if state.brokers.sharded else "broker", count_hosts(state.brokers.of(staying))
    for node in brokers.keys() - staying:
        held = [partition for partition in partitions if node in partition.replicas]
        if not held:
            continue
        if disabled := sum(partition.disabled for partition in held):
            cause = f"{disabled} of its partitions are disabled, and disabled partitions do not move"
            yield Problem(DECOMMISSION_BLOCKED, str(node), cause, "rpk cluster partitions enable TOPIC --all")
            continue
        factor = max(len(partition.replicas) for partition in held)
        yield Problem(
            DECOMMISSION_BLOCKED,
            str(node),
            f"{len(held)} partition(s) with up to {factor} replicas need another live {unit} with disk space in "
            f"an allowed rack; {remaining} {unit}(s) remain" + (f"; down: {_list(down)}" if down else ""),
        )


def move_problems(state: ClusterState, alive: Collection[int]) -> Iterator[Problem]:
    """Find partition moves that wait for a dead broker. A cancellation helps only if the sources have a majority."""
    sources: Counter[int] = Counter()
    destinations: Counter[int] = Counter()
    for _, partition in state.topics.moving_partitions():
        # After a cancellation, `previous` names the abandoned destinations.
        voters = partition.forced or partition.initial_voters or partition.previous
        down = [node for node in voters if node not in alive]
        if 2 * len(down) >= len(voters):
            sources.update(down)
        else:
            destinations.update(set(partition.replicas).difference(partition.previous, alive))
    command = recovery_command(with_down_shards(state, sources, alive))
    fix = (
        f"{MOVE_SOURCE_DOWN.fix}; if it is permanently lost, give up the records that only it had: {command}"
    )
    for node, count in sources.items():
        cause = f"{count} moving partition(s) have no majority without broker {node}"
        yield Problem(MOVE_SOURCE_DOWN, str(node), cause, fix)
    for node, count in destinations.items():
        yield Problem(MOVE_BLOCKED, str(node), f"{count} replica(s) are moving to broker {node}")


def version_problems(
    state: ClusterState, releases: Mapping[int, str], properties: Mapping[str, object]
) -> Iterator[Problem]:
    """Find unfinished upgrades. `releases` has the release of each broker that has reported one."""
    brokers = state.brokers.by_id
    versions = {
        node: (broker.versions.latest, releases[node]) for node, broker in brokers.items() if node in releases
    }
    if len(set(versions.values())) > 1:
        newest = max(versions.values(), key=lambda each: (each[0], _release_order(each[1])))
        # The subject changes with each upgraded broker, so an upgrade that progresses is never reported.
        older = [node for node, version in versions.items() if version != newest]
        yield Problem(
            MIXED_VERSIONS,
            f"broker {_list(older)}",
            "; ".join(
                f"broker {node} runs {release} (cluster versions up to {latest})"
                for node, (latest, release) in sorted(versions.items())
            ),
        )
    elif properties.get("features_auto_enable") is False:
        active = state.features.version
        if next_version(active, [broker.versions for broker in brokers.values()]) is not None:
            yield Problem(
                VERSION_HELD, "", f"cluster version {active} is active, and all brokers support a later one"
            )


def capacity_problems(
    state: ClusterState, alive: Collection[int], properties: Mapping[str, object]
) -> Iterator[Problem]:
    """Find a nearly exhausted partition limit, and brokers that stay empty."""
    held = Counter(state.topics.replicas_by_node)
    staying = [node for node, broker in state.brokers.by_id.items() if not broker.draining]
    limit = Limits.of(properties).partitions_per_shard
    if held.total() >= limit * len(staying) * NEARLY_FULL > 0:
        yield Problem(
            PARTITION_LIMIT,
            "",
            f"{len(staying)} broker(s) hold {held.total()} replicas, and topic_partitions_per_shard allows {limit} each",
        )
    most = max(held.values(), default=0)
    if properties.get("partition_autobalancing_mode") == "off" and most >= IMBALANCE_MIN:
        for node in staying:
            if node in alive and not held[node]:
                cause = f"another broker has {most} replicas, and partition_autobalancing_mode is off"
                yield Problem(EMPTY_BROKER, str(node), cause)


def leader_problems(leaders: Sequence[int], misplaced: int) -> Iterator[Problem]:
    """Find unbalanced leadership while the leader balancer is off.

    `leaders` has each partition's leader, and `misplaced` counts the leaderships that the balancer would move.
    """
    if misplaced >= IMBALANCE_MIN and misplaced * 5 >= len(leaders):
        busiest, count = Counter(leaders).most_common(1)[0]
        yield Problem(
            LEADERS_UNBALANCED,
            "",
            f"enable_leader_balancer is false; {misplaced} of {len(leaders)} partitions are not led by their "
            f"preferred replica, and broker {busiest} leads {count}",
        )


def rack_problems(state: ClusterState) -> Iterator[Problem]:
    """Find topics that violate their `placement.racks`, or that the loss of one rack or host puts at risk."""
    yield from _host_problems(state)
    racks: dict[int, str | None] = {node: broker.rack for node, broker in state.brokers.by_id.items()}
    rack_count = len(set(racks.values()) - {None})
    for topic in state.topics.by_name.values():
        if allowed := allowed_racks(topic.configs):
            outside = misplaced_nodes(state, topic.configs)
            count = sum(not outside.isdisjoint(partition.replicas) for partition in topic.partitions)
            if count and not any(partition.previous for partition in topic.partitions):
                cause = f"{count} partition(s) have replicas outside {describe(allowed)}"
                yield Problem(OUTSIDE_RACKS, topic.name, cause)
        elif rack_count > 1:
            exposed = [
                partition.index
                for partition in topic.partitions
                if len(partition.replicas) > 1
                and (rack := racks.get(partition.replicas[0])) is not None
                and all(racks.get(node) == rack for node in partition.replicas)
            ]
            if exposed:
                cause = f"the cluster has {rack_count} racks, but these partitions use one: {_list(exposed)}"
                yield Problem(SINGLE_RACK, topic.name, cause)


def _host_problems(state: ClusterState) -> Iterator[Problem]:
    colocated = state.brokers.colocated
    for topic in state.topics.by_name.values() if state.brokers.sharded else ():
        # The risk lasts until the repairing move has finished.
        exposed = [
            each.index
            for each in topic.partitions
            if colocated(each.replicas) or (each.previous and colocated(each.previous))
        ]
        if exposed:
            listed = _list(exposed[:LISTED_MAX]) + (", ..." if len(exposed) > LISTED_MAX else "")
            yield Problem(
                SHARED_HOST,
                topic.name,
                f"{len(exposed)} partition(s) have replicas that share a host: partition {listed}",
            )


def _release_order(release: str) -> list[int]:
    return [int(part) for part in release.removeprefix("v").split(".") if part.isdecimal()]


def _list(numbers: Iterable[int]) -> str:
    return ", ".join(map(str, sorted(numbers)))
