"""`rpk topic consume` against a real broker."""

import json
import os
import pty
import signal
import subprocess
import sys

import pytest


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("offset", "expected"),
    [
        (":end", "0123456789"), ("start:end", "0123456789"), ("7:end", "789"), ("+8:end", "89"), ("-3:end", "789"), ("2:5", "234"),
        ("2-5", "234"), (":2", "01"), ("@1000000000007:end", "789"), ("@1000000000002:1000000000004", "23"),
        ("@:1000000000002", "01"), ("@-1h:end", ""), ("@2001-09-09T01:46:40.008Z:end", "89"), ("20:end", ""), ("0:500", "0123456789"), (":100", "0123456789"),
        ("8-20", "89"), ("20:30", ""),
    ],
)  # fmt: skip
def test_ranges(rpk, numbers, offset, expected):
    stdout, stderr = rpk("consume", numbers, "-o", offset, "-f", "%v")
    assert stdout.decode() == expected
    assert stderr == ("" if expected else "no records in this range\n")


@pytest.mark.smoke
def test_a_time_range_is_searched_to_the_end_of_the_log(rpk, new_topic):
    topic, times = new_topic(), "1000000000000:1000000001000"
    data = b"".join(b"%d %b\n" % (10**12 + 1000 * second, b"x" * 600_000) for second in (*range(80), 0))
    rpk.produce(topic, data, "-f", r"%d %v\n", "-z", "none", "-o", "")
    for count, *flags in ((2,), (1, "--full-scan=false")):
        assert rpk("consume", topic, "-o", f"@{times}", "-f", "%p", *flags) == (b"0" * count, "")
        assert rpk("consume", topic, "-o", f"@{times}", "-f", "%[", *flags) == (
            b"0" * count,
            "",
        )  # reads batches
        rows, _ = rpk("query", f"select count(*) from {topic}", "-o", f"@{times}", "--no-headers", *flags)
        report, _ = rpk("analyze", topic, "-t", times, "--format", "json", *flags)
        assert int(rows) == json.loads(report)["summary"]["batches_per_second"] == count


@pytest.mark.smoke
def test_the_search_passes_records_from_a_time_when_the_broker_set_the_timestamps(rpk, new_topic):
    topic = new_topic()
    arguments = ("consume", topic, "-o", "@1000000000000:1000000000001", "-f", "%v")
    for kind, value in (("CreateTime", "a"), ("LogAppendTime", "b"), ("CreateTime", "c")):
        rpk("alter-config", topic, "--set", f"message.timestamp.type={kind}")
        rpk.produce(topic, f"1000000000000 {value}\n".encode(), "-f", r"%d %v\n")
    assert rpk(*arguments)[0] == b"ac"


@pytest.mark.smoke
@pytest.mark.parametrize(("kind", "is_searched"), [("CreateTime", True), ("LogAppendTime", False)])
def test_the_search_shows_its_progress_unless_the_broker_sets_the_timestamps(
    invoke, rpk, new_topic, monkeypatch, kind, is_searched
):
    monkeypatch.setattr("rpk.topic.consume.output.IDLE_HINT_S", 0)
    monkeypatch.setattr("rpk.out.progress.PLAIN_LINE_S", 0)
    topic = new_topic()
    rpk("alter-config", topic, "--set", f"message.timestamp.type={kind}")
    rpk.produce(topic, b"x\n" * 10_000)
    done = invoke("topic", "consume", topic, "-o", "@:1000000000000", "-X", f"brokers={rpk.brokers}")
    assert (done.status, done.stdout) == (0, "")
    assert ("0 of 10000 searched for the time range" in done.stderr) == is_searched


@pytest.mark.smoke
def test_the_last_record_does_not_wait_for_a_fetch_at_the_end(rpk, numbers):
    arguments = ("-o", "-1", "-n", "1", "-f", "%v", "--fetch-max-wait", "2m", "--timeout", "20s")
    assert rpk("consume", numbers, *arguments) == (b"9", "")


@pytest.mark.smoke
def test_a_time_range_has_exactly_its_records_when_timestamps_are_out_of_order(rpk, new_topic):
    topic, times = new_topic(), "@1000000000003:1000000000006"
    data = "".join(f"{1_000_000_000_000 + number} {number}\n" for number in (0, 8, 3, 1, 9, 5, 6, 4))
    rpk.produce(topic, data.encode(), "-f", r"%d %v\n", "-o", "")
    assert rpk("consume", topic, "-o", times, "-f", "%v") == (b"354", "")
    assert rpk("query", f"select count(*) from {topic}", "-o", times, "--no-headers")[0].strip() == b"3"


@pytest.mark.smoke
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["-n", "3"], "012"), (["-o", "-2", "-n", "1"], "8"), (["--tail", "2", "-o", ":end"], "89"),
        (["--tail", "3", "-n", "2"], "78"), (["--num-per-partition", "4"], "0123"), (["--idle-timeout", "300ms"], "0123456789"),
        (["-o", "end", "--idle-timeout", "300ms"], ""), (["-o", "end", "--tail", "1", "-n", "1"], "9"),
        (["-o", ":end", "--filter-value", "[3-5]"], "345"), (["-o", ":end", "-G", "!v:[0-7]"], "89"),
        (["-n", "2", "-G", "v:[5-9]"], "56"), (["-o", ":end", "--filter-key", "k1", "-G", "v:1"], "1"),
        (["-o", ":end", "-p", "0"], "0123456789"),
    ],
)  # fmt: skip
def test_limits_and_filters(rpk, numbers, arguments, expected):
    stdout, stderr = rpk("consume", numbers, "-f", "%v", *arguments)
    assert stdout.decode() == expected
    if "-G" in arguments and "-n" not in arguments:
        assert f"matched {len(expected)} of 10 records scanned" in stderr


@pytest.mark.smoke
@pytest.mark.parametrize("deadline", [["--timeout", "1s"], ["--idle-timeout", "500ms"]])
def test_timeout_before_the_requested_count_exits_3(rpk, numbers, deadline):
    stdout, stderr = rpk("consume", numbers, "-o", "7", "-n", "5", "-f", "%v", *deadline, status=3)
    assert stdout == b"789"
    assert "timed out after reading 3 of 5 records" in stderr
    assert rpk("consume", numbers, "-o", "7", "-f", "%v", *deadline) == (b"789", "")


@pytest.mark.smoke
def test_default_is_pretty_json(rpk, numbers):
    stdout, _ = rpk("consume", numbers, "-n", "1")
    assert stdout.decode() == (
        f'{{\n  "topic": "{numbers}",\n  "key": "k0",\n  "value": "0",\n  "timestamp": 1000000000000,\n'
        '  "partition": 0,\n  "offset": 0\n}\n'
    )


@pytest.mark.smoke
def test_one_line_json_three_ways(rpk, numbers):
    expected = rpk.consume(numbers, "-f", "ndjson")
    assert rpk.consume(numbers, "--no-pretty-print") == expected
    assert json.loads(expected.splitlines()[9]) == {
        "topic": numbers, "key": "k9", "value": "9", "timestamp": 1000000000009, "partition": 0, "offset": 9,
    }  # fmt: skip


@pytest.mark.smoke
def test_meta_only(rpk, numbers):
    item = rpk.items(numbers, "--meta-only")[0]
    assert item["value_size"] == 1
    assert "value" not in item


@pytest.mark.smoke
def test_layout_prints_batch_level_fields(rpk, numbers):
    stdout = rpk.consume(
        numbers, "-f", r"%o %v %[ %| %] %a{compression} %a{timestamp-type} %e\n", "--print-control-records"
    )
    lines = stdout.decode().splitlines()
    assert len(lines) == 10
    assert lines[9].startswith("9 9 0 10 10 ")


@pytest.mark.smoke
def test_several_topics_and_partitions(rpk, new_topic):
    first, second = new_topic(3), new_topic()
    for partition in range(3):
        rpk.produce(first, b"%d\n" % partition, "-p", str(partition), "-o", "")
    rpk.produce(second, b"x\n", "-o", "")
    both = rpk("consume", first, second, "-o", ":end", "-f", r"%v\n")[0]
    assert sorted(both.split()) == [b"0", b"1", b"2", b"x"]
    assert sorted(rpk.consume(first, "-p", "0,2", "-f", r"%v\n").split()) == [b"0", b"2"]
    assert rpk.consume(f"({first[:-1]}.|nothing)", "-r", "-p", "1", "-f", "%v") == b"1"
    rpk("consume", first, "-p", "7", status=5)
    assert set(rpk("consume", "*", "-r", "-o", ":end", "-f", r"%t\n")[0].decode().split()) >= {first, second}


@pytest.mark.smoke
def test_missing_topic_exits_5_with_a_suggestion(rpk, numbers):
    _, stderr = rpk("consume", numbers[:-1], status=5)
    assert f"did you mean {numbers}?" in stderr
    rpk("consume", "-r", "no-topic-has-this-name.*", status=5)


@pytest.mark.parametrize(
    "arguments",
    [
        ["-o", "9:3"], ["-o", "x"], ["-f", "%q"], ["-f", "%h"], ["-G", "x:y"], ["-p", "a"], ["-b", "best"], ["-b", "sticky"],
        ["-n", "-1"], ["--tail", "0"], ["--tail", "3", "-o", "5"], ["-g", "g", "-p", "1"], ["-g", "g", "-o", ":5"],
        ["-g", "g", "-o", "5"], ["-g", "g", "-f", "%x"], ["--fetch-max-bytes", "0"], ["--use-schema-registry=header"],
        ["--idle-timeout", "soon"],
        ["-f", "yaml"], ["--exec", " "], ["--session-timeout", "0"],
    ],
)  # fmt: skip
def test_invalid_flags_are_rejected_before_connecting(invoke, arguments):
    result = invoke("topic", "consume", "t", "-X", "brokers=127.0.0.1:1", *arguments)
    assert (result.status, result.stdout) == (2, "")
    assert result.stderr.startswith("error: ")


@pytest.mark.smoke
def test_groups_commit_what_was_printed(rpk, numbers):
    group = f"group-of-{numbers}"
    assert rpk("consume", numbers, "-g", group, "-n", "4", "-f", "%v")[0] == b"0123"
    assert rpk("consume", numbers, "-g", group, "-n", "3", "-f", "%v")[0] == b"456"
    assert (
        rpk("consume", numbers, "-g", group, "--idle-timeout", "2s", "-f", "%v", "-b", "cooperative-sticky")[
            0
        ]
        == b"789"
    )


@pytest.mark.smoke
def test_closed_stdout_exits_141_silently(rpk, numbers):
    process = rpk.start("consume", numbers, "-f", r"%v\n")
    assert process.stdout.readline() == b"0\n"
    process.stdout.close()
    assert process.wait(20) == 141
    assert process.stderr.read() == b""
    process.stderr.close()
    process.stdin.close()


@pytest.mark.smoke
@pytest.mark.parametrize(("number", "status"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_signal_exits_silently_with_128_plus_its_number(rpk, numbers, number, status):
    process = rpk.start("consume", numbers, "-g", f"signal-{numbers}-{status}", "-f", r"%v\n")
    for expected in range(10):
        assert process.stdout.readline() == b"%d\n" % expected
    process.send_signal(number)
    stdout, stderr = process.communicate(timeout=20)
    assert (process.returncode, stdout, stderr) == (status, b"", b"")


@pytest.mark.smoke
def test_records_are_printed_as_they_come(rpk, new_topic):
    topic = new_topic()
    process = rpk.start("consume", topic, "-f", r"%v\n")
    rpk.produce(topic, b"now\n", "-o", "")
    assert process.stdout.readline() == b"now\n"
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=20)
    assert process.returncode == 130


@pytest.mark.smoke
def test_translate(rpk, numbers):
    stdout, stderr = rpk("consume", numbers, "-o", ":3", "--translate", "sed s/^/v/", "-f", r"%o %v\n")
    assert stdout == b"0 v0\n1 v1\n2 v2\n"
    stdout, stderr = rpk("consume", numbers, "-o", ":3", "--translate", "grep -v 1", "-f", "ndjson", status=1)
    assert [json.loads(line)["value"] for line in stdout.splitlines()] == ["0"]
    assert "at offset 1" in stderr


@pytest.mark.smoke
def test_terminals_get_no_control_bytes(rpk, new_topic):
    topic = new_topic()
    rpk.produce(topic, b"\x1b[2Jwiped\n", "-o", "")
    for arguments, expected in (([], b"\\x1b[2Jwiped"), (["--raw"], b"\x1b[2Jwiped")):
        controller, terminal = pty.openpty()
        subprocess.run(
            [sys.executable, "-m", "rpk.cli.main", "topic", "consume", topic, "-o", ":end", "-f", r"%v\n", *arguments],
            env=rpk.environment, stdin=subprocess.DEVNULL, stdout=terminal, stderr=subprocess.DEVNULL, timeout=60, check=True,
        )  # fmt: skip
        os.close(terminal)
        assert os.read(controller, 1000).rstrip(b"\r\n") == expected
        os.close(controller)
