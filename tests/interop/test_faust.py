"""A Faust application with a table keeps its state across a crash, and is diagnosed as healthy."""

import json
import sys
import threading
import time
from functools import partial

import pytest
from confluent_kafka import Producer

from rpk.doctor import group_checks
from tests.interop.scenario import PROGRAMS
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.external.java_process import running
from tests.support.external.packages import python_packages

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(600), pytest.mark.provokes]

FAUST = "faust-streaming==0.15.3\naiokafka==0.14.0"  # it does not start with aiokafka 0.15


def test_a_table_survives_a_crash_and_its_changelog_is_no_lag(tmp_path):
    user = LocalCluster(tmp_path)
    invoke = partial(user.rpk, expected=None)
    packages = python_packages("faust", FAUST)
    counted = tmp_path / "counted"
    counted.touch()

    def last_count():
        return int((counted.read_text().split() or [0])[-1])

    def send():
        producer.produce("words", b"word", key=b"word")
        assert producer.flush(30) == 0

    def why():
        return json.loads(invoke("group", "why", "counter", "--strict", "--format", "json").stdout or "{}")

    with BrokerProcess(tmp_path / "broker") as broker:
        user.environment |= {
            "RPK_BROKERS": broker.bootstrap,
            "RPK_ADMIN_HOSTS": f"{broker.address}:{broker.admin_port}",
        }
        user.rpk("topic", "create", "words", "-p", "2")
        producer = Producer({"bootstrap.servers": broker.bootstrap})
        program = [sys.executable, "-S", str(PROGRAMS / "faust_counts.py"), "worker"]
        command = ["env", f"KAFKA={broker.bootstrap}", f"PYTHONPATH={packages}", *program]
        for total in (50, 100):
            for _ in range(50):
                send()
            with running(command, tmp_path / "faust.log") as faust:
                faust.wait_until(lambda total=total: last_count() >= total, f"the count of {total}")
                faust.wait_until(lambda: why().get("lag") == 0, "the commit")
                assert (last_count(), why()["causes"]) == (total, [])
                if total == 100:
                    check_with_traffic(send, why, invoke)


def check_with_traffic(send, why, invoke):
    stopping = threading.Event()

    def keep_sending():
        while not stopping.wait(0.5):
            send()

    sender = threading.Thread(target=keep_sending)
    sender.start()
    try:
        time.sleep(group_checks.OVERDUE_S + 5)
        causes, report = why()["causes"], invoke("doctor", "--format", "json")
    finally:
        stopping.set()
        sender.join()
    assert causes == []
    assert [each for each in json.loads(report.stdout)["findings"] if each["area"] == "groups"] == []
