"""Detecting and aborting hanging transactions with `rpk cluster txn hanging` and `abort --hanging`."""

import json
import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.records import build_batch
from rpk.client.kafka.transactions import Transactions
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import RawKafka
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

NOW = ("--older-than", "0s")


def abort_hanging_transaction(invoke, bootstrap, topic):
    """Find the hanging transaction, abort it (first as a dry run), and check that it is gone."""

    def rpk(*words, status=0):
        result = invoke("cluster", "txn", *words, "-X", f"brokers={bootstrap}", "--format", "json")
        assert result.status == status, result
        return json.loads(result.stdout) if result.stdout else None

    (hanging,) = rpk("hanging", "-t", topic, *NOW, status=11)
    assert (hanging["topic"], hanging["partition"], hanging["transaction_start_offset"]) == (topic, 0, 0)
    assert rpk("hanging", "-t", topic) == []  # younger than the default age threshold
    for more in (("--dry-run",), ("--yes",)):
        (aborted,) = rpk("abort", "--hanging", "-t", topic, *NOW, *more)
        assert (aborted["name"], aborted["ok"], aborted["state"]) == (f"{topic}/0", True, "Hanging")
    assert rpk("hanging", "-t", topic, *NOW) == []
    (producer,) = rpk("describe-producers", "-t", topic)
    assert producer["transaction_start_offset"] == -1


def make_topic(bootstrap, topic):
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(30)


def test_hanging_transaction_is_aborted_on_the_bundled_broker(invoke, tmp_path, monkeypatch):
    with BrokerProcess(tmp_path / "broker") as broker:
        nothing = invoke("cluster", "txn", "hanging", "-X", f"brokers={broker.bootstrap}")
        assert "no partitions were checked" in nothing.stderr
        make_topic(broker.bootstrap, "hanging")
        producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "gone"})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("hanging", b"v")
        assert producer.flush(60) == 0
        # The bundled broker cannot produce a hanging transaction, so hide this one from the coordinator lookup.
        monkeypatch.setattr(Transactions, "find", lambda *_, **__: ([], {}))
        abort_hanging_transaction(invoke, broker.bootstrap, "hanging")


@pytest.mark.soak
@pytest.mark.interop
@pytest.mark.skipif(bool(apache_kafka.missing()), reason=str(apache_kafka.missing()))
def test_hanging_transaction_is_aborted_on_apache_kafka(invoke, tmp_path):
    """With partition verification disabled, a late batch opens a transaction that no coordinator ends."""
    settings = {"transaction.partition.verification.enable": "false"}
    with ApacheKafka(tmp_path / "kafka", settings) as broker, RawKafka(broker.bootstrap) as raw:
        make_topic(broker.bootstrap, "hanging")
        batch = build_batch(
            [(None, b"v")],
            attributes=TRANSACTIONAL,
            producer_id=9,
            producer_epoch=3,
            base_sequence=0,
            timestamp_ms=int(time.time() * 1000),
        )
        body = {
            "transactional_id": "late",
            "acks": -1,
            "timeout_ms": 10_000,
            "topic_data": [{"name": "hanging", "partition_data": [{"index": 0, "records": bytes(batch)}]}],
        }

        def written():
            (topic,) = raw.ask(ApiKey.PRODUCE, 9, body).responses
            return topic.partition_responses[0].error_code == 0

        wait_until(written)  # the leader learns of the new topic asynchronously
        abort_hanging_transaction(invoke, broker.bootstrap, "hanging")
