"""Streams, waiting requests and consumers lose access when Kafka connections would."""

from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from engine.base.clock import ManualClock
from engine.proxy.errors import ProxyError
from engine.proxy.sessions import Sessions
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import JSON, EventStream, Proxy
from tests.support.brokers.registry import ask
from tests.support.fakes.oidc import Provider
from tests.support.waiting import wait_until

ADMIN = ("admin", "admin-secret")
PASSWORD = "first-secret"


class SecuredBroker:
    """A broker that requires authentication, and its administrator."""

    def __init__(self, broker):
        self.broker = broker
        self.proxy = Proxy(broker.proxy_url, ADMIN)
        self.kafka = AdminClient(
            {
                "bootstrap.servers": broker.bootstrap,
                "security.protocol": "SASL_PLAINTEXT",
                "sasl.mechanism": "SCRAM-SHA-256",
                "sasl.username": ADMIN[0],
                "sasl.password": ADMIN[1],
            }
        )

    def admin(self, method, path, body=None):
        headers = {"Content-Type": "application/json"}
        status, response = ask(self.broker.admin_url, method, path, body, login=ADMIN, headers=headers)
        assert status == 200, response

    def configure(self, **properties):
        self.admin("PUT", "/v1/cluster_config", {"upsert": properties, "remove": []})

    def create_user(self, name):
        user = {"username": name, "password": PASSWORD, "algorithm": "SCRAM-SHA-256"}
        self.admin("POST", "/v1/security/users", user)

    def create_reader(self, name):
        """Create a user who may read the topic and the group of the same name; the topic has one record."""
        self.create_user(name)
        self.kafka.create_topics([NewTopic(name, 1, 1)])[name].result(60)
        acls = [AclBinding(*acl(kind, name)) for kind in (ResourceType.TOPIC, ResourceType.GROUP)]
        for created in self.kafka.create_acls(acls).values():
            created.result(60)
        self.proxy.produce(name, {"value": 1})

    def revoke(self, name):
        for deleted in self.kafka.delete_acls([AclBindingFilter(*acl(ResourceType.TOPIC, name))]).values():
            deleted.result(60)

    def tail(self, name, token=""):
        login = f"Bearer {token}" if token else "Basic " + b64encode(f"{name}:{PASSWORD}".encode()).decode()
        path = f"/topics/{name}/stream?offset=beginning"
        return closing(EventStream(self.broker.proxy_url, path, Authorization=login))

    def members(self, group):
        return self.kafka.describe_consumer_groups([group])[group].result(60).members


def acl(kind, name):
    literal, allow = ResourcePatternType.LITERAL, AclPermissionType.ALLOW
    return kind, name, literal, f"User:{name}", "*", AclOperation.READ, allow


def read_remaining(events):
    """Read a stream to its end; return each record's value and any error code."""
    return [data.get("value") or data["error_code"] for _, data in events]


@pytest.fixture(scope="module")
def closed(tmp_path_factory):
    with BrokerProcess(
        tmp_path_factory.mktemp("closed"),
        proxy={},
        cluster={"enable_sasl": True, "superusers": ["admin"], "group_initial_rebalance_delay": 0},
        environment={"RP_BOOTSTRAP_USER": ":".join(ADMIN)},
    ) as broker:
        yield SecuredBroker(broker)


@pytest.mark.integration
def test_a_deleted_user_loses_streams_and_consumers_even_if_the_name_returns(closed):
    closed.create_reader("leaver")
    leaver = Proxy(closed.broker.proxy_url, ("leaver", PASSWORD))
    consumer = leaver.consumer("leaver", "leaver")
    assert len(closed.members("leaver")) == 1
    with closed.tail("leaver") as stream:
        events = iter(stream)
        assert next(events)[1]["value"] == "1"
        closed.admin("DELETE", "/v1/security/users/leaver")
        closed.create_user("leaver")
        closed.proxy.produce("leaver", {"value": 2})
        assert read_remaining(events) == [40101]
    assert leaver.ask("GET", f"{consumer}/records", accept=JSON)[0] == 404
    wait_until(lambda: not closed.members("leaver"), "the consumer leaves its group")


@pytest.mark.integration
def test_a_revoked_acl_ends_streams_and_waiting_reads(closed):
    closed.create_reader("demoted")
    demoted = Proxy(closed.broker.proxy_url, ("demoted", PASSWORD))
    path = "/topics/demoted/partitions/0/records?offset=1&timeout=30000&max_bytes=1000"
    with ThreadPoolExecutor(1) as thread:
        waiting = thread.submit(demoted.ask, "GET", path, accept=JSON)
        with closed.tail("demoted") as stream:
            events = iter(stream)
            assert next(events)[1]["value"] == "1"
            closed.revoke("demoted")
            closed.proxy.produce("demoted", {"value": 2})
            assert read_remaining(events) == [40301]
        assert waiting.result()[0] == 403


@pytest.mark.integration
def test_a_stream_ends_with_its_password_or_its_session(closed):
    closed.create_reader("rotated")
    with closed.tail("rotated") as stream:
        events = iter(stream)
        assert next(events)[1]["value"] == "1"
        closed.admin("PUT", "/v1/security/users/rotated", {"password": PASSWORD})
        closed.proxy.produce("rotated", {"value": 2})
        assert next(events)[1]["value"] == "2"
        closed.configure(kafka_sasl_max_reauth_ms=1000)
        try:
            assert read_remaining(events) == []
        finally:
            closed.configure(kafka_sasl_max_reauth_ms=None)
    with closed.tail("rotated") as stream:
        events = iter(stream)
        assert [next(events)[1]["value"] for _ in range(2)] == ["1", "2"]
        closed.admin("PUT", "/v1/security/users/rotated", {"password": "other"})
        assert read_remaining(events) == [40101]


@pytest.mark.integration
def test_a_stream_ends_with_its_token(closed):
    closed.create_reader("bearer")
    with Provider() as provider:
        closed.configure(
            http_authentication=["BASIC", "OIDC"],
            oidc_discovery_url=provider.discovery_url,
            oidc_clock_skew_tolerance=0,
        )
        with closed.tail("bearer", provider.token("bearer")) as stream:
            assert next(iter(stream))[1]["value"] == "1"
        with closed.tail("bearer", provider.token("bearer", seconds=5)) as stream:
            # On a stalled host it may have expired before the request.
            assert stream.answer.status == 401 or read_remaining(stream)[-1] == 40101


def test_a_client_without_a_login_loses_access_when_its_listener_requires_one():
    closed_ports = {1}
    login = Sessions(None, closed_ports.__contains__, ManualClock()).login(None, 2, None)
    login.check()
    closed_ports.add(2)
    with pytest.raises(ProxyError, match="now requires authentication"):
        login.check()
