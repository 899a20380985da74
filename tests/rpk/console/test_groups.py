"""Consumer groups in the console: lag in batched requests, the groups of a topic, and offset changes."""

import subprocess
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Consumer, ShareConsumer

from rpk.client.kafka import client as kafka
from rpk.client.kafka.connection import Connection
from rpk.client.kafka.topics import NewTopic
from rpk.config.run import Run
from rpk.console.api import groups
from rpk.console.call import Call
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.console import Refused, user_environment
from tests.support.brokers.delaying_relay import DelayingRelay
from tests.support.data.sample_records import create_topic, produce
from tests.support.external import apache_kafka
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration

ROUND_TRIPS_MAX = 10
"""At 150 ms each, these leave a quarter of the 2 s in which a page must have its lag."""


def commit(environment, offsets_by_group):
    with kafka.connect(Run(environment=environment), timeout_s=WAIT_SECONDS_MAX) as client:
        for group, offsets in offsets_by_group.items():
            assert client.groups.commit(group, offsets) == dict.fromkeys(offsets)


def committed(console, group):
    rows = console.query("group", group=group)["partitions"]
    return {(each["topic"], each["partition"]): each["committed"] for each in rows}


@contextmanager
def member(brokers, group, topic, protocol="classic"):
    """Run a consumer that has received a record of the topic and commits nothing."""
    config = {"bootstrap.servers": brokers, "group.id": group, "group.protocol": protocol}
    with closing(
        Consumer({**config, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    ) as consumer:
        consumer.subscribe([topic])
        assert consumer.poll(WAIT_SECONDS_MAX).error() is None
        yield


@pytest.fixture(params=["bundled", pytest.param("apache-kafka", marks=pytest.mark.soak)])
def brokers(request, tmp_path):
    if request.param == "bundled":
        yield request.getfixturevalue("broker").bootstrap
        return
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    with apache_kafka.ApacheKafka(tmp_path, heap="384m") as started:
        yield started.bootstrap


@pytest.mark.timeout(300)
def test_the_lag_of_a_page_takes_a_fixed_number_of_round_trips(brokers, tmp_path):
    topics = [create_topic(brokers, f"paged-{index}", 2) for index in range(3)]
    for topic in topics:
        produce(brokers, topic, [{"value": "x", "partition": 0}] * 60 + [{"value": "x", "partition": 1}])
    offsets = {f"page-{index}": {(topics[index % 3], 0): index} for index in range(49)}
    commit(user_environment(tmp_path, brokers), offsets)
    with member(brokers, "page-live", topics[0], "consumer"), DelayingRelay(brokers, 0) as relay:
        call = Call(Run(environment=user_environment(tmp_path, relay.bootstrap)), ())
        rows = groups.details(call, groups.GroupsParams((*offsets, "page-live")))["groups"]
        assert relay.requests.total() <= ROUND_TRIPS_MAX, relay.requests
    assert [each["lag"] for each in rows] == [*(str(61 - index) for index in range(49)), "61"]
    assert [each["members"] for each in rows] == [0] * 49 + [1]


def test_brokers_without_batched_requests_report_the_same_lag(broker, environment, monkeypatch):
    topic = create_topic(broker.bootstrap, "unbatched")
    produce(broker.bootstrap, topic, "abc")
    commit(environment, {"old-1": {(topic, 0): 1}, "old-2": {(topic, 0): 2}})
    supported, highest = Connection._supported_versions, {"FindCoordinator": 3, "OffsetFetch": 7}
    monkeypatch.setattr(
        Connection,
        "_supported_versions",
        lambda self, api: (0, highest[api]) if api in highest else supported(self, api),
    )
    params = groups.GroupsParams(("old-2", "absent", "old-1"))
    rows = groups.details(Call(Run(environment=environment), ()), params)["groups"]
    assert [(each["lag"], bool(each["error"])) for each in rows] == [("1", False), (None, True), ("2", False)]


def test_all_groups_can_be_summarized_for_sorting(console, broker, environment):
    topic = create_topic(broker.bootstrap, "everyone")
    produce(broker.bootstrap, topic, "abc")
    commit(environment, {"all-1": {(topic, 0): 1}})
    lags = {each["name"]: each["lag"] for each in console.query("groups.details")["groups"]}
    assert list(lags) == [each["name"] for each in console.query("groups")["groups"]]
    assert lags["all-1"] == "2"


def test_a_topic_lists_its_groups_with_their_lag_in_it(console, broker, environment):
    topic, other = (create_topic(broker.bootstrap, name) for name in ("shared", "elsewhere"))
    for each in (topic, other):
        produce(broker.bootstrap, each, "abc")
    commit(environment, {"both": {(topic, 0): 2, (other, 0): 0}, "unrelated": {(other, 0): 0}})
    with member(broker.bootstrap, "uncommitted", topic, "consumer"):
        result = console.query("topic.groups", topic=topic)
        warning = console.plan("topic.delete", topic=topic)["warnings"][0]
        assert warning == "It is read by 2 consumer groups: both, uncommitted."
    assert [(each["name"], each["lag"]) for each in result["groups"]] == [("both", "1"), ("uncommitted", "3")]
    assert result["problems"] == []


def test_one_partition_skips_a_record_and_the_command_does_the_same(console, broker, environment):
    topic = create_topic(broker.bootstrap, "poison", 2)
    produce(broker.bootstrap, topic, [{"value": "x", "partition": index % 2} for index in range(10)])
    commit(environment, {"stuck": {(topic, 0): 1, (topic, 1): 2}})
    place = {"group": "stuck", "topic": topic, "partition": 1}
    plan = console.plan("group.seek", **place, offset="3")
    assert plan["warnings"] == ["The group will skip up to 1 record."]
    console.call("apply", plan=plan["id"])
    assert committed(console, "stuck") == {(topic, 0): "1", (topic, 1): "3"}
    command = console.plan("group.seek", **place, to="end")["command"]
    subprocess.run(["sh", "-c", command], env=environment, check=True, timeout=WAIT_SECONDS_MAX)
    assert committed(console, "stuck") == {(topic, 0): "1", (topic, 1): "5"}
    for params, message in [
        ({"offset": "6"}, "from 0 to 5"),
        ({"to": "@2h"}, "in the future"),
        ({"offset": "0", "partition": 2}, "no partition poison/2"),
        ({"offset": "0", "partition": None}, "one partition"),
        ({"offset": "0", "topic": ""}, "has no topic"),
        ({"offset": "0", "topic": "other"}, "no committed offsets for topic other"),
        ({"offset": "0", "to": "end"}, "exactly one"),
        ({}, "exactly one"),
    ]:
        with pytest.raises(Refused, match=message):
            console.plan("group.seek", **{**place, **params})


def test_offsets_are_deleted_only_for_a_topic_without_subscribers(console, broker, environment):
    used, retired = (create_topic(broker.bootstrap, name) for name in ("used", "retired"))
    produce(broker.bootstrap, used, "a")
    commit(environment, {"moved": {(used, 0): 0, (retired, 0): 0}})
    with member(broker.bootstrap, "moved", used, "consumer"):
        with pytest.raises(Refused) as refused:
            console.plan("group.delete_offsets", group="moved", topic=used)
        assert refused.value.name == "GROUP_SUBSCRIBED_TO_TOPIC"
        console.change("group.delete_offsets", group="moved", topic=retired)
    assert committed(console, "moved") == {(used, 0): "0"}
    with pytest.raises(Refused, match="no committed offsets for topic retired"):
        console.plan("group.delete_offsets", group="moved", topic=retired)


def test_a_share_group_is_measured_beside_others_and_changed_only_when_empty(console, broker, environment):
    topic = create_topic(broker.bootstrap, "queue")
    commit(environment, {"beside": {(topic, 0): 0}})
    with closing(ShareConsumer({"bootstrap.servers": broker.bootstrap, "group.id": "workers"})) as consumer:
        consumer.subscribe([topic])

        def has_start_offset():
            consumer.poll(0.2)
            names = [each["name"] for each in console.query("topic.groups", topic=topic)["groups"]]
            return "workers" in names and committed(console, "workers") == {(topic, 0): "0"}

        wait_until(has_start_offset, "the share group starts to consume")
        with pytest.raises(Refused, match="stop its consumers"):
            console.plan("group.delete_offsets", group="workers", topic=topic)
    wait_until(lambda: not console.query("group", group="workers")["members"], "the consumer leaves")
    produce(broker.bootstrap, topic, "abc")
    console.change("group.seek", group="workers", topic=topic, partition=0, offset="1")
    rows = console.query("groups.details", groups=["workers", "beside"])["groups"]
    assert [each["lag"] for each in rows] == ["2", "3"]
    console.change("group.delete_offsets", group="workers", topic=topic)
    assert committed(console, "workers") == {}


@pytest.mark.soak
@pytest.mark.timeout(300)
def test_a_dead_broker_hides_only_the_lag_of_its_unreplicated_partitions(tmp_path):
    cluster = ClusterProcesses(tmp_path).start()
    try:
        cluster.wait_healthy()
        environment = user_environment(tmp_path, cluster.brokers[0].bootstrap)
        with kafka.connect(Run(environment=environment), timeout_s=WAIT_SECONDS_MAX) as client:
            placed = [NewTopic(f"on-{at}", assignments={0: [cluster.node_id(at)]}) for at in range(3)]
            assert [each.error for each in client.topics.create(placed)] == [None] * 3
        offsets = {f"spread-{index}": {(f"on-{index % 3}", 0): 0} for index in range(30)}
        commit(environment, offsets)
        cluster.brokers[2].kill()
        call = Call(Run(environment=environment), ())
        rows = groups.details(call, groups.GroupsParams(tuple(offsets)))["groups"]
        assert [(each["lag"], each["error"]) for each in rows] == [
            ("0", None),
            ("0", None),
            (None, None),
        ] * 10
    finally:
        cluster.stop()
