"""Tests of when a topic's schema context is read, and of what a failure to read it means."""

from unittest.mock import MagicMock

import pytest

from rpk.client.kafka.configs import Config
from rpk.client.kafka.errors import broker_error
from rpk.client.record_schemas import TopicSchemas
from rpk.client.schema_contexts import TopicContexts
from rpk.config.run import Run
from rpk.out.errors import RpkError

STAGING = [Config("redpanda.schema.registry.context", "staging", "DYNAMIC_TOPIC_CONFIG", "string", False)]
UNKNOWN_TOPIC, TIMED_OUT, DENIED, SASL_FAILED = 3, 7, 29, 58


@pytest.fixture
def describe(monkeypatch):
    client = MagicMock()
    client.__enter__.return_value = client
    monkeypatch.setattr("rpk.client.kafka.client.connect", lambda _: client)
    return client.configs.describe


@pytest.mark.parametrize(
    ("response", "context"),
    [(STAGING, ".staging"), ([], "."), (broker_error(DENIED, "refused"), ".")],
    ids=["set", "apache-kafka", "denied"],
)
def test_the_context_is_read_once(describe, response, context):
    describe.return_value = {"t": response}
    contexts = TopicContexts(Run())
    assert [contexts.of("t"), contexts.of("t")] == [context, context]
    assert describe.call_count == 1


def test_data_without_a_schema_id_needs_no_request(describe):
    with pytest.raises(ValueError, match="does not start with a schema id"):
        TopicSchemas(TopicContexts(Run()))["t"].decode(b"plain")
    describe.assert_not_called()


@pytest.mark.parametrize("code", [UNKNOWN_TOPIC, TIMED_OUT, SASL_FAILED])
def test_another_failure_is_an_outage_and_is_not_cached(describe, code):
    describe.side_effect = [{"t": broker_error(code, "failed")}, {"t": STAGING}]
    schemas = TopicSchemas(TopicContexts(Run()))
    with pytest.raises(RpkError) as raised:
        schemas["t"].decode(b"\0\0\0\0\1")
    assert raised.value.message.startswith("cannot read the schema context of topic t")
    assert schemas["t"].outage is raised.value
    assert schemas.contexts.of("t") == ".staging"


def test_a_topic_that_will_be_created_automatically_has_the_default_context(describe):
    describe.side_effect = [{"t": broker_error(UNKNOWN_TOPIC, "failed")}]
    assert TopicContexts(Run(), creates_topics=True).of("t") == "."
