"""`rpk topic consume` with slow readers, signals, groups and faults: what it commits, and how it exits."""

import array
import fcntl
import os
import pty
import random
import select
import shlex
import signal
import subprocess
import sys
import termios
import threading
import time
import uuid
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from rpk.topic.consume import monitor
from tests.support.brokers.broker import BrokerProcess
from tests.support.fakes.one_schema_registry import OneSchemaRegistry
from tests.support.seeds import seeds
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration

SHORT_SESSION = ("--session-timeout", "3s")


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    """A broker that tests may kill, if they start it again."""
    cluster = {"auto_create_topics_enabled": False, "group_min_session_timeout_ms": 1000}
    process = BrokerProcess(tmp_path_factory.mktemp("scripts"), cluster=cluster).start()
    yield process
    process.kill()


@pytest.fixture(scope="module")
def cli(rpk, broker, tmp_path_factory):
    return type(rpk)(broker.bootstrap, tmp_path_factory.mktemp("home"), rpk.forked_program)


@contextmanager
def consuming(cli, *arguments, **options):
    with cli.start("consume", *arguments, bufsize=0, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def outage(broker):
    broker.kill()
    try:
        yield
    finally:
        broker.start()


def produce(broker, topic, numbers, *, partitions=1, width=1, transactional=False):
    config = {"bootstrap.servers": broker.bootstrap, "enable.idempotence": True, "log_level": 0}
    producer = Producer(config | ({"transactional.id": topic} if transactional else {}))
    if transactional:
        producer.init_transactions(WAIT_SECONDS_MAX)
        producer.begin_transaction()
    for number in numbers:
        producer.produce(topic, b"%0*d" % (width, number), partition=number % partitions)
    assert producer.flush(WAIT_SECONDS_MAX) == 0
    if transactional:
        producer.commit_transaction(WAIT_SECONDS_MAX)


def filled_topic(broker, count, *, partitions=1, **options):
    """Create a topic whose values are the numbers below `count`."""
    topic = f"t{uuid.uuid4().hex[:12]}"
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic(topic, partitions)])[topic].result()
    produce(broker, topic, range(count), partitions=partitions, **options)
    return topic


def committed(broker, topic, partitions=1):
    """Return the offsets of the group that has the topic's name; 0 where it has none."""
    with closing(Consumer({"bootstrap.servers": broker.bootstrap, "group.id": topic})) as consumer:
        items = consumer.committed([TopicPartition(topic, n) for n in range(partitions)], WAIT_SECONDS_MAX)
    return [max(item.offset, 0) for item in items]


def complete_lines(output):
    return [int(line[-20:]) for line in output.split(b"\n")[:-1]]


def wait_until_full(pipe):
    def is_full():
        unread = array.array("i", [0])
        fcntl.ioctl(pipe, termios.FIONREAD, unread)
        return unread[0] >= 40_000

    wait_until(is_full, "a full pipe")


def read_until(stream, text):
    data = b""
    while text not in data:
        assert select.select([stream], [], [], WAIT_SECONDS_MAX)[0], data
        chunk = os.read(stream.fileno(), 65536)
        assert chunk, data
        data += chunk
    return data


@pytest.mark.parametrize(("width", "unbuffered"), [(200, "1"), (30_000, "")])
def test_sigterm_on_a_full_pipe_commits_no_unread_record(cli, broker, monkeypatch, width, unbuffered):
    monkeypatch.setitem(cli.environment, "PYTHONUNBUFFERED", unbuffered)
    topic = filled_topic(broker, 300_000 // width, width=width)
    with consuming(cli, topic, "-g", topic, "-f", "value") as process:
        wait_until_full(process.stdout)
        process.terminate()
        assert process.wait(WAIT_SECONDS_MAX) == 143
        output = process.stdout.read()
    assert len(output) <= 16 * os.sysconf("SC_PAGE_SIZE")
    assert committed(broker, topic) == [0]


def test_a_caller_that_reads_only_after_the_exit_does_not_advance_the_group(cli, broker):
    topic = filled_topic(broker, 5)
    with consuming(cli, topic, "-g", topic, "-n", "3", "-f", "value", "--timeout", "4s") as process:
        assert process.wait(WAIT_SECONDS_MAX) == 3
        assert complete_lines(process.stdout.read()) == [0, 1, 2]
        assert b"were not read from the pipe" in process.stderr.read()
    assert committed(broker, topic) == [0]


def test_a_rebalance_hands_over_the_records_that_are_unread_in_a_pipe(cli, broker):
    topic = filled_topic(broker, 40, partitions=2, width=999)
    arguments = (topic, "-g", topic, "-f", "value", "--balancer", "range", *SHORT_SESSION)
    with consuming(cli, *arguments) as first:
        wait_until_full(first.stdout)
        with consuming(cli, *arguments, "-n", "20") as second:
            printed, _ = second.communicate(timeout=WAIT_SECONDS_MAX)
        read_until(first.stderr, b"they are not committed")
    assert complete_lines(printed) in (list(range(0, 40, 2)), list(range(1, 40, 2)))
    assert sorted(committed(broker, topic, 2)) == [0, 20]


def test_a_failed_translation_is_neither_run_nor_committed(cli, broker):
    topic = filled_topic(broker, 4)
    arguments = ("consume", topic, "-g", topic, "-o", ":end", "-f", "value", "--exec", "cat")
    stdout, stderr = cli(*arguments, "--translate", "grep -v 2", status=1)
    assert (stdout, committed(broker, topic)) == (b"0\n1\n", [2])
    assert f"--translate command failed for {topic}/0 at offset 2" in stderr


@pytest.mark.parametrize("flag", ["--use-schema-registry", "--display"])
def test_binary_keys_do_not_stop_a_group(cli, broker, flag):
    topic = filled_topic(broker, 0)
    keys = [(7).to_bytes(size) for size in (4, 8, 12, 16)] + [(schema << 24).to_bytes(8) for schema in (1, 2)]
    ambiguous = b"\0\0\0\0\2abcdefg"
    layout = ("-f", r"%k{hex} %v\n")

    def lines(keys, value):
        return b"".join(b"%b %b\n" % (key.hex().encode(), value) for key in keys)

    cli.produce(topic, lines([*keys, ambiguous], b"\0\0\0\0\1{}"), *layout)
    with OneSchemaRegistry() as registry:
        registry.unknown_id = 2
        arguments = ("consume", topic, "-g", topic, flag, *layout, "-X", f"registry.hosts={registry.address}")
        assert cli(*arguments, "-n", str(len(keys))) == (lines(keys, b"{}"), "")
        assert cli(*arguments, "-n", "1", status=1)[0] == lines([ambiguous], b"{}")
    assert committed(broker, topic) == [len(keys) + 1]


def test_a_key_with_the_size_of_a_number_still_needs_the_registry(cli, broker):
    topic = filled_topic(broker, 0)
    cli.produce(topic, b"\0\0\0\0\x01123\n", "-f", r"%k\n")
    with OneSchemaRegistry() as registry:
        arguments = ("consume", topic, "-g", topic, "-n", "1", "-f", "%k", "--use-schema-registry")
        arguments += ("-X", f"registry.hosts={registry.address}")
        registry.unknown_id, registry.error_code = 1, 404
        assert cli(*arguments, status=5)[0] == b""
        registry.unknown_id = None
        assert cli(*arguments) == (b"123", "")


@pytest.mark.parametrize("reads_the_rest", [False, True])
def test_a_drain_commits_records_only_as_they_leave_the_pipe(cli, broker, reads_the_rest):
    topic = filled_topic(broker, 40, width=999, transactional=True)
    with consuming(cli, topic, "-g", topic, "-o", ":end", "-f", "value") as process:
        wait_until_full(process.stdout)
        assert len(process.stdout.read(1500)) == 1500
        wait_until(lambda: committed(broker, topic) != [0], "the first commit")
        if reads_the_rest:
            process.stdout.read()
        process.stdout.close()
        assert process.wait(WAIT_SECONDS_MAX) == 0
        assert (b"were not read from the pipe" in process.stderr.read()) != reads_the_rest
    assert committed(broker, topic)[0] in ((40, 41) if reads_the_rest else (1,))


def test_a_group_stops_at_a_schema_that_the_registry_lacks(cli, broker):
    topic = filled_topic(broker, 0)
    cli.produce(
        topic, b"plain\n" + b"".join(b"\0\0\0\0%c%d\n" % (1 + (number == 4), number) for number in range(6))
    )
    with OneSchemaRegistry() as registry:
        registry.unknown_id = 2
        arguments = (
            "consume",
            topic,
            "-g",
            topic,
            "-o",
            ":end",
            "-f",
            "value",
            "--use-schema-registry=value",
        )
        arguments += ("-X", f"registry.hosts={registry.address}")
        stdout, stderr = cli(*arguments, status=1)
        assert stdout.split() == [b"plain", b"0", b"1", b"2", b"3"]
        assert f"--to-offset {topic}/0=6" in stderr
        registry.error_code = 404  # any other HTTP server
        assert "registry.hosts" in cli(*arguments, status=5)[1]
        registry.unknown_id = None
        assert cli(*arguments)[0].split() == [b"4", b"5"]


def test_a_group_commits_nothing_after_the_limit_of_a_partition(cli, broker):
    topic = filled_topic(broker, 100, partitions=2)
    stdout, _ = cli(
        "consume", topic, "-g", topic, "--num-per-partition", "3", "-G", "!v:^[01]$", "-f", "value"
    )
    assert sorted(complete_lines(stdout)) == [2, 3, 4, 5, 6, 7]
    assert committed(broker, topic, 2) == [4, 4]


@pytest.mark.parametrize("balancer", ["cooperative-sticky", "range"])
def test_draining_a_group_commits_past_transaction_markers(cli, broker, balancer):
    topic = filled_topic(broker, 2, partitions=3, transactional=True)
    drain = ("-g", topic, "-b", balancer, "-f", "value")
    assert sorted(complete_lines(cli.consume(topic, *drain))) == [0, 1]
    wait_until(lambda: cli.consume(topic, *drain) == b"" and committed(broker, topic, 3) == [2, 2, 0])


def test_exec_commits_up_to_the_first_failure(cli, broker):
    topic = filled_topic(broker, 5)
    arguments = ("consume", topic, "-g", topic, "-o", ":end", "-f", "value", "--exec")
    stdout, stderr = cli(*arguments, 'read v; test "$v" != 3 && echo "$RECORD_OFFSET=$v"', status=1)
    assert stdout == b"0=0\n1=1\n2=2\n"
    assert f"failed for {topic}/0 at offset 3" in stderr
    assert cli(*arguments, "cat")[0] == b"3\n4\n"


def test_a_failed_command_without_a_group_names_the_way_to_ignore_failures(cli, broker):
    assert "|| true" in cli("consume", filled_topic(broker, 1), "--exec", "false", status=1)[1]


def test_a_group_started_at_the_end_commits_its_start_but_not_a_failed_record(cli, broker):
    topic = filled_topic(broker, 5)
    with consuming(cli, topic, "-g", topic, "-o", "end", "--exec", "false") as process:
        wait_until(lambda: committed(broker, topic) == [5])
        produce(broker, topic, [5])
        assert process.wait(WAIT_SECONDS_MAX) == 1
    assert committed(broker, topic) == [5]


@pytest.mark.soak
def test_sigterm_stops_a_hanging_command_without_committing_its_record(cli, broker):
    topic = filled_topic(broker, 2)
    command = 'echo "at $RECORD_OFFSET"; test "$RECORD_OFFSET" = 0 || sleep 600'
    with consuming(cli, topic, "-g", topic, "--exec", command) as process:
        read_until(process.stdout, b"at 1")
        process.terminate()
        process.communicate(timeout=WAIT_SECONDS_MAX)
    assert (process.returncode, committed(broker, topic)) == (143, [1])


def test_idle_timeout_does_not_expire_while_waiting_for_a_killed_member(cli, broker):
    topic = filled_topic(broker, 1)
    with consuming(cli, topic, "-g", topic, "-f", "value", *SHORT_SESSION) as process:
        read_until(process.stdout, b"0\n")
    produce(broker, topic, [7])
    stdout, _ = cli("consume", topic, "-g", topic, "-f", "value", "--idle-timeout", "100ms")
    assert stdout.endswith(b"7\n")


@pytest.mark.parametrize("balancer", ["cooperative-sticky", pytest.param("range", marks=pytest.mark.soak)])
def test_two_members_drain_a_group_together(cli, broker, balancer):
    topic = filled_topic(broker, 600, partitions=4)
    arguments = (topic, "-g", topic, "-o", ":end", "-b", balancer, "-f", "value", *SHORT_SESSION)
    with consuming(cli, *arguments, "--exec", "cat; sleep 0.02") as first:
        output = read_until(first.stdout, b"\n")
        second, _ = cli("consume", *arguments)
        assert committed(broker, topic, 4) == [150] * 4
        rest, warnings = first.communicate(timeout=WAIT_SECONDS_MAX)
    assert first.returncode == 0
    assert b"has not responded" not in warnings
    assert set(complete_lines(output + rest + second)) == set(range(600))


@pytest.mark.parametrize("has_end", [True, False])
@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g {}"])
def test_records_trimmed_during_a_read_fail_it(cli, broker, flags, has_end):
    """The topic is larger than what the consumer prefetches. A read without an end stops, to report the loss."""
    topic = filled_topic(broker, 800, width=100_000)
    arguments = (topic, "-o", ":end" if has_end else "start", "-f", "value", *flags.format(topic).split())
    with consuming(cli, *arguments) as process:
        wait_until_full(process.stdout)
        cli("trim-prefix", topic, "-o", "799", "--no-confirm")
        stdout, stderr = process.communicate(timeout=WAIT_SECONDS_MAX)
    assert process.returncode == 1
    assert b"records were deleted before they were read" in stderr
    assert stdout.endswith(b"0799\n") == has_end
    assert b"offsets %d to 798 of" % (stdout.count(b"\n") - has_end) in stderr
    if "-g" in flags:
        assert committed(broker, topic) == [799 + has_end]


@pytest.mark.parametrize(("start", "remaining"), [(4, b"4\n"), (5, b"")])
def test_deleted_unread_records_fail_only_the_next_consume_of_the_group(cli, broker, start, remaining):
    topic = filled_topic(broker, 5)
    arguments = ("consume", topic, "-g", topic, "-o", ":end", "-f", "value")
    cli(*arguments, "-n", "2")
    cli("trim-prefix", topic, "-o", str(start), "--no-confirm")
    stdout, stderr = cli(*arguments, status=1)
    assert stdout == remaining
    assert f"{start - 2} offsets were skipped" in stderr
    assert cli(*arguments) == (b"", "")


def test_a_deleted_start_offset_is_refused(cli, broker):
    topic = filled_topic(broker, 5)
    cli("trim-prefix", topic, "-o", "4", "--no-confirm")
    for command in (("consume", topic), ("query", f"from {topic}")):
        stdout, stderr = cli(*command, "-o", "2:end", status=1)
        assert stdout == b""
        assert f"offsets 2 to 3 of {topic}/0 have been deleted" in stderr
    assert cli("consume", topic, "-o", "0:end", "-f", "value") == (b"4\n", "")


def test_a_following_member_commits_past_transaction_markers(cli, broker):
    topic = filled_topic(broker, 3, transactional=True)
    with consuming(cli, topic, "-g", topic, stdout=subprocess.DEVNULL):
        wait_until(lambda: committed(broker, topic) == [4], "a commit past the marker")


def test_a_member_with_another_balancer_gets_a_hint(cli, broker):
    topic = filled_topic(broker, 1)
    with consuming(cli, topic, "-g", topic, "-b", "range", "-f", "value") as member:
        read_until(member.stdout, b"\n")
        _, stderr = cli("consume", topic, "-g", topic, status=1)
    assert "pass --balancer" in stderr


def test_sighup_waits_for_the_exec_command_and_commits_its_record(cli, broker, on_hangup):
    topic = filled_topic(broker, 3)
    on_hangup(signal.SIG_DFL)
    command = "kill -HUP $PPID; sleep 0.2; kill -HUP $PPID"
    with consuming(cli, topic, "-g", topic, "--exec", command) as consumer:
        _, errors = consumer.communicate(timeout=WAIT_SECONDS_MAX)
    assert consumer.returncode == 129, errors
    assert committed(broker, topic) == [1]


def test_a_closed_pipe_is_not_a_failure_of_the_command(cli, broker):
    topic = filled_topic(broker, 1)
    with consuming(cli, topic, "-g", topic, "--exec", "yes") as process:
        read_until(process.stdout, b"y")
        process.stdout.close()
        assert process.wait(WAIT_SECONDS_MAX) == 141
    assert committed(broker, topic) == [0]


def test_a_deleted_topic_is_an_error_despite_idle_timeout(cli, broker):
    topic = filled_topic(broker, 1)
    delete = f"{shlex.quote(sys.executable)} -m rpk.cli.main topic delete {topic}"
    _, stderr = cli("consume", topic, "--idle-timeout", "100ms", "--exec", delete, status=5)
    assert f"topic {topic} was deleted while it was being read" in stderr


@pytest.mark.soak
@pytest.mark.parametrize("flags", [(), ("-g", "g"), ("--print-control-records",)])
def test_a_deleted_topic_ends_the_read(cli, broker, flags):
    topic = filled_topic(broker, 1)
    with consuming(cli, topic, "-f", "value", *flags) as process:
        read_until(process.stdout, b"0\n")
        cli("delete", topic)
        _, stderr = process.communicate(timeout=WAIT_SECONDS_MAX)
    assert process.returncode == 5, stderr
    assert topic.encode() in stderr


def test_a_dead_broker_is_an_error_despite_idle_timeout(invoke, broker, monkeypatch):
    monkeypatch.setattr(monitor, "OUTAGE_S", 1.0)
    topic = filled_topic(broker, 1)
    kill = f"kill -KILL {broker.pid}"
    result = invoke(
        "topic",
        "consume",
        topic,
        "-X",
        f"brokers={broker.bootstrap}",
        "--idle-timeout",
        "200ms",
        "--exec",
        kill,
    )
    broker.kill()
    broker.start()
    assert result.status == 3
    assert "the records have been unavailable for 1s" in result.stderr
    assert broker.bootstrap in result.stderr


@pytest.mark.soak
@pytest.mark.parametrize("flags", [(), ("-g", "following"), ("--print-control-records",)])
def test_a_following_consumer_survives_a_slow_restart(cli, broker, flags):
    topic = filled_topic(broker, 1)
    with consuming(cli, topic, "-f", "value", *flags) as process:
        read_until(process.stdout, b"0\n")
        with outage(broker):
            read_until(process.stderr, b"retrying for up to")
            time.sleep(8)
        read_until(process.stderr, b"available again")
        produce(broker, topic, [7])
        read_until(process.stdout, b"7\n")


def test_ctrl_c_ends_the_line_on_a_terminal(cli, broker):
    controller, terminal = pty.openpty()
    with (
        open(controller, "rb", buffering=0) as screen,
        open(terminal, "wb") as stderr,
        consuming(cli, filled_topic(broker, 1), "-f", "value", stderr=stderr) as process,
    ):
        read_until(process.stdout, b"0\n")
        process.send_signal(signal.SIGINT)
        assert process.wait(WAIT_SECONDS_MAX) == 130
        assert read_until(screen, b"\n").endswith(b"\r\n")


@pytest.mark.parametrize("seed", seeds(1, soak=12))
def test_no_record_is_missing_over_reruns_with_signals_stalls_and_broker_kills(
    cli, broker, monkeypatch, seed
):
    rng = random.Random(seed)
    width = rng.choice([100, 1000, 6000])
    count = 3_000_000 // width
    topic = filled_topic(broker, count, partitions=3, width=width)
    arguments = (topic, "-g", topic, "-o", ":end", "-f", "value", *SHORT_SESSION)
    arguments += ("-b", rng.choice(["cooperative-sticky", "range"]))
    faults = ["broker", signal.SIGKILL, rng.choice([signal.SIGTERM, signal.SIGINT])]
    rng.shuffle(faults)
    printed = set()
    for fault in faults:
        monkeypatch.setitem(cli.environment, "PYTHONUNBUFFERED", rng.choice(["", "1"]))
        with consuming(cli, *arguments) as process:
            watchdog = threading.Timer(2 * WAIT_SECONDS_MAX, process.kill)
            watchdog.start()
            output = b""
            for step in range(2):
                for _ in range(rng.randint(1, 6)):
                    output += process.stdout.read(rng.randint(1, 60_000))
                    time.sleep(rng.choice([0, 0, 0.05, 0.4]))
                if fault == "broker" and step == 0:
                    with outage(broker):
                        output += process.stdout.read(rng.randint(1, 60_000))
            watchdog.cancel()
            number = signal.SIGTERM if fault == "broker" else fault
            process.send_signal(number)
            if rng.random() < 0.5:
                process.wait(WAIT_SECONDS_MAX)  # the reader stays stalled
            rest, stderr = process.communicate(timeout=WAIT_SECONDS_MAX)
        # After a broker kill, the last commit may fail.
        assert process.returncode in (128 + number, -number) or (
            fault == "broker" and b"cannot commit" in stderr
        ), stderr
        printed.update(complete_lines(output + rest))
        for partition, offset in enumerate(committed(broker, topic, 3)):
            assert printed >= set(range(partition, 3 * offset, 3))
    printed.update(complete_lines(cli("consume", *arguments)[0]))
    assert printed == set(range(count))
    assert sum(committed(broker, topic, 3)) == count


def test_timeout_stops_exec_between_records(cli, broker):
    topic = filled_topic(broker, 200)
    out, _ = cli(
        "consume", topic, "-o", ":end", "-f", "value", "--timeout", "1s", "--exec", "cat; sleep 0.1", status=3
    )
    assert len(out.split()) <= 11


def test_the_printed_command_skips_a_failing_record(cli, broker):
    topic = filled_topic(broker, 3)
    arguments = ("consume", topic, "-g", topic, "-o", ":end", "-f", "value", "--exec", "grep -v 0")
    _, error = cli(*arguments, status=1)
    subprocess.run(
        [cli.forked_program, *shlex.split(error.rpartition(": rpk ")[2])], env=cli.environment, check=True
    )
    assert cli(*arguments)[0].split() == [b"1", b"2"]


@pytest.mark.parametrize("seed", seeds(1, soak=8))
def test_only_finished_work_is_committed_over_ctrl_c_and_registry_outages(cli, broker, seed):
    rng, count = random.Random(seed), 12
    topic = filled_topic(broker, 0)
    with OneSchemaRegistry() as registry:
        flags = ("-X", f"registry.hosts={registry.address}", "-X", "globals.retry_timeout=200ms")
        cli.produce(topic, b"".join(b"\0\0\0\0\1%d\n" % number for number in range(count)))
        arguments = (
            topic,
            "-g",
            topic,
            "-o",
            ":end",
            "-f",
            "value",
            "--use-schema-registry=value",
            *flags,
            "--exec",
        )
        handled = []
        for fault in rng.sample(["registry", signal.SIGINT, signal.SIGTERM], 3):
            registry.is_available = fault != "registry"
            pause = f"[ $RECORD_OFFSET != {len(handled) + rng.randrange(4)} ] || sh -c 'echo busy >&2; exec sleep 60'"
            with consuming(
                cli, *arguments, f"trap 'exit 0' INT TERM; {pause}; cat", start_new_session=True
            ) as process:
                if registry.is_available:
                    read_until(process.stderr, b"busy")
                    os.killpg(process.pid, fault)
                handled += process.communicate(timeout=WAIT_SECONDS_MAX)[0].split()
            assert process.returncode == (128 + fault if registry.is_available else 3)
            assert max(committed(broker, topic)[0], 0) == len(handled)
        registry.is_available = True
        handled += cli("consume", *arguments, "cat")[0].split()
    assert handled == [b"%d" % number for number in range(count)]


@pytest.mark.parametrize(
    ("layout", "status"),
    [("out.json", 2), ("/tmp/dump", 2), ("", 0), (".", 0), (r"out.json\n", 0), ("%k.json", 0)],
)
def test_layout_that_is_only_a_file_name_is_refused(rpk, new_topic, layout, status):
    topic = new_topic()
    produced = rpk.produce(topic, b"v\n", "-o", layout, status=status)
    consumed = rpk("consume", topic, "-o", ":end", "-f", layout, status=status)
    assert ["not a file" in stderr for _, stderr in (produced, consumed)] == [bool(status)] * 2
    assert len(rpk.items(topic)) == (0 if status else 1)
