"""The statement of which records a change of topic configs, or of their cluster defaults, deletes."""

import time
from typing import TYPE_CHECKING

from rpk.client.kafka.config_changes import plan
from rpk.out.colour import is_terminal
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.wording import plural

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.configs import Change, Config
    from rpk.client.kafka.model import Topic
    from rpk.out.output import Output

UNKNOWN = "?"
"""A default that the cluster does not report."""
_RECORDS = "records beyond the new {} will be deleted permanently"
_LOCAL_COPIES = "with tiered storage, records beyond the new {} will be deleted from local disks"
_LIMITS = {
    "retention.ms": _RECORDS,
    "retention.bytes": _RECORDS,
    "retention.local.target.ms": _LOCAL_COPIES,
    "retention.local.target.bytes": _LOCAL_COPIES,
    "local.retention.ms": _LOCAL_COPIES,
    "local.retention.bytes": _LOCAL_COPIES,
    "delete.retention.ms": "with compaction, tombstones beyond the new {} will be deleted permanently",
    "min.compaction.lag.ms": "with compaction, superseded records beyond the new {} will be deleted permanently",
}
"""The configs for which a smaller value deletes more, and a negative one is unlimited."""


def config_loss(key: str, old: str | None, new: str | None) -> str:
    """Return what a topic config's new value deletes, or "". None or an unrecognized value is an unknown default."""
    if old is not None and old == new:
        return ""
    old, new = (old or "").strip(), UNKNOWN if new is None else new.strip()
    if key == "cleanup.policy" and not _policies(new) <= _policies(old):
        return "the new cleanup policy may delete records that the current one keeps"
    is_inherited = key.startswith("local.retention.") and new == "-2"
    if key not in _LIMITS or (new.startswith("-") and not is_inherited):
        return ""
    if old.isdecimal() and new.isdecimal() and int(new) >= int(old):
        return ""
    return _LIMITS[key].format(key)


def _policies(text: str) -> set[str]:
    return {each.strip() for each in text.split(",")} - {""}


def property_loss(name: str, old: object, new: object) -> str:
    """Return what a cluster property's new value deletes in the topics that inherit it, or "". None is unlimited."""
    from engine.model.topic_properties import TOPIC_PROPERTIES

    key = next((key for key, each in TOPIC_PROPERTIES.items() if each.cluster_default == name), "")
    loss = config_loss(key, *("-1" if each is None else str(each) for each in (old, new)))
    return loss and f"in topics that inherit it, {loss}"


def topic_losses(
    client: KafkaClient, topic: Topic, configs: Sequence[Config], requested: Sequence[Change]
) -> list[str]:
    """Return what the changes delete in a topic. `configs` need their synonyms, and are empty if unknown.

    Counting the records can use up the client's deadline.
    """
    defaults = {each.name: inherited_value(each) for each in configs}
    losses = []
    for change, row in zip(requested, plan(configs, requested), strict=True):
        new = defaults.get(change.name) if row["new"] is None else row["new"]
        if loss := config_loss(change.name, row["old"], new):
            losses.append(loss + _extent(client, topic, change.name, (new or "").strip()))
    return losses


def _extent(client: KafkaClient, topic: Topic, key: str, new: str) -> str:
    """Return a clause with the number of records at stake; empty if the topic has none, or it is unknown."""
    if key not in ("retention.ms", "retention.bytes", "cleanup.policy"):
        return ""
    if not (total := records_max(client, [topic])[topic.name]):
        return ""
    held = f"at most {total:,} {plural(total, 'record')}"
    if key == "retention.ms" and new.isdecimal():
        limit_ms = max(0, int(time.time() * 1000) - int(new))
        if (older := records_max(client, [topic], before_ms=limit_ms)[topic.name]) is not None:
            # An old record that follows a newer one, or a transaction marker, expires only with that.
            return f"; the topic holds {held}, of which {f'up to {older:,}' if older else 'none'} expire now"
    return f"; the topic holds {held}"


def records_max(
    client: KafkaClient, topics: Sequence[Topic], *, before_ms: int | None = None
) -> dict[str, int | None]:
    """Return an upper bound of each topic's records, or of those that precede the first one at `before_ms`.

    Transaction markers and compacted records count too. None if a partition cannot be read.
    """
    keys = [(topic.name, each.index) for topic in topics for each in topic.partitions]
    try:
        bounds = client.offsets.bounds(keys)
        limits = (
            {} if before_ms is None else client.offsets.list(dict.fromkeys(keys, before_ms), partial=True)
        )
    except RpkError:
        return {topic.name: None for topic in topics}
    counts: dict[str, int | None] = {topic.name: 0 for topic in topics}
    for key in keys:
        count, ends, limit = counts[key[0]], bounds[key], limits.get(key)
        if count is None or isinstance(ends, RpkError) or isinstance(limit, RpkError):
            counts[key[0]] = None
        else:
            stop = ends[1] if limit is None or limit.offset < 0 else limit.offset
            counts[key[0]] = count + max(0, stop - ends[0])
    return counts


def inherited_value(config: Config) -> str | None:
    """Return the value that a topic config has without its override, or None if it is unknown."""
    if config.source != "DYNAMIC_TOPIC_CONFIG":
        return config.value
    for name, value, source in config.synonyms:
        if source != "DYNAMIC_TOPIC_CONFIG":
            # Apache Kafka reports these synonyms of a millisecond config in their own units.
            return None if name.endswith((".hours", ".minutes")) else value
    return None


def confirm_losses(out: Output, losses: Sequence[str], *, dry_run: bool) -> None:
    """Print the statements and, on a terminal, prompt for confirmation. Raises OperationFailed if it is declined.

    Scripts get no prompt, because shortening the retention is a common way to purge a topic.
    """
    for loss in losses:
        out.warning(loss)
    can_prompt = out.is_attended and is_terminal(out.stdin) and not (out.no_input or out.compatible)
    if losses and can_prompt and not dry_run and not out.confirm("Apply this change?"):
        raise OperationFailed("nothing was changed", name="CANCELED")
