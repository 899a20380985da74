"""Per-broker values of cluster properties: `broker_overrides`, a list of ``NODE:PROPERTY=VALUE``.

Kafka's tools set replication throttles and connection limits per broker (KIP-226). All other properties are
cluster-wide, because the replicas of a partition must agree on them.
"""

import re
import shlex
from typing import NamedTuple

from engine.config.property import PropertyValue

BROKER_OVERRIDES = "broker_overrides"
PER_BROKER = frozenset(
    {
        "kafka_connections_max",
        "kafka_connections_max_per_ip",
        "kafka_throughput_limit_node_in_bps",
        "kafka_throughput_limit_node_out_bps",
        "raft_learner_recovery_rate",
    }
)
"""Properties that can be overridden per broker."""
_ITEM = re.compile(r"([0-9]{1,10}):([a-z0-9_]{1,128})=(.{1,100})", re.ASCII)


class Override(NamedTuple):
    """One item of `broker_overrides`; `text` is the unparsed value."""

    node_id: int
    name: str
    text: str

    def __str__(self) -> str:
        return f"{self.node_id}:{self.name}={self.text}"


def parse_override(item: str) -> Override | None:
    """Parse ``NODE:PROPERTY=VALUE``, or return None if the item is malformed."""
    match = _ITEM.fullmatch(item.strip())
    return None if match is None else Override(int(match[1]), match[2], match[3].strip())


def override_key(item: str) -> str:
    """Return the ``NODE:PROPERTY`` that identifies an item."""
    override = parse_override(item)
    return item if override is None else f"{override.node_id}:{override.name}"


def overrides_error(value: PropertyValue) -> str | None:
    """Return why the value of `broker_overrides` is invalid, or None."""
    for item in value if isinstance(value, list) else []:
        override = parse_override(item)
        if override is None:
            return f"{item[:100]!r} is not NODE:PROPERTY=VALUE"
        if override.name not in PER_BROKER:
            return f"{override.name} cannot be set per broker; per-broker properties are {', '.join(sorted(PER_BROKER))}"
    return None


def describe_shadowing(listed: object, name: str) -> str | None:
    """Name the items of `broker_overrides` that shadow a property and the command that removes only those.

    Return None if there are none.
    """
    parsed = [parse_override(str(item)) for item in listed] if isinstance(listed, list) else []
    overrides = [each for each in parsed if each is not None]
    values = [f"{each.text} on broker {each.node_id}" for each in overrides if each.name == name]
    if not values:
        return None
    kept = ",".join(str(each) for each in overrides if each.name != name)
    return (
        f"{BROKER_OVERRIDES} sets {name} to {', '.join(values)}, which takes precedence over the cluster-wide "
        f"value; remove {'that override' if len(values) == 1 else 'these overrides'} with "
        f"rpk cluster config set {BROKER_OVERRIDES} {shlex.quote(kept)}"
    )
