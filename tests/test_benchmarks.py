"""The benchmark harness: load generation, warm-up detection and publishing."""

import shutil
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from benchmarks import __main__ as bench
from benchmarks import frames, tables
from benchmarks.cells.failover import longest_wait
from benchmarks.comparison import clusters, raw_loads, run
from benchmarks.comparison.generator import Request, Sample, generator
from benchmarks.comparison.run import CACHED, FSYNC, KAFKA, KAFKA_FSYNC, SHARDED
from benchmarks.comparison.schedule import Plan
from benchmarks.comparison.topics import Topic
from benchmarks.comparison.windows import CLIENT_CPU, CPU, JIT, PERCENTILES, RATE, WarmUp, is_steady
from benchmarks.comparison.workloads import PUBLISHED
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
PAGE = MARKED + MARKED.replace("comparison", "conditions")
REFERENCE = "docs/reference/benchmark-results.md"
needs_compiler = pytest.mark.skipif(shutil.which("cc") is None, reason="no C compiler")


def figures(rate=1000, cpu=50, latency=1, jit=0):
    return {RATE: rate, CPU: cpu, JIT: jit, CLIENT_CPU: 5, **dict.fromkeys(PERCENTILES.values(), latency)}


@contextmanager
def canned_server(key, body):
    """Yield the port of a server that gives one connection the same response to every request."""
    response = bytes(5) + cold.encode_response(key, frames.VERSION, body)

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


def produce(*errors, partitions=1):
    responses = [{"index": at, "error_code": error} for at, error in enumerate(errors)]
    body = {"responses": [{"name": "t", "partition_responses": responses}]}
    return [raw_loads.produce_request("t", range(partitions))], canned_server(ApiKey.PRODUCE, body)


@pytest.mark.integration
@needs_compiler
def test_the_generator_sends_every_request_that_is_due():
    requests, server = fetch(size=300_000)  # more than one read
    with server as port, generator(requests, port, connections=1, depth=2, rate=800) as load:
        assert [len(load.run(seconds).latencies) for seconds in (0.125, 0.0625)] == [100, 50]


def test_keyed_sends_each_leader_its_partitions_and_counts_batches(monkeypatch):
    sent = {}

    def fake_generator(requests, port, **options):
        sent[port] = (requests[0].error_count, options["tls"])
        sample = Sample(operations=10, seconds=1, latencies=[0.1] * 10)
        return nullcontext(SimpleNamespace(start=lambda seconds: None, finish=lambda: sample))

    monkeypatch.setattr(raw_loads, "generator", fake_generator)
    cluster = clusters.Cluster(bootstrap="", pids=(), tls_ports={1: 11, 2: 12})
    with raw_loads.keyed(Topic(name="t", cluster=cluster, leader_ports=[1, 2, 1, 1]), tls=True) as window:
        sample = window(1)
    assert sent == {11: (3, True), 12: (1, True)}
    assert (sample.operations, len(sample.latencies)) == (40, 20)


@pytest.mark.integration
@needs_compiler
def test_each_request_has_its_own_expectations():
    (accepted,), server = produce(0)
    requests = [accepted, replace(accepted, response_bytes_min=999)]
    with server as port, generator(requests, port, connections=1, rate=8) as load:
        assert load.run(0.125).operations == 1
        with pytest.raises(RuntimeError, match="expected at least 999"):
            load.run(0.125)


@pytest.mark.integration
@needs_compiler
@pytest.mark.parametrize(
    ("exchange", "message"),
    [
        (lambda: produce(6), "error code 6$"),
        (lambda: produce(*[0] * 98, 7, partitions=99), "error code 7$"),
        (lambda: produce(0, 0, partitions=3), "expected at least"),
        (lambda: fetch(error=1), "error code 1$"),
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
    [
        (figures(), True),
        (figures(rate=800), True),
        (figures(rate=1200), False),
        (figures(cpu=40), False),
        (figures(jit=30), False),
    ],
)
def test_steady_needs_no_further_gain_and_an_idle_compiler(last, expected):
    assert is_steady([figures(rate=10), figures(), figures(), last]) == expected


def test_warm_ups_share_the_remaining_time_limit():
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 20, "limit_seconds": 150}
    plan = Plan(cells=["small", "fetch"], brokers=[1, 3], has_kafka_fsync=False, **timing)
    # Four cells need 40 s and the second cluster 30 s, which leaves 80 s for 3 + 1 + 3 + 1 shares.
    one, three = plan.stages()
    assert plan.warm_up_bound(one, "small", 0) == 30
    assert [plan.warm_up_bound(three, "small", elapsed) for elapsed in (0, 92, 500)] == [60, 30, 0]


@pytest.fixture
def fake_clusters(monkeypatch):
    monkeypatch.setattr(run.os, "sync", lambda: None)
    monkeypatch.setattr(run.apache_kafka, "missing", lambda: None)
    monkeypatch.setattr(run.clusters, "bundled", lambda brokers, **_: nullcontext(brokers))
    monkeypatch.setattr(run.clusters, "apache", nullcontext)
    monkeypatch.setattr(run, "temporary_topics", lambda *_: nullcontext([object()]))


@pytest.mark.usefixtures("fake_clusters")
def test_plaintext_and_tls_alternate_on_the_same_topic(monkeypatch):
    turns = {FSYNC: [], CACHED: [], KAFKA: []}

    def fake_load(workload, side, topic):
        return nullcontext(lambda seconds: turns[side].append((workload.variant_of, topic)) or figures())

    monkeypatch.setattr(run, "_load", fake_load)
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 60}
    cells = run.compare(Plan(cells=["keyed", "keyed_tls"], brokers=[3], has_kafka_fsync=False, **timing))
    assert [cell.facts["steady"] for cell in cells] == [True, True]
    topic = turns[FSYNC][0][1]
    assert turns[FSYNC] == [(None, topic), ("keyed", topic)] * 3


@pytest.mark.usefixtures("fake_clusters")
def test_failure_of_one_side_does_not_abort_the_run(monkeypatch):
    def fake_load(workload, side, topic):
        return nullcontext(lambda seconds: 1 / 0 if side == FSYNC else figures())

    monkeypatch.setattr(run, "_load", fake_load)
    timing = {"rounds": 2, "window_seconds": 1, "warm_up_seconds": 60}
    cells = run.compare(Plan(cells=["small", "fetch"], brokers=[1], has_kafka_fsync=False, **timing))
    outcomes = [
        (list(cell.failures), {side: len(each) for side, each in cell.windows.items()}) for cell in cells
    ]
    assert outcomes == [([FSYNC], {CACHED: 2, SHARDED: 2, KAFKA: 2})] * 2


@pytest.mark.parametrize(
    ("later_jit", "counted_jit", "is_steady"),
    [([0], 0, True), ([39, 0], 0, True), ([39, 38, 37, 0], 37, False)],
)
def test_a_window_with_a_busy_compiler_is_repeated_while_time_remains(
    monkeypatch, later_jit, counted_jit, is_steady
):
    monkeypatch.setattr(
        "benchmarks.comparison.windows.measure",
        lambda window, seconds: Window(value=window(seconds), seconds=seconds, steal_percent=0),
    )
    jit = iter([0, 0, 0, *later_jit])
    warm_up = WarmUp(lambda seconds: figures(jit=next(jit)), window_seconds=1000, seconds_max=2900)
    warm_up.run()
    assert (warm_up.measure().value[JIT], warm_up.is_steady) == (counted_jit, is_steady)


@pytest.mark.integration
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


def measured(sides, **facts):
    cell = Cell("cell", facts=facts)
    for side, values in sides.items():
        cell.add(side, [Window(value=value, seconds=1, steal_percent=0) for value in values])
    return cell


def published_cells(sides, brokers=3):
    return [
        measured(sides, workload=name, brokers=brokers, steady=True, warm_up_seconds=5) for name in PUBLISHED
    ]


@pytest.fixture
def root(tmp_path):
    """Documents with markers, and a saved run of the published cells."""
    sides = {
        FSYNC: [figures(rate=500, cpu=70, latency=3)],
        CACHED: [figures(rate=990, cpu=cpu, latency=2) for cpu in (30, 900, 40)],
        KAFKA: [figures(latency=2)],
    }
    save(RUN, published_cells(sides), tmp_path / "run.json")
    (tmp_path / REFERENCE).parent.mkdir(parents=True)
    (tmp_path / "docs" / "benchmarks.md").write_text(PAGE)
    (tmp_path / "benchmarks").mkdir()
    for name in ("README.md", REFERENCE):
        (tmp_path / name).write_text(MARKED)
    return tmp_path


def test_publishing_marks_losses_and_keeps_the_other_text(root):
    publish([root / "run.json"], root)
    page = (root / "docs" / "benchmarks.md").read_text()
    row = "| write.caching | **990** (990-990) | ?40 (30-900) | ≈2 (2-2) | ≈2 (2-2) |"
    assert row in (root / REFERENCE).read_text()
    assert page.startswith("before\n") and page.endswith("after\n") and "stale" not in page
    readme = (root / "README.md").read_text()
    assert "three brokers | 500 batches/s | 1,000 batches/s | Kafka |" in readme
    assert "three brokers | 3 ms | 2 ms | Kafka |" in readme
    assert "one broker" not in readme
    assert "SASL | **500** | 1,000 | **70** | 50 | **3** | 2 | **3** | 2 |" in page
    assert "|\n| produce keyed batches to 99 partitions with TLS and SASL |" in page.split("---")[-1][:80]
    assert f"0 / 0 / {len(PUBLISHED)} in CPU" in page
    assert len(ElementTree.parse(root / "docs" / "latency.svg").findall("{*}g/{*}polyline")) == 6


@pytest.mark.parametrize(
    ("latency", "entry", "better"),
    [
        (499, "499 ms", "this broker"),
        (500.2, "500 ms", "tie"),
        (501, "501 ms", "Kafka"),
        (None, "no result", "not compared"),
    ],
)
def test_the_summary_shows_ties_small_losses_and_failed_sides(latency, entry, better):
    cell = Cell("paced", facts={"workload": "paced", "brokers": 3, "steady": True})
    for side, value in {FSYNC: latency, CACHED: 250, KAFKA: 500}.items():
        if value is not None:
            cell.add(side, [Window(value=figures(latency=value), seconds=1, steal_percent=0)])
    results = summarize(RUN, [cell])
    assert f"| {entry} | 500 ms | {better} |" in tables.summary(results)
    marked = {499: "499", 500.2: "≈500", 501: "**501**", None: "no result"}[latency]
    assert f"| {marked} " in tables.comparison(results)


@pytest.mark.parametrize(
    ("kafka", "better"),
    [((2.5, 3.2, 168), "inconclusive"), ((3, 3.2, 5), "tie"), ((7, 9, 168), "this broker")],
)
def test_an_overlap_with_a_wide_range_is_inconclusive(kafka, better):
    cell = Cell("paced", facts={"workload": "paced", "brokers": 3, "steady": True})
    for side, values in {FSYNC: (4, 5.1, 6), KAFKA: kafka}.items():
        cell.add(side, [Window(value=figures(latency=each), seconds=1, steal_percent=0) for each in values])
    assert tables.summary(summarize(RUN, [cell])).endswith(f"| {better} |")


@pytest.mark.parametrize(
    ("ours", "kafka", "row"),
    [
        ((2, 0), (74.9, 1), "2 s | over 74 s | this broker"),
        ((3, 0), (2, 0), "3 s | 2 s | Kafka"),
        ((61.7, 0), (61.9, 0), "61.7 s | 61.9 s | tie"),
        ((70, 1), (74, 1), "over 70 s | over 74 s | not compared"),
    ],
)
@pytest.mark.parametrize("fault", ["power_cut", "hung_disk"])
def test_the_summary_compares_waits_unless_the_shorter_was_cut_off(fault, ours, kafka, row):
    sides = {
        side: [{"confluent s": seconds, "confluent cut off": cut_off}]
        for side, (seconds, cut_off) in {FSYNC: ours, KAFKA: kafka}.items()
    }
    assert f"| {row} |" in tables.summary(summarize(RUN, [measured(sides, bad_day=fault, seconds=75)]))


def test_an_unsteady_row_is_shown_but_not_counted():
    cells = published_cells({FSYNC: [figures(cpu=7)], KAFKA: [figures()]})
    cells[0].facts["steady"] = False
    results = summarize(RUN, cells)
    assert "| 1,000 batches/s | 1,000 batches/s | not compared |" in tables.summary(results)
    text = tables.medians(results)
    assert "SASL (Kafka not steady: not compared) | 1,000 " in text
    assert f"{len(PUBLISHED) - 1} / 0 / 0 in CPU" in text


def test_publishing_replaces_only_the_measured_cluster_size(root):
    sides = {FSYNC: [figures()]}
    old = [*published_cells(sides), measured(sides, workload="fetch", brokers=3)]
    save({**RUN, "commit": "old"}, old, root / "old.json")
    save({**RUN, "commit": "one"}, published_cells(sides, 1), root / "one.json")
    for name in ("old", "one", "run"):
        publish([root / f"{name}.json"], root)
    page = (root / "docs" / "benchmarks.md").read_text()
    assert "`abc`" in page and "`one`" in page and "`old`" not in page and "small fetch" not in page


@pytest.mark.parametrize(
    ("acked", "expected"), [(14, (3, False)), (21, (9, True)), (float("inf"), (9, True))]
)
def test_the_end_of_a_fault_cuts_off_a_wait(acked, expected):
    assert longest_wait({0: 9, 11: acked, 19: float("inf")}, 10, 20) == expected


def test_a_wait_that_was_cut_off_is_published_as_a_lower_bound():
    waits = {"raw s": 2.5, "raw cut off": 0, "confluent s": 74.9, "confluent cut off": 1}
    cell = measured({FSYNC: [waits]}, bad_day="hung_disk", seconds=75)
    text = tables.bad_day(summarize(RUN, [cell]))
    assert "| longest write | over 74 s | no result |\n|  | broker's share | 2.5 s | no result |" in text


@pytest.mark.parametrize(
    ("seconds", "cut_off", "is_explained"), [(9, 1, True), (9, 0, False), (0.1, 1, False)]
)
def test_lower_bounds_are_explained_only_if_the_table_has_one(seconds, cut_off, is_explained):
    waits = {"raw s": seconds, "raw cut off": cut_off, "confluent s": 3, "confluent cut off": 0}
    cell = measured({KAFKA: [waits]}, bad_day="hung_disk", seconds=75)
    assert ('"Over"' in tables.bad_day(summarize(RUN, [cell]))) == is_explained


def test_a_part_of_the_comparison_is_not_published(root):
    save(RUN, published_cells({FSYNC: [figures()]})[1:], root / "run.json")
    with pytest.raises(ValueError, match="lacks keyed_tls: run make bench with --cells published"):
        publish([root / "run.json"], root)


@pytest.mark.integration
def test_publishing_tails_keeps_the_comparison(root, monkeypatch):
    def steady_load(seconds, warm_up_seconds, plot):
        plot.write_text("<svg/>")
        yield measured(
            {side: [{"p99.9 ms": ms}] for side, ms in {FSYNC: 10, KAFKA_FSYNC: 40, "disk": 5}.items()}
        )

    monkeypatch.setattr(bench.tails, "steady_load", steady_load)
    monkeypatch.setattr("sys.argv", ["bench", "--cells", "tails", "--output", str(root / "tails.json")])
    assert bench.main() == 0
    page = root / "docs" / "benchmarks.md"
    page.write_text(PAGE + MARKED.replace("comparison", "tails"))
    publish([root / "run.json", root / "tails.json"], root)
    for text in (
        "| **500** | 1,000 |",
        "fsync (not steady: do not compare) | 40 |",
        "| this broker, fsync | 10 |",
        "| disk | 5 |",
    ):
        assert text in page.read_text()
    assert "times that of Kafka" not in page.read_text()
    assert page.with_name("tails.svg").read_text() == "<svg/>"


def test_the_page_shows_the_published_results(tmp_path):
    names = (
        "README.md",
        "docs/benchmarks.md",
        "docs/latency.svg",
        "docs/reference/benchmark-results.md",
        "benchmarks/published.jsonl",
    )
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
    assert (root / "docs" / "benchmarks.md").read_text() == PAGE
