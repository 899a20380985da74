"""Transform output is packed into batches that the broker's standard codec can read."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.model.topic_config import TopicConfig
from engine.partition.append_checks import BatchRules, check_batch
from engine.transforms.code import Code, Language, Limits, Problem, TransformError
from engine.transforms.worker.outputs import RECORDS_MAX, OutputRecord, Outputs, payload
from engine.wire.compression import decompress
from engine.wire.packed_batch import pack_batch
from engine.wire.records import iter_records
from tests.support.properties import examples

DATA = st.none() | st.binary(max_size=200)
RECORD = st.tuples(st.integers(0, 1), DATA, DATA, st.lists(st.tuples(st.text(max_size=10), DATA), max_size=3))


def outputs(**limits: int) -> Outputs:
    code = Code(
        language=Language.PYTHON, source=b"", name="t", input_topic="in", output_topics=("a", "b"), codec=4
    )
    return Outputs(code, Limits(**limits))


@settings(max_examples=examples(100))
@given(st.lists(RECORD, max_size=40), st.integers(1, 2000))
def test_packed_records_decode_in_order(records, batch_bytes):
    packed = outputs(batch_bytes=batch_bytes)
    for topic, *content in records:
        packed.add([OutputRecord(topic, payload(*content))])
    actual = {0: [], 1: []}
    for head, body in zip(packed.finish(), packed.bodies, strict=True):
        batch = pack_batch(body, head["record_count"], codec=4, timestamp_ms=5)
        check_batch(batch, BatchRules(TopicConfig()), 9, 5)  # as the leader of the output partition does
        assert (
            head["record_count"] == 1 or len(decompress(4, body)) <= batch_bytes + 20 * head["record_count"]
        )
        actual[head["topic"]] += [(each.key, each.value, list(each.headers)) for each in iter_records(batch)]
    for topic in actual:
        assert actual[topic] == [tuple(content) for to, *content in records if to == topic]


@pytest.mark.parametrize(
    "written",
    [
        [OutputRecord(0, b"x" * 101)],
        [OutputRecord(0, b"x" * 60)] * 2,
        [OutputRecord(0, b"")] * (RECORDS_MAX + 1),
    ],
)
def test_oversized_output_of_one_record_is_rejected(written):
    with pytest.raises(TransformError) as caught:
        outputs(output_bytes=100).add(written)
    assert caught.value.problem is Problem.OUTPUT
