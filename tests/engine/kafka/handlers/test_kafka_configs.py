"""Config requests and defaults on which applications written for Apache Kafka rely."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.decisions.commands import ConfigChange, TopicConfigChanges
from engine.controller.tables.brokers import ShardPlace
from engine.controller.tables.topics import READ_REPLICA, TopicConfigsSet
from engine.kafka.alter_configs import alter
from engine.kafka.broker_defaults import IGNORED_CONFIGS
from engine.kafka.config_entries import BROKER, GROUP, TOPIC
from engine.model.topic_properties import TOPIC_PROPERTIES
from engine.wire.api_keys import ApiKey


async def describe(broker, kind, name):
    resource = {"resource_type": kind, "resource_name": name, "configuration_keys": None}
    response = await broker.request(
        ApiKey.DESCRIBE_CONFIGS, 4, resources=[resource], include_synonyms=False, include_documentation=False
    )
    return {config.name: config.value for config in response.results[0].configs}


async def set_configs(broker, kind, name, configs, *, replace=False):
    changes = tuple(ConfigChange(name=key, operation=0, value=value) for key, value in configs.items())
    resource = kind, TopicConfigChanges(name=name, changes=changes, replace=replace)
    (result,) = await alter(broker.services, [resource], validate_only=False)
    return result["error_code"], result["error_message"]


def entries(*pairs):
    return [{"name": name, "value": value} for name, value in pairs]


def test_every_config_that_can_be_added_to_a_topic_is_described(world):
    async def scenario(w):
        await w.create("a")
        omitted = TOPIC_PROPERTIES.keys() - (await describe(w, TOPIC, "a")).keys()
        create_only = {name for name, each in TOPIC_PROPERTIES.items() if each.effect == "create_only"}
        assert omitted == {*create_only, "import.source", "internal.segment.bytes"}
        assert (await describe(w, BROKER, "0")).keys() >= IGNORED_CONFIGS.keys()

    world(scenario)


@pytest.mark.parametrize("version", [29, 30])
def test_described_configs_can_be_set_without_changing_anything(world, version):
    async def scenario(w):
        w.controller.state.features.version = version
        await w.create("a")
        described, config = await describe(w, TOPIC, "a"), w.partitions.get("a", 0).config
        (copy,) = await w.create("b", configs=entries(*described.items()))
        assert (copy.error_code, copy.error_message) == (0, None)
        assert await set_configs(w, TOPIC, "a", described, replace=True) == (0, None)
        assert w.partitions.get("a", 0).config == w.partitions.get("b", 0).config == config

    world(scenario)


@pytest.mark.parametrize(
    "fields",
    [
        {"replication_factor": 1},
        {
            "replication_factor": -1,
            "num_partitions": -1,
            "assignments": [{"partition_index": 0, "broker_ids": [0]}],
        },
    ],
)
def test_the_requested_replicas_take_precedence_over_a_copied_replication_factor(world, fields):
    async def scenario(w):
        (created,) = await w.create("a", configs=entries(("replication.factor", "3")), **fields)
        assert (created.error_code, created.replication_factor) == (0, 1)
        assert created.error_message.startswith("replication.factor=3 is ignored")

    world(scenario)


def test_the_last_value_of_a_repeated_config_counts_at_creation(world):
    async def scenario(w):
        await w.create("a", configs=entries(("retention.ms", "1"), ("retention.ms", "2")))
        assert w.controller.topics["a"].configs == {"retention.ms": "2"}

    world(scenario)


def test_replacing_all_configs_keeps_those_of_the_creation(world):
    async def scenario(w):
        await w.create("a")
        configs = {READ_REPLICA: "bucket"}
        w.controller.state.replay(
            TopicConfigsSet(topic_id=w.controller.topics["a"].topic_id, configs=configs)
        )
        assert await set_configs(w, TOPIC, "a", {"retention.ms": "5"}, replace=True) == (0, None)
        assert w.controller.topics["a"].configs == {**configs, "retention.ms": "5"}

    world(scenario)


def test_min_insync_replicas_has_a_cluster_default(world):
    async def scenario(w):
        name = "min.insync.replicas"
        await w.create("a")
        assert (await describe(w, BROKER, "0"))[name] == "1"
        assert await set_configs(w, BROKER, "", {name: "3"}) == (0, None)
        assert (await describe(w, BROKER, "0"))[name] == (await describe(w, TOPIC, "a"))[name] == "3"
        assert w.partitions.get("a", 0).config.min_insync_replicas == 3

    world(scenario)


def test_a_group_config_without_effect_is_stored_with_a_warning(world):
    async def scenario(w):
        name = "streams.assignment.interval.ms"
        code, message = await set_configs(w, GROUP, "g", {name: "500"})
        assert (code, message.startswith(f"{name} is accepted without effect")) == (0, True)
        assert (await describe(w, GROUP, "g"))[name] == "500"

    world(scenario)


@pytest.mark.parametrize(
    ("hosts", "rack", "described"),
    [
        ((1, 1, 2), None, ["host-0", "host-0", "host-2"]),
        ((1, 2, 3), None, [None] * 3),
        ((1, 1, 2), "r", ["r"] * 3),
    ],
)
def test_only_describe_cluster_reports_hosts_as_racks(world, hosts, rack, described):
    async def scenario(w):
        brokers = w.controller.state.brokers.by_id
        for node, host in enumerate(hosts):
            place = ShardPlace(index=node, host_id=UUID(int=host))
            brokers[node] = replace(brokers[0], node_id=node, rack=rack, place=place)
        cluster = await w.request(
            ApiKey.DESCRIBE_CLUSTER,
            2,
            include_cluster_authorized_operations=False,
            include_fenced_brokers=True,
        )
        assert [broker.rack for broker in cluster.brokers] == described
        metadata = await w.request(ApiKey.METADATA, 1, topics=[])
        assert {broker.rack for broker in metadata.brokers} == {rack}

    world(scenario)
