"""Runs a transform in a real worker process, on a few records."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from engine.transforms.runner import Code, Failure, LeaveOut, Limits, Result, Runner, language_of
from engine.wire.compression import decompress
from engine.wire.records import build_batch, iter_records

FIRST_OFFSET = 10


def code(
    source: str | bytes, name: str = "t.js", *, outputs: Sequence[str] = ("out", "other"), **more: Any
) -> Code:
    raw = source.encode() if isinstance(source, str) else source
    return Code(
        language=language_of(raw, name),
        source=raw,
        name="mask",
        input_topic="in",
        output_topics=tuple(outputs),
        **more,
    )


def written(result: Result, codec: int = 0) -> list[tuple[Any, ...]]:
    """Return (topic, key, value[, headers]) for every output record."""
    records: list[tuple[Any, ...]] = []
    for output in result.outputs:
        batch = build_batch([(None, b"")] * output.record_count)
        uncompressed = batch[:61] + decompress(codec, output.records)
        uncompressed[8:12] = (len(uncompressed) - 12).to_bytes(4, "big")
        for record in iter_records(uncompressed):
            records.append(
                (output.topic, record.key, record.value, *([record.headers] if record.headers else []))
            )
    return records


async def run_all(
    runner: Runner,
    batch: bytes,
    offset: int = FIRST_OFFSET,
    end: int | None = None,
    leave_out: LeaveOut | None = None,
) -> list[Result]:
    """Run the transform repeatedly until offset `end` or a failure; only once if `end` is None."""
    results = []
    while True:
        result = await runner.run(batch, offset, leave_out=leave_out)
        results.append(result)
        offset = result.next_offset
        if result.failure or end is None or offset >= end:
            return results


def merged(results: Sequence[Result]) -> Result:
    """Combine consecutive partial results into one."""
    return msgspec.structs.replace(
        results[-1],
        outputs=[output for result in results for output in result.outputs],
        logs=[line for result in results for line in result.logs],
        left_out=[failure for result in results for failure in result.left_out],
    )


def transform(
    source: str | bytes,
    records: Iterable[Any],
    name: str = "t.js",
    limits: Limits | None = None,
    leave_out: LeaveOut | None = None,
    **more: Any,
) -> Result:
    """Transform `records`, each a value or (key, value[, headers]), up to the first failure, and merge the
    partial results.
    """
    stored = [each if isinstance(each, tuple) else (None, each) for each in records]

    async def run() -> Result:
        runner = await Runner.start(code(source, name, **more), limits or Limits(record_ms=300))
        try:
            batch = bytes(build_batch(stored, base_offset=FIRST_OFFSET))
            results = await run_all(runner, batch, end=FIRST_OFFSET + len(stored), leave_out=leave_out)
        finally:
            await runner.stop()
        return merged(results)

    return asyncio.run(run())


def failed(source: str, *records: Any, name: str = "t.js", limits: Limits | None = None) -> Failure:
    """Run a transform that must fail, and return its first failure."""
    failure = transform(source, records or [b"{}"], name, limits).failure
    assert failure is not None
    return failure
