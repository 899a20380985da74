"""A read without an end follows added partitions and new matching topics."""

import signal
from contextlib import closing, contextmanager

import pytest

from rpk.client.kafka.client import connect
from rpk.client.records.cluster import Cluster
from rpk.client.records.librdkafka import ConsumerOptions
from rpk.config.run import Run
from rpk.topic.consume.probe import Prober, Report
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration


@contextmanager
def reading(rpk, path, *arguments):
    """Yield the process once it has printed a record."""
    with path.open("wb") as output, rpk.start("consume", *arguments, "-f", "value", stdout=output) as reader:
        try:
            wait_until(path.read_text)
            yield reader
        finally:
            reader.kill()


def grow(rpk, topic):
    rpk("add-partitions", topic, "--num", "1")
    rpk("create", f"{topic}-new", f"other-{topic}")
    rpk.produce(topic, b"added\n", "-p", "1")
    rpk.produce(f"{topic}-new", b"matched\n")
    rpk.produce(f"other-{topic}", b"unrelated\n")


def subscriptions(rpk, group):
    with connect(Run(environment=rpk.environment), timeout_s=WAIT_SECONDS_MAX) as client:
        [description] = client.groups.describe([group])
    return description.state, [list(member.topics) for member in description.members]


@pytest.fixture
def topic(rpk, new_topic):
    name = new_topic()
    rpk.produce(name, b"first\n")
    return name


@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g {}", "-g {} --balancer range"])
def test_new_partitions_and_matches_are_read(rpk, topic, tmp_path, flags):
    path = tmp_path / "printed"
    with reading(rpk, path, "--regex", f"{topic}.*", "-n", "3", *flags.format(topic).split()) as reader:
        grow(rpk, topic)
        assert reader.wait(WAIT_SECONDS_MAX) == 0
    assert sorted(path.read_text().split()) == ["added", "first", "matched"]


@pytest.mark.parametrize(
    ("flags", "expected"), [("", ["first", "added"]), ("-g {}", ["first", "added"]), ("-p 0", ["first"])]
)
def test_the_idle_timeout_waits_for_an_added_partition(rpk, topic, tmp_path, flags, expected):
    path = tmp_path / "printed"
    with reading(rpk, path, topic, "--idle-timeout", "2s", *flags.format(topic).split()) as reader:
        reader.send_signal(signal.SIGSTOP)
        grow(rpk, topic)
        reader.send_signal(signal.SIGCONT)
        assert reader.wait(WAIT_SECONDS_MAX) == 0
    assert path.read_text().split() == expected


def test_a_group_that_starts_at_the_end_reads_new_partitions_from_their_start(rpk, topic, tmp_path):
    rpk.consume(topic, "-g", topic)
    rpk.produce(topic, b"second\n")
    path = tmp_path / "printed"
    with reading(rpk, path, "--regex", f"{topic}.*", "-g", topic, "-o", "end", "-n", "3") as reader:
        reader.send_signal(signal.SIGSTOP)
        grow(rpk, topic)
        reader.send_signal(signal.SIGCONT)
        assert reader.wait(WAIT_SECONDS_MAX) == 0
    assert sorted(path.read_text().split()) == ["added", "matched", "second"]


@pytest.mark.parametrize(("pattern", "is_followed"), [(".*_offsets", False), ("__consumer_offsets", True)])
def test_an_internal_topic_is_followed_only_on_request(rpk, topic, pattern, is_followed):
    rpk.consume(topic, "-g", topic)
    run, report = Run(environment=rpk.environment), Report(wanted={}, started_s=0, is_thorough=False)
    with closing(Cluster(run)) as cluster:
        Prober(run, cluster, ConsumerOptions(), [pattern]).list_partitions(report)
    assert (bool(report.followed), report.problem) == (is_followed, None)


@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g {}", "-g {} --balancer range"])
def test_a_deleted_new_match_does_not_end_the_read(rpk, topic, tmp_path, flags):
    path = tmp_path / "printed"
    with reading(rpk, path, "--regex", f"{topic}.*", "-n", "3", *flags.format(topic).split()) as reader:
        rpk("create", f"{topic}-new")
        rpk.produce(f"{topic}-new", b"matched\n")
        wait_until(lambda: "matched" in path.read_text())
        rpk("delete", f"{topic}-new")
        assert f"{topic}-new was deleted; the read continues" in reader.stderr.readline().decode()
        if "-g" in flags:  # until this rebalance, a commit in flight would apply to the recreated topic
            wait_until(lambda: subscriptions(rpk, topic) == ("Stable", [[topic]]))
        rpk("create", f"{topic}-new")
        rpk.produce(f"{topic}-new", b"recreated\n")
        assert reader.wait(WAIT_SECONDS_MAX) == 0
    assert path.read_text().split() == ["first", "matched", "recreated"]


def recreate(rpk, reader, topic, values):
    reader.send_signal(signal.SIGSTOP)
    rpk("delete", topic)
    rpk("create", topic)
    rpk.produce(topic, values)
    reader.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("stop", ["--idle-timeout 2s", "-n 2"])
@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g {}"])
def test_a_recreated_topic_fails_the_read(rpk, topic, tmp_path, flags, stop):
    with reading(rpk, tmp_path / "printed", topic, *stop.split(), *flags.format(topic).split()) as reader:
        recreate(rpk, reader, topic, b"a\nb\nc\n")
        assert reader.wait(WAIT_SECONDS_MAX) == 5
        assert f"topic {topic} was recreated while it was being read" in reader.stderr.read().decode()
    assert rpk.consume(topic, "-g", topic, "-f", "%v") == b"abc"


@pytest.mark.parametrize("flags", ["", "--print-control-records", "-g {}", "-g {} --balancer range"])
def test_a_new_match_that_is_recreated_between_two_probes_is_read_from_its_start(rpk, topic, tmp_path, flags):
    path, late = tmp_path / "printed", f"{topic}-new"
    with reading(rpk, path, "--regex", f"{topic}.*", *flags.format(topic).split()) as reader:
        rpk("create", late)
        rpk.produce(late, b"matched\n")
        wait_until(lambda: "matched" in path.read_text())
        recreate(rpk, reader, late, b"one\ntwo\n")
        wait_until(lambda: path.read_text().split()[-2:] == ["one", "two"])
