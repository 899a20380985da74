"""The forms and plans that write records, in a browser."""

import json

import pytest
from playwright.sync_api import expect

from tests.support.clients.console_browser import BIG, MARKS
from tests.support.data.sample_records import create_topic, produce

pytestmark = [*MARKS, pytest.mark.soak]


def test_an_edit_keeps_its_draft_and_shows_its_diff(screen, site):
    topic = create_topic(site.brokers, "plan-edits")
    produce(site.brokers, topic, [{"value": '{"state": "old"}', "headers": {"two\nlines": "v"}}])
    screen.open(f"topics/{topic}")
    screen.click("0", "link")
    screen.click("Edit and resend")
    screen.fill(Value='{"state": "new"}')
    screen.page.keyboard.press("Escape")
    screen.click("Keep editing")
    screen.click("Review")
    expect(screen.dialog.locator(".diff ins")).to_have_text(['+  "state": "new"'])
    screen.audit()
    screen.apply(topic, review=False)
    copy = json.loads(site.rpk("topic", "consume", topic, "-o", "1", "-n", "1", "-f", "ndjson"))
    assert (copy["value"], copy["headers"][0]["key"]) == ('{"state": "new"}', "two\nlines")


def test_the_form_follows_the_schema_of_the_topic(screen, site, tmp_path):
    topic = create_topic(site.brokers, "plan-typed")
    (tmp_path / "any.json").write_text('{"type": "object"}')
    site.rpk("registry", "schema", "create", f"{topic}-value", "--schema", str(tmp_path / "any.json"))
    screen.open(f"topics/{topic}")
    screen.click("Produce record")
    expect(screen.dialog.get_by_label("Value format")).to_have_value("schema")
    screen.fill(Value=f'{{"id": {BIG}, "s": "a, \\"b\\""}}', Value_format="text")
    screen.click("Review")
    screen.expect_text("deserializers will fail")
    expect(screen.dialog.get_by_role("button", name="Apply")).to_be_disabled()
    screen.click("Back")
    screen.fill(Value_format="schema", Value_subject=f"{topic}-value")
    screen.apply(topic)
    screen.click("0", "link")
    screen.click("Edit and resend")
    editor = screen.dialog.get_by_role("textbox", name="Value", exact=True)
    expect(editor).to_have_value(f'{{\n  "id": {BIG},\n  "s": "a, \\"b\\""\n}}')
    editor.fill("{}")
    screen.page.keyboard.press("Escape")
    screen.click("Discard")
    expect(screen.page.get_by_role("dialog")).to_have_count(1)
