"""AlterConfigs switches tiered storage off only if the request says so."""

import pytest

from engine.controller.decisions.commands import ConfigOperation, SetClusterConfig
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.versions import SUPPORTED
from engine.model.topic_config import STORAGE_MODE, TopicConfig
from tests.engine.controller.decisions.topic_helpers import alter, create
from tests.engine.controller.helpers import execute_and_verify

READ, WRITE, KAFKA = "redpanda.remote.read", "redpanda.remote.write", "remote.storage.enable"
BUCKET = {"cloud_storage_enabled": True, "cloud_storage_bucket": "b"}


@pytest.mark.parametrize("stored", [{READ: "true", WRITE: "true"}, {STORAGE_MODE: "tiered"}, {KAFKA: "true"}])
@pytest.mark.parametrize(
    ("requested", "is_tiered"),
    [
        ({}, True),
        ({"retention.ms": "5"}, True),
        ({WRITE: "true"}, True),
        ({READ: "false", WRITE: "false"}, False),
        ({STORAGE_MODE: "local"}, False),
        ({KAFKA: "false"}, False),
    ],
)
def test_only_an_explicit_value_switches_tiering_off(brokers, stored, requested, is_tiered):
    state = brokers()
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    execute_and_verify(state, SetClusterConfig(upserts=BUCKET))
    create(state, "t")
    for configs in (stored, requested):
        assert alter(
            state, *((name, ConfigOperation.SET, value) for name, value in configs.items()), replace=True
        ).ok
    config = TopicConfig.resolve(state.topics.by_name["t"].configs, BUCKET)
    assert config.remote_read == config.remote_write == is_tiered
