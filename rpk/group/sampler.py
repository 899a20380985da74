"""Samples consumer groups for `rpk group why`, `rpk doctor` and the console. The rules are in `lag_causes`."""

import time
from itertools import pairwise
from typing import TYPE_CHECKING

from rpk.client.kafka.groups import OFFSETS_TOPIC, offsets_partitions
from rpk.client.kafka.model import LATEST
from rpk.group.faust import Changelogs
from rpk.group.history import Bounds, GroupHistory, GroupSample
from rpk.group.lag import counted_partitions
from rpk.group.lag_causes import is_commit_per_record
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

INTERVAL_S = 0.5
EMPTY_INTERVAL_S = 0.125
"""The interval while every watched group is at times empty: a consumer that fails at once is a member only briefly."""
TIMESTAMPS_SAMPLED = 4
"""The number of consecutive timestamps of a commit log whose entries are counted."""


class Sampler:
    """Builds the histories of groups. The number of round trips does not grow with the groups."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client
        self._changelogs = Changelogs(client)
        self.group_errors: dict[str, RpkError] = {}
        """The groups of which a sample failed. Their histories are incomplete."""
        self.partition_errors: dict[TopicPartition, RpkError] = {}
        """The partitions whose offsets could not be listed."""

    def start(self, names: Sequence[str]) -> list[GroupHistory]:
        """Take the first sample of each group, and then read the bounds of its partitions."""
        groups = self._describe(names)
        samples = self._samples(groups)
        topics = {key[0] for each in samples.values() for key in each.committed}
        topics.update(*(each.topics for each in samples.values()))
        metadata = self._client.metadata(sorted({*topics, OFFSETS_TOPIC}))
        partitions = {t.name: [(t.name, each.index) for each in t.partitions] for t in metadata.topics}
        histories = []
        for group in groups:
            if (sample := samples.get(group.name)) is None:
                continue
            counted = counted_partitions(group, sample.committed, partitions)
            history = GroupHistory(group.name, [sample], counted, {}, {})
            history.commit_logs = offsets_partitions(group, metadata)
            # An assignment in an unknown format has no partitions.
            if group.state == "Stable" and group.protocol_type == "consumer" and (owners := sample.owners):
                history.unowned = {
                    key for t in sample.topics for key in partitions.get(t, ())
                } - owners.keys()
            histories.append(history)
        bounds = self._bounds(histories)
        for each in histories:
            each.before = each.after = bounds
            for keys in (each.counted, each.unowned, each.commit_logs):
                keys.difference_update(keys.difference(bounds))
        return histories

    def sample(self, histories: Sequence[GroupHistory]) -> list[GroupHistory]:
        """Add a sample to each history, and return those for which that succeeded."""
        samples = self._samples(self._describe([each.name for each in histories])) if histories else {}
        sampled = [each for each in histories if each.name in samples]
        for each in sampled:
            each.samples.append(samples[each.name])
        return sampled

    def watch(
        self, histories: Sequence[GroupHistory], seconds: float, is_suspicious: Callable[[GroupHistory], bool]
    ) -> None:
        """Sample each group while it is suspicious, for up to `seconds`. Then read the bounds again, and find the
        transactions that hold offsets.
        """
        started_s, started_ms = time.monotonic(), int(time.time() * 1000)
        watched = pending = list(filter(is_suspicious, histories))
        while pending:
            is_brief = all(any(not sample.members for sample in each.samples) for each in pending)
            left_s = started_s + seconds - time.monotonic()
            time.sleep(max(0.0, min(EMPTY_INTERVAL_S if is_brief else INTERVAL_S, left_s)))
            pending = self.sample(pending)
            elapsed_s = time.monotonic() - started_s
            for each in pending:
                each.seconds = elapsed_s
            pending = list(filter(is_suspicious, pending)) if elapsed_s < seconds else []
        if not watched:
            return
        after = {**watched[0].before, **self._bounds(watched)}
        ongoing = (
            self._client.transactions.find(states=["Ongoing"])[0] if any(g.held for g in watched) else []
        )
        ongoing.sort(key=lambda each: each.started_ms)
        for each in watched:
            each.after = after
            each.holders = [
                one.transactional_id for one in ongoing if each.commit_logs.intersection(one.partitions)
            ]
        busy = {
            log
            for each in watched
            for log in each.commit_logs
            if is_commit_per_record(each.written(log), sum(map(each.read, each.counted)), each.seconds)
        }
        entries_per_ms = self._entries_per_ms(busy, started_ms)
        for each in watched:
            each.entries_per_ms = entries_per_ms

    def count_subscriptions(self, history: GroupHistory) -> None:
        """Count the partitions that later samples have revealed. Their write rates are unknown."""
        topics = {key[0] for key in history.last.committed}.union(*(each.topics for each in history.samples))
        if topics:
            metadata = self._client.metadata(sorted(topics))
            history.counted = {(t.name, each.index) for t in metadata.topics for each in t.partitions}
            history.before = history.after = self._bounds([history])
            for keys in (history.counted, history.commit_logs):
                keys.intersection_update(history.before)

    def _entries_per_ms(self, logs: Iterable[TopicPartition], since_ms: int) -> dict[TopicPartition, int]:
        """Return the most entries that share one of each log's next timestamps. This needs no permission to read."""
        wanted = dict.fromkeys(logs, since_ms)
        starts: dict[TopicPartition, list[int]] = {key: [] for key in wanted}
        for _ in range(TIMESTAMPS_SAMPLED + 1):
            listed = self._client.offsets.list(wanted, partial=True) if wanted else {}
            wanted = {}
            for key, each in listed.items():
                if not isinstance(each, RpkError) and each.offset > max(starts[key], default=-1):
                    starts[key].append(each.offset)
                    wanted[key] = each.timestamp + 1
        return {key: max(end - start for start, end in pairwise(starts[key])) for key in wanted}

    def offsets(
        self, keys: Iterable[TopicPartition], timestamp: int, *, read_committed: bool = False
    ) -> dict[TopicPartition, int]:
        """List the offsets of the partitions that respond."""
        listed = self._client.offsets.list(
            dict.fromkeys(keys, timestamp), read_committed=read_committed, partial=True
        )
        self.partition_errors |= {key: each for key, each in listed.items() if isinstance(each, RpkError)}
        return {key: each.offset for key, each in listed.items() if not isinstance(each, RpkError)}

    def _bounds(self, histories: Iterable[GroupHistory]) -> dict[TopicPartition, Bounds]:
        keys = {key for each in histories for key in each.counted | each.unowned | each.commit_logs}
        listed = self._client.offsets.bounds(sorted(keys))
        self.partition_errors |= {key: each for key, each in listed.items() if isinstance(each, RpkError)}
        known = {
            key: each for key, each in listed.items() if not isinstance(each, RpkError) and min(each) >= 0
        }
        # In this order, ordinary writes between the requests cannot look like an open transaction.
        stable = self.offsets(known, LATEST, read_committed=True)
        return {
            key: Bounds(start, end, min(stable.get(key, end), end)) for key, (start, end) in known.items()
        }

    def _describe(self, names: Sequence[str]) -> list[GroupDescription]:
        groups = self._client.groups.describe(names)
        self.group_errors |= {each.name: error for each in groups if (error := description_error(each))}
        return self._changelogs.omit([each for each in groups if each.name not in self.group_errors])

    def _samples(self, groups: Sequence[GroupDescription]) -> dict[str, GroupSample]:
        offsets = self._client.groups.offsets_of(groups)
        samples, active = {}, {}
        for group in groups:
            if isinstance(fetched := offsets[group.name], RpkError):
                self.group_errors[group.name] = fetched
                continue
            committed = {key: each.offset for key, each in fetched.items() if not isinstance(each, RpkError)}
            sample = samples[group.name] = GroupSample(group.state, group.members, committed)
            if group.members:
                active[group] = sample.owners.keys() or committed.keys()
        for name, keys in self._client.groups.unstable(active).items():
            samples[name] = samples[name]._replace(unstable=keys)
        return samples


def description_error(group: GroupDescription) -> RpkError | None:
    """Return the error of a group that could not be described or does not exist."""
    if group.error is None and group.state == "Dead":
        hint = "list the groups with rpk group list"
        return NotFound(f"group {group.name} does not exist", hint=hint, name="GROUP_ID_NOT_FOUND")
    return group.error


def discount_markers(run: Run, group: GroupHistory, keys: Collection[TopicPartition]) -> None:
    """Discount lag that consists of transaction markers and aborted records, which consumers never commit."""
    from rpk.group.empty_ranges import without_records  # a healthy cluster does not need the consumer

    ranges = {key: range(group.position(key), group.after[key].stable) for key in keys}
    group.empty_until |= {key: ranges[key].stop for key in without_records(run, ranges)}
