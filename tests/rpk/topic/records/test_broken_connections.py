"""`rpk topic consume` when connections break while a request is in flight."""

import pytest
from confluent_kafka import KafkaError

from rpk.client.records.librdkafka import library_error
from tests.support.brokers.delaying_relay import DelayingRelay
from tests.support.waiting import wait_until

LIST_OFFSETS, OFFSET_FETCH = 2, 9


@pytest.mark.parametrize(
    "code", [KafkaError._TRANSPORT, KafkaError._TIMED_OUT_QUEUE, KafkaError._DESTROY_BROKER]
)
def test_a_request_without_a_response_is_retryable(code):
    assert library_error(KafkaError(code), "cannot list offsets").retryable


@pytest.mark.integration
def test_consume_lists_offsets_again_after_lost_responses(rpk, new_topic):
    topic = new_topic()
    rpk("produce", topic, stdin=b"a\nb\n")
    with DelayingRelay(rpk.brokers, 0) as relay:
        relay.responses_to_lose[LIST_OFFSETS] = 5
        flags = ("-o", ":end", "-f", "%v", "--timeout", "1m", "-X", f"brokers={relay.bootstrap}")
        assert rpk("consume", topic, *flags)[0] == b"ab"
    assert relay.responses_to_lose[LIST_OFFSETS] == 0


@pytest.fixture
def without_group_offsets(rpk):
    with DelayingRelay(rpk.brokers, 0) as relay:
        relay.responses_to_lose[OFFSET_FETCH] = 1_000_000
        yield relay


@pytest.mark.integration
def test_a_signal_ends_the_wait_for_a_groups_offsets(rpk, new_topic, without_group_offsets):
    topic, relay = new_topic(), without_group_offsets
    rpk("produce", topic, stdin=b"a\n")
    with rpk.start("consume", topic, "-g", topic, "-X", f"brokers={relay.bootstrap}") as process:
        wait_until(lambda: relay.requests[OFFSET_FETCH])
        process.terminate()
        assert (process.wait(), process.stdout.read()) == (143, b"")


@pytest.mark.integration
def test_the_timeout_ends_the_wait_for_a_groups_offsets(rpk, new_topic, without_group_offsets):
    topic, brokers = new_topic(), f"brokers={without_group_offsets.bootstrap}"
    _, errors = rpk("consume", topic, "-g", topic, "--timeout", "3s", "-v", "-X", brokers, status=3)
    assert errors.count("fetching offsets: ") <= 6  # the backoff between more retries exceeds the timeout
