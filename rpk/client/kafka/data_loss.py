"""The statement of which records a change of topic configs, or of their cluster defaults, deletes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.client.kafka.config_changes import plan
from rpk.out.colour import is_terminal
from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.configs import Change, Config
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


def topic_losses(configs: Sequence[Config], requested: Sequence[Change]) -> list[str]:
    """Return what the changes delete in a topic. `configs` need their synonyms, and are empty if unknown."""
    defaults = {each.name: inherited_value(each) for each in configs}
    losses = []
    for change, row in zip(requested, plan(configs, requested), strict=True):
        new = defaults.get(change.name) if row["new"] is None else row["new"]
        losses.append(config_loss(change.name, row["old"], new))
    return list(filter(None, losses))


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
