"""Concurrent changes to the items of a list property, which the controller merges by key."""

import asyncio

import pytest

from engine.config.list_edits import ListEdit
from engine.controller.decisions.commands import ConfigChange, TopicConfigChanges
from engine.controller.errors import CommandRefused
from engine.kafka.broker_defaults import alter_brokers
from engine.wire.error_codes import ErrorCode

OVERRIDES = "broker_overrides"
THROTTLE, CONNECTIONS = "leader.replication.throttled.rate", "max.connections"


async def alter_concurrently(broker, name, *settings):
    """Send one request per (config, value) pair, all based on the same state. None deletes the config."""
    changes = [ConfigChange(name=key, operation=int(value is None), value=value) for key, value in settings]
    requests = [TopicConfigChanges(name=name, changes=(change,)) for change in changes]
    results = await asyncio.gather(
        *(alter_brokers(broker.services, each, validate_only=False) for each in requests)
    )
    assert results == [(ErrorCode.NONE, None)] * len(settings)


def test_concurrent_broker_configs_all_take_effect(world):
    async def scenario(w):
        await alter_concurrently(w, "0", (THROTTLE, "1000"), (CONNECTIONS, "50"), (THROTTLE, "2000"))
        assert w.controller.cluster_config[OVERRIDES] == [
            "0:raft_learner_recovery_rate=2000",
            "0:kafka_connections_max=50",
        ]
        await alter_concurrently(w, "0", (THROTTLE, None), (CONNECTIONS, None))
        assert OVERRIDES not in w.controller.cluster_config

    world(scenario)


@pytest.mark.parametrize("name", ["0", ""])
def test_a_deletion_takes_effect_although_the_broker_has_not_seen_the_value(world, name):
    async def scenario(w):
        await alter_concurrently(w, name, (THROTTLE, "1000"), (THROTTLE, None))
        assert not w.controller.cluster_config

    world(scenario)


def test_superusers_are_merged_with_or_without_their_prefix(world):
    async def scenario(w):
        await w.controller.set_cluster_config({"superusers": ["User:a", "b"]})
        edits = [ListEdit(name="superusers", add=("c",)), ListEdit(name="superusers", remove=("a",))]
        await asyncio.gather(*(w.controller.set_cluster_config({}, edits=[edit]) for edit in edits))
        assert w.controller.cluster_config["superusers"] == ["b", "c"]

    world(scenario)


@pytest.mark.parametrize(
    "edit", [ListEdit(name="superusers", add=("x" * 70_000,)), ListEdit(name="log_retention_ms", add=("1",))]
)
def test_an_edit_with_an_invalid_result_is_refused(world, edit):
    async def scenario(w):
        with pytest.raises(CommandRefused, match=edit.name):
            await w.controller.set_cluster_config({}, edits=[edit])

    world(scenario)
