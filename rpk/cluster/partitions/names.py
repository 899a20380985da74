"""Parsing of topics, partitions (`[[ns/]topic/]partition`) and broker ids on the command line."""

from collections.abc import Sequence

from rpk.out.errors import UsageError

NAMESPACE = "kafka"


def parse_topic(text: str) -> tuple[str, str]:
    """Parse `ns/topic` or `topic` into (ns, topic)."""
    namespace, slash, topic = text.rpartition("/")
    return (namespace if slash else NAMESPACE), topic


def parse_partition(text: str, topics: Sequence[str]) -> tuple[str, str, int]:
    """Parse `[[ns/]topic/]P` into (ns, topic, partition). Without a topic, `topics` must contain exactly one."""
    name, slash, number = text.rpartition("/")
    if not number.isascii() or not number.isdigit():
        raise UsageError(f"{text}: {number!r} is not a partition", hint="for example orders/3")
    if not slash:
        if len(topics) != 1:
            raise UsageError(
                f"{text}: missing topic", hint="specify exactly one topic, or use TOPIC/PARTITION"
            )
        name = topics[0]
    return (*parse_topic(name), int(number))


def node_id(text: str) -> int:
    """Parse a broker id. Raises UsageError."""
    if not text.isascii() or not text.isdigit():
        raise UsageError(
            f"{text!r} is not a broker id", hint="list the IDs with rpk redpanda admin brokers list"
        )
    return int(text)
