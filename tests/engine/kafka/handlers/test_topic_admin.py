"""Topic, config, cluster and producer ID handlers, with the real codec, controller and storage."""

import asyncio
from uuid import UUID

import pytest

from engine.kafka.permissions import (
    CLUSTER_OPERATIONS,
    TOPIC_OPERATIONS,
    AuthorizationRules,
    Authorizer,
    Permissions,
)
from engine.security.acls import Acl, AclIndex, Operation, Pattern, Resource
from engine.security.session import Session
from engine.wire.api_keys import ApiKey
from engine.wire.records import build_batch
from tests.engine.kafka.handlers.world import HandlerBroker
from tests.support.waiting import WAIT_SECONDS_MAX


def entry(result, name):
    matches = [config for config in result.configs if config.name == name]
    assert len(matches) == 1, name
    return matches[0]


@pytest.mark.parametrize("version", range(2, 8))
def test_create_topics_every_version(world, version):
    async def scenario(w):
        (ok,) = await w.create(
            "a", version=version, num_partitions=3, configs=[{"name": "retention.ms", "value": "5"}]
        )
        (again,) = await w.create("a", version=version)
        assert (ok.name, ok.error_code) == ("a", 0)
        assert again.error_code == 36
        assert "already exists" in again.error_message
        if version >= 4:
            (default,) = await w.create("b", version=version, num_partitions=-1, replication_factor=-1)
            assert default.error_code == 0
        if version >= 5:
            assert (ok.num_partitions, ok.replication_factor) == (3, 1)
            assert entry(ok, "retention.ms").value == "5"
            assert entry(ok, "retention.ms").config_source == 1
            assert entry(ok, "cleanup.policy").config_source == 5
            assert (again.num_partitions, again.replication_factor) == (-1, -1)
        if version >= 7:
            assert ok.topic_id == w.controller.topics["a"].topic_id

    world(scenario)


def test_create_topics_with_validate_only_creates_nothing(world):
    async def scenario(w):
        topic = {"name": "a", "num_partitions": 2, "replication_factor": 1, "assignments": [], "configs": []}
        response = await w.request(
            ApiKey.CREATE_TOPICS, 7, topics=[topic], timeout_ms=5000, validate_only=True
        )
        assert response.topics[0].error_code == 0
        assert response.topics[0].num_partitions == 2
        assert not w.controller.topics
        assert len(w.partitions) == 0

    world(scenario)


def test_create_topics_explains_errors_and_accepts_manual_assignments(world):
    async def scenario(w):
        (bad,) = await w.create("t", replication_factor=3)
        assert bad.error_code == 38
        assert "3" in bad.error_message
        assert "the cluster has 1" in bad.error_message
        (manual,) = await w.create(
            "t",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[
                {"partition_index": 0, "broker_ids": [0]},
                {"partition_index": 1, "broker_ids": [0]},
            ],
        )
        assert (manual.error_code, manual.num_partitions) == (0, 2)

    world(scenario)


@pytest.mark.parametrize("version", range(1, 7))
def test_delete_topics_every_version(world, version):
    async def scenario(w):
        first, _ = await w.create("a", "b")
        if version >= 6:
            request_body = {
                "topics": [
                    {"name": "a", "topic_id": None},
                    {"name": None, "topic_id": w.controller.topics["b"].topic_id},
                    {"name": None, "topic_id": UUID(int=5)},
                    {"name": "a", "topic_id": first.topic_id},
                ]
            }
            expected = [42, 0, 0, 100]
        else:
            request_body = {"topic_names": ["a", "b", "c"]}
            expected = [0, 0, 3]
        response = await w.request(ApiKey.DELETE_TOPICS, version, timeout_ms=5000, **request_body)
        assert [item.error_code for item in response.responses] == expected
        assert not w.controller.topics
        assert len(w.partitions) == 0
        assert set(w.storage.logs) == {0}
        (new,) = await w.create("a")
        assert new.topic_id != first.topic_id
        await w.controller.set_cluster_config({"delete_topic_enable": False})
        names = {"topics": [{"name": "a", "topic_id": None}]} if version >= 6 else {"topic_names": ["a"]}
        response = await w.request(ApiKey.DELETE_TOPICS, version, timeout_ms=5000, **names)
        assert response.responses[0].error_code == (73 if version >= 3 else 42)

    world(scenario)


@pytest.mark.parametrize("version", range(4))
def test_create_partitions_every_version(world, version):
    async def scenario(w):
        await w.create("a")

        async def grow(count, validate_only=False):
            topic = {"name": "a", "count": count, "assignments": None}
            response = await w.request(
                ApiKey.CREATE_PARTITIONS,
                version,
                topics=[topic],
                timeout_ms=5000,
                validate_only=validate_only,
            )
            return response.results[0]

        assert (await grow(3, validate_only=True)).error_code == 0
        assert len(w.partitions) == 1
        assert (await grow(3)).error_code == 0
        assert len(w.partitions) == 3
        refused = await grow(3)
        assert refused.error_code == 37
        assert refused.error_message.endswith("already has 3 partitions")

    world(scenario)


@pytest.mark.parametrize("version", range(14))
def test_metadata_every_version(world, version):
    async def scenario(w):
        await w.create("a", num_partitions=2)
        await w.create("b")
        all_topics = [] if version == 0 else None
        everything = await w.request(ApiKey.METADATA, version, topics=all_topics)
        assert {topic.name for topic in everything.topics} == {"a", "b"}
        (broker,) = everything.brokers
        assert (broker.node_id, broker.host, broker.port) == (0, "10.0.0.1", 9092)
        external = await w.request(ApiKey.METADATA, version, listener="out", topics=all_topics)
        assert (external.brokers[0].host, external.brokers[0].port) == ("example", 80)
        requested = [{"name": name, "topic_id": None} for name in ("a", "none", "bad name", "a")]
        selected = await w.request(ApiKey.METADATA, version, topics=requested, allow_auto_topic_creation=True)
        assert [(topic.name, topic.error_code) for topic in selected.topics] == [
            ("a", 0),
            ("none", 3),
            ("bad name", 17),
        ]
        partition = selected.topics[0].partitions[1]
        assert (partition.partition_index, partition.leader_id, partition.error_code) == (1, 0, 0)
        if version >= 1:
            assert everything.controller_id == 0
            assert broker.rack == "r1"
            assert (await w.request(ApiKey.METADATA, version, topics=[])).topics == ()
        if version >= 2:
            assert everything.cluster_id == f"redpanda.{w.controller.cluster_uuid}"
        if version >= 7:
            assert partition.leader_epoch == 0
        if version >= 8:
            assert selected.topics[0].topic_authorized_operations == -(2**31)
            with_operations = await w.request(
                ApiKey.METADATA, version, topics=requested[:1], include_topic_authorized_operations=True
            )
            assert with_operations.topics[0].topic_authorized_operations == TOPIC_OPERATIONS == 3576
            missing = await w.request(
                ApiKey.METADATA,
                version,
                topics=[{"name": "none", "topic_id": None}],
                include_topic_authorized_operations=True,
            )
            assert missing.topics[0].topic_authorized_operations == 3576
        if version >= 10:
            for name in (None, ""):  # the Java client leaves the name empty
                ids = [{"name": name, "topic_id": key} for key in (selected.topics[0].topic_id, UUID(int=3))]
                by_id = await w.request(ApiKey.METADATA, version, topics=ids)
                assert [(topic.name or None, topic.error_code) for topic in by_id.topics] == [
                    ("a", 0),
                    (None, 100),
                ]

    world(scenario)


def test_metadata_cache_is_invalidated_by_topic_changes(world):
    async def scenario(w):
        assert (await w.request(ApiKey.METADATA, 12, topics=None)).topics == ()
        assert (await w.request(ApiKey.METADATA, 12, topics=None)).topics == ()
        await w.create("a")
        assert [t.name for t in (await w.request(ApiKey.METADATA, 12, topics=None)).topics] == ["a"]
        await w.request(ApiKey.DELETE_TOPICS, 6, topics=[{"name": "a", "topic_id": None}], timeout_ms=5000)
        assert (await w.request(ApiKey.METADATA, 12, topics=None)).topics == ()

    world(scenario)


def test_metadata_auto_creates_topics_when_broker_and_client_allow_it(world):
    async def scenario(w):
        def topics(*names):
            return [{"name": name, "topic_id": None} for name in names]

        await w.controller.set_cluster_config(
            {
                "auto_create_topics_enabled": True,
                "default_topic_partitions": 4,
                "topic_partitions_per_shard": 5,
            }
        )
        not_created = await w.request(
            ApiKey.METADATA, 12, topics=topics("a"), allow_auto_topic_creation=False
        )
        assert not_created.topics[0].error_code == 3
        replies = await asyncio.gather(
            *(
                w.request(
                    ApiKey.METADATA,
                    12,
                    topics=topics("a", "__consumer_offsets"),
                    allow_auto_topic_creation=True,
                )
                for _ in range(3)
            )
        )
        assert replies[0].topics[0].error_code == 0
        assert len(replies[0].topics[0].partitions) == 4
        assert replies[2].topics[0].error_code in (0, 36)
        assert replies[0].topics[1].error_code == 3
        full = await w.request(ApiKey.METADATA, 12, topics=topics("b"), allow_auto_topic_creation=True)
        assert full.topics[0].error_code == 37
        await asyncio.sleep(0)  # the task finishes one loop iteration after its response
        assert w.services.tasks == set()

    world(scenario)


def test_a_partition_that_is_not_served_has_no_leader(world):
    async def scenario(w):
        await w.create("a")
        w.controller.unready.add(w.controller.topics["a"].partitions[0].log_id)
        w.controller.epoch += 1
        partition = (await w.request(ApiKey.METADATA, 12, topics=None)).topics[0].partitions[0]
        assert (partition.error_code, partition.leader_id) == (5, -1)
        partition = (
            (await w.request(ApiKey.METADATA, 12, topics=None, listener="nowhere")).topics[0].partitions[0]
        )
        assert partition.error_code == 5

    world(scenario)


@pytest.mark.parametrize("version", range(1, 5))
def test_describe_configs_every_version(world, version):
    async def scenario(w):
        await w.create(
            "a", configs=[{"name": "retention.ms", "value": "5"}, {"name": "preallocate", "value": "true"}]
        )
        await w.controller.set_cluster_config({"kafka_batch_max_bytes": 12345})

        async def describe(kind, name, keys=None, **more):
            resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
            response = await w.request(ApiKey.DESCRIBE_CONFIGS, version, resources=[resource], **more)
            return response.results[0]

        topic = await describe(2, "a", include_synonyms=True)
        names = [config.name for config in topic.configs]
        assert names[:4] == ["compression.type", "cleanup.policy", "segment.bytes", "retention.ms"]
        assert "replication.factor" in names
        assert "preallocate" in names
        assert "flush.messages" in names
        retention = entry(topic, "retention.ms")
        assert (retention.value, retention.config_source, retention.is_sensitive) == ("5", 1, False)
        assert [(s.name, s.value, s.source) for s in retention.synonyms] == [
            ("retention.ms", "5", 1),
            ("log_retention_ms", "604800000", 5),
        ]
        largest = entry(topic, "max.message.bytes")
        assert (largest.value, largest.config_source) == ("12345", 5)
        assert [(s.name, s.source) for s in largest.synonyms] == [("kafka_batch_max_bytes", 3)]
        if version >= 3:
            assert retention.config_type == 5
            assert retention.documentation is None
            documented = await describe(2, "a", ["retention.ms"], include_documentation=True)
            assert "records are retained" in documented.configs[0].documentation
        assert [config.name for config in (await describe(2, "a", ["retention.ms", "x"])).configs] == [
            "retention.ms"
        ]
        assert (await describe(2, "none")).error_code == 3
        for name in ("0", ""):
            broker = await describe(4, name)
            assert entry(broker, "listeners").value == "plain://0.0.0.0:9092,out://0.0.0.0:80"
            assert entry(broker, "advertised.listeners").value == "inside://10.0.0.1:9092,out://example:80"
            assert entry(broker, "log.dirs").value == str(w.directory)
            assert entry(broker, "num.partitions").value == "1"
            assert entry(broker, "auto.create.topics.enable").value == "false"
            assert entry(broker, "connections.max.reauth.ms").value == "0"
            assert entry(broker, "max.connections").value == str(2**31 - 1)
            assert entry(broker, "listeners").read_only
            assert not entry(broker, "log.retention.ms").read_only
        assert (await describe(4, "7")).error_code == 42
        assert (await describe(8, "0")).configs[0].name == "root"
        client_metrics = await describe(16, "m")
        assert (client_metrics.error_code, list(client_metrics.configs)) == (0, [])
        assert (await describe(16, "")).error_code == (await describe(32, "")).error_code == 42
        assert (await describe(77, "g")).error_code == 42

    world(scenario)


@pytest.mark.parametrize("version", range(2))
def test_incremental_alter_configs(world, version):
    async def scenario(w):
        await w.create("a")

        async def alter(*resources, validate_only=False):
            response = await w.request(
                ApiKey.INCREMENTAL_ALTER_CONFIGS,
                version,
                resources=[
                    {
                        "resource_type": kind,
                        "resource_name": name,
                        "configs": [{"name": key, "config_operation": op, "value": value}],
                    }
                    for kind, name, key, op, value in resources
                ],
                validate_only=validate_only,
            )
            return [(item.error_code, item.error_message) for item in response.responses]

        assert await alter((2, "a", "write.caching", 0, "true"), validate_only=True) == [(0, None)]
        assert not w.partitions.get("a", 0).config.write_caching
        assert await alter((2, "a", "write.caching", 0, "true")) == [(0, None)]
        assert w.partitions.get("a", 0).config.write_caching
        mixed = await alter(
            (2, "a", "retention.ms", 0, "x"),
            (2, "none", "retention.ms", 0, "1"),
            (4, "0", "num.partitions", 0, "1"),
            (16, "m", "x", 0, "1"),
            (4, "1", "x", 0, "1"),
            (4, "1", "x", 0, "1"),
        )
        assert [code for code, _ in mixed] == [40, 3, 40, 42, 42, 42]
        assert "retention.ms" in mixed[0][1]
        assert "Admin API" in mixed[2][1]
        assert [code for code, _ in await alter(*[(2, "a", "retention.ms", 0, "1")] * 2)] == [42, 42]
        throttles = await alter(
            (4, "0", "leader.replication.throttled.rate", 0, "1000"),
            (4, "", "follower.replication.throttled.rate", 1, None),
            (4, "7", "leader.replication.throttled.rate", 1, None),
        )
        assert [code for code, _ in throttles] == [0, 0, 42]
        assert "without effect" in throttles[1][1]
        assert list(w.controller.cluster_config["broker_overrides"]) == ["0:raft_learner_recovery_rate=1000"]
        ((code, message),) = await alter((4, "0", "sasl.kerberos.min.time.before.relogin", 0, "58000"))
        assert (code, "without effect: brokers only validate Kerberos tickets" in message) == (0, True)
        assert await alter((4, "0", "leader.replication.throttled.rate", 1, None)) == [(0, None)]
        assert "broker_overrides" not in w.controller.cluster_config
        ((code, message),) = await alter((2, "a", "unclean.leader.election.enable", 0, "true"))
        assert code == 0
        assert message.startswith(
            "unclean.leader.election.enable is accepted without effect: Raft elects only replicas"
        )
        assert await alter((2, "a", "unclean.leader.election.enable", 1, None)) == [(0, None)]
        ((code, message),) = await alter((2, "a", "redpanda.storage.mode", 0, "cloud"))
        assert code == 40
        assert message.startswith("redpanda.storage.mode=cloud: the cluster has no object storage")
        ((code, message),) = await alter((2, "a", "redpanda.remote.write", 0, "true"))
        assert code == 40
        assert "set cloud_storage_enabled and cloud_storage_bucket first" in message
        assert await alter((2, "a", "redpanda.remote.write", 0, "false")) == [(0, None)]
        ((code, message),) = await alter((2, "a", "segment.bytes", 0, "1000"))
        assert (code, message) == (
            0,
            "segments will have 1048576 bytes, not 1000: log_segment_size_min is the minimum",
        )
        assert await alter((2, "a", "cleanup.policy", 3, "delete")) == [(0, None)], "as with Apache Kafka"
        assert w.partitions.get("a", 0).config.cleanup_policy == frozenset()
        assert await alter((2, "a", "retention.ms", 0, "9.223372036854775807e18")) == [(0, None)]
        assert w.controller.topics["a"].configs["retention.ms"] == "9223372036854775807"

    world(scenario)


def test_default_broker_configs_map_to_cluster_properties(world):
    async def scenario(w):
        async def alter(*configs, key=ApiKey.INCREMENTAL_ALTER_CONFIGS, name="", validate_only=False):
            resource = {"resource_type": 4, "resource_name": name, "configs": list(configs)}
            reply = await w.request(key, 1, resources=[resource], validate_only=validate_only)
            return reply.responses[0].error_code

        def change(name, value, operation=0):
            return {"name": name, "config_operation": operation, "value": value}

        age, size = change("log.retention.ms", "5000"), change("log.segment.bytes", "2000000")
        before = dict(w.controller.cluster_config)
        assert await alter(age, validate_only=True) == 0
        assert await alter(age, change("num.partitions", "3")) == 40
        assert await alter(age, change("log.segment.bytes", "x")) == 40
        assert await alter(age, change("log.segment.bytes", "1", 2)) == 40
        assert await alter(age, age) == 42
        assert await alter(age, name="0") == 40, "the config is cluster-wide"
        now = w.services.cluster_config.get("log_retention_ms")
        assert await alter(change("log.retention.ms", str(now)), name="0") == 0, (
            "the current value is accepted"
        )
        assert dict(w.controller.cluster_config) == before
        assert await alter(age, size, change("follower.replication.throttled.rate", "1")) == 0
        assert dict(w.controller.cluster_config) == before | {
            "log_retention_ms": 5000,
            "log_segment_size": 2000000,
        }
        assert await alter(change("log.retention.ms", None, 1)) == 0
        assert dict(w.controller.cluster_config) == before | {"log_segment_size": 2000000}
        replacement = {"name": "log.retention.bytes", "value": "-1"}
        assert await alter(replacement, key=ApiKey.ALTER_CONFIGS) == 0
        assert dict(w.controller.cluster_config) == before | {"retention_bytes": -1}

    world(scenario)


def test_group_configs_are_altered_described_and_listed(world):
    async def scenario(w):
        name = "consumer.session.timeout.ms"

        async def alter(value, key=ApiKey.INCREMENTAL_ALTER_CONFIGS, config=name):
            config = {"name": config, "value": value}
            if key == ApiKey.INCREMENTAL_ALTER_CONFIGS:
                config["config_operation"] = 0 if value is not None else 1
            resource = {"resource_type": 32, "resource_name": "g", "configs": [config]}
            return (await w.request(key, 1, resources=[resource])).responses[0].error_code

        async def described():
            resource = {"resource_type": 32, "resource_name": "g", "configuration_keys": None}
            reply = await w.request(ApiKey.DESCRIBE_CONFIGS, 4, resources=[resource], include_synonyms=True)
            config_entry = entry(reply.results[0], name)
            return (
                config_entry.value,
                config_entry.config_source,
                [(s.name, s.source) for s in config_entry.synonyms],
            )

        cluster_default = ("group_consumer_session_timeout_ms", 5)
        assert await described() == ("45000", 5, [cluster_default])
        assert await alter("50000") == 0
        assert await described() == ("50000", 8, [(name, 8), cluster_default])
        listed = await w.request(ApiKey.LIST_CONFIG_RESOURCES, 1, resource_types=[32])
        assert [(r.resource_type, r.resource_name) for r in listed.config_resources] == [(32, "g")]
        assert await alter("1") == 40
        assert await alter("1", config="no.such") == 40
        assert await alter("55000", key=ApiKey.ALTER_CONFIGS) == 0
        assert await alter(None) == 0
        assert await described() == ("45000", 5, [cluster_default])

    world(scenario)


@pytest.mark.parametrize("version", range(3))
def test_alter_configs_replaces_all_overrides(world, version):
    async def scenario(w):
        await w.create("a", configs=[{"name": "retention.ms", "value": "5"}])
        resource = {
            "resource_type": 2,
            "resource_name": "a",
            "configs": [{"name": "cleanup.policy", "value": "compact"}],
        }
        response = await w.request(ApiKey.ALTER_CONFIGS, version, resources=[resource], validate_only=False)
        assert response.responses[0].error_code == 0
        assert dict(w.controller.topics["a"].configs) == {"cleanup.policy": "compact"}

    world(scenario)


@pytest.mark.parametrize("version", range(1, 5))
def test_describe_log_dirs(world, version):
    async def scenario(w):
        await w.create("a", num_partitions=2)
        batch = build_batch([(b"k", b"v" * 500)])
        partition = w.partitions.get("a", 1)
        partition.append(memoryview(batch))
        response = await w.request(ApiKey.DESCRIBE_LOG_DIRS, version, topics=None)
        (directory,) = response.results
        assert directory.log_dir == str(w.directory)
        (topic,) = directory.topics
        sizes = {item.partition_index: item.partition_size for item in topic.partitions}
        assert sizes == {0: 0, 1: len(batch)}
        selected = await w.request(
            ApiKey.DESCRIBE_LOG_DIRS,
            version,
            topics=[{"topic": "a", "partitions": [1, 9]}, {"topic": "x", "partitions": [0]}],
        )
        assert [item.partition_index for item in selected.results[0].topics[0].partitions] == [1]
        if version >= 4:
            assert 0 < directory.usable_bytes < directory.total_bytes

    world(scenario)


@pytest.mark.parametrize("version", range(1, 3))
def test_alter_replica_log_dirs(world, version):
    async def scenario(w):
        await w.create("a", num_partitions=2)
        requested = [{"name": "a", "partitions": [0, 1, 9]}, {"name": "x", "partitions": [0]}]
        response = await w.request(
            ApiKey.ALTER_REPLICA_LOG_DIRS,
            version,
            dirs=[
                {"path": str(w.directory), "topics": requested},
                {"path": "/nowhere", "topics": [{"name": "a", "partitions": [1]}]},
            ],
        )
        codes = {
            (topic.topic_name, item.partition_index): item.error_code
            for topic in response.results
            for item in topic.partitions
        }
        assert codes == {("a", 0): 0, ("a", 1): 57, ("a", 9): 3, ("x", 0): 3}

    world(scenario)


@pytest.mark.parametrize("version", range(3))
def test_describe_cluster(world, version):
    async def scenario(w):
        response = await w.request(ApiKey.DESCRIBE_CLUSTER, version)
        assert response.cluster_id == w.controller.cluster_id
        assert response.controller_id == 0
        assert [(b.broker_id, b.host, b.port, b.rack) for b in response.brokers] == [
            (0, "10.0.0.1", 9092, "r1")
        ]
        assert response.cluster_authorized_operations == -(2**31)
        with_operations = await w.request(
            ApiKey.DESCRIBE_CLUSTER, version, include_cluster_authorized_operations=True
        )
        assert with_operations.cluster_authorized_operations == CLUSTER_OPERATIONS == 8096
        if version >= 1:
            assert (await w.request(ApiKey.DESCRIBE_CLUSTER, version, endpoint_type=2)).error_code == 114
            assert (await w.request(ApiKey.DESCRIBE_CLUSTER, version, endpoint_type=7)).error_code == 115

    world(scenario)


def test_describe_topic_partitions_pages(world):
    async def scenario(w):
        for name, count in (("b", 3), ("a", 2), ("c", 1)):
            await w.create(name, num_partitions=count)
        for limit in (1, 2, 3, 5, 6, 100):
            seen, cursor = [], None
            for _ in range(20):
                response = await w.request(
                    ApiKey.DESCRIBE_TOPIC_PARTITIONS,
                    0,
                    topics=[],
                    response_partition_limit=limit,
                    cursor=cursor,
                )
                page = [(t.name, p.partition_index) for t in response.topics for p in t.partitions]
                assert 0 < len(page) <= limit
                seen += page
                if response.next_cursor is None:
                    break
                cursor = {
                    "topic_name": response.next_cursor.topic_name,
                    "partition_index": response.next_cursor.partition_index,
                }
            assert seen == [("a", 0), ("a", 1), ("b", 0), ("b", 1), ("b", 2), ("c", 0)]
        some = await w.request(
            ApiKey.DESCRIBE_TOPIC_PARTITIONS,
            0,
            topics=[{"name": "x"}, {"name": "c"}],
            response_partition_limit=10,
            cursor=None,
        )
        assert [(t.name, t.error_code) for t in some.topics] == [("c", 0), ("x", 3)]
        bad = await w.request(
            ApiKey.DESCRIBE_TOPIC_PARTITIONS,
            0,
            topics=[{"name": "c"}],
            response_partition_limit=10,
            cursor={"topic_name": "c", "partition_index": -2},
        )
        assert [t.error_code for t in bad.topics] == [42]

    world(scenario)


@pytest.mark.parametrize("version", range(6))
def test_init_producer_id(world, version):
    async def scenario(w):
        async def init(transactional_id=None, **more):
            return await w.request(
                ApiKey.INIT_PRODUCER_ID,
                version,
                transactional_id=transactional_id,
                transaction_timeout_ms=1000,
                **more,
            )

        first, second = await init(), await init()
        assert (first.error_code, first.producer_id, first.producer_epoch) == (0, 0, 0)
        assert second.producer_id == 1
        assert (await init("tx")).error_code == 53
        assert (await init("")).error_code == 42
        if version >= 3:
            assert (await init(producer_id=1, producer_epoch=4)).producer_id == 2

    world(scenario)


def test_list_config_resources(world):
    async def scenario(w):
        await w.create("a")

        async def listed(version, *types):
            response = await w.request(ApiKey.LIST_CONFIG_RESOURCES, version, resource_types=list(types))
            return response.error_code, [
                (r.resource_type, r.resource_name) for r in response.config_resources
            ]

        assert await listed(1) == (0, [(2, "a"), (4, "0"), (8, "0")])
        assert await listed(1, 2) == (0, [(2, "a")])
        assert await listed(1, 99) == (35, [])
        assert await listed(0) == (0, [])

    world(scenario)


def test_writes_return_errors_after_the_controller_closes(world):
    async def scenario(w):
        await w.create("a")
        await w.controller.close()
        (created,) = await w.create("b")
        assert created.error_code == 41
        deleted = await w.request(ApiKey.DELETE_TOPICS, 5, topic_names=["a"], timeout_ms=1)
        assert deleted.responses[0].error_code == 41
        grown = await w.request(
            ApiKey.CREATE_PARTITIONS,
            3,
            topics=[{"name": "a", "count": 2, "assignments": None}],
            timeout_ms=1,
            validate_only=False,
        )
        assert grown.results[0].error_code == 41
        resource = {"resource_type": 2, "resource_name": "a", "configs": []}
        altered = await w.request(ApiKey.ALTER_CONFIGS, 2, resources=[resource], validate_only=False)
        assert altered.responses[0].error_code == 41
        producer = await w.request(
            ApiKey.INIT_PRODUCER_ID, 4, transactional_id=None, transaction_timeout_ms=1
        )
        assert producer.error_code == 14

    world(scenario)


def test_topics_configs_and_producer_ids_survive_restart(tmp_path):
    async def scenario():
        w = await HandlerBroker(tmp_path).start()
        (created_topic,) = await w.create(
            "a", num_partitions=3, configs=[{"name": "retention.ms", "value": "5"}]
        )
        w.partitions.get("a", 1).append(memoryview(build_batch([(None, b"v")])))
        await w.controller.ensure_internal_topic("__consumer_offsets")
        await w.controller.set_cluster_config({"default_topic_partitions": 7})
        producer = await w.controller.next_producer_id()
        identity = w.controller.cluster_uuid
        await w.stop()

        w = await HandlerBroker(tmp_path).start()
        assert w.controller.cluster_uuid == identity
        assert w.config.integer("default_topic_partitions") == 7
        assert w.controller.topics["a"].topic_id == created_topic.topic_id
        assert w.partitions.get("a", 1).end_offset == 1
        assert w.partitions.get("a", 1).config.retention_ms == 5
        assert w.partitions.get("__consumer_offsets", 15).config.compacted
        assert await w.controller.next_producer_id() > producer
        await w.stop()

    asyncio.run(asyncio.wait_for(scenario(), WAIT_SECONDS_MAX))


def test_metadata_lists_only_topics_with_describe_permission(world):
    async def scenario(broker):
        await broker.create("seen", "hidden")
        await broker.controller.set_cluster_config({"auto_create_topics_enabled": True})
        index = AclIndex()
        for name, operation in (("seen", Operation.READ), ("new-", Operation.DESCRIBE)):
            index.add(
                Acl(
                    resource_type=Resource.TOPIC,
                    resource_name=name,
                    pattern=Pattern.PREFIXED,
                    principal="User:*",
                    host="127.0.0.1",
                    operation=operation,
                    permission=3,
                )
            )
        session = Session(host="127.0.0.1", port=1, listener="inside", tls=False)
        everything = await broker.request(ApiKey.METADATA, 12, topics=None)
        assert {"seen", "hidden"} <= {topic.name for topic in everything.topics}
        broker.permissions = Permissions(
            Authorizer(lambda: index, AuthorizationRules(enforced=True)), session
        )
        for _ in range(2):  # the second response comes from the cache
            visible = await broker.request(
                ApiKey.METADATA, 12, topics=None, include_topic_authorized_operations=True
            )
            (topic,) = visible.topics
            assert (topic.name, topic.topic_authorized_operations) == ("seen", 1 << 3 | 1 << 8)
        hidden = broker.controller.topics["hidden"].topic_id
        for requested, name in [
            ({"name": "hidden"}, "hidden"),
            ({"name": "nowhere"}, "nowhere"),
            ({"name": None, "topic_id": hidden}, None),
        ]:
            reply = await broker.request(
                ApiKey.METADATA, 12, topics=[requested], allow_auto_topic_creation=True
            )
            (topic,) = reply.topics
            assert (topic.error_code, topic.name, topic.partitions) == (29, name, ())
        # Auto-creating a topic requires the CREATE permission.
        reply = await broker.request(
            ApiKey.METADATA, 12, topics=[{"name": "new-1"}], allow_auto_topic_creation=True
        )
        assert reply.topics[0].error_code == 29
        assert "new-1" not in broker.controller.topics

    world(scenario)
