"""A transactional consume-transform-produce workload, and a check that each record is output exactly once.

Output must also keep partition order, because a partition's new owner waits for the last transaction with its
offsets to end.
"""

import json
import os
import select
import subprocess
import sys
import threading
import time
from contextlib import suppress

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import end_offset

TIMEOUT_SECONDS = 60
PARTITIONS = 4
EXAMPLES_MAX = 20
SILENCE_SECONDS = 40
"""A worker process that shows no progress for this long is killed."""


class Worker(threading.Thread):
    """A supervisor thread for a process that copies `source` to `sink`. It restarts the process if it exits
    or hangs.

    librdkafka may wait forever for a dead group coordinator (its issues 5456 and 5511). The open transaction
    of a killed process must have no effect.
    """

    def __init__(self, client, name, source, sink):
        super().__init__(daemon=True)
        self.command = [sys.executable, "-m", "tests.chaos.movers", json.dumps(client), name, source, sink]
        self.ended = threading.Event()
        self.killed = 0

    def run(self):
        while not self.ended.is_set():
            with subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
                self._watch(process)
                process.kill()

    def _watch(self, process):
        last_output_at = time.monotonic()
        while not self.ended.is_set():
            if select.select([process.stdout], [], [], 0.5)[0]:
                if not os.read(process.stdout.fileno(), 1 << 16):
                    return  # the process has exited
                last_output_at = time.monotonic()
            elif time.monotonic() > last_output_at + SILENCE_SECONDS:
                self.killed += 1
                return


def work(client, name, source, sink):
    """Copy records in transactions until a fatal error, printing a character per iteration as a heartbeat."""
    producer = Producer(
        {
            **client,
            "transactional.id": name,
            "transaction.timeout.ms": 20_000,
            "log_level": 0,
        }
    )
    consumer = Consumer(
        {
            **client,
            "group.id": f"{source}-movers",
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "isolation.level": "read_committed",
            "session.timeout.ms": 10_000,
            "log_level": 0,
        }
    )
    consumer.subscribe([source])
    try:
        producer.init_transactions(TIMEOUT_SECONDS)
        while True:
            print(".", end="", flush=True)
            records = [message for message in consumer.consume(500, timeout=0.5) if message.error() is None]
            if records:
                _copy_batch(consumer, producer, records, source, sink)
    finally:
        consumer.close()


def _copy_batch(consumer, producer, records, source, sink):
    producer.begin_transaction()
    for record in records:
        producer.produce(sink, record.value(), partition=record.partition())
    after = {record.partition(): record.offset() + 1 for record in records}
    offsets = [TopicPartition(source, partition, offset) for partition, offset in after.items()]
    try:
        _retry(
            lambda: producer.send_offsets_to_transaction(
                offsets, consumer.consumer_group_metadata(), TIMEOUT_SECONDS
            )
        )
        _retry(lambda: producer.commit_transaction(TIMEOUT_SECONDS))
    except KafkaException as error:
        if error.args[0].txn_requires_abort():
            _retry(lambda: producer.abort_transaction(TIMEOUT_SECONDS))
        raise  # restart, to consume again from the committed offsets


def _retry(step):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return step()
        except KafkaException as error:
            if not error.args[0].retriable() or time.monotonic() > deadline:
                raise


def read(client, topic):
    """Return the numbers in `topic` up to its current end offsets. The topic may still be growing."""
    consumer = Consumer(
        {
            **client,
            "group.id": "reader",
            "isolation.level": "read_committed",
            "enable.partition.eof": True,
            "log_level": 0,
        }
    )
    topic_partitions = [TopicPartition(topic, at, 0) for at in range(PARTITIONS)]
    ends = [end_offset(consumer, topic_partition) for topic_partition in topic_partitions]
    consumer.assign(topic_partitions)
    values, at_end, deadline = [], set(), time.monotonic() + TIMEOUT_SECONDS
    while len(at_end) < PARTITIONS:
        assert time.monotonic() < deadline, f"{topic} is still being read: {len(values)} records so far"
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            values.append(int(message.value()))
            # No partition EOF is reported while records keep arriving.
            if message.offset() + 1 >= ends[message.partition()]:
                at_end.add(message.partition())
        elif message is not None and message.error().code() == KafkaError._PARTITION_EOF:
            at_end.add(message.partition())
    consumer.close()
    return values


class CopyWorkload:
    """A producer of numbered records and the workers that copy them. Use it in a `with` block and call `finish`."""

    def __init__(
        self,
        bootstrap,
        *,
        records_per_second=100.0,
        workers=2,
        source="moves-in",
        sink="moves-out",
        security=(),
    ):
        client = {"bootstrap.servers": bootstrap, **dict(security)}
        self.client, self.source, self.sink = client, source, sink
        self.sent = 0
        self.pause_s = 1 / records_per_second
        self._stopping = threading.Event()
        admin = AdminClient({**client, "log_level": 0})
        topics = [NewTopic(name, PARTITIONS, 3, config={"retention.ms": "-1"}) for name in (source, sink)]
        for future in admin.create_topics(topics).values():
            future.result(TIMEOUT_SECONDS)
        self.workers = [Worker(client, f"mover-{at}", source, sink) for at in range(workers)]
        self._producer = Producer(
            {
                **client,
                "enable.idempotence": True,
                "message.timeout.ms": 0,
                "log_level": 0,
            }
        )
        self._sender = threading.Thread(target=self._send, daemon=True)

    def __enter__(self):
        for thread in (*self.workers, self._sender):
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for worker in self.workers:
            worker.ended.set()

    def _send(self):
        while not self._stopping.wait(self.pause_s):
            self._producer.produce(self.source, str(self.sent), partition=self.sent % PARTITIONS)
            self.sent += 1
            self._producer.poll(0)

    def finish(self, seconds=3 * TIMEOUT_SECONDS):
        """Wait until all records are copied and return the violations by kind. Call it after all faults are healed."""
        self._stopping.set()
        self._sender.join(TIMEOUT_SECONDS)
        if self._producer.flush(TIMEOUT_SECONDS):
            return {"not moved": ["the source is not acked"]}
        deadline, copied = time.monotonic() + seconds, []
        while len(copied) < self.sent and time.monotonic() < deadline:
            time.sleep(1)
            before, copied = len(copied), read(self.client, self.sink)
            if len(copied) > before:  # the workers are still catching up
                deadline = time.monotonic() + seconds
        for worker in self.workers:
            worker.ended.set()
        for worker in self.workers:
            worker.join(TIMEOUT_SECONDS)
        return check_copies(self.sent, read(self.client, self.sink))


def check_copies(sent, copied):
    """Return examples of violations by kind. `copied` holds the output numbers, in order within each partition."""
    broken = {}

    def add_violation(kind, example):
        examples = broken.setdefault(kind, [])
        if len(examples) < EXAMPLES_MAX:
            examples.append(example)

    seen, last = set(), {}
    for number in copied:
        partition = number % PARTITIONS
        if number >= sent:
            add_violation("moved, never sent", f"{number}")
        elif number in seen:
            add_violation("moved twice", f"{number}")
        elif number < last.get(partition, -1):
            add_violation("moved out of order", f"{number} behind {last[partition]}")
        seen.add(number)
        last[partition] = max(number, last.get(partition, -1))
    for number in range(sent):
        if number not in seen:
            add_violation("not moved", f"{number}")
    return broken


if __name__ == "__main__":
    while True:
        with suppress(KafkaException):  # restart after an error, as applications do
            work(json.loads(sys.argv[1]), *sys.argv[2:])
