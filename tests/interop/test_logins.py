"""Tests of SASL/SCRAM and SASL/PLAIN authentication by real clients and rpk, on one broker and on three."""

import asyncio
import subprocess
from contextlib import suppress

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError as AioError
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from kafka import KafkaAdminClient
from kafka.errors import KafkaError

from tests.interop.sasl_helpers import (
    FIRST_USER,
    PASSWORD,
    SASL_REQUIRED,
    call,
    librdkafka,
    python_client,
    round_trip,
)
from tests.rpk.end_to_end.conftest import RPK
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(300), pytest.mark.provokes("authentication_failed")]
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    """A broker that requires SASL from its first start, with users `admin` (SCRAM-SHA-256) and `other`
    (SCRAM-SHA-512).
    """
    cluster = {**SASL_REQUIRED, "superusers": ["admin", "other"]}
    process = BrokerProcess(tmp_path_factory.mktemp("closed"), cluster=cluster, environment=FIRST_USER)
    process.start()
    other = {"username": "other", "password": PASSWORD, "algorithm": "SCRAM-SHA-512"}
    assert call(process, "POST", "/v1/security/users", other)[0] == 200
    yield process
    process.stop()


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_librdkafka_authenticates(broker, mechanism):
    round_trip(librdkafka(broker.bootstrap, mechanism), f"c-{mechanism}")


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kafka_python_authenticates(broker, mechanism):
    client = KafkaAdminClient(**python_client(broker.bootstrap, mechanism))
    try:
        assert client.describe_cluster()
    finally:
        client.close()


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_aiokafka_authenticates(broker, mechanism):
    async def main():
        login = python_client(broker.bootstrap, mechanism)
        topic = f"a-{mechanism}"
        async with AIOKafkaProducer(**login) as producer:
            await producer.send_and_wait(topic, b"hello")
        async with AIOKafkaConsumer(topic, **login, auto_offset_reset="earliest") as consumer:
            assert (await consumer.getone()).value == b"hello"

    asyncio.run(asyncio.wait_for(main(), 120))


def errors_of_librdkafka(login):
    """Request metadata until librdkafka reports an authentication failure, and return all its errors.

    This is a separate function so that no traceback keeps the client alive.
    """
    errors = []
    client = AdminClient({**login, "log_level": 0, "error_cb": errors.append})

    def has_failed():
        with suppress(KafkaException):
            client.list_topics(timeout=0.2)
        client.poll(0)
        return any(error.code() == error._AUTHENTICATION for error in errors)

    wait_until(has_failed, "an authentication error")
    return errors


@pytest.mark.parametrize("login", [{"password": "wrong"}, {"user": "nobody"}])
def test_wrong_password_or_unknown_user_is_rejected(broker, login):
    with pytest.raises(KafkaError):
        KafkaAdminClient(
            **python_client(broker.bootstrap, "SCRAM-SHA-256", **login), bootstrap_timeout_ms=3000
        ).describe_cluster()

    async def main():
        producer = AIOKafkaProducer(**python_client(broker.bootstrap, "SCRAM-SHA-256", **login))
        try:
            await producer.start()
        finally:
            await producer.stop()

    with pytest.raises(AioError):
        asyncio.run(main())
    errors = errors_of_librdkafka(librdkafka(broker.bootstrap, "SCRAM-SHA-256", **login))
    assert any("authentication" in str(error).lower() for error in errors)


def rpk(broker, *args, **environment):
    return subprocess.run(
        [str(RPK), *args, "--ignore-profile", "-X", f"brokers={broker.bootstrap}",
         "-X", f"admin.hosts={broker.address}:{broker.admin_port}"],
        capture_output=True, text=True, timeout=60, env={**broker.environment, **environment}, check=False,
    )  # fmt: skip


def test_rpk_authenticates_and_exits_4_on_bad_credentials(broker):
    login = ("-X", "user=admin", "-X", "sasl.mechanism=SCRAM-SHA-256")
    for args in (("cluster", "info"), ("topic", "list"), ("group", "list"), ("cluster", "health")):
        done = rpk(broker, *args, *login, RPK_PASS=PASSWORD)
        assert done.returncode == 0, done.stderr
    refused = rpk(broker, "topic", "list", *login, RPK_PASS="wrong")
    assert refused.returncode == 4
    refused = rpk(broker, "topic", "list")
    assert refused.returncode == 4
    assert "SASL" in refused.stderr


def test_sasl_cluster_without_users_starts_and_rejects_clients(tmp_path):
    with BrokerProcess(tmp_path, cluster=SASL_REQUIRED) as broker:
        assert rpk(broker, "topic", "list").returncode == 4


def test_new_user_can_authenticate_on_a_three_broker_cluster(tmp_path):
    cluster = ClusterProcesses(tmp_path, 3, cluster=SASL_REQUIRED, environment=FIRST_USER).start()
    try:
        cluster.wait_healthy(brokers=3)
        login = librdkafka(cluster.bootstrap, "SCRAM-SHA-256")
        round_trip(login, "three")
        new = {"username": "carol", "password": PASSWORD}
        assert call(cluster.brokers[2], "POST", "/v1/security/users", new)[0] == 200
        for each in cluster.brokers:
            carol = python_client(each.bootstrap, "SCRAM-SHA-256", user="carol")
            client = KafkaAdminClient(**carol)
            assert client.describe_cluster()
            client.close()
    finally:
        cluster.stop()
