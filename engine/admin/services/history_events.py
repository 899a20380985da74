"""Turns what happens in the cluster into entries of the history: outages, config changes and deleted topics."""

import json
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from engine.base.conditions import SUBJECTS_MAX, TEXT_CHARS_MAX, Resource
from engine.base.pace import paced
from engine.config.cluster_config import CLUSTER_PROPERTIES, ClusterConfig, masked_value
from engine.config.url_credentials import mask_setting
from engine.controller.tables.brokers import Broker
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.records import Record
from engine.controller.tables.topics import TopicConfigsSet, TopicCreated, TopicDeleted, TopicMetadata
from engine.kafka.config_entries import TopicEntries
from engine.model.ids import TopicId
from engine.rpc.messages import ActiveCondition, ConditionPeriod, ConfigChange, Event

if TYPE_CHECKING:
    from engine.controller.runtime import Controller

BROKER_DOWN = "broker_down"
TOPIC_DELETED = "topic_deleted"
CHANGES_MAX = 50
"""Changed configs kept for one entry."""
PARTITIONS_PER_ITERATION = 2_000


def _entry(
    kind: str,
    area: str,
    summary: str,
    event: Event,
    *,
    subject: str = "",
    resource: Resource = "cluster",
    severity: str = "info",
    cause: str = "",
    fix: str = "",
) -> ConditionPeriod:
    """Return an entry whose times the history sets."""
    row = ActiveCondition(kind, area, severity, resource, subject, summary, cause, fix, 0, 0, 1, [])
    return ConditionPeriod(row, 0, 0, event)


def brokers_down(shards: Sequence[Broker], cause: str, *, is_stopped: bool = False) -> ConditionPeriod:
    """Return the entry for shards of one host."""
    first, nodes = shards[0], sorted(int(each.node_id) for each in shards)
    return _entry(
        BROKER_DOWN,
        "broker",
        f"broker {', '.join(map(str, nodes))} was down",
        Event(nodes=nodes, host=first.rpc.host if first.rpc else first.host, is_stopped=is_stopped),
        subject=str(first.host_key),
        severity="warning",
        cause=cause,
        fix="if this was not planned, read the broker's log and the host's system log of that time",
    )


class Outages:
    """Finds the brokers that are down and the partitions without a leader.

    Both must be so in two samples in a row, which leaves out elections, new topics and this broker's own start.
    """

    def __init__(self, controller: Controller) -> None:
        self._controller = controller
        self._down: set[int] = set()
        self._leaderless: dict[int, str] = {}
        """The topic of each leaderless partition, by log id."""
        self._epoch = -1
        self._outage: dict[int, str] = {}
        """All partitions that have been leaderless since the last sample in which none was."""
        self._fewest_up = 0

    async def sample(self) -> list[ConditionPeriod]:
        """Return an entry for each host with brokers that are down, and one for all leaderless partitions."""
        controller = self._controller
        brokers = list(controller.brokers.values())
        down = {int(each.node_id) for each in brokers if not controller.is_running(each.node_id)}
        was_down, self._down = self._down, down
        if not self._watches_for_its_host(brokers):
            self._leaderless, self._outage, self._epoch = {}, {}, -1
            return []
        was_leaderless = self._leaderless
        if (controller.epoch, down) != (self._epoch, was_down):
            self._epoch = controller.epoch
            self._leaderless = await self._find_leaderless()
        hosts: dict[object, list[Broker]] = {}
        for each in brokers:
            if each.node_id in down and each.node_id in was_down:
                hosts.setdefault(each.host_key, []).append(each)
        entries = [brokers_down(shards, "no response to other brokers") for shards in hosts.values()]
        lasting = {log_id: topic for log_id, topic in self._leaderless.items() if log_id in was_leaderless}
        if not lasting:
            self._outage = {}
            return entries
        up = len(brokers) - len(down)
        self._fewest_up = min(self._fewest_up, up) if self._outage else up
        self._outage |= lasting
        return [*entries, self._partitions_entry(len(brokers))]

    def _watches_for_its_host(self, brokers: Sequence[Broker]) -> bool:
        """Whether this is its host's first running shard: the others would only repeat its work."""
        own = self._controller.brokers.get(self._controller.node_id)
        return own is not None and not any(
            each.host_key == own.host_key and each.node_id < own.node_id and each.node_id not in self._down
            for each in brokers
        )

    async def _find_leaderless(self) -> dict[int, str]:
        controller, found = self._controller, {}
        topics = list(controller.topics.values())
        partitions = ((topic.name, each) for topic in topics for each in topic.partitions)
        async for name, partition in paced(partitions, PARTITIONS_PER_ITERATION):
            leader = controller.leader_of(partition).node_id
            if (leader < 0 or leader in self._down) and not partition.disabled:
                found[partition.log_id] = name
        return found

    def _partitions_entry(self, broker_count: int) -> ConditionPeriod:
        count = len(self._outage)
        topics = [name for name, _ in Counter(self._outage.values()).most_common(SUBJECTS_MAX)]
        return _entry(
            "partitions_unavailable",
            "partitions",
            f"{count} partition{'' if count == 1 else 's'} had no leader",
            Event(topics=topics, partition_count=count),
            severity="critical",
            cause=f"broker {self._controller.node_id} reached {self._fewest_up} of {broker_count} brokers",
            fix="a partition needs a majority of its replicas: see which brokers were down at that time",
        )


def change_of(
    record: Record,
    offset: int,
    controller: Controller,
    config: ClusterConfig,
    was_deleted: Callable[[str], bool],
) -> ConditionPeriod | None:
    """Return the entry for a controller record that is about to be applied, if the history lists such records."""

    def about_topic(
        kind: str, name: str, summary: str, changes: Sequence[ConfigChange] = ()
    ) -> ConditionPeriod:
        event = Event(offset=offset, changes=list(changes))
        return _entry(kind, "topics", summary, event, subject=name, resource="topic")

    match record:
        case TopicDeleted():
            name = controller.topic_by_id[TopicId(record.topic_id)].name
            return about_topic(TOPIC_DELETED, name, f"topic {name} was deleted")
        case TopicCreated(name=name) if was_deleted(name):
            return about_topic("topic_recreated", name, f"topic {name} was created again")
        case TopicConfigsSet():
            topic = controller.topic_by_id[TopicId(record.topic_id)]
            if changes := _topic_changes(topic, record.configs, controller, config)[:CHANGES_MAX]:
                summary = f"the configs of topic {topic.name} were changed"
                return about_topic("topic_config_changed", topic.name, summary, changes)
        case ClusterConfigChanged():
            if changes := list(_cluster_changes(record, controller.cluster_config))[:CHANGES_MAX]:
                event = Event(offset=offset, changes=changes)
                return _entry("cluster_config_changed", "settings", "cluster properties were changed", event)
    return None


def _topic_changes(
    topic: TopicMetadata, configs: Mapping[str, str], controller: Controller, config: ClusterConfig
) -> list[ConfigChange]:
    old, new = (
        {entry.name: entry.value for entry in TopicEntries(controller, config.values).of(each)}
        for each in (topic, replace(topic, configs=configs))
    )
    return [
        ConfigChange(name, _text(mask_setting(old.get(name))), _text(mask_setting(new.get(name))))
        for name in sorted(old.keys() | new.keys())
        if old.get(name) != new.get(name)
    ]


def _cluster_changes(record: ClusterConfigChanged, overrides: Mapping[str, object]) -> Iterator[ConfigChange]:
    for name in sorted({*record.upserts, *record.removes}):
        # This release cannot tell whether a property that it does not know is a secret.
        if (entry := CLUSTER_PROPERTIES.get(name)) is not None:
            old: Any = overrides.get(name, entry.default)
            new = record.upserts.get(name, entry.default)
            if old != new:
                yield ConfigChange(name, _text(masked_value(name, old)), _text(masked_value(name, new)))


def _text(value: object) -> str:
    return (value if isinstance(value, str) else json.dumps(value))[:TEXT_CHARS_MAX]
