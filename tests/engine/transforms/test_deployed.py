"""End-to-end tests of transforms on a real broker, from deployment to committed offsets."""

import json
import os
import signal
import time
from urllib.request import urlopen

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.transforms import IDENTITY, Transforms, worker_processes
from tests.support.data.wasm_modules import IDENTITY as WRITE_BACK
from tests.support.data.wasm_modules import module
from tests.support.fakes.http_service import Service

pytestmark = pytest.mark.integration

MASK = """export default (record) => {
  const user = JSON.parse(record.value)
  console.log(`masked ${user.name}`)
  return { ...record, value: JSON.stringify({ ...user, ssn: "***" }) }
}
"""
"""A transform that logs a user's name and masks the `ssn` field."""
THROWING_TRANSFORM = """export default (record) => {
  if (record.value === "bad")
    throw new Error("not this one")
  return record
}
"""


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    cluster = {"data_transforms_commit_interval_ms": 100, "data_transforms_logging_flush_interval_ms": 50}
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=cluster) as started:
        yield started


@pytest.fixture
def transforms(broker, request):
    """A client for the broker's transforms API. Each test creates its own topics."""
    actual = Transforms(broker)
    yield actual
    for each in actual.call("GET")[1]:
        assert actual.call("DELETE", f"/{each['name']}") == (200, None)


def test_deployed_transform_writes_output_logs_and_offsets(transforms):
    transforms.create("users", "clean", partitions=3)
    users = [json.dumps({"name": f"u{at}", "ssn": str(at)}) for at in range(500)]
    transforms.produce("users", users[:250], 2, headers={"a": b"1"}, key=b"k")
    assert transforms.deploy("mask", MASK, "clean", topic="users", compression="zstd") == (200, None)
    transforms.produce("users", users[250:], 2)
    actual = transforms.messages("clean", 500, 2)
    assert [json.loads(each.value()) for each in actual] == [
        {"name": f"u{at}", "ssn": "***"} for at in range(500)
    ]
    assert (actual[0].key(), actual[0].headers()) == (b"k", [("a", b"1")])

    def lines():
        actual = transforms.all_messages("_redpanda.transform_logs")
        return [json.loads(each.value()) for each in actual if each.key() == b"mask"]

    transforms.wait(lambda: len(lines()) == 500, "its lines are in the log")
    logged = lines()
    assert logged[3]["body"] == {"stringValue": "masked u3"}
    assert logged[3]["severityNumber"] == 9

    def offsets():
        response = transforms.call("GET", "/debug/committed_offsets")[1]
        return {each["partition"]: each["offset"] for each in response}

    transforms.wait(lambda: offsets() == {0: 0, 1: 0, 2: 500}, "the offsets are committed")
    shown = transforms.listed("mask")
    assert [each["status"] for each in shown["status"]] == ["running"] * 3
    assert {each["lag"] for each in shown["status"]} == {0}


def test_transform_resumes_after_pause_redeploy_and_broker_kill(transforms, broker):
    transforms.create("go", "gone")
    transforms.deploy("go", IDENTITY, "gone", topic="go")
    transforms.produce("go", "ab")
    assert transforms.values("gone", 2) == ["a", "b"]

    assert transforms.call("PUT", "/go/meta", {"is_paused": True}) == (200, None)
    transforms.wait(lambda: transforms.listed("go")["status"][0]["status"] == "inactive", "it pauses")
    transforms.produce("go", "c")
    assert transforms.wait(lambda: transforms.listed("go")["status"][0]["lag"], "it lags") == 1
    with urlopen(f"{broker.admin_url}/public_metrics", timeout=60) as metrics:
        assert b'redpanda_transform_lag{function_name="go",output_topic="gone"} 1.0' in metrics.read()
    code = "export default (record) => ({ ...record, value: process.env.WORD + record.value })\n"
    environment = [{"key": "WORD", "value": "new-"}]
    status, response = transforms.deploy("go", code, "gone", topic="go", environment=environment)
    assert (status, response["warnings"]) == (200, ["the transform was paused and is now running"])
    assert transforms.values("gone", 3)[2:] == ["new-c"]

    broker.signal(signal.SIGKILL)
    broker.process.wait()
    broker.start()
    transforms.produce("go", "d")
    actual = transforms.values("gone", 4)
    assert actual[3] in {"new-c", "new-d"}  # uncommitted records are transformed again
    assert transforms.call("GET", "/debug/committed_offsets")[1]


def test_failed_record_follows_the_error_policy(transforms):
    transforms.create("picky", "stops", "skips", "letters", "dead")
    transforms.produce("picky", ["a", "bad", "c"], key=b"k")
    transforms.deploy("stops", THROWING_TRANSFORM, "stops", topic="picky")
    transforms.deploy("skips", THROWING_TRANSFORM, "skips", topic="picky", on_error="skip")
    more = {"on_error": "dead-letter", "dead_letter_topic": "dead"}
    transforms.deploy("letters", THROWING_TRANSFORM, "letters", topic="picky", **more)
    assert transforms.values("skips", 2) == ["a", "c"]
    assert transforms.values("letters", 2) == ["a", "c"]
    (letter,) = transforms.messages("dead", 1)
    headers = dict(letter.headers())
    assert (letter.key(), letter.value(), headers["transform.offset"]) == (b"k", b"bad", b"1")
    assert b"not this one" in headers["transform.error"]

    def failed():
        (status,) = transforms.listed("stops")["status"]
        return status if status["status"] == "errored" else None

    status = transforms.wait(failed, "it stops")
    assert (status["offset"], status["line"], status["lag"]) == (1, 3, 2)
    assert "not this one" in status["error"]
    assert transforms.values("stops", 1) == ["a"]
    code = "export default (record) => record; console.log('new')\n"
    _, response = transforms.deploy(
        "letters", code, "letters", topic="picky"
    )  # a redeployment keeps no setting that it omits
    assert "--on-error was dead-letter=dead before" in response["warnings"][-1]
    assert transforms.listed("letters")["on_error"] == "stop"
    assert transforms.deploy("stops", IDENTITY, "stops", topic="picky") == (200, None)
    assert transforms.values("stops", 3) == ["a", "bad", "c"]


def test_lines_printed_before_the_code_exits_are_logged(transforms):
    code = """import os
def transform(record):
    print("got", record.value.decode())
    return os._exit(3) if record.value == b"bad" else record
"""
    transforms.create("ends", "ended")
    transforms.produce("ends", ["a", "bad", "b"])
    more = {"file_name": "code.py", "on_error": "skip"}
    assert transforms.deploy("ends", code, "ended", topic="ends", **more)[0] == 200
    assert transforms.values("ended", 2) == ["a", "b"]

    def lines():
        actual = transforms.all_messages("_redpanda.transform_logs")
        return [json.loads(each.value())["body"]["stringValue"] for each in actual if each.key() == b"ends"]

    transforms.wait(lambda: "got b" in lines(), "its lines are in the log")
    assert lines() == [
        "got a",
        "got bad",
        "ends/0 offset 1: the code ended its process with status 3; the record is skipped",
        "got b",
    ]


def test_records_are_routed_to_several_outputs_with_fewer_partitions(transforms):
    transforms.create("many", partitions=3)
    transforms.create("odd", "even", partitions=2)
    code = """export default (record) => record.value % 2 ? { ...record, topic: "odd" } : { ...record, topic: "even" }\n"""
    assert transforms.deploy("sort", code, "odd", "even", topic="many") == (200, None)
    transforms.produce("many", [str(at) for at in range(10)], 2)
    assert transforms.values("odd", 5, 0) == list("13579")
    assert transforms.values("even", 5, 0) == list("02468")


def test_invalid_deployments_are_rejected(transforms):
    transforms.create("one", "two")
    status, response = transforms.deploy("x", IDENTITY, "none", topic="one")
    assert (status, "'none' does not exist" in response["message"]) == (400, True)
    status, response = transforms.deploy("x", "export default (\n", "two", topic="one")
    assert (status, response["message"].startswith("Invalid transform source: ")) == (400, True)
    status, response = transforms.deploy("x", IDENTITY, "two", topic="one", typo=1)
    assert (status, "typo" in response["message"]) == (400, True)
    assert transforms.call("POST", "/deploy", b"{")[0] == 400
    assert transforms.call("POST", "/deploy", b'{"name": "x"}')[0] == 400
    assert transforms.call("PUT", "/x/meta", {"is_paused": True})[0] == 404
    assert transforms.call("PUT", "/x/meta", {"is_paused": 1})[0] == 400
    assert transforms.call("DELETE", "/x") == (200, None)
    assert transforms.call("GET") == (200, [])


def test_deleting_a_transform_removes_its_offsets(transforms, broker):
    transforms.create("old", "older")
    transforms.deploy("old", IDENTITY, "older", topic="old")
    transforms.produce("old", "a")
    assert transforms.values("older", 1) == ["a"]
    transforms.wait(lambda: worker_processes(broker)[0], "its process runs")
    transforms.call("DELETE", "/old")
    transforms.wait(lambda: not worker_processes(broker)[0], "its process ends")
    transforms.call("POST", "/debug/committed_offsets/garbage_collect")
    assert transforms.call("GET", "/debug/committed_offsets?show_unknown=true") == (200, [])


def test_output_that_violates_topic_limits_fails_its_record(transforms):
    """Output over the topic's size limit fails its record; a missing key for a compacted topic stops the transform."""
    transforms.create("big", "keyless")
    transforms.create("small", max_message_bytes=3000)
    transforms.create("compacted", cleanup_policy="compact")
    transforms.produce("big", ["a" * 1000, "b" * 5000, "c" * 1000])
    transforms.produce("keyless", ["a"])
    transforms.deploy("big", IDENTITY, "small", topic="big", on_error="skip")
    assert [transform[:1] for transform in transforms.values("small", 2)] == ["a", "c"]
    transforms.deploy("keyless", IDENTITY, "compacted", topic="keyless")

    def failed():
        (status,) = transforms.listed("keyless")["status"]
        return status if status["status"] == "errored" else None

    status = transforms.wait(failed, "it stops")
    assert ("needs a key" in status["error"], status["offset"]) == (True, 0)
    # A record that barely fit in the input topic also fits in an output topic with the same limit.
    transforms.create("just", "fits", max_message_bytes=3000)
    transforms.produce("just", ["a" * 2930])
    transforms.deploy("just", IDENTITY, "fits", topic="just")
    assert len(*transforms.values("fits", 1)) == 2930
    # A topic's limits may change while the transform runs.
    transforms.configure("small", max_message_bytes=100_000)
    transforms.produce("big", ["d" * 5000])
    assert [transform[:1] for transform in transforms.values("small", 3)] == ["a", "c", "d"]


@pytest.mark.parametrize("name", ["code.js", "code.wasm"])
def test_keyless_records_for_a_compacted_topic_are_skipped(transforms, name):
    """Only the keyless records are skipped, not the others in their batch."""
    kind = name.partition(".")[2]
    transforms.create(f"mixed-{kind}")
    transforms.create(f"keys-{kind}", cleanup_policy="compact")
    for key in (b"1", None, b"3", b"4", None):
        transforms.produce(f"mixed-{kind}", [f"{key}"], key=key)
    source = IDENTITY if kind == "js" else module()
    more = {"file_name": name, "on_error": "skip"}
    assert transforms.deploy(kind, source, f"keys-{kind}", topic=f"mixed-{kind}", **more) == (200, None)
    assert [each.key() for each in transforms.messages(f"keys-{kind}", 3)] == [b"1", b"3", b"4"]
    transforms.wait(lambda: not transforms.listed(kind)["status"][0]["lag"], "all are done")


@pytest.mark.parametrize(
    ("start", "expected"), [({}, 0), ({"offset": {"format": "from_end", "value": 1}}, 1)]
)
def test_new_transform_starts_at_the_end_regardless_of_timestamps(transforms, start, expected):
    topic, output = f"clock{expected}", f"clocked{expected}"
    transforms.create(topic, output)
    transforms.produce(topic, ["ahead", "last"], timestamp=int((time.time() + 1800) * 1000))
    head = {"name": topic, "input_topic": topic, "output_topics": [output], "file_name": "code.js"} | start
    assert transforms.call("POST", "/deploy", (json.dumps(head) + IDENTITY).encode()) == (200, None)
    transforms.produce(topic, ["behind", "new"], timestamp=1000)
    expected_values = ["last", "behind", "new"][1 - expected :]
    assert transforms.values(output, len(expected_values)) == expected_values


@pytest.mark.parametrize("position", ["timestamp", "from_start", "from_end"])
def test_added_partitions_are_transformed_from_their_beginning(transforms, position):
    topic, output = f"grown-{position}", f"all-{position}"
    transforms.create(topic, output)
    offset = {"format": position, "value": 2000 if position == "timestamp" else 1}
    assert transforms.deploy(topic, IDENTITY, output, topic=topic, offset=offset) == (200, None)
    assert transforms.call("PUT", f"/{topic}/meta", b'{"is_paused": true}') == (200, None)
    for index in (1, 2):
        transforms.grow(topic, index + 1)
    for index in (1, 2):
        transforms.produce(topic, [f"{index}a", f"{index}b"], partition=index, timestamp=1000)
    # A second deploy resumes the transform, and must not forget which partitions were added.
    assert transforms.deploy(topic, IDENTITY, output, topic=topic)[0] == 200
    assert sorted(transforms.values(output, 4)) == ["1a", "1b", "2a", "2b"]


def test_2021_api_script_declares_its_own_topics(transforms):
    """A script for Redpanda's 2021 `@vectorizedio/wasm-api` package names its input and output topics in its
    code.
    """
    script = """const { SimpleTransform, PolicyInjection } = require("@vectorizedio/wasm-api");
const transform = new SimpleTransform();
transform.subscribe([["old-in", PolicyInjection.Stored]]);
transform.processRecord((batch) => new Map([["result", batch]]));
exports["default"] = transform;
"""
    transforms.create("old-in")
    status, response = transforms.deploy("y21", script, topic="", output_topics=[])
    assert (status, "'old-in._result_' does not exist" in response["message"]) == (400, True)
    transforms.create("old-in._result_")
    assert transforms.deploy("y21", script, topic="", output_topics=[]) == (200, None)
    transforms.produce("old-in", ["a"])
    assert transforms.values("old-in._result_", 1) == ["a"]
    status, response = transforms.deploy("none", IDENTITY, topic="")
    assert (status, "input_topic is empty" in response["message"]) == (400, True)


def test_killing_the_worker_skips_no_record(transforms, broker):
    transforms.create("kill", "killed")
    slow = (
        "export default (record) => { const end = Date.now() + 5; while (Date.now() < end); return record }\n"
    )
    values = [str(at) for at in range(800)]
    transforms.deploy("kill", slow, "killed", topic="kill", on_error="skip")

    def lag():
        (status,) = transforms.listed("kill")["status"]
        return status["lag"] if status["status"] == "running" else len(values)

    # One kill for each half: a record at which the process dies twice is blamed and skipped.
    for half in (values[:400], values[400:]):
        transforms.produce("kill", half)
        transforms.wait(lambda: lag() < 400, "some are transformed")
        (worker,) = transforms.wait(lambda: worker_processes(broker)[0], "its process runs")
        os.kill(worker, signal.SIGKILL)
        transforms.wait(lambda gone=worker: gone not in worker_processes(broker)[0], "it is gone")
        transforms.wait(lambda: not lag(), "all are transformed")
    assert list(dict.fromkeys(each.value().decode() for each in transforms.all_messages("killed"))) == values


LEAKS = {
    "code.js": "const kept = []\nexport default (record) => { kept.push(new Uint8Array(5e6)); return record }\n",
    "code.py": "kept = []\ndef transform(record):\n    kept.append(bytearray(20_000_000))\n    return record\n",
    "code.wasm": module(
        f"(if (i32.eq (memory.grow (i32.const 100)) (i32.const -1)) (then (unreachable))) {WRITE_BACK}"
    ),
}
"""Transforms that leak memory on every record, by file name."""


@pytest.mark.parametrize(
    ("name", "on_error"), [("code.js", "skip"), ("code.py", "stop"), ("code.wasm", "skip")]
)
def test_memory_leaked_by_earlier_records_fails_no_record(transforms, name, on_error):
    topic = f"leaks-{on_error}-{name.partition('.')[2]}"
    values = [str(at) for at in range(30)]
    transforms.create(topic, f"{topic}-out")
    transforms.produce(topic, values)
    more = {"topic": topic, "file_name": name, "on_error": on_error}
    assert transforms.deploy(topic, LEAKS[name], f"{topic}-out", **more)[0] == 200
    assert transforms.values(f"{topic}-out", len(values)) == values
    assert "error" not in transforms.listed(topic)["status"][0]


def test_only_hosts_allowed_by_the_latest_deployment_can_be_called(transforms):
    transforms.create("asks", "asked")
    service = Service()
    code = f"""export default async (record) => {{
  const answer = await fetch("http://{service.host}/echo", {{ method: "POST", body: record.value }})
  return {{ ...record, value: await answer.text() }}
}}
"""
    transforms.produce("asks", ["a", "b"])
    assert transforms.deploy("asks", code, "asked", topic="asks", allowed_hosts=[service.host]) == (200, None)
    assert transforms.values("asked", 2) == ["a", "b"]
    assert transforms.listed("asks")["allowed_hosts"] == [service.host]
    service.close()
    transforms.deploy("asks", code, "asked", topic="asks")  # this deployment allows no hosts
    transforms.produce("asks", ["c"])

    def failed():
        (status,) = transforms.listed("asks")["status"]
        return status if status["status"] == "errored" else None

    status = transforms.wait(failed, "it stops")
    assert ("--allow-host" in status["error"], status["offset"], status["line"]) == (True, 2, 2)
