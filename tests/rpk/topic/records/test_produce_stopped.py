"""`rpk topic produce` that stops early says how many records it wrote."""

import os
import re
import signal
import subprocess

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration

SUMMARY = re.compile(rb"stopped: records read (\d+), acked (\d+), failed (\d+)(?:, unconfirmed (\d+))?\n")


def closed_pipe():
    reader, writer = os.pipe()
    os.close(reader)
    return open(writer, "wb")


@pytest.mark.parametrize("flags", [(), ("--transactional-id", "stopped")])
@pytest.mark.parametrize(("sink", "status"), [(closed_pipe, 141), (lambda: open("/dev/full", "wb"), 1)])  # noqa: SIM115
def test_a_lost_stdout_ends_an_endless_load_with_its_count(rpk, new_topic, sink, status, flags):
    topic = new_topic()
    with (
        subprocess.Popen(["yes"], stdout=subprocess.PIPE) as source,
        sink() as stdout,
        rpk.start("produce", topic, *flags, stdin=source.stdout, stdout=stdout) as process,
    ):
        stderr = process.communicate(timeout=WAIT_SECONDS_MAX)[1]
    assert process.returncode == status
    read, acked, failed, _ = (int(each or 0) for each in SUMMARY.search(stderr).groups())
    stored = rpk.consume(topic, "--read-committed=false", "-f", r"\n")
    assert 0 < acked <= len(stored) <= acked + failed == read
    assert (b"the transaction was aborted" in stderr) == bool(flags)
    assert (rpk.consume(topic, "--read-committed", "-f", r"\n") == b"") == bool(flags)


@pytest.mark.parametrize("flags", [(), ("--transactional-id", "whole")])
def test_a_file_is_loaded_whole_although_nobody_reads_the_acknowledgements(rpk, new_topic, tmp_path, flags):
    topic, source = new_topic(), tmp_path / "input"
    source.write_text("".join(f"{number}\n" for number in range(100_000)))
    with (
        source.open() as stdin,
        closed_pipe() as stdout,
        rpk.start("produce", topic, *flags, stdin=stdin, stdout=stdout) as process,
    ):
        assert (process.communicate(timeout=WAIT_SECONDS_MAX)[1], process.returncode) == (b"", 0)
    assert rpk.consume(topic, "--read-committed", "-f", "value") == source.read_bytes()


def test_a_second_signal_prints_the_count_before_it_exits(rpk, tmp_path, request):
    broker = BrokerProcess(tmp_path, cluster={"auto_create_topics_enabled": True}).start()
    request.addfinalizer(broker.kill)
    address = ("-X", f"brokers={broker.bootstrap}")
    rpk("create", "events", *address)
    with rpk.start("produce", "events", "--transactional-id", "t", *address, bufsize=0) as process:
        process.stdin.write(b"one\n")
        assert process.stdout.readline().startswith(b"Produced")
        os.kill(broker.pid, signal.SIGSTOP)  # the abort after the first signal waits for it
        process.send_signal(signal.SIGINT)
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(1)
        process.send_signal(signal.SIGTERM)
        assert process.wait(WAIT_SECONDS_MAX) in (130, 143)
        assert SUMMARY.search(process.stderr.read())[2] == b"1"
