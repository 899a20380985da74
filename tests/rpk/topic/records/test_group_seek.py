"""`rpk group seek` with offsets that come from the command line, a file or another group."""

import json
import subprocess

import pytest

from rpk.client.kafka.leaders import Leaders
from rpk.out.errors import TransientError

pytestmark = pytest.mark.integration


def group(rpk, *arguments):
    command = [rpk.forked_program, "group", *arguments]
    return subprocess.run(
        command, env=rpk.environment, capture_output=True, text=True, timeout=60, check=True
    )


def seek(rpk, name, *arguments):
    result = group(rpk, "seek", name, "--allow-new-topics", "--format", "json", *arguments)
    return [row["current_offset"] for row in json.loads(result.stdout)], result.stderr


def test_a_target_past_the_end_is_refused(rpk, new_topic, invoke, monkeypatch, tmp_path):
    topic, rows = new_topic(2), tmp_path / "rows"
    seek(rpk, f"{topic}-ahead", "--to-offset", f"{topic}/0=11")
    rpk.produce(topic, b"v\n" * 10, "-p", "0")
    seek(rpk, topic, "--to-offset", f"{topic}/0=1,{topic}/1=0")
    rows.write_text(f"{topic} 1 0\n{topic} 0 11\n")
    monkeypatch.setenv("RPK_BROKERS", rpk.environment["RPK_BROKERS"])
    slips = {
        "--to": "@1h",
        "--to-offset": f"{topic}/0=11",
        "--to-file": rows,
        "--to-group": f"{topic}-ahead",
        "--shift-by": "10",
    }
    for slip in slips.items():
        for flags in ((), ("--dry-run",)):
            result = invoke("group", "seek", topic, *slip, *flags)
            assert (result.status, result.stdout) == (2, "")
            assert ("in the future" if slip[0] == "--to" else "past the end") in result.stderr
    assert seek(rpk, topic, "--shift-by", "0")[0] == [1, 0]
    monkeypatch.setenv("RPK_COMPAT", "rpk")
    for slip in slips.items():
        assert invoke("group", "seek", topic, *slip).status == 0


def test_an_offset_before_the_start_becomes_the_start(rpk, new_topic):
    topic = new_topic()
    rpk.produce(topic, b"v\n" * 10)
    assert seek(rpk, topic, "--to-offset", f"{topic}/0=10") == ([10], "")
    seek(rpk, topic, "--to-offset", f"{topic}/0=1")
    rpk("trim-prefix", topic, "-o", "4", "--no-confirm")
    assert seek(rpk, f"{topic}-copy", "--to-group", topic, "--dry-run")[0] == [4]


def test_the_csv_of_describe_restores_the_offsets(rpk, new_topic, tmp_path):
    topic, saved = new_topic(2), tmp_path / "saved.csv"
    rpk.produce(topic, b"v\n" * 10, "-p", "1")
    seek(rpk, topic, "--to-offset", f"{topic}/1=7")
    for flags in ((), ("-c",)):
        saved.write_text(group(rpk, "describe", topic, "--format", "csv", *flags).stdout)
        assert seek(rpk, f"{topic}-restored", "--to-file", saved) == ([7], "")


def test_offsets_can_be_restored_before_the_records(rpk, new_topic):
    topic = new_topic()
    assert seek(rpk, topic, "--to-offset", f"{topic}/0=7") == ([7], "")


def test_a_seek_does_not_wait_for_a_partition_leader(rpk, new_topic, invoke, monkeypatch):
    topic, lookups = new_topic(), []

    def leaderless(_client, keys, _metadata=None):
        lookups.append(keys)
        return Leaders({}, dict.fromkeys(keys, TransientError("no leader")), frozenset(), frozenset())

    # In this order, because a first import of the command would keep the patched function.
    for module in ("rpk.group.seek", "rpk.client.kafka.leaders"):
        monkeypatch.setattr(f"{module}.find_leaders", leaderless)
    monkeypatch.setenv("RPK_BROKERS", rpk.environment["RPK_BROKERS"])
    result = invoke("group", "seek", topic, "--allow-new-topics", "--to-offset", f"{topic}/0=0")
    assert (result.status, result.stderr, len(lookups)) == (0, "", 1)
    forward = invoke("group", "seek", topic, "--to-offset", f"{topic}/0=5")
    assert forward.status == 3
    assert "cannot check offset 5" in forward.stderr


def test_shift_moves_the_selected_commits_within_their_partitions(rpk, new_topic):
    topic = new_topic(3)
    rpk.produce(topic, b"0 v\n1 v\n2 v\n" * 10, "-f", r"%p %v\n")
    seek(rpk, topic, "--to-offset", f"{topic}/0=3,{topic}/1=7")
    assert seek(rpk, topic, "--shift-by", "1", "--topics", f"{topic}:1") == ([8], "")
    assert seek(rpk, topic, "--shift-by", "2", "--dry-run")[0] == [5, 10]
    offsets, warning = seek(rpk, topic, "--shift-by", "-4", "--topics", topic)
    assert offsets == [0, 4]
    assert f"offset -1 is before the start of {topic}/0" in warning
    with pytest.raises(subprocess.CalledProcessError) as raised:
        seek(rpk, topic, "--shift-by", "1", "--topics", f"{topic}:1,2")
    assert f"no committed offset to shift for {topic}/2" in raised.value.stderr
    assert seek(rpk, topic, "--to", "end", "--topics", f"{topic}:0") == ([10], "")
    assert seek(rpk, topic, "--shift-by", "0") == ([10, 4], "")
    assert seek(rpk, topic, "--shift-by", "1")[0] == [10, 5], "a partition without lag stays at its end"


def test_shift_over_a_transaction_marker_warns(rpk, new_topic):
    topic = new_topic()
    for value in (b"good\n", b"bad\n"):
        rpk.produce(topic, value, "--transactional-id", topic)
    seek(rpk, topic, "--to-offset", f"{topic}/0=1")
    offsets, warning = seek(rpk, topic, "--shift-by", "1")
    assert offsets == [2]
    assert f"passes no record of {topic}/0" in warning
    assert "passes no record" in seek(rpk, topic, "--shift-by", "-1", "--dry-run")[1]
    assert seek(rpk, topic, "--shift-by", "1") == ([3], "")


def test_lists_of_partitions_split_at_line_breaks(rpk, new_topic):
    topic = new_topic(3)
    assert seek(rpk, topic, "--to-offset", f"{topic}/0=1\r\n{topic}/1=2\r")[0] == [1, 2]
    assert seek(rpk, topic, "--to", "end", "--topics", f"{topic}:0,1\r\n{topic}:2\r")[0] == [0, 0, 0]
    with pytest.raises(subprocess.CalledProcessError) as raised:
        seek(rpk, topic, "--shift-by", "1", "--topics", f"{topic}/0")
    assert "has no slash" in raised.value.stderr
    assert "a,b:0,1" in raised.value.stderr
