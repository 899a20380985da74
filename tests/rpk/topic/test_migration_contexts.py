"""`rpk topic cutover` compares schema IDs in the contexts that both topics have when it ends."""

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.schema_registry import SchemaRegistryClient

from rpk.client.kafka.configs import SET, TOPIC, Change
from rpk.topic.migration.cutover import Cutover
from tests.rpk.console.test_topic_contexts import record_schema
from tests.rpk.topic.test_migration import Migration
from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration

CONTEXT = "redpanda.schema.registry.context"
CUTOVER = "topic cutover TOPIC --to-profile new --quiet-for 100ms"
SAME, SWAPPED = (("a", "b"), ("a", "b")), (("a", "b"), ("b", "a"))
FIELDS = {".": SAME, ".same": (("c", "d"), ("c", "d")), ".swapped": SWAPPED, ".SAME": SWAPPED}
"""The fields of schema ID 1 in the source and in the destination, by context."""


@pytest.fixture(scope="module")
def brokers(tmp_path_factory):
    with (
        BrokerProcess(tmp_path_factory.mktemp("old"), registry={}) as old,
        BrokerProcess(tmp_path_factory.mktemp("new"), registry={}) as new,
    ):
        for side, broker in enumerate((old, new)):
            with SchemaRegistryClient({"url": broker.registry_url}) as registry:
                for context, fields in FIELDS.items():
                    assert registry.register_schema(f":{context}:any", record_schema(*fields[side])) == 1
        yield old, new


@pytest.fixture
def copied(brokers, invoke, home):
    for name, broker in zip(("old", "new"), brokers, strict=True):
        hosts = {"brokers": broker.bootstrap, "admin.hosts": broker.admin_url}
        hosts["registry.hosts"] = broker.registry_url
        assert (
            invoke("profile", "create", name, *(f"-s{key}={each}" for key, each in hosts.items())).status == 0
        )

    def copy(context):
        move = Migration(invoke, *(each.bootstrap for each in brokers))
        move.rpk(f"topic create TOPIC -c {CONTEXT}={context}")
        move.produce(move.old, b"\0\0\0\0\1\2x\2y")
        move.copy()
        return move

    return copy


def set_context(move, context):
    move.rpk(f"topic alter-config TOPIC --set {CONTEXT}={context}")


def is_closed(move):
    (result,) = move.produce(move.new, b"early")
    return isinstance(result, KafkaError) and result.code() == KafkaError.POLICY_VIOLATION


@pytest.mark.parametrize("first", [".same", ".", ".SAME"])
def test_the_copy_gets_the_context_in_which_its_schemas_match(copied, first):
    move = copied(first)
    set_context(move, ".same")
    move.rpk(f"{CUTOVER} --dry-run")
    move.rpk(CUTOVER)
    assert ".same" in move.rpk("topic describe TOPIC -c", at="new")
    assert not is_closed(move)


@pytest.mark.parametrize("first", [".swapped", "."])
def test_a_different_schema_in_the_final_context_stops_the_cutover(copied, first):
    move = copied(first)
    set_context(move, ".swapped")
    assert "a different schema" in move.rpk(f"{CUTOVER} --dry-run", status=10)
    assert "a different schema" in move.rpk(CUTOVER, status=1)
    assert is_closed(move)


def test_a_context_that_changes_after_the_verification_is_compared(copied, monkeypatch):
    move = copied(".")
    check_deletions = Cutover._check_deletions

    def change_context(cutover):
        change = Change(CONTEXT, SET, ".swapped")
        assert cutover._importer.source.configs.alter(TOPIC, {move.topic: [change]}) == {move.topic: None}
        check_deletions(cutover)

    monkeypatch.setattr(Cutover, "_check_deletions", change_context)
    assert "a different schema" in move.rpk(CUTOVER, status=1)
    assert is_closed(move)


def test_a_missing_schema_id_names_the_context_that_was_searched(brokers, invoke):
    registry = f"registry.hosts={brokers[0].registry_url}"
    result = invoke("registry", "schema", "get", "--id", "1", "--schema-context", ".typo", "-X", registry)
    assert result.status == 5
    assert "in context .typo" in result.stderr
