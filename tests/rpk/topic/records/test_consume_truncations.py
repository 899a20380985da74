"""`consume` reads the records that reuse the offsets of a truncated log."""

import shutil
import signal
import uuid
from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from tests.support.brokers.broker import BrokerProcess
from tests.support.data.sample_records import produce
from tests.support.data.snapshots import snapshot
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration


class Log:
    """A write-cached topic with three records, whose broker can lose everything after them."""

    def __init__(self, broker, cli):
        self.broker, self.cli, self.topic = broker, cli, f"t{uuid.uuid4().hex[:12]}"
        cli("create", self.topic, "-c", "write.caching=true")
        self.produce("kept", 3)
        self.image = broker.directory / self.topic

    def save(self):
        """Choose the state that `truncate` leaves."""
        broker = self.broker
        broker.signal(signal.SIGSTOP)
        snapshot(broker.data_directory, self.image, ignore=shutil.ignore_patterns("*.sock"))
        broker.signal(signal.SIGCONT)

    def produce(self, prefix, count):
        values = [f"{prefix}{number}" for number in range(count)]
        self.cli.produce(self.topic, "\n".join(values).encode())
        return values

    def truncate(self):
        self.broker.kill()
        shutil.rmtree(self.broker.data_directory)
        self.image.rename(self.broker.data_directory)
        self.broker.start()

    def group(self):
        return closing(Consumer({"bootstrap.servers": self.broker.bootstrap, "group.id": self.topic}))

    def committed(self):
        with self.group() as group:
            return group.committed([TopicPartition(self.topic, 0)], WAIT_SECONDS_MAX)[0]


@pytest.fixture
def log(rpk, tmp_path):
    with BrokerProcess(tmp_path / "broker") as broker:
        yield Log(broker, type(rpk)(broker.bootstrap, tmp_path, rpk.forked_program))


def test_a_group_resumes_at_the_truncation(log):
    log.save()
    log.produce("lost", 5)
    log.cli.consume(log.topic, "-g", log.topic)
    commit = log.committed()
    log.truncate()
    with log.group() as group:  # as if another shard had stored it
        group.commit(offsets=[commit], asynchronous=False)
    new = log.produce("new", 8)
    printed, errors = log.cli("consume", log.topic, "-g", log.topic, "-o", ":end", "-f", "value")
    assert printed.decode().split() == new
    assert "lost the records at offsets 3 to 7" in errors
    assert (log.committed().offset, log.committed().leader_epoch) == (11, commit.leader_epoch + 1)


@pytest.mark.parametrize(
    "flags", [(), ("--print-control-records",), ("-g", "readers"), ("-g", "readers", "--balancer", "range")]
)
def test_a_running_read_resumes_at_the_truncation(log, tmp_path, flags):
    path = tmp_path / "printed"
    with (
        path.open("wb") as output,
        log.cli.start("consume", log.topic, "-f", "value", *flags, stdout=output) as reader,
    ):
        try:
            wait_until(lambda: "kept2" in path.read_text())
            log.save()
            log.produce("lost", 5)
            wait_until(lambda: "lost4" in path.read_text())
            reader.send_signal(signal.SIGSTOP)
            log.truncate()
            new = log.produce("new", 8)
            reader.send_signal(signal.SIGCONT)
            wait_until(lambda: new[-1] in path.read_text())
            reader.terminate()
            errors = reader.communicate(timeout=WAIT_SECONDS_MAX)[1].decode()
        finally:
            reader.kill()
    assert path.read_text().split()[8:] == new
    assert "lost the records at offsets 3 to 7" in errors


def test_an_offset_after_a_transaction_marker_has_an_epoch(log):
    produce(log.broker.bootstrap, log.topic, [{"value": b"paid"}], transaction="commit")
    log.cli.consume(log.topic, "-g", log.topic)
    assert (log.committed().offset, log.committed().leader_epoch) == (5, 0)


@pytest.mark.parametrize("flags", [(), ("--print-control-records",)])
def test_a_read_from_the_end_resumes_at_a_truncation_before_its_first_record(log, tmp_path, flags):
    log.save()
    log.produce("lost", 5)
    with log.cli.start("consume", log.topic, "-o", "end", "-n", "8", "-f", "value", "-v", *flags) as reader:
        try:
            next(line for line in reader.stderr if b"bounds" in line)
            reader.send_signal(signal.SIGSTOP)
            log.truncate()
            new = log.produce("new", 8)
            reader.send_signal(signal.SIGCONT)
            printed, _ = reader.communicate(timeout=WAIT_SECONDS_MAX)
        finally:
            reader.kill()
    assert printed.decode().split() == new


@pytest.mark.parametrize("keeps_metadata", [False, True])
def test_a_stale_epoch_in_the_commit_of_another_client_repeats_no_record(log, keeps_metadata):
    log.cli.consume(log.topic, "-g", log.topic)
    earlier = log.committed()
    log.broker.kill()
    log.broker.start()
    log.produce("done", 4)
    assert int(log.cli.consume(log.topic, "-o", "6:7", "-f", "%e")) > earlier.leader_epoch
    with log.group() as group:
        commit = TopicPartition(log.topic, 0, 7, earlier.metadata * keeps_metadata, earlier.leader_epoch)
        group.commit(offsets=[commit], asynchronous=False)
    assert log.cli("consume", log.topic, "-g", log.topic, "-o", ":end") == (b"", "")


def test_a_commit_past_the_end_is_refused_and_kept(log):
    with log.group() as group:
        group.commit(offsets=[TopicPartition(log.topic, 0, 50)], asynchronous=False)
    printed, errors = log.cli("consume", log.topic, "-g", log.topic, "-o", ":end", status=1)
    assert (printed, log.committed().offset) == (b"", 50)
    assert f"rpk group seek {log.topic}" in errors
