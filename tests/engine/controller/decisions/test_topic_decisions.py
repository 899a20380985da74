"""Creating, deleting, growing and altering topics, with the error code and message of every rejection."""

import re
from uuid import UUID

import pytest

from engine.controller.decisions.commands import (
    AlterTopicConfigs,
    ArchivedTopic,
    ConfigChange,
    ConfigOperation,
    CreatePartitions,
    CreateTopics,
    DeleteTopics,
    MoveReplicas,
    NewPartitions,
    NewTopic,
    ReplicaMove,
    TopicConfigChanges,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.outside_work import PurgeBegun, PurgeFinished
from engine.controller.tables.state import CODEC
from engine.controller.tables.topics import Archive, ArchiveOrigin, TopicConfigsSet, Topics
from engine.controller.tables.versions import SUPPORTED
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.decisions.topic_helpers import ID, LIMITS, alter, create, run


@pytest.mark.parametrize(
    ("fields", "code", "message_part"),
    [
        ({"name": ""}, 17, "empty"),
        ({"name": ".."}, 17, r"\.\."),
        ({"name": "a b"}, 17, "characters"),
        ({"name": "x" * 250}, 17, "249"),
        ({"name": "__consumer_offsets"}, 17, "internal"),
        ({"name": "there"}, 36, "already exists"),
        ({"partitions": 0}, 37, "at least 1.*0"),
        ({"partitions": -2}, 37, "-2"),
        ({"partitions": 11}, 37, "topic_partitions_per_shard"),
        ({"partitions": 2**31 - 1}, 37, "limit of 10"),
        ({"replication_factor": 0}, 38, "at least 1"),
        ({"replication_factor": -7}, 38, "-7"),
        ({"replication_factor": 3}, 38, "3 needs 3 brokers; the cluster has 1"),
        ({"assignments": ((1, (0,)),)}, 39, "from 0 up"),
        ({"assignments": ((0, (0,)), (0, (0,)))}, 39, "from 0 up"),
        ({"assignments": ((0, ()),)}, 39, "no replicas"),
        ({"assignments": ((0, (0, 0)),)}, 39, "twice"),
        ({"assignments": ((0, (5,)),)}, 39, "broker 5"),
        ({"assignments": ((0, (0,)),), "partitions": 1}, 42, "both be -1"),
        ({"assignments": ((0, (0,)),), "replication_factor": 1}, 42, "both be -1"),
        ({"configs": (("retention.ms", "soon"),)}, 40, "retention.ms.*integer"),
        ({"configs": (("retention.mss", "1"),)}, 40, "retention.mss.*did you mean"),
        ({"configs": (("retention.ms", None),)}, 40, "no value"),
        ({"configs": (("redpanda.remote.recovery", "true"),)}, 40, "object storage"),
        ({"configs": (("remote.storage.enable", "true"),)}, 40, "object storage"),
        ({"configs": (("redpanda.iceberg.mode", "key_value"),)}, 40, "set the cluster property iceberg_enabled first"),
        ({"configs": (("redpanda.iceberg.mode", "by_value"),)}, 40, "one of disabled, key_value"),
        ({"configs": (("replication.factor", "3"),)}, 38, "3 needs 3 brokers; the cluster has 1"),
        ({"configs": (("message.format.version", "x" * 32000), ("redpanda.iceberg.partition.spec", f"({'y' * 32765})"),
                      ("redpanda.schema.registry.context", "z" * 2000))}, 40, "65536"),
    ],
)  # fmt: skip
def test_create_topics_rejects_invalid_requests(brokers, fields, code, message_part):
    state = brokers()
    create(state, "there", topic_id=UUID(int=1), partitions=1)
    state.topics.replicas_by_node.clear()
    outcome = create(state, **fields)
    assert outcome.error == code
    assert outcome.message is not None

    assert re.search(message_part, outcome.message), outcome.message
    assert list(state.topics.by_name) == ["there"]
    assert create(
        brokers(), "a", validate_only=True, **{k: v for k, v in fields.items() if k != "name"}
    ).error in (
        code,
        0,
    )


def test_create_fills_in_defaults(brokers):
    state = brokers()
    limits = Limits(default_partitions=4)
    topic = create(state, limits=limits, configs=(("retention.ms", "5"), ("preallocate", "true"))).topic
    assert [partition.index for partition in topic.partitions] == [0, 1, 2, 3]
    assert [partition.log_id for partition in topic.partitions] == [1, 2, 3, 4]
    assert {partition.leader_epoch for partition in topic.partitions} == {0}
    assert topic.configs == {"retention.ms": "5", "preallocate": "true"}
    assert topic.topic_id == ID


def test_names_that_differ_in_dots_and_underscores_can_coexist(brokers):
    state = brokers()
    assert create(state, "a.b").ok
    assert create(state, "a_b", topic_id=UUID(int=5)).ok


def test_minimum_replication_factor_is_enforced(brokers):
    limits = Limits(minimum_replication_factor=3)
    assert (
        create(brokers(3), limits=limits, replication_factor=1).error is ErrorCode.INVALID_REPLICATION_FACTOR
    )
    assert create(brokers(3), limits=limits, replication_factor=3).ok


def test_manual_assignment_is_used_unchanged(brokers):
    topic = create(brokers(3), assignments=((1, (2, 0)), (0, (1, 2)))).topic
    assert [partition.replicas for partition in topic.partitions] == [(1, 2), (2, 0)]
    assert [partition.leader for partition in topic.partitions] == [1, 2]
    uneven = create(brokers(3), assignments=((0, (1, 2)), (1, (2,))))
    assert uneven.error is ErrorCode.INVALID_REPLICA_ASSIGNMENT


def test_a_name_given_twice_is_refused_once(brokers):
    state = brokers()
    topics = tuple(NewTopic(name=name, topic_id=UUID(int=at)) for at, name in enumerate(["a", "b", "a"], 1))
    outcomes = run(state, CreateTopics(topics=topics)).topics
    assert [(outcome.name, outcome.error) for outcome in outcomes] == [("a", 42), ("b", 0)]


def test_topics_of_one_request_share_the_partition_limit(brokers):
    state = brokers()
    topics = tuple(NewTopic(name=name, topic_id=UUID(int=ord(name)), partitions=6) for name in "ab")
    outcomes = run(state, CreateTopics(topics=topics)).topics
    assert [outcome.error for outcome in outcomes] == [0, 37]


@pytest.mark.parametrize(("partitions", "code"), [(10, 0), (11, 37)])
def test_internal_topics_are_created_on_a_full_broker(brokers, partitions, code):
    state = brokers()
    assert create(state, partitions=LIMITS.partitions_per_shard).ok
    topic = NewTopic(name="__consumer_offsets", topic_id=UUID(int=2), partitions=partitions)
    (outcome,) = run(state, CreateTopics(topics=(topic,), internal=True)).topics
    assert outcome.error == code
    assert create(state, "another", topic_id=UUID(int=3)).error == 37


def test_internal_replication_factor_is_capped_by_the_broker_count(brokers):
    for count, replicas in [(1, 1), (2, 2), (5, 3)]:
        state = brokers(count)
        command = CreateTopics(
            topics=(NewTopic(name="__consumer_offsets", topic_id=ID, partitions=2),), internal=True
        )
        (outcome,) = run(state, command).topics
        assert outcome.ok
        assert outcome.topic.replication_factor == replicas
        assert outcome.topic.internal


def test_delete_by_name_and_by_id(brokers):
    state = brokers()
    create(state, "a", topic_id=UUID(int=1))
    create(state, "b", topic_id=UUID(int=2))
    outcomes = run(state, DeleteTopics(targets=("a", UUID(int=2), "c", UUID(int=9)))).topics
    assert [(item.name, item.topic_id, item.error) for item in outcomes] == [
        ("a", UUID(int=1), 0),
        ("b", UUID(int=2), 0),
        ("c", None, 3),
        (None, UUID(int=9), 100),
    ]
    assert not state.topics.by_name
    again = create(state, "a", topic_id=UUID(int=3))
    assert again.topic.partitions[0].log_id == 3


def test_a_topic_named_twice_is_not_deleted(brokers):
    state = brokers()
    create(state, "a", topic_id=UUID(int=1))
    outcomes = run(state, DeleteTopics(targets=("a", UUID(int=1)))).topics
    assert [item.error for item in outcomes] == [42, 42]
    (only,) = run(state, DeleteTopics(targets=("a", "a"))).topics
    assert only.error == 42
    assert "a" in state.topics.by_name


def test_protected_topics_cannot_be_deleted(brokers):
    state = brokers()
    run(state, CreateTopics(topics=(NewTopic(name="__consumer_offsets", topic_id=ID),), internal=True))
    create(state, "_schemas", topic_id=UUID(int=2))
    create(state, "t", topic_id=UUID(int=3))

    def codes(limits):
        targets = ("__consumer_offsets", "_schemas", "t")
        return [item.error for item in decide(state, DeleteTopics(targets=targets), limits).topics]

    assert codes(LIMITS) == [44, 44, 0]
    assert codes(Limits(nodelete_topics=frozenset({"t"}))) == [44, 0, 44]
    assert codes(Limits(delete_topic_enable=False)) == [73, 73, 73]
    outcome = decide(state, DeleteTopics(targets=("_schemas",)), LIMITS).topics[0]
    assert "kafka_nodelete_topics" in outcome.message


@pytest.mark.parametrize(
    ("fields", "code", "message_part"),
    [
        ({"count": 2}, 37, "already has 2 partitions"),
        ({"count": 1}, 37, "1 would not be an increase: .* has 2"),
        ({"count": -5}, 37, "would not"),
        ({"count": 11}, 37, "topic_partitions_per_shard"),
        ({"count": 3, "name": "none"}, 3, "no topic 'none'"),
        ({"count": 3, "assignments": ()}, 39, "new partitions: 1; assignments given: 0"),
        ({"count": 3, "assignments": ((7,),)}, 39, "broker 7"),
        ({"count": 9, "name": "__consumer_offsets"}, 44, "internal"),
    ],
)
def test_create_partitions_rejects_invalid_requests(brokers, fields, code, message_part):
    state = brokers()
    create(state, "t", partitions=2)
    run(state, CreateTopics(topics=(NewTopic(name="__consumer_offsets"),), internal=True))
    (outcome,) = run(state, CreatePartitions(topics=(NewPartitions(**{"name": "t", **fields}),))).topics

    assert outcome.error == code
    assert re.search(message_part, outcome.message), outcome.message


def test_create_partitions_appends_partitions_with_new_log_ids(brokers):
    state = brokers()
    create(state, "t", partitions=2)
    growing = NewPartitions(name="t", count=4)
    run(state, CreatePartitions(topics=(growing,), validate_only=True))
    assert len(state.topics.by_name["t"].partitions) == 2
    (twice,) = run(state, CreatePartitions(topics=(growing, growing))).topics
    assert twice.error == 42
    (outcome,) = run(state, CreatePartitions(topics=(growing,))).topics
    assert outcome.ok
    topic = state.topics.by_name["t"]
    assert [(p.index, p.log_id) for p in topic.partitions] == [(0, 1), (1, 2), (2, 3), (3, 4)]
    assert topic == state.topics.by_id[ID]


@pytest.mark.parametrize(
    ("change", "code", "message_part"),
    [
        (("retention.ms", 0, "x"), 40, "retention.ms"),
        (("retention.ms", 0, None), 42, "no value"),
        (("nonsense", 0, "1"), 40, "nonsense"),
        (("retention.ms", 9, "1"), 42, "operation 9"),
        (("retention.ms", 2, "1"), 40, "append to retention.ms"),
        (("retention.ms", 3, "1"), 40, "subtract from retention.ms"),
        (("replication.factor", 0, "3"), 38, "3 needs 3 brokers; the cluster has 1"),
        (("replication.factor", 0, "0"), 40, "replication.factor"),
        (("replication.factor", 2, "1"), 40, "not a list"),
        (("compaction.strategy", 0, "offset"), 40, "created"),
    ],
)
def test_alter_configs_rejects_invalid_changes(brokers, change, code, message_part):
    state = brokers()
    create(state, "t")

    outcome = alter(state, change)
    assert outcome.error == code
    assert re.search(message_part, outcome.message), outcome.message
    assert alter(state, ("retention.ms", 0, "1"), ("retention.ms", 1, None)).error == 42
    assert alter(state, ("retention.ms", 0, "1"), name="none").error == 3
    assert state.topics.by_name["t"].configs == {}


def test_alter_configs_sets_deletes_appends_subtracts_and_replaces(brokers):
    state = brokers()
    create(state, "t", configs=(("retention.ms", "1"), ("segment.bytes", "1048576")))

    def configs():
        return dict(state.topics.by_name["t"].configs)

    assert alter(state, ("retention.ms", 0, "2"), validate_only=True).ok
    assert configs()["retention.ms"] == "1"
    assert alter(state, ("retention.ms", 0, "2"), ("segment.bytes", 1, None)).ok
    assert configs() == {"retention.ms": "2"}
    assert alter(state, ("cleanup.policy", 2, "compact")).ok
    assert configs()["cleanup.policy"] == "delete,compact"
    assert alter(state, ("cleanup.policy", 3, "delete")).ok
    assert configs()["cleanup.policy"] == "compact"
    assert alter(state, ("replication.factor", 0, "1")).ok
    assert alter(state, ("max.message.bytes", 0, "5"), replace=True).ok
    assert configs() == {"max.message.bytes": "5"}


def test_deleting_an_unset_config_succeeds(brokers):
    state = brokers()
    create(state, "t")
    unset = ("compression.zstd.level", "compaction.strategy", "retentoin.bytes")
    outcome = alter(state, *((name, 1, None) for name in unset), ("retention.ms", 0, "-1"))
    assert outcome.ok
    assert "did you mean retention.bytes" in outcome.message
    assert state.topics.by_name["t"].configs == {"retention.ms": "-1"}


def test_a_config_sync_keeps_the_replicas(brokers):
    state = brokers(3)
    create(state, "t", replication_factor=3)

    def records(*names):
        changes = tuple(ConfigChange(name=name, operation=1, value=None) for name in names)
        command = AlterTopicConfigs(topics=(TopicConfigChanges(name="t", changes=changes),))
        return decide(state, command, LIMITS).records

    assert not records("replication.factor", "retention.ms")
    assert records("replication.factor")


@pytest.mark.parametrize(
    "config", [("redpanda.schema.registry.context", ".shop"), ("message.timestamp.difference.max.ms", "5")]
)
def test_configs_that_the_previous_release_ignores_wait_for_the_upgrade(brokers, config):
    state = brokers()
    state.replay(ClusterVersionSet(version=29, original=29))
    assert "needs cluster version 30" in create(state, configs=(config,)).message
    create(state)
    assert "needs cluster version 30" in alter(state, (config[0], 0, config[1])).message
    state.replay(ClusterVersionSet(version=30, original=29))
    assert alter(state, (config[0], 0, config[1])).ok
    assert state.topics.by_name["t"].configs == dict([config])


def test_disabling_tiered_storage_does_not_promise_a_deletion(brokers):
    state = brokers()
    create(state)
    state.replay(TopicConfigsSet(topic_id=ID, configs={"remote.storage.enable": "true"}))
    disable = ("remote.storage.enable", 0, "false")
    assert "deletes nothing" in alter(state, disable, ("remote.log.delete.on.disable", 0, "true")).message
    assert state.topics.by_name["t"].configs == {"remote.storage.enable": "true"}
    assert alter(state, disable).ok
    assert alter(state, ("remote.log.delete.on.disable", 0, "true")).ok


def test_restored_topic_continues_at_the_end_of_its_archive(brokers):
    state = brokers()
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    origin = ArchiveOrigin(cluster=UUID(int=3), name="t", topic_id=UUID(int=4))
    archive = Archive(manifest="manifest.json.6.1.0", start_offset=10, end_offset=50)
    archived = ArchivedTopic(origin=origin, archives=(archive, None), epochs=(6, -1))
    assert create(state, archived=archived, partitions=3).error == ErrorCode.INVALID_PARTITIONS
    assert create(state, archived=archived, assignments=((0, (0,)),)).error == ErrorCode.INVALID_PARTITIONS
    state.replay(PurgeBegun(topic_id=origin.topic_id, name="t", partitions=2))
    assert "being deleted" in create(state, archived=archived).message
    state.replay(PurgeFinished(topic_id=origin.topic_id))
    assert not create(state, archived=archived).error
    topic = state.topics.by_name["t"]
    assert [
        (partition.archive, partition.first_offset, partition.leader_epoch) for partition in topic.partitions
    ] == [
        (archive, 50, 7),
        (None, 0, 0),
    ]
    assert topic.remote(UUID(int=9)).label == UUID(int=3)
    again = Topics()
    for record in state.topics.snapshot():
        again.replay(CODEC.decode(*CODEC.encode(record)))
    assert again.by_name == state.topics.by_name
    run(state, DeleteTopics(targets=("t",)))
    (given_back,) = state.purges.snapshot()
    assert given_back.origin == origin
    assert CODEC.decode(*CODEC.encode(given_back)) == given_back


def test_a_read_replica_has_one_replica_which_moves_at_once(brokers):
    state = brokers(2)
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    origin = ArchiveOrigin(cluster=UUID(int=3), name="t", topic_id=UUID(int=4))
    archive = Archive(manifest="manifest.json.6.1.0", start_offset=10, end_offset=50)
    fields = {
        "archived": ArchivedTopic(origin=origin, archives=(archive, None), epochs=(6, -1)),
        "configs": (("redpanda.remote.readreplica", "theirs"),),
    }
    assert create(state, **{**fields, "archived": None}).error == ErrorCode.INVALID_CONFIG
    assert create(state, replication_factor=2, **fields).error == ErrorCode.INVALID_REPLICATION_FACTOR
    assert not create(state, **fields).error
    first, second = before = state.topics.by_name["t"].partitions
    assert [(len(partition.replicas), partition.archive, partition.first_offset) for partition in before] == [
        (1, archive, 0),
        (1, None, 0),
    ]
    (outcome,) = run(state, CreatePartitions(topics=(NewPartitions(name="t", count=3),))).topics
    assert outcome.error == ErrorCode.INVALID_TOPIC_EXCEPTION

    target = 1 - first.replicas[0]
    moves = (
        ReplicaMove(topic="t", partition=0, replicas=(target,)),
        ReplicaMove(topic="t", partition=1, replicas=(0, 1)),
    )
    outcomes = run(state, MoveReplicas(moves=moves)).moves
    assert [outcome.error for outcome in outcomes] == [0, ErrorCode.INVALID_REPLICATION_FACTOR]
    moved, same = state.topics.by_name["t"].partitions
    assert (moved.replicas, moved.previous, moved.leader_epoch) == ((target,), (), first.leader_epoch + 1)
    assert moved.archive == archive
    assert moved.log_id not in {first.log_id, second.log_id}
    assert same == second


def test_recreated_topic_continues_the_deleted_topics_leader_epochs(brokers):
    state = brokers(1)
    limits = Limits(last_epochs={"again": (3, 0)})
    again = create(state, "again", limits, partitions=3)
    assert [partition.leader_epoch for partition in again.topic.partitions] == [3, 0, 0]
    other = create(state, "other", limits, topic_id=UUID(int=78), partitions=1)
    assert other.topic.partitions[0].leader_epoch == 0


def test_the_schema_context_cannot_change_while_a_table_decodes_values(state):
    context, mode = "redpanda.schema.registry.context", "redpanda.iceberg.mode"
    assert create(state).ok
    state.replay(TopicConfigsSet(topic_id=ID, configs={mode: "value_schema_id_prefix", context: ".shop"}))
    for change in ((context, ConfigOperation.SET, ".other"), (context, ConfigOperation.DELETE, None)):
        outcome = alter(state, change)
        assert outcome.error == ErrorCode.INVALID_CONFIG
        assert f"set {mode}=disabled first" in outcome.message
    assert alter(state, (context, ConfigOperation.SET, "shop")).ok
    assert alter(state, (mode, ConfigOperation.SET, "disabled")).ok
    assert alter(state, (context, ConfigOperation.SET, ".other")).ok
