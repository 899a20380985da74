"""The benchmark harness: load generation, warm-up detection and publishing."""

import shutil
import socket
import struct
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest

from benchmarks import __main__ as bench
from benchmarks import frames, tables
from benchmarks.comparison import run
from benchmarks.comparison.generator import Request, generator
from benchmarks.comparison.probes import VERSIONS, expecting
from benchmarks.comparison.request_loads import staggered
from benchmarks.comparison.run import CACHED, FSYNC, KAFKA
from benchmarks.comparison.schedule import Plan
from benchmarks.comparison.tool_loads import parse_producer
from benchmarks.comparison.windows import CLIENT_CPU, CPU, JIT, PERCENTILES, RATE, is_steady
from benchmarks.machine import Window
from benchmarks.publish import publish
from benchmarks.report import Cell, load, save
from benchmarks.results import summarize
from engine.wire import cold
from engine.wire.api_keys import ApiKey

RUN = {
    "commit": "abc",
    "date": "2026-01-02",
    "cores": 2,
    "processor": "x",
    "python": "3",
    "is_compiled": True,
    "kafka": "4",
    "arguments": [],
}
MARKED = "before\n<!-- begin generated: comparison -->\nstale\n<!-- end generated: comparison -->\nafter\n"
needs_compiler = pytest.mark.skipif(shutil.which("cc") is None, reason="no C compiler")


def figures(rate=1000, cpu=50, latency=1, jit=0):
    return {RATE: rate, CPU: cpu, JIT: jit, CLIENT_CPU: 5, **dict.fromkeys(PERCENTILES.values(), latency)}


@contextmanager
def canned_server(key, body, version=frames.VERSION):
    """Yield the port of a server that gives one connection the same response to every request."""
    response = bytes(5) + cold.encode_response(key, version, body)

    def serve():
        connection, _ = server.accept()
        with connection:
            while prefix := connection.recv(4, socket.MSG_WAITALL):
                connection.recv(int.from_bytes(prefix), socket.MSG_WAITALL)
                connection.sendall(struct.pack(">i", len(response)) + response)

    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor(1) as pool:
        server.settimeout(60)
        pool.submit(serve)
        yield server.getsockname()[1]


def fetch(*, error=0, size=0):
    partition = {"partition_index": 0, "error_code": error, "records": bytes(size)}
    requests = [Request(frame=b"request", error_at=frames.fetch_error_at("t"), response_bytes_min=1000)]
    return requests, canned_server(ApiKey.FETCH, {"responses": [{"topic": "t", "partitions": [partition]}]})


def produce(*, error):
    topic = {"name": "t", "partition_responses": [{"index": 0, "error_code": error}]}
    requests = [Request(frame=b"request", error_at=frames.produce_error_at("t"))]
    return requests, canned_server(ApiKey.PRODUCE, {"responses": [topic]})


@needs_compiler
def test_the_generator_sends_every_request_that_is_due():
    requests, server = fetch(size=300_000)  # more than one read
    with server as port, generator(requests, port, connections=1, depth=2, rate=800) as load:
        assert [len(load.run(seconds).latencies) for seconds in (0.125, 0.0625)] == [100, 50]


def offsets(*errors):
    partitions = [{"partition_index": at, "error_code": error} for at, error in enumerate(errors)]
    return {"topics": [{"name": "t", "partitions": partitions}]}


def commit(*errors):
    """Return a commit that was probed with two partitions, and a server that responds with these errors."""
    key = ApiKey.OFFSET_COMMIT
    return [expecting(key, {}, offsets(0, 0))], canned_server(key, offsets(*errors), VERSIONS[key])


def test_a_probe_rejects_an_error_in_any_partition():
    with pytest.raises(RuntimeError, match="OFFSET_COMMIT returned error code 3"):
        expecting(ApiKey.OFFSET_COMMIT, {}, offsets(0, 3))


@needs_compiler
def test_each_request_has_its_own_expectations():
    (accepted,), server = commit(0, 0)
    requests = [accepted, replace(accepted, response_bytes_min=999)]
    with server as port, generator(requests, port, connections=1, rate=8) as load:
        assert load.run(0.125).operations == 1
        with pytest.raises(RuntimeError, match="expected at least 999"):
            load.run(0.125)


def test_each_idle_consumer_sends_five_heartbeats_and_three_commits_in_its_turns():
    keys = ApiKey.HEARTBEAT, ApiKey.OFFSET_COMMIT
    requests = staggered([{key: (member, key) for key in keys} for member in range(16)])
    assert Counter(requests[3::16]) == {(3, ApiKey.HEARTBEAT): 5, (3, ApiKey.OFFSET_COMMIT): 3}
    assert Counter(key for _, key in requests[:8]) == {ApiKey.HEARTBEAT: 5, ApiKey.OFFSET_COMMIT: 3}


def test_only_the_summary_of_a_complete_producer_run_counts():
    progress = "60 records sent, 12.0 records/sec (0.01 MB/sec), 5.0 ms avg latency, 9.0 ms max latency.\n"
    summary = (
        "100 records sent, 50.0 records/sec (0.05 MB/sec), 5.00 ms avg latency, 9.00 ms max latency, "
        "4 ms 50th, 6 ms 95th, 8 ms 99th, 9 ms 99.9th.\n"
    )
    sample = parse_producer(progress + summary, 100)
    assert (sample.seconds, sample.percentiles_ms) == (2, {50: 4, 99: 8})
    with pytest.raises(RuntimeError, match="delivered 100 of 101"):
        parse_producer(progress + summary, 101)
    with pytest.raises(RuntimeError, match="no summary"):
        parse_producer(progress, 100)


@needs_compiler
@pytest.mark.parametrize(
    ("exchange", "message"),
    [
        (lambda: produce(error=6), "error code 6$"),
        (lambda: fetch(error=1), "error code 1$"),
        (lambda: commit(22, 22), "error code 22$"),
        (lambda: commit(0), "expected at least"),
        (lambda: fetch(size=10), "expected at least 1000"),
    ],
)
def test_the_generator_counts_no_failed_request(exchange, message):
    requests, server = exchange()
    with (
        server as port,
        generator(requests, port, connections=1, rate=10) as load,
        pytest.raises(RuntimeError, match=message),
    ):
        load.run(0.1)


@pytest.mark.parametrize(
    ("last", "expected"),
    [(figures(), True), (figures(rate=1200), False), (figures(cpu=40), False), (figures(jit=30), False)],
)
def test_steady_needs_equal_windows_and_an_idle_compiler(last, expected):
    assert is_steady([figures(rate=10), figures(), figures(), last]) == expected


def test_warm_ups_share_the_remaining_time_limit():
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 20, "limit_seconds": 127}
    plan = Plan(cells=["small", "smp"], brokers=[1, 3], has_kafka_fsync=False, **timing)
    # Three cells need 27 s and the second cluster 30 s, which leaves 70 s for 3 + 1 + 3 shares.
    assert plan.warm_up_bound(1, "small", 0) == 30
    assert [plan.warm_up_bound(3, "small", elapsed) for elapsed in (0, 88, 500)] == [60, 30, 0]


def test_failure_of_one_side_does_not_abort_the_run(monkeypatch):
    def fake_load(workload, side, cluster, replicas):
        return nullcontext(lambda seconds: 1 / 0 if side == FSYNC else figures())

    monkeypatch.setattr(run, "_load", fake_load)
    monkeypatch.setattr(run.os, "sync", lambda: None)
    monkeypatch.setattr(run.apache_kafka, "missing", lambda: None)
    monkeypatch.setattr(run.clusters, "bundled", nullcontext)
    monkeypatch.setattr(run.clusters, "apache", nullcontext)
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 60}
    cells = run.compare(Plan(cells=["small", "fetch"], brokers=[1], has_kafka_fsync=False, **timing))
    outcomes = [
        (list(cell.failures), {side: len(each) for side, each in cell.windows.items()}) for cell in cells
    ]
    assert outcomes == [([FSYNC], {CACHED: 2, KAFKA: 2})] * 2


@pytest.mark.parametrize(("counted_jit", "expected"), [(0, True), (39, False)])
def test_kafka_is_steady_only_if_its_compiler_stays_idle(monkeypatch, counted_jit, expected):
    jit = iter([0, 0, 0, 0, counted_jit])
    monkeypatch.setattr(run, "_load", lambda *_: nullcontext(lambda seconds: figures(jit=next(jit))))
    monkeypatch.setattr(run.os, "sync", lambda: None)
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 60}
    cell = Cell("small", facts={"workload": "small", "brokers": 1})
    run._measure_cell(
        cell, Plan(cells=["small"], brokers=[1], has_kafka_fsync=False, **timing), {KAFKA: None}, 60
    )
    assert (cell.failures, cell.facts["steady"]) == ({}, expected)


@pytest.mark.parametrize(("has_error", "status"), [(False, 0), (True, 1)])
def test_only_a_failure_sets_the_exit_status(monkeypatch, tmp_path, capsys, has_error, status):
    output = tmp_path / "run.json"

    def cells(rounds):
        yield Cell("slow", missed_targets=["3 s, above 2"])
        assert load(output)[1][0].missed_targets == ["3 s, above 2"]  # saved before the next cell starts
        if has_error:
            raise RuntimeError("a record is lost")

    monkeypatch.setitem(bench.CELLS, "startup", cells)
    monkeypatch.setattr("sys.argv", ["bench", "--cells", "startup", "--output", str(output)])
    assert bench.main() == status
    assert "MISSED TARGET: 3 s, above 2" in capsys.readouterr().out


@pytest.fixture
def root(tmp_path):
    """Documents with markers, and a saved run of one cell."""
    cell = Cell("paced", facts={"workload": "paced", "brokers": 1, "steady": False, "warm_up_seconds": 5})
    sides = {
        FSYNC: [figures(rate=500, cpu=70, latency=3)],
        CACHED: [figures(rate=990, cpu=cpu, latency=2) for cpu in (30, 900, 40)],
        KAFKA: [figures(latency=2)],
    }
    for side, values in sides.items():
        cell.add(side, [Window(value=value, seconds=1, steal_percent=0) for value in values])
    save(RUN, [cell], tmp_path / "run.json")
    (tmp_path / "docs").mkdir()
    (tmp_path / "benchmarks").mkdir()
    for name in ("README.md", "docs/benchmarks.md"):
        (tmp_path / name).write_text(MARKED)
    return tmp_path


def test_publishing_marks_losses_and_keeps_the_other_text(root):
    publish([root / "run.json"], root)
    page = (root / "docs" / "benchmarks.md").read_text()
    row = "| **500** / 990 / 1,000 | **70** / 40 / 50 | **3** / 2 / 2 | **3** / 2 / 2 | 5 s, not steady |"
    assert row in page
    assert page.startswith("before\n") and page.endswith("after\n") and "stale" not in page
    readme = (root / "README.md").read_text()
    assert "| **500** / 1,000 | **70** / 50 | **3** / 2 | **3** / 2 |" in readme
    assert "more CPU than Kafka in 1 of 1 cases" in readme
    assert "Kafka was not steady" in readme
    assert len(ElementTree.parse(root / "docs" / "latency.svg").findall("{*}g/{*}polyline")) == 3


@pytest.mark.parametrize(("cpu", "entry"), [(500.2, "500"), (501, "**501**"), (None, "no result")])
def test_the_summary_shows_ties_small_losses_and_failed_sides(cpu, entry):
    cell = Cell("paced", facts={"workload": "paced", "brokers": 1, "steady": True})
    for side, value in {FSYNC: cpu, CACHED: 250, KAFKA: 500}.items():
        if value is not None:
            cell.add(side, [Window(value=figures(cpu=value), seconds=1, steal_percent=0)])
    assert f"| {entry} / 500 |" in tables.summary(summarize(RUN, [cell]))


def save_run(path, commit, workload, sides):
    cell = Cell(workload, facts={"workload": workload, "brokers": 1})
    for side, value in sides.items():
        cell.add(side, [Window(value=value, seconds=1, steal_percent=0)])
    save({**RUN, "commit": commit, "date": "2026-03-04"}, [cell], path)
    return path


def test_publishing_a_partial_run_keeps_the_other_cells(root):
    publish([root / "run.json"], root)
    sides = {FSYNC: {RATE: 9, CPU: 2}, KAFKA: {RATE: 8, CPU: 4}}  # one bundled side, and no latencies
    publish([save_run(root / "new.json", "def", "perf_consume", sides)], root)
    page = (root / "docs" / "benchmarks.md").read_text()
    assert "| 5 s, not steady |" in page
    assert "| 9 / 9 / 8 | 2 / 2 / 4 | not reported | not reported | none |" in page
    assert "different commits" in (root / "README.md").read_text()

    publish([save_run(root / "new.json", "def", "paced", {FSYNC: figures(cpu=7)})], root)
    page = (root / "docs" / "benchmarks.md").read_text()
    assert "| 7 / no result / no result |" in page and "`abc`" not in page


def test_the_page_shows_the_published_results(tmp_path):
    names = ("README.md", "docs/benchmarks.md", "docs/latency.svg", "benchmarks/published.jsonl")
    project = Path(__file__).parents[1]
    for name in names:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        shutil.copy(project / name, tmp_path / name)
    publish([], tmp_path)
    assert [name for name in names if (tmp_path / name).read_text() != (project / name).read_text()] == []


def test_publishing_writes_nothing_if_a_marker_is_missing(root):
    (root / "README.md").write_text("no markers")
    with pytest.raises(ValueError, match="has no place for the comparison"):
        publish([root / "run.json"], root)
    assert (root / "docs" / "benchmarks.md").read_text() == MARKED
