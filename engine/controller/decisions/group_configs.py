"""Decisions for IncrementalAlterConfigs and the older AlterConfigs on groups."""

from collections.abc import Mapping

from engine.controller.decisions.commands import (
    AlterGroupConfigs,
    ConfigOperation,
    TopicConfigChanges,
    TopicOutcome,
)
from engine.controller.decisions.decision import Decision, TopicChangeRefused
from engine.controller.tables.group_configs import GroupConfigsSet
from engine.controller.tables.state import ClusterState
from engine.model.config_value import ConfigValue, InvalidConfig
from engine.model.group_config import GROUP_CONFIGS_MAX, GROUP_PROPERTIES, parse_group_config
from engine.model.topic_config import format_topic_config
from engine.wire.error_codes import ErrorCode

GROUP_ID_CHARS_MAX = 32_767


def decide_group_configs(state: ClusterState, command: AlterGroupConfigs) -> Decision:
    """Apply each group's changes atomically, with one outcome per group in request order."""
    known = state.group_configs.by_group
    count = len(known)
    outcomes = []
    after: dict[str, Mapping[str, str]] = {}
    for request in command.groups:
        before = after.get(request.name, known.get(request.name, {}))
        try:
            if not 0 < len(request.name) <= GROUP_ID_CHARS_MAX:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST, "the name of a group is missing or too long"
                )
            configs = _altered({} if request.replace else dict(before), request)
            if configs and not before and count >= GROUP_CONFIGS_MAX:
                raise TopicChangeRefused(
                    ErrorCode.INVALID_REQUEST,
                    f"the limit of {GROUP_CONFIGS_MAX} groups with configs has been reached",
                )
        except TopicChangeRefused as refusal:
            outcomes.append(TopicOutcome(name=request.name, error=refusal.code, message=refusal.message))
            continue
        count += bool(configs) - bool(before)
        after[request.name] = configs
        outcomes.append(TopicOutcome(name=request.name, message=_warnings(request)))
    records = [
        GroupConfigsSet(group_id=group_id, configs=configs)
        for group_id, configs in after.items()
        if configs != known.get(group_id, {})
    ]
    return Decision(records=[] if command.validate_only else [*records], topics=outcomes)


def _warnings(request: TopicConfigChanges) -> str | None:
    warnings = [
        f"{change.name} is accepted without effect: {reason}"
        for change in request.changes
        if change.operation == ConfigOperation.SET and (reason := GROUP_PROPERTIES[change.name].inert)
    ]
    return "; ".join(warnings) or None


def _altered(configs: dict[str, str], request: TopicConfigChanges) -> dict[str, str]:
    seen: set[str] = set()
    for change in request.changes:
        shown = repr(change.name[:200])
        if change.name in seen:
            raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, f"config {shown} is given twice")
        seen.add(change.name)
        if change.operation == ConfigOperation.DELETE:
            # An unknown config can be deleted if it is set, as it may be by a later release.
            if configs.pop(change.name, None) is None and change.name not in GROUP_PROPERTIES:
                _parsed(change.name, "")
            continue
        if change.operation != ConfigOperation.SET:
            raise TopicChangeRefused(
                ErrorCode.INVALID_CONFIG, f"config {shown} can only be set or deleted: it is not a list"
            )
        if change.value is None:
            raise TopicChangeRefused(ErrorCode.INVALID_REQUEST, f"config {shown} has no value")
        configs[change.name] = format_topic_config(_parsed(change.name, change.value))
    return configs


def _parsed(name: str, value: str) -> ConfigValue:
    try:
        return parse_group_config(name, value)
    except InvalidConfig as error:
        raise TopicChangeRefused(ErrorCode.INVALID_CONFIG, error.message) from error
