"""Transforms that make HTTP calls, tested against a real local service."""

import os
import time
from pathlib import Path

import pytest

from engine.transforms.runner import Limits, Problem
from tests.support.brokers.transforming import failed, transform, written
from tests.support.fakes.http_service import Service

pytestmark = pytest.mark.integration

CODE = {
    "t.js": """let loaded = 0
export default async (record) => {
  const timeout = record.value === "/a" ? 20_000 : TIMEOUT
  const answer = await fetch(`http://HOST${record.value}`, { method: "POST", body: record.value, timeout })
  record.value = `${answer.status} ${await answer.text()}`
  return record
}
""",
    "t.py": """from rpk_transform import fetch
async def transform(record):
    timeout_s = 20 if record.value == b"/a" else TIMEOUT / 1000
    answer = await fetch("http://HOST" + record.value.decode(), method="POST", body=record.value, timeout_s=timeout_s)
    record.value = b"%d %b" % (answer.status, answer.body)
    return record
""",
}


@pytest.fixture(scope="module")
def service():
    actual = Service()
    yield actual
    actual.close()


def code(name: str, host: str, timeout_ms: int = 20_000) -> str:
    return CODE[name].replace("HOST", host).replace("TIMEOUT", str(timeout_ms))


@pytest.mark.parametrize("name", CODE)
def test_concurrent_calls_preserve_record_order(service, name):
    service.most = 0
    paths = [b"/slow/%d" % (300 if at % 5 == 0 else 100) for at in range(20)]
    result = transform(code(name, service.host), paths, name, Limits(), allowed_hosts=(service.host,))
    assert result.failure is None
    assert [each[2] for each in written(result)] == [b"200 " + path for path in paths]
    assert service.most > 5
    assert result.next_offset == 30


@pytest.mark.parametrize("name", CODE)
@pytest.mark.parametrize(
    ("path", "message"),
    [
        (b"/slow/60000", "no answer after 500 ms"),
        (b"/drip", "no answer after 500 ms"),
        (b"/huge", "the response exceeds 4194304 bytes"),
        (b"/gone", ""),
        (b"/\xc3\xa4", ""),
    ],
)
def test_call_without_a_response_fails_only_its_own_record(service, name, path, message):
    allowed = (service.host,)
    result = transform(
        code(name, service.host, 500 if "500" in message else 20_000),
        [b"/a", path, b"/b"],
        name,
        Limits(),
        allowed_hosts=allowed,
    )
    assert [each[2] for each in written(result)] == [b"200 /a"]
    assert (result.next_offset, result.failure.offset) == (11, 11)
    assert message in result.failure.message
    assert result.failure.line == 4


@pytest.mark.parametrize("name", CODE)
def test_records_with_failed_calls_are_skipped_while_others_wait(service, name):
    paths = [b"/slow/300", b"/drip", b"/slow/100", b"/gone", b"/slow/10", b"/drip", b"/a"]
    result = transform(
        code(name, service.host, 2_000),
        paths,
        name,
        Limits(),
        leave_out=("in/0", "is skipped"),
        allowed_hosts=(service.host,),
    )
    assert (result.failure, result.next_offset) == (None, 17)
    assert [each.offset for each in result.left_out] == [11, 13, 15]
    assert [each[2] for each in written(result)] == [b"200 " + path for path in paths[::2]]


@pytest.mark.parametrize("name", CODE)
def test_only_allowed_hosts_are_called(service, name):
    failure = failed(code(name, service.host), b"/a", name=name)
    assert "this transform may call no host: deploy it with --allow-host HOST:PORT" in failure.message
    other = transform(code(name, service.host), [b"/a"], name, allowed_hosts=("127.0.0.1:1", "[::1]:80"))
    assert f"this host is not allowed: deploy with --allow-host {service.host}" in other.failure.message
    refused = transform(code(name, "127.0.0.1:1"), [b"/a"], name, allowed_hosts=("127.0.0.1:1",))
    assert "Connect call failed" in refused.failure.message or "refused" in refused.failure.message
    statuses = transform(
        code(name, service.host), [b"/missing", b"/moved"], name, Limits(), allowed_hosts=(service.host,)
    )
    assert [each[2] for each in written(statuses)] == [b"404 /missing", b"302 "]


def test_several_records_can_await_one_promise(service):
    source = f"""let known
export default async (record) => {{
  known ??= fetch("http://{service.host}/slow/100", {{ method: "POST", body: new Uint8Array([255, 0]) }})
  const bytes = await (await known).bytes()
  record.value += bytes.join()
  return record
}}
"""
    result = transform(source, [b"a", b"b"], limits=Limits(), allowed_hosts=(service.host,))
    assert [each[2] for each in written(result)] == [b"a255,0", b"b255,0"]


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        pytest.param("while (true) ;", Problem.TIME, marks=pytest.mark.soak),
        ("const all = []; while (true) all.push('x'.repeat(1e6) + all.length)", Problem.MEMORY),
        ("throw new Error('mine')", Problem.ERROR),
    ],
)
def test_failure_after_a_response_is_attributed_to_its_record(service, body, problem):
    source = f"""export default async (record) => {{
  await fetch("http://{service.host}/echo")
  if (record.value === "bad") {{ {body} }}
  return record
}}
"""
    limits = Limits(record_ms=1000 if problem == Problem.TIME else 30_000, memory_bytes=16 << 20)
    result = transform(source, [b"a", b"b", b"bad", b"c"], limits=limits, allowed_hosts=(service.host,))
    assert (result.failure.problem, result.failure.offset, result.next_offset) == (problem, 12, 12)
    assert [each[2] for each in written(result)] == [b"a", b"b"]


def test_python_can_await_only_fetch_and_has_no_network(service):
    source = "import asyncio\nasync def transform(r):\n  await asyncio.sleep(1)"
    failure = failed(source, name="t.py", limits=Limits(record_ms=30_000))
    assert "event loop" in failure.message
    source = "import socket\ndef transform(r):\n  socket.create_connection(('127.0.0.1', 1))"
    actual = transform(source, [b"a"], "t.py", allowed_hosts=(service.host,))
    assert actual.failure.problem == Problem.REFUSED


def test_http_helper_exits_with_the_worker(service):
    transform(code("t.js", service.host), [b"/a"], limits=Limits(), allowed_hosts=(service.host,))
    deadline = time.monotonic() + 20
    while any(_is_caller(entry) for entry in os.listdir("/proc")):
        assert time.monotonic() < deadline
        time.sleep(0.02)


def _is_caller(entry: str) -> bool:
    try:
        state = Path(f"/proc/{entry}/stat").read_text().rpartition(")")[2].split()
        cmdline = Path(f"/proc/{entry}/cmdline").read_bytes()
    except OSError:
        return False
    return b"engine.transforms.worker" in cmdline and state[1] == "1"
