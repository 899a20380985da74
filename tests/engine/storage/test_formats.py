"""Files from other releases: newer versions are rejected untouched, and unknown fields are preserved."""

import json
from functools import partial

import pytest

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.checked_file import ENVELOPE_BYTES, seal
from engine.storage.checkpoint import MAGIC, read_checkpoint
from engine.storage.disk import HostDisk
from engine.storage.errors import UnsupportedVersion
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import (
    open_storage,
)
from tests.support.data.newer_format import contents, raise_version
from tests.support.waiting import until

CHECKPOINTS = ("checkpoint", "checkpoint.copy")


open_test_storage = partial(open_storage, compaction_in_process=False)


async def filled(path, count=20):
    storage = await open_test_storage(path)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig(segment_bytes=300))
    log.take_snapshot = lambda: b"producers"
    for number in range(count):
        batch = build_batch([(b"key", b"v" * 40)], base_offset=number)
        log.append(batch, parse_header(batch))
    await until(lambda: log.durable_offset == count, "durable")
    await storage.stage_snapshot(log, 5, b"staged")
    return storage


def payload(path):
    return json.loads((path / "checkpoint").read_bytes()[ENVELOPE_BYTES:])


def rewrite(path, version, change):
    """Apply `change` to the checkpoint payload and rewrite both copies with `version`."""
    body = payload(path)
    change(body)
    for name in CHECKPOINTS:
        (path / name).write_bytes(seal(MAGIC, version, json.dumps(body).encode()))


def version(path):
    return int.from_bytes((path / "checkpoint").read_bytes()[4:6], "big")


@pytest.mark.parametrize("crashed", [False, True])
@pytest.mark.parametrize(
    "pattern", ["checkpoint", "checkpoint.copy", "clean", "wal/*.wal", "**/*.snapshot", "**/next_snapshot"]
)
async def test_any_newer_file_fails_open_without_modifying_data(tmp_path, pattern, crashed):
    storage = await filled(tmp_path)
    await storage.close()
    if crashed and pattern != "clean":
        (tmp_path / "clean").unlink()
    if "snapshot" in pattern:  # else the checkpoint's version covers them
        for name in CHECKPOINTS:
            (tmp_path / name).unlink()
    paths = [file for file in tmp_path.glob(pattern) if any(file.read_bytes()[:32])]
    raise_version(paths[-1], by=9)
    # Leftovers that a successful start would clean up.
    (tmp_path / "trash/1_1").mkdir()
    (tmp_path / "kafka/gone").mkdir()
    (next(tmp_path.glob("kafka/t/*")) / "x.new").write_bytes(b"half")
    before = contents(tmp_path)
    for _ in range(2):
        with pytest.raises(UnsupportedVersion, match=r"newer release|this release reads"):
            await open_test_storage(tmp_path)
        assert contents(tmp_path) == before
    raise_version(paths[-1], by=-9)
    storage = await open_test_storage(tmp_path)
    assert len(list(storage.logs[1].batches(0, 20))) == 20
    await storage.close()


async def test_unknown_checkpoint_layout_is_unsupported_not_corrupt(tmp_path):
    """Treating it as corrupt would trigger a segment scan that could truncate valid data."""

    await (await filled(tmp_path)).close()
    rewrite(tmp_path, 1, lambda body: body["logs"][0][12][0].extend([[], "of a later release"]))
    before = contents(tmp_path)
    with pytest.raises(UnsupportedVersion, match="unknown to this release"):
        await open_test_storage(tmp_path)
    assert contents(tmp_path) == before


async def test_corrupt_version_is_not_treated_as_a_newer_release(tmp_path):
    await (await filled(tmp_path)).close()
    for path in (*tmp_path.glob("**/*.snapshot"), tmp_path / "clean"):
        raw = bytearray(path.read_bytes())
        raw[5] ^= 64
        path.write_bytes(raw)
    storage = await open_test_storage(tmp_path)
    assert len(list(storage.logs[1].batches(0, 20))) == 20
    await storage.close()


@pytest.mark.parametrize("stored", [1, 2, 3])
async def test_checkpoint_of_any_version_is_read_and_rewritten_in_that_of_the_previous_release(
    tmp_path, stored
):
    await (await filled(tmp_path)).close()
    rewrite(tmp_path, stored, lambda _body: None)
    storage = await open_test_storage(tmp_path)
    assert len(list(storage.logs[1].batches(0, 20))) == 20
    await storage.close()
    assert version(tmp_path) == 3


async def test_unknown_checkpoint_fields_are_preserved(tmp_path):
    await (await filled(tmp_path)).close()

    def change(body):
        body["later"] = {"a": [1, None]}
        body["logs"][0].append({"promise": 7})

    rewrite(tmp_path, 2, change)
    for _ in range(2):
        storage = await open_test_storage(tmp_path)
        log = storage.logs[1]
        batch = build_batch([(b"key", b"more")], base_offset=log.end_offset)
        log.append(batch, parse_header(batch))
        await storage.close()
    stored = read_checkpoint(HostDisk(), str(tmp_path))
    assert stored.others["later"] == {"a": [1, None]}
    assert stored.logs[1].facts == {"promise": 7}
    assert payload(tmp_path)["later"] == {"a": [1, None]}
    storage = await open_test_storage(tmp_path)
    await storage.delete_log(storage.logs[1])
    await storage.close()
    assert not read_checkpoint(HostDisk(), str(tmp_path)).logs
