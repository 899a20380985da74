"""Every setting is either read by the engine, rejects unsupported values, or is documented as having no effect."""

import re
from functools import cache
from pathlib import Path

import pytest

from engine.config.cluster_config import CLUSTER_PROPERTIES, check_change, without_effect
from engine.config.node_config import INERT_KEYS, node_config
from engine.controller.decisions.topic_configs import check_config
from engine.kafka.broker_defaults import BROKER_CONFIGS
from engine.model.topic_config import TOPIC_PROPERTIES, format_topic_config
from engine.model.topic_properties import IMPORT_SOURCE

ENGINE = Path(__file__).parents[3] / "engine"
TABLES = (ENGINE / "config" / "properties", ENGINE / "model" / "topic_properties.py")
SOURCES = {
    path: path.read_text().replace("IMPORT_SOURCE", repr(IMPORT_SOURCE))
    for path in ENGINE.rglob("*.py")
    if not any(path.is_relative_to(table) for table in TABLES)
}
"""Everything but the tables themselves, with the constant that a table defines spelled out."""
SHOWN_ONLY = {
    ENGINE / "kafka" / "broker_defaults.py",
    ENGINE / "config" / "first_start.py",
    ENGINE / "controller" / "decisions" / "alter_topic_configs.py",
}
"""Files that mention properties without acting on them."""


def readers(name):
    """Return the files that contain the property's quoted name."""
    return [path for path, literals in string_literals().items() if name in literals]


@cache
def string_literals():
    """Return, for each file that may act on properties, its string literals without whitespace."""
    pattern = re.compile(r"""["']([^"'\s]+)(?=["'])""")
    return {path: set(pattern.findall(text)) for path, text in SOURCES.items() if path not in SHOWN_ONLY}


def has_effect(topic_property):
    return topic_property.inert is None


@pytest.mark.parametrize("entry", CLUSTER_PROPERTIES.values(), ids=lambda entry: entry.name)
def test_cluster_property_is_read_or_rejected_or_marked_inert(entry):
    defaults = [row for row in TOPIC_PROPERTIES.values() if row.cluster_default == entry.name]
    is_read = bool(readers(entry.name)) or any(map(has_effect, defaults))
    assert not check_change({entry.name: entry.default}, ())[2], "tools set defaults explicitly"
    if entry.inert is not None:
        assert not is_read, (
            f"{entry.name} is read by {readers(entry.name)}: it is not without effect any more"
        )
        assert entry.inert in entry.schema()["description"]
        assert without_effect({entry.name: entry.default}) == {}
        assert without_effect({entry.name: object()}) == {entry.name: entry.inert}
    elif not is_read:
        others = [True, *entry.enum_values]
        refused = [value for value in others if check_change({entry.name: value}, ())[2]]
        assert refused, f"nobody reads {entry.name}, and nobody is told"


@pytest.mark.parametrize("entry", TOPIC_PROPERTIES.values(), ids=lambda entry: entry.name)
def test_topic_config_is_read_or_marked_inert(entry):
    if entry.default is not None:
        check_config(entry.name, format_topic_config(entry.default))
    if entry.inert is not None:
        assert entry.inert in entry.documentation
        assert not readers(entry.name), f"{readers(entry.name)} read it"
    else:
        assert readers(entry.name), f"nobody reads {entry.name}, and nobody is told"


def test_broker_configs_map_to_effective_cluster_properties():
    for name, config in BROKER_CONFIGS.items():
        assert CLUSTER_PROPERTIES[config.property].inert is None, name


def test_node_file_keys_are_read_or_produce_a_warning():
    known = {"data_directory": "/d"}
    empty = node_config({"redpanda": known}, file="f")
    assert empty.warnings == ()
    for key, why in INERT_KEYS.items():
        assert node_config({"redpanda": {**known, key: None}}, file="f").warnings == ()
        (line,) = node_config({"redpanda": {**known, key: 1}}, file="f").warnings
        assert f"redpanda.{key} is accepted without effect: {why}" in line
    for field in set(empty.__slots__) - {
        "rpk",
        *INERT_KEYS,
    }:  # the tool's own section; keys that are only reported
        used = [path for path, text in SOURCES.items() if re.search(rf"\.{field}\b", text)]
        assert [path for path in used if path.name != "node_config.py"], f"nobody reads {field}"
