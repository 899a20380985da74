"""The kafka-python driver, for Python 3.7 and later; clients.py describes its command line."""

import select
import sys

from kafka import KafkaConsumer, KafkaProducer, TopicPartition


def produce(bootstrap, topic, codec):
    compression = None if codec == "none" else codec
    producer = KafkaProducer(bootstrap_servers=bootstrap, acks="all", compression_type=compression)
    results = [
        producer.send(topic, value.encode(), key.encode(), timestamp_ms=int(timestamp))
        for timestamp, key, value in map(str.split, sys.stdin)
    ]
    for result in results:
        result.get(60)
    producer.close()


def connect(bootstrap, group):
    config = {"bootstrap_servers": bootstrap, "group_id": group, "auto_offset_reset": "earliest"}
    if "isolation_level" in KafkaConsumer.DEFAULT_CONFIG:
        config["isolation_level"] = "read_committed"
    return KafkaConsumer(**config)


def read(consumer):
    while not select.select([sys.stdin], [], [], 0)[0]:
        for records in consumer.poll(1000).values():
            for record in records:
                position = record.partition, record.offset, record.timestamp
                print(*position, record.key.hex(), record.value.hex(), sep=",", flush=True)
    consumer.close()


def consume(bootstrap, topic, group):
    consumer = connect(bootstrap, group)
    consumer.partitions_for_topic(topic)  # see docs/reference/client-issues.md
    consumer.subscribe([topic])
    read(consumer)


def seek(bootstrap, topic, timestamp):
    consumer = connect(bootstrap, None)
    times = {TopicPartition(topic, partition): int(timestamp) for partition in range(3)}
    consumer.assign(list(times))
    for partition, found in consumer.offsets_for_times(times).items():
        consumer.seek(partition, found.offset)
    read(consumer)


if __name__ == "__main__":
    {"produce": produce, "consume": consume, "seek": seek}[sys.argv[1]](*sys.argv[2:])
