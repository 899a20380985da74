"""How a processor handles and logs records rejected by the code, an output topic or the dead-letter topic."""

import asyncio
import struct
from types import SimpleNamespace

import msgspec

from engine.base.errors import OperatingError
from engine.client.errors import AppendRefused
from engine.controller.tables.transforms import DEAD_LETTER, SKIP, STOP
from engine.model.ids import TopicPartition
from engine.transforms import processor as module
from engine.transforms.budget import Budget
from engine.transforms.code import Code, Language, Limits, TransformError
from engine.transforms.processor import Processor
from engine.transforms.runner import OFFSET_MAX, LogLine, Output, Result
from engine.transforms.status import Counters
from engine.transforms.worker.logs import OUT, Logs
from engine.transforms.worker.outputs import OutputRecord, payload
from engine.transforms.worker.records import RecordLoop
from engine.wire.batch_header import iter_headers
from engine.wire.error_codes import ErrorCode
from engine.wire.packed_batch import pack_batch
from engine.wire.records import NewRecord, build_batch, iter_records

LAST_OFFSET_DELTA_AT = 23


def _batch(first, count, next_offset):
    """Build a batch from offset `first` whose tail up to `next_offset` was compacted away."""
    batch = build_batch([NewRecord(b"k", b"v")] * count, base_offset=first)
    struct.pack_into(">i", batch, LAST_OFFSET_DELTA_AT, next_offset - first - 1)
    return bytes(batch)


class FakePipeline:
    """One partition, a transform that prints and outputs each record's offset, and an output topic that
    rejects some.
    """

    def __init__(self, *batches, refused=(), failing=(), on_error=STOP, unavailable=0, letters_max=1000):
        self.batches, self.on_error = batches, on_error
        self.refused, self.failing, self.unavailable = set(refused), set(failing), unavailable
        self.written, self.printed, self.notes, self.runs = [], [], [], 0
        self.letters, self.letters_max, self.appends = [], letters_max, 0
        self.too_large, self.undeliverable = set(), set()
        self.end = [header.next_offset for _, header in iter_headers(b"".join(batches))][-1]
        limits = Limits()
        code = Code(language=Language.PYTHON, source=b"", name="t", input_topic="in", output_topics=("out",))
        self.logs = Logs(limits)
        self.loop = RecordLoop(self, code, limits, self.logs, memoryview(bytearray(64)).cast("q"))
        self.done = 0

    def transform(self, record):
        self.logs.add(OUT, f"{record.offset}")
        if record.offset in self.failing:
            raise TransformError("not this one")
        return [OutputRecord(0, payload(None, b"%d" % record.offset, []))]

    async def run(self, batches, start_offset, end_offset=OFFSET_MAX, *, leave_out=None):
        self.runs += 1
        request = {"start_offset": start_offset, "end_offset": end_offset, "leave_out": leave_out} | {
            "measure": False
        }
        head, bodies = self.loop.run(memoryview(batches), request)
        outputs = [
            Output(topic=each["topic"], record_count=each["record_count"], records=body)
            for each, body in zip(head.pop("outputs"), bodies, strict=True)
        ]
        head["logs"] = [LogLine(*line) for line in head["logs"]]
        return msgspec.structs.replace(msgspec.convert(head, Result), outputs=outputs)

    async def append_packed(self, _topic, _partition, records, *, record_count, codec):
        await asyncio.sleep(0)
        if self.unavailable:
            self.unavailable -= 1
            raise OperatingError("no leader")
        batch = bytes(pack_batch(records, record_count, codec=codec, timestamp_ms=0))
        offsets = [int(record.value) for record in iter_records(batch)]
        if not self.refused.isdisjoint(offsets):
            raise AppendRefused(ErrorCode.INVALID_RECORD, "a key is needed")
        self.written += offsets

    async def append(self, topic, _partition, records):
        """Append dead letters, rejecting batches that are too large."""
        assert topic == "dead"
        await asyncio.sleep(0)
        self.appends += 1
        if not records[0].headers:
            if self.undeliverable:
                raise AppendRefused(ErrorCode.INVALID_RECORD, "a key is needed")
            self.letters.append("bare")
            return
        offsets = [int(dict(record.headers)["transform.offset"]) for record in records]
        if len(records) > self.letters_max or not (self.undeliverable | self.too_large).isdisjoint(offsets):
            raise AppendRefused(ErrorCode.MESSAGE_TOO_LARGE, "too large")
        self.letters += offsets

    def _read(self, position, bytes_max, _isolation):
        actual = b""
        for batch in self.batches:
            ((_, header),) = iter_headers(batch)
            if header.next_offset > position and (not actual or len(actual) + len(batch) <= bytes_max):
                actual += batch
                end = header.next_offset
        return SimpleNamespace(checked=lambda: actual, next_offset=end) if actual else None

    def run_processor(self, monkeypatch, tries=5):
        """Run the processor until it finishes or reaches the failure limit."""
        waiting = {}
        partition = SimpleNamespace(
            leader_epoch=1,
            topic_partition=TopicPartition("in", 0),
            high_watermark=self.end,
            log_start_offset=0,
            readable_upto=lambda _: self.end,
            read=self._read,
            aborted_transactions=lambda *_: (),
            waiters=SimpleNamespace(fetches=waiting),
        )

        async def log_lines_of(name, lines):
            for line in lines:
                if line.text.isdigit():
                    self.printed.append(int(line.text))
                else:
                    self.notes.append((name, line.severity, line.text))

        async def work(_key, task):
            return task(None)

        async def nothing(*_):
            pass

        def note_done(_place, offset, _source):
            self.done = offset

        context = SimpleNamespace(
            client=self,
            offsets=SimpleNamespace(
                load=nothing, rewind_after_loss=nothing, get=lambda _: self.done, note=note_done
            ),
            logs=SimpleNamespace(note=lambda *line: self.notes.append(line), log_lines_of=log_lines_of),
            worker=SimpleNamespace(run=work),
            read_budget=Budget(lambda: 1 << 20),
            write_budget=Budget(lambda: 1 << 20),
            partition_count=lambda _: 1,
            is_disabled=lambda *_: False,
        )
        transform = SimpleNamespace(
            name="t",
            transform_id=1,
            environment=(),
            output_topics=("out",),
            on_error=self.on_error,
            dead_letter="dead" if self.on_error == DEAD_LETTER else "",
            compression="none",
        )
        monkeypatch.setattr(module, "archived_upto", lambda _: 0)

        async def run_processor():
            processor = Processor(transform, partition, self, context, Counters())
            failures = []

            async def rest(_ran_s):
                failures.append(processor.status().offset)
                await asyncio.sleep(0)

            processor._back_off = rest
            processor.start()
            async with asyncio.timeout(60):
                while not waiting and len(failures) < tries:  # noqa: ASYNC110 - of another object
                    await asyncio.sleep(0)
            await processor.stop()
            return failures

        return asyncio.run(run_processor())


def test_only_the_rejected_record_of_a_batch_is_skipped(monkeypatch):
    """Only the rejected record is skipped, even if compaction removed the offsets after it."""
    refused = [999, 6004]
    pipeline = FakePipeline(_batch(0, 1000, 5000), _batch(6000, 5, 9000), refused=refused, on_error=SKIP)
    assert pipeline.run_processor(monkeypatch) == []
    offsets = [*range(1000), *range(6000, 6005)]
    assert pipeline.written == [offset for offset in offsets if offset not in refused]
    assert pipeline.printed == offsets
    assert [int(text.partition(":")[0].split()[-1]) for _, _, text in pipeline.notes] == refused
    assert pipeline.done == pipeline.end
    assert pipeline.runs < 100


def test_printed_lines_are_logged_once_across_retries(monkeypatch):
    offsets = list(range(20))
    refusing = FakePipeline(_batch(0, 20, 20), refused=[7])
    assert refusing.run_processor(monkeypatch) == [7] * 5
    assert (refusing.printed, refusing.written, len(refusing.notes)) == (offsets, offsets[:7], 1)
    failing = FakePipeline(_batch(0, 20, 20), failing=[7])
    assert failing.run_processor(monkeypatch) == [7] * 5
    assert (failing.printed, failing.written, len(failing.notes)) == (offsets[:8], offsets[:7], 1)
    unavailable = FakePipeline(_batch(0, 20, 20), unavailable=3)
    assert unavailable.run_processor(monkeypatch) == [-1] * 3
    assert (unavailable.printed, unavailable.written, len(unavailable.notes)) == (offsets, offsets, 1)


def test_skipped_records_need_no_extra_worker_requests(monkeypatch):
    """Each failed record is skipped, logged in order and counted once, even if the outputs are retried."""
    failing = [each for each in range(1000) if each % 3]
    pipeline = FakePipeline(_batch(0, 1000, 1000), failing=failing, on_error=SKIP, unavailable=1)
    assert pipeline.run_processor(monkeypatch) == [-1]
    assert (pipeline.written, pipeline.done) == (list(range(0, 1000, 3)), 1000)
    assert pipeline.printed == list(range(1000))
    assert pipeline.notes.pop(-1)[2].startswith("in/0: no leader")
    assert [int(text.partition(":")[0].split()[-1]) for _, _, text in pipeline.notes] == failing
    assert pipeline.notes[0][2].endswith(" offset 1: not this one; the record is skipped")
    assert pipeline.runs < 10


def test_dead_letters_are_written_together_and_once(monkeypatch):
    failing = list(range(0, 1000, 2))
    pipeline = FakePipeline(
        _batch(0, 1000, 1000), failing=failing, on_error=DEAD_LETTER, unavailable=1, letters_max=100
    )
    pipeline.run_processor(monkeypatch)
    assert (pipeline.letters, pipeline.written) == (failing, list(range(1, 1000, 2)))
    assert pipeline.appends < 20


def test_processor_stops_if_a_dead_letter_is_rejected(monkeypatch):
    pipeline = FakePipeline(_batch(0, 100, 100), failing=[3, 50, 60], on_error=DEAD_LETTER)
    pipeline.undeliverable = {50}
    assert pipeline.run_processor(monkeypatch) == [50] * 5
    assert (pipeline.letters, pipeline.written) == ([3], [each for each in range(50) if each != 3])
    assert "dead rejected the dead-letter record" in pipeline.notes[-1][2]


def test_oversized_dead_letter_is_written_without_error_headers(monkeypatch):
    pipeline = FakePipeline(_batch(0, 100, 100), failing=[3, 50, 60], on_error=DEAD_LETTER)
    pipeline.too_large = {50}
    assert pipeline.run_processor(monkeypatch) == []
    assert pipeline.letters == [3, "bare", 60]
