"""The decisions for SetClusterConfig and EditClusterConfig."""

from collections.abc import Mapping

from engine.config.cluster_config import coerce_property
from engine.config.errors import InvalidProperty
from engine.config.list_edits import ITEM_KEYS, as_whole_values
from engine.controller.decisions.commands import EditClusterConfig, SetClusterConfig
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.lockout import config_lockout
from engine.controller.decisions.topic_configs import compaction_refusal, storage_mode_refusal
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.records import Json, as_json
from engine.controller.tables.state import ClusterState


def without_edits(command: EditClusterConfig, values: Mapping[str, Json]) -> SetClusterConfig:
    """Return the command with its edits applied to the properties `values`, as whole lists."""
    lists, emptied = as_whole_values(command.edits, values)
    return SetClusterConfig(
        upserts={**command.upserts, **as_json(lists)}, removes=(*command.removes, *emptied)
    )


def decide_cluster_config(state: ClusterState, command: SetClusterConfig) -> Decision:
    """Set, reset and edit properties atomically. Nothing is written if no value changes."""
    values = state.config.values
    if isinstance(command, EditClusterConfig):
        if (refusal := _edit_refusal(command, values)) is not None:
            return Decision(records=[], version=state.config.version, refusal=refusal)
        command = without_edits(command, values)
    upserts = {
        name: value
        for name, value in command.upserts.items()
        if name not in values or values[name] != value or type(values[name]) is not type(value)
    }
    removes = tuple(
        name for name in dict.fromkeys(command.removes) if name in values and name not in command.upserts
    )
    if not upserts and not removes:
        return Decision(records=[], topics=[], version=state.config.version)
    after = {name: value for name, value in values.items() if name not in removes} | upserts
    is_first_start = command.is_first_start and not state.config.version
    refusal = (
        config_lockout(
            values,
            after,
            state.users.by_name.keys(),
            is_first_start=is_first_start,
            is_requested=not command.is_first_start,
        )
        or compaction_refusal(state, after)
        or storage_mode_refusal(after)
    )
    if refusal is not None:
        return Decision(records=[], version=state.config.version, refusal=refusal)
    version = state.config.version + 1
    return Decision(
        records=[ClusterConfigChanged(version=version, upserts=upserts, removes=removes)],
        topics=[],
        version=version,
    )


def _edit_refusal(command: EditClusterConfig, values: Mapping[str, Json]) -> str | None:
    """Return an error if an edited list would be invalid, such as too long. Brokers would ignore all of it."""
    if unknown := [edit.name for edit in command.edits if edit.name not in ITEM_KEYS]:
        return f"{unknown[0][:128]} cannot be edited item by item: set the whole value"
    for name, items in as_whole_values(command.edits, values)[0].items():
        try:
            coerce_property(name, items)
        except InvalidProperty as error:
            return f"{name}: {error.message}"
    return None
