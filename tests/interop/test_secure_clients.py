"""Tests that each client authenticates over TLS with every SASL mechanism, and keeps working after its
session expires.
"""

import asyncio
import json
import os
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from types import SimpleNamespace

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider
from confluent_kafka import Consumer, Producer
from kafka import KafkaConsumer, KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider as PythonTokenProvider

from engine.security.certificates import new_key, new_request
from tests.interop.sasl_helpers import call
from tests.interop.scenario import PROGRAMS, go_files
from tests.rpk.end_to_end.conftest import RPK
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.authority import Authority
from tests.support.fakes.oidc import Provider

pytestmark = [pytest.mark.interop, pytest.mark.xdist_group("secure-clients"), pytest.mark.timeout(600)]
PASSWORD = "tr:ou=ba,dor"
USERS = {"SCRAM-SHA-256": "admin", "SCRAM-SHA-512": "other", "PLAIN": "admin", "OAUTHBEARER": "admin"}
"""The user for each mechanism. The client programs in this directory use the same names."""
SESSION_SECONDS = 2.0
PAST_EXPIRY_SECONDS = 2.5
EXPECTED_RECORDS = {mechanism: ["one", "two"] for mechanism in USERS}
"""The expected output of each client: per mechanism, one record from before session expiry and one from after."""


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """A TLS and SASL broker, with its `bootstrap` address, `ca` file and OIDC `provider`."""
    directory = tmp_path_factory.mktemp("secure")
    authority, key = Authority(), new_key()
    request = new_request(key, ["127.0.0.1", "localhost"], "urn:test")
    files = {"ca.crt": authority.certificate, "node.crt": authority.sign(request), "node.key": key}
    for name, text in files.items():
        (directory / name).write_text(text)
    tls = {
        "enabled": True,
        "cert_file": str(directory / "node.crt"),
        "key_file": str(directory / "node.key"),
    }
    with Provider() as provider:
        broker = BrokerProcess(
            directory / "broker",
            cluster={
                "enable_sasl": True,
                "superusers": ["admin", "other"],
                "sasl_mechanisms": ["SCRAM", "PLAIN", "OAUTHBEARER"],
                "oidc_discovery_url": provider.discovery_url,
                "kafka_sasl_max_reauth_ms": int(SESSION_SECONDS * 1000),
            },
            node={"kafka_api_tls": [tls]},
            environment={"RP_BOOTSTRAP_USER": f"admin:{PASSWORD}"},
        )
        with broker:
            other = {"username": "other", "password": PASSWORD, "algorithm": "SCRAM-SHA-512"}
            assert call(broker, "POST", "/v1/security/users", other)[0] == 200
            yield SimpleNamespace(
                bootstrap=broker.bootstrap, ca=str(directory / "ca.crt"), provider=provider, broker=broker
            )


def with_each_mechanism(visit):
    """Call `visit` concurrently for every mechanism and return the results by mechanism."""
    with ThreadPoolExecutor(len(USERS)) as pool:
        return dict(zip(USERS, pool.map(visit, USERS), strict=True))


def test_librdkafka_works_across_session_expiry(secure):
    def visit(mechanism):
        login = {
            "bootstrap.servers": secure.bootstrap,
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": secure.ca,
            "sasl.mechanism": mechanism,
        }
        if mechanism == "OAUTHBEARER":
            login |= {
                "sasl.oauthbearer.method": "oidc",
                "sasl.oauthbearer.client.id": USERS[mechanism],
                "sasl.oauthbearer.client.secret": "any",
                "sasl.oauthbearer.token.endpoint.url": secure.provider.token_url,
            }
        else:
            login |= {"sasl.username": USERS[mechanism], "sasl.password": PASSWORD}
        topic = f"librdkafka-{mechanism}"
        producer = Producer(login)
        for value in ("one", "two"):
            producer.produce(topic, value)
            assert producer.flush(60) == 0
            time.sleep(PAST_EXPIRY_SECONDS if value == "one" else 0)
        consumer = Consumer({**login, "group.id": topic, "auto.offset.reset": "earliest"})
        consumer.subscribe([topic])
        received = []
        deadline = time.monotonic() + 60
        while len(received) < 2 and time.monotonic() < deadline:
            record = consumer.poll(1)
            if record is not None and not record.error():
                received.append(record.value().decode())
        consumer.close()
        return received

    assert with_each_mechanism(visit) == EXPECTED_RECORDS


def python_login(secure, mechanism):
    return {
        "bootstrap_servers": secure.bootstrap,
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": mechanism,
        **(
            {}
            if mechanism == "OAUTHBEARER"
            else {"sasl_plain_username": USERS[mechanism], "sasl_plain_password": PASSWORD}
        ),
    }


def test_kafka_python_works_across_session_expiry(secure):
    class Tokens(PythonTokenProvider):
        def token(self):
            return secure.provider.token(USERS["OAUTHBEARER"])

    def visit(mechanism):
        login = {**python_login(secure, mechanism), "ssl_cafile": secure.ca}
        if mechanism == "OAUTHBEARER":
            login["sasl_oauth_token_provider"] = Tokens()
        topic = f"python-{mechanism}"
        producer = KafkaProducer(**login)
        for value in (b"one", b"two"):
            producer.send(topic, value).get(60)
            time.sleep(PAST_EXPIRY_SECONDS if value == b"one" else 0)
        producer.close()
        # If its constructor overlaps a Metadata request, kafka-python 3.0 finds the topic at the next refresh.
        consumer = KafkaConsumer(
            topic, **login, auto_offset_reset="earliest", consumer_timeout_ms=60_000, metadata_max_age_ms=5000
        )
        with closing(consumer):
            return [next(consumer).value.decode() for _ in range(2)]

    assert with_each_mechanism(visit) == EXPECTED_RECORDS


def test_aiokafka_works_across_session_expiry(secure):
    class Tokens(AbstractTokenProvider):
        async def token(self):
            return secure.provider.token(USERS["OAUTHBEARER"])

    async def visit(mechanism):
        login = {
            **python_login(secure, mechanism),
            "ssl_context": ssl.create_default_context(cafile=secure.ca),
        }
        if mechanism == "OAUTHBEARER":
            login["sasl_oauth_token_provider"] = Tokens()
        topic = f"aiokafka-{mechanism}"
        async with AIOKafkaProducer(**login) as producer:
            for value in (b"one", b"two"):
                await producer.send_and_wait(topic, value)
                await asyncio.sleep(PAST_EXPIRY_SECONDS if value == b"one" else 0)
        async with AIOKafkaConsumer(topic, **login, auto_offset_reset="earliest") as consumer:
            return [(await consumer.getone()).value.decode() for _ in range(2)]

    async def main():
        return await asyncio.gather(*map(visit, USERS))

    received = asyncio.run(asyncio.wait_for(main(), 180))
    assert dict(zip(USERS, received, strict=True)) == EXPECTED_RECORDS


def test_rpk_authenticates_with_every_mechanism(secure):
    def visit(mechanism):
        token = secure.provider.token(USERS[mechanism])
        secret = f"token:{token}" if mechanism == "OAUTHBEARER" else PASSWORD
        login = ["-X", f"sasl.mechanism={mechanism}", "-X", f"brokers={secure.bootstrap}", "--ignore-profile"]
        login += ["-X", "tls.enabled=true", "-X", f"tls.ca={secure.ca}", "-X", "admin.hosts=127.0.0.1:1"]
        if mechanism != "OAUTHBEARER":
            login += ["-X", f"user={USERS[mechanism]}"]

        def rpk(*args, stdin=""):
            result = subprocess.run(
                [str(RPK), *args, *login],
                input=stdin,
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
                env={**os.environ, "RPK_PASS": secret},
            )
            assert result.returncode == 0, result.stderr
            return result.stdout

        topic = f"rpk-{mechanism}"
        rpk("topic", "create", topic)
        rpk("topic", "produce", topic, stdin="one\ntwo\n")
        assert "admin" in rpk("security", "user", "list"), "by the Kafka API"
        return rpk("topic", "consume", topic, "-n", "2", "-f", "%v ").split()

    assert with_each_mechanism(visit) == EXPECTED_RECORDS


def run(secure, *args, **options):
    """Run a client program and return its JSON output. It receives bootstrap, CA file, password, token and
    token URL.
    """
    token = secure.provider.token(USERS["OAUTHBEARER"])
    arguments = (secure.bootstrap, secure.ca, PASSWORD, token, secure.provider.token_url)
    result = subprocess.run(
        [*args, *arguments], capture_output=True, text=True, timeout=400, check=False, **options
    )
    assert result.returncode == 0, result.stdout + result.stderr + secure.broker.log_tail()
    return json.loads(result.stdout.splitlines()[-1])


def test_java_client_works_across_session_expiry(secure, java_client):
    allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={secure.provider.token_url}"
    assert run(secure, *java_client, allowed, "SecureClient") == EXPECTED_RECORDS


@pytest.mark.parametrize("client", ["franz", "sarama"])
@pytest.mark.soak
def test_go_client_works_across_session_expiry(secure, go_module, client):
    assert (
        run(secure, "go", "run", *go_files(f"secure_{client}.go", "secure_common.go"), cwd=go_module)
        == EXPECTED_RECORDS
    )


@pytest.mark.soak
def test_kafkajs_works_across_session_expiry(secure, kafkajs_home):
    environment = {**os.environ, "KAFKAJS_HOME": str(kafkajs_home), "KAFKAJS_NO_PARTITIONER_WARNING": "1"}
    program = PROGRAMS / "secure_kafkajs.mjs"
    assert run(secure, "node", str(program), env=environment) == EXPECTED_RECORDS
