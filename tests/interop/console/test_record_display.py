"""Decoders, field filters, the JSON view and the record panel's navigation in a browser."""

import json
import struct

import pytest
from playwright.sync_api import expect

from tests.support.clients.console_browser import BIG, MARKS
from tests.support.data.sample_records import create_topic, produce

pytestmark = [*MARKS, pytest.mark.soak]
START_MS = 1_700_000_000_000


def test_decoders_filters_and_time_zone_are_kept_in_the_url(screen, site):
    topic = create_topic(site.brokers, "filtered", retention_ms="-1")
    values = ['{"amount":50}', '{"amount":150}', None, '{"amount":250}']
    records = [
        {"key": struct.pack(">q", 70 + at), "value": value, "timestamp": START_MS + 60_000 * at}
        for at, value in enumerate(values)
    ]
    produce(site.brokers, topic, records)
    keys = screen.column("Records", 5)
    screen.open(f"topics/{topic}")
    screen.click("Options")
    screen.fill(Key_decoder="int64")
    expect(keys).to_have_text(["73", "72", "71", "70"])
    screen.fill(Where="value.amount > 100", Until="2023-11-15T03:45:50")
    screen.click("Search")
    expect(keys).to_have_text(["71"])
    screen.click("UTC", "checkbox")
    expect(screen.page.get_by_label("Until (UTC)")).to_have_value("2023-11-14T22:15:50")

    screen.page.reload()
    expect(screen.column("Records", 2)).to_have_text(["2023-11-14 22:14:20.000"])
    screen.fill(Where="value.amount >")
    screen.click("Search")  # the collapsed options still apply
    expect(screen.page.get_by_role("alert")).to_be_visible()
    assert f"until={START_MS + 150_000}" in screen.page.url
    screen.fill(Where="")
    screen.click("Options 2")
    screen.click("Tombstones only", "checkbox")
    expect(keys).to_have_text(["72"])
    screen.audit()


def test_panel_steps_through_the_table_in_its_order_and_into_the_next_page(screen, site):
    topic = create_topic(site.brokers, "stepped")
    produce(site.brokers, topic, [f"record {at}" for at in range(52)])
    screen.open(f"topics/{topic}")
    value = screen.dialog.get_by_role("region", name="Value").locator("pre")
    screen.click("3", "link")
    screen.click("Next")
    screen.expect_text("50 of 52")
    screen.page.keyboard.press("j")
    expect(value).to_have_text("record 1")
    screen.click("Edit and resend")
    screen.page.keyboard.press("ArrowLeft")  # belongs to the editor
    assert screen.page.url.endswith("record=0%3A1")
    screen.page.keyboard.press("Escape")
    expect(screen.page.get_by_role("dialog")).to_have_count(1)
    screen.page.keyboard.press("ArrowLeft")
    expect(value).to_have_text("record 2")
    screen.click("Close")
    expect(screen.page.get_by_role("dialog")).to_have_count(0)

    screen.click("Time")
    screen.click("Value")
    screen.click("0", "link")
    expect(screen.page.get_by_role("button", name="Previous")).to_be_disabled()
    screen.click("Next")
    expect(value).to_have_text("record 1")


def test_json_is_colored_folded_and_rendered_in_parts(screen, site):
    topic = create_topic(site.brokers, "folded")
    document = {"id": int(BIG), "items": list(range(3000)), "note": 'Привет": {', "paid": True}
    produce(site.brokers, topic, [json.dumps(document)], transaction="abort")
    screen.open(f"topics/{topic}?uncommitted=true")
    expect(screen.column("Records", 6).locator(".badge")).to_have_text("aborted")
    screen.click("0", "link")
    screen.expect_text("transaction was aborted")
    lines = screen.dialog.locator(".json .line")
    expect(lines).to_have_count(500)
    screen.click("Show more")
    expect(lines).to_have_count(1000)
    screen.click("Block at line 3")
    expect(lines).to_have_text(
        ["{", f'"id": {BIG},', '"items": [ … ],', r'"note": "Привет\": {",', '"paid": true', "}"]
    )
    expect(lines.locator(".json-number")).to_have_text([BIG])
    expect(lines.locator(".json-string")).to_have_text([r'"Привет\": {"'])
    screen.audit()


def test_chosen_subject_decodes_untagged_records_on_a_phone_and_links_to_its_version(screen, site, tmp_path):
    topic = create_topic(site.brokers, "untagged")
    schema = tmp_path / "city.avsc"
    schema.write_text(
        json.dumps({"type": "record", "name": "City", "fields": [{"name": "name", "type": "string"}]})
    )
    site.rpk("registry", "schema", "create", "cities", "--schema", str(schema))
    produce(site.brokers, topic, [b"\x0c" + "東京".encode()])
    screen.page.set_viewport_size({"width": 390, "height": 664})
    screen.open(f"topics/{topic}")
    value = screen.column("Records", 6)
    expect(value).to_be_in_viewport(ratio=1)
    screen.click("Options")
    screen.fill(Value_decoder="subject:cities")
    expect(value).to_contain_text('"東京"')
    screen.click("0", "link")
    screen.dialog.get_by_role("link", name="Schema").click()
    expect(screen.page.get_by_role("heading", name="cities")).to_be_visible()
    assert screen.page.url.endswith("schemas/cities?version=1")


def test_link_replaces_an_open_record_and_the_editor_starts_from_the_display_form(screen, site, tmp_path):
    plain, dated = (create_topic(site.brokers, name) for name in ("plain", "dated"))
    schema = tmp_path / "day.avsc"
    schema.write_text(json.dumps({"type": "int", "logicalType": "date"}))
    site.rpk("registry", "schema", "create", f"{dated}-value", "--schema", str(schema))
    site.rpk("topic", "produce", dated, "--schema-id", "topic", stdin='"2026-04-01"\n')
    produce(site.brokers, plain, ["first"])
    screen.open("overview")
    screen.expect_text("Partitions (with internal)")
    screen.page.goto(f"{site.url}#/test/topics/{plain}?record=0%3A0")
    expect(screen.dialog).to_contain_text("first")
    screen.page.goto(f"{site.url}#/test/topics/{dated}?record=0%3A0")
    expect(screen.dialog).to_contain_text("2026-04-01")
    screen.click("Edit and resend")
    expect(screen.dialog.locator("textarea[name=value]")).to_have_value('"2026-04-01"')
    assert screen.page.url.endswith("record=0%3A0")


def test_table_values_wrap_at_spaces(screen, site):
    topic = create_topic(site.brokers, "wrapped")
    produce(site.brokers, topic, ["1" * 50 + " " + "2" * 50])
    screen.open(f"topics/{topic}")
    lines = (
        screen.column("Records", 6)
        .get_by_text("1" * 40)
        .evaluate(
            """element => {
            const text = [...element.childNodes].find((node) => node.length > 100), range = new Range();
            range.setStart(text, 51);
            range.setEnd(text, 101);
            return range.getClientRects().length;
        }"""
        )
    )
    assert lines == 1
