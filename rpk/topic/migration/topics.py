"""Keeps the destination's topics in step with the source's: creation, partition counts and identity.

All state is in the destination: a topic's `import.source` config, and its end offsets.
"""

import re
import shlex
from typing import TYPE_CHECKING

from engine.model.topic_properties import IMPORT_SOURCE
from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.errors import TOPIC_ALREADY_EXISTS, UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.out.errors import OperationFailed, RpkError, UsageError, results_or_raise
from rpk.topic.copy_destination import Destination
from rpk.topic.copy_reader import Extent
from rpk.topic.produce_limits import topic_configs

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.config.run import Run
    from rpk.config.settings import Settings

SCHEMAS_TOPIC = "_schemas"
_BROKER_TOPICS = re.compile(
    r"__consumer_offsets|__transaction_state|__share_group_state|__remote_log_metadata|_schemas"
    r"|_redpanda\..*|_redpanda_e2e_probe|__amazon_msk_canary|__confluent\.support\.metrics|_confluent_balancer_.*"
    r"|_confluent-(command|license|metrics|telemetry-metrics|metadata-auth|link-metadata|tier-state|quotas)"
)


def belongs_to_brokers(topic: Topic) -> bool:
    """Return whether a topic holds the state of its cluster. That of ksqlDB, Connect or Debezium is application data."""
    return topic.internal or _BROKER_TOPICS.fullmatch(topic.name) is not None


def import_sources(client: KafkaClient, names: Sequence[str]) -> dict[str, str]:
    """Return the `import.source` of those topics that are being imported. Raises RpkError."""
    sources: dict[str, str] = {}
    for name, configs in results_or_raise(
        client.configs.describe(TOPIC, names, keys=[IMPORT_SOURCE]) if names else {}
    ).items():
        sources.update((name, each.value) for each in configs if each.name == IMPORT_SOURCE and each.value)
    return sources


def extents(client: KafkaClient, keys: Collection[TopicPartition]) -> dict[TopicPartition, Extent | RpkError]:
    """Return the offsets or the error of each partition. Raises RpkError if the cluster is unavailable."""
    errors: dict[TopicPartition, RpkError] = {}

    def offsets(time: int, *, committed: bool = False) -> dict[TopicPartition, int]:
        times = {key: time for key in keys if key not in errors}
        listed = client.offsets.list(times, read_committed=committed, partial=True) if times else {}
        errors.update((key, each) for key, each in listed.items() if isinstance(each, RpkError))
        return {key: each.offset for key, each in listed.items() if not isinstance(each, RpkError)}

    starts, ends, stables = offsets(EARLIEST), offsets(LATEST), offsets(LATEST, committed=True)
    return {
        key: errors.get(key) or Extent(starts[key], max(starts[key], min(stables[key], ends[key])), ends[key])
        for key in keys
    }


def forced_cutover(topic: str, destination: Settings) -> str:
    """Return the command that makes a copy writable as it is."""
    return shlex.join(
        ("rpk", "topic", "cutover", topic, "--force", "--to-profile", destination.profile or "NAME")
    )


def source_changed(topic: str, change: str, destination: Settings) -> RpkError:
    """Return the error for a copy that no longer is a prefix of its source."""
    return OperationFailed(
        f"the copy of {topic} has stopped",
        cause=change,
        hint=f"delete {topic} in the destination and copy it again, or keep it with {forced_cutover(topic, destination)}",
        name="SOURCE_CHANGED",
    )


class TopicSet:
    """The topics of one import. A topic that fails is stopped, and the others continue."""

    def __init__(
        self,
        target: Run,
        source: KafkaClient,
        destination: KafkaClient,
        names: Sequence[str] | None,
        timeout_s: float,
    ) -> None:
        """`names` is None for all topics but the brokers' own, including those created later."""
        self._target = target
        self._source = source
        self._destination = destination
        self._names = names
        self._timeout_s = timeout_s
        self.active: dict[str, int] = {}
        """The partition count of each topic that is being copied."""
        self.stopped: dict[str, RpkError | None] = {}
        """Why each other topic stopped; None after its cutover."""
        self.deleted: set[str] = set()
        """The stopped topics that the source no longer has."""
        self.missing: set[TopicPartition] = set()
        """The partitions that a dry run would create."""

    @property
    def partitions(self) -> list[TopicPartition]:
        return [(name, index) for name, count in self.active.items() for index in range(count)]

    def stop(self, name: str, error: RpkError | None) -> None:
        self.active.pop(name, None)
        self.stopped[name] = error
        if error is not None and self.active:
            self._target.out.warning(str(error.as_json()["message"]))

    def sync(self, *, dry_run: bool) -> None:
        """Create the missing topics and partitions. Raises RpkError if a cluster is unavailable."""
        self.missing = set()
        metadata = self._source.metadata(None if self._names is None else ())
        listed = [each.name for each in metadata.topics if not belongs_to_brokers(each)]
        if not (names := sorted({*(self._names or listed), *self.active} - self.stopped.keys())):
            return
        originals = self._source.find_topics(names)
        copies = {each.name: each for each in self._destination.metadata(names).topics if each.partitions}
        sources = import_sources(self._destination, list(copies))
        for name, original in originals.items():
            if name in self.active and name in copies and name not in sources:
                self.stop(name, None)
            elif name in sources and (origin := sources[name].rpartition(":")[0]) != str(metadata.cluster_id):
                problem = f"{name} is imported from cluster {origin}, but the selected source is {metadata.cluster_id}"
                self.stop(name, UsageError(problem, hint="name the source with --profile"))
            elif isinstance(original, RpkError):
                if name in sources and original.code == UNKNOWN_TOPIC_OR_PARTITION:
                    self.deleted.add(name)
                    self.stop(
                        name,
                        source_changed(name, "the topic was deleted in the source", self._target.settings),
                    )
                else:
                    self.stop(name, original)
            elif name in copies or name not in self.active:  # a vanished copy fails in its partitions
                try:
                    identity = f"{metadata.cluster_id}:{original.topic_id}"
                    self._sync_topic(original, identity, copies.get(name), sources.get(name), dry_run=dry_run)
                except RpkError as error:
                    # A topic that another copy has just created is found by the next call.
                    if error.retryable or error.code == TOPIC_ALREADY_EXISTS:
                        raise
                    self.stop(name, error)

    def _sync_topic(
        self, original: Topic, identity: str, copy: Topic | None, source: str | None, *, dry_run: bool
    ) -> None:
        name, count = original.name, len(original.partitions)
        present = 0 if copy is None else len(copy.partitions)
        if copy is None:
            self._source.renew(self._timeout_s)
            destination = Destination(self._target, self._destination, name, self._timeout_s, dry_run=dry_run)
            destination.create_for_import(original, topic_configs(self._source, name), identity)
        elif source is None or present > count:
            raise OperationFailed(
                f"topic {name} already exists in the destination",
                cause="it is not being imported"
                if source is None
                else "it has more partitions than the source",
                hint="if it has not been cut over, delete it there and copy it again",
                name="DESTINATION_CONFLICT",
            )
        elif source != identity:
            raise source_changed(name, "the source topic was recreated", self._target.settings)
        elif present < count:
            error = self._destination.topics.set_partitions({name: count}, validate_only=dry_run)[name]
            if error is not None and error.name != "INVALID_PARTITIONS":  # another copy was faster
                raise error
        if dry_run:
            self.missing.update((name, index) for index in range(present, count))
        self.active[name] = count
