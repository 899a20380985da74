"""Compares the effective configs of imported topics with those that their sources have now."""

from typing import TYPE_CHECKING, NamedTuple

from engine.model.topic_config import SCHEMA_CHECKS, SCHEMA_CONTEXT, schema_context
from engine.model.topic_properties import TOPIC_PROPERTIES
from rpk.client.kafka.configs import SET, TOPIC, Change
from rpk.out.errors import OperationFailed, results_or_raise
from rpk.out.wording import listed
from rpk.topic import copy_configs

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.out.selection import Selection
    from rpk.topic.copy_configs import Configs


_VALIDATION_SWITCHES = {name for switches in SCHEMA_CHECKS.values() for name, _ in switches}


class Difference(NamedTuple):
    """A config whose effective value differs between a topic and its copy."""

    topic: str
    name: str
    source: str
    destination: str | None
    """None if the destination does not know the config."""
    is_corrected: bool
    refusal: str = ""
    """Why the destination rejected the source's value."""

    @property
    def deletes_records(self) -> bool:
        """Whether the destination's value deletes records that the source's keeps."""
        return self.destination is not None and copy_configs.deletes_more(
            self.name, self.source, self.destination
        )

    @property
    def skips_validation(self) -> bool:
        """Whether the destination accepts records that the source's schema validation rejects."""
        return self.name in _VALIDATION_SWITCHES and self.source.lower() == "true"


def differences(topic: str, source: Configs, destination: Configs, replicas: int) -> Iterator[Difference]:
    """Yield the differences that matter to a copy with this replication factor. Pure."""
    wanted = copy_configs.inherited(source, replicas, same_cluster=False)
    for name, config in source.items():
        rules = copy_configs.rules(name)
        if config.value is None or rules.on_copy == "never":
            continue
        known = TOPIC_PROPERTIES.get(name)
        if config.is_default and (known is None or known.inert or name not in destination):
            continue  # a default of the source's implementation
        if (
            rules.on_migration == "own_default"
            and config.source == "DEFAULT_CONFIG"
            and destination[name].is_default
        ):
            continue
        present = destination[name].value if name in destination else None
        if present is None or _canonical(name, present) != _canonical(name, config.value):
            # min.insync.replicas may exceed the copy's replicas.
            is_corrected = wanted.get(name) == config.value or rules.on_migration in ("follow", "lifetime")
            yield Difference(topic, name, config.value, present, is_corrected)


def _canonical(name: str, text: str) -> object:
    """Return a value that is equal for all spellings that brokers use, such as 0.5 and 0.50."""
    if name == SCHEMA_CONTEXT:
        return schema_context({name: text})
    if name == "cleanup.policy":
        return frozenset(map(str.strip, text.split(",")))
    if text.lstrip("-").isdecimal():
        return -1 if int(text) < 0 and copy_configs.is_lifetime(name) else int(text)
    try:
        return float(text)
    except ValueError:
        return text.lower().replace("uncompressed", "none")


def reconcile(
    source: KafkaClient, destination: KafkaClient, names: Sequence[str], *, dry_run: bool
) -> list[Difference]:
    """Give the copies their sources' configs where possible, and return all differences. Raises RpkError."""
    originals, copies = _describe(source, names), _describe(destination, names)
    old, new = (
        {each.name: each for each in client.metadata(names).topics} for client in (source, destination)
    )
    found: list[Difference] = []
    for topic in sorted(originals.keys() & copies.keys()):
        replicas = new[topic].replication_factor
        found += differences(topic, originals[topic], copies[topic], replicas)
        if replicas < (required := old[topic].replication_factor):
            found.append(
                Difference(topic, "replication.factor", str(required), str(replicas), is_corrected=False)
            )
    # One config per request, because a broker rejects all changes of a topic if it rejects one.
    refusals: dict[tuple[str, str], str] = {}
    for name in sorted({each.name for each in found if each.is_corrected}):
        changes = {
            each.topic: [Change(name, SET, each.source)]
            for each in found
            if each.is_corrected and each.name == name
        }
        for topic, error in destination.configs.alter(TOPIC, changes, validate_only=dry_run).items():
            if error is not None and error.retryable:
                raise error
            if error is not None:
                refusals[topic, name] = error.cause or error.message
    return [
        each._replace(is_corrected=False, refusal=refusal)
        if (refusal := refusals.get((each.topic, each.name)))
        else each
        for each in found
    ]


def _describe(client: KafkaClient, names: Sequence[str]) -> dict[str, Configs]:
    described = results_or_raise(client.configs.describe(TOPIC, names) if names else {})
    return {topic: {each.name: each for each in configs} for topic, configs in described.items()}


def check_remaining(found: Sequence[Difference], destination: Selection) -> None:
    """Raise OperationFailed if a difference that remains would delete records, or admit invalid ones."""
    if losses := [each for each in found if each.deletes_records and not each.is_corrected]:
        raise OperationFailed(
            "the destination would delete records that the source keeps",
            cause="; ".join(sentences(losses, dry_run=False)),
            hint=f"give both topics the same value with {destination.command('topic', 'alter-config')} in the "
            "destination or rpk topic alter-config in the source, and run the command again",
            name="DESTINATION_CONFLICT",
        )
    if unchecked := [each for each in found if each.skips_validation and not each.is_corrected]:
        raise OperationFailed(
            "the destination would accept records that the source's schema validation rejects",
            cause="; ".join(sentences(unchecked, dry_run=False)),
            hint="enable the validation in the destination's cluster or disable it on the source's topic, and run the command again",
            name="DESTINATION_CONFLICT",
        )


def sentences(found: Iterable[Difference], *, dry_run: bool) -> Iterator[str]:
    """Describe the differences, with one sentence for all topics that share one."""
    topics: dict[Difference, list[str]] = {}
    for each in found:
        topics.setdefault(each._replace(topic=""), []).append(each.topic)
    for each, names in topics.items():
        subject, present = f"{each.name} of topic {listed(names)}", each.destination or "unset"
        if each.is_corrected:
            yield f"{'would change' if dry_run else 'changed'} {subject} from {present} to the source's {each.source}"
        else:
            why = f": {each.refusal}" if each.refusal else ""
            yield f"{subject} is {each.source} in the source, but {present} in the destination{why}"
