"""`Runner` and its worker process: requests, responses, crashes and shutdown."""

import asyncio
import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import uvloop

from engine.transforms.runner import Language, Limits, Runner, TransformError, language_of
from engine.wire.compression import ZSTD
from tests.engine.transforms.runner_helpers import IDENTITY, batches, wait_for_exit
from tests.support.brokers.transforming import FIRST_OFFSET, code, transform, written
from tests.support.data.wasm_modules import IDENTITY as IDENTITY_WAT
from tests.support.data.wasm_modules import module


@pytest.mark.integration
@pytest.mark.parametrize("loop_factory", [asyncio.new_event_loop, uvloop.new_event_loop])
@pytest.mark.parametrize("name", IDENTITY)
def test_only_the_requested_offset_range_is_transformed(name, loop_factory):
    data = batches(b"a", b"b", codec=ZSTD) + batches(b"c", b"d", base_offset=20) + batches(b"cut")[:-1]

    async def run() -> None:
        runner = await Runner.start(code(IDENTITY[name], name, codec=ZSTD), Limits())
        try:
            for _ in range(2):
                result = await runner.run(data, FIRST_OFFSET + 1)
                assert [each[2] for each in written(result, ZSTD)] == [b"b", b"c", b"d"]
                assert result.next_offset == 22
            assert (await runner.run(data, 22)).next_offset == 22
        finally:
            await runner.stop()

    with asyncio.Runner(loop_factory=loop_factory) as main:
        main.run(run())


@pytest.mark.integration
@pytest.mark.parametrize("name", IDENTITY)
def test_output_is_divided_into_batches(name):
    result = transform(IDENTITY[name], [b"x" * 400] * 10, name, Limits(batch_bytes=1000))
    assert [output.record_count for output in result.outputs] == [2] * 5
    assert len(written(result)) == 10


@pytest.mark.integration
async def test_long_input_is_processed_over_several_responses():
    source = "export default (r) => { const end = Date.now() + 60; while (Date.now() < end) ; return r }"
    runner = await Runner.start(code(source), Limits())
    data, offset, seen = batches(*[b"%d" % each for each in range(20)]), FIRST_OFFSET, []
    responses = 0
    while offset < FIRST_OFFSET + 20:
        result = await runner.run(data, offset)
        offset = result.next_offset
        seen += [each[2] for each in written(result)]
        responses += 1
    assert seen == [b"%d" % each for each in range(20)]
    assert responses > 1
    await runner.stop()


@pytest.mark.integration
async def test_a_killed_worker_is_replaced():
    runner = await Runner.start(code(IDENTITY["t.js"]), Limits())
    os.kill(runner.process_id, signal.SIGKILL)
    first = await runner.run(batches(b"a"), FIRST_OFFSET)
    assert "signal 9" in first.failure.message
    second = await runner.run(batches(b"a"), FIRST_OFFSET)
    assert written(second) == [(0, None, b"a")]
    await runner.stop()
    with pytest.raises(TransformError, match="stopped"):
        await runner.run(batches(b"a"), FIRST_OFFSET)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "source"),
    [
        (
            "t.js",
            "export default (r) => { console.log(r.value); if (r.value !== 'a') throw 'no'; return r }",
        ),
        ("t.py", "def transform(r):\n  print(r.value.decode())\n  assert r.value == b'a', 'no'\n  return r"),
        (
            "t.wasm",
            module(
                f"(call $log (i32.const 1)) (if (i32.ne (i32.load8_u (i32.const 1026)) (i32.const 97)) (then (unreachable))) {IDENTITY_WAT}"
            ),
        ),
    ],
)
async def test_failed_records_are_skipped_when_requested(name, source):
    data = batches(b"a", b"x", b"y", b"a") + batches(b"z", b"a", base_offset=20)
    runner = await Runner.start(code(source, name), Limits(record_ms=20_000))
    outputs, left_out, logs, offset = [], [], [], FIRST_OFFSET
    while offset < 22:
        result = await runner.run(data, offset, leave_out=("in/0", "is skipped"))
        assert result.failure is None
        offset = result.next_offset
        outputs += written(result)
        left_out += [each.offset for each in result.left_out]
        logs += [line.text for line in result.logs]
    assert (outputs, left_out) == ([(0, None, b"a")] * 3, [11, 12, 20])
    assert len(logs) == 9
    assert (logs[2].startswith("in/0 offset 11"), logs[2].endswith("is skipped")) == (True, True)
    assert (await runner.run(data, FIRST_OFFSET)).failure.offset == 11
    await runner.stop()


@pytest.mark.integration
async def test_lines_printed_before_the_process_exits_are_returned():
    source = """import os
def transform(record):
    print("got", record.value.decode())
    if record.value == b"bad":
        print("a\\nb", end="")
        os._exit(3)
    return record
"""
    runner = await Runner.start(code(source, "t.py"), Limits(record_ms=20_000))
    result = await runner.run(batches(b"a", b"bad", b"c"), FIRST_OFFSET)
    assert (result.next_offset, result.failure.offset) == (11, 11)
    assert [line.text for line in result.logs] == ["got a"]
    assert [line.text for line in result.last_lines] == ["got bad", "a"]
    await runner.stop()
    with pytest.raises(TransformError, match="status 3") as raised:
        await Runner.start(code("import os\nprint('no model')\nos._exit(3)", "t.py"), Limits())
    assert raised.value.printed == ["no model"]


@pytest.mark.integration
@pytest.mark.parametrize("cancel", [True, False])
async def test_stop_does_not_wait_for_the_code(cancel):
    runner = await Runner.start(code("export default () => { while (true) ; }"), Limits(record_ms=3_600_000))
    process_id = runner.process_id
    task = asyncio.ensure_future(runner.run(batches(b"a"), FIRST_OFFSET))
    await asyncio.sleep(0)
    if cancel:
        task.cancel()
    await asyncio.wait_for(runner.stop(), 60)
    with pytest.raises(asyncio.CancelledError if cancel else TransformError):
        await task
    wait_for_exit(process_id)


BROKER = """
import asyncio, sys, time
from engine.transforms.runner import Limits, Runner
from tests.support.brokers.transforming import code
async def main():
    runner = await Runner.start(code({source!r}, {name!r}), Limits(record_ms=60_000))
    print(runner.process_id, flush=True)
    from tests.engine.transforms.runner_helpers import batches
    await runner.run(batches(b"a"), 0)
asyncio.run(main())
"""


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "source"),
    [
        ("t.js", "export default () => { while (true) ; }"),
        ("t.py", "def transform(r):\n  while True: pass"),
        ("t.wasm", module("(loop $l (br $l))")),
    ],
)
def test_a_worker_dies_with_its_broker(name, source):
    broker = subprocess.Popen(
        [sys.executable, "-c", BROKER.format(source=source, name=name)],
        stdout=subprocess.PIPE,
        cwd=Path(__file__).parents[3],
    )
    process_id = int(broker.stdout.readline())
    broker.kill()
    broker.wait()
    broker.stdout.close()
    wait_for_exit(process_id)


@pytest.mark.integration
async def test_worker_inherits_no_environment_or_privileges(monkeypatch):
    monkeypatch.setenv("SECRET", "x")
    runner = await Runner.start(code(IDENTITY["t.js"]), Limits())
    process = Path(f"/proc/{runner.process_id}")
    status = dict(line.split(":\t", 1) for line in (process / "status").read_text().splitlines())
    with suppress(PermissionError):  # the worker is not dumpable, so only root may read its environment
        assert b"SECRET" not in (process / "environ").read_bytes()
    assert int(status["CapEff"], 16) == 0
    assert status["NoNewPrivs"] == "1"
    if os.geteuid() == 0:
        assert int(status["Uid"].split()[0]) >= 61184
    if not any("seccomp" in gap for gap in runner.isolation_gaps):
        assert status["Seccomp"] == "2"
    await runner.stop()


def test_language_is_detected_from_magic_name_or_content():
    assert language_of(b"\0asm\1\0\0\0", "x.js") is Language.WEBASSEMBLY
    assert language_of(b"", "a.b.PY") is Language.PYTHON
    assert language_of(b"def transform(r): ...") is Language.PYTHON
    assert language_of(b"export default 1") is Language.JAVASCRIPT
    with pytest.raises(TransformError, match="save it as UTF-8"):
        language_of("def transform(record): ...".encode("utf-16"), "t.py")
    with pytest.raises(TransformError, match="byte 17 is zero"):
        language_of(b"export default 1\n\0", "t.js")
    with pytest.raises(TransformError, match=r"compiled first: esbuild mask\.ts --outfile=mask\.js"):
        language_of(b"export default (record: any) => record", "mask.ts")
    with pytest.raises(TransformError, match="neither"):
        language_of(b"hello", "readme.txt")
    with pytest.raises(TransformError, match=r"x\.wasm is not a WebAssembly module"):
        language_of(b"hello", "x.wasm")
