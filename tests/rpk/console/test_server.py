"""The console server's request checks and its plan-then-apply changes."""

import asyncio
import itertools
import json
import shlex
import subprocess
from contextlib import ExitStack, closing

import pytest
import requests

from rpk.client.kafka import client as kafka
from rpk.config.run import Run
from rpk.console.api.table import CHANGES, QUERIES, STREAMS
from rpk.console.routes import TAILS_MAX
from rpk.console.workers import Workers
from rpk.out.errors import TransientError
from tests.support.brokers.console import ConsoleProcess, Refused
from tests.support.data.sample_records import create_topic, produce
from tests.support.waiting import wait_until

PATHS = [*(f"query/{each}" for each in QUERIES), *(f"stream/{each}" for each in STREAMS)]
CHANGING = [*(f"plan/{each}" for each in CHANGES), "apply"]


@pytest.mark.integration
def test_every_route_requires_the_token(console):
    for path in ("session", *PATHS, *CHANGING):
        response = console.request(path, {"cluster": "test"}, {"x-rpk-session": console.key[:-1] + "é"})
        assert (path, response.status_code) == (path, 401)


@pytest.mark.integration
@pytest.mark.parametrize(
    "headers",
    [
        {"host": "rebound.example"},
        {"origin": "http://localhost:3000"},
        {"origin": "null"},
        {"sec-fetch-site": "cross-site"},
    ],
    ids=str,
)
def test_other_hosts_and_origins_are_refused_even_with_the_token(console, headers):
    response = console.request("session", headers=headers)
    assert response.status_code == 403
    assert "access-control-allow-origin" not in response.headers


@pytest.mark.integration
def test_content_security_policy_allows_only_own_files(console):
    policy = requests.get(console.url, timeout=60).headers["content-security-policy"]
    assert "default-src 'none'" in policy
    assert not any(word in policy for word in ("unsafe", "http", "*", "data:"))


@pytest.mark.integration
def test_read_only_is_enforced_by_the_server(environment):
    with ConsoleProcess(environment, "--read-only") as console:
        assert console.query("brokers")["brokers"][0]["up"]
        for path in CHANGING:
            with pytest.raises(Refused, match="READ_ONLY"):
                console.call(path, topic="never")


@pytest.mark.integration
def test_bad_requests_get_clear_errors(console):
    for path in (*PATHS, *CHANGING):
        with pytest.raises(Refused, match="the request is invalid"):
            console.call(path, nonsense=1)
    deep = console.request("query/topics", {"params": {"a": json.loads("[" * 127 + "]" * 127)}})
    assert deep.status_code == 400
    assert "nested too deeply" in deep.text
    with pytest.raises(Refused, match="no cluster prod"):
        console.post("query/topics", {"cluster": "prod"})
    assert console.request("query/topics", {"cluster": "x" * (5 << 20)}).status_code == 413
    with pytest.raises(Refused, match="invalid"):
        console.plan("schema.register", subject="s", schema="{}", type="AVRO", references="references.csv")


@pytest.mark.integration
def test_tails_are_bounded_leave_room_for_searches_and_end_with_their_request(console, broker):
    topic = create_topic(broker.bootstrap, "followed")

    def follow(stack):
        return next(stack.enter_context(closing(console.events("records.tail", topic=topic))))

    def are_all_free():
        with ExitStack() as stack:
            try:
                for _ in range(TAILS_MAX):
                    follow(stack)
            except Refused:
                return False
            with pytest.raises(Refused, match="BUSY"):
                follow(stack)
            assert console.query("topic", topic=topic)["records_max"] == "0"
            assert console.search(topic=topic)["records"] == []
        return True

    wait_until(are_all_free)
    wait_until(are_all_free)


def test_one_user_cannot_fill_a_pool():
    async def scenario():
        workers, disconnected, sent = Workers("tails", 3, 3, per_user_max=1), asyncio.Event(), asyncio.Queue()

        def stream(user):
            events = (each for each in itertools.repeat(None))
            return asyncio.create_task(
                workers.stream(events, lambda: None, user, disconnected.wait, sent.put)
            )

        running = [stream("first"), stream("second")]
        for _ in running:
            assert (await asyncio.wait_for(sent.get(), 60))["status"] == 200
        with pytest.raises(TransientError, match="you are already running 1 tails"):
            await asyncio.wait_for(stream("first"), 60)
        disconnected.set()
        await asyncio.gather(*running)
        await stream("first")

    asyncio.run(scenario())


@pytest.mark.integration
def test_a_plan_changes_nothing_and_warns_of_lost_data(console, broker):
    topic = create_topic(broker.bootstrap, "kept", retention_ms="9223372036854775807")
    plan = console.plan("topic.configure", topic=topic, set=["retention.ms=1h"])
    assert plan["steps"] == [{"what": "retention.ms", "old": "9223372036854775807", "new": "3600000"}]
    assert "deleted permanently" in plan["warnings"][0]
    assert console.plan("topic.configure", topic=topic, set=["retention.ms=-1"])["warnings"] == []
    configs = {each["name"]: each for each in console.query("topic.configs", topic=topic)["configs"]}
    assert configs["retention.ms"]["value"] == "9223372036854775807"
    assert "local.retention.ms" not in configs


@pytest.mark.integration
def test_a_recreated_topic_is_not_deleted_by_an_earlier_plan(console, broker):
    topic = create_topic(broker.bootstrap, "recreated")
    earlier = console.plan("topic.delete", topic=topic)
    console.change("topic.delete", topic=topic)
    create_topic(broker.bootstrap, topic)
    with pytest.raises(Refused, match="was recreated"):
        console.call("apply", plan=earlier["id"])


@pytest.mark.integration
def test_a_reset_commits_the_previewed_offsets(console, broker, environment):
    topic = create_topic(broker.bootstrap, "sought")
    produce(broker.bootstrap, topic, [b"a", b"b", b"c"])
    subprocess.run(
        ["rpk", "topic", "consume", topic, "-g", "../g", "-n", "1"],
        env=environment,
        check=True,
        capture_output=True,
    )
    plan = console.plan("group.seek", group="../g", to="end")
    assert plan["steps"] == [{"what": "sought/0", "old": "1", "new": "3"}]
    produce(broker.bootstrap, topic, [b"after the preview"])
    console.call("apply", plan=plan["id"])
    assert console.query("group", group="../g")["lag"] == "1"


@pytest.mark.integration
def test_the_equivalent_commands_make_the_same_changes(console, environment):
    def run(operation, **params):
        command = console.plan(operation, **params)["command"]
        assert "--profile test" in command
        assert command.isprintable()
        subprocess.run(
            ["bash", "-ec", command],
            env=environment,
            check=True,
            capture_output=True,
            stdin=subprocess.DEVNULL,
        )

    topic, hostile = "-dashed", 'it\'s $(a), "b" `c` \\n \x1b[201~ \u202eé'
    run("topic.create", topic=topic, partitions=2, configs=["cleanup.policy=compact,delete"])
    key, value = {"encoding": "hex", "text": "ff 00"}, {"encoding": "text", "text": hostile}
    run("record.produce", topic=topic, partition=1, key=key, value=value, headers=[[hostile, {}]])
    record = console.query("record", topic=topic, partition=1, offset="0")
    assert (record["key"]["base64"], record["value"]["text"]) == ("/wA=", hostile)
    assert record["headers"] == [{"name": hostile, "value": None}]

    acl = {"resource_type": "group", "resource_name": hostile, "pattern": "prefixed", "permission": "deny"}
    run("acl.create", principal="User:CN=a,O=b", operations=["read", "describe"], **acl)
    pattern = {"resource_type": "topic", "resource_name": "pay.*", "pattern": "literal", "permission": "deny"}
    with pytest.raises(Refused, match="would deny nothing"):
        console.plan("acl.create", principal="intern", operations=["read"], **pattern)
    first, second = console.query("acls")["acls"]
    assert first == {**acl, "principal": "User:CN=a,O=b", "host": "*", "operation": "describe"}
    run("acl.delete", acl=list(first.values()))
    assert console.query("acls")["acls"] == [second]
    with pytest.raises(Refused, match="does not exist"):
        console.plan("acl.delete", acl=list({**second, "operation": "any"}.values()))
    assert shlex.split(console.plan("topic.delete", topic=topic)["command"])[-2:] == ["--", topic]


@pytest.mark.integration
def test_acl_create_strips_whitespace_from_names(console):
    acl = {"resource_type": "topic", "pattern": "literal", "permission": "deny", "operations": ["read"]}
    padded = console.plan("acl.create", principal=" User:app ", resource_name="orders ", host=" *", **acl)
    plain = console.plan("acl.create", principal="User:app", resource_name="orders", **acl)
    assert {**padded, "id": ""} == {**plain, "id": ""}
    with pytest.raises(Refused, match="resource name is empty"):
        console.plan("acl.create", principal="app", resource_name=" ", **acl)
    with pytest.raises(Refused, match="principal is empty"):
        console.plan("acl.create", principal=" ", resource_name="orders", **acl)


@pytest.mark.integration
def test_a_group_with_an_empty_id_does_not_hide_the_lag_of_the_others(console, broker, environment):
    topic = create_topic(broker.bootstrap, "unnamed")
    produce(broker.bootstrap, topic, [b"a", b"b"])
    with kafka.connect(Run(environment=environment)) as client:
        for offset, group in enumerate(("", "named")):
            assert client.groups.commit(group, {(topic, 0): offset}) == {(topic, 0): None}
    assert "" in [each["name"] for each in console.query("groups")["groups"]]
    assert console.query("groups.details", groups=["", "named"])["groups"][1]["lag"] == "1"
