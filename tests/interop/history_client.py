"""Applies the steps of `histories` to one broker, and reads what a consumer would find there."""

import threading
import zlib
from collections import defaultdict
from dataclasses import dataclass

from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import crc_matches, iter_headers
from engine.wire.error_codes import ErrorCode
from engine.wire.records import ABORT, iter_records, read_marker
from tests.interop.histories import MINUTE_MS, Configure, EndTransaction, Trim, Write
from tests.support.clients.raw_kafka import RawKafka
from tests.support.waiting import wait_until

LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
BARRIER = "barrier"
NOT_YET = {
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.CONCURRENT_TRANSACTIONS,
}


@dataclass
class Producer:
    identity: dict
    sequence: int = 0
    in_transaction: bool = False


@dataclass
class Effects:
    """A topic's offsets and records by name, and (result, expected) of each lookup that its records contradict."""

    log: dict
    wrong_lookups: dict


class HistoryClient:
    """A client of a cluster's only broker, with one connection per thread. `segment_config` is its name for a small segment size."""

    def __init__(self, bootstrap, segment_config):
        self._connections = defaultdict(lambda: RawKafka(bootstrap, seconds=60))
        self.segment_config = segment_config
        self._producers = {}
        self._barriers = 0
        self.create({BARRIER: {}})

    @property
    def raw(self):
        return self._connections[threading.get_ident()]

    def close(self):
        for connection in self._connections.values():
            connection.close()

    # --- topics

    def create(self, configs_by_topic):
        topics = [
            {
                "name": topic,
                "num_partitions": 1,
                "replication_factor": 1,
                "configs": [{"name": name, "value": value} for name, value in configs.items()],
            }
            for topic, configs in configs_by_topic.items()
        ]
        response = self.raw.ask(ApiKey.CREATE_TOPICS, 7, {"topics": topics, "timeout_ms": 60_000})
        assert not [each.error_message for each in response.topics if each.error_code]
        for topic in configs_by_topic:
            wait_until(lambda topic=topic: not self._list_offset(topic, LATEST).error_code, f"{topic} is led")

    def delete(self, topics):
        self.raw.ask(ApiKey.DELETE_TOPICS, 5, {"topic_names": list(topics), "timeout_ms": 60_000})

    def await_configs(self):
        """Wait until all earlier config changes have taken effect.

        Apache Kafka describes a change before its logs have it, but has applied it when it describes a later one.
        """
        for _ in range(2):
            self._barriers += 1
            value = str(1_000_000 + self._barriers)
            assert self._configure(BARRIER, {"retention.ms": value}) == 0
            resource = {"resource_type": 2, "resource_name": BARRIER, "configuration_keys": ["retention.ms"]}

            def is_described(resource=resource, value=value):
                response = self.raw.ask(ApiKey.DESCRIBE_CONFIGS, 4, {"resources": [resource]})
                return response.results[0].configs[0].value == value

            wait_until(is_described)

    # --- steps

    def apply(self, topic, step):
        """Apply a step, and return the part of its result that both brokers must agree on."""
        match step:
            case Write():
                return self._write(topic, step)
            case EndTransaction():
                return self._end(topic, step)
            case Trim():
                return self._trim(topic, int(self._list_offset(topic, LATEST).offset * step.share))
            case Configure():
                return self._configure(topic, step.configs)
        raise TypeError(step)

    def _write(self, topic, write):
        if write.producer is None:
            return self._produce(topic, write.encode(), None)
        producer = self._in_transaction(topic, write.producer)
        name, producer_id, epoch = producer.identity.values()
        error, offset = self._produce(topic, write.encode(producer_id, epoch, producer.sequence), name)
        producer.sequence += 0 if error else len(write.records)
        return error, offset

    def _produce(self, topic, batch, transactional_id):
        data = [{"name": topic, "partition_data": [{"index": 0, "records": batch}]}]
        body = {"transactional_id": transactional_id, "acks": -1, "timeout_ms": 30_000, "topic_data": data}
        result = self.raw.ask(ApiKey.PRODUCE, 9, body).responses[0].partition_responses[0]
        # Of a batch that lacks a key and is also too old, either fault may be reported.
        is_invalid = result.error_code == ErrorCode.INVALID_TIMESTAMP
        return ErrorCode.INVALID_RECORD if is_invalid else result.error_code, result.base_offset

    def _in_transaction(self, topic, number):
        name = f"{topic}-{number}"
        if name not in self._producers:
            self.raw.ask(ApiKey.FIND_COORDINATOR, 3, {"key": name, "key_type": 1})
            body = {"transactional_id": name, "transaction_timeout_ms": 600_000}
            granted = self._coordinate(ApiKey.INIT_PRODUCER_ID, 2, body)
            identity = {"producer_id": granted.producer_id, "producer_epoch": granted.producer_epoch}
            self._producers[name] = Producer({"transactional_id": name, **identity})
        producer = self._producers[name]
        if not producer.in_transaction:
            body = producer.identity | {"topics": [{"name": topic, "partitions": [0]}]}
            self._coordinate(
                ApiKey.ADD_PARTITIONS_TO_TXN,
                3,
                {f"v3_and_below_{field}": value for field, value in body.items()},
                lambda r: r.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code,
            )
            producer.in_transaction = True
        return producer

    def _end(self, topic, step):
        producer = self._producers.get(f"{topic}-{step.producer}")
        if producer is None or not producer.in_transaction:
            return None
        end = self._list_offset(topic, LATEST).offset
        self._coordinate(ApiKey.END_TXN, 3, producer.identity | {"committed": step.commit})
        producer.in_transaction = False
        wait_until(lambda: self._list_offset(topic, LATEST).offset > end, f"a marker in {topic}")
        return end

    def _coordinate(self, key, version, body, error_of=lambda response: response.error_code):
        """Send a request until the transaction coordinator is ready for it."""
        responses = []

        def is_processed():
            responses.append(self.raw.ask(key, version, body))
            return error_of(responses[-1]) not in NOT_YET

        wait_until(is_processed, key.name)
        assert error_of(responses[-1]) == 0, responses[-1]
        return responses[-1]

    def _trim(self, topic, offset):
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
        response = self.raw.ask(ApiKey.DELETE_RECORDS, 2, {"topics": topics, "timeout_ms": 30_000})
        result = response.topics[0].partitions[0]
        return result.error_code, result.low_watermark

    def _configure(self, topic, configs):
        entries = [{"name": name, "config_operation": 0, "value": value} for name, value in configs.items()]
        resources = [{"resource_type": 2, "resource_name": topic, "configs": entries}]
        response = self.raw.ask(ApiKey.INCREMENTAL_ALTER_CONFIGS, 1, {"resources": resources})
        return response.responses[0].error_code

    # --- effects

    def start_offset(self, topic):
        return self._list_offset(topic, EARLIEST).offset

    def keys(self, topic):
        end = self._list_offset(topic, LATEST).offset
        return [record.key for _, record in self.consume(topic, self.start_offset(topic), end)]

    def observe(self, history):
        topic = history.topic

        def shown(timestamp):
            return "now" if abs(timestamp - history.now_ms) < 20 * MINUTE_MS else timestamp

        def described(header, record):
            content = record.key, None if record.value is None else zlib.crc32(record.value)
            # Compaction may or may not remove the trimmed records of a batch, which count for its max timestamp.
            newest = shown(header.max_timestamp) if header.base_offset >= start else None
            times = header.log_append_time, shown(record.timestamp), newest
            return record.offset, *content, header.codec, *times

        start = self.start_offset(topic)
        log = {"start": start}
        for isolation in (1, 0):
            # After a trim into an open transaction, Apache Kafka's last stable offset is below the start.
            end = log[f"end, isolation {isolation}"] = max(
                start, self._list_offset(topic, LATEST, isolation).offset
            )
            records = list(self.consume(topic, start, end, isolation))
            log[f"records, isolation {isolation}"] = [
                described(*each) for each in records if not each[0].is_control
            ]
        times = [(record.offset, record.timestamp) for _, record in records]
        newest = max([0, *(time for _, time in times)])
        wrong_lookups = {}
        for timestamp in (*history.probes, MAX_TIMESTAMP):
            since = newest if timestamp == MAX_TIMESTAMP else timestamp
            expected = next(((offset, time) for offset, time in times if time >= since), (-1, -1))
            found = self._list_offset(topic, timestamp)
            if found.error_code or (found.offset, found.timestamp) != expected:
                wrong_lookups[timestamp] = (found.offset, found.timestamp), expected
        return Effects(log, wrong_lookups)

    def consume(self, topic, offset, end, isolation=0):
        """Yield (batch header, record) as a consumer receives them, with markers. Stops if retention overtakes it."""
        while offset < end:
            partition = {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
            body = {"replica_id": -1, "max_wait_ms": 0, "min_bytes": 0, "max_bytes": 1 << 20}
            body |= {"isolation_level": isolation, "topics": [{"topic": topic, "partitions": [partition]}]}
            result = self.raw.ask(ApiKey.FETCH, 11, body).responses[0].partitions[0]
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                return
            assert not result.error_code, f"{topic}: fetch error {result.error_code}"
            assert result.records, f"{topic}: no progress at offset {offset} of {end}"
            starts = {(each.first_offset, each.producer_id) for each in result.aborted_transactions or ()}
            aborting = set()
            for at, header in iter_headers(result.records):
                batch = result.records[at : at + header.total_bytes]
                assert crc_matches(batch, 0, header)
                begun = {start for start in starts if start[0] <= header.last_offset}
                starts -= begun
                aborting |= {producer_id for _, producer_id in begun}
                if header.is_control and header.record_count and read_marker(batch)[0] == ABORT:
                    aborting.discard(header.producer_id)
                if not (header.is_transactional and header.producer_id in aborting):
                    yield from ((header, each) for each in iter_records(batch) if each.offset >= offset)
                offset = header.next_offset

    def _list_offset(self, topic, timestamp, isolation=0):
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]
        body = {"replica_id": -1, "isolation_level": isolation, "topics": topics}
        return self.raw.ask(ApiKey.LIST_OFFSETS, 7, body).topics[0].partitions[0]
