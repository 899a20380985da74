"""The records of topics and the groups that read them, as shown before a deletion."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.data_loss import records_max
from rpk.client.kafka.group_topics import topics_read
from rpk.out.errors import RpkError
from rpk.out.wording import counted, listed, plural

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic

GROUPS_NAMED_MAX = 20


class Usage(NamedTuple):
    """The size of a topic, and the sorted names of its groups."""

    partitions: int
    records_max: int | None
    """None if a partition is unavailable."""
    groups: list[str]
    problem: str
    """Why groups may be missing."""

    @property
    def contents(self) -> str:
        """The partitions and records, as a phrase."""
        count = self.records_max
        records = "all its records" if count is None else f"at most {count:,} {plural(count, 'record')}"
        return f"{counted(self.partitions, 'partition')}, {records}"

    @property
    def readers(self) -> list[str]:
        """The statements about the groups."""
        groups = f"{counted(len(self.groups), 'consumer group')}: {listed(self.groups, GROUPS_NAMED_MAX)}"
        return [
            *([f"it is read by {groups}"] if self.groups else []),
            *([f"not all consumer groups could be checked: {self.problem}"] if self.problem else []),
        ]


def usage_of(client: KafkaClient, topics: Sequence[Topic], timeout_s: float) -> dict[str, Usage]:
    """Return the usage of each topic. Each of the three steps may wait `timeout_s` for a dead broker."""
    if not topics:
        return {}
    records = records_max(client, topics)
    groups: dict[str, set[str]] = {each.name: set() for each in topics}
    try:
        client.renew(timeout_s)
        listings, unlisted = client.groups.list()
        client.renew(timeout_s)
        readers, unchecked = topics_read(client, sorted({each.name for each in listings}))
        errors = [*unlisted.values(), *unchecked.values()]
    except RpkError as error:
        readers, errors = [], [error]
    for reader in readers:
        for name in reader.topics & groups.keys():
            groups[name].add(reader.group.name)
    problem = errors[0].message if errors else ""
    return {
        each.name: Usage(len(each.partitions), records[each.name], sorted(groups[each.name]), problem)
        for each in topics
    }
