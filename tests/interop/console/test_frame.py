"""The link, the overview, topics, groups and lists in a browser."""

import re
from collections import Counter

import pytest
from playwright.sync_api import expect

from tests.support.clients.console_browser import BIG, MARKS, MARKUP, on_both
from tests.support.data.sample_records import create_topic, produce

pytestmark = MARKS


def test_the_link_works_without_the_last_slash_and_its_token_is_not_shared(screen, site):
    page = screen.page
    page.goto(f"{site.url[:-1]}#/test/groups")
    screen.expect_text("needs the link")
    screen.errors.clear()  # before the redirect, the browser may ask for files beside the prefix
    screen.audit()
    screen.fill(Link_or_token=f"{site.url}#token={site.token}")
    screen.click("Open")
    expect(page.get_by_role("heading", level=1)).to_have_text("Consumer groups")
    assert page.url == f"{site.url}#/test/groups"
    page.keyboard.type("go")
    expect(page.get_by_role("heading", level=1)).to_have_text("Overview")


@on_both
def test_overview_shows_only_features_that_the_cluster_supports(screen, site, request):
    is_bundled = request.node.callspec.params["site"] == "bundled"
    screen.open("overview")
    expect(screen.column("Brokers", 2)).to_have_text(["Up"])
    charts = ["Throughput", "Produce latency"] if is_bundled else ["Records per second"]
    expect(screen.page.locator("figure h2")).to_have_text([*charts, "Disk used"])
    expect(screen.page.locator("figure").first).to_contain_text(re.compile(r"Produced \d"))
    screens = screen.page.get_by_role("navigation", name="Screens").get_by_role("link")
    expect(screens).to_have_count(6 if is_bundled else 4)
    if is_bundled:
        screen.expect_text("No partitions are moving")
        screen.expect_text(
            re.compile("Healthy|Partly checked|Warning")
        )  # the machine's disk may be nearly full
        screen.audit()
        screen.click("Dark theme")
        screen.audit()


@pytest.mark.parametrize("site", ["unreachable"], indirect=True)
def test_an_unreachable_cluster_is_explained_and_read_only_offers_no_change(screen):
    screen.open("overview")
    screen.expect_text("Fix:")
    screen.click("Topics", "link")
    expect(screen.page.get_by_role("alert")).to_contain_text("127.0.0.1:1")
    screen.expect_text("Read-only")
    expect(screen.page.get_by_role("button", name="Create topic")).to_have_count(0)
    screen.audit()


@on_both
def test_topic_is_created_altered_and_deleted(screen, site, request):
    screen.open("topics?q=life")
    screen.click("Create topic")
    screen.fill(Name="life", Partitions="2", Configs="retention.ms=soon")
    screen.click("Review")
    expect(screen.dialog.get_by_role("alert")).to_contain_text("retention.ms")
    screen.fill(Configs=f"retention.ms={BIG}")
    screen.apply(f"rpk topic create life -p 2 -c retention.ms={BIG} --profile test")
    screen.click("life", "link")
    screen.expect_text("No records")
    screen.click("Partitions", "link")
    screen.click("Add partitions")
    screen.apply("rpk topic set-partitions life -n 3")
    expect(screen.column("Partitions", 1)).to_have_text(["0", "1", "2"])
    screen.click("Configuration", "link")
    screen.fill(Filter_configs="retention.ms")
    own = screen.page.get_by_role("row").nth(1)
    expect(own).to_contain_text(re.compile(f"{BIG} *Topic"))
    screen.click("Edit retention.ms")
    screen.fill(Value="1d")
    screen.click("Review")
    screen.expect_text("will be deleted permanently")
    if request.node.callspec.params["site"] == "bundled":
        screen.audit()
    screen.apply("--set retention.ms=86400000", review=False)
    expect(own).to_contain_text("86400000")
    if request.node.callspec.params["site"] == "bundled":
        screen.click("Storage", "link")
        screen.expect_text(re.compile("[Tt]iered storage"))
    screen.click("Delete topic")
    expect(screen.dialog.get_by_role("button", name="Apply")).to_be_disabled()
    screen.fill(Type_life_to_confirm="life")
    screen.apply("rpk topic delete life", review=False)
    screen.expect_text("Deleted topic life.")


@on_both
def test_a_group_is_diagnosed_reset_and_deleted(screen, site, request):
    topic = create_topic(site.brokers, "consumed")
    produce(site.brokers, topic, ["a", "b", "c"])
    site.rpk("topic", "consume", topic, "-g", MARKUP, "-n", "1")
    screen.open("groups?q=img")
    expect(screen.column("Groups", 6)).to_have_text(["2"])
    screen.click(MARKUP, "link")
    expect(screen.page.locator("figure")).to_contain_text("Lag 2")
    if request.node.callspec.params["site"] == "bundled":
        screen.expect_text("Fix:")
        screen.audit()
    screen.click("Reset offsets")
    screen.fill(Reset_to="end")
    screen.click("Review")
    expect(screen.column("Plan", 3)).to_have_text(["3"])
    screen.expect_text("skip up to 2 records")
    screen.apply("--to end", review=False)
    screen.expect_text("There is no lag")
    screen.click("Delete group")
    screen.apply("rpk group delete", review=False)
    screen.expect_text(f"Deleted group {MARKUP}.")


def test_long_list_requests_details_of_visible_rows_only(screen, site):
    site.rpk("topic", "create", *(f"many-{at:03}" for at in range(120)))
    requested = Counter()
    screen.page.on(
        "request",
        lambda each: (
            each.url.endswith("topics.details") and requested.update(each.post_data_json["params"]["topics"])
        ),
    )
    screen.open("topics?q=many&page=3")
    expect(screen.column("Topics", 4)).to_have_text(["0"] * 20)
    assert sorted(requested) == [f"many-{at}" for at in range(100, 120)]
    screen.audit()


def test_topics_are_sorted_by_size_across_pages(screen, site):
    site.rpk("topic", "create", *(f"sized-{at}" for at in range(52)))
    produce(site.brokers, "sized-9", ["large" * 2000])  # the last name, on the second page
    produce(site.brokers, "sized-20", ["small"])
    screen.open("topics?q=sized")
    screen.click("Size")
    names = screen.column("Topics", 1)
    expect(names.nth(0)).to_have_text("sized-9")
    expect(names.nth(1)).to_have_text("sized-20")
    screen.page.reload()
    expect(screen.page.get_by_role("columnheader", name="Size")).to_have_attribute("aria-sort", "descending")
    expect(names.first).to_have_text("sized-9")
    screen.click("Name")
    expect(names.nth(2)).to_have_text("sized-2")
    screen.click("Name")
    expect(names.first).to_have_text("sized-51")


@on_both
def test_a_topic_shows_its_groups_and_is_emptied(screen, site):
    site.rpk("topic", "create", "app.drained", "-p", "2")
    site.rpk("topic", "produce", "app.drained", "-p", "1", stdin="a\nb\n")
    site.rpk("topic", "consume", "app.drained", "-g", "drainer", "-n", "1")
    screen.open("topics/app.drained/groups")
    expect(screen.page.get_by_role("link", name="drainer", exact=True)).to_be_visible()
    screen.click("Partitions", "link")
    screen.click("End offset")
    expect(screen.column("Partitions", 1)).to_have_text(["1", "0"])
    screen.click("Empty topic")
    screen.fill(**{"Type_app.drained_to_confirm": "app.drained"})
    screen.apply("rpk topic", review=False)
    expect(screen.column("Partitions", 5)).to_have_text(["2", "0"])


@on_both
def test_broker_configs_are_shown(screen):
    screen.open("overview")
    screen.page.get_by_role("link", name="Configuration of broker").click()
    screen.fill(Filter_configs="num.partitions")
    expect(screen.dialog.get_by_role("cell", name="num.partitions", exact=True)).to_be_visible()
    expect(screen.column("Configs", 1).filter(has_not_text="num.partitions")).to_have_count(0)
    screen.click("Close")
    expect(screen.page).to_have_url(re.compile("overview$"))


def test_navigation_is_compact_on_a_phone(screen):
    page = screen.page
    page.set_viewport_size({"width": 390, "height": 800})
    screen.open("security")
    expect(page.get_by_role("link", name="Users and ACLs")).to_be_in_viewport()
    assert page.locator(".sidebar").bounding_box()["height"] < 100
    assert page.evaluate("document.documentElement.scrollWidth") == 390
    expect(page.get_by_role("button", name="Dark theme")).to_be_hidden()
    screen.click("Menu")
    expect(page.get_by_role("button", name="Dark theme")).to_be_visible()
    screen.audit()
