"""The upload process recovers from being killed, cancelled, or given corrupt data."""

import asyncio
from uuid import UUID

import pytest

from engine.objectstore.errors import StoreError
from engine.objectstore.names import RemoteTopic
from engine.objectstore.store import PART_BYTES, ObjectStore, StoreSettings
from engine.storage.errors import CorruptFile
from engine.tiered.upload.process import UploadProcess
from engine.tiered.upload.segment import Part, Range
from engine.wire.records import build_batch
from tests.support.waiting import until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")

PARTITION = RemoteTopic(UUID(int=1), "t", UUID(int=2)).partition(0)


def test_failed_upload_raises_and_the_next_upload_succeeds(tmp_path):
    batches = [bytes(build_batch([(None, b"%d" % offset)], base_offset=offset)) for offset in range(5)]
    path = tmp_path / "segment"
    path.write_bytes(b"".join(batches))

    def part(file):
        return Part(str(file), file.stat().st_ino, 0, file.stat().st_size)

    whole = Range(0, 5, 0, (part(path),), 0, [(7, 1, 2)], 3)

    async def run():
        store = ObjectStore(StoreSettings(bucket=str(tmp_path / "bucket")))
        process = UploadProcess(lambda: 1 << 30)
        try:
            segment = await process.upload(store, PARTITION, whole, 60)
            assert await store.get(PARTITION.segment_key(segment.name), timeout_s=60) == path.read_bytes()
            assert (segment.base_offset, segment.next_offset, segment.name.archiver_term) == (0, 5, 3)
            assert (
                await store.size(PARTITION.aborted_key(segment.name), timeout_s=60) == segment.aborted_bytes
            )

            with pytest.raises(StoreError, match="No such file"):
                await process.upload(
                    store, PARTITION, whole._replace(parts=(part(path)._replace(path="/none"),)), 60
                )
            another = part(path)._replace(inode=1)
            with pytest.raises(StoreError, match="replaced by compaction"):
                await process.upload(store, PARTITION, whole._replace(parts=(another,)), 60)
            damaged = tmp_path / "damaged"
            damaged.write_bytes(path.read_bytes()[:-1] + b"x")
            with pytest.raises(CorruptFile, match="checksum"):
                await process.upload(store, PARTITION, whole._replace(parts=(part(damaged),)), 60)

            invalid_part = part(path)._replace(position=None)
            with pytest.raises(StoreError, match="TypeError"):
                await process.upload(store, PARTITION, whole._replace(parts=(invalid_part,)), 60)

            killed = asyncio.ensure_future(process.upload(store, PARTITION, whole, 60))
            await asyncio.sleep(0)
            process._background.kill()
            with pytest.raises(StoreError, match="exited with status"):
                await killed
            assert await process.upload(store, PARTITION, whole, 60) == segment
            assert await process.upload(store, PARTITION, whole._replace(is_urgent=True), 60) == segment
        finally:
            await process.close()

    asyncio.run(run())


def test_cancelled_upload_does_not_complete_later(tmp_path, monkeypatch):
    monkeypatch.setattr("engine.tiered.upload.process.BACKGROUND_BYTES_S", PART_BYTES / 3600)
    path, bucket = tmp_path / "segment", tmp_path / "bucket"
    batches = [build_batch([(None, bytes(PART_BYTES // 2))], base_offset=offset) for offset in range(3)]
    path.write_bytes(b"".join(batches))
    part = Part(str(path), path.stat().st_ino, 0, path.stat().st_size)

    def uploads():
        return [file for file in bucket.rglob("*.log*") if ".index" not in file.name]

    async def run():
        store = ObjectStore(StoreSettings(bucket=str(bucket)))
        process = UploadProcess(lambda: 0)
        try:
            upload = asyncio.ensure_future(
                process.upload(store, PARTITION, Range(0, 3, 0, (part,), 0, [], 3), 60)
            )
            await until(uploads, "the first part is uploaded")
            upload.cancel()
            await until(lambda: not uploads(), "the upload is abandoned")
            assert process._background.process_id is not None, "others may be uploaded at the same time"
        finally:
            await process.close()

    asyncio.run(run())
