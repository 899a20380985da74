"""Old and current versions of six clients produce, consume in a group, seek by time, and read unusual topics.

The same tests run against Apache Kafka where it has the feature, which confirms that a client's limits are its own.
"""

import subprocess
import time
import urllib.request
from contextlib import contextmanager, nullcontext
from functools import cache
from types import SimpleNamespace
from typing import NamedTuple

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from engine.wire.api_keys import ApiKey
from tests.interop.deployed.clients import CLIENTS
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.forked_rpk import forked_rpk_program
from tests.support.clients.raw_kafka import RawKafka
from tests.support.data.folder_bucket import FolderBucket
from tests.support.data.topic_contents import commit, committed_offsets, contents, offset_reader
from tests.support.directory_scope import shared_in_directory
from tests.support.external import apache_kafka
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.soak,
    pytest.mark.interop,
    pytest.mark.timeout(900),
    pytest.mark.parametrize("client", CLIENTS, ids=str),
]
on_both_engines = pytest.mark.parametrize(
    "engine", ["bundled", pytest.param("kafka", marks=pytest.mark.xdist_group("apache-kafka"))], indirect=True
)
may_refetch = pytest.mark.provokes
"""Some of the clients fetch a trailing marker or gap in a loop."""

PARTITIONS = range(3)
MARKER_KEYS = (b"\0\0\0\0", b"\0\0\0\1")
EARLIEST_LOCAL, LATEST = -4, -1
TIERED = {"redpanda.remote.write": "true", "redpanda.remote.read": "true", "retention.local.target.ms": "1"}


class Record(NamedTuple):
    partition: int
    offset: int
    timestamp: int
    key: bytes
    value: bytes


@pytest.fixture
def bundled(tmp_path_factory):
    properties = {**FolderBucket(tmp_path_factory.mktemp("bucket")).properties, "log_segment_ms_min": 1}
    with BrokerProcess(tmp_path_factory.mktemp("bundled"), cluster=properties) as broker:
        yield broker


@pytest.fixture
def kafka(request, tmp_path_factory):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    settings = {"transaction.state.log.num.partitions": 3, "log.cleaner.backoff.ms": 200}
    return shared_in_directory(
        request, lambda: apache_kafka.ApacheKafka(tmp_path_factory.mktemp("kafka"), settings)
    )


@pytest.fixture
def engine(request):
    return request.getfixturevalue(request.param)


@pytest.fixture(scope="module")
def rpk_program():
    with forked_rpk_program() as program:
        yield program


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    return cache(lambda client: client.build(tmp_path_factory.mktemp(str(client))))


@pytest.fixture
def driver(client, build, tmp_path):
    return Driver(client, build(client), tmp_path)


class Driver:
    """Runs the driver of one client."""

    def __init__(self, client, command, directory):
        self._client, self._command, self._output = client, command, directory / "records"

    def produce(self, engine, topic, codec, records):
        lines = "".join(f"{timestamp} {key.decode()} {value.decode()}\n" for timestamp, key, value in records)
        command = [*self._command, "produce", engine.bootstrap, topic, codec]
        subprocess.run(command, input=lines, text=True, check=True, timeout=60)

    @contextmanager
    def reading(self, command, engine, topic, argument):
        """Run `consume` or `seek` during the block, and then let it exit."""
        line = [*self._command, command, engine.bootstrap, topic, str(argument)]
        with self._output.open("w") as output:
            self._process = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=output)
        with self._process as process:
            try:
                yield
                process.stdin.close()
                assert process.wait(60) == 0
            finally:
                process.kill()

    def start_group(self, engine, topic):
        """Wait for Apache Kafka's coordinator, and commit the first offsets for a client that cannot look them up."""
        if isinstance(engine, apache_kafka.ApacheKafka):
            # Kafka loads its coordinators on first use, and Sarama 1.23 exits on COORDINATOR_LOAD_IN_PROGRESS.
            assert committed_offsets(engine.bootstrap, topic, topic) == {}
        if not self._client.resets_offsets:
            commit(engine.bootstrap, topic, topic, dict.fromkeys(PARTITIONS, 0))

    def records(self):
        """Return what the latest reader has delivered, by partition and in the order of delivery."""
        rows = [line.split(",") for line in self._output.read_text().split("\n")[:-1]]
        records = [Record(*map(int, row[:3]), *map(bytes.fromhex, row[3:])) for row in rows]
        return sorted(records, key=lambda record: record.partition)

    def wait_for(self, expected):
        def is_delivered():
            assert self._process.poll() is None, "the client has exited"
            return set(expected) <= set(self.records())

        wait_until(is_delivered, f"{len(expected)} records are delivered")


class Writer:
    """An idempotent producer that records what it has written."""

    def __init__(self, engine, topic, **config):
        settings = {"bootstrap.servers": engine.bootstrap, "enable.idempotence": True, "log_level": 0}
        self.producer, self._topic = Producer({**settings, **config}), topic
        self.producer.list_topics(topic, 60)

    def write(self, value, keys=range(5), partitions=PARTITIONS):
        written = []

        def note(error, message):
            assert error is None
            position = message.partition(), message.offset(), message.timestamp()[1]
            written.append(Record(*position, message.key(), message.value()))

        for partition in partitions:
            for key in keys:
                self.producer.produce(self._topic, value * 20, f"key-{key}", partition, on_delivery=note)
        assert self.producer.flush(60) == 0
        return written


def create(engine, topic, config=None):
    admin = AdminClient({"bootstrap.servers": engine.bootstrap})
    admin.create_topics([NewTopic(topic, len(PARTITIONS), config=config or {})])[topic].result(60)
    wait_until(lambda: min(offsets(engine, topic, LATEST)) == 0, "the partitions have leaders")


def offsets(engine, topic, timestamp):
    partitions = [
        {"partition_index": each, "current_leader_epoch": -1, "timestamp": timestamp} for each in PARTITIONS
    ]
    request = {"replica_id": -1, "isolation_level": 1, "topics": [{"name": topic, "partitions": partitions}]}
    with RawKafka(engine.bootstrap) as connection:
        results = connection.ask(ApiKey.LIST_OFFSETS, 8, request).topics[0].partitions
    return [each.offset for each in sorted(results, key=lambda each: each.partition_index)]


def stored(engine, topic):
    """Return the (timestamp, key, value) of every record, as the current librdkafka reads them, by partition."""
    return {
        index: [each[:3] for each in records] for index, records in contents(engine.bootstrap, topic).items()
    }


def write_transactions(engine, topic):
    """Return the committed and the aborted records. Partitions end with a commit or with an abort."""
    writer = Writer(engine, topic, **{"transactional.id": topic, "compression.type": "gzip"})
    writer.producer.init_transactions(60)
    committed, aborted = [], []
    for commits, partitions in ((0, (0, 1)), (1, PARTITIONS), (1, PARTITIONS), (0, PARTITIONS), (1, (0, 2))):
        writer.producer.begin_transaction()
        (committed if commits else aborted).extend(
            writer.write(b"commit" if commits else b"abort", partitions=partitions)
        )
        (writer.producer.commit_transaction if commits else writer.producer.abort_transaction)(60)
    ends = [
        max(each.offset for each in committed + aborted if each.partition == index) + 2
        for index in PARTITIONS
    ]
    wait_until(lambda: offsets(engine, topic, LATEST) == ends, "the markers are written")
    return committed, aborted


def wait_until_tiered(broker, topic):
    wait_until(
        lambda: offsets(broker, topic, EARLIEST_LOCAL) == offsets(broker, topic, LATEST),
        "only the bucket has the records",
    )


def is_idle(broker, topic):
    """Return whether consumers fetch nothing from the topic for a second."""

    def fetched_bytes():
        with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=60) as response:
            lines = response.read().decode().splitlines()
        samples = [
            line for line in lines if line.startswith("redpanda_kafka_request_bytes_total") and topic in line
        ]
        assert samples
        return samples

    before = fetched_bytes()
    time.sleep(1)
    return fetched_bytes() == before


def check_reads(driver, engine, topic, expected, *, with_markers=False, goes_idle=True):
    """A group gets each expected record once and in order, stops fetching at the end, and then gets new records."""
    driver.start_group(engine, topic)
    with driver.reading("consume", engine, topic, topic):
        driver.wait_for(expected)
        if isinstance(engine, BrokerProcess):
            wait_until(lambda: is_idle(engine, topic) == goes_idle, f"the client is idle: {goes_idle}")
        later = Writer(engine, topic).write(b"later", keys=["later"])
        driver.wait_for(later)
    delivered = driver.records()
    records = [each for each in delivered if each.key not in MARKER_KEYS]
    assert records == sorted(expected + later)
    assert (records != delivered) == with_markers


def never_delivered():
    """Expect that the client crashes or stalls before it has delivered every record."""
    return pytest.raises(AssertionError, match=r"the client has exited|records are delivered")


@on_both_engines
def test_produce_consume_in_a_group_and_seek_by_time(client, driver, engine, topic):
    create(engine, topic)
    first_ms = int(time.time() * 1000) - 60_000
    sent = []
    for codec in client.codecs:
        records = [
            (first_ms + len(sent) + n, b"key-%d" % (n % 20), f"{codec}-{n}-".encode() * 20)
            for n in range(100)
        ]
        driver.produce(engine, topic, codec, records)
        sent += records
    by_partition = stored(engine, topic)
    expected = [
        Record(index, offset, *each)
        for index in PARTITIONS
        for offset, each in enumerate(by_partition[index])
    ]
    assert sorted(each[2:] for each in expected) == sent
    assert len({(each.key, each.partition) for each in expected}) == 20

    driver.start_group(engine, topic)
    with driver.reading("consume", engine, topic, topic):
        driver.wait_for(expected)
        ends = {index: len(by_partition[index]) for index in PARTITIONS}
        with offset_reader(engine.bootstrap, topic, topic) as committed:
            wait_until(lambda: committed() == ends, "the group commits")
    assert driver.records() == expected

    if client.seeks_by_time:
        since_ms = first_ms + 150  # within a compressed batch
        starts = [
            min(each.offset for each in expected if each.partition == index and each.timestamp >= since_ms)
            for index in PARTITIONS
        ]
        recent = [each for each in expected if each.offset >= starts[each.partition]]
        with driver.reading("seek", engine, topic, since_ms):
            driver.wait_for(recent)
        assert driver.records() == recent

    later = Writer(engine, topic).write(b"later")
    with driver.reading("consume", engine, topic, topic):
        driver.wait_for(later)
    assert driver.records() == sorted(later)


@on_both_engines
def test_read_a_compacted_topic(client, driver, engine, topic):
    """Compaction empties the batches of three producers in a row, and removes the end of another batch."""
    create(
        engine, topic, {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    )
    writer = Writer(engine, topic, **{"compression.type": "gzip"})
    written = writer.write(b"first", keys=["kept", *range(5)])
    for _ in range(3):
        written += Writer(engine, topic).write(b"replaced")
    written += writer.write(b"latest")

    def latest():
        return list({(each.partition, each.key): each for each in written}.values())

    def is_compacted():
        written.extend(writer.write(b"rolls the segment", keys=[len(written)]))
        return sum(map(len, stored(engine, topic).values())) == len(latest())

    wait_until(is_compacted, "the topic is compacted")
    is_readable = client.parses_empty_batches or isinstance(engine, BrokerProcess)
    with nullcontext() if is_readable else never_delivered():
        check_reads(driver, engine, topic, latest())


@on_both_engines
@may_refetch
def test_read_a_transactional_topic(client, driver, engine, topic):
    create(engine, topic)
    committed, aborted = write_transactions(engine, topic)
    expected = committed + aborted if client.delivers_aborted else committed
    check_reads(
        driver,
        engine,
        topic,
        expected,
        with_markers=client.delivers_markers,
        goes_idle=client.passes_trailing_markers,
    )


@may_refetch
def test_read_a_tiered_topic(client, driver, bundled, topic):
    create(bundled, topic, TIERED)
    committed, aborted = write_transactions(bundled, topic)
    wait_until_tiered(bundled, topic)
    expected = committed + aborted if client.delivers_aborted else committed
    # A read from the bucket ends with its segment, here with a marker, like every read of Apache Kafka.
    with nullcontext() if client.passes_trailing_markers else never_delivered():
        check_reads(
            driver,
            bundled,
            topic,
            expected,
            with_markers=client.delivers_markers,
            goes_idle=client.passes_trailing_markers,
        )


@pytest.mark.parametrize("storage", ["local", "tiered"])
@may_refetch
def test_read_a_migrated_topic(
    client, driver, bundled, bundled_bootstrap, topic, storage, rpk_program, tmp_path
):
    """Aborted records and markers have become gaps at the start, in the middle and at the end."""

    def rpk(line):
        command = [rpk_program, *line.split(), "--config", tmp_path / "rpk.yaml"]
        subprocess.run(command, check=True, timeout=120)

    source = SimpleNamespace(bootstrap=bundled_bootstrap)
    create(source, topic)
    committed, _ = write_transactions(source, topic)
    rpk(f"profile create new -s brokers={bundled.bootstrap}")
    rpk(f"profile create old -s brokers={source.bootstrap}")
    rpk(f"topic copy {topic} --keep-offsets --to-profile new")
    rpk(f"topic cutover {topic} --to-profile new --quiet-for 100ms --skip-schema-check")
    if storage == "tiered":
        rpk(
            f"topic alter-config {topic} --profile new "
            + " ".join(f"--set {name}={value}" for name, value in TIERED.items())
        )
        wait_until_tiered(bundled, topic)
    check_reads(driver, bundled, topic, committed, goes_idle=client.passes_trailing_gaps)
