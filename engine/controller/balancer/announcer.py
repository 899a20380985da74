"""Announces what this broker serves, which is all that Metadata and health know about its leaderships.

An announcement is derived from the table that serves requests. Leadership changes trigger one at once. A continuous
scan catches the states without such an event: a replica that failed, was closed, never opened or never won an election.
"""

from collections.abc import Iterator
from itertools import islice

from engine.controller.leaders import NO_LEADER
from engine.controller.members.gossip import Gossip
from engine.controller.runtime import Controller
from engine.controller.tables.topics import PartitionMetadata
from engine.partition.manager import PartitionManager
from engine.partition.partition import Partition

SCANNED_MAX = 1_000
"""Partitions checked in one step of the scan."""
EXPECTED_LEADER_S = 5.0
"""How long other brokers may direct clients to a preferred leader that does not serve its partition yet."""


class Announcer:
    """Keeps this broker's gossiped leaderships equal to the partitions that it serves. Event loop thread only."""

    def __init__(self, controller: Controller, partitions: PartitionManager, gossip: Gossip) -> None:
        self._controller = controller
        self._partitions = partitions
        self._gossip = gossip
        self._unscanned: Iterator[tuple[str, int]] = iter(())
        self._expected_since: dict[int, float] = {}
        """When partitions were first found to wait for this broker as their first leader, by log id."""
        self._expected_before: dict[int, float] = {}
        """The value of `_expected_since` at the end of the previous scan."""

    def announce(self, partition: Partition) -> None:
        """Announce the state of a replica that leads, or has just ceased to."""
        log_id, group = partition.log.log_id, partition.group
        if self._partitions.get(*partition.topic_partition) is not partition:
            self._gossip.stopped_leading(log_id, partition.leader_epoch)
            return
        in_sync = {self._controller.node_id} if group is None else set(group.followers.in_sync())
        if partition.failed:
            # It stays the leader, so that clients get the storage error instead of a timeout.
            in_sync.discard(self._controller.node_id)
        self._gossip.lead(log_id, partition.leader_epoch, in_sync)

    def scan(self, now: float) -> None:
        """Correct the announcements of the next `SCANNED_MAX` partitions."""
        topics = self._controller.topics
        step = list(islice(self._unscanned, SCANNED_MAX))
        if not step:
            self._expected_before, self._expected_since = self._expected_since, {}
            self._unscanned = (
                (topic.name, each.index) for topic in list(topics.values()) for each in topic.partitions
            )
            step = list(islice(self._unscanned, SCANNED_MAX))
        for name, index in step:
            topic = topics.get(name)
            if topic is not None and index < len(topic.partitions):
                self._check(name, topic.partitions[index], now)

    def _check(self, topic: str, assignment: PartitionMetadata, now: float) -> None:
        node_id, log_id = self._controller.node_id, assignment.log_id
        known = self._controller.leaders.get(log_id)
        if known.node_id == node_id and node_id in assignment.holders:
            partition = self._partitions.get(topic, assignment.index)
            if partition is None:
                self._gossip.stopped_leading(log_id, known.term)
            elif partition.failed != known.has_failed:
                self.announce(partition)
        elif known is NO_LEADER and assignment.leader == node_id:
            since = self._expected_since[log_id] = self._expected_before.get(log_id, now)
            if now - since >= EXPECTED_LEADER_S:
                self._gossip.stopped_leading(log_id, NO_LEADER.term)  # any leader's term overrides it
