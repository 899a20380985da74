"""Fuzz tests of the Kafka listener: malformed frames must not crash or hang the broker, or affect other
clients.

RSS may grow by 96 MiB after the first thousand frames. The network layer buffers at most 112 MiB of requests
and responses, but the fuzzed frames are small and use little of that, so the allowance is mostly for the
allocator.
"""

import asyncio
import contextlib
import random
import struct
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.chaos.history import Load, check_load
from tests.chaos.hostile import BOMB_CODECS, TOPIC, Requests, framed, fuzzed_bytes, huge_array_requests
from tests.chaos.liveness import LivenessProbe
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import Closed, RawKafka
from tests.support.clients.raw_kafka import frame as request
from tests.support.data.lying_batches import bomb
from tests.support.properties import examples
from tests.support.seeds import FIRST_SEED

LOAD_TOPIC = "well-behaved-client"
PARTITIONS = 2
CONNECTIONS = 24
GROWTH_BYTES_MAX = 96 << 20
READ_TIMEOUT_SECONDS = 0.05

pytestmark = [pytest.mark.chaos, pytest.mark.xdist_group("chaos")]


def versions_of(bootstrap: str) -> dict[int, tuple[int, int]]:
    """Return the (min, max) version that the broker advertises for each API key."""
    with RawKafka(bootstrap) as raw:
        response = raw.ask(ApiKey.API_VERSIONS, 0, {})
    return {api.api_key: (api.min_version, api.max_version) for api in response.api_keys}


def start(directory: Path) -> BrokerProcess:
    """Start a broker with one topic for fuzzing and one for the well-behaved client."""
    broker = BrokerProcess(
        directory,
        cluster={"auto_create_topics_enabled": False, "topic_partitions_per_shard": 300},
        forkable=False,
    )
    broker.start()
    admin = AdminClient({"bootstrap.servers": broker.bootstrap, "log_level": 0})
    futures = admin.create_topics([NewTopic(TOPIC, 2, 1), NewTopic(LOAD_TOPIC, PARTITIONS, 1)])
    for future in futures.values():
        future.result(20)
    return broker


def requests_for(broker: BrokerProcess, rng: random.Random) -> Requests:
    versions = versions_of(broker.bootstrap)
    with RawKafka(broker.bootstrap) as raw:
        response = raw.ask(ApiKey.METADATA, 12, {"topics": [{"name": TOPIC, "topic_id": None}]})
    return Requests(versions, response.topics[0].topic_id, rng)


async def one_connection(port: int, data: bytes, rng: random.Random) -> None:
    """Send `data` whole or in two parts, usually read briefly, then close or abort the connection."""
    with contextlib.suppress(ConnectionError, TimeoutError):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        try:
            if rng.random() < 0.2:
                at = rng.randrange(len(data) + 1)
                writer.write(data[:at])
                await writer.drain()
                await asyncio.sleep(0.01)
                writer.write(data[at:])
            else:
                writer.write(data)
            await writer.drain()
            if rng.random() < 0.9:
                with contextlib.suppress(TimeoutError):
                    while await asyncio.wait_for(reader.read(1 << 16), READ_TIMEOUT_SECONDS):
                        pass
        finally:
            if rng.random() < 0.5:
                writer.transport.abort()
            writer.close()


async def flood(port: int, requests: Requests, frames: int, rng: random.Random) -> int:
    """Send at least `frames` malformed frames over concurrent connections and return the number sent."""
    sent = 0

    async def worker() -> None:
        nonlocal sent
        while sent < frames:
            data, count = fuzzed_bytes(requests, rng)
            sent += count
            await one_connection(port, data, rng)

    await asyncio.gather(*(worker() for _ in range(CONNECTIONS)))
    return sent


def verify(broker: BrokerProcess, load: Load) -> None:
    check_load(broker.bootstrap, load)
    log = broker.log_path.read_text(errors="replace")
    assert "Traceback" not in log and "ERROR" not in log, log[-4000:]


def run_fuzzer(directory: Path, frames: int, number: int) -> None:
    """Send every valid request once, then `frames` mutated ones, and check the broker's memory and data."""
    rng = random.Random(number)
    broker = start(directory)
    try:
        with LivenessProbe(broker.bootstrap) as watch:
            with Load(broker.bootstrap, LOAD_TOPIC, PARTITIONS, pause_seconds=0.02) as load:
                load.wait_for_progress()
                requests = requests_for(broker, rng)
                for frame in requests.every():
                    asyncio.run(one_connection(broker.kafka_port, struct.pack(">i", len(frame)) + frame, rng))
                asyncio.run(flood(broker.kafka_port, requests, 1000, rng))
                before = broker.rss_bytes()
                asyncio.run(flood(broker.kafka_port, requests, frames, rng))
                load.wait_for_progress()
            watch.check()
        after = broker.rss_bytes()
        print(f"RSS {before >> 20} → {after >> 20} MiB, slowest answer {max(watch.waits):.2f} s")
        assert after - before < GROWTH_BYTES_MAX
        verify(broker, load)
        assert broker.stop() == 0
    finally:
        broker.kill()
        print(broker.log_tail(60))


@pytest.mark.timeout(300)
@pytest.mark.soak
def test_broker_survives_3000_malformed_frames(tmp_path):
    run_fuzzer(tmp_path, 3_000, FIRST_SEED)


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_broker_survives_100000_malformed_frames(tmp_path):
    run_fuzzer(tmp_path, 100_000, FIRST_SEED)


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    broker = start(tmp_path_factory.mktemp("hostile"))
    with LivenessProbe(broker.bootstrap) as watch:
        yield broker
    watch.check()
    log = broker.log_path.read_text(errors="replace")
    assert "Traceback" not in log and "ERROR" not in log, log[-4000:]
    assert broker.stop() == 0


@settings(max_examples=examples(300), suppress_health_check=list(HealthCheck))
@given(
    frame=st.one_of(
        st.binary(max_size=300),
        st.builds(
            lambda key, version, correlation, rest: struct.pack(">hhi", key, version, correlation) + rest,
            st.one_of(st.integers(0, 75), st.integers(-(2**15), 2**15 - 1)),
            st.one_of(st.integers(0, 18), st.integers(-(2**15), 2**15 - 1)),
            st.integers(-(2**31), 2**31 - 1),
            st.binary(max_size=200),
        ),
        st.builds(
            lambda key, version, rest: struct.pack(">hhih", key, version, 1, -1) + b"\0" + rest,
            st.integers(0, 75),
            st.integers(0, 18),
            st.lists(
                st.sampled_from(
                    [b"\0", b"\1", b"\2", b"\xff", b"\x7f\xff\xff\xff", b"\xff\xff\xff\xff\x07", b"victim"]
                )
            ).map(b"".join),
        ),
    )
)
def test_arbitrary_frame_does_not_crash_the_broker(broker, frame):
    with RawKafka(broker.bootstrap, seconds=READ_TIMEOUT_SECONDS) as raw:
        raw.send(frame)
        with contextlib.suppress(Closed, TimeoutError):
            raw.receive()
    assert broker.process.poll() is None


@pytest.mark.soak
def test_requests_with_huge_arrays_do_not_crash_the_broker(broker):
    versions = versions_of(broker.bootstrap)
    del versions[ApiKey.PRODUCE]  # acks=0 gets no response
    few = {key: versions[key] for key in (ApiKey.METADATA, ApiKey.CREATE_TOPICS, ApiKey.OFFSET_FETCH)}
    for elements, api_versions in ((24_000, versions), (26_000, few), (400_000, few)):
        for name, frame in huge_array_requests(api_versions, elements).items():
            with RawKafka(broker.bootstrap, seconds=30) as raw:
                raw.send(frame)
                with contextlib.suppress(Closed):
                    raw.receive()
            assert broker.process.poll() is None, name


def test_decompression_bombs_are_rejected_in_bounded_memory(broker):
    """The decompression buffer is reused, and the fixture's probe checks that other clients are still served."""
    topic = {"name": LOAD_TOPIC, "topic_id": None}
    bombs = [bomb(codec, decompressed << 20) for codec in BOMB_CODECS for decompressed in (15, 100)]
    expected_errors = {ErrorCode.INVALID_RECORD, ErrorCode.MESSAGE_TOO_LARGE}

    def run_fuzzer(rounds: int) -> None:
        peers = [RawKafka(broker.bootstrap, seconds=60) for _ in range(4)]
        for peer in peers:
            for batch in bombs * rounds:
                partition = {"index": 0, "records": batch}
                body = {
                    "acks": 1,
                    "timeout_ms": 1000,
                    "topic_data": [{**topic, "partition_data": [partition]}],
                }
                peer.send(request(ApiKey.PRODUCE, 9, body))
        for peer in peers:
            for _ in bombs * rounds:
                response = cold.decode_response(ApiKey.PRODUCE, 9, peer.receive(), 5)
                assert response.responses[0].partition_responses[0].error_code in expected_errors
            peer.close()

    run_fuzzer(1)
    before = broker.rss_bytes()
    run_fuzzer(3)
    assert broker.rss_bytes() - before < 32 << 20


def test_batch_over_the_decompressed_limit_gets_message_too_large(broker):
    producer = Producer(
        {"bootstrap.servers": broker.bootstrap, "compression.type": "gzip", "message.max.bytes": 100_000_000}
    )
    errors = []
    for value in (bytes(15 << 20), bytes(20 << 20)):
        producer.produce(LOAD_TOPIC, value, partition=1, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0
    assert errors[0] is None
    assert errors[1].code() == KafkaError.MSG_SIZE_TOO_LARGE


def test_every_valid_request_is_answered(broker):
    """The generator's unmutated requests must parse, so that mutations start from valid input."""
    rng = random.Random(1)
    requests = requests_for(broker, rng)
    unanswered = []
    for key, version in requests.versions:
        frame = requests.one(key, version)
        with RawKafka(broker.bootstrap, seconds=3) as raw:
            raw.send(frame)
            try:
                raw.receive()
            except (Closed, TimeoutError) as error:
                unanswered.append((ApiKey(key).name, version, type(error).__name__))
    names = {name for name, *_ in unanswered}
    # Produce with acks=0 has no response, a follower Fetch closes the connection, and group requests may block.
    assert names <= {"PRODUCE", "FETCH", "JOIN_GROUP", "SYNC_GROUP"}, unanswered


def test_framed_adds_only_a_four_byte_length_prefix():
    rng = random.Random(2)
    assert {len(framed(b"x" * 20, rng)) for _ in range(200)} == {24}
