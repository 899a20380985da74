"""Changes that would destroy the broker's own state are rejected, and stored ones are ignored."""

from uuid import UUID

import pytest

from engine.controller.decisions.commands import (
    ArchivedTopic,
    ConfigOperation,
    CreatePartitions,
    CreateTopics,
    NewPartitions,
    NewTopic,
)
from engine.controller.decisions.limits import Limits
from engine.controller.effects import Effects
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.topics import Archive, ArchiveOrigin, TopicConfigsSet
from engine.controller.tables.versions import SUPPORTED
from engine.model.state_topic_policy import holds_state
from engine.model.topic_name import OWN_TOPICS, SCHEMAS, STATE_TOPICS
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.decisions.topic_helpers import ID, alter, create, run

POLICY = "cleanup.policy"
SET, DELETE = ConfigOperation.SET, ConfigOperation.DELETE
every_topic = pytest.mark.parametrize("name", STATE_TOPICS)


def with_topic(state, name, stored=None):
    """Create an internal topic. `stored` replaces its configs with ones that an earlier release accepted."""
    topic = NewTopic(name=name, topic_id=ID, partitions=1, configs=tuple(STATE_TOPICS[name].configs.items()))
    assert run(state, CreateTopics(topics=(topic,), internal=True)).topics[0].ok
    if stored is not None:
        state.replay(TopicConfigsSet(topic_id=ID, configs=stored))
    return state


def policies(name):
    """Return the topic's (required, destructive) cleanup policies."""
    return ("compact", "delete") if holds_state(name) else ("delete", "compact")


def effective(state, name, **cluster):
    effects = Effects(state=state, backend=None, node_id=0, properties=lambda: cluster)
    return effects.topic_config(state.topics.by_name[name])


@every_topic
def test_a_destructive_policy_is_rejected_by_every_operation(brokers, name):
    state, (required, destructive) = with_topic(brokers(), name), policies(name)
    for outcome in (
        alter(state, (POLICY, SET, destructive), name=name),
        alter(state, (POLICY, SET, "compact,delete"), name=name, replace=True),
        alter(state, (POLICY, SET, destructive), name=name, validate_only=True),
        alter(state, (POLICY, ConfigOperation.APPEND, destructive), name=name),
        alter(state, (POLICY, DELETE, None), name=name),
    ):
        assert outcome.error == ErrorCode.INVALID_CONFIG
        assert name in outcome.message
        assert f"{POLICY}={required}" in outcome.message
    assert state.topics.by_name[name].configs == STATE_TOPICS[name].configs


@every_topic
def test_replacing_all_configs_keeps_the_policy(brokers, name):
    state = with_topic(brokers(), name)
    outcome = alter(state, ("retention.ms", SET, "5"), name=name, replace=True)
    assert outcome.ok
    assert ("no effect" in (outcome.message or "")) == holds_state(name)
    assert state.topics.by_name[name].configs == {"retention.ms": "5", POLICY: policies(name)[0]}


@every_topic
def test_a_stored_policy_and_the_cluster_default_are_ignored(brokers, name):
    required, destructive = policies(name)
    state = with_topic(brokers(), name, stored={})
    assert effective(state, name, log_cleanup_policy=destructive).cleanup_policy == {required}
    state = with_topic(brokers(), name, stored={POLICY: destructive})
    assert destructive not in effective(state, name).cleanup_policy
    assert alter(state, ("segment.ms", SET, "700000"), name=name).ok
    assert destructive not in state.topics.by_name[name].configs[POLICY]


@pytest.mark.parametrize("name", sorted(OWN_TOPICS))
def test_limits_for_producers_do_not_reject_the_brokers_own_records(brokers, name):
    state = with_topic(brokers(), name, stored={"message.timestamp.before.max.ms": "0"})
    config = effective(state, name, kafka_batch_max_bytes=1)
    assert (config.max_message_bytes, config.message_timestamp_before_max_ms) == (2**20 + 12, 2**63 - 1)


def test_a_stored_cloud_topic_is_neither_compacted_nor_trimmed(brokers):
    state = with_topic(brokers(), SCHEMAS, stored={"redpanda.storage.mode": "cloud"})
    assert not effective(state, SCHEMAS).cleanup_policy


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({"configs": ((POLICY, "delete"),)}, ErrorCode.INVALID_CONFIG),
        ({"configs": ((POLICY, ""),)}, ErrorCode.INVALID_CONFIG),
        ({"configs": (("redpanda.storage.mode", "cloud"),)}, ErrorCode.INVALID_CONFIG),
        ({"partitions": 2}, ErrorCode.INVALID_PARTITIONS),
        ({"assignments": ((0, (0,)), (1, (0,)))}, ErrorCode.INVALID_PARTITIONS),
    ],
)
def test_clients_cannot_create_an_unusable_schemas_topic(brokers, fields, code):
    outcome = create(brokers(), SCHEMAS, **fields)
    assert outcome.error == code
    assert SCHEMAS in outcome.message


def test_the_schemas_topic_ignores_cluster_defaults_and_cannot_grow(brokers):
    state = brokers()
    topic = create(state, SCHEMAS, limits=Limits(default_partitions=3)).topic
    assert (len(topic.partitions), topic.configs) == (1, {POLICY: "compact"})
    (outcome,) = run(state, CreatePartitions(topics=(NewPartitions(name=SCHEMAS, count=2),))).topics
    assert outcome.error == ErrorCode.INVALID_PARTITIONS


def test_a_backup_with_a_destructive_policy_is_restored_as_compacted(brokers):
    origin = ArchiveOrigin(cluster=UUID(int=3), name="t", topic_id=UUID(int=4))
    archive = Archive(manifest="manifest.json.6.1.0", start_offset=10, end_offset=50)
    archived = ArchivedTopic(origin=origin, archives=(archive,), epochs=(6,))
    state = brokers()
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    outcome = create(state, SCHEMAS, archived=archived, configs=((POLICY, "delete"),))
    assert outcome.topic.configs[POLICY] == "compact"
    assert outcome.topic.partitions[0].returned_end == archive.end_offset
