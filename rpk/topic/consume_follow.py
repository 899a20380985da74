"""Finds the partitions that appear during a read without an end: added ones, and those of new matching topics."""

from __future__ import annotations

import math
import threading
import time
from typing import TYPE_CHECKING, Any

from confluent_kafka import KafkaException, Producer

from rpk.client.deadline import Deadline
from rpk.client.kafka.model import EARLIEST
from rpk.client.records.late_topics import DENIED, LateTopics
from rpk.client.records.librdkafka import library_error, librdkafka_settings
from rpk.config.expressions import expressions, matching
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

INTERVAL_S = 5.0
_REQUEST_S = 3.0
_NAMED_MAX = 8
"""librdkafka lists one topic or all. For more names than this, all are listed."""


def matches_internal(patterns: Sequence[str]) -> bool:
    """Return whether these expressions ask for internal topics."""
    return any(text.lstrip("^(").startswith("_") for text in patterns)


class TopicFollower:
    """Looks for new partitions in a thread, so that a slow broker does not hold up the read.

    It lists topics with librdkafka, which parses thousands of them much faster than a `KafkaClient`.
    """

    def __init__(
        self, run: Run, names: Sequence[str], partitions: Iterable[TopicPartition], *, regex: bool
    ) -> None:
        self.problem: RpkError | None = None
        """Why the last search may have missed a partition."""
        self._run = run
        self._names = list(dict.fromkeys(names))
        self._patterns = expressions(names) if regex else None
        self._known = set(partitions)
        self._is_wanted = {topic: True for topic, _ in self._known}
        self.late_topics = LateTopics(frozenset(self._is_wanted))
        self._followed: set[str] = set()
        """The topics that were handed to the read, and not dropped since."""
        self._denied: set[str] = set()
        self._deleted: list[str] = []
        """Dropped topics that the next search must forget."""
        self._found: dict[TopicPartition, int] = {}
        self._searching = threading.Lock()
        self._due_s = time.monotonic() + INTERVAL_S
        self._lister: Any = None

    def poll(self) -> dict[TopicPartition, int]:
        """Return the partitions found since the last call, with their oldest offsets. Never waits."""
        if self._found and self._searching.acquire(blocking=False):
            found = self._take_found()
            self._searching.release()
            return found
        if time.monotonic() >= self._due_s:
            self._due_s = math.inf
            threading.Thread(target=self._search, daemon=True).start()
        return {}

    def search_now(self) -> dict[TopicPartition, int]:
        """Like `poll`, but include all partitions that exist now, unless that sets `problem`."""
        self._search()
        with self._searching:
            return self._take_found()

    def take_lost(self) -> dict[str, str]:
        """Return the late topics that the read must drop, each with its warning. Never waits.

        A deleted topic is followed again if it is recreated. A denied one is not, which would repeat its records.
        """
        warnings = {}
        while self.late_topics.lost:
            topic, error = self.late_topics.lost.popitem()
            if topic not in self._followed:
                continue
            self._followed.remove(topic)
            if error.code == DENIED:
                self._denied.add(topic)
                warnings[topic] = (
                    f"the new topic {topic} may not be read ({error.cause}); the read continues without it; "
                    "to include it, allow reading it and run the command again"
                )
            else:
                self._deleted.append(topic)
                warnings[topic] = f"the new topic {topic} was deleted; the read continues without it"
        return warnings

    def _take_found(self) -> dict[TopicPartition, int]:
        found, self._found = self._found, {}
        dropped = self._denied.union(self._deleted)
        found = {key: start for key, start in found.items() if key[0] not in dropped}
        self._followed.update(topic for topic, _ in found)
        return found

    def close(self) -> None:
        """Close the connections, once a search in progress has ended."""
        self._lister = None

    def _search(self) -> None:
        with self._searching:
            started_s = time.monotonic()
            try:
                self.problem = None
                if new := self._new_partitions():
                    self._resolve(new)
            except RpkError as error:
                self.problem = error
            finally:
                self._due_s = max(started_s + INTERVAL_S, time.monotonic() + INTERVAL_S / 2)

    def _new_partitions(self) -> list[TopicPartition]:
        while self._deleted:
            deleted = self._deleted.pop()
            self._known = {key for key in self._known if key[0] != deleted}
            self._found = {key: start for key, start in self._found.items() if key[0] != deleted}
        topics = self._list()
        if self._patterns is not None:
            unseen = topics.keys() - self._is_wanted.keys()
            self._is_wanted |= dict.fromkeys(unseen, False)
            self._is_wanted |= dict.fromkeys(matching(unseen, self._patterns), True)
            # Names that come and go must not accumulate.
            if len(self._is_wanted) > 2 * len(topics):
                self._is_wanted = {name: self._is_wanted[name] for name in topics}
        return [
            (name, index)
            for name, topic in topics.items()
            if self._is_wanted.get(name) and name not in self._denied
            for index in topic.partitions
            if (name, index) not in self._known
        ]

    def _list(self) -> dict[str, Any]:
        lists_all = self._patterns is not None or len(self._names) > _NAMED_MAX
        topics: dict[str, Any] = {}
        try:
            lister = self._lister
            if lister is None:
                config = librdkafka_settings(self._run.settings)
                config |= {"allow.auto.create.topics": False, "topic.metadata.refresh.interval.ms": 300_000}
                lister = self._lister = Producer(config)
            lister.poll(0)  # runs the callbacks for errors and tokens
            for name in [None] if lists_all else self._names:
                topics |= lister.list_topics(name, timeout=_REQUEST_S).topics
        except KafkaException as error:
            raise library_error(error.args[0], "cannot look for new partitions") from error
        return topics

    def _resolve(self, new: list[TopicPartition]) -> None:
        """Find where the new partitions start. One without a leader is left to the next search."""
        from rpk.client.kafka.client import connect

        with connect(self._run, deadline=Deadline(_REQUEST_S)) as client:
            if self._patterns is not None and not matches_internal(self._names):
                # librdkafka does not tell which topics are internal.
                topics = client.metadata(sorted({name for name, _ in new})).topics
                self._is_wanted |= {topic.name: False for topic in topics if topic.internal}
            wanted = {key: EARLIEST for key in new if self._is_wanted[key[0]]}
            starts = client.offsets.list(wanted, partial=True) if wanted else {}
        for key, start in starts.items():
            if isinstance(start, RpkError):
                if start.code == DENIED and key[0] in self.late_topics:
                    self._followed.add(key[0])  # so that it is reported
                    self.late_topics.excuse(key[0], start)
                else:
                    self.problem = start
            else:
                self._known.add(key)
                self._found[key] = start.offset
