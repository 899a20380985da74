"""rpk's clients for a user who may read and write topics, but not describe their schema contexts."""

import base64
import json

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient

from tests.rpk.console.test_display import rpk
from tests.rpk.console.test_topic_contexts import PAYMENT, STAGING, STORED, TEXT, record_schema
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.console import Refused, user_environment

pytestmark = pytest.mark.integration

LIVE_ONLY = b"\0\0\0\0\3\2a\2b"


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(
        tmp_path_factory.mktemp("broker"),
        cluster={"enable_sasl": True, "superusers": ["admin"]},
        environment={"RP_BOOTSTRAP_USER": "admin:secret"},
        registry={},
    ) as started:
        yield started


@pytest.fixture(scope="module")
def environment(broker, tmp_path_factory):
    """The user `app`. Schema ID 1 differs between two contexts, 2 is the same, and only the default has 3."""
    app = user_environment(
        tmp_path_factory.mktemp("home"), broker.bootstrap, broker.admin_url, broker.registry_url
    ) | {"RPK_USER": "app", "RPK_PASS": "app-secret"}
    admin = app | {"RPK_USER": "admin", "RPK_PASS": "secret"}
    for line in (
        "security user create app -p app-secret",
        "security acl create --allow-principal app --operation read,write --topic * --group *",
        "topic create live same only bare",
        f"topic create staged -c {STAGING}",
    ):
        assert rpk(admin, *line.split()).returncode == 0
    with SchemaRegistryClient({"url": broker.registry_url, "basic.auth.user.info": "admin:secret"}) as client:
        for subject, fields, schema_id in (
            ("live-value", ("payer", "payee"), 1),
            (":.staging:staged-value", ("payee", "payer"), 1),
            ("same-value", ("payer",), 2),
            (":.staging:same-value", ("payer",), 2),
            ("only-value", ("from", "to"), 3),
        ):
            assert client.register_schema(subject, record_schema(*fields)) == schema_id
    lines = "".join(f"{topic} {value.hex()}\n" for topic, value in {**STORED, "only": LIVE_ONLY}.items())
    assert rpk(admin, "topic", "produce", "-f", r"%t %v{hex}\n", stdin=lines).returncode == 0
    return app


@pytest.mark.parametrize("flags", ["--use-schema-registry", "--display", "--use-schema-registry -g readers"])
def test_consume_refuses_an_id_that_differs_between_contexts(environment, flags):
    result = rpk(environment, "topic", "consume", "staged", "-n", "1", "-f", "value", *flags.split())
    assert result.returncode != 0
    assert "describe_configs" in result.stderr
    assert "payer" not in result.stdout


@pytest.mark.parametrize(
    ("topic", "schema", "text"),
    [("staged", "1", TEXT), ("staged", "topic", TEXT), ("staged", "3", '{"from": "a", "to": "b"}')],
)
def test_produce_refuses_a_schema_that_is_not_in_every_context(environment, topic, schema, text):
    result = rpk(environment, "topic", "produce", topic, "--schema-id", schema, stdin=text)
    assert result.returncode == 4
    assert "--operation describe_configs --topic staged" in " ".join(result.stderr.split())


def test_a_schema_that_is_the_same_in_every_context_needs_no_permission(environment):
    text = '{"payer": "a"}'
    result = rpk(environment, "topic", "produce", "same", "--schema-id", "topic", stdin=text)
    assert result.returncode == 0, result.stderr
    result = rpk(environment, "topic", "consume", "same", "-n", "1", "-f", "value", "--use-schema-registry")
    assert json.loads(result.stdout) == json.loads(text)


def test_an_id_that_only_one_context_has_is_decoded(environment):
    result = rpk(environment, "topic", "consume", "only", "-n", "1", "-f", "value", "--use-schema-registry")
    assert json.loads(result.stdout) == {"from": "a", "to": "b"}


def test_the_console_refuses_what_depends_on_the_context(console):
    (row,) = console.search(topic="staged", decode=True)["records"]
    assert "describe_configs" in row["value"]["error"]
    value = {"encoding": "schema", "schema": "1", "text": TEXT}
    with pytest.raises(Refused, match="describe_configs"):
        console.plan("record.produce", topic="staged", value=value)
    with pytest.raises(Refused, match="describe_configs"):
        console.plan("records.resend", topic="staged", to="live", places=[[0, "0"]])
    with pytest.raises(Refused, match="describe_configs"):
        console.query("schema.versions", schema="1", topic="staged")


def test_the_console_allows_what_does_not_depend_on_the_context(console):
    console.plan("records.resend", topic="staged", to="staged", places=[[0, "0"]])
    console.plan("record.produce", topic="same", value={"encoding": "schema", "text": '{"payer": "a"}'})
    bare = {"encoding": "base64", "text": base64.b64encode(b"\2b\2a").decode()}
    console.change("record.produce", topic="bare", value=bare)
    (row,) = console.search(topic="bare", value_decoder="subject::.staging:staged-value")["records"]
    assert json.loads(row["value"]["text"]) == PAYMENT
