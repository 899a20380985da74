"""WebAssembly modules that use the ABI of Redpanda's SDKs, run in a real worker process."""

import pytest
import wasmtime
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.transforms.compiled import compiled
from engine.transforms.runner import Limits, Problem, Runner, TransformError
from engine.wire.records import build_batch
from tests.support.brokers.transforming import code, merged, run_all, transform, written
from tests.support.data.wasm_modules import IDENTITY, TO_OTHER, module
from tests.support.properties import examples

pytestmark = pytest.mark.integration

DATA = st.none() | st.binary(max_size=300)
RECORDS = [(b"k", b"one", [("h", None), ("h", b"")]), (None, None), (b"", b"x" * 50_000)]


@pytest.mark.parametrize("version", [1, 2])
def test_identity_copies_keys_values_and_headers(version):
    result = transform(module(version=version), RECORDS)
    assert result.failure is None
    assert written(result) == [
        (0, b"k", b"one", (("h", None), ("h", b""))),
        (0, None, None),
        (0, b"", b"x" * 50_000),
    ]


def test_output_topics_are_chosen_by_name():
    assert written(transform(module(IDENTITY + TO_OTHER), [b"a", b"b"])) == [
        (0, None, b"a"),
        (0, None, b"b"),
        (1, None, b"a"),
        (1, None, b"b"),
    ]
    unknown = "(if (i32.ne (call $write_to (i32.const 1024) (local.get $size) (i32.const 300) (i32.const 5)) (i32.const -3)) (then unreachable))"
    assert transform(module(unknown), [b"a"]).failure is None


@pytest.mark.parametrize("count", [1, 15, 16, 17, 1000])
def test_output_preserves_record_order(count):
    values = [b"%d" % each for each in range(count)]
    assert [each[2] for each in written(transform(module(), values))] == values


@pytest.mark.parametrize(
    ("body", "problem", "message"),
    [
        ("(loop $l (br $l))", Problem.TIME, "still running after 300 ms"),
        ("(call $recurse)", Problem.MEMORY, "recurses too deeply"),
        ("(call $exit (i32.const 3))", Problem.EXIT, "exited with status 3"),
        (
            "(call $log (i32.const 2)) unreachable",
            Problem.ERROR,
            "trapped: wasm `unreachable` instruction executed in on_record: hello",
        ),
        ("(drop (call $write (i32.const 1024) (i32.const 1000000)))", Problem.ERROR, "out of bounds"),
        ("(drop (call $random (i32.const -8) (i32.const 100)))", Problem.ERROR, "pointer outside its memory"),
        (
            "(loop $l (drop (call $write (i32.const 1024) (local.get $size))) (br $l))",
            Problem.OUTPUT,
            "bytes were written",
        ),
        ("(loop $l (call $log (i32.const 1)) (br $l))", Problem.LOG, "more than 500 log lines"),
        (
            "(drop (memory.grow (i32.const 60000))) (i32.store (i32.const 100000000) (i32.const 1))",
            Problem.ERROR,
            "out of bounds",
        ),
    ],
)
def test_errors_report_their_problem_and_offset(body, problem, message):
    # The first record succeeds, and its output is kept.
    body = f"(if (i64.gt_u (i64.load (i32.const 64)) (i64.const 10)) (then {body})) {IDENTITY}"
    result = transform(module(body), [b"one", b"two", b"three"])
    failure = result.failure
    assert (failure.problem, failure.offset, result.next_offset) == (problem, 11, 11)
    assert message in failure.message
    assert written(result) == [(0, None, b"one")]


@pytest.mark.parametrize(
    "batch",
    [
        "",  # the module has a 60000-byte buffer, and traps if a read fails
        "(if (i32.gt_u (local.get $size) (i32.const 60000)) (then (unreachable)))",  # before it reads, as SDKs do
    ],
)
async def test_only_the_record_too_large_for_the_module_fails(batch):
    values = [b"a", b"b", b"x" * 100_000, b"c", b"x" * 70_000]
    runner = await Runner.start(code(module(batch=batch)), Limits())
    data = bytes(build_batch([(None, value) for value in values]))
    result = merged(await run_all(runner, data, 0, len(values), leave_out=("in/0", "is skipped")))
    assert [each.offset for each in result.left_out] == [2, 4]
    assert [each[2] for each in written(result)] == [b"a", b"b", b"c"]
    assert (result.failure, result.next_offset) == (None, 5)
    result = merged(await run_all(runner, data, 0, len(values)))
    assert (result.failure.offset, result.next_offset) == (2, 2)
    assert [each[2] for each in written(result)] == [b"a", b"b"]
    await runner.stop()


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (b"\0asm\1\0\0\0zzz", "not a valid WebAssembly module"),
        (bytes(wasmtime.wat2wasm("(module)")), "build it with an SDK"),
        (module(imports='(import "env" "system" (func))'), "imports env.system"),
        (
            module(imports='(import "redpanda_schema_registry" "check_abi_version_7" (func))'),
            "schema registry",
        ),
        (module(pages=2000), "needs at least 131072000 bytes"),
        (module(setup="(loop $l (br $l))"), "still running"),
        (module(setup="(call $exit (i32.const 1))"), "exited with status 1"),
        (module(setup="return"), "main function returned"),
    ],
)
def test_invalid_modules_fail_to_load(source, message):
    with pytest.raises(TransformError, match=message):
        transform(source, [])


def test_random_bytes_differ_between_records_and_workers():
    # A record ends with its value and one byte for the number of headers.
    value = "(i32.sub (i32.add (i32.const 1024) (local.get $size)) (i32.const 17))"
    source = module(f"(drop (call $random {value} (i32.const 16))){IDENTITY}")
    values = {each[2] for _ in range(2) for each in written(transform(source, [bytes(16)] * 2))}
    assert len(values) == 4


def test_wasi_clock_and_environment_are_deterministic():
    """Unknown system calls return ENOSYS, the clock shows the record's time, and variables are set."""
    must = "(if (i32.eqz {}) (then unreachable))".format
    body = "".join(
        (
            must(
                "(i32.eq (call $path_open (i32.const 3) (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0) (i64.const 0) (i64.const 0) (i32.const 0) (i32.const 0)) (i32.const 52))"
            ),
            "(drop (call $clock (i32.const 0) (i64.const 0) (i32.const 408)))",
            must(
                "(i64.eq (i64.load (i32.const 408)) (i64.mul (i64.load (i32.const 72)) (i64.const 1000000)))"
            ),
            "(drop (call $environ_sizes (i32.const 400) (i32.const 404)))",
            must("(i32.eq (i32.load (i32.const 400)) (i32.const 4))"),
            "(drop (call $environ (i32.const 500) (i32.const 600)))",
            must("(i32.eq (i32.load8_u (i32.const 600)) (i32.const 77))"),  # M
        )
    )
    result = transform(module(body), [(None, b"x", (), 1_700_000_000_123)], environment={"MODE": "test"})
    assert result.failure is None


def test_setup_may_log_and_write_nothing():
    setup = "(call $log (i32.const 1)) (if (i32.ne (call $write (i32.const 0) (i32.const 3)) (i32.const -1)) (then unreachable))"
    result = transform(module(setup=setup), [b"a"])
    assert [line.text for line in result.logs] == ["hello"]
    assert written(result) == [(0, None, b"a")]


async def test_a_module_is_compiled_once():
    source = module(body=IDENTITY + "(nop)")
    assert compiled(source) is None
    for _ in range(2):
        runner = await Runner.start(code(source), Limits())
        assert written(await runner.run(bytes(build_batch([(None, b"a")])), 0)) == [(0, None, b"a")]
        await runner.stop()
        assert compiled(source)


@settings(max_examples=examples(15), deadline=None)
@given(
    st.lists(
        st.tuples(DATA, DATA, st.lists(st.tuples(st.text(max_size=5), DATA), max_size=3)),
        min_size=1,
        max_size=50,
    )
)
def test_any_record_passes_through_unchanged(records):
    expected = [(0, key, value, *([tuple(headers)] if headers else [])) for key, value, headers in records]
    assert written(transform(module(), records)) == expected
