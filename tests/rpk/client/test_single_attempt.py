"""The Kafka client without retries."""

import socket
from contextlib import closing

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.model import LATEST, Broker, Metadata, Partition, Topic
from rpk.client.kafka.silent_brokers import BrokerSilent
from rpk.client.kafka.single_attempt import SingleAttemptClient
from rpk.config.settings import Settings, Value
from tests.support.fakes.kafka import FakeBroker


def test_silent_broker_costs_one_timeout():
    key, topic = ("t", 0), Topic("t", "", internal=False, partitions=(Partition(0, 1, 0, (1,), (1,), ()),))
    metadata = Metadata("c", 1, (Broker(1, "127.0.0.1", 1),), (topic,))
    ours, silent = socket.socketpair()
    with FakeBroker() as fake, closing(silent):
        base = KafkaClient(Settings({"brokers": Value(fake.address, "-X")}), Deadline(60))
        connection = base.new_connection(fake.address).open()
        connection.close()
        connection._socket = ours
        with SingleAttemptClient(base, metadata, {1: connection}, 0.05) as client:
            first, second = (client.offsets.list({key: LATEST})[key] for _ in range(2))
            assert (first.name, type(second), client.reachable) == ("TIMED_OUT", BrokerSilent, [])
