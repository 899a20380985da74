"""Remote reads return the original log, for any segment layout, codec, transactions and chunk size."""

import asyncio
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.objectstore.cache import CacheLimits, ObjectCache
from engine.storage.disk import HostDisk
from engine.storage.errors import CorruptFile
from engine.tiered.manifest import PartitionManifest
from engine.tiered.read.reader import ArchiveReader
from engine.tiered.read.segment_reader import SegmentReader
from engine.wire.aborted import AbortedTransactions
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch, iter_records
from tests.support.fakes.bucket import MemoryBucket, WrittenLog, written_logs
from tests.support.properties import examples

LIMITS = CacheLimits(bytes_max=1 << 30, files_max=10_000, free_bytes_min=0)


class Archive:
    """A reader over a bucket in memory."""

    def __init__(self, directory: str, bucket: MemoryBucket, chunk_bytes: int) -> None:
        self.cache = ObjectCache(directory, HostDisk(), lambda: LIMITS, lambda: 1e9)
        self.reader = ArchiveReader(
            SegmentReader(self.cache, bucket.get, bucket.download, chunk_bytes), bucket.get
        )

    async def read_all(
        self, manifest: PartitionManifest, offset: int, bytes_max: int, fits: int | None = None
    ) -> tuple[bytes, bytes]:
        """Return all batches from `offset`, and the subset that a read_committed consumer sees."""
        data = committed = b""
        while (actual := await self.reader.read(manifest, offset, bytes_max)).batches.bytes:
            batches = actual.batches if fits is None else actual.batches.within(fits)
            part = batches.read()
            assert len(part) == batches.bytes
            assert len(part) <= bytes_max or parse_header(part).total_bytes == len(part)
            data += part
            committed += AbortedTransactions(actual.aborted).filter_out(part)
            assert batches.next_offset > offset
            offset = batches.next_offset
        assert actual.batches.next_offset == manifest.end_offset
        return data, committed


@settings(max_examples=examples(20))
@given(
    log=written_logs(),
    cuts=st.lists(st.integers(1, 15), max_size=4),
    spilled=st.integers(0, 4),
    indexed=st.booleans(),
    chunk_bytes=st.sampled_from([1000, 4000, 1 << 20]),
    bytes_max=st.sampled_from([1, 500, 10_000, 1 << 20]),
    data=st.data(),
)
def test_remote_reads_return_the_original_batches(
    log: WrittenLog,
    cuts: list[int],
    spilled: int,
    indexed: bool,
    chunk_bytes: int,
    bytes_max: int,
    data: st.DataObject,
) -> None:
    bucket = MemoryBucket()
    manifest = log.upload(bucket, cuts, spilled, indexed)
    offset = data.draw(st.integers(manifest.start_offset, manifest.end_offset))
    timestamp = data.draw(st.integers(990, 1500))
    fits = data.draw(st.none() | st.integers(0, 20_000))
    expected = [batch for batch in log.batches if parse_header(batch).next_offset > offset]
    aborted = AbortedTransactions(log.aborted)
    records = [
        (record.offset, record.timestamp, parse_header(batch).leader_epoch)
        for batch in expected
        for record in iter_records(batch)
        if record.offset >= offset and record.timestamp >= timestamp
    ]

    async def scenario(directory: str) -> None:
        archive = Archive(directory, bucket, chunk_bytes)
        everything, committed = await archive.read_all(manifest, offset, bytes_max, fits)
        assert everything == b"".join(expected)
        assert committed == b"".join(batch for batch in expected if not aborted.includes(parse_header(batch)))
        assert await archive.reader.first_record_at_timestamp(manifest, timestamp, offset) == (
            records[0] if records else None
        )
        edge = data.draw(st.sampled_from([0, *(each.next_offset for each in manifest.entries)]))
        sizes = [await archive.reader.bytes_below(manifest, each) for each in sorted([edge, offset])]
        assert sizes == sorted(sizes)
        assert sum(len(batch) for batch in log.batches if parse_header(batch).next_offset <= edge) in sizes
        await archive.cache.close()

    with tempfile.TemporaryDirectory() as directory:
        asyncio.run(scenario(directory))


async def test_an_object_named_by_an_offset_inside_its_first_batch_is_read(tmp_path: Path) -> None:
    """Earlier releases wrote such objects when uploads began after a trim."""
    bucket = MemoryBucket()
    batch = bytes(build_batch([(None, b"v")] * 5, base_offset=0, leader_epoch=1))
    whole = WrittenLog([batch], []).upload(bucket, [])
    segment = whole.segments[0]._replace(name=whole.segments[0].name._replace(base_offset=3))
    bucket.objects[whole.partition.segment_key(segment.name)] = batch
    manifest = PartitionManifest.empty(whole.partition, 3).add(segment, ())
    archive = Archive(str(tmp_path), bucket, 1000)
    assert (await archive.read_all(manifest, 3, 1000))[0] == batch
    await archive.cache.close()


def _chunks(directory: Path) -> dict[str, Path]:
    return {path.name: path for path in directory.rglob("*_chunks/*")}


async def test_corrupt_cache_chunk_is_downloaded_again_and_a_corrupt_object_is_reported(
    tmp_path: Path,
) -> None:
    bucket = MemoryBucket()
    batch = bytes(build_batch([(b"k", b"v" * 500)], base_offset=0, leader_epoch=1))
    manifest = WrittenLog([batch], []).upload(bucket, [])
    archive = Archive(str(tmp_path), bucket, 200)
    assert await archive.read_all(manifest, 0, 1000) == (batch, batch)
    damaged = _chunks(tmp_path)["200"]
    damaged.write_bytes(b"x" * 200)
    assert await archive.read_all(manifest, 0, 1000) == (batch, batch)
    assert damaged.read_bytes() == batch[200:400]

    (segment,) = (key for key in bucket.objects if key.endswith(".log.7"))
    bucket.objects[segment] = batch[:-1] + b"?"
    for path in _chunks(tmp_path).values():
        path.write_bytes(b"y" * path.stat().st_size)
    with pytest.raises(CorruptFile):
        await archive.read_all(manifest, 0, 1000)
    await archive.cache.close()


async def test_object_that_another_owner_rewrote_is_served_with_the_manifests_epochs(tmp_path):
    def batches(*epochs):
        return [
            bytes(build_batch([(b"k", b"v")], base_offset=offset, leader_epoch=epoch, timestamp_ms=5))
            for offset, epoch in enumerate(epochs)
        ]

    bucket = MemoryBucket()
    interim = WrittenLog(batches(1001, 1001, 1002), []).upload(bucket, [])
    manifest = PartitionManifest.empty(interim.partition, 0).add(interim.segments[0], [(1, 0), (3, 1)])
    archive = Archive(str(tmp_path), bucket, 100)
    assert (await archive.read_all(manifest, 0, 1000, fits=1))[0] == b"".join(batches(1, 3, 3))
    assert await archive.reader.first_record_at_timestamp(manifest, 5, 1) == (1, 5, 3)
    await archive.cache.close()
