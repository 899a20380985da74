"""The librdkafka driver, for Python 3.7 and later; clients.py describes its command line."""

import select
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition


def produce(bootstrap, topic, codec):
    producer, errors = Producer({"bootstrap.servers": bootstrap, "compression.codec": codec}), []
    for timestamp, key, value in map(str.split, sys.stdin):
        producer.produce(
            topic, value, key, timestamp=int(timestamp), on_delivery=lambda error, _: errors.append(error)
        )
    assert producer.flush(60) == 0
    assert not any(errors), errors


def connect(bootstrap, group):
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest"})


def read(consumer):
    while not select.select([sys.stdin], [], [], 0)[0]:
        message = consumer.poll(0.2)
        if message is not None:
            if message.error():
                raise KafkaException(message.error())
            position = message.partition(), message.offset(), message.timestamp()[1]
            print(*position, message.key().hex(), message.value().hex(), sep=",", flush=True)
    consumer.close()


def consume(bootstrap, topic, group):
    consumer = connect(bootstrap, group)
    consumer.subscribe([topic])
    read(consumer)


def seek(bootstrap, topic, timestamp):
    consumer = connect(bootstrap, topic + "-seek")
    partitions = consumer.list_topics(topic, 60).topics[topic].partitions
    times = [TopicPartition(topic, partition, int(timestamp)) for partition in partitions]
    consumer.assign(consumer.offsets_for_times(times, 60))
    read(consumer)


if __name__ == "__main__":
    {"produce": produce, "consume": consume, "seek": seek}[sys.argv[1]](*sys.argv[2:])
