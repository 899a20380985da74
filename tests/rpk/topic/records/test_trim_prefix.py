"""`rpk topic trim-prefix`."""

import pytest


@pytest.mark.integration
def test_a_refused_trim_names_compaction_and_its_hint_works(rpk, new_topic):
    topic = new_topic()
    trim = ("trim-prefix", topic, "-o", "end", "--no-confirm")
    rpk("alter-config", topic, "--set", "cleanup.policy=compact")
    _, error = rpk(*trim, status=1)
    assert "POLICY_VIOLATION: the topic is compacted" in error
    assert "cleanup.policy=compact,delete" in error
    rpk("alter-config", topic, "--set", "cleanup.policy=compact,delete")
    rpk(*trim)
