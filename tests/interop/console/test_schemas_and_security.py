"""Schemas, users, ACLs and transforms in a browser."""

import json
import os
import re

import pytest
from playwright.sync_api import expect

from tests.support.clients.console_browser import BIG, MARKS, MARKUP
from tests.support.data.sample_records import create_topic, produce

pytestmark = [*MARKS, pytest.mark.soak]


def test_schemas_are_compared_and_checked(screen):
    def schema(*more):
        return json.dumps(
            {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *more]}
        )

    screen.open("schemas")
    screen.click("Register schema")
    screen.fill(Subject="shop/orders", Schema=schema())
    screen.apply("rpk registry schema create shop/orders")
    screen.click("shop/orders", "link")
    screen.click("Check compatibility")
    screen.fill(Schema=schema({"name": "total", "type": "long"}))
    screen.click("Check")
    expect(screen.dialog.get_by_role("status")).to_contain_text(re.compile("incompatible.*total"))
    expect(screen.dialog.get_by_role("status")).not_to_contain_text("errorType")
    screen.page.keyboard.press("Escape")
    screen.click("New version")
    screen.fill(Schema=schema({"name": "total", "type": "long", "default": int(BIG)}))
    screen.apply("rpk registry schema create")
    expect(screen.page.get_by_label("Version", exact=True)).to_have_value("2")
    screen.fill(Compare_with="1")
    expect(screen.page.locator("ins", has_text="default")).to_contain_text(BIG)
    screen.audit()
    screen.click("Set compatibility")
    screen.fill(Level="FULL")
    screen.apply("--level FULL")
    screen.click("Delete subject")
    screen.apply("rpk registry subject delete", review=False)
    screen.expect_text("Deleted subject")


def test_users_and_acls_are_created_explained_and_deleted(screen):
    screen.open("security")
    screen.click("Create user")
    screen.fill(Name="app")
    screen.apply("rpk security user create app")
    expect(screen.dialog.locator("pre")).to_have_text(re.compile(r"^\w{30}$"))
    screen.click("Done")
    screen.page.get_by_role("navigation", name="Security").get_by_role("link", name="ACLs").click()
    screen.click("Create ACL")
    screen.fill(Principal="app", Resource_name="orders")
    screen.click("write", "checkbox")
    screen.audit()
    screen.apply("--allow-principal User:app")
    screen.click("Explain access", "link")
    screen.fill(Principal="app", Operation="write", Resource_name="orders-eu")
    screen.click("Explain")
    screen.expect_text("is literal: matches the exact name")
    screen.audit()
    screen.click("ACLs", "link")
    screen.click("Delete ACL")
    screen.apply("rpk security acl delete", review=False)
    screen.expect_text("No ACLs")
    screen.click("Users", "link")
    screen.click("Delete user app")
    screen.apply("rpk security user delete app", review=False)
    screen.expect_text("No SCRAM users")


def test_a_transform_shows_its_lag_and_logs(screen, site, tmp_path):
    source, sink = (create_topic(site.brokers, name) for name in ("raw", "masked"))
    (tmp_path / "mask.js").write_text(
        "export default (record) => { console.log(record.value); return record; };"
    )
    site.rpk("transform", "deploy", os.fspath(tmp_path / "mask.js"), "-i", source, "-o", sink)
    screen.open(f"topics/{source}")
    screen.click("Delete topic")
    expect(screen.dialog.get_by_role("alert")).to_contain_text("in use by the transform mask")
    screen.click("Close")
    screen.open("transforms")
    expect(screen.column("Transforms", 2)).to_have_text(["Running"])
    produce(site.brokers, source, [MARKUP])
    screen.click("mask", "link")
    expect(screen.column("Logs", 3)).to_have_text([MARKUP])
    screen.audit()
    screen.click("Pause")
    screen.apply("rpk transform pause mask", review=False)
    screen.expect_text("Paused transform mask.")
    screen.click("Delete transform")
    screen.apply("rpk transform delete mask", review=False)
    screen.expect_text("No transforms")
