"""Decides which of a topic's configs survive an AlterConfigs request, which replaces the others."""

from collections.abc import Collection, Mapping

from engine.controller.decisions.topic_configs import (
    REMOTE,
    REMOTE_DEFAULTS,
    first_enabled,
    object_storage_config,
)
from engine.model.topic_config import STORAGE_MODE, TOPIC_PROPERTIES, parse_topic_config

_DIRECTIONS = tuple(REMOTE_DEFAULTS)
_BOTH = "remote.storage.enable"


def replaced_configs(
    stored: Mapping[str, str], requested: Mapping[str, str], named: Collection[str]
) -> dict[str, str]:
    """Return the topic's new configs. `named` has the request's names, including those with null values."""
    kept: dict[str, str] = {}
    tiering: dict[str, str] = {}
    for name, value in stored.items():
        match TOPIC_PROPERTIES[name].rules.on_replace if name in TOPIC_PROPERTIES else "reset":
            case "keep":
                kept[name] = value
            case "protection" if name not in named and parse_topic_config(name, value) is False:
                kept[name] = value
            case "tiering" if name not in requested and not (name in named and _enables_tiering(name, value)):
                tiering[name] = value
    was_local = stored.get(STORAGE_MODE) == "local"
    return {**kept, **_kept_tiering(tiering, requested, named, was_local=was_local), **requested}


def _enables_tiering(name: str, value: str) -> bool:
    """A null value removes only such configs: it must neither start uploads nor end the cloud mode."""
    return parse_topic_config(name, value) in (True, "tiered")


def _kept_tiering(
    omitted: Mapping[str, str], requested: Mapping[str, str], named: Collection[str], *, was_local: bool
) -> Mapping[str, str]:
    """Return the tiering configs with which the request's switches take effect, and nothing else changes."""
    switches = {name: bool(first_enabled(requested, (name,))) for name in REMOTE if name in requested}
    if switches.get(_BOTH) is False:
        return {}
    if not switches or (all(switches.values()) and omitted.get(STORAGE_MODE) != "local"):
        return omitted
    # The mode and Kafka's switch would override the request, so each direction gets its own switch instead.
    kept = {name: omitted[name] for name in _DIRECTIONS if name in omitted}
    if _BOTH not in requested and requested.get(STORAGE_MODE, "unset") == "unset":
        for name in _DIRECTIONS:
            if name not in named and object_storage_config(omitted, (name,) if was_local else (name, _BOTH)):
                kept[name] = "true"
            elif first_enabled(kept, (name,)):
                del kept[name]  # the local mode had suppressed it
    return kept
