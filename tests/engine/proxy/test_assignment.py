"""The consumer protocol encoding and the range assignor interoperate with kafka-python's."""

from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from kafka.coordinator.assignors.range import RangePartitionAssignor
from kafka.protocol.consumer.metadata import ConsumerProtocolAssignment, ConsumerProtocolSubscription

from engine.proxy.assignment import assignment, decode_assignment, share, subscription

TOPICS = st.sampled_from(["a", "b", "täglich"])
MEMBERS = st.dictionaries(st.text(min_size=1, max_size=3), st.frozensets(TOPICS), min_size=1, max_size=6)
COUNTS = st.fixed_dictionaries({"a": st.integers(0, 7), "b": st.integers(0, 7), "täglich": st.integers(0, 7)})


@given(MEMBERS, COUNTS)
def test_range_assignment_matches_kafka_python(subscriptions, counts):
    ours = share({each: subscription(topics) for each, topics in subscriptions.items()}, counts.__getitem__)
    members = [
        SimpleNamespace(
            member_id=each,
            group_instance_id=None,
            metadata=ConsumerProtocolSubscription.decode(subscription(topics)),
        )
        for each, topics in subscriptions.items()
    ]
    cluster = SimpleNamespace(partitions_for_topic=lambda topic: set(range(counts[topic])))
    theirs = RangePartitionAssignor.assign(cluster, members)
    for each in subscriptions:
        expected = {tuple(pair) for pair in theirs[each].partitions()}
        assert decode_assignment(ours[each]) == expected
        assert decode_assignment(theirs[each].encode()) == expected
        assert {
            tuple(pair) for pair in ConsumerProtocolAssignment.decode(ours[each]).partitions()
        } == expected


@given(st.binary(max_size=60))
def test_an_assignment_with_more_topics_than_bytes_is_rejected(data):
    with pytest.raises(ValueError):
        decode_assignment(b"\0\0\0\0\0\x40" + data)


def test_assignment_with_false_counts_is_rejected():
    encoded = assignment([("a", 1)])
    for at in range(1, len(encoded) - 4):
        with pytest.raises(ValueError):
            decode_assignment(encoded[:at])
    with pytest.raises(ValueError):
        decode_assignment(b"\0\0\x7f\xff\xff\xff" + encoded)
