"""Decisions about object storage: manifest updates, purges and storage modes."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.decisions.commands import (
    AlterTopicConfigs,
    ArchiveChange,
    ArchivedTopic,
    ArchivePartitions,
    ConfigChange,
    ConfigOperation,
    CreateTopics,
    DeleteTopics,
    FinishPurge,
    ForceRecovery,
    NewTopic,
    SetClusterConfig,
    TopicConfigChanges,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.topics import Archive, ArchiveOrigin, PartitionMetadata, ReplicasForced
from engine.controller.tables.versions import SUPPORTED
from engine.model.topic_config import TopicConfig
from tests.engine.controller.helpers import execute_and_verify

TOPIC = UUID(int=77)


def cluster(brokers):
    state = brokers(2)
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    execute_and_verify(
        state, CreateTopics(topics=(NewTopic(name="t", topic_id=TOPIC, assignments=((0, (0,)), (1, (0,)))),))
    )
    return state


def change(state, replaces, manifest, *, partition=1, end=10, log_id=None):
    if log_id is None:
        log_id = state.topics.by_id[TOPIC].partitions[partition].log_id
    archive = Archive(manifest=manifest, start_offset=0, end_offset=end)
    return ArchiveChange(
        topic_id=TOPIC, partition=partition, log_id=log_id, replaces=replaces, archive=archive
    )


def current_manifest(state, partition=1):
    archive = state.topics.by_id[TOPIC].partitions[partition].archive
    return archive and archive.manifest


def test_manifest_is_accepted_only_if_based_on_the_current_one(brokers):
    state = cluster(brokers)
    first = change(state, "", "m1")
    assert execute_and_verify(state, ArchivePartitions(changes=(first,))).records
    assert current_manifest(state) == "m1"
    assert current_manifest(state, 0) is None
    # A retry after a lost response.
    assert not execute_and_verify(state, ArchivePartitions(changes=(first,))).records
    # Two leaders update the same manifest; the first wins.
    changes = change(state, "m1", "new leader"), change(state, "", "other", partition=0)
    execute_and_verify(state, ArchivePartitions(changes=changes))
    execute_and_verify(state, ArchivePartitions(changes=(change(state, "m1", "old leader", end=99),)))
    assert (current_manifest(state), current_manifest(state, 0)) == ("new leader", "other")


def test_a_manifest_of_another_partition_or_log_is_ignored(brokers):
    state = cluster(brokers)
    for wrong in (
        change(state, "", "m", log_id=99),
        change(state, "", "m", partition=2, log_id=3),
        change(state, "", "m", partition=-1),
        change(state, "m0", "m"),
    ):
        assert not execute_and_verify(state, ArchivePartitions(changes=(wrong,))).records
    execute_and_verify(state, DeleteTopics(targets=("t",)))
    assert not execute_and_verify(state, ArchivePartitions(changes=(change_of_deleted(),))).records


def change_of_deleted():
    archive = Archive(manifest="m", start_offset=0, end_offset=1)
    return ArchiveChange(topic_id=TOPIC, partition=0, log_id=1, replaces="", archive=archive)


def test_topic_deletion_purges_objects_unless_remote_delete_is_false(brokers):
    state = cluster(brokers)
    execute_and_verify(state, ArchivePartitions(changes=(change(state, "", "m1"),)))
    execute_and_verify(state, DeleteTopics(targets=("t",)))
    assert state.purges.by_id[TOPIC].partitions == 2
    assert not execute_and_verify(state, FinishPurge(topic_id=UUID(int=1))).records
    assert execute_and_verify(state, FinishPurge(topic_id=TOPIC)).records
    assert not state.purges.by_id
    for configs, purged in (({}, False), ({"redpanda.remote.delete": "false"}, False)):
        topic = NewTopic(name="t", topic_id=TOPIC, assignments=((0, (0,)),), configs=tuple(configs.items()))
        execute_and_verify(state, CreateTopics(topics=(topic,)))
        if configs:
            execute_and_verify(state, ArchivePartitions(changes=(change(state, "", "m1", partition=0),)))
        execute_and_verify(state, DeleteTopics(targets=("t",)))
        assert bool(state.purges.by_id) is purged


def test_new_topics_inherit_the_object_storage_defaults(brokers):
    state = cluster(brokers)
    bucket = {"cloud_storage_enabled": True, "cloud_storage_bucket": "b"}
    defaults = {"cloud_storage_enable_remote_write": True, "cloud_storage_enable_remote_read": True}

    def created(name, **configs):
        given = tuple((key.replace("_", "."), value) for key, value in configs.items())
        topic = NewTopic(name=name, topic_id=UUID(int=ord(name)), assignments=((0, (0,)),), configs=given)
        assert execute_and_verify(state, CreateTopics(topics=(topic,))).topics[0].ok
        return dict(state.topics.by_name[name].configs)

    execute_and_verify(state, SetClusterConfig(upserts=defaults))
    assert created("a") == {}, "there is no bucket"
    execute_and_verify(state, SetClusterConfig(upserts=bucket))
    both = {"redpanda.remote.write": "true", "redpanda.remote.read": "true"}
    assert created("b") == both
    assert created("c", redpanda_remote_write="false") == {**both, "redpanda.remote.write": "false"}
    assert created("d", cleanup_policy="compact") == {**both, "cleanup.policy": "compact"}
    execute_and_verify(state, SetClusterConfig(upserts={"default_redpanda_storage_mode": "tiered"}))
    assert created("e") == {"redpanda.storage.mode": "tiered"}
    assert created("f", redpanda_storage_mode="local") == {"redpanda.storage.mode": "local"}
    assert created("g", redpanda_remote_write="false") == {**both, "redpanda.remote.write": "false"}
    assert created("h", cleanup_policy="compact") == {
        "redpanda.storage.mode": "tiered",
        "cleanup.policy": "compact",
    }
    refusal = execute_and_verify(state, SetClusterConfig(removes=("cloud_storage_enabled",))).refusal
    assert "default_redpanda_storage_mode=tiered needs object storage" in refusal
    execute_and_verify(state, SetClusterConfig(removes=(*defaults, "default_redpanda_storage_mode")))
    assert dict(state.topics.by_name["b"].configs) == both
    assert created("i") == {}


def test_the_storage_mode_overrides_the_other_switches(brokers):
    state = cluster(brokers)
    tiered = (("redpanda.storage.mode", "tiered"),)

    def create(name, configs):
        topic = NewTopic(name=name, topic_id=UUID(int=ord(name)), assignments=((0, (0,)),), configs=configs)
        return execute_and_verify(state, CreateTopics(topics=(topic,))).topics[0].message or ""

    assert "redpanda.storage.mode=tiered: the cluster has no object storage" in create("a", tiered)
    bucket = {"cloud_storage_enabled": True}
    execute_and_verify(state, SetClusterConfig(upserts=bucket))
    assert create("a", tiered) == ""
    assert create("b", (("redpanda.storage.mode", "local"), ("redpanda.remote.write", "true"))) == ""
    a, b = (TopicConfig.resolve(state.topics.by_name[name].configs, bucket) for name in "ab")
    assert (a.remote_write, a.remote_read, b.remote_write, b.remote_read) == (True, True, False, False)
    cloud = (("redpanda.storage.mode", "cloud"),)
    assert create("c", cloud) == ""
    assert "cannot be compacted" in create("d", (*cloud, ("cleanup.policy", "compact")))

    def alter(name, **configs):
        changes = tuple(
            ConfigChange(name=key.replace("_", "."), operation=ConfigOperation.SET, value=value)
            for key, value in configs.items()
        )
        change = TopicConfigChanges(name=name, changes=changes)
        return execute_and_verify(state, AlterTopicConfigs(topics=(change,))).topics[0].message or ""

    assert "cannot change from tiered to cloud" in alter("a", redpanda_storage_mode="cloud")
    assert "cannot change from cloud to local" in alter("c", redpanda_storage_mode="local")
    assert "cannot be compacted" in alter("c", cleanup_policy="compact")
    assert alter("a", redpanda_storage_mode="local") == alter("a", redpanda_storage_mode="tiered") == ""
    execute_and_verify(state, DeleteTopics(targets=("a", "b")))
    assert {purge.name for purge in state.purges.by_id.values()} == {"a"}


def test_archive_start_offset_never_decreases(brokers):
    state = cluster(brokers)
    execute_and_verify(state, ArchivePartitions(changes=(change(state, "", "m1"),)))
    later = replace(change(state, "m1", "m1"), archive=Archive(manifest="m1", start_offset=7, end_offset=10))
    assert execute_and_verify(state, ArchivePartitions(changes=(later,))).records
    assert not execute_and_verify(state, ArchivePartitions(changes=(change(state, "m1", "m1"),))).records
    execute_and_verify(state, ArchivePartitions(changes=(change(state, "m1", "m2", end=20),)))
    archive = state.topics.by_id[TOPIC].partitions[1].archive
    assert archive == Archive(manifest="m2", start_offset=7, end_offset=20)


@pytest.mark.parametrize("is_earlier_record", [False, True])
def test_unsafe_recovery_leaves_the_archive_unverified_until_the_next_manifest(brokers, is_earlier_record):
    state = cluster(brokers)
    first = change(state, "", "m1")
    execute_and_verify(state, ArchivePartitions(changes=(first,)))
    command = ForceRecovery(partitions=(("t", 1),), terms=(3,), dead=(0,), alive=(1,))
    if is_earlier_record:
        (record,) = decide(state, command, Limits()).records
        state.replay(ReplicasForced(topic_id=record.topic_id, partitions=record.partitions))
    else:
        execute_and_verify(state, command)
    partition = state.topics.by_id[TOPIC].partitions[1]
    assert partition.archive is None
    assert partition.unverified_archive == (None if is_earlier_record else first.archive)
    assert PartitionMetadata.from_json(partition.to_json()) == partition
    execute_and_verify(state, ArchivePartitions(changes=(change(state, "", "m2"),)))
    assert state.topics.by_id[TOPIC].partitions[1].unverified_archive is None


def test_restored_compacted_topic_downloads_its_archived_records(brokers):
    state = cluster(brokers)
    archived = ArchivedTopic(
        origin=ArchiveOrigin(cluster=UUID(int=1), name="a", topic_id=UUID(int=2)),
        archives=(Archive(manifest="m", start_offset=5, end_offset=9), None),
        epochs=(3, -1),
    )
    for name, policy, expected in (
        ("a", "compact", [(5, 9, 4), (0, 0, 0)]),
        ("b", "delete", [(9, 0, 4), (0, 0, 0)]),
    ):
        topic = NewTopic(name=name, topic_id=UUID(int=ord(name)), archived=archived)
        topic = replace(topic, configs=(("cleanup.policy", policy),))
        created, archives = decide(state, CreateTopics(topics=(topic,)), Limits()).records
        assert [index for index, _ in archives.partitions] == [0]
        partitions = type(created).from_json(created.to_json()).partitions
        assert [
            (partition.first_offset, partition.returned_end, partition.leader_epoch)
            for partition in partitions
        ] == expected
