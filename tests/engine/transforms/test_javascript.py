"""JavaScript transforms, run in a real worker process."""

import json

import pytest

from engine.transforms.runner import Limits, Problem, TransformError
from tests.support.brokers.transforming import failed, transform, written

pytestmark = pytest.mark.integration

MASK = """export default function (record) {
  const user = JSON.parse(record.value)
  delete user.ssn
  record.value = JSON.stringify(user)
  return record
}
"""


def script_with_body(body: str) -> str:
    return f"export default (record) => {{\n{body}\nreturn record }}"


def test_masks_a_field_and_keeps_keys_and_headers():
    result = transform(
        MASK, [(b"k", b'{"a":1,"ssn":"123"}', [("h", b"\xff\x00"), ("h", None)]), b'{"ssn":1}']
    )
    assert written(result) == [(0, b"k", b'{"a":1}', (("h", b"\xff\x00"), ("h", None))), (0, None, b"{}")]
    assert result.next_offset == 12


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("return null", []),
        ("return", []),
        ("return []", []),
        ("record.value = null", [(0, b"k", None)]),
        ("record.topic = 'other'", [(1, b"k", b"v")]),
        ("return [record, { value: 'new', key: 'n', topic: 'other' }]", [(0, b"k", b"v"), (1, b"n", b"new")]),
        ("record.value += '\\0ü€😀'", [(0, b"k", "v\0ü€😀".encode())]),
        ("record.key = new Uint8Array([0, 255])", [(0, b"\0\xff", b"v")]),
        ("record.headers.push(['h', 'x'])", [(0, b"k", b"v", (("h", b"x"),))]),
        ("record.key = new Uint16Array([1]); record.value = new ArrayBuffer(2)", [(0, b"\1\0", b"\0\0")]),
        (
            "Array.prototype.toJSON = () => 5; record.headers.push(['h', 'x'])",
            [(0, b"k", b"v", (("h", b"x"),))],
        ),
        ("return { then(done) { done(record) } }", [(0, b"k", b"v")]),
        ("return Promise.resolve(record)", [(0, b"k", b"v")]),
        (
            "record.value = new TextDecoder().decode(new TextEncoder().encode('ü' + record.value))",
            [(0, b"k", "üv".encode())],
        ),
        ("record.value = `${record.offset} ${process.env.MODE}`", [(0, b"k", b"10 test")]),
    ],
)
def test_supported_return_values_produce_the_expected_records(body, expected):
    result = transform(script_with_body(body), [(b"k", b"v")], environment={"MODE": "test"})
    assert result.failure is None
    assert sorted(written(result)) == expected


def test_state_persists_between_records_and_promises_are_awaited():
    source = "let count = 0\nexport default async (record) => { await null; record.value = `${++count}`; return record }"
    assert [each[2] for each in written(transform(source, [b"", b"", b""]))] == [b"1", b"2", b"3"]


@pytest.mark.parametrize("filling", ["'x'.repeat(100000) + kept.length", "new Uint8Array(100000)", "{}"])
def test_log_lines_survive_running_out_of_memory(filling):
    source = f"const kept = []\nexport default () => {{ console.log('before'); while (true) kept.push({filling}) }}"
    actual = transform(source, [b"a"], limits=Limits(memory_bytes=4 << 20, record_ms=60_000))
    assert actual.failure.problem == Problem.MEMORY
    assert [line.text for line in actual.logs] == ["before"]


def test_a_script_cannot_catch_a_failed_allocation():
    source = "export default () => { try { new Uint8Array(1e8) } catch { console.log('too large') } }"
    actual = transform(source, [b"a", b"b"], limits=Limits(memory_bytes=4 << 20))
    assert (actual.failure.problem, actual.logs) == (Problem.MEMORY, [])


def test_unawaited_jobs_run_within_their_record():
    source = """let left = 0
async function later() { await null; console.log("later"); while (left) await null }
export default (record) => { left = record.value === "loop"; later(); return record }
"""
    actual = transform(source, [b"a", b"b"], limits=Limits())
    assert [line.text for line in actual.logs] == ["later", "later"]
    assert failed(source, b"loop").problem == Problem.TIME


@pytest.mark.parametrize("exported", ["module.exports = reverse", "exports.default = reverse"])
def test_commonjs_function_exports_are_supported(exported):
    source = f"const reverse = (r) => ({{ ...r, value: [...r.value].reverse().join('') }})\n{exported}"
    assert written(transform(source, ["aü".encode()])) == [(0, None, "üa".encode())]


@pytest.mark.parametrize(
    "imported",
    [
        'import { onRecordWritten } from "@redpanda-data/transform-sdk";',
        'import{onRecordWritten as a,b}from"@redpanda-data/transform-sdk";const onRecordWritten = a;',
        "import * as sdk from '@redpanda-data/transform-sdk'; const { onRecordWritten } = sdk",
    ],
)
def test_redpanda_sdk_scripts_are_supported(imported):
    source = f"""{imported}
onRecordWritten((event, writer) => {{
  const {{ record }} = event
  if (record.value === null) return writer.write(record)
  const user = record.value.json()
  writer.write({{ ...record, value: JSON.stringify({{ ...user, ssn: 0 }}) }})
  writer.write({{ value: record.value.array().slice(0, 1), headers: [{{ key: "h", value: record.value.text() }}] }})
}})
"""
    result = transform(source, [(b"\xff", b'{"ssn":5}', [("h", b"\xff"), ("n", None)]), (None, None), b"x"])
    assert written(result) == [
        (0, b"\xff", b'{"ssn":0}', (("h", b"\xff"), ("n", None))),
        (0, None, b"{", (("h", b'{"ssn":5}'),)),
        (0, None, None),
    ]
    assert (result.failure.offset, result.failure.line) == (12, 5)


def test_large_integers_can_be_kept():
    source = """const exact = (_, value, { source }) => (Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(source) : value)
export default (record) => ({ ...record, value: JSON.stringify(JSON.parse(record.value, exact)) })
"""
    value = b'{"id":12345678901234567890,"n":[1.5,1e2]}'
    assert written(transform(source, [value])) == [(0, None, value.replace(b"1e2", b"100"))]


def test_binary_values_require_the_bytes_format():
    binary = b"\xff\x00\xfe"
    assert "is not UTF-8" in failed(MASK, binary).message
    source = 'export const format = "bytes"\nexport default (r) => { r.value = r.value.reverse(); return r }'
    assert written(transform(source, [(b"\x80", binary)])) == [(0, b"\x80", binary[::-1])]


def test_binary_keys_pass_through_text_scripts():
    assert written(transform(MASK, [(b"\x80\x00", b"{}")])) == [(0, b"\x80\x00", b"{}")]


@pytest.mark.parametrize(
    ("body", "problem", "message", "line"),
    [
        ("while (true) ;", Problem.TIME, "still running after 300 ms", None),
        (
            "while (true) { try { while (true) ; } catch {} }",
            Problem.TIME,
            "still running after 300 ms",
            None,
        ),
        ("/^(a+)+$/.test('a'.repeat(50) + '!')", Problem.TIME, "still running", 2),
        (
            "const a = []; while (true) a.push('x'.repeat(1e5) + a.length)",
            Problem.MEMORY,
            "bytes of memory",
            2,
        ),
        (
            "const a = []; while (true) a.push(new Uint8Array(1e7).fill(1))",
            Problem.MEMORY,
            "bytes of memory",
            2,
        ),
        ("(function f() { f() })()", Problem.MEMORY, "recurses too deeply", 2),
        ("record.value = 'x'.repeat(2e7)", Problem.OUTPUT, "bytes were written for one record", None),
        ("for (let i = 0; i < 1000; i++) console.log(i)", Problem.LOG, "more than 500 log lines", None),
        ("process.exit(1)", Problem.ERROR, "does not end its process", 2),
        ("\nrecord.a.b", Problem.ERROR, "cannot read property 'b' of undefined", 3),
        ("throw new Error('\\ud800')", Problem.ERROR, "", None),
        ("return 5", Problem.ERROR, "returned a value of type number", None),
        ("return (function* () { yield record })()", Problem.ERROR, "a value of type Generator", None),
        ("record.headers = { h: 'x' }", Problem.ERROR, "must be a list of [name, value]", None),
        ("throw { code: 5 }", Problem.ERROR, '{"code":5} was thrown', None),
        ("\nJSON.parse('{')", Problem.ERROR, "SyntaxError", 3),
        ("record.value = {}", Problem.ERROR, "JSON.stringify makes it a string", None),
        ("delete record.value", Problem.ERROR, "null writes a tombstone", None),
        ("record.value = '\\ud800'", Problem.ERROR, "surrogate", None),
        ("record.topic = 'x'", Problem.ERROR, "use one of: out, other", None),
        ("return new Promise(() => {})", Problem.ERROR, "nothing will ever settle", None),
        ("return Promise.reject(new Error('later'))", Problem.ERROR, "Error: later", 2),
        ("return import('fs')", Problem.REFUSED, "import of 'fs'", None),
        ("std.open('/etc/passwd')", Problem.ERROR, "std is not defined", 2),
        ("Buffer.from('a')", Problem.ERROR, "Buffer is not defined: use Uint8Array", 2),
    ],
)
def test_errors_report_their_problem_and_line(body, problem, message, line):
    failure = failed(
        script_with_body(body), limits=Limits(record_ms=300 if problem == Problem.TIME else 30_000)
    )
    assert (failure.problem, failure.offset) == (problem, 10)
    assert message in failure.message
    assert line is None or failure.line == line


@pytest.mark.parametrize(
    ("source", "message", "line"),
    [
        ("export default (r) => {\n let x = ;\n}", "unexpected token", 2),
        ("import fs from 'fs'\nexport default (r) => r", "esbuild --bundle", None),
        ("\nthrow new Error('at the top')", "at the top", 2),
        (
            "import { newClient } from '@redpanda-data/transform-sdk-sr'\nnewClient().lookupSchemaById(1)",
            "only to a deployed transform",
            2,
        ),
        ("\nmodule.exports = require('fs')", "a script is one file", 2),
        ("while (true) ;", "still running", 1),
        ("export const transform = 1", "export default function", None),
        ("export const format = 'xml'; export default (r) => r", "neither", None),
    ],
)
def test_load_errors_report_their_message_and_line(source, message, line):
    with pytest.raises(TransformError, match=message) as caught:
        transform(source, [])
    assert caught.value.line == line


def test_error_on_a_tombstone_includes_a_hint():
    failure = transform(MASK, [(b"k", None)]).failure
    assert failure.message.endswith("(the record is a tombstone: it has no value)")


def test_output_before_a_failure_is_kept():
    result = transform(
        script_with_body("if (record.value === 'bad') throw new Error('no')"), [b"one", b"bad", b"two"]
    )
    assert result.next_offset == result.failure.offset == 11
    assert [each[2] for each in written(result)] == [b"one"]


def test_console_output_is_logged_and_truncated():
    result = transform(script_with_body("console.log({ a: 1 }, 'x'); console.error(new Error('hm'))"), [b""])
    assert [(line.severity, line.text) for line in result.logs][:2] == [(9, '{"a":1} x'), (13, "Error: hm")]
    long = transform(
        script_with_body("console.log('ü'.repeat(5000))"), [b""], limits=Limits(log_line_bytes=101)
    )
    assert long.logs[0].text == "ü" * 50


SCRIPT_2021 = """
const { SimpleTransform, PolicyError, PolicyInjection, createRecordBatch } = require("@vectorizedio/wasm-api");
const transform = new SimpleTransform();
transform.subscribe([["in", PolicyInjection.Stored]]);
transform.errorHandler(PolicyError.SkipOnFailure);
const upper = (record) => {
  if (record.value.length === 0) throw new Error("empty");
  const value = Buffer.from(record.value.toString().toUpperCase());
  return { ...record, value, valueLen: value.length };
};
transform.processRecord((batch) => {
  const result = new Map();
  result.set("result", batch.map(({ header, records }) => createRecordBatch({ header, records: records.map(upper) })));
  return Promise.resolve(result);
});
exports["default"] = transform;
"""


def test_2021_api_scripts_are_supported():
    result = transform(SCRIPT_2021, [(b"k", "grüße".encode()), b"", b"b"], outputs=["other", "in._result_"])
    assert result.failure is None
    assert written(result) == [(1, b"k", "GRÜSSE".encode()), (1, None, b"B")]
    assert "the record is skipped: Error: empty" in result.logs[0].text


def test_2021_api_scripts_keep_nulls_and_headers():
    source = SCRIPT_2021.replace("records: records.map(upper)", "records")
    records = [(None, None, [("h", None), ("i", b"\xff")]), (b"", b"", ())]
    kept = written(transform(source, records, outputs=["out"]))
    assert kept == [(0, None, None, (("h", None), ("i", b"\xff"))), (0, b"", b"")]


def test_arbitrary_text_values_pass_through_unchanged():
    values = [
        json.dumps({"text": text}).encode()
        for text in ("", "\0", "\u2028", "\U0001f600" * 100, "x" * 100_000)
    ]
    assert [each[2] for each in written(transform(script_with_body(""), values))] == values
