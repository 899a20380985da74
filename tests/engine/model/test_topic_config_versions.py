"""Topic configs are compatible with the previous release during a rolling upgrade."""

from engine.model.topic_properties import TOPIC_PROPERTIES
from tests.compatibility.facts import released_facts


def test_the_previous_release_knows_every_config():
    """A broker cannot open a topic with a config that it does not know."""
    settable = {
        name for subject, name in released_facts("settings") if subject == "topic configs that can be set"
    }
    assert set(TOPIC_PROPERTIES) == settable, "reject a new config in check_supported_by_all_brokers"
