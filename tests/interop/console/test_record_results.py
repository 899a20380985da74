"""The table, an export and a resend have exactly the records that the page describes, also on Apache Kafka."""

import csv
import json
import subprocess

import pytest
from playwright.sync_api import expect

from tests.support.clients.console_browser import MARKS
from tests.support.data.sample_records import create_topic, produce

pytestmark = [*MARKS, pytest.mark.parametrize("site", ["bundled", "apache-kafka"], indirect=True)]

START_MS = 1_700_000_000_000


def download(screen, name):
    with screen.page.expect_download() as started:
        screen.click(f"Export {name}")
    return started.value.path().read_text()


def exported(screen, *fields):
    """Export both formats, which must agree, and return these fields of each record."""
    lines = map(json.loads, download(screen, "JSON lines").splitlines())
    records = [tuple(each.get(name, "") for name in fields) for each in lines]
    rows = csv.DictReader(download(screen, "CSV").splitlines())
    assert sorted(tuple(row[name] for name in fields) for row in rows) == sorted(records)
    return records


def cut_next_stream(screen, name):
    """Drop the last event from the next response of a stream, as a lost connection does."""

    def cut(route):
        events = route.fetch().text().splitlines(keepends=True)
        route.fulfill(body="".join(events[:-1]))

    screen.page.route(f"**/{name}", cut, times=1)


def test_aborted_records_are_left_out_by_default_and_otherwise_always_marked(screen, site):
    topic = create_topic(site.brokers, "payments")
    produce(site.brokers, topic, ["paid"], transaction="commit")
    produce(site.brokers, topic, ["undone"], transaction="abort")
    produce(site.brokers, topic, ["also paid"], transaction="commit")
    values = screen.column("Records", 6)
    screen.open(f"topics/{topic}")
    expect(values).to_have_text(["also paid", "paid"])
    assert exported(screen, "value", "transaction") == [("paid", ""), ("also paid", "")]

    screen.click("Options")
    screen.click("Include aborted and uncommitted", "checkbox")
    expect(values).to_have_text(["also paid", "abortedundone", "paid"])
    assert exported(screen, "value", "transaction") == [
        ("paid", ""),
        ("undone", "aborted"),
        ("also paid", ""),
    ]
    screen.click("Select 0:2", "checkbox")
    assert exported(screen, "value", "transaction") == [("undone", "aborted")]
    replay = subprocess.run(
        ["rpk", "topic", "produce", topic, "-f", "json"],
        env=site.environment,
        input=download(screen, "JSON lines"),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert replay.returncode != 0
    assert "exported from an aborted transaction" in replay.stderr

    # The response of a search now stalls after its first rows, so that it can be canceled there.
    screen.page.evaluate(
        """() => {
          const send = fetch;
          window.fetch = async (url, options) => {
            const response = await send(url, options);
            if (!url.endsWith("records.search")) return response;
            const first = (await response.text()).split("\\n").find((line) => line.includes("undone"));
            return new Response(new ReadableStream({ start(stream) {
              stream.enqueue(new TextEncoder().encode(`${first}\\n`));
              options.signal.addEventListener("abort", () => stream.error(options.signal.reason));
            } }));
          };
        }"""
    )
    screen.fill(Contains="undone")
    screen.click("Search")
    expect(values).to_have_count(1)
    screen.click("Cancel")
    screen.expect_text("Canceled: 1 result")
    expect(values).to_have_text(["abortedundone"])


def test_an_export_has_all_matches_or_saves_no_file(screen, site):
    topic = create_topic(site.brokers, "matches", 3)
    values = [json.dumps({"id": at}) for at in range(1175)]
    produce(site.brokers, topic, [{"value": each, "partition": at % 3} for at, each in enumerate(values)])
    screen.open(f"topics/{topic}")
    screen.fill(Where="value.id > 1,000")
    screen.click("Search")
    screen.expect_text("50 results")
    assert sorted(value for (value,) in exported(screen, "value")) == values[1001:]
    screen.expect_text("Exported 174 records to matches.csv.")

    downloads, held = [], []
    screen.page.on("download", lambda each: downloads.append(each))
    cut_next_stream(screen, "records.export")
    screen.click("Export CSV")
    expect(screen.page.get_by_role("alert")).to_contain_text("No file was saved")
    screen.page.route("**/records.export", lambda route: held.append(route))
    screen.click("Export CSV")
    expect(screen.page.get_by_role("progressbar", name="Export progress")).to_be_visible()
    screen.click("Cancel export")
    screen.expect_text("The export was canceled, and no file was saved.")
    assert downloads == []


def test_time_bounds_select_exactly_the_records_within_them(screen, site):
    topic = create_topic(site.brokers, "late", retention_ms="-1")
    minutes = [1, 7, 2, 8, 3, 0, 9, 4]
    produce(site.brokers, topic, [{"value": str(at), "timestamp": START_MS + 60_000 * at} for at in minutes])
    screen.open(f"topics/{topic}")
    for first, stop, expected in [(5, None, "789"), (None, 5, "12304"), (2, 8, "7234")]:
        query = "" if first is None else f"from=time&at={START_MS + 60_000 * first}&"
        query += "" if stop is None else f"until={START_MS + 60_000 * stop}"
        screen.page.goto(f"{site.url}#/test/topics/{topic}?{query}")
        expect(screen.column("Records", 6)).to_have_text(list(expected[::-1] if first is None else expected))
        assert exported(screen, "value") == [(each,) for each in expected]


def test_rows_of_a_recreated_topic_are_refused_and_replaced(screen, site):
    topic, copies = (create_topic(site.brokers, name) for name in ("reborn", "reborn-copies"))
    produce(site.brokers, topic, ["original"])
    downloads = []
    screen.page.on("download", lambda each: downloads.append(each))
    screen.open(f"topics/{topic}")
    expect(screen.column("Records", 6)).to_have_text(["original"])

    def export_selection():
        screen.click("Select 0:0", "checkbox")
        screen.click("Export JSON lines")

    def resend():
        screen.click("Select 0:0", "checkbox")
        screen.click("Resend selected records")
        screen.fill(Topic=copies)
        screen.click("Review")

    def export_all():
        screen.click("Export CSV")

    for action in (export_all, export_selection, resend):
        site.rpk("topic", "delete", topic, "--no-confirm")
        produce(site.brokers, create_topic(site.brokers, topic), [action.__name__])
        action()
        expect(screen.column("Records", 6)).to_have_text([action.__name__])
        # The page's own poll may have found the topic missing meanwhile, which is another alert.
        alerts = screen.page.get_by_role("alert")
        expect(alerts.filter(has_text="was deleted and created again")).to_have_count(1)
        expect(screen.page.get_by_role("dialog")).to_have_count(0)
    assert downloads == []

    resend()
    screen.apply(copies, review=False)
    assert site.rpk("topic", "consume", copies, "-o", ":end", "-f", "%v\n") == "resend\n"
