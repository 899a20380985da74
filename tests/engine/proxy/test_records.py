"""The proxy's JSON record formats: parsing produce bodies and encoding fetched records."""

import json
from base64 import b64encode

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.proxy.errors import ProxyError
from engine.proxy.producing import split_batches
from engine.proxy.reading import Fetched
from engine.proxy.records import Format, encode_records, parse_records
from engine.wire.partitioner import partition_of
from engine.wire.records import NewRecord, Record, build_batch

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda each: st.lists(each, max_size=3) | st.dictionaries(st.text(), each, max_size=3),
    max_leaves=8,
)


def stored(text, form=Format.JSON, partitions=1):
    by_partition = parse_records(text.encode(), form, partitions, 0)
    return [record for records in by_partition.values() for record in records]


@given(VALUES, VALUES, st.booleans())
def test_json_records_round_trip(key, value, is_ascii):
    body = json.dumps({"records": [{"key": key, "value": value}]}, ensure_ascii=is_ascii)
    (record,) = stored(body.encode("utf-8", "replace").decode())
    (shown,) = json.loads(
        encode_records([Fetched(("t", 2), [Record(7, 0, record.key, record.value)])], Format.JSON)
    )
    sent = json.loads(body.encode("utf-8", "replace"))["records"][0]
    assert shown == {"topic": "t", "partition": 2, "offset": 7, **sent}


@given(st.none() | st.binary(min_size=1), st.binary(min_size=1))
def test_binary_records_round_trip(key, value):
    sent = {
        "key": None if key is None else b64encode(key).decode(),
        "value": b64encode(value).decode(),
        "partition": 0,
    }
    (record,) = stored(json.dumps({"records": [sent]}), Format.BINARY)
    assert record[:2] == (key, value)
    (shown,) = json.loads(encode_records([Fetched(("t", 0), [Record(0, 0, key, value)])], Format.BINARY))
    assert (shown["key"], shown["value"]) == (sent["key"], sent["value"])


def test_json_text_is_stored_unchanged():
    (record,) = stored('{"records": [{"key": "k", "value": {"price": 1.10, "a" : [ ]}}]}')
    assert record[:2] == (b'"k"', b'{"price": 1.10, "a" : [ ]}')


def test_records_are_partitioned_by_key_or_explicit_partition():
    body = b'{"records": [{"value": 1}, {"key": "a"}, {"value": 2}, {"value": 3, "partition": 1}]}'
    keyed = partition_of(b'"a"', 6)
    by_partition = parse_records(body, Format.JSON, 6, (keyed + 1) % 6)
    assert [record.value for record in by_partition[(keyed + 1) % 6]][:2] == [b"1", b"2"]
    assert by_partition[keyed][0].key == b'"a"'
    assert by_partition[1][-1].value == b"3"
    assert set(parse_records(b'{"records": [{"key": 1}]}', Format.JSON, 6, 5, only=3)) == {3}


@pytest.mark.parametrize(
    "body",
    [
        "", "[]", "{}", '{"records": []}', '{"records": [1]}', '{"records": [{"value": 1, "headers": []}]}', '{"records": [{"value": }]}',
        '{"records": [{"value": "a}]}', '{"records": [{"partition": "1"}]}', '{"records": [], "value_schema_id": 1}',
        '{"records": [{"value": ' + "[" * 100_000 + "}]}",
    ],
)  # fmt: skip
def test_invalid_bodies_are_rejected(body):
    with pytest.raises(ProxyError) as caught:
        stored(body)
    assert caught.value.code == 422


@pytest.mark.parametrize("side", ["key", "value"])
def test_the_nesting_of_a_record_is_limited(side):
    def body(depth):
        return b'{"records": [{}, {"%b": %b}]}' % (side.encode(), b"[" * depth + b"]" * depth)

    assert len(getattr(parse_records(body(500), Format.JSON, 1, 0)[0][1], side)) == 1000
    for form in Format:
        with pytest.raises(ProxyError) as caught:
            parse_records(body(1001), form, 1, 0)
        assert caught.value.code == 422


def test_batches_respect_the_size_limit():
    records = [NewRecord(None, bytes(size)) for size in (10, 900, 10, 2000, 10)]
    assert [len(batch) for batch in split_batches(records, 1000)] == [1, 1, 1, 1, 1]
    assert [len(batch) for batch in split_batches(records, 1200)] == [3, 1, 1]
    for batch in split_batches([NewRecord(b"k", b"v" * 50)] * 5000, 100_000):
        assert len(build_batch(batch)) <= 100_000


def test_body_naming_too_many_partitions_is_rejected():
    body = json.dumps({"records": [{"partition": number} for number in range(200)]}).encode()
    with pytest.raises(ProxyError, match="more partitions than the topic has"):
        parse_records(body, Format.JSON, 2, 0)
    assert len(parse_records(body, Format.JSON, 200, 0)) == 200


def test_body_with_too_many_records_is_rejected():
    with pytest.raises(ProxyError) as caught:
        stored('{"records": [' + "{}," * 300_000 + "{}]}")
    assert caught.value.code == 413


@pytest.mark.parametrize("value", ["1", '"a b"', '"ä"', '"YQ"', "{}"])
def test_invalid_base64_is_rejected(value):
    with pytest.raises(ProxyError, match="base64"):
        stored(f'{{"records": [{{"value": {value}}}]}}', Format.BINARY)


@pytest.mark.parametrize("value", [b"tea", b"\xff", b'"\xff"', b"{", b"NaN", b"1 2"])
def test_error_identifies_a_record_that_is_not_json(value):
    with pytest.raises(ProxyError, match="offset 7 of t-2 is not JSON") as caught:
        encode_records([Fetched(("t", 2), [Record(7, 0, None, value)])], Format.JSON)
    assert (caught.value.code, caught.value.status) == (40801, 408)
