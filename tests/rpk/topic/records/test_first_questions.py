"""The examples in the help of `produce` and `consume` that answer common questions give the right results."""

import random
import subprocess

import pytest

from rpk.topic import produce
from rpk.topic.consume import command as consume

pytestmark = pytest.mark.smoke


@pytest.fixture
def example(rpk, tmp_path):
    """Return a function that runs the example with these words in its description, on a topic."""

    def run(words, topic):
        (line,) = (line for line, text in (*produce.EXAMPLES, *consume.EXAMPLES) if words in text)
        line = line.replace("orders", topic).replace("images", topic).replace("rpk", str(rpk.forked_program))
        command = ["bash", "-o", "pipefail", "-c", line]
        done = subprocess.run(command, cwd=tmp_path, env=rpk.environment, capture_output=True, timeout=60)
        assert (done.returncode, done.stderr) == (0, b"")
        return done.stdout

    return run


def test_counting_skips_transaction_markers_and_line_breaks(rpk, new_topic, example):
    topic = new_topic(3)
    rpk.produce(topic, b"a\nb|c|d|", "-f", "%v|", "--transactional-id", topic)
    assert int(example("count the records", topic)) == 3


def test_the_last_ten_are_the_newest_of_all_partitions(rpk, new_topic, example):
    topic = new_topic(3)
    data = "".join(f"{10**12 + number} {min(number % 5, 2)} {number}\n" for number in range(60))
    rpk.produce(topic, data.encode(), "-f", r"%d %p %v\n")
    assert [int(line.split()[1]) for line in example("last ten", topic).splitlines()] == list(range(50, 60))


def test_a_binary_file_survives_the_round_trip(rpk, new_topic, example, tmp_path):
    topic, file = new_topic(), tmp_path / "logo.png"
    data = b"\x89PNG\r\n" + random.Random(1).randbytes(300_000) + b"\n"
    file.write_bytes(data)
    example("a whole file", topic)
    file.unlink()
    example("binary value", topic)
    assert file.read_bytes() == data


def test_the_tombstone_is_written(rpk, new_topic, example):
    topic = new_topic()
    example("tombstone", topic)
    assert [(each["key"], "value" in each) for each in rpk.items(topic)] == [("user-1", False)]


@pytest.mark.parametrize("flags", [(), ("--dry-run",)])
def test_a_tombstone_without_input_fails(rpk, new_topic, flags):
    topic = new_topic()
    assert "echo |" in rpk.produce(topic, b"", "-k", "user-1", "-Z", *flags, status=1)[1]
    rpk.produce(topic, b"", "-k", "default", "-Z", "-f", "json", *flags)
