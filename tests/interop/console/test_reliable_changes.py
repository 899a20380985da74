"""In a browser: retries, statements of loss, recorded refusals, schema problems and links to ACLs."""

import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer
from playwright.sync_api import expect

from rpk.client.kafka import client as kafka
from rpk.config.run import Run
from tests.support.brokers.console import ConsoleClient
from tests.support.clients.console_browser import MARKS, on_both
from tests.support.data.sample_records import create_topic, produce

pytestmark = MARKS


def commit(site, group, offsets):
    with kafka.connect(Run(environment=site.environment), timeout_s=60) as client:
        assert client.groups.commit(group, offsets) == dict.fromkeys(offsets)


def dry_run(site, line):
    """Return the messages of a command's dry run."""
    words = ["rpk", *line.split(), "--dry-run"]
    return subprocess.run(
        words, env=site.environment, capture_output=True, text=True, timeout=60, check=True
    ).stderr


def test_a_retry_after_a_lost_response_writes_nothing_again(screen, site):
    def lose_response(route):
        # The second request arrives while the first is running.
        api = ConsoleClient(f"{site.url}#token={site.token}", "test")
        body = route.request.post_data_json
        with ThreadPoolExecutor(2) as pool:
            results.extend(pool.map(lambda _: api.post("apply", body)["message"], range(2)))
        route.abort()

    topic, results = create_topic(site.brokers, "applied-once"), []
    screen.open(f"topics/{topic}")
    screen.click("Produce record")
    screen.fill(Value="once")
    screen.click("Review")
    screen.page.route("**/api/apply", lose_response, times=1)
    screen.click("Apply")
    expect(screen.dialog.get_by_role("alert")).to_contain_text("unknown whether the change was made")
    expect(screen.dialog.get_by_role("button", name="Back")).to_be_disabled()
    screen.audit()
    screen.click("Retry")
    assert results == [f"Produced to {topic}/0 at offset 0."] * 2
    screen.expect_text(results[0])
    assert site.rpk("topic", "consume", topic, "-o", ":end", "-f", "%v\\n") == "once\n"


@on_both
def test_plans_state_the_same_loss_as_the_command_line(screen, site):
    def expect_statement(statement, line):
        expect(screen.dialog.locator(".callout")).to_contain_text(statement, ignore_case=True)
        assert statement in dry_run(site, line)

    topic, now_ms = create_topic(site.brokers, "stated", 2), int(time.time() * 1000)
    ages_ms = (7_200_000, 7_200_000, 0, 0)
    produce(
        site.brokers,
        topic,
        [{"value": "x", "partition": at, "timestamp": now_ms - age} for at in (0, 1) for age in ages_ms],
    )
    commit(site, "stated-reader", {(topic, 0): 2})

    screen.open("groups/stated-reader")
    screen.click("Reset offsets")
    screen.fill(Reset_to="end")
    screen.click("Review")
    expect_statement("the group will skip up to 6 records", "group seek stated-reader --to end")
    screen.click("Close")

    screen.open(f"topics/{topic}/configuration?q=retention.ms")
    screen.click("Edit retention.ms")
    screen.fill(Value="1h")
    screen.click("Review")
    expect_statement(
        "records beyond the new retention.ms will be deleted permanently; "
        "the topic holds at most 8 records, of which up to 4 expire now",
        f"topic alter-config {topic} --set retention.ms=1h",
    )
    screen.click("Close")

    screen.click("Delete topic")
    expect_statement("it is read by 1 consumer group: stated-reader", f"topic delete {topic}")
    expect(screen.column("Plan", 2)).to_have_text(["2 partitions, at most 8 records"])
    (row,) = json.loads(site.rpk("topic", "delete", topic, "--dry-run", "--format", "json"))
    assert (row["records_max"], row["groups"]) == (8, ["stated-reader"])


@pytest.mark.provokes("session_timeout_rejected")
@pytest.mark.parametrize("group", ["refused-new", "refused-idle"])
def test_a_group_shows_why_its_joins_are_refused(screen, site, group):
    topic = create_topic(site.brokers, group)
    if group == "refused-idle":
        commit(site, group, {(topic, 0): 0})
    timeouts = {"session.timeout.ms": 3_600_000, "max.poll.interval.ms": 3_600_000}
    with closing(Consumer({"bootstrap.servers": site.brokers, "group.id": group, **timeouts})) as consumer:
        consumer.subscribe([topic])
        assert consumer.poll(60).error()
    screen.open(f"groups/{group}")
    screen.expect_text("requested session.timeout.ms=3600000")
    screen.expect_text("group_max_session_timeout_ms")
    expect(screen.page.get_by_text("OK", exact=True)).to_have_count(0)


def test_each_avro_problem_is_a_sentence_with_its_field(screen, site, tmp_path):
    def schema(**types):
        fields = [{"name": name, "type": kind} for name, kind in types.items()]
        return json.dumps({"type": "record", "name": "Person", "fields": fields})

    (tmp_path / "person.avsc").write_text(schema(id="long", age="int"))
    site.rpk("registry", "schema", "create", "person", "--schema", str(tmp_path / "person.avsc"))
    sentences = [
        re.compile(
            r"^The field age is written as int, which cannot be read as string \(at /fields/1/type\)$"
        ),
        re.compile(r"^The field email has no default value.* \(at /fields/2\)$"),
        re.compile(r"^The field phone has no default value.* \(at /fields/3\)$"),
    ]
    screen.open("schemas/person")
    for opener, submit, lines in (("Check compatibility", "Check", "li"), ("New version", "Review", "p")):
        screen.click(opener)
        screen.fill(Schema=schema(id="long", age="string", email="string", phone="string"))
        screen.click(submit)
        expect(screen.dialog.locator(lines, has_text="The field")).to_have_text(sentences)
        screen.click("Close")


def test_a_link_shows_only_the_acls_of_its_user(screen, site):
    site.rpk("security", "user", "create", "shop", "--password", "sesame")
    principals = ["User:shop", "User:shop-eu", "User:Shop"]
    grant = ("--allow-principal", ",".join(principals), "--operation", "read", "--topic", "linked")
    site.rpk("security", "acl", "create", *grant)
    screen.open("security?q=shop")
    screen.column("Users", 2).get_by_role("link", name="ACLs").click()
    expect(screen.column("ACLs", 1)).to_have_text(["User:shop"])
    screen.click("Show all", "link")
    expect(screen.column("ACLs", 1)).to_have_count(len(principals))


def test_back_restores_the_form_of_an_explanation(screen):
    screen.open("security/explain")
    for principal, operation in (("first", "write"), ("second", "delete")):
        screen.fill(Principal=principal, Operation=operation, Resource_name=f"{principal}-topic")
        screen.click("Explain")
    for values in (["first", "write", "first-topic"], ["", "read", ""]):
        screen.page.go_back()
        for label, value in zip(("Principal", "Operation", "Resource name"), values, strict=True):
            expect(screen.page.get_by_label(label, exact=True)).to_have_value(value)
