"""Cluster-wide defaults of share group configs."""

import pytest

from engine.config.cluster_config import CLUSTER_PROPERTIES, ClusterConfig
from engine.kafka.broker_defaults import BROKER_CONFIGS
from engine.model.group_config import GROUP_PROPERTIES, group_number, with_share_defaults

LOCKS, CLUSTER_LOCKS = "share.partition.max.record.locks", "group_share_partition_max_record_locks"
SHARE_INTEGERS = [
    entry
    for entry in GROUP_PROPERTIES.values()
    if entry.name.startswith("share.") and entry.type == "int" and not entry.inert
]


@pytest.mark.parametrize("entry", SHARE_INTEGERS, ids=lambda entry: entry.name)
def test_cluster_default_has_kafkas_name_and_is_valid_for_a_group(entry):
    cluster_property = CLUSTER_PROPERTIES[entry.cluster_default]
    assert BROKER_CONFIGS[f"group.{entry.name}"].property == cluster_property.name
    assert cluster_property.default == entry.default
    for value in (cluster_property.minimum, cluster_property.maximum):
        cluster = ClusterConfig({cluster_property.name: value})
        assert group_number(with_share_defaults({}, cluster.overrides), entry.name) == value


def test_group_override_takes_precedence_over_the_cluster_default():
    assert group_number(with_share_defaults({LOCKS: "300"}, {CLUSTER_LOCKS: 100}), LOCKS) == 300


@pytest.mark.parametrize(("stored", "effective"), [("150", 150), (1, 2_000), ("many", 2_000), (None, 2_000)])
def test_value_that_an_earlier_release_stored_unvalidated_applies_only_if_valid(stored, effective):
    cluster = ClusterConfig({CLUSTER_LOCKS: stored})
    assert group_number(with_share_defaults({}, cluster.overrides), LOCKS) == effective
