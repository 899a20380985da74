"""Records, search and live tails in a browser."""

import json

from playwright.sync_api import expect

from tests.support.clients.console_browser import BIG, MARKS, MARKUP, on_both
from tests.support.data.sample_records import create_topic, produce

pytestmark = MARKS


@on_both
def test_records_are_escaped_and_keep_large_integers_exact(screen, site, request):
    topic, copies = (create_topic(site.brokers, name) for name in ("exact", "exact-copies"))
    value = f'{{"id":{BIG},"note":{json.dumps(MARKUP)}}}'
    produce(
        site.brokers,
        topic,
        [{"key": b"\x00\xff", "value": b"a\r\nb", "headers": [(MARKUP, b"x\ny"), ("none", None)]}],
    )
    screen.open(f"topics/{topic}")
    screen.click("Produce record")
    screen.fill(Key=BIG, Value=value)
    screen.apply("rpk topic produce exact -f json")
    expect(screen.column("Records", 5)).to_have_text([BIG, "hex00 ff"])
    expect(screen.column("Records", 6).first).to_have_text(value)
    screen.click("1", "link")
    expect(screen.dialog.get_by_role("region", name="Value")).to_contain_text(f'"id": {BIG},')
    screen.page.reload()  # the URL holds the open record
    screen.click("Edit and resend")
    screen.fill(Topic=copies, Value=value.replace("807", "806"))
    screen.apply(copies)
    screen.click("0", "link")
    expect(screen.column("Headers", 1)).to_have_text([MARKUP, "none"])
    if request.node.callspec.params["site"] == "bundled":
        screen.audit()
    screen.click("Edit and resend")
    screen.fill(Topic=copies)
    screen.apply(copies)
    screen.click("Select 0:1", "checkbox")
    with screen.page.expect_download() as download:
        screen.click("Export JSON lines")
    assert json.loads(download.value.path().read_text())["value"] == value
    screen.click("Resend selected records")
    screen.fill(Topic=create_topic(site.brokers, "exact-small", max_message_bytes="70"))
    screen.click("Review")
    expect(screen.dialog.get_by_role("alert")).to_contain_text("max.message.bytes")
    screen.fill(Topic=copies)
    screen.apply("rpk topic consume exact -p 0 -o 1:2")

    def written(name):
        lines = site.rpk("topic", "consume", name, "-o", ":end", "-f", "ndjson").splitlines()
        return [(each["key"], each["value"], each.get("headers")) for each in map(json.loads, lines)]

    binary, typed = written(topic)
    assert written(copies) == [(BIG, value.replace("807", "806"), None), binary, typed]


@on_both
def test_markers_and_aborted_records_neither_hide_nor_count_as_records(screen, site):
    topic = create_topic(site.brokers, "transactions")
    produce(site.brokers, topic, [f"kept {at}" for at in range(60)], transaction="commit")
    produce(site.brokers, topic, ["aborted"] * 200, transaction="abort")
    screen.open(f"topics/{topic}")
    expect(screen.page.get_by_title("End minus start")).to_have_text("Records (at most)262")
    expect(screen.column("Records", 6)).to_have_text([f"kept {at}" for at in range(59, 9, -1)])
    screen.click("Load more")
    expect(screen.column("Records", 6)).to_have_count(60)
    expect(screen.page.get_by_role("button", name="Load more")).to_have_count(0)
    screen.fill(Start_from="offset", Offset="60")
    screen.click("Search")
    screen.expect_text("only transaction markers")


def test_search_text_is_matched_but_never_executed_and_search_can_be_canceled(screen, site):
    topic = create_topic(site.brokers, "searched", retention_ms="-1")
    script = "__import__('os').system('true')"
    records = [("a", script), ("needle", "b"), ("c", "NEEDLE")]
    produce(
        site.brokers,
        topic,
        [
            {"key": key, "value": value, "timestamp": 1_700_000_000_000 + 60_000 * at}
            for at, (key, value) in enumerate(records)
        ],
    )
    screen.open(f"topics/{topic}")
    expect(screen.column("Records", 2).last).to_have_text("2023-11-15 03:43:20.000")
    screen.page.keyboard.type("/needle\n")
    expect(screen.column("Records", 5)).to_have_text(["c", "needle"])
    screen.expect_text("2 results in 3 records read (100% of the range)")
    screen.click("Options")
    screen.fill(Search_in="value")
    expect(screen.column("Records", 5)).to_have_text(["c"])
    screen.fill(Contains=script)
    screen.click("Search")
    expect(screen.column("Records", 5)).to_have_text(["a"])
    screen.fill(Contains="(")
    screen.click("Regular expression", "checkbox")
    screen.expect_text("The regular expression is invalid")

    screen.page.goto(f"{site.url}#/test/topics/{topic}?from=time")
    screen.expect_text("No records from this position on")
    screen.fill(Time="2023-11-15T03:44:20")
    held = []
    screen.page.route("**/records.search", lambda route: route.continue_() if held else held.append(route))
    screen.click("Search")
    while not held:
        screen.expect_text("Reading…")
    screen.click("Cancel")
    screen.click("Continue")
    expect(screen.column("Records", 5)).to_have_text(["needle", "c"])
    assert "at=1700000060000" in screen.page.url
    screen.fill(Time="1970-01-01T05:30")  # the epoch, in the browser's time zone
    screen.click("Search")
    expect(screen.column("Records", 5)).to_have_text(["a", "needle", "c"])


@on_both
def test_a_paused_tail_catches_up(screen, site):
    topic = create_topic(site.brokers, "live")
    screen.open(f"topics/{topic}?from=live")
    screen.expect_text("Waiting for new records")
    produce(site.brokers, topic, ["first"])
    expect(screen.column("Records", 6)).to_have_text(["first"])
    screen.click("Pause")
    screen.expect_text("Paused")
    produce(site.brokers, topic, ["second"])
    expect(screen.column("Records", 6)).to_have_text(["first"])
    screen.click("Resume")
    expect(screen.column("Records", 6)).to_have_text(["second", "first"])


def test_live_view_shows_connecting_while_its_tail_request_gets_no_response(screen, site):
    topic = create_topic(site.brokers, "silent")
    event = {"records": [], "read": 1, "matched": 1, "cursor": {}, "topic_id": "id", "unavailable": []}
    screen.page.route("**/records.tail", lambda _route: None)  # no response to the second request
    screen.page.route(
        "**/records.tail", lambda route: route.fulfill(body=f'{json.dumps(event)}\n{{"end":true}}\n'), times=1
    )
    screen.open(f"topics/{topic}?from=live")
    screen.expect_text("1 new record")
    screen.expect_text("Connecting")
