"""`consume` waits for a broker's verdict on a read error, but not for other storage errors."""

import itertools
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from kafka.protocol.consumer import FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse
from kafka.protocol.metadata import FindCoordinatorRequest
from kafka.record import MemoryRecordsBuilder

from engine.model.health_entries import DAMAGED, Entry
from engine.storage.scrubber import UNREADABLE_WAIT_S
from rpk.client import admin
from rpk.client.kafka.model import EARLIEST
from rpk.client.records import batch_consumer, verdicts
from rpk.topic.consume import monitor
from tests.support.fakes.kafka import FakeBroker

pytestmark = pytest.mark.integration

STORAGE_ERROR, CORRUPT_MESSAGE, READABLE = 56, 2, 0
READS = {
    "range": ("-o", ":end"),
    "batches": ("-o", ":end", "--print-control-records"),
    "idle": ("--idle-timeout", "50ms"),
}


def batch(offset):
    builder = MemoryRecordsBuilder(2, 0, 1000)
    builder.append(timestamp=None, key=None, value=b"payload")
    builder.close()
    return offset.to_bytes(8, "big") + bytes(builder.buffer())[8:]


@pytest.fixture
def consume(invoke, monkeypatch):
    """Read two records. The second gives storage errors until the health was read several times, then `outcome`."""
    monkeypatch.setattr(monitor, "TICK_S", 0.05)
    monkeypatch.setattr(monitor, "INTERVAL_S", 0.05)
    monkeypatch.setattr(batch_consumer, "STUCK_MAX_S", 0.2)
    monkeypatch.setattr(monitor, "OUTAGE_S", 3.0)
    monkeypatch.setattr(verdicts, "INTERVAL_S", 0.1)

    def run(flags, outcome, *, damaged="kafka/t/0", down=()):
        state, questions = SimpleNamespace(code=STORAGE_ERROR), itertools.count(1)

        # An idle read has its own limit, which the errors must outlast.
        last_question = 40 if "--idle-timeout" in flags else 8

        def health():
            if next(questions) == last_question:
                state.code = outcome
            return {"entries": [Entry(DAMAGED, 0, damaged)._asdict()], "damaged_count": 1, "nodes_down": down}

        def list_offsets(request):
            offset = 0 if request.topics[0].partitions[0].timestamp == EARLIEST else 2
            topic = ListOffsetsResponse.ListOffsetsTopicResponse
            partition = topic.ListOffsetsPartitionResponse(offset=offset)
            return ListOffsetsResponse(topics=[topic(name="t", partitions=[partition])])

        def fetch(request):
            offset = request.topics[0].partitions[0].fetch_offset
            code = state.code if offset == 1 else READABLE
            records = batch(offset) if offset < 2 and not code else b""
            topic = FetchResponse.FetchableTopicResponse
            partition = topic.PartitionData(
                high_watermark=2, last_stable_offset=2, error_code=code, records=records
            )
            return FetchResponse(responses=[topic(topic="t", partitions=[partition])])

        client = SimpleNamespace(cluster=SimpleNamespace(health=health))
        monkeypatch.setattr(admin, "connect", lambda *_, **__: nullcontext(client))
        handlers = {ListOffsetsRequest: list_offsets, FetchRequest: fetch}
        versions = {FetchRequest: 11, FindCoordinatorRequest: None}
        with FakeBroker(topics=("t",), handlers=handlers, versions=versions) as broker:
            monkeypatch.setenv("RPK_BROKERS", broker.address)
            return invoke("topic", "consume", "t", "-f", "%o,", *flags)

    return run


def test_the_wait_outlasts_the_brokers():
    assert verdicts.WAIT_MAX_S >= 2 * UNREADABLE_WAIT_S


@pytest.mark.parametrize("read", READS)
def test_lasting_read_error_is_damage(consume, read):
    result = consume(READS[read], CORRUPT_MESSAGE)
    assert (result.status, result.stdout) == (1, "0,"), result.stderr
    assert "t/0 are damaged at offset 1" in result.stderr


@pytest.mark.parametrize("read", READS)
def test_passing_read_error_loses_nothing(consume, read):
    result = consume(READS[read], READABLE)
    assert (result.status, result.stdout) == (0, "0,1,"), result.stderr


@pytest.mark.parametrize("cluster", [{"damaged": "kafka/t/1"}, {"down": range(9)}], ids=["intact", "down"])
def test_outage_is_not_awaited(consume, cluster):
    result = consume(READS["range"], READABLE, **cluster)
    assert (result.status, result.stdout) == (3, "0,"), result.stderr
    assert "waiting" not in result.stderr


@pytest.mark.parametrize("flags", [(), ("--print-control-records",)], ids=["librdkafka", "batches"])
def test_timeout_ends_the_wait_with_the_error(consume, flags):
    result = consume(("--timeout", "3s", *flags), STORAGE_ERROR)
    assert (result.status, result.stdout) == (3, "0,"), result.stderr
    assert "t/0 cannot be read at offset 1" in result.stderr


def test_the_wait_has_a_limit(consume, monkeypatch):
    monkeypatch.setattr(verdicts, "WAIT_MAX_S", 1.0)
    assert consume(READS["range"], STORAGE_ERROR).status == 3
