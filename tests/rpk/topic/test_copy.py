"""Tests of `rpk topic copy` and the documented backup recipe, verified with confluent-kafka."""

import itertools
import json
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace
from uuid import UUID

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource

from rpk.client.kafka.errors import broker_error, error_code
from rpk.client.kafka.topics import CreatedTopic, Topics
from rpk.client.records.batch_producer import BatchProducer
from rpk.out.errors import OperationFailed
from rpk.topic import copy, copy_reader, copy_schemas, copy_session
from rpk.topic.consume import monitor
from rpk.topic.copy_configs import HOLD
from rpk.topic.copy_destination import Destination
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask
from tests.support.data.topic_contents import COMMITTED, contents, fill
from tests.support.ports import free_port

pytestmark = pytest.mark.integration

ROOT = Path(__file__).resolve().parents[3]
_numbers = itertools.count()


@pytest.fixture(scope="module")
def here(tmp_path_factory):
    with BrokerProcess(
        tmp_path_factory.mktemp("here"), cluster={"default_topic_partitions": 3}, registry={}
    ) as broker:
        fill(broker.bootstrap, "mixed")
        yield broker


@pytest.fixture(scope="module")
def there(tmp_path_factory):
    """A cluster whose defaults would change and drop records."""
    defaults = {"log_retention_ms": 60_000, "log_message_timestamp_type": "LogAppendTime"}
    with BrokerProcess(tmp_path_factory.mktemp("there"), cluster=defaults, registry={}) as broker:
        yield broker


class Rpk:
    """A command runner for the source cluster. The profile `there` selects the remote cluster."""

    def __init__(self, invoke):
        self._invoke = invoke

    def __call__(self, line, status=0, stdin=""):
        result = self._invoke(*line.split(), stdin=stdin)
        assert result.status == status, result
        return result

    def json(self, line, status=0):
        return json.loads(self(f"{line} --format json", status).stdout)

    def topic(self, flags="", records=0):
        """Create a single-partition topic, produce `records` records in batches of 100, and return its name."""
        name = new_name()
        self(f"topic create {name} -p 1 {flags}")
        for first in range(0, records, 100):
            self.produce(name, "".join(f"{at}\n" for at in range(first, min(records, first + 100))))
        return name

    def produce(self, topic, text, flags=""):
        self(f"topic produce {topic} -z none {flags}", stdin=text)

    def configs(self, topic, flags=""):
        """Return the topic's dynamic config overrides."""
        rows = [line.split() for line in self(f"topic describe {topic} -c {flags}").stdout.splitlines()]
        return {row[0]: row[1] for row in rows if row[-1:] == ["DYNAMIC_TOPIC_CONFIG"]}


def new_name():
    return f"t{next(_numbers)}"


@pytest.fixture
def rpk(invoke, here, there, monkeypatch):
    rpk = Rpk(invoke)
    rpk(f"profile create there -s brokers={there.bootstrap} -s registry.hosts={there.registry_url}")
    rpk("profile clear")
    monkeypatch.setenv("RPK_BROKERS", here.bootstrap)
    monkeypatch.setenv("RPK_REGISTRY_HOSTS", here.registry_url)
    monkeypatch.setenv("RPK_GLOBALS_COMMAND_TIMEOUT", "1m")
    return rpk


@pytest.fixture
def after_first_write(monkeypatch):
    """Make the copy go batch by batch, and call a function once it has written one."""

    def arrange(action):
        write, calls = Destination.write, itertools.count()

        def write_then_act(*arguments):
            write(*arguments)
            if next(calls) == 0:
                action()

        options = copy_reader.ConsumerOptions(
            read_committed=True, fetch_max_bytes=1, fetch_max_partition_bytes=1
        )
        monkeypatch.setattr(copy_reader, "_OPTIONS", options)
        monkeypatch.setattr(copy_session, "PENDING_BYTES_MAX", 1)
        monkeypatch.setattr(Destination, "write", write_then_act)

    return arrange


def values(broker, topic):
    return [int(record[2]) for record in contents(broker.bootstrap, topic)[0]]


@pytest.mark.parametrize("flags", ["", "--to-profile there"])
def test_the_copy_has_the_committed_records_unchanged(rpk, here, there, flags):
    name = new_name()
    report = rpk.json(f"topic copy mixed {name} {flags}")
    assert (report["ok"], report["verified"], report["created"]) == (True, True, True)
    assert report["records"] == report["copied"] == COMMITTED
    original = contents(here.bootstrap, "mixed")
    assert contents((there if flags else here).bootstrap, name) == original
    assert [row["destination_records"] for row in report["partitions"]] == [
        len(original[at]) for at in range(3)
    ]
    again = rpk.json(f"topic copy mixed {name} {flags}")
    assert (again["verified"], again["records"], again["copied"]) == (True, COMMITTED, 0)


def test_a_dry_run_counts_and_creates_nothing(rpk):
    name = new_name()
    report = rpk.json(f"topic copy mixed {name} --dry-run")
    assert (report["ok"], report["verified"], report["copied"]) == (True, False, COMMITTED)
    rpk(f"topic describe {name}", status=5)


def test_copy_handles_mid_batch_log_start_and_timestamp_zero(rpk, here):
    source, name = rpk.topic("-c retention.ms=-1", records=100), new_name()
    rpk.produce(source, '{"value": "100", "timestamp": 0}', "-f json")
    rpk(f"topic trim-prefix {source} -o 42 --yes")
    rpk(f"topic copy {source} {name}")
    assert values(here, name) == list(range(42, 101))
    assert contents(here.bootstrap, name) == contents(here.bootstrap, source)


def test_a_new_destination_gets_the_configs_once_it_is_verified(rpk, here, after_first_write):
    configs = {
        "cleanup.policy": "compact",
        "message.timestamp.type": "LogAppendTime",
        "segment.bytes": "2000000",
    }
    source, name = rpk.topic(" ".join(f"-c {key}={text}" for key, text in configs.items())), new_name()
    rpk.produce(source, "1\n2\n", "-k same")
    during = {}
    after_first_write(lambda: during.update(describe(here, name)))
    rpk(f"topic copy {source} {name}")
    assert (during["cleanup.policy"], during["message.timestamp.type"]) == ("delete", "CreateTime")
    assert rpk.configs(name) == configs
    assert contents(here.bootstrap, name) == contents(here.bootstrap, source)


def describe(broker, topic):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    (future,) = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return {name: entry.value for name, entry in future.result(60).items()}


@pytest.mark.parametrize(
    ("flags", "expected_error"),
    [
        ("-p 2", "has 2 partitions, but mixed has 3"),
        ("-p 4", "has 4 partitions, but mixed has 3"),
        ("-c message.timestamp.type=LogAppendTime", "would overwrite the record timestamps"),
        ("-c cleanup.policy=compact", "the destination is compacted, but the source is not"),
        ("-c retention.ms=3600000", "is older than its retention.ms of 3600000"),
        ("-c retention.ms=-1 -c retention.bytes=100", "exceeds its retention.bytes of 100"),
    ],
)
def test_a_destination_that_would_not_keep_the_records_is_refused(rpk, here, flags, expected_error):
    name = new_name()
    rpk(f"topic create {name} {flags}")
    for dry_run in ("--dry-run", ""):
        assert expected_error in rpk(f"topic copy mixed {name} {dry_run}", status=1).stderr
    assert not any(contents(here.bootstrap, name).values())


@pytest.mark.parametrize("records", [1, 3])
def test_a_destination_with_other_records_is_left_alone(rpk, here, records):
    source, name = rpk.topic(records=2), rpk.topic()
    rpk.produce(name, "7\n" * records)
    assert "already contains different records" in rpk(f"topic copy {source} {name}", status=1).stderr
    assert values(here, name) == [7] * records


def test_bad_command_lines(rpk, here):
    rpk(f"profile create alias -s brokers={here.bootstrap}")
    assert "onto itself" in rpk("topic copy mixed mixed", status=2).stderr
    assert "onto itself" in rpk("topic copy mixed mixed --to-profile alias", status=2).stderr
    rpk("topic copy mixed other --to-profile nosuch", status=5)
    rpk("topic copy nosuch other", status=5)
    rpk("topic copy mixed bad/name", status=1)


def test_a_record_that_is_too_large_is_named_and_the_copy_continues_later(rpk, here):
    name = new_name()
    rpk(f"topic create {name} -c max.message.bytes=100000")
    error = rpk(f"topic copy mixed {name}", status=1).stderr
    assert "of partition 2 is too large" in error
    rpk(re.search(r"hint: rpk (.*)", error)[1])
    rpk(f"topic copy mixed {name}")
    assert contents(here.bootstrap, name) == contents(here.bootstrap, "mixed")


def test_an_interrupted_copy_continues_without_duplicates(rpk, here, after_first_write):
    source, name = rpk.topic("-c retention.ms=7200000", records=300), new_name()
    after_first_write(lambda: signal.raise_signal(signal.SIGINT))
    stopped = rpk(f"topic copy {source} {name}", status=130)
    assert (stopped.stdout, "run the command again to resume" in stopped.stderr) == ("", True)
    written = len(values(here, name))
    assert 0 < written < 300
    assert rpk.json(f"topic copy {source} {name}")["copied"] == 300 - written
    assert values(here, name) == list(range(300))
    assert rpk.configs(name) == {"retention.ms": "7200000"}


def test_a_batch_that_is_sent_again_is_written_once(rpk, here, monkeypatch):
    source, name = rpk.topic(records=100), new_name()
    produce_to = BatchProducer._produce_to
    monkeypatch.setattr(
        BatchProducer, "_produce_to", lambda *arguments: produce_to(*arguments) and produce_to(*arguments)
    )
    rpk(f"topic copy {source} {name}")
    assert values(here, name) == list(range(100))


def run_in_subprocess(broker, *words, stdin=""):
    """Run rpk in a subprocess, for use while an in-process command is running."""
    line = ["rpk", *words, "-X", f"brokers={broker.bootstrap}", "--timeout", "1m"]
    subprocess.run(line, input=stdin, text=True, capture_output=True, check=True, timeout=90)


def test_source_trimmed_during_copy_fails_it(rpk, here, after_first_write):
    source, name = rpk.topic(records=300), new_name()
    after_first_write(lambda: run_in_subprocess(here, "topic", "trim-prefix", source, "-o", "250", "--yes"))
    assert "were deleted before they were read" in rpk(f"topic copy {source} {name}", status=1).stderr


def test_records_appended_during_copy_are_left_for_the_next_run(rpk, here, after_first_write):
    source, name = rpk.topic(records=200), new_name()
    after_first_write(lambda: run_in_subprocess(here, "topic", "produce", source, stdin="200\n"))
    assert "grew by 1 offsets" in rpk(f"topic copy {source} {name}").stderr
    assert values(here, name) == list(range(200))
    assert rpk.json(f"topic copy {source} {name}")["copied"] == 1


def test_another_producer_ends_the_copy(rpk, here, after_first_write):
    source, name = rpk.topic(records=200), new_name()
    after_first_write(lambda: run_in_subprocess(here, "topic", "produce", name, stdin="7\n"))
    assert f"another producer is writing to {name}/0" in rpk(f"topic copy {source} {name}", status=1).stderr


def test_records_that_the_destination_loses_fail_the_verification(rpk, here, after_first_write):
    source, name = rpk.topic(records=200), new_name()
    after_first_write(lambda: run_in_subprocess(here, "topic", "trim-prefix", name, "-o", "1", "--yes"))
    report = rpk.json(f"topic copy {source} {name}", status=1)
    assert (report["ok"], report["verified"], report["partitions"][0]["destination_records"]) == (
        False,
        False,
        199,
    )


def test_records_that_the_destination_changes_fail_the_verification(rpk, here, after_first_write):
    source, name = rpk.topic(records=200), new_name()
    change = ("topic", "alter-config", name, "--set", "message.timestamp.type=LogAppendTime")
    after_first_write(lambda: run_in_subprocess(here, *change))
    assert "the checksums differ" in rpk(f"topic copy {source} {name}", status=1).stderr


def open_transaction(broker, topic, value, name):
    producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": name})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, value)
    assert producer.flush(60) == 0
    return producer


def test_a_transaction_that_hides_committed_records_is_awaited_and_named(rpk, here, monkeypatch):
    source, name = rpk.topic(records=2), new_name()
    producer = open_transaction(here, source, "2", f"job-{source}")
    rpk.produce(source, "3\n")
    monkeypatch.setattr(monitor, "TRANSACTION_S", 0.1)
    report = rpk.json(f"topic copy {source} {name}", status=3)
    assert (report["ok"], report["copied"], report["partitions"][0]["blocked_offsets"]) == (False, 2, 2)
    assert f"transaction of job-{source}" in rpk(f"topic copy {source} {name}", status=3).stderr

    later = open_transaction(here, source, "4", f"later-{source}")
    commits = [producer]

    def sleep(_seconds):
        if commits:
            commits.pop().commit_transaction(60)

    monkeypatch.setattr(monitor, "TRANSACTION_S", 60)
    monkeypatch.setattr(copy, "time", SimpleNamespace(monotonic=time.monotonic, sleep=sleep))
    rpk(f"topic copy {source} {name}")
    later.abort_transaction(60)
    assert values(here, name) == [0, 1, 2, 3]


def test_open_and_aborted_records_alone_leave_the_copy_complete(rpk, here):
    source, name = rpk.topic(records=2), new_name()
    producer = open_transaction(here, source, "2", f"open-{source}")
    open_transaction(here, source, "9", f"aborted-{source}").abort_transaction(60)
    for flag in ("--dry-run", ""):
        report = rpk.json(f"topic copy {source} {name} {flag}")
        assert (report["ok"], report["copied"], report["partitions"][0]["blocked_offsets"]) == (True, 2, 0)
    producer.commit_transaction(60)
    rpk(f"topic copy {source} {name}")
    assert values(here, name) == [0, 1, 2]


def test_schema_ids_must_mean_the_same_in_the_other_cluster(rpk, here, there):
    def register(broker, subject, kind):
        Path("schema.avsc").write_text(json.dumps(kind))
        line = (
            f"registry schema create {subject} --schema schema.avsc -X registry.hosts={broker.registry_url}"
        )
        return rpk.json(line)["id"]

    same, other = rpk.topic(), rpk.topic()
    for topic, kind, value in ((same, "string", '"a"\n'), (other, "long", "1\n")):
        rpk.produce(topic, value, f"--schema-id {register(here, f'{topic}-value', kind)}")
    assert (
        "has no schema with that ID" in rpk(f"topic copy {same} {same} --to-profile there", status=1).stderr
    )
    rpk(f"topic describe {same} -X brokers={there.bootstrap}", status=5)
    assert [register(there, "a", "string"), register(there, "b", "double")] == [1, 2]
    assert rpk.json(f"topic copy {same} {same} --to-profile there")["schema_ids"] == [1]
    assert "has a different schema" in rpk(f"topic copy {other} {other} --to-profile there", status=1).stderr
    assert (
        rpk.json(f"topic copy {other} {other} --to-profile there --skip-schema-check")["schema_ids"] is None
    )


def test_records_whose_headers_name_their_schemas_are_decoded_and_copied(rpk, here, there):
    name, schema = (
        rpk.topic(),
        {"schema": 'syntax = "proto3"; message A { int32 a = 1; }', "schemaType": "PROTOBUF"},
    )
    # Use a separate context, because another test depends on the default context's schema IDs.
    path = "/subjects/:.tagged:a/versions"
    tag = b"\1" + UUID(ask(here.registry_url, "POST", path, schema)[1]["guid"]).bytes + b"\0"
    producer = Producer({"bootstrap.servers": here.bootstrap})
    for value, header in (
        (b"\x08\x07", tag),
        (b"", tag),
        (b"\x08", tag),
        (b"x", b"?"),
        (b"\x08\x01", tag),
    ):
        producer.produce(
            name, value, b"\x08\x02", headers={"__value_schema_id": header, "__key_schema_id": tag}
        )
    assert producer.flush(60) == 0
    consume = f"topic consume {name} --use-schema-registry -f value"
    assert rpk(f"{consume} -n 2").stdout.splitlines() == ['{"a": 7}', "{}"]
    assert rpk(f"topic consume {name} --use-schema-registry -o 0:1 -f %k").stdout == '{"a": 2}'
    result = rpk(f"{consume} -o :end", status=1)
    assert result.stdout.splitlines()[-1] == '{"a": 1}'
    for expected_error in (
        "at offset 2: it is not a valid A message",
        "at offset 3: the header",
        "2 of 5 records",
    ):
        assert expected_error in result.stderr
    copy = f"topic copy {name} {name} --to-profile there"
    assert "copy the topic _schemas first" in rpk(copy, status=1).stderr
    ask(there.registry_url, "POST", path, schema)
    assert rpk.json(copy)["verified"]
    elsewhere = f"-X brokers={there.bootstrap} -X registry.hosts={there.registry_url}"
    assert rpk(f"{consume} -n 1 {elsewhere}").stdout == '{"a": 7}\n'


def test_a_record_without_a_timestamp_is_restored_without_one(rpk, here):
    name = rpk.topic()
    rpk.produce(name, '{"value": "x", "timestamp": -1}', "-f json")
    assert contents(here.bootstrap, name) == {0: [(-1, None, b"x", None)]}


def test_a_header_name_with_a_null_character_is_refused_not_cut_off(rpk, here):
    name = rpk.topic()
    record = json.dumps({"value": "x", "headers": [{"key": "a\0b", "value": "v"}]})
    assert "contains a null character" in rpk(f"topic produce {name} -f json", 1, stdin=record).stderr
    assert not rpk(f"topic consume {name} -o :end").stdout


@pytest.mark.skipif(shutil.which("kcat") is None, reason="kcat is not installed")
def test_a_header_name_that_is_not_text_is_copied_and_otherwise_refused(rpk, here):
    name, other = rpk.topic(), new_name()
    line = ["kcat", "-b", here.bootstrap, "-P", "-t", name, "-H", b"n\xff=v"]
    subprocess.run(line, input=b"x\n", check=True, timeout=100)
    rpk(f"topic copy {name} {other}")
    assert "is not UTF-8" in rpk(f"topic consume {other} -o :end", 1).stderr
    many = rpk.topic()  # enough records for the interpreter to specialize the call that reads headers
    subprocess.run([*line[:5], many, *line[6:]], input=b"x\n" * 200, check=True, timeout=100)
    assert rpk(f"topic consume {many} -o :end --use-schema-registry=key -f value").stdout == "x\n" * 200
    assert rpk(f"topic consume {other} -o :end --use-schema-registry=key -f value").stdout == "x\n"
    assert "is not UTF-8" in rpk(f"topic consume {other} -o :end --use-schema-registry=key", 1).stderr
    assert "is not UTF-8" in rpk(f'topic query from"{other}"', 1).stderr
    shown = rpk(f"topic consume {other} -o :end --print-control-records").stdout
    assert json.loads(shown)["headers"] == [{"key": "bv8=", "key_encoding": "base64", "value": "v"}]
    assert "is not UTF-8" in rpk(f"topic produce {name} -f json", 1, stdin=shown).stderr


@pytest.mark.skipif(shutil.which("kcat") is None, reason="kcat is not installed")
def test_a_header_name_that_is_not_text_is_refused_after_many_ordinary_records(rpk, here):
    name = rpk.topic()
    for header, count in ((b"n=v", 200), (b"n\xff=v", 1)):
        line = ["kcat", "-b", here.bootstrap, "-P", "-t", name, "-H", header]
        subprocess.run(line, input=b"x\n" * count, check=True, timeout=100)
    for flags in ("", "-f %H", "-f %h{%k}", "--grep h:n=v -f value"):
        assert "is not UTF-8" in rpk(f"topic consume {name} -o :end {flags}", 1).stderr
    assert "is not UTF-8" in rpk(f'topic query from"{name}"', 1).stderr


MASK = 'export default (record) => ({ ...record, value: "-" + record.value, headers: [["masked", "yes"]] })'


def mask(rpk, topic, code=MASK):
    """Deploy an on-write transform that is named after its topic and negates values."""
    Path("mask.js").write_text(code)
    rpk(f"transform deploy mask.js --name mask-{topic} --on-write {topic}")
    return topic


@pytest.fixture
def admin(here, monkeypatch):
    monkeypatch.setenv("RPK_ADMIN_HOSTS", here.admin_url)


def stamped(rpk, topic, timestamps):
    """Produce the values 1, 2, ... without keys, with these timestamps."""
    lines = (json.dumps({"value": str(at), "timestamp": each}) for at, each in enumerate(timestamps, 1))
    rpk.produce(topic, "\n".join(lines), "-f json")


def test_a_masking_copy_resumes_and_catches_up(rpk, here, admin, after_first_write, monkeypatch):
    source, name = rpk.topic(records=300), mask(rpk, rpk.topic())
    monkeypatch.setenv("RPK_ADMIN_HOSTS", here.bootstrap)  # not an Admin API: the copy needs none
    assert "was not run" in rpk(f"topic copy {source} {name} --dry-run").stdout
    after_first_write(lambda: signal.raise_signal(signal.SIGINT))
    rpk(f"topic copy {source} {name}", status=130)
    assert 0 < len(values(here, name)) < 300
    resumed = rpk(f"topic copy {source} {name}")
    assert "counts, keys and timestamps match. Values and headers were not compared" in resumed.stdout
    assert resumed.stderr == ""
    rpk.produce(source, "300\n", "-k key")
    report = rpk.json(f"topic copy {source} {name}")
    assert (report["verified"], report["copied"]) == (True, 1)
    assert (report["transform"], report["compared"]) == (f"mask-{name}", ["key", "timestamp"])
    assert values(here, name) == [-at for at in range(301)]
    assert "on.write.transform" not in describe(here, name)


def test_a_masking_copy_resumes_after_a_rejected_batch(rpk, here, admin, after_first_write):
    dropping = MASK.replace("=> (", '=> record.value == "150" ? null : (')
    source, name = rpk.topic(records=200), mask(rpk, rpk.topic(), dropping)
    after_first_write(lambda: None)
    error = rpk(f"topic copy {source} {name}", status=1).stderr
    assert f"starts at offset {len(values(here, name))} of the source" in error
    mask(rpk, name)
    rpk(f"topic copy {source} {name}")
    assert values(here, name) == [-at for at in range(200)]


@pytest.mark.parametrize(
    ("timestamps", "expected_error"), [((5, 5), "cannot tell which records"), ((5, 6), "different records")]
)
@pytest.mark.parametrize("trimmed", [0, 1])
def test_a_masking_copy_does_not_resume_after_a_trim(rpk, here, admin, timestamps, expected_error, trimmed):
    source, name = topics = rpk.topic("-c retention.ms=-1"), mask(rpk, rpk.topic("-c retention.ms=-1"))
    stamped(rpk, source, timestamps)
    rpk(f"topic copy {source} {name}")
    stamped(rpk, source, timestamps[-1:])
    rpk(f"topic trim-prefix {topics[trimmed]} -o 1 --yes")
    before = values(here, name)
    error = rpk(f"topic copy {source} {name}", status=1).stderr
    assert expected_error in error
    assert ("--on-write" in error, "topic delete" in error) == (True, False)
    assert values(here, name) == before


def test_originals_from_before_the_transform_are_refused(rpk, here, admin):
    source, name = rpk.topic(records=2), new_name()
    rpk(f"topic copy {source} {name}")
    rpk.produce(source, "2\n")
    assert "may hold unmasked records" in rpk(f"topic copy {source} {mask(rpk, name)}", status=1).stderr
    assert values(here, name) == [0, 1]


def test_a_masking_copy_resumes_if_one_partition_needed_no_mask(rpk, admin):
    source, name = new_name(), new_name()
    rpk(f"topic create {source} {name} -p 2")
    mask(rpk, name, 'export default (r) => (r.value == "secret" ? { ...r, value: "x" } : r)')
    rpk.produce(source, "secret\n", "-p 0")
    rpk.produce(source, "public\n", "-p 1")
    assert [rpk(f"topic copy {source} {name}").stderr for _ in range(2)] == ["", ""]


def test_a_transform_that_is_deleted_stops_the_copy(rpk, here, admin, after_first_write):
    source, name = rpk.topic(records=200), mask(rpk, rpk.topic())
    after_first_write(lambda: run_in_subprocess(here, "transform", "delete", f"mask-{name}", "--no-confirm"))
    assert "was deleted or replaced" in rpk(f"topic copy {source} {name}", status=1).stderr
    assert max(values(here, name)) == 0


def test_a_new_destination_without_the_transform_of_the_source_is_refused(rpk, admin):
    source, name = mask(rpk, rpk.topic(records=2)), new_name()
    assert f"rpk topic create {name} -p 1" in rpk(f"topic copy {source} {name}", status=1).stderr
    rpk(f"topic create {name} -p 1")
    assert rpk(f"topic copy {source} {name}").stderr == ""


@pytest.mark.parametrize(("quota", "side"), [("producer", "destination"), ("consumer", "source")])
def test_a_quota_is_named(rpk, quota, side, monkeypatch):
    monkeypatch.setattr("rpk.out.output.Output.is_attended", True)
    source = rpk.topic()
    rpk.produce(source, "x" * 150_000 + "\n")
    rpk(f"cluster quotas alter --name client-id={source} --add {quota}_byte_rate=10000")
    rpk(f"profile set-globals globals.kafka_protocol_request_client_id={source}")
    dry_run = "--dry-run" if side == "source" else ""
    assert f"a quota of the {side} throttles" in rpk(f"topic copy {source} {new_name()} {dry_run}").stderr


def test_a_record_that_has_expired_in_both_topics_is_copied_quietly(rpk, here):
    source, name = rpk.topic(), rpk.topic()
    producer = Producer({"bootstrap.servers": here.bootstrap})
    producer.produce(source, b"1", timestamp=5)
    assert producer.flush(60) == 0
    assert "warning" not in rpk(f"topic copy {source} {name}").stderr


def test_the_copy_of_an_unfinished_copy_is_refused(rpk):
    source, name = rpk.topic(f"-c retention.ms={HOLD['retention.ms']}", records=1), new_name()
    assert "is itself an unfinished copy" in rpk(f"topic copy {source} {name}", status=1).stderr
    rpk(f"topic describe {name}", status=5)
    rpk(f"topic alter-config {source} --set retention.ms=-1")
    rpk(f"topic copy {source} {name}")


def test_a_size_limit_that_holds_the_records_is_accepted_quietly(rpk):
    source, name = rpk.topic(), rpk.topic("-c retention.bytes=10000")
    rpk(f"topic produce {source} -z zstd", stdin=("x" * 1000 + "\n") * 100)  # fits only when compressed
    assert rpk(f"topic copy {source} {name}").stderr == ""


def test_a_dry_run_fails_if_the_destination_accepts_no_writes(rpk, monkeypatch):
    source, name, complete = rpk.topic(records=1), rpk.topic(), new_name()
    rpk(f"topic copy {source} {complete}")
    refusal = OperationFailed("cannot produce", cause="it is a read replica")
    monkeypatch.setattr("rpk.topic.produce_limits.TopicLimits.refusal", lambda *_: refusal)
    assert "it is a read replica" in rpk(f"topic copy {source} {name} --dry-run", status=1).stderr
    assert rpk(f"topic copy {source} {complete}").stderr == ""


@pytest.mark.parametrize(
    ("config", "status"),
    [("retention.ms=-1", 1), ("cleanup.policy=compact", 1), ("segment.bytes=2000000", 0)],
)
def test_a_rejected_config_stops_the_copy_if_the_default_deletes_more(rpk, monkeypatch, config, status):
    source, name, create = rpk.topic(f"-c {config}"), new_name(), Topics.create

    def create_with_policy(self, topics, **options):
        if config.partition("=")[0] in topics[0].configs:
            return [CreatedTopic(name, OperationFailed("refused", cause="policy", name="POLICY_VIOLATION"))]
        return create(self, topics, **options)

    monkeypatch.setattr(Topics, "create", create_with_policy)
    stderr = rpk(f"topic copy {source} {name}", status).stderr
    assert ("would delete records" if status else f"cannot set {config}") in stderr
    rpk(f"topic describe {name}", status=5 if status else 0)


def test_schema_ids_are_not_copied_while_the_source_registry_is_down(rpk, there, monkeypatch):
    plain, tagged = rpk.topic(records=1), rpk.topic()
    rpk.produce(tagged, "\0\0\0\0\1a\n")
    monkeypatch.setenv("RPK_REGISTRY_HOSTS", f"127.0.0.1:{free_port()}")
    line = f"topic copy {tagged} {tagged} --to-profile there"
    assert "cannot check schema ID 1 at the source" in rpk(f"{line} --timeout 3s", status=3).stderr
    rpk(f"topic describe {tagged} -X brokers={there.bootstrap}", status=5)
    rpk(f"{line} --skip-schema-check")
    assert rpk(f"topic copy {plain} {plain} --to-profile there").stderr == ""


def test_a_schema_id_is_checked_after_many_keys_that_resemble_one(rpk, here, tmp_path, monkeypatch):
    monkeypatch.setattr(copy_schemas, "LOOKUPS_MAX", 3)
    name, producer = rpk.topic(), Producer({"bootstrap.servers": here.bootstrap})
    for number in range(1000, 1010):
        producer.produce(name, b"text", number.to_bytes(5))
    assert producer.flush(60) == 0
    with BrokerProcess(tmp_path / "registry", registry={}) as other:
        monkeypatch.setenv("RPK_REGISTRY_HOSTS", other.registry_url)
        number = ask(other.registry_url, "POST", "/subjects/a/versions", {"schema": '"float"'})[1]["id"]
        line = f"topic copy {name} {name} --to-profile there"
        assert rpk(line).stderr == ""
        producer.produce(name, number.to_bytes(5) + bytes(4))
        assert producer.flush(60) == 0
        assert f"records use schema ID {number}" in rpk(line, status=1).stderr


def test_the_documented_backup_restores_the_same_records(rpk, here):
    section = (ROOT / "docs" / "production-deployment.md").read_text().partition("## Back up")[2]
    backup, restore = re.findall(r"```bash\n(.*?)```", section, re.S)
    name = new_name()
    rpk(f"topic create {name} -p 3")
    for script, topic in ((backup, "mixed"), (restore, name)):
        subprocess.run(["bash", "-ec", re.sub(r" orders ", f" {topic} ", script)], check=True, timeout=100)
    assert contents(here.bootstrap, name) == contents(here.bootstrap, "mixed")


def test_the_hint_for_a_missing_schema_moves_it_to_the_destination(rpk, monkeypatch):
    source = rpk.topic()
    Path("moved.avsc").write_text('{"type":"record","name":"Moved","fields":[{"name":"a","type":"int"}]}')
    rpk(f"registry mode set {source}-value --mode IMPORT")
    rpk(f"registry schema create {source}-value --schema moved.avsc --id 90001 --schema-version 1")
    rpk(f"registry mode reset {source}-value")
    rpk.produce(source, '{"a":1}\n', "--schema-id topic")
    hint = json.loads(rpk(f"topic copy {source} {source} --to-profile there --format json", 1).stderr)["hint"]
    assert re.findall(r"rpk [^;]*", hint) == [
        "rpk cluster export --only schemas -f schemas.yaml",
        "rpk cluster apply -f schemas.yaml --profile there",
    ]
    exported = json.loads(rpk("cluster export --only schemas --format json").stdout)
    # The other tests' subjects conflict with the destination on purpose.
    own = [each for each in exported["schemas"] if each["name"] == f"{source}-value"]
    Path("schemas.yaml").write_text(json.dumps({"schemas": own, "prune": exported["prune"]}))
    with monkeypatch.context() as patch:
        patch.delenv("RPK_BROKERS")
        patch.delenv("RPK_REGISTRY_HOSTS")
        rpk("cluster apply -f schemas.yaml --profile there --yes")
    assert rpk.json(f"topic copy {source} {source} --to-profile there")["schema_ids"] == [90001]


def test_an_error_of_the_destination_names_its_profile(rpk, monkeypatch):
    def denied(client, names, **_):
        required = client._client.required_acls(topic=("create", "copy"))
        raise broker_error(error_code("TOPIC_AUTHORIZATION_FAILED"), "denied", required_acls=required)

    source = rpk.topic()
    monkeypatch.setattr(Topics, "create", denied)
    stderr = rpk(f"topic copy {source} copy --to-profile there", 4).stderr
    assert "hint: rpk --profile there security acl create " in stderr


def printed(rpk, topic, offsets=":end"):
    """Return the lines that `consume` prints for a range, by partition."""
    lines = rpk(rf"topic consume {topic} -o {offsets} -f %p/%d/%k{{hex}}/%V\n").stdout.splitlines()
    return sorted(lines, key=lambda line: line.partition("/")[0])


@pytest.mark.parametrize(
    ("offsets", "bounded"),
    [("5:25", ""), ("+30", "+30:end"), (":7", ""), ("-20", "-20:end"), ("3:-2", ""), ("9000", "9000:end")],
)
def test_a_range_copies_the_records_that_consume_prints(rpk, offsets, bounded):
    name, expected = new_name(), printed(rpk, "mixed", bounded or offsets)
    assert rpk.json(f"topic copy mixed {name} -o {offsets}")["copied"] == len(expected) < COMMITTED
    assert rpk.json(f"topic copy mixed {name} -o {offsets}")["copied"] == 0
    assert printed(rpk, name) == expected


def test_a_range_of_times_selects_by_timestamp_and_resumes(rpk, here, after_first_write):
    source, name, base_ms = rpk.topic(), new_name(), int(time.time() * 1000) - 600_000
    for second in (1, 5, 2, 9, 4, 0, 6):
        rpk.produce(source, f"{base_ms + second * 1000}:{second}\n", r"-f %d:%v\n")
    offsets = f"@{base_ms + 4000}:{base_ms + 7000}"
    after_first_write(lambda: signal.raise_signal(signal.SIGINT))
    stopped = rpk(f"topic copy {source} {name} -o @{base_ms + 4000}:3s", status=130)
    assert f"run the command again with -o {offsets} to resume" in stopped.stderr
    assert rpk.json(f"topic copy {source} {name} -o {offsets}")["copied"] == 2
    assert values(here, name) == [5, 4, 6]
    rpk(f"topic copy {source} {(name := new_name())} -o @{base_ms + 4000}")
    assert values(here, name) == [5, 2, 9, 4, 0, 6]


def test_a_start_time_that_finds_an_aborted_record_skips_the_earlier_ones_after_it(rpk, here):
    source, name, base_ms = rpk.topic(), new_name(), int(time.time() * 1000) - 600_000
    producer = Producer({"bootstrap.servers": here.bootstrap, "transactional.id": source})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(source, b"9", timestamp=base_ms + 9)
    producer.flush(60)
    producer.abort_transaction(60)
    rpk.produce(source, "".join(f"{base_ms + each}:{each}\n" for each in (1, 6, 2)), r"-f %d:%v\n")
    rpk(f"topic copy {source} {name} -o @{base_ms + 5}")
    assert values(here, name) == [6, 2]


def test_a_range_is_extended_but_never_written_twice(rpk, here):
    source, name = rpk.topic(records=30), new_name()
    rpk(f"topic copy {source} {name} -o 10:15")
    assert rpk.json(f"topic copy {source} {name} -o 10:20")["copied"] == 5
    for offsets in ("15:25", "10:15", "0:20"):
        assert "not a prefix of this range" in rpk(f"topic copy {source} {name} -o {offsets}", 1).stderr
    assert values(here, name) == list(range(10, 20))
    rpk(f"topic trim-prefix {source} -o 12 --no-confirm")
    assert "have been deleted" in rpk(f"topic copy {source} {new_name()} -o 10:20", 1).stderr


@pytest.mark.parametrize(
    "flags", ["b -o end", "b -o 5:2", "-o 5 --keep-offsets --to-profile there", "b -o 5 --follow"]
)
def test_a_range_that_cannot_be_copied_is_a_usage_error(rpk, flags):
    assert "--offset" in rpk(f"topic copy mixed {flags}", 2).stderr
