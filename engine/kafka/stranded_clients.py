"""Decides when a broker that is cut off from the cluster disconnects a client, so that it tries another broker.

librdkafka repeats Metadata and FindCoordinator requests on its most recently used connection until it finds the
new leader, which this broker never learns. Clients of unreplicated partitions stay, because the other brokers
report those partitions as leaderless.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING
from uuid import UUID

from engine.controller.standing import Standing
from engine.kafka.metadata_builder import find_topic

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import TopicMetadata

METADATA_LOOKUPS_MAX = 8
"""Metadata requests for topics that it cannot serve, after which a cut-off broker closes a connection."""
COORDINATOR_LOOKUPS_MAX = 3
"""The limit for FindCoordinator requests, which clients repeat less often."""
LOOKUPS_WITH_SIBLINGS_MAX = 3
"""Lookups of both kinds after which Metadata responses omit `useless_siblings`."""
CLOSE_REASON = "this broker is isolated from the cluster: request metadata from another broker"


def misses_leaders(controller: Controller) -> bool:
    """Whether this broker probably misses leader changes.

    Contact with a majority does not rule that out: if only inbound connections fail, responses arrive but no
    announcements. Such a broker leads no replicated partition, and misses the controller leader or its own successors.
    """
    standing = controller.standing
    if standing is Standing.MINORITY:
        return True
    leads, awaits_successor = _replicated_leadership(controller, controller.epoch)
    return not leads and (awaits_successor or standing is Standing.ISOLATED)


@lru_cache(maxsize=1)
def _replicated_leadership(controller: Controller, _epoch: int) -> tuple[bool, bool]:
    """Return whether this broker leads a replicated partition and, if not, whether one of its partitions has a
    quorum but no known successor to a leader that stepped down. The result holds for one metadata epoch.
    """
    awaits_successor = False
    for topic in controller.topics.values() if len(controller.brokers) > 1 else ():
        for partition in topic.partitions:
            if len(partition.replicas) > 1 and controller.node_id in partition.replicas:
                leader = controller.leader_of(partition)
                if leader.node_id == controller.node_id:
                    return True, False
                if leader.node_id < 0 <= leader.term and not awaits_successor:
                    awaits_successor = controller.reaches_majority(partition.replicas)
    return False, awaits_successor


def can_serve(controller: Controller, requested: Sequence[str | UUID] | None) -> bool:
    """Whether a cut-off broker is of use to a client that requests these topics.

    A request without names does not show which topics the client uses, so any topic counts.
    """
    if not requested:
        return any(_can_serve_topic(controller, topic) for topic in controller.topics.values())
    topics = (find_topic(controller, item) for item in requested)
    return all(topic is not None and _can_serve_topic(controller, topic) for topic in topics)


def useless_siblings(controller: Controller, requested: Sequence[str | UUID]) -> set[int]:
    """Return the other shards of this host that lead no partition of these topics.

    They are cut off too. A disconnected client would alternate between them for as long as it knows them.
    """
    own = controller.brokers.get(controller.node_id)
    shards: set[int] = {
        node for node, each in controller.brokers.items() if own and each.host_key == own.host_key
    }
    topics = filter(None, (find_topic(controller, item) for item in requested))
    leaders = {controller.leader_of(each).node_id for topic in topics for each in topic.partitions}
    return shards - leaders - {controller.node_id}


def _can_serve_topic(controller: Controller, topic: TopicMetadata) -> bool:
    """Whether this broker leads the whole topic, or reaches the leader of an unreplicated partition."""
    return all(controller.leader_of(each).node_id == controller.node_id for each in topic.partitions) or any(
        len(each.replicas) == 1 and controller.is_running(controller.leader_of(each).node_id)
        for each in topic.partitions
    )
