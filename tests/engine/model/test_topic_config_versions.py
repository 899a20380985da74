"""Every topic config states the cluster version that introduced it."""

import pytest

from engine.controller.tables.versions import BASELINE, SUPPORTED
from engine.model.topic_properties import TOPIC_PROPERTIES
from tests.compatibility.cluster_versions import FORMATS
from tests.compatibility.facts import released_facts


def test_every_config_has_a_supported_version():
    for name, row in TOPIC_PROPERTIES.items():
        assert BASELINE <= row.since <= SUPPORTED.latest, name
        if row.earlier_minimum is not None:
            assert row.since < row.earlier_minimum.before_version <= SUPPORTED.latest, name


def test_versions_agree_with_the_newest_recorded_release():
    """A new row that copies `since` from its neighbour would reach brokers that cannot parse it."""
    version = max(FORMATS)
    settable = {
        name for subject, name in released_facts("settings") if subject == "topic configs that can be set"
    }
    declared = {name for name, row in TOPIC_PROPERTIES.items() if row.since <= version}
    assert declared == settable, f"a new config needs a `since` above {version}"


@pytest.mark.parametrize(
    ("name", "value", "version"),
    [
        ("flush.ms", "1", 14),
        ("flush.ms", "0", 22),
        ("schema.validation.depth", "id", 20),
        ("redpanda.schema.registry.context", ".", 14),
        ("redpanda.schema.registry.context", ".shop", 30),
        ("message.timestamp.difference.max.ms", "5", 30),
    ],
)
def test_the_required_version_depends_on_name_and_value(name, value, version):
    assert TOPIC_PROPERTIES[name].required_version(value) == version
