"""`rpk topic consume` when connections break while a request is in flight."""

import pytest
from confluent_kafka import KafkaError

from rpk.client.records.librdkafka import library_error
from tests.support.brokers.delaying_relay import DelayingRelay

LIST_OFFSETS = 2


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
