"""An end-to-end cluster check: produce records to a temporary topic, read them back, and delete the topic."""

import os
import time
from typing import TYPE_CHECKING

from engine.model.placeholder_group import PLACEHOLDER_GROUP
from rpk.client.records.librdkafka import software
from rpk.out.errors import TransientError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from confluent_kafka import KafkaError, Message
    from confluent_kafka.admin import AdminClient

    from rpk.config.settings import Settings

POLL_S = 0.05
PREFIX = "_rpk.probe."
"""The name prefix of probe topics."""
CLEANUP_TIMEOUT_S = 5.0
"""The time limit for deleting probe topics."""


def login_options(settings: Settings) -> dict[str, str]:
    """Return the TLS and SASL settings as librdkafka configuration."""
    tls, sasl = settings.kafka_tls, settings.sasl
    options = {"security.protocol": f"{'SASL_' if sasl else ''}{'SSL' if tls else 'PLAINTEXT'}"}
    if tls is not None:
        from rpk.client.net.trust_anchors import anchors_file

        options["ssl.ca.location"] = anchors_file(tls)
    if sasl is not None:
        options |= {
            "sasl.mechanism": sasl.mechanism,
            "sasl.username": sasl.user,
            "sasl.password": sasl.password,
        }
    return options


def round_trip(
    brokers: str, *, replicas: int = 1, timeout_s: float, login: Mapping[str, str] | None = None
) -> float:
    """Create a topic, produce with acks=all, fetch the records and delete the topic. Return the seconds until
    all were acked.

    brokers: `host:port,…`. login: the result of `login_options`. The topic has `replicas` partitions with
    that replication factor, and each gets a record, so every broker of a cluster of that size takes part.
    Raises TransientError naming the step that did not finish within `timeout_s`.
    """
    from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient
    from confluent_kafka.cimpl import NewTopic

    started = time.monotonic()
    deadline = started + timeout_s
    topic = f"{PREFIX}{os.getpid()}.{time.time_ns() % 1_000_000_000}"
    common: dict[str, str | int | float | bool] = {
        "bootstrap.servers": brokers,
        "client.id": "rpk",
        **software(),
        "log_level": 0,
        "reconnect.backoff.ms": 10,
        "socket.timeout.ms": 5000,
        **(login or {}),
    }
    step = "a topic could not be created"
    admin = AdminClient(common)
    try:
        admin.create_topics([NewTopic(topic, replicas, replicas)], operation_timeout=timeout_s)[topic].result(
            _left(deadline)
        )
        step = "a record was not acknowledged"
        acked: dict[int, int] = {}
        failed: list[str] = []

        def on_delivery(error: KafkaError | None, message: Message) -> None:
            if error is None:
                acked[message.partition() or 0] = message.offset() or 0
            else:
                failed.append(str(error))

        producer = Producer({**common, "acks": "all", "linger.ms": 0})
        for partition in range(replicas):
            producer.produce(topic, b"probe", partition=partition, on_delivery=on_delivery)
        producer.flush(_left(deadline))
        if len(acked) < replicas:
            raise TransientError(step, cause=failed[0] if failed else None)
        seconds = time.monotonic() - started
        step = "the acknowledged record could not be fetched"
        consumer = Consumer(
            {**common, "group.id": PLACEHOLDER_GROUP, "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        )
        consumer.assign([TopicPartition(topic, partition, offset) for partition, offset in acked.items()])
        missing = set(acked)
        while missing:
            message = consumer.poll(POLL_S)
            if message is not None and message.error() is None:
                missing.discard(message.partition() or 0)
            if time.monotonic() > deadline:
                raise TransientError(step)
        consumer.close()
        return seconds
    except KafkaException as error:
        raise TransientError(step, cause=str(error.args[0].str() if error.args else error)) from error
    finally:
        _delete_probe_topics(admin, topic)


def _delete_probe_topics(admin: AdminClient, topic: str) -> None:
    """Delete the topic, and any left over from earlier probes."""
    from confluent_kafka import KafkaException

    deadline = time.monotonic() + CLEANUP_TIMEOUT_S
    names = {topic}
    while names and time.monotonic() < deadline:
        try:
            for deleted in admin.delete_topics(sorted(names)).values():
                deleted.exception(_left(deadline))
            # A topic whose creation timed out may appear only now.
            names = {
                each for each in admin.list_topics(timeout=_left(deadline)).topics if each.startswith(PREFIX)
            }
        except KafkaException, TimeoutError:
            time.sleep(POLL_S)


def _left(deadline: float) -> float:
    return max(0.1, deadline - time.monotonic())
