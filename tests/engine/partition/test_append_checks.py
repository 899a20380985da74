"""Checks of a produced batch that depend on the topic's configs."""

import pytest

from engine.model.topic_config import TopicConfig
from engine.partition.append_checks import BatchRules, check_batch
from engine.wire.batch_header import crc_matches, parse_header, stamp_max_timestamp
from engine.wire.compression import GZIP, NONE, decompress
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.imported_runs import decode_run, encode_run
from engine.wire.records import NewRecord, build_batch, iter_records, rebuild_batch
from tests.support.data.lying_batches import without_max_timestamp

NOW_MS = 2**41


def test_the_size_limit_after_decompression_is_for_each_record():
    rules = BatchRules(TopicConfig.resolve({"max.decompressed.message.bytes": "1000"}, {}))

    def check(codec, *sizes):
        batch = build_batch([NewRecord(None, bytes(size)) for size in sizes], codec=codec)
        return check_batch(bytearray(batch), rules, 9, 2**42)[0].record_count

    assert check(GZIP, 900, 900, 900) == 3
    assert check(NONE, 1001) == 1
    with pytest.raises(RecordError, match=r"max\.decompressed\.message\.bytes is 1000") as caught:
        check(GZIP, 900, 1001)
    assert caught.value.code is ErrorCode.INVALID_RECORD


def batch_at(*timestamps, codec=NONE):
    return build_batch([NewRecord(b"k", b"v", (), each) for each in timestamps], codec=codec)


@pytest.mark.parametrize("codec", [NONE, GZIP])
@pytest.mark.parametrize("stored_as", ["producer", "uncompressed", "zstd"])
@pytest.mark.parametrize("claimed", [-1, 0, NOW_MS - 9, NOW_MS + 10**9])
def test_max_timestamp_is_derived_from_the_records(codec, stored_as, claimed):
    sent = batch_at(NOW_MS - 5, NOW_MS, -1, NOW_MS - 9, codec=codec)
    stamp_max_timestamp(sent, 0, claimed)
    header, batch = check_batch(sent, BatchRules(TopicConfig(compression_type=stored_as)), 9, NOW_MS)
    assert header.max_timestamp == parse_header(batch).max_timestamp == NOW_MS
    assert crc_matches(batch, 0, header)


@pytest.mark.parametrize("codec", [NONE, GZIP])
def test_imported_batch_gets_its_max_timestamp(codec):
    run = encode_run([without_max_timestamp(batch_at(NOW_MS - 5, NOW_MS, codec=codec))])
    (batch,) = decode_run(bytearray(run), decompress)
    assert batch == batch_at(NOW_MS - 5, NOW_MS, codec=codec)


@pytest.mark.parametrize(
    ("outlier", "cause"), [(NOW_MS - 1001, "old"), (NOW_MS + 1001, "ahead"), (-2, "old")]
)
def test_timestamp_limits_apply_to_every_record_that_has_one(outlier, cause):
    rules = BatchRules(TopicConfig(message_timestamp_before_max_ms=1000, message_timestamp_after_max_ms=1000))
    check_batch(batch_at(-1, NOW_MS - 1000, NOW_MS + 1000), rules, 9, NOW_MS)
    with pytest.raises(RecordError, match=f"timestamp {outlier} is more than 1000 ms {cause}") as caught:
        check_batch(without_max_timestamp(batch_at(NOW_MS, outlier, NOW_MS)), rules, 9, NOW_MS)
    assert caught.value.code is ErrorCode.INVALID_TIMESTAMP


def test_produce_stores_no_batch_whose_append_would_decompress_it():
    plain = batch_at(-1, codec=GZIP)
    header = parse_header(plain)
    header.base_timestamp = NOW_MS
    with pytest.raises(RecordError, match="no record with a timestamp"):
        check_batch(rebuild_batch(header, iter_records(plain)), BatchRules(TopicConfig()), 9, NOW_MS)
