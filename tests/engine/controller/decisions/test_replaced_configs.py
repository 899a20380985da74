"""AlterConfigs changes tiered storage and the protection of a topic's data only as the request says."""

from itertools import product

import pytest

from engine.controller.decisions.commands import ConfigOperation, DeleteTopics, SetClusterConfig
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.versions import SUPPORTED
from engine.model.topic_config import STORAGE_MODE, TopicConfig
from tests.engine.controller.decisions.topic_helpers import alter, create, run
from tests.engine.controller.helpers import execute_and_verify

READ, WRITE, KAFKA = "redpanda.remote.read", "redpanda.remote.write", "remote.storage.enable"
KEEP_ARCHIVE, KEEP_TABLE = {"redpanda.remote.delete": "false"}, {"redpanda.iceberg.delete": "false"}
TABLE = {"redpanda.iceberg.mode": "key_value"}
BUCKET = {"cloud_storage_enabled": True, "cloud_storage_bucket": "b", "iceberg_enabled": True}
TIERED = [{READ: "true", WRITE: "true"}, {STORAGE_MODE: "tiered"}, {KAFKA: "true"}]


@pytest.fixture
def topic_with(brokers):
    def created(configs, **properties):
        state = brokers()
        state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
        execute_and_verify(state, SetClusterConfig(upserts=BUCKET | properties))
        assert create(state, "t", configs=tuple(configs.items())).ok
        return state

    return created


def replace(state, configs):
    """Send AlterConfigs, in which None is a null value."""
    changes = (
        (name, ConfigOperation.DELETE if value is None else ConfigOperation.SET, value)
        for name, value in configs.items()
    )
    return alter(state, *changes, replace=True)


def tiering(configs):
    config = TopicConfig.resolve(configs, BUCKET)
    return {READ: config.remote_read, WRITE: config.remote_write}


def stored(state):
    return state.topics.by_name["t"].configs


def combinations():
    for values in product((None, "unset", "local", "tiered"), *[(None, "true", "false")] * 3):
        yield {
            name: each for name, each in zip((STORAGE_MODE, KAFKA, READ, WRITE), values, strict=True) if each
        }


@pytest.mark.parametrize("before", list(combinations()), ids=str)
def test_a_request_decides_the_directions_that_it_names_and_no_others(topic_with, before):
    state = topic_with({})
    cleared = [(name, ConfigOperation.DELETE, None) for name in (STORAGE_MODE, KAFKA, READ, WRITE)]
    for requested in combinations():
        if requested.get(STORAGE_MODE) == "unset":
            continue  # it hands the decision to the stored switches
        assert alter(state, *cleared).ok
        assert replace(state, before).ok
        assert stored(state) == before
        assert replace(state, requested).ok
        expected = {
            each: tiering(requested if requested.keys() & {each, KAFKA, STORAGE_MODE} else before)[each]
            for each in (READ, WRITE)
        }
        assert tiering(stored(state)) == expected, requested


def test_switches_beat_the_local_mode_that_the_cluster_gave_a_topic(topic_with):
    state = topic_with({}, default_redpanda_storage_mode="local")
    assert replace(state, {READ: "true", WRITE: "true"}).ok
    assert stored(state) == {READ: "true", WRITE: "true"}


def test_an_unset_mode_defers_to_the_kept_switches(topic_with):
    state = topic_with({STORAGE_MODE: "local", READ: "true"})
    assert replace(state, {STORAGE_MODE: "unset", WRITE: "true"}).ok
    assert tiering(stored(state)) == {READ: True, WRITE: True}


@pytest.mark.parametrize("has_bucket", [True, False])
@pytest.mark.parametrize("direction", [READ, WRITE])
def test_switching_one_direction_off_does_not_revive_a_suppressed_kafka_switch(
    topic_with, direction, has_bucket
):
    state = topic_with({STORAGE_MODE: "local", KAFKA: "true"})
    execute_and_verify(
        state, SetClusterConfig(upserts={"cloud_storage_enabled": has_bucket, "iceberg_enabled": False})
    )
    assert replace(state, {STORAGE_MODE: "unset", direction: "false"}).ok
    assert tiering(stored(state)) == {READ: False, WRITE: False}


@pytest.mark.parametrize("before", TIERED)
def test_a_null_value_resets_a_tiering_config(topic_with, before):
    state = topic_with(before)
    assert replace(state, dict.fromkeys(before)).ok
    assert stored(state) == {}


def test_a_null_value_starts_no_uploads(topic_with):
    state = topic_with({STORAGE_MODE: "local", WRITE: "true"})
    assert replace(state, {STORAGE_MODE: None}).ok
    assert not tiering(stored(state))[WRITE]


@pytest.mark.parametrize(
    ("requested", "is_accepted"),
    [({}, True), ({WRITE: "true"}, True), ({STORAGE_MODE: None}, True), ({WRITE: "false"}, False)],
)
def test_a_cloud_topic_stays_one(topic_with, requested, is_accepted):
    state = topic_with({STORAGE_MODE: "cloud"})
    assert replace(state, requested).ok == is_accepted
    assert stored(state)[STORAGE_MODE] == "cloud"


def test_leaving_the_local_mode_disables_nothing(topic_with):
    state = topic_with({STORAGE_MODE: "local", KAFKA: "true"})
    assert replace(state, {WRITE: "true", "remote.log.delete.on.disable": "true"}).ok


@pytest.mark.parametrize("before", TIERED)
def test_kept_tiering_needs_no_bucket_but_requested_tiering_does(topic_with, before):
    state = topic_with(before)
    execute_and_verify(
        state, SetClusterConfig(upserts={"cloud_storage_enabled": False, "iceberg_enabled": False})
    )
    assert replace(state, {"cleanup.policy": "delete"}).ok
    assert replace(state, {WRITE: "false"}).ok
    assert not replace(state, {WRITE: "true"}).ok


@pytest.mark.parametrize("requested", [{"retention.ms": "5"}, {READ: "false"}, {READ: "true"}])
def test_the_archive_and_the_table_outlive_a_topic_that_kept_them(topic_with, requested):
    state = topic_with({READ: "true", WRITE: "true"} | TABLE | KEEP_ARCHIVE | KEEP_TABLE)
    assert replace(state, requested | TABLE).ok
    run(state, DeleteTopics(targets=("t",)))
    assert not state.topics.by_name
    assert not state.purges.by_id
    assert not state.table_drops.by_id


@pytest.mark.parametrize("value", ["true", None])
def test_a_request_that_names_a_protection_ends_it(topic_with, value):
    state = topic_with(KEEP_ARCHIVE | KEEP_TABLE)
    assert replace(state, dict.fromkeys(KEEP_ARCHIVE | KEEP_TABLE, value)).ok
    assert "false" not in stored(state).values()


def test_an_omitted_permission_to_delete_is_not_kept(topic_with):
    state = topic_with({"redpanda.iceberg.delete": "true"}, iceberg_delete=False)
    assert replace(state, {}).ok
    assert stored(state) == {}
