"""Sorting groups by lag, a topic's groups, and offset changes in a browser."""

from playwright.sync_api import expect

from rpk.client.kafka import client as kafka
from rpk.config.run import Run
from tests.support.clients.console_browser import MARKS
from tests.support.data.sample_records import create_topic, produce

pytestmark = MARKS


def test_the_group_with_most_lag_is_found_on_a_later_page_and_skips_a_record(screen, site):
    jobs, retired = (create_topic(site.brokers, name) for name in ("sorted-jobs", "sorted-retired"))
    produce(site.brokers, jobs, "abcde")
    with kafka.connect(Run(environment=site.environment), timeout_s=60) as client:
        for index in range(51):
            client.groups.commit(f"sorted-{index:02}", {(jobs, 0): 4})
        client.groups.commit("sorted-stuck", {(jobs, 0): 1, (retired, 0): 0})
    screen.open("groups?q=sorted")
    expect(screen.column("Groups", 6)).to_have_text(["1"] * 50)
    screen.click("Lag (at most)")
    expect(screen.column("Groups", 1).first).to_have_text("sorted-stuck")

    screen.click("sorted-stuck", "link")
    screen.click(f"Set offset of {jobs}/0")
    screen.expect_text("2 skips the next record, at offset 1")
    screen.apply(f"{jobs} 0 2")
    expect(screen.column("Partitions", 3)).to_have_text(["2", "0"])
    screen.audit()
    screen.click("Delete offsets")
    screen.fill(Topic=retired)
    screen.apply("rpk group offset-delete sorted-stuck")
    expect(screen.column("Partitions", 1)).to_have_text([jobs])

    screen.click(jobs, "link")
    screen.click("Groups", "link")
    screen.click("Lag in this topic")
    expect(screen.column("Groups", 4).first).to_have_text("3")
