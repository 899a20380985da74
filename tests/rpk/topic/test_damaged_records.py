"""Commands that read records fail at a damaged batch with its partition and offset, after the records before it."""

import itertools
import json

import pytest
from kafka.protocol.consumer import FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse
from kafka.protocol.metadata import FindCoordinatorRequest
from kafka.record import MemoryRecordsBuilder

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.leaders import call_leaders
from rpk.client.kafka.model import EARLIEST
from rpk.client.kafka.topics import NewTopic
from rpk.client.records import batch_consumer
from rpk.config.settings import Settings, Value
from rpk.out.errors import TransientError
from rpk.topic.consume import monitor
from tests.support.brokers.broker import BrokerProcess
from tests.support.fakes.kafka import FakeBroker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

DAMAGE = {
    "value": (68, b"X"),
    "record-length": (61, b"\x7e"),
    "checksum": (17, b"\0\0\0\0"),
    "long-batch": (9, b"\x01"),
    "short-batch": (11, b"\x32"),
    "negative-length": (8, b"\xff"),
    "format": (16, b"\x07"),
    "base-offset": (3, b"\x01"),
}
"""The byte position within a batch, and the bytes written there, for each kind of corruption."""
_numbers = itertools.count()


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker")) as broker:
        yield broker


@pytest.fixture
def rpk(invoke, broker, monkeypatch):
    monkeypatch.setattr(monitor, "TICK_S", 0.05)
    monkeypatch.setattr(monitor, "INTERVAL_S", 0.05)
    monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
    return invoke


def two_records():
    builder = MemoryRecordsBuilder(2, 0, 1000)
    for _ in range(2):
        builder.append(timestamp=None, key=None, value=b"payload")
    builder.close()
    return bytes(builder.buffer())


def damaged_topic(broker, kind):
    """A topic with three batches of two records, the second one damaged on disk."""
    name = f"{kind}-{next(_numbers)}"
    batch = two_records()
    with KafkaClient(Settings({"brokers": Value(broker.bootstrap, "test")}), Deadline(60)) as client:
        topic = NewTopic(name, 1, configs={"write.caching": "true"})
        assert client.topics.create([topic])[0].error is None
        call_leaders(
            client, [(name, 0)], lambda *_: client.offsets.list({(name, 0): -1}), "waiting for a leader"
        )
        for _ in range(3):
            data = [{"name": name, "partition_data": [{"index": 0, "records": batch}]}]
            response = client.node(0).call("Produce", 9, acks=-1, timeout_ms=60_000, topic_data=data)
            assert response.responses[0].partition_responses[0].error_code == 0
    (segment,) = broker.data_directory.glob(f"kafka/{name}/*/*.log")
    wait_until(lambda: segment.read_bytes().count(b"payload") == 6)
    at, data = DAMAGE[kind]
    with segment.open("r+b") as file:
        file.seek(len(batch) + at)
        file.write(data)
    return name


@pytest.mark.parametrize("flags", [(), ("--print-control-records",)], ids=["librdkafka", "batches"])
@pytest.mark.parametrize("kind", DAMAGE)
def test_consume_stops_at_the_damaged_batch(rpk, broker, kind, flags):
    topic = damaged_topic(broker, kind)
    result = rpk("topic", "consume", topic, "-o", ":end", "-f", "%o %v,", *flags)
    assert (result.status, result.stdout) == (1, "0 payload,1 payload,")
    assert f"the records of {topic}/0 are damaged at offset 2\n" in result.stderr


@pytest.mark.parametrize("flags", [("-o", "0:2"), ("-n", "2"), ("-o", "0:2", "--print-control-records")])
def test_corruption_after_the_requested_range_is_ignored(rpk, broker, flags):
    result = rpk("topic", "consume", damaged_topic(broker, "value"), "-f", "%o,", *flags)
    assert (result.status, result.stdout) == (0, "0,1,")


@pytest.mark.parametrize("kind", ["value", "long-batch"])
def test_a_group_commits_up_to_the_damage_and_fails_there_again(rpk, broker, kind):
    topic = damaged_topic(broker, kind)
    for printed in ("0,1,", ""):
        result = rpk("topic", "consume", topic, "-g", topic, "-f", "%o,")
        assert (result.status, result.stdout) == (1, printed)
        assert f"{topic}/0 are damaged at offset 2" in result.stderr


def test_an_idle_timeout_does_not_hide_damage(rpk, broker, monkeypatch):
    monkeypatch.setattr(monitor, "TICK_S", 1000)
    topic = damaged_topic(broker, "long-batch")
    result = rpk("topic", "consume", topic, "-o", "2", "--idle-timeout", "100ms")
    assert result.status == 1
    assert f"{topic}/0 are damaged at offset 2" in result.stderr


@pytest.mark.parametrize("kind", ["value", "long-batch"])
@pytest.mark.parametrize(
    "line", ["topic|analyze|{}|-t|-1h:end", 'topic|query|select count(*) from "{}"', "topic|copy|{}|copied"]
)
def test_other_readers_fail_too(rpk, broker, kind, line):
    topic = damaged_topic(broker, kind)
    result = rpk(*line.format(topic).split("|"), "--format", "json", "--timeout", "1m")
    assert (result.status, result.stdout) == (1, "")
    error = json.loads(result.stderr.splitlines()[-1])
    assert error["name"] == "CORRUPT_MESSAGE"
    assert f"{topic}/0 are damaged at offset 2" in error["message"]


def test_persistent_storage_error_fails_consume(rpk, monkeypatch):
    """librdkafka retries storage errors silently, so the probe must detect them."""

    def list_offsets(request):
        offset = 0 if request.topics[0].partitions[0].timestamp == EARLIEST else 6
        topic = ListOffsetsResponse.ListOffsetsTopicResponse
        partition = topic.ListOffsetsPartitionResponse(offset=offset)
        return ListOffsetsResponse(topics=[topic(name="t", partitions=[partition])])

    def fetch(request):
        is_readable = request.topics[0].partitions[0].fetch_offset == 0
        fields = {"records": two_records()} if is_readable else {"error_code": 56, "records": b""}
        topic = FetchResponse.FetchableTopicResponse
        partition = topic.PartitionData(high_watermark=6, last_stable_offset=6, **fields)
        return FetchResponse(responses=[topic(topic="t", partitions=[partition])])

    monkeypatch.setattr(batch_consumer, "STUCK_MAX_S", 0.1)
    handlers = {ListOffsetsRequest: list_offsets, FetchRequest: fetch}
    versions = {FetchRequest: 11, FindCoordinatorRequest: None}
    with FakeBroker(topics=("t",), handlers=handlers, versions=versions) as failing:
        monkeypatch.setenv("RPK_BROKERS", failing.address)
        result = rpk("topic", "consume", "t", "-o", ":end", "-f", "%o,")
    assert (result.status, result.stdout) == (3, "0,1,"), result.stderr
    assert "t/0 cannot be read at offset 2" in result.stderr
    assert "KAFKA_STORAGE_ERROR" in result.stderr


def test_an_error_in_one_partition_skips_no_records_of_another(rpk, monkeypatch):
    assert rpk("topic", "create", "two", "-p", 2).status == 0
    assert rpk("topic", "produce", "two", "-f", r"%p %v\n", stdin="0 a\n1 b\n").status == 0
    parse, calls = batch_consumer.BatchConsumer._parse_partition, itertools.count()

    def second_fails(*given):
        if next(calls) == 1:
            raise TransientError("the leader moved")
        return parse(*given)

    monkeypatch.setattr(batch_consumer.BatchConsumer, "_parse_partition", second_fails)
    result = rpk("topic", "consume", "two", "-o", ":end", "-f", "%v", "--print-control-records")
    assert (result.status, sorted(result.stdout)) == (0, ["a", "b"])
