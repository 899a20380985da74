"""The audit log of a real broker: recorded events, client access to its topic, and no events while it is disabled."""

import json
import time
import urllib.error
import urllib.request
from base64 import b64encode
from typing import get_args

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient, NewTopic

from engine.audit.effects import DESCRIBERS
from engine.audit.kafka import EVENT_TYPES
from engine.controller.decisions.commands import Command
from engine.kafka.authorization import RULES
from engine.kafka.dispatch import load_handlers
from engine.wire.api_keys import ApiKey
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask
from tests.support.waiting import wait_until

TOPIC = "_redpanda.audit_log"
UNRECORDED = {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}
"""Authentications are separate events."""


def test_every_api_has_an_audit_event_type():
    served = {api.key for api in load_handlers().apis}
    assert served == EVENT_TYPES.keys() | UNRECORDED
    assert served == RULES.keys()


class AuditedBroker:
    """A broker with access to its audit log."""

    def __init__(self, broker):
        self.broker = broker
        self.admin = AdminClient(self.login("admin"))

    def login(self, user, password="secret"):
        return {
            "bootstrap.servers": self.broker.bootstrap,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": user,
            "sasl.password": password,
            "log_level": 0,
            "error_cb": lambda _: None,
        }

    def call(self, method, path, body=None, login="admin:secret"):
        request = urllib.request.Request(
            f"{self.broker.admin_url}{path}",
            method=method,
            data=None if body is None else json.dumps(body).encode(),
            headers={"Authorization": f"Basic {b64encode(login.encode()).decode()}"},
        )
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.status

    def set(self, **properties):
        assert self.call("PUT", "/v1/cluster_config", {"upsert": properties, "remove": []}) == 200

    def events(self):
        """Return all events in the log, which has one partition here."""
        consumer = Consumer({**self.login("admin"), "group.id": "auditor"})
        try:
            partition = TopicPartition(TOPIC, 0, 0)
            _, end = consumer.get_watermark_offsets(partition, timeout=10)
            consumer.assign([partition])
            events = []
            while len(events) < end:
                message = consumer.poll(10)
                assert message is not None
                events.append(json.loads(message.value()))
            return events
        except KafkaException:
            return []  # not created yet
        finally:
            consumer.close()

    def wait_for(self, **wanted):
        """Return the first event with these fields: `operation`, `user`, `status_id`, …"""
        deadline = time.monotonic() + 20
        while time.monotonic() < deadline:
            for event in self.events():
                user = event.get("user") or event.get("actor", {}).get("user", {})
                operation = event.get("api", {}).get("operation")
                actual = {**event, "operation": operation, "user": user.get("name")}
                if all(actual.get(name) == value for name, value in wanted.items()):
                    return event
            time.sleep(0.2)
        raise AssertionError(f"no event with {wanted}: {self.events()}")


@pytest.fixture
def audited(tmp_path):
    process = BrokerProcess(
        tmp_path / "broker",
        cluster={"enable_sasl": True, "superusers": ["admin"], "audit_log_num_partitions": 1},
        environment={"RP_BOOTSTRAP_USER": "admin:secret"},
        registry={},
        proxy={},
    )
    with process:
        yield AuditedBroker(process)


def create(admin, name):
    (future,) = admin.create_topics([NewTopic(name, 1, 1)]).values()
    future.result(30)


@pytest.mark.integration
def test_events_record_the_principal_operation_and_outcome(audited):
    admin = audited.admin
    create(admin, "before")
    assert TOPIC not in admin.list_topics(timeout=10).topics, "nothing is written while it is off"
    kinds = ["management", "authenticate", "admin", "schema_registry", "describe"]
    audited.set(audit_enabled=True, audit_enabled_event_types=kinds)
    audited.call("POST", "/v1/security/users", {"username": "app", "password": "secret"})
    create(admin, "orders")
    app = AdminClient(audited.login("app"))
    with pytest.raises(KafkaException, match="TOPIC_AUTHORIZATION_FAILED"):
        create(app, "refused")
    AdminClient(audited.login("app", "wrong")).poll(1)
    with pytest.raises(urllib.error.HTTPError, match="401"):
        audited.call("GET", "/v1/brokers", login="app:guess")

    registry = "/subjects/orders-value/versions"
    for url, path in ((audited.broker.registry_url, registry), (audited.broker.proxy_url, "/topics/orders")):
        assert ask(url, "GET", path, login=("app", "guess"))[0] == 401
        ask(url, "GET", path, login=("admin", "secret"))

    created = audited.wait_for(operation="create_topics", user="admin")
    assert created["resources"] == [{"type": "topic", "name": "orders"}]
    assert (created["type_uid"], created["status_id"]) == (600301, 1)
    rejected = audited.wait_for(operation="create_topics", user="app")
    assert (rejected["status_id"], rejected["status_detail"]) == (2, "TOPIC_AUTHORIZATION_FAILED")
    assert audited.wait_for(class_uid=3002, user="app", status_id=2, auth_protocol="SCRAM-SHA-256")
    assert audited.wait_for(class_uid=3002, user="app", status_id=2, auth_protocol="BASIC")
    registry_request = audited.wait_for(operation=f"GET {registry}", user="admin")
    assert (registry_request["dst_endpoint"]["svc_name"], registry_request["status_detail"]) == (
        "schema_registry",
        "HTTP 404",
    )
    for event in (registry_request, audited.wait_for(operation="metadata", user="admin")):
        assert event["class_uid"] == 6003
    for url in ("schema_registry", "http_proxy"):
        rejected = audited.wait_for(
            class_uid=3002, user="app", dst_endpoint=registry_request["dst_endpoint"] | {"svc_name": url}
        )
        assert rejected["status_id"] == 2
    user_created = audited.wait_for(operation="POST /v1/security/users")
    assert user_created["actor"]["user"]["name"] == "admin"
    assert audited.wait_for(type_uid=600203), "the log's beginning"
    assert "secret" not in json.dumps(audited.events())

    audited.set(audit_enabled=False)
    audited.wait_for(type_uid=600204)

    def config_changes():
        events = audited.events()
        return [each for each in events if each.get("api", {}).get("operation") == "PUT /v1/cluster_config"]

    # A request is audited when it completes, so its event can be in the batch after the stop event.
    wait_until(lambda: len(config_changes()) >= 3, "the request that disabled auditing")
    assert len(config_changes()) == 3, "who switched it on, and who off"


@pytest.mark.integration
def test_produce_and_consume_events_are_recorded(audited):
    create(audited.admin, "orders")
    types = ["produce", "consume", "describe"]
    audited.set(audit_enabled=True, audit_enabled_event_types=types, audit_excluded_principals=["app"])
    producer = Producer(audited.login("admin"))
    for _ in range(3):
        producer.produce("orders", b"x")
        assert producer.flush(30) == 0
    assert audited.wait_for(operation="produce")["resources"] == [{"type": "topic", "name": "orders"}]
    consumer = Consumer({**audited.login("admin"), "group.id": "g", "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition("orders", 0, 0)])
    assert consumer.poll(20).value() == b"x"
    consumer.close()
    assert audited.wait_for(operation="fetch")["resources"] == [{"type": "topic", "name": "orders"}]
    assert audited.wait_for(operation="metadata")


@pytest.mark.integration
def test_clients_can_only_read_the_audit_topic(audited):
    admin = audited.admin
    with pytest.raises(KafkaException, match="internal topic"):
        create(admin, TOPIC)
    audited.set(audit_enabled=True, kafka_nodelete_topics=[])
    audited.wait_for(type_uid=600203)
    errors = []
    producer = Producer(audited.login("admin"))
    producer.produce(TOPIC, b"forged", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(30) == 0
    assert errors[0] is not None
    with pytest.raises(KafkaException, match="POLICY_VIOLATION"):
        admin.delete_topics([TOPIC])[TOPIC].result(30)
    with pytest.raises(KafkaException):
        (future,) = admin.delete_records([TopicPartition(TOPIC, 0, 1)]).values()
        future.result(30)
    assert "forged" not in json.dumps(audited.events())


def test_every_command_that_a_client_can_cause_has_audit_effects():
    undescribed = {each.__name__ for each in get_args(Command) if each not in DESCRIBERS}
    assert undescribed == {
        "AllocateProducerIds",
        "RegisterBroker",
        "FinishMove",
        "ArchivePartitions",
        "FinishPurge",
        "FinishTableDrop",
        "EndRestoreItems",
    }


@pytest.mark.integration
def test_each_effect_is_recorded_with_its_own_outcome_and_without_secrets(audited):
    audited.set(audit_enabled=True, auto_create_topics_enabled=True)
    audited.set(cloud_storage_secret_key="hidden-key", log_retention_ms=86_400_000)
    audited.call(
        "POST",
        "/v1/security/users",
        {"username": "app", "password": "hidden-word", "algorithm": "SCRAM-SHA-256"},
    )
    admin = audited.admin
    acl = AclBinding("TOPIC", "payroll", "LITERAL", "User:app", "*", "READ", "ALLOW")
    admin.create_acls([acl])[acl].result(30)
    admin.create_topics([NewTopic("tried", 1, 1)], validate_only=True)["tried"].result(30)
    producer = Producer(audited.login("admin"))
    producer.produce("implicit", b"x")
    assert producer.flush(30) == 0
    admin.delete_topics(["implicit", "absent"])["implicit"].result(30)
    audited.wait_for(operation="delete_topics", status_id=2)

    events = audited.events()
    assert "hidden-" not in json.dumps(events)
    effects = {
        (each["resources"][0]["name"], each["unmapped"]["change"]["action"]): (
            each["status_id"],
            each["unmapped"],
        )
        for each in events
        if "unmapped" in each
    }
    assert [key for key, (status, _) in effects.items() if status != 1] == [("absent", "delete")]
    assert [key for key, (_, each) in effects.items() if each["dry_run"]] == [("tried", "create")]
    assert {
        ("app", "create"),
        ("implicit", "create"),
        ("implicit", "delete"),
        ("cloud_storage_secret_key", "set"),
    } <= effects.keys()
    assert effects["log_retention_ms", "set"][1]["change"]["value"] == 86_400_000
    assert (
        effects["payroll", "create_acl"][1]["change"].items()
        >= {"principal": "User:app", "operation": "read"}.items()
    )
