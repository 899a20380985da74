"""SASL settings for brokers and clients, and helpers shared by the authentication tests."""

import http.client
import json

from confluent_kafka import Consumer, Producer

PASSWORD = "tr:ou=ba,dor"
SASL_REQUIRED = {"enable_sasl": True, "sasl_mechanisms": ["SCRAM", "PLAIN"]}
UNKNOWN_TOPIC = 3
"""UNKNOWN_TOPIC_OR_PARTITION, returned by a broker that does not have a new topic's metadata yet."""
FIRST_USER = {"RP_BOOTSTRAP_USER": f"admin:{PASSWORD}"}


def call(broker, method, path, body=None):
    connection = http.client.HTTPConnection(broker.address, broker.admin_port, timeout=30)
    try:
        connection.request(
            method, path, None if body is None else json.dumps(body), broker.first_user_headers
        )
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def user_of(mechanism):
    return "other" if mechanism.endswith("512") else "admin"


def librdkafka(bootstrap, mechanism, **login):
    return {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": mechanism,
        "sasl.username": login.get("user", user_of(mechanism)),
        "sasl.password": login.get("password", PASSWORD),
    }


def python_client(bootstrap, mechanism, **login):
    return {
        "bootstrap_servers": bootstrap,
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": mechanism,
        "sasl_plain_username": login.get("user", user_of(mechanism)),
        "sasl_plain_password": login.get("password", PASSWORD),
    }


def round_trip(login, topic):
    producer = Producer(login)
    producer.produce(topic, b"hello")
    assert producer.flush(60) == 0
    consumer = Consumer({**login, "group.id": f"g-{topic}", "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe([topic])
        record = consumer.poll(60)
        while record is not None and record.error() and record.error().code() == UNKNOWN_TOPIC:
            record = consumer.poll(60)
        assert record is not None
        assert record.value() == b"hello"
    finally:
        consumer.close()
