"""The cluster as the client-side checks see it, what they had to leave out, and their shared wording."""

from typing import TYPE_CHECKING

from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.silent_brokers import BrokerSilent
from rpk.cluster.health.finding import NOT_CHECKED, Finding
from rpk.out.errors import NotFound, RpkError
from rpk.out.wording import counted, listed

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from rpk.client.kafka.model import Partition, TopicPartition
    from rpk.client.kafka.single_attempt import SingleAttemptClient

Configs = dict[str, str | None]

REQUEST_TIMEOUT_S = 3.0
PARTITIONS_MAX = 5000
"""The most partitions whose offsets one check requests."""
TOPICS_MAX = 1000
"""The most topics whose configs are requested."""
NAMED_MAX = 3
FINDINGS_MAX = 5
"""The most findings of one kind that are shown individually."""


class Survey:
    """A client of the brokers whose listeners passed their check, and the cluster's metadata."""

    def __init__(self, client: SingleAttemptClient, broker_configs: Mapping[int, Configs]) -> None:
        """broker_configs: omits the brokers whose configs could not be read."""
        self.client = client
        self.metadata = metadata = client.metadata()
        self.broker_configs = broker_configs
        self.partitions: dict[TopicPartition, Partition] = {
            (topic.name, each.index): each for topic in metadata.topics for each in topic.partitions
        }
        self.omissions: list[Finding] = []
        """A NOT_CHECKED entry for everything that the checks had to leave out."""

    @property
    def is_apache_kafka(self) -> bool:
        """Whether the brokers' configs identify them as Apache Kafka."""
        return any(
            "process.roles" in each or "zookeeper.connect" in each for each in self.broker_configs.values()
        )

    def omit(self, area: str, subject: str, reason: str | RpkError) -> None:
        """Record that `subject` was not checked. Only the first reason is kept."""
        if not any(each.finding == subject for each in self.omissions):
            self.omissions.append(not_checked(area, subject, reason))

    def omit_errors[K](self, area: str, subject: str, results: Mapping[K, object]) -> None:
        """Omit `subject` if a result is an error, unless the item was deleted or its broker is known to be silent:
        such brokers have one entry for all checks.
        """
        for each in results.values():
            if isinstance(each, RpkError) and not isinstance(each, NotFound | BrokerSilent):
                self.omit(area, subject, each)

    def limit[K](self, area: str, noun: str, items: Sequence[K], count_max: int) -> Sequence[K]:
        """Return the first `count_max` items, and record the rest as not checked."""
        if len(items) > count_max:
            subject = f"{len(items) - count_max} of {len(items)} {noun}"
            self.omit(area, subject, f"doctor examines at most {count_max}")
        return items[:count_max]

    def configs(self, topics: Sequence[str], keys: Sequence[str]) -> dict[str, Configs]:
        """Return the values of `keys` for each of `topics` that the user may describe."""
        names = self.limit("topic", "topics' configs", topics, TOPICS_MAX)
        try:
            results = self.client.configs.describe(TOPIC, names, keys=keys)
        except RpkError as error:
            self.omit("topic", "topic configs", error)
            return {}
        if failed := [each for each in results.values() if isinstance(each, RpkError)]:
            self.omit("topic", f"the configs of {counted(len(failed), 'topic')}", failed[0])
        return {
            name: {config.name: config.value for config in each}
            for name, each in results.items()
            if not isinstance(each, RpkError)
        }


def integer(configs: Configs | None, name: str) -> int | None:
    """Return a config's value if it is a non-negative integer."""
    text = (configs or {}).get(name) or ""
    return int(text) if text.isdecimal() else None


def not_checked(area: str, subject: str, reason: str | RpkError) -> Finding:
    """Return the entry for a check that could not run."""
    return Finding(area, NOT_CHECKED, subject, reason if isinstance(reason, str) else error_text(reason))


def error_text(error: RpkError) -> str:
    """Return an error's message with its cause."""
    return f"{error.message} ({error.cause})" if error.cause else error.message


def capped(findings: Sequence[Finding], noun: str) -> Iterator[Finding]:
    """Yield the first FINDINGS_MAX findings, and one that counts the rest and keeps their fixes."""
    yield from findings[:FINDINGS_MAX]
    if rest := findings[FINDINGS_MAX:]:
        first, count = rest[0], f"{len(rest)} more {noun}"
        summary = Finding(first.area, first.severity, count, f"the next one: {first.finding}", first.fix)
        yield summary.with_fixes_of(rest)


def named(names: Iterable[object]) -> str:
    """Join the first few names, and count the rest."""
    return listed(names, NAMED_MAX)


def named_partitions(keys: Iterable[TopicPartition]) -> str:
    """Name the first few partitions as `topic/index`."""
    return named(f"{topic}/{index}" for topic, index in sorted(keys))


def named_brokers(nodes: Iterable[int]) -> str:
    """Format broker ids, as in `broker 1` and `brokers 1, 2`."""
    ids = sorted(nodes)
    return f"broker{'' if len(ids) == 1 else 's'} {', '.join(map(str, ids))}"
