"""Per-group configs: changes are atomic per group, and unknown configs are rejected."""

import pytest

from engine.controller.decisions.commands import (
    AlterGroupConfigs,
    ConfigChange,
    ConfigOperation,
    TopicConfigChanges,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.state import ClusterState
from engine.controller.tables.versions import SUPPORTED
from engine.wire.error_codes import ErrorCode

SESSION, INTERVAL = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"


@pytest.fixture
def state():
    state = ClusterState()
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    return state


def alter(state, group_id, *changes, replace=False, validate_only=False):
    request = TopicConfigChanges(
        name=group_id,
        changes=tuple(
            ConfigChange(name=name, operation=ConfigOperation(operation), value=value)
            for name, operation, value in changes
        ),
        replace=replace,
    )
    decision = decide(state, AlterGroupConfigs(groups=(request,), validate_only=validate_only), Limits())
    for record in decision.records:
        state.replay(record)
    if decision.refusal is not None:
        return decision.refusal
    (outcome,) = decision.topics
    return outcome.error


SET, DELETE, APPEND = ConfigOperation.SET, ConfigOperation.DELETE, ConfigOperation.APPEND


def test_group_config_changes_are_atomic(state):
    assert alter(state, "g", (SESSION, SET, "60000"), (INTERVAL, SET, "2000")) is ErrorCode.NONE
    assert alter(state, "g", (SESSION, DELETE, None), ("no.such", SET, "1")) is ErrorCode.INVALID_CONFIG
    assert state.group_configs.by_group == {"g": {SESSION: "60000", INTERVAL: "2000"}}
    assert alter(state, "g", (INTERVAL, SET, "3000"), replace=True, validate_only=True) is ErrorCode.NONE
    assert len(state.group_configs.by_group["g"]) == 2
    assert alter(state, "g", (INTERVAL, SET, "3000"), replace=True) is ErrorCode.NONE
    assert state.group_configs.by_group == {"g": {INTERVAL: "3000"}}
    assert alter(state, "g", (INTERVAL, DELETE, None)) is ErrorCode.NONE
    assert state.group_configs.by_group == {}


@pytest.mark.parametrize(
    ("group_id", "change", "error"),
    [
        ("", (SESSION, SET, "60000"), ErrorCode.INVALID_REQUEST),
        ("g", (SESSION, SET, None), ErrorCode.INVALID_REQUEST),
        ("g", (SESSION, SET, "soon"), ErrorCode.INVALID_CONFIG),
        ("g", (SESSION, SET, "1"), ErrorCode.INVALID_CONFIG),
        ("g", (SESSION, APPEND, "60000"), ErrorCode.INVALID_CONFIG),
        ("g", ("retention.ms", DELETE, None), ErrorCode.INVALID_CONFIG),
    ],
)
def test_invalid_group_config_changes_are_rejected(state, group_id, change, error):
    assert alter(state, group_id, change) is error
    assert state.group_configs.by_group == {}


def test_streams_configs_without_effect_are_stored(state):
    configs = {
        "streams.acceptable.recovery.lag": str(2**40),
        "streams.assignor.offload.enable": "true",
        "streams.num.warmup.replicas": "2",
        "streams.task.offset.interval.ms": "15000",
    }
    assert alter(state, "g", *((name, SET, value) for name, value in configs.items())) == ErrorCode.NONE
    assert state.group_configs.by_group == {"g": configs}
