"""Manifests round-trip, keep their segments contiguous, and reject invalid input."""

import json
from dataclasses import replace
from uuid import UUID
from zlib import crc32

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.objectstore.errors import ManifestError
from engine.objectstore.names import ManifestName, RemoteTopic, SegmentName, SpilloverName
from engine.tiered.manifest import (
    PartitionManifest,
    Segment,
    Spillover,
    TopicManifest,
    decode_aborted,
    decode_segments,
    encode_aborted,
    find,
    time_candidates,
)
from tests.support.properties import examples

TOPIC = RemoteTopic(UUID(int=1), "orders.v1", UUID(int=2))
PARTITION = TOPIC.partition(3)
COUNTS = st.integers(1, 50)
TIMES = st.integers(-1, 2**42)


def segment(base, count, *, term=1, archiver=1, size=100, times=(0, 0), aborted=0):
    return Segment(SegmentName(base, base + count - 1, size, term, archiver), *times, aborted)


@st.composite
def histories(draw):
    """Generate a manifest and its model: each offset's epoch and segment."""
    start = draw(st.integers(0, 1000))
    manifest, epochs, epoch = PartitionManifest.empty(PARTITION, start), [], draw(st.integers(0, 5))
    epochs.append((epoch, max(start - draw(st.integers(0, 20)), 0)))
    model, spilled = {}, {}
    for _ in range(draw(st.integers(0, 12))):
        base, count = manifest.end_offset, draw(COUNTS)
        if draw(st.booleans()):
            epoch += draw(st.integers(1, 3))
            begins = base + draw(st.integers(0, count - 1))
            if begins > epochs[-1][1]:
                epochs.append((epoch, begins))
        listed_segment = segment(
            base, count, term=epoch, size=draw(st.integers(61, 2**31)), times=(draw(TIMES), draw(TIMES))
        )
        manifest = manifest.add(listed_segment, epochs)
        for offset in range(base, base + count):
            model[offset] = (listed_segment, max(known for known, first in epochs if first <= offset))
        if manifest.segments and draw(st.integers(0, 3)) == 0:
            manifest, name, data = manifest.spill(draw(st.integers(1, len(manifest.segments))))
            spilled[name] = data
        if draw(st.integers(0, 3)) == 0:
            offset = draw(st.integers(manifest.start_offset, manifest.end_offset))
            passed = [spillover.name for spillover in manifest.spillovers if spillover.base_offset < offset]
            listed = [segment for name in passed for segment in decode_segments(spilled[name], name)]
            manifest = manifest.start_at(offset, listed)
    return manifest, model, spilled


@settings(max_examples=examples(40))
@given(histories(), st.integers(0, 9), st.integers(0, 9))
def test_manifest_round_trips_and_finds_each_added_offset(history, term, number):
    manifest, model, spilled = history
    name, data = manifest.encode(term=term, number=number)
    assert PartitionManifest.decode(data, name) == manifest
    assert ManifestName.parse(str(name)) == name
    starts = [first for _, first in manifest.epochs]
    for offset, (segment, epoch) in model.items():
        entry = manifest.find(offset)
        if offset < manifest.start_offset:
            assert entry is None
            continue
        if isinstance(entry, Spillover):
            entry = find(decode_segments(spilled[entry.name], entry.name), offset)
        assert entry == segment
        at = max(index for index, first in enumerate(starts) if first <= offset)
        assert manifest.epochs[at][0] == epoch
    assert manifest.find(manifest.end_offset) is None
    dropped = {segment for segment, _ in model.values() if segment.next_offset <= manifest.start_offset}
    dropped_spillovers = {str(name) for name in spilled if name.last_offset < manifest.start_offset}
    assert len(set(manifest.replaced)) == len(manifest.replaced)
    assert set(manifest.replaced) == dropped_spillovers | {
        name for segment in dropped for name in (str(segment.name), f"{segment.name}.index")
    }
    assert len(model) >= manifest.end_offset - manifest.start_offset


@settings(max_examples=examples(10))
@given(histories(), TIMES)
def test_time_candidates_include_every_entry_at_or_after_the_timestamp(history, timestamp):
    manifest, _, _ = history
    later = [entry for entry in manifest.entries if entry.max_timestamp >= timestamp]
    candidates = time_candidates(manifest.entries, timestamp)
    assert [entry for entry in candidates if entry in later] == later
    if all(entry.base_timestamp > 0 for entry in manifest.entries):
        assert candidates == later


def test_a_segment_that_leaves_a_gap_is_refused():
    manifest = PartitionManifest.empty(PARTITION, 5)
    for base, count in ((4, 1), (6, 3), (5, 0)):
        with pytest.raises(ValueError, match="does not follow"):
            manifest.add(segment(base, count), ())
    with pytest.raises(ValueError, match="does not follow"):
        manifest.add(segment(5, 3), ()).add(segment(7, 3), ())


def test_trim_beyond_the_end_empties_the_manifest_which_resumes_inside_a_batch():
    first = segment(0, 3)
    emptied = PartitionManifest.empty(PARTITION, 0).add(first, [(1, 0)]).start_at(6)
    assert (emptied.start_offset, emptied.end_offset, emptied.segments) == (6, 6, ())
    assert str(first.name) in emptied.replaced
    name, data = emptied.add(segment(4, 5), [(1, 0)]).encode(term=1, number=2)
    read = PartitionManifest.decode(data, name)
    assert (read.start_offset, read.end_offset, read.epochs) == (6, 9, ((1, 6),))
    assert read.find(5) is None


@pytest.mark.parametrize(
    "data", [b"", b"\xff", b"[" * 100_000, b"[]", b"{}", b"1", b'{"version": 1}', b'{"version": 2}']
)
def test_invalid_bytes_raise_manifest_error(data):
    checksum = f"{crc32(data):08x}"
    for attempt in (
        lambda: PartitionManifest.decode(data, ManifestName(1, 1, checksum)),
        lambda: PartitionManifest.decode(data, ManifestName(1, 1, "00000000")),
        lambda: decode_segments(data, SpilloverName(0, 9, checksum)),
        lambda: TopicManifest.decode(data, "topic"),
        lambda: decode_aborted(data, "tx"),
    ):
        with pytest.raises(ManifestError):
            attempt()


@settings(max_examples=examples(60))
@given(st.data())
def test_mutated_manifest_decodes_consistently_or_is_rejected(data):
    manifest = PartitionManifest.empty(PARTITION, 5)
    for _ in range(3):
        manifest = manifest.add(segment(manifest.end_offset, 4), [(1, 0)])
    manifest, _, _ = manifest.spill(1)
    body = json.loads(manifest.encode(term=1, number=1)[1])
    path = data.draw(st.sampled_from([(), ("segments", "9-1-v1.log"), ("spillover", 0)]))
    inner = body
    for key in path:
        inner = inner[key]
    key = data.draw(st.sampled_from(sorted(inner)))
    inner[key] = data.draw(
        st.none() | st.integers(-3, 30) | st.text(max_size=3) | st.lists(st.integers(), max_size=2)
    )
    changed = json.dumps(body).encode()
    try:
        read = PartitionManifest.decode(changed, ManifestName(1, 1, f"{crc32(changed):08x}"))
    except ManifestError:
        return
    read.encode(term=1, number=1)


def test_segments_in_redpanda_format_are_rejected():
    manifest = PartitionManifest.empty(PARTITION, 0).add(segment(0, 4), [(1, 0)])
    body = json.loads(manifest.encode(term=1, number=1)[1])
    body["segments"]["0-1-v1.log"]["delta_offset_end"] = 2
    data = json.dumps(body).encode()
    with pytest.raises(ManifestError, match="Redpanda"):
        PartitionManifest.decode(data, ManifestName(1, 1, f"{crc32(data):08x}"))


def test_topic_manifest_round_trips():
    manifest = TopicManifest(
        topic=TOPIC,
        partitions=3,
        replication_factor=1,
        configs={"retention.ms": "-1", "cleanup.policy": "delete"},
    )
    assert TopicManifest.decode(manifest.encode(), "topic") == manifest


@settings(max_examples=examples(10))
@given(st.lists(st.tuples(*[st.integers(0, 2**63 - 1)] * 3), max_size=5))
def test_aborted_transactions_round_trip(transactions):
    assert decode_aborted(encode_aborted(transactions), "tx") == transactions


def test_object_keys_have_the_documented_layout():
    name = SegmentName(10, 19, 1234, 3, 4)
    label, revision = "00000000-0000-0000-0000-000000000001", "00000000000000000000000000000002"
    assert PARTITION.segment_key(name) == f"{label}/kafka/orders.v1/3_{revision}/10-19-1234-3-v1.log.4"
    assert PARTITION.index_key(name) == PARTITION.segment_key(name) + ".index"
    assert PARTITION.aborted_key(name) == PARTITION.segment_key(name) + ".tx"
    folder = f"{label}/meta/kafka/orders.v1/3_{revision}/"
    assert PARTITION.manifest_key(ManifestName(4, 2, "0000abcd")) == f"{folder}manifest.json.4.2.0000abcd"
    assert PARTITION.spillover_key(SpilloverName(0, 9, "0000abcd")) == f"{folder}spillover.json.0.9.0000abcd"
    assert TOPIC.manifest_key == f"meta/kafka/orders.v1/{label}/{revision}/topic_manifest.json"
    assert SegmentName.parse(str(name)) == name
    assert SegmentName.parse(f"{name}.tx") is None
    assert SegmentName.parse("x") is ManifestName.parse("manifest.json") is None


IDENTITY = (
    b'"revision":"00000000000000000000000000000002","cluster_uuid":"00000000-0000-0000-0000-000000000001"'
)


def test_partition_and_spillover_manifests_keep_their_stored_bytes():
    manifest = PartitionManifest.empty(PARTITION, 5, single_replica_end=9)
    manifest = manifest.add(Segment(SegmentName(5, 8, 100, -1, 2), -1, -1), [(1, 0)])
    manifest = manifest.add(Segment(SegmentName(9, 12, 200, 1, 2, "0000abcd"), 3, 4, 50), [(1, 0)])
    manifest, spillover_name, spilled = replace(manifest, replaced=("old",)).spill(1)
    assert spilled == (
        b'{"version":1,"segments":{"5--1-v1.log":{"base_offset":5,"committed_offset":8,"size_bytes":100,'
        b'"segment_term":-1,"archiver_term":2,"base_timestamp":-1,"max_timestamp":-1}}}'
    )
    name, data = manifest.encode(term=2, number=1)
    assert data == (
        b'{"version":2,"namespace":"kafka","topic":"orders.v1","partition":3,%s,"start_offset":5,'
        b'"last_offset":12,"cloud_log_size_bytes":300,"leader_epochs":[[1,5]],"segments":{"9-1-v1.log":'
        b'{"base_offset":9,"committed_offset":12,"size_bytes":200,"segment_term":1,"archiver_term":2,'
        b'"base_timestamp":3,"max_timestamp":4,"metadata_size_hint":50,"checksum":"0000abcd"}},"spillover":'
        b'[{"base_offset":5,"committed_offset":8,"checksum":"%s","base_timestamp":-1,"max_timestamp":-1,'
        b'"size_bytes":100}],"replaced":["old"],"first_end":9,"heeds_owners":true}'
    ) % (IDENTITY, spillover_name.checksum.encode())
    assert PartitionManifest.decode(data, name) == manifest


def test_manifest_of_an_earlier_release_lacks_the_optional_fields():
    manifest = PartitionManifest.empty(PARTITION, 0)
    data = manifest.encode(term=1, number=1)[1]
    assert data.endswith(b'"replaced":[],"heeds_owners":true}')
    data = data.replace(b'"heeds_owners":true', b'"unknown":1')
    decoded = PartitionManifest.decode(data, ManifestName(1, 1, f"{crc32(data):08x}"))
    assert decoded == replace(manifest, honors_takeovers=False)


def test_topic_manifest_and_aborted_transactions_keep_their_stored_bytes():
    manifest = TopicManifest(topic=TOPIC, partitions=3, replication_factor=1, configs={"a": "é\ud800"})
    assert manifest.encode() == (
        b'{"version":1,"namespace":"kafka","topic":"orders.v1",%s,"partition_count":3,'
        b'"replication_factor":1,"configs":{"a":"\\u00e9\\ud800"}}' % IDENTITY
    )
    assert TopicManifest.decode(manifest.encode(), "topic") == manifest
    assert encode_aborted([(7, 1, 2)]) == b'{"version":1,"ranges":[{"pid.id":7,"first":1,"last":2}]}'
