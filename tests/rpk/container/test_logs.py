"""`rpk container logs`: tailing and following broker logs."""

import json
import os
import subprocess

import pytest

from engine.base import log_file
from rpk.container import cluster as clusters
from rpk.container.cluster import Cluster, Node, Ports
from rpk.container.logs import READ_BYTES, _Log
from rpk.debug.host import read_log
from tests.support.brokers.local_cluster import RPK
from tests.support.waiting import WAIT_SECONDS_MAX

NOTICE = "(the log was rotated here, to broker.log.earlier)"
LONG = "x" * 100

PORTS = Ports(kafka=1, admin=2, proxy=3, schema_registry=4, rpc=5)


@pytest.fixture
def logs(home):
    """The logs of two brokers, as paths."""
    directory = clusters.home(os.environ)
    cluster = Cluster(directory=directory, nodes=tuple(Node(node_id=at, ports=PORTS) for at in range(2)))
    os.makedirs(directory)
    cluster.save()
    paths = [cluster.log_path(node) for node in cluster.nodes]
    for path in paths:
        os.makedirs(os.path.dirname(path))
    return paths


def write(path, text):
    with open(path, "a", encoding="utf-8") as file:
        file.write(text)


def test_tail_shows_the_last_lines_of_each_broker(invoke, logs):
    write(logs[0], "".join(f"line {number}\n" for number in range(200)))
    write(logs[1], "only\nunfinished")
    shown = invoke("container", "logs", "--tail", "2").stdout
    assert shown == "0 | line 198\n0 | line 199\n1 | only\n1 | unfinished\n"
    assert invoke("container", "logs", "0", "-n", "0").stdout == ""
    assert len(invoke("container", "logs", "0").stdout.splitlines()) == 100
    assert len(invoke("container", "logs", "0", "-n", "-1").stdout.splitlines()) == 200
    assert json.loads(invoke("container", "logs", "1", "-n", "1", "--format", "json").stdout) == {
        "broker": 1,
        "line": "unfinished",
    }


@pytest.mark.parametrize("long", [READ_BYTES - 1, READ_BYTES, 3 * READ_BYTES + 5])
def test_tail_handles_a_line_longer_than_the_read_buffer(invoke, logs, long):
    write(logs[0], "first\n" + "x" * long + "\nlast\n")
    shown = invoke("container", "logs", "0", "--tail", "2").stdout
    assert shown == "x" * long + "\nlast\n"


def rotate(path, monkeypatch):
    monkeypatch.setattr(log_file, "BYTES_MAX", os.path.getsize(path))
    with open(path, "ab") as file:
        log_file.rotate_if_full(file.fileno(), path)


def test_readers_include_the_lines_before_a_rotation(invoke, logs, monkeypatch):
    write(logs[0], f"{LONG}\ntwo\nthree\n")
    rotate(logs[0], monkeypatch)
    assert invoke("container", "logs", "0", "-n", "2").stdout == f"three\n{NOTICE}\n"
    write(logs[0], "four\n")
    lines = [LONG, "two", "three", NOTICE, "four"]
    for tail, first in ((-1, 0), (0, 5), (1, 4), (3, 2), (5, 0), (6, 0)):
        assert invoke("container", "logs", "0", "-n", str(tail)).stdout.splitlines() == lines[first:]
    assert read_log(logs[0], len(NOTICE) + 12) == f"three\n{NOTICE}\nfour\n"
    cluster = clusters.load(clusters.home(os.environ))
    assert cluster.log_tail(cluster.nodes[0], since=len(LONG)) == [NOTICE, "four"]


def test_clearing_the_log_also_hides_the_lines_before_a_rotation(invoke, logs, monkeypatch):
    write(logs[0], f"{LONG}\n")
    rotate(logs[0], monkeypatch)
    os.remove(logs[0])
    assert invoke("container", "logs", "0").stdout == ""
    write(logs[0], "new\n")
    assert invoke("container", "logs", "0").stdout == read_log(logs[0], 1000) == "new\n"


def test_follow_neither_skips_nor_repeats_lines_at_a_rotation(logs, monkeypatch):
    write(logs[0], f"{LONG}\n")
    cluster = clusters.load(clusters.home(os.environ))
    log = _Log(cluster, cluster.nodes[0], -1)
    assert list(log.lines(unfinished=False)) == [LONG]
    write(logs[0], "two\n")
    rotate(logs[0], monkeypatch)
    write(logs[0], "3\n")
    assert list(log.lines(unfinished=False)) == ["two", NOTICE, "3"]
    os.truncate(logs[0], 0)
    assert list(log.lines(unfinished=False)) == []


def test_a_broker_that_never_ran_has_no_lines(invoke, logs):
    assert invoke("container", "logs").stdout == ""
    assert invoke("container", "logs", "7").status == 5


@pytest.mark.integration
def test_follow_shows_appended_lines_and_survives_truncation(logs):
    write(logs[0], "before\n")
    with subprocess.Popen([RPK, "container", "logs", "0", "-f"], stdout=subprocess.PIPE, text=True) as shown:
        try:
            assert shown.stdout.readline() == "before\n"
            write(logs[0], "aft")
            write(logs[0], "er\n")
            assert shown.stdout.readline() == "after\n"
            with open(logs[0], "w", encoding="utf-8") as file:  # simulate log rotation by truncation
                file.write("anew\n")
            assert shown.stdout.readline() == "anew\n"
        finally:
            shown.terminate()
            shown.wait(WAIT_SECONDS_MAX)
