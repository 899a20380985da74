"""Samples all consumer groups in batches, and keeps sampling the suspicious ones. The rules are in `group_checks`."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.groups import OFFSETS_TOPIC
from rpk.client.kafka.model import EARLIEST, LATEST, by_topic
from rpk.client.kafka.protocol import assigned_partitions, subscribed_topics
from rpk.config.run import Run
from rpk.doctor import group_checks
from rpk.doctor.group_checks import AREA, GroupHistory, GroupMember, GroupSample, Retention
from rpk.doctor.survey import PARTITIONS_MAX, describe_configs, integer, merged
from rpk.doctor.transaction_checks import open_transactions
from rpk.group.lag_causes import PartitionOffsets
from rpk.group.stalls import offset_holders

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import TopicPartition
    from rpk.client.kafka.protocol import Message
    from rpk.config.settings import Settings
    from rpk.doctor.survey import Survey

GROUPS_MAX = 500
WATCH_S = 11.0
"""How long a suspicious group is sampled: more than two of the clients' default commit intervals."""
INTERVAL_S = 0.5
_UNSTABLE_OFFSET_COMMIT = 88
_SUBJECT = "consumer groups"


def sample_groups(survey: Survey, settings: Settings, restarts: Mapping[str, str]) -> list[GroupHistory]:
    """Return the history of each group. Takes up to WATCH_S, but only while a group is suspicious.

    restarts: the brokers' evidence for each group whose consumers keep restarting.
    """
    sampler = _Sampler(survey)
    first = sampler.sample(sampler.names)
    histories = _with_offsets(survey, settings, first, restarts)
    # Consumers may have committed since the first sample, which was taken before the logs' start offsets.
    for name, sample in sampler.sample(name for name, each in histories.items() if each.outside_log).items():
        histories[name].samples.append(sample)
    started_s = time.monotonic()
    watched = [name for name, each in histories.items() if each.is_suspicious]
    while watched and time.monotonic() - started_s < WATCH_S:
        time.sleep(INTERVAL_S)
        samples = sampler.sample(watched)
        for name in watched:
            if name in samples:
                histories[name].samples.append(samples[name])
                histories[name] = histories[name]._replace(seconds=time.monotonic() - started_s)
            else:
                del histories[name]  # deleted, or its coordinator moved
        watched = [name for name in samples if histories[name].is_suspicious]
    ends = survey.offsets(
        AREA, {key for each in histories.values() if each.is_behind for key in each.offsets}, LATEST
    )
    _discount_markers(survey, settings, histories, lambda each: each.stalled_by_restarts)
    return _with_causes(survey, [each._replace(ends=ends) for each in histories.values()])


def _with_causes(survey: Survey, histories: list[GroupHistory]) -> list[GroupHistory]:
    """Add the transactions that hold offsets, and the retention limits of partitions that overtook a group."""
    transactions = open_transactions(survey) if any(each.held for each in histories) else []
    count = sum(topic == OFFSETS_TOPIC for topic, _ in survey.partitions)
    limits = _retention(survey, {min(each.overtaken) for each in histories if each.overtaken})
    return [
        each._replace(
            holders=offset_holders(each.name, transactions, count) if each.held else (),
            retention=limits.get(min(each.overtaken)) if each.overtaken else None,
        )
        for each in histories
    ]


def _retention(survey: Survey, keys: Collection[TopicPartition]) -> dict[TopicPartition, Retention]:
    grouped = survey.by_leader(keys)

    def send(node: int, connection: Connection) -> dict[TopicPartition, Retention]:
        topics = by_topic(grouped[node])
        configs = describe_configs(connection, TOPIC, list(topics), ("retention.ms", "retention.bytes"))
        request = [{"topic": name, "partitions": indexes} for name, indexes in topics.items()]
        sizes = {
            (topic.name, each.partition_index): each.partition_size
            for directory in connection.call("DescribeLogDirs", 4, lowest=1, topics=request).results
            for topic in directory.topics
            for each in topic.partitions
        }
        return {
            key: Retention(
                integer(values, "retention.ms"), integer(values, "retention.bytes"), sizes.get(key)
            )
            for key in grouped[node]
            if isinstance(values := configs.get(key[0]), dict)
        }

    return merged(survey.call(AREA, "retention limits", send, grouped))


def _without_member(sample: GroupSample, indexes: Mapping[str, Iterable[int]]) -> set[TopicPartition]:
    """Return the subscribed partitions that a stable group has not assigned. An unknown format assigns none."""
    if sample.state != "Stable" or not (assigned := sample.assigned):
        return set()
    topics = {topic for each in sample.members for topic in each.topics}
    return {(topic, index) for topic in topics for index in indexes.get(topic, ())} - assigned


def _with_offsets(
    survey: Survey, settings: Settings, first: Mapping[str, GroupSample], restarts: Mapping[str, str]
) -> dict[str, GroupHistory]:
    """Start each group's history with the bounds of its partitions and the age of its pending records."""
    committed = sorted({key for sample in first.values() for key in sample.committed})
    indexes = by_topic(survey.partitions)
    unassigned = {name: _without_member(sample, indexes) for name, sample in first.items()}
    others = sorted({key for each in unassigned.values() for key in each}.difference(committed))
    keys = [
        *survey.limit(AREA, "partitions with committed offsets", committed, PARTITIONS_MAX),
        *survey.limit(AREA, "unassigned partitions", others, PARTITIONS_MAX),
    ]
    starts, ends = survey.offsets(AREA, keys, EARLIEST), survey.offsets(AREA, keys, LATEST)
    lagging = {
        key
        for name, sample in first.items()
        for key, offset in sample.committed.items()
        if (sample.members or name in restarts) and offset < ends.get(key, 0)
    }
    # Records behind an open transaction are not pending: the transaction has its own finding.
    stable = survey.offsets(AREA, lagging, LATEST, read_committed=True)
    late = _first_younger(survey, stable, group_checks.LATE_S)
    overdue = _first_younger(survey, stable, group_checks.OVERDUE_S)
    histories = {}
    for name, sample in first.items():
        offsets = {
            key: PartitionOffsets(offset, starts[key], ends[key], stable.get(key))
            for key, offset in sample.committed.items()
            if key in starts and key in ends
        }
        unread = {
            key: count
            for key in unassigned[name] & starts.keys() & ends.keys()
            if (count := ends[key] - max(starts[key], sample.committed.get(key, 0))) > 0
        }
        histories[name] = GroupHistory(
            name, [sample], offsets, late, overdue, unread=unread, restarts=restarts.get(name, "")
        )
    _discount_markers(survey, settings, histories, lambda each: each.waiting(each.late))
    return histories


def _first_younger(
    survey: Survey, stable: Mapping[TopicPartition, int], age_s: float
) -> dict[TopicPartition, int]:
    """Return the offset below which each partition's records are readable and older than `age_s`."""
    offsets = survey.offsets(AREA, stable, int((time.time() - age_s) * 1000))
    return {key: stable[key] if offset < 0 else min(offset, stable[key]) for key, offset in offsets.items()}


def _discount_markers(
    survey: Survey,
    settings: Settings,
    histories: dict[str, GroupHistory],
    select: Callable[[GroupHistory], Collection[TopicPartition]],
) -> None:
    """Discount lag that consists of transaction markers and aborted records, which consumers never commit."""
    run = Run()
    run.settings = settings
    until_s = time.monotonic() + WATCH_S
    for history in histories.values():
        if not (keys := [key for key in select(history) if not history.offsets[key].empty]):
            continue
        if time.monotonic() >= until_s:
            survey.omit(
                AREA, "the lag of some groups", "there was no time to tell records from transaction markers"
            )
            for key in keys:
                del history.offsets[key]
            continue
        # Imported here, because a healthy cluster does not need the consumer.
        from rpk.group.diagnosis import mark_empty_ranges

        history.offsets.update(mark_empty_ranges(run, {key: history.offsets[key] for key in keys}))


class _Sampler:
    """Lists the groups once, and then samples them with a few requests per coordinator."""

    def __init__(self, survey: Survey) -> None:
        self._survey = survey
        listed = merged(survey.call(AREA, _SUBJECT, self._list))
        self._groups = {name: each for name, each in listed.items() if each[1] in ("", "classic", "consumer")}
        """The coordinator and type of each group."""
        if others := len(listed) - len(self._groups):
            survey.omit(AREA, f"share and streams groups ({others})", "check each with rpk group why")
        self.names = survey.limit(AREA, "groups", sorted(self._groups), GROUPS_MAX)

    @staticmethod
    def _list(node: int, connection: Connection) -> dict[str, tuple[int, str]]:
        response = connection.call("ListGroups", 5)
        if response.error_code:
            raise broker_error(response.error_code, f"cannot list the groups of broker {node}")
        return {each.group_id: (node, (each.group_type or "").lower()) for each in response.groups}

    def sample(self, names: Iterable[str]) -> dict[str, GroupSample]:
        """Return the state, members and committed offsets of the groups, omitting those that fail."""
        grouped: dict[int, list[str]] = {}
        for name in names:
            grouped.setdefault(self._groups[name][0], []).append(name)

        def send(node: int, connection: Connection) -> dict[str, GroupSample]:
            described = self._describe(connection, grouped[node])
            committed = self._committed(connection, list(described)) if described else {}
            unstable = _unstable(connection, described)
            return {
                name: described[name]._replace(committed=offsets, unstable=unstable.get(name, frozenset()))
                for name, offsets in committed.items()
            }

        return merged(self._survey.call(AREA, _SUBJECT, send, grouped))

    def _describe(self, connection: Connection, names: list[str]) -> dict[str, GroupSample]:
        samples = {}
        if classic := [name for name in names if self._groups[name][1] != "consumer"]:
            for group in self._successful(connection.call("DescribeGroups", 5, groups=classic).groups):
                is_consumer = group.protocol_type == "consumer"
                members = [
                    _member(
                        each,
                        assigned_partitions(each.member_assignment) if is_consumer else (),
                        subscribed_topics(each.member_metadata) if is_consumer else (),
                    )
                    for each in group.members
                ]
                samples[group.group_id] = GroupSample(group.group_state, members, {})
        if modern := [name for name in names if self._groups[name][1] == "consumer"]:
            for group in self._successful(
                connection.call("ConsumerGroupDescribe", 1, group_ids=modern).groups
            ):
                members = [
                    _member(
                        each,
                        (
                            (part.topic_name, index)
                            for part in each.assignment.topic_partitions
                            for index in part.partitions
                        ),
                        each.subscribed_topic_names,
                    )
                    for each in group.members
                ]
                samples[group.group_id] = GroupSample(group.group_state, members, {})
        return samples

    def _committed(self, connection: Connection, names: list[str]) -> dict[str, dict[TopicPartition, int]]:
        if connection.supports("OffsetFetch", 8):  # KIP-709
            groups = [{"group_id": name, "topics": None} for name in names]
            response = connection.call("OffsetFetch", 8, groups=groups)
            return {each.group_id: _offsets(each) for each in self._successful(response.groups)}
        return {
            name: _offsets(each)
            for name in names
            for each in self._successful(
                [connection.call("OffsetFetch", 7, lowest=2, group_id=name, topics=None)]
            )
        }

    def _successful(self, groups: Iterable[Message]) -> Iterable[Message]:
        for group in groups:
            if group.error_code:
                self._survey.omit(
                    AREA, "some consumer groups", broker_error(group.error_code, "cannot describe them")
                )
            else:
                yield group


def _unstable(
    connection: Connection, groups: Mapping[str, GroupSample]
) -> dict[str, frozenset[TopicPartition]]:
    """Fetch the offsets of the assigned partitions as a consumer does, and return those that a transaction holds."""
    request = [
        {
            "group_id": name,
            "topics": [
                {"name": topic, "partition_indexes": each} for topic, each in by_topic(assigned).items()
            ],
        }
        for name, sample in groups.items()
        if (assigned := sample.assigned)
    ]
    if not request or not connection.supports("OffsetFetch", 8):
        return {}
    return {
        group.group_id: frozenset(
            (topic.name, each.partition_index)
            for topic in group.topics
            for each in topic.partitions
            if each.error_code == _UNSTABLE_OFFSET_COMMIT
        )
        for group in connection.call("OffsetFetch", 8, groups=request, require_stable=True).groups
    }


def _member(member: Message, assigned: Iterable[TopicPartition], topics: Iterable[str]) -> GroupMember:
    client = f"{member.client_id} at {member.client_host.lstrip('/')}"
    return GroupMember(member.member_id, client, frozenset(assigned), frozenset(topics))


def _offsets(group: Message) -> dict[TopicPartition, int]:
    return {
        (topic.name, each.partition_index): each.committed_offset
        for topic in group.topics
        for each in topic.partitions
        if not each.error_code and each.committed_offset >= 0
    }
