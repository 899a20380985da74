"""Tests of when a topic's schema context is read, and of what a failure to read it means."""

from unittest.mock import MagicMock

import pytest

from rpk.client.kafka.configs import Config
from rpk.client.kafka.errors import broker_error
from rpk.client.record_schemas import TopicSchemas
from rpk.client.registry import RegistryClient
from rpk.client.schema_contexts import ContextHidden, TopicContexts
from rpk.config.run import Run
from rpk.out.errors import AuthError, NotFound, RpkError, TransientError
from rpk.topic.copy_schemas import SchemaCheck

STAGING = [Config("redpanda.schema.registry.context", "staging", "DYNAMIC_TOPIC_CONFIG", "string", False)]
UNKNOWN_TOPIC, TIMED_OUT, DENIED, SASL_FAILED = 3, 7, 29, 58


@pytest.fixture
def describe(home, monkeypatch):
    client = MagicMock()
    client.__enter__.return_value = client
    monkeypatch.setattr("rpk.client.kafka.client.connect", lambda _: client)
    return client.configs.describe


@pytest.mark.parametrize(
    ("response", "context"),
    [(STAGING, ".staging"), ([], "."), (broker_error(DENIED, "refused"), None)],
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


FORBIDDEN = AuthError("forbidden", code=403)
INT, LONG = {"schema": '"int"'}, {"schema": '"long"'}


@pytest.fixture
def hidden(describe, monkeypatch):
    """Return the contexts of a user without describe_configs, for a registry with these responses."""
    describe.return_value = {"t": broker_error(DENIED, "refused")}

    def with_registry(responses):
        def get(client, path, **_):
            response = responses[client.full_name(path)]
            if isinstance(response, RpkError):
                raise response
            return response

        monkeypatch.setattr(RegistryClient, "get", get)
        return TopicContexts(Run())

    return with_registry


@pytest.mark.parametrize(
    ("responses", "context"),
    [
        ({"/contexts": ["."]}, "."),
        ({"/contexts": NotFound("unsupported", code=404)}, "."),
        ({"/contexts": FORBIDDEN, "/subjects": ["t-value"]}, "."),
        ({"/contexts": FORBIDDEN, "/subjects": [":.a:t-value"]}, ".a"),
    ],
)
def test_the_only_usable_context_replaces_a_hidden_one(hidden, responses, context):
    contexts = hidden(responses)
    assert [contexts.to_read("t", 1), contexts.to_write("t", "t-value")] == [context, context]


@pytest.mark.parametrize("other", [LONG, FORBIDDEN])
def test_a_different_or_forbidden_schema_in_another_context_is_refused(hidden, other):
    contexts = hidden({"/contexts": [".", ".a"], "/schemas/ids/1": INT, ":.a:/schemas/ids/1": other})
    with pytest.raises(ContextHidden, match="describe_configs"):
        contexts.to_read("t", 1)


def test_a_subject_with_different_ids_can_be_read_but_not_written(hidden):
    path = "/subjects/t-value/versions/latest"
    contexts = hidden({"/contexts": [".", ".a"], path: INT | {"id": 1}, f":.a:{path}": INT | {"id": 2}})
    assert contexts.to_read("t", "t-value") == "."
    with pytest.raises(ContextHidden):
        contexts.to_write("t", "t-value")


def test_an_outage_of_the_registry_selects_no_context(hidden):
    responses = {
        "/contexts": [".", ".a"],
        "/schemas/ids/1": INT,
        ":.a:/schemas/ids/1": TransientError("down"),
    }
    contexts = hidden(responses)
    with pytest.raises(TransientError):
        contexts.to_read("t", 1)
    responses[":.a:/schemas/ids/1"] = INT
    assert contexts.to_read("t", 1) == "."


def test_a_cluster_without_a_registry_moves_data_that_resembles_an_id(hidden):
    contexts = hidden({"/contexts": TransientError("no registry", name="CONNECTION_REFUSED")})
    contexts.remember("other", {})
    check = SchemaCheck(contexts, contexts)
    check.check_id("t", "other", 1)
    assert not check.verified
    with pytest.raises(TransientError):
        contexts.to_read("t", 1)
