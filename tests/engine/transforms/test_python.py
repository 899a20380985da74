"""Python transforms, run in a real worker process."""

import pytest

from engine.transforms.runner import Limits, Problem, TransformError
from tests.support.brokers.transforming import failed, transform, written

pytestmark = pytest.mark.integration


def script_with_body(body: str) -> str:
    return f"def transform(record):\n    {body}\n    return record\n"


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("pass", [(0, b"k", b"v")]),
        ("return None", []),
        ("record.value = None", [(0, b"k", None)]),
        ("record.topic = 'other'", [(1, b"k", b"v")]),
        ("record.headers.append(('h', None))", [(0, b"k", b"v", (("h", None),))]),
        (
            "from rpk_transform import Record; return [record, Record(b'new', topic='other')]",
            [(0, b"k", b"v"), (1, None, b"new")],
        ),
        (
            "import json, zoneinfo, hashlib, sqlite3; record.value = json.dumps([record.offset]).encode()",
            [(0, b"k", b"[10]")],
        ),
        (
            "import os; record.value = ' '.join(sorted(os.environ)).encode()",
            [(0, b"k", b"MODE REDPANDA_INPUT_TOPIC REDPANDA_OUTPUT_TOPIC_0 REDPANDA_OUTPUT_TOPIC_1")],
        ),
    ],
)
def test_supported_return_values_produce_the_expected_records(body, expected):
    result = transform(script_with_body(body), [(b"k", b"v")], "t.py", environment={"MODE": "test"})
    assert result.failure is None
    assert written(result) == expected


@pytest.mark.parametrize(
    ("body", "problem", "message"),
    [
        ("while True: pass", Problem.TIME, "still running after 300 ms"),
        (
            "import signal; signal.signal(signal.SIGALRM, signal.SIG_IGN)\n    while True: pass",
            Problem.TIME,
            "still running after 300 ms",
        ),
        ("import re; re.match(r'(a+)+$', 'a' * 50 + '!')", Problem.TIME, "still running"),
        ("b'x' * (1 << 30)", Problem.MEMORY, "bytes of memory"),
        ("import mmap; mmap.mmap(-1, 1 << 30)", Problem.REFUSED, "not permitted"),
        ("f = lambda: f(); f()", Problem.ERROR, "RecursionError"),
        ("record.value = b'x' * 20_000_000", Problem.OUTPUT, "bytes were written for one record"),
        ("return [record] * 10_000_000", Problem.OUTPUT, "10000000 records were written for one record"),
        ("for each in range(1000): print(each)", Problem.LOG, "more than 500 log lines"),
        ("import sys; sys.exit(3)", Problem.EXIT, r"called exit(3)"),
        ("import os; os._exit(3)", Problem.EXIT, "ended its process with status 3"),
        ("import os; os.closerange(0, 100)", Problem.EXIT, "ended"),
        ("import ctypes; ctypes.string_at(0)", Problem.EXIT, "signal 11"),
        ("import os; os.fork()", Problem.REFUSED, "no processes"),
        ("import subprocess; subprocess.run(['true'])", Problem.REFUSED, "no processes"),
        ("import os; os.kill(os.getppid(), 9)", Problem.REFUSED, "not permitted"),
        ("import socket; socket.socket()", Problem.REFUSED, "no network"),
        ("open('/etc/passwd').read()", Problem.REFUSED, "/etc/passwd"),
        ("open('/tmp/new', 'w')", Problem.REFUSED, "/tmp/new"),
        ("open('/proc/1/environ').read()", Problem.REFUSED, "environ"),
        ("[open('/dev/null') for _ in range(1000)]", Problem.ERROR, "Too many open files"),
        ("raise ValueError(chr(0xD800))", Problem.ERROR, "ValueError: \\ud800"),
        ("{}['x']", Problem.ERROR, "KeyError: 'x'"),
        (
            "raise ValueError('1 problem\\n  name is missing')",
            Problem.ERROR,
            "ValueError: 1 problem name is missing",
        ),
        ("return 5", Problem.ERROR, "returned a value of type int"),
        (
            "record.value = 'text'",
            Problem.ERROR,
            "record.value is a value of type str: it must be bytes or None",
        ),
        ("record.headers = [1]", Problem.ERROR, "record.headers is a list"),
        ("record.topic = 'x'", Problem.ERROR, "use one of: out, other"),
    ],
)
def test_errors_report_their_problem_and_message(body, problem, message):
    limits = Limits(record_ms=300 if problem == Problem.TIME else 30_000)
    failure = failed(script_with_body(body), name="t.py", limits=limits)
    assert (failure.problem, failure.offset) == (problem, 10)
    assert message in failure.message


@pytest.mark.parametrize(
    ("source", "message", "line"),
    [
        ("def transform(r):\n  x = = 1", "invalid syntax", 2),
        ("import nothing_like_it", "No module named", 1),
        ("x = 1", "def transform", None),
        ("async def transform(r): yield r", "is a generator", 1),
        ("def transform(r):\n  yield r", "generator", 1),
        ("\ndef transform(r, topic): return r", "one argument", 2),
        ("def transform(): return r", "one argument", 1),
    ],
)
def test_load_errors_report_their_message_and_line(source, message, line):
    with pytest.raises(TransformError, match=message) as caught:
        transform(source, [], "t.py")
    assert caught.value.line == line


def test_error_reports_the_innermost_line_of_the_users_file():
    source = "import json\ndef inner(value):\n    return json.loads(value)\ndef transform(record):\n    return inner(record.value)\n"
    failure = failed(source, b"{", name="t.py")
    assert failure.line == 3
    assert str(failure).endswith("(line 3)")


def test_records_before_a_worker_death_are_run_again():
    source = script_with_body("import os; record.value == b'bad' and os._exit(1)")
    result = transform(source, [b"one", b"two", b"bad", b"three"], "t.py")
    assert result.next_offset == result.failure.offset == 12
    assert [each[2] for each in written(result)] == [b"one", b"two"]
