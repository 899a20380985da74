"""Every numeric topic config and cluster property at its smallest and largest documented value, on a running broker.

The values come from the tables, so a new row is covered without a change here. A value that stops clients by design is
listed below; with any other value the whole workload must succeed.
"""

import re
from contextlib import contextmanager, suppress

import pytest
import requests
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.config.cluster_config import CLUSTER_PROPERTIES
from engine.config.raft_timing import ELECTION_TIMEOUT, HEARTBEAT_INTERVAL
from engine.model.topic_properties import TOPIC_PROPERTIES
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.transforms import Transforms
from tests.support.data import wasm_modules
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until
from tools.reference import config_values

pytestmark = pytest.mark.integration

SMALLEST, LARGEST = "smallest", "largest"
ZERO = "zero"
"""The smallest actual limit of a config whose negative values mean that there is none."""
LOG_ERROR_PATTERN = re.compile(
    r"Traceback|(Overflow|Value|Type|Memory|ZeroDivision|Assertion)Error|struct\.error|crashed|retry: exited"
)
BROKER = {
    "log_compaction_interval_ms": 100,
    "log_segment_ms_min": 0,
    "transaction_coordinator_partitions": 1,
}
COMPACTED = {"cleanup.policy": "compact,delete", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
RECORDS = [(b"deleted", b"secret"), (b"kept", b"old"), (b"deleted", None), (b"kept", b"new")]
TRANSFORMS = {
    "js": 'export default (record) => { console.log("seen"); return record }',
    "py": "def transform(record):\n    return record\n",
    "wasm": wasm_modules.module(wasm_modules.IDENTITY),
}

REJECTS_RECORDS = {
    ("max.message.bytes", SMALLEST),
    ("max.decompressed.message.bytes", SMALLEST),
    ("message.timestamp.before.max.ms", SMALLEST),
    ("message.timestamp.difference.max.ms", SMALLEST),
}
EXPIRES_RECORDS = {("retention.ms", ZERO), ("retention.bytes", ZERO)}
DEFERS_COMPACTION = {
    ("segment.ms", SMALLEST),
    ("segment.ms", LARGEST),
    ("min.compaction.lag.ms", LARGEST),
    ("min.cleanable.dirty.ratio", LARGEST),
}
RESTRICTIVE = {
    SMALLEST: {
        "group_max_session_timeout_ms",
        "group_offset_retention_sec",
        "kafka_batch_max_bytes",
        "kafka_connections_max",
        "kafka_connections_max_per_ip",
        "kafka_request_max_bytes",
        "kafka_throughput_limit_node_in_bps",
        "kafka_throughput_limit_node_out_bps",
        "log_message_timestamp_before_max_ms",
        "topic_partitions_per_shard",
        "transaction_max_timeout_ms",
        "transactional_id_expiration_ms",
    },
    LARGEST: {
        "audit_log_num_partitions",
        "default_topic_partitions",
        "default_topic_replications",
        "group_initial_rebalance_delay",
        "group_min_session_timeout_ms",
        "group_topic_partitions",
        "log_compaction_interval_ms",
        "log_segment_ms_min",
        "minimum_topic_replications",
        "storage_min_free_bytes",
        "transaction_coordinator_partitions",
    },
}
"""Cluster property values that by design stop or postpone part of the workload, or create thousands of partitions."""


def topic_bounds():
    """(config, bound) → value, as the reference documents it."""
    bounds = {}
    for name, row in TOPIC_PROPERTIES.items():
        if row.type in {"int", "short", "long", "double"}:
            numbers = sorted(re.findall(r"-?\d+(?:\.\d+)?", config_values(row.validate)), key=float)
            bounds[name, SMALLEST], bounds[name, LARGEST] = numbers[0], numbers[-1]
            if float(numbers[0]) < 0 and name != "compression.gzip.level":
                bounds[name, ZERO] = "0"
    return bounds


def cluster_bounds(bound):
    return {
        name: row.minimum if bound == SMALLEST else row.maximum
        for name, row in CLUSTER_PROPERTIES.items()
        if row.kind in {"integer", "number"}
    }


def compatible_bounds(bound):
    return {name: value for name, value in cluster_bounds(bound).items() if name not in RESTRICTIVE[bound]}


@contextmanager
def running(directory, **cluster):
    """A broker whose log must be free of faults, those of its shutdown included."""
    with BrokerProcess(directory, cluster=BROKER | cluster) as broker:
        try:
            yield broker
            assert broker.stop(WAIT_SECONDS_MAX) == 0
        finally:
            check_log(broker)


def check_log(broker):
    log = broker.log_path.read_text()
    fault = LOG_ERROR_PATTERN.search(log)
    assert fault is None, log[max(fault.start() - 300, 0) :][:4000]


def restart(broker):
    assert broker.stop(WAIT_SECONDS_MAX) == 0
    broker.start()


def configure(broker, upsert):
    body = {"upsert": upsert, "remove": []}
    response = requests.put(f"{broker.admin_url}/v1/cluster_config", json=body, timeout=WAIT_SECONDS_MAX)
    assert response.ok, response.text


class Workload:
    """Kafka clients of a broker or cluster. Each step raises `KafkaException` if it fails or exceeds `timeout_s`."""

    def __init__(self, broker, timeout_s=WAIT_SECONDS_MAX):
        self.timeout_s = timeout_s
        self.settings = {"bootstrap.servers": broker.bootstrap, "log_level": 0}

    def create(self, topics, partitions=1):
        """Create the topics (name → configs); return the error of each one that was rejected."""
        admin = AdminClient(self.settings)
        new = [NewTopic(name, partitions, config=configs) for name, configs in topics.items()]
        futures = admin.create_topics(new, request_timeout=self.timeout_s)
        return {name: error for name, future in futures.items() if (error := future.exception())}

    def produce(self, topics, records=RECORDS):
        """Return the error of each topic that rejected records."""
        errors = {}
        timeout_ms = int(self.timeout_s * 1000)
        producer = Producer({**self.settings, "compression.type": "gzip", "message.timeout.ms": timeout_ms})

        def delivered(error, message):
            if error is not None:
                errors[message.topic()] = error

        for topic in topics:
            for key, value in records:
                producer.produce(topic, value, key, headers={"pad": bytes(200)}, on_delivery=delivered)
        producer.flush(self.timeout_s + 1)
        assert not len(producer)
        return errors

    @contextmanager
    def consumer(self, group, **settings):
        defaults = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        consumer = Consumer({**self.settings, **defaults, "group.id": group, **settings})
        try:
            yield consumer
        finally:
            consumer.close()

    def poll(self, consumer):
        message = consumer.poll(self.timeout_s)
        if message is None:
            raise KafkaException(KafkaError(KafkaError._TIMED_OUT))
        if message.error() and message.error().code() != KafkaError._PARTITION_EOF:
            raise KafkaException(message.error())
        return message

    def read(self, topics):
        """Topic → its committed (key, value) pairs."""
        records, pending = {topic: [] for topic in topics}, set(topics)
        with self.consumer("reader", **{"enable.partition.eof": True}) as consumer:
            consumer.assign([TopicPartition(topic, 0, -2) for topic in topics])
            while pending:
                message = self.poll(consumer)
                if message.error():
                    pending.discard(message.topic())
                else:
                    records[message.topic()].append((message.key(), message.value()))
        return records

    def transact(self, topics, name):
        """Abort one transaction and commit another."""
        producer = Producer({**self.settings, "transactional.id": name})
        producer.init_transactions(self.timeout_s)
        for key, end in (
            (b"aborted", producer.abort_transaction),
            (b"committed", producer.commit_transaction),
        ):
            producer.begin_transaction()
            for topic in topics:
                producer.produce(topic, b"value", key)
            producer.flush(self.timeout_s)
            end(self.timeout_s)

    def consume_in_group(self, topic, protocol):
        """Join a group, read a record and commit its offset."""
        with self.consumer(f"{topic}-{protocol}", **{"group.protocol": protocol}) as consumer:
            consumer.subscribe([topic])
            (committed,) = consumer.commit(self.poll(consumer), asynchronous=False)
            assert committed.error is None

    def wait_compacted(self, topics):
        def is_compacted():
            return all((b"deleted", b"secret") not in records for records in self.read(topics).values())

        wait_until(is_compacted, "compaction")

    def check_latest_values(self, topics):
        for topic, records in self.read(topics).items():
            latest = {key: value for key, value in dict(records).items() if value is not None}
            assert latest == {b"kept": b"new", b"committed": b"value"}, topic

    def run(self, name):
        """Produce, transactions, both group protocols, compaction and retention, on two new topics."""
        expiring = f"{name}-expiring"
        topics = {name: COMPACTED, expiring: {"retention.ms": "1", "segment.ms": "100"}}
        assert self.create(topics) == {}
        assert self.produce(topics) == {}
        self.transact([name], name)
        for protocol in ("classic", "consumer"):
            self.consume_in_group(name, protocol)
        self.wait_compacted([name])
        wait_until(lambda: not self.read([expiring])[expiring], "retention")
        self.check_latest_values([name])


def check_topic_bounds(broker, bounds, base):
    """Give each value a topic of its own, so that no value hides the effect of another."""
    workload = Workload(broker)
    topics = {"-".join(key): base | {key[0]: value} for key, value in bounds.items()}
    assert workload.create(topics).keys() == {"replication.factor-largest"}
    writable = bounds.keys() - REJECTS_RECORDS - {("replication.factor", LARGEST)}
    names = sorted(map("-".join, writable))
    # The oldest accepted timestamp is the broker's current millisecond, which a record sometimes has.
    rejected = workload.produce([*names, *map("-".join, REJECTS_RECORDS)]).keys() & names
    assert not rejected, "if these bounds should reject records, add them to REJECTS_RECORDS"
    workload.transact(names, "transactions")
    if "compact" in base["cleanup.policy"]:
        workload.wait_compacted(list(map("-".join, writable - DEFERS_COMPACTION)))
    retained = list(map("-".join, writable - EXPIRES_RECORDS))
    workload.check_latest_values(retained)
    restart(broker)
    assert workload.produce(names, RECORDS[-1:]) == {}
    workload.check_latest_values(retained)


def bucket(directory):
    (directory / "bucket").mkdir()
    return {
        "cloud_storage_enabled": True,
        "cloud_storage_bucket": str(directory / "bucket"),
        "cloud_storage_segment_max_upload_interval_sec": 1,
    }


def test_topic_configs(tmp_path):
    bounds = {key: value for key, value in topic_bounds().items() if not TOPIC_PROPERTIES[key[0]].inert}
    with running(tmp_path) as broker:
        check_topic_bounds(broker, bounds, COMPACTED)


@pytest.mark.soak
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "base",
    [
        COMPACTED | {"write.caching": "true"},
        {"cleanup.policy": "delete", "segment.ms": "100", "redpanda.storage.mode": "tiered"},
        {"cleanup.policy": "delete", "redpanda.storage.mode": "cloud"},
    ],
    ids=["write-caching", "tiered", "cloud"],
)
def test_topic_configs_in_other_storage_modes(tmp_path, base):
    with running(tmp_path / "broker", **bucket(tmp_path)) as broker:
        check_topic_bounds(broker, topic_bounds(), base)


@pytest.mark.parametrize("bound", [SMALLEST, LARGEST])
def test_cluster_properties(tmp_path, bound):
    with running(tmp_path) as broker:
        configure(broker, compatible_bounds(bound))
        restart(broker)
        Workload(broker).run("topic")


@pytest.mark.soak
@pytest.mark.timeout(300)
@pytest.mark.parametrize("bound", [SMALLEST, LARGEST])
def test_cluster_properties_with_optional_services(tmp_path, bound):
    services = {"iceberg_enabled": True, "audit_enabled": True, "data_transforms_enabled": True}
    with running(tmp_path / "broker", **bucket(tmp_path), **services) as broker:
        workload = Workload(broker)
        topics = {
            "tiered": {"redpanda.storage.mode": "tiered", "segment.ms": "100"},
            "cloud": {"redpanda.storage.mode": "cloud"},
            "table": {"redpanda.iceberg.mode": "key_value"},
        }
        assert workload.create(topics) == {}
        assert workload.produce(topics) == {}
        transforms = Transforms(broker)
        transforms.create("in", *TRANSFORMS)
        for name, source in TRANSFORMS.items():
            assert transforms.deploy(name, source, name, file_name=f"code.{name}")[0] == 200
        configure(broker, compatible_bounds(bound))
        assert workload.produce(["in"]) == {}
        workload.run("before")
        restart(broker)
        workload.run("after")
        assert workload.produce(topics) == {}
        assert workload.read(topics) == dict.fromkeys(topics, RECORDS * 2)
        if bound == SMALLEST:  # no transform fits in the smallest memory and time limits
            limits = ("data_transforms_per_function_memory_limit", "data_transforms_runtime_limit_ms")
            configure(broker, {name: CLUSTER_PROPERTIES[name].default for name in limits})
        for name in TRANSFORMS:
            assert len(transforms.messages(name, len(RECORDS))) == len(RECORDS), name
        configure(broker, {"iceberg_catalog_commit_interval_ms": 100})
        metadata = set((tmp_path / "bucket").rglob("*.metadata.json"))
        assert workload.produce(["table"]) == {}
        wait_until(lambda: set((tmp_path / "bucket").rglob("*.metadata.json")) - metadata, "a table commit")


@pytest.mark.soak
@pytest.mark.timeout(300)
@pytest.mark.parametrize("bound", [SMALLEST, LARGEST])
def test_cluster_properties_with_replication(tmp_path, bound):
    # The shortest election timeout needs an idle host, and the longest postpones failover by ten minutes.
    excluded = {ELECTION_TIMEOUT, HEARTBEAT_INTERVAL, "default_topic_replications"}
    cluster = ClusterProcesses(tmp_path, cluster=BROKER)
    try:
        cluster.start().wait_healthy(seconds=WAIT_SECONDS_MAX)
        values = {name: value for name, value in compatible_bounds(bound).items() if name not in excluded}
        configure(cluster.brokers[0], values)
        workload = Workload(cluster)
        workload.run("before")
        restart(cluster.brokers[0])
        workload.run("after")
        workload.check_latest_values(["before"])
    finally:
        cluster.stop()
        for broker in cluster.brokers:
            check_log(broker)


@pytest.mark.soak
@pytest.mark.timeout(900)
@pytest.mark.parametrize("bound", [SMALLEST, LARGEST])
def test_restrictive_cluster_properties_can_be_reverted(tmp_path, bound):
    """Clients may fail while such a value is set. The broker must restart with it, and recover once it is reverted."""
    # Without this, the internal topics with 1,000 partitions each would leave no capacity for the workload.
    with running(tmp_path, topic_partitions_per_shard=5000) as broker:
        usual = requests.get(f"{broker.admin_url}/v1/cluster_config", timeout=WAIT_SECONDS_MAX).json()
        workload, brief = Workload(broker), Workload(broker, timeout_s=1)
        assert workload.create({"shared": COMPACTED}) == {}
        assert workload.produce(["shared"]) == {}
        restrictive = {name: cluster_bounds(bound)[name] for name in sorted(RESTRICTIVE[bound])}
        for name, value in restrictive.items():
            configure(broker, {name: value})
            brief.create({name: {}}, partitions=-1)
            brief.produce(["shared"])
            with suppress(KafkaException):
                brief.transact(["shared"], name)
            with suppress(KafkaException):
                brief.consume_in_group("shared", "classic")
            configure(broker, {name: usual[name]})
        configure(broker, restrictive)
        restart(broker)
        configure(broker, {name: usual[name] for name in restrictive})
        workload.run("reverted")
