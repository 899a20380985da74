"""Tests of librdkafka with the consumer group protocol (`group.protocol=consumer`, KIP-848), where the broker
assigns partitions.
"""

import json
import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupType, Producer
from confluent_kafka.admin import AdminClient

from tests.interop.topics import create_visible_topic

PARTITIONS = 6
DEADLINE_SECONDS = 60.0

pytestmark = [pytest.mark.interop, pytest.mark.timeout(240)]


@pytest.fixture
def admin(bootstrap):
    return AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})


@pytest.fixture
def members(bootstrap, topic):
    """A factory of consumers in the test's group, which are closed after the test."""
    consumers = []

    def member(*topics, protocol="consumer", **settings):
        consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": f"group-{topic}",
                "group.protocol": protocol,
                "auto.offset.reset": "earliest",
                **{name.replace("_", "."): value for name, value in settings.items()},
            }
        )
        consumers.append(consumer)
        consumer.subscribe(list(topics or (topic,)))
        return consumer

    yield member
    for consumer in consumers:
        consumer.close()


def create(admin, name, partitions=PARTITIONS):
    create_visible_topic(admin, name, partitions)


def produce(bootstrap, topic, values):
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for at, value in enumerate(values):
        producer.produce(topic, value, partition=at % PARTITIONS)
    assert producer.flush(30) == 0


def poll_until(consumers, condition, sink=None):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, [each.assignment() for each in consumers]
        for each in consumers:
            message = each.poll(0.05)
            if message is not None:
                assert message.error() is None, message.error()
                if sink is not None:
                    sink.append(message.value())


def assignment_sizes(*consumers):
    return [len(each.assignment()) for each in consumers]


def test_partitions_are_rebalanced_as_members_join_and_leave(bootstrap, admin, members, topic):
    create(admin, topic)
    produce(bootstrap, topic, [b"%d" % at for at in range(60)])
    received = []
    first = members()
    poll_until([first], lambda: assignment_sizes(first) == [6] and len(received) == 60, received)
    second, third = members(), members()
    poll_until([first, second, third], lambda: assignment_sizes(first, second, third) == [2, 2, 2], received)
    produce(bootstrap, topic, [b"%d" % at for at in range(60, 120)])
    poll_until([first, second, third], lambda: len(received) == 120, received)
    first.close()
    poll_until([second, third], lambda: assignment_sizes(second, third) == [3, 3], received)
    assert sorted(map(int, received)) == list(range(120))

    group = f"group-{topic}"
    described = admin.describe_consumer_groups([group])[group].result(30)
    assert described.state is ConsumerGroupState.STABLE
    assert described.type is ConsumerGroupType.CONSUMER
    assert sorted(len(member.assignment.topic_partitions) for member in described.members) == [3, 3]
    listed = {item.group_id: item for item in admin.list_consumer_groups().result(30).valid}
    assert listed[group].type is ConsumerGroupType.CONSUMER


def test_an_empty_group_changes_its_protocol_and_keeps_its_offsets(bootstrap, admin, members, topic):
    create(admin, topic)
    produce(bootstrap, topic, [b"%d" % at for at in range(30)])
    received = []
    for protocol, count in (("classic", 30), ("consumer", 60), ("classic", 90)):
        member = members(protocol=protocol)
        poll_until([member], lambda member=member, count=count: len(received) == count, received)
        member.close()
        if count < 90:
            produce(bootstrap, topic, [b"%d" % at for at in range(count, count + 30)])
    assert sorted(map(int, received)) == list(range(90))
    group = f"group-{topic}"
    admin.delete_consumer_groups([group])[group].result(30)
    assert group not in {item.group_id for item in admin.list_consumer_groups().result(30).valid}


@pytest.mark.soak
def test_regex_subscription_picks_up_new_topics(bootstrap, admin, members, topic):
    create(admin, f"{topic}-a", 2)
    member = members(f"^({topic}-.*|__consumer_offsets)$")

    def assigned():
        return {partition.topic for partition in member.assignment()}

    poll_until([member], lambda: assigned() == {f"{topic}-a", "__consumer_offsets"})
    create(admin, f"{topic}-b", 3)
    poll_until([member], lambda: assigned() == {f"{topic}-a", f"{topic}-b", "__consumer_offsets"})


def test_a_static_member_gets_its_partitions_back(bootstrap, admin, members, topic):
    create(admin, topic)
    first, second = members(group_instance_id="one"), members(group_instance_id="two")
    poll_until([first, second], lambda: assignment_sizes(first, second) == [3, 3])
    before = first.assignment()
    first.close()
    poll_until([second], lambda: True)
    again = members(group_instance_id="one")
    poll_until([again, second], lambda: assignment_sizes(again, second) == [3, 3])
    assert {item.partition for item in again.assignment()} == {item.partition for item in before}


def rpk(bootstrap, *words, expected=0):
    """Run `rpk group` and return its parsed JSON output and its stderr."""
    command = [
        str(Path(sys.executable).with_name("rpk")),
        "group",
        *words,
        "--format",
        "json",
        "-X",
        f"brokers={bootstrap}",
    ]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == expected, result
    return json.loads(result.stdout or "null"), result.stderr


def test_rpk_describes_seeks_and_deletes_a_consumer_group(bootstrap, admin, members, topic):
    create(admin, topic)
    produce(bootstrap, topic, [b"%d" % at for at in range(12)])
    member, received = members(client_id="reader", enable_auto_commit=False), []
    poll_until([member], lambda: len(received) == 12, received)
    (why, _) = rpk(bootstrap, "why", f"group-{topic}", "--for", "1s", expected=10)
    assert (why["lag"], why["causes"][0]["cause"]) == (12, "no_commits")
    member.commit(asynchronous=False)
    group = f"group-{topic}"
    ((described,), _) = rpk(bootstrap, "describe", group)
    assert (described["state"], described["balancer"], described["total_lag"]) == ("Stable", "uniform", 0)
    (shown,) = described["members_details"]
    assert (shown["client_id"], shown["topics"], len(shown["assigned"])) == ("reader", [topic], PARTITIONS)
    listed = {item["group"]: item["type"] for item in rpk(bootstrap, "list")[0]}
    assert listed[group].lower() == "consumer"
    assert "has 1 members" in rpk(bootstrap, "seek", group, "--to", "start", expected=1)[1]
    assert "NON_EMPTY_GROUP" in str(rpk(bootstrap, "delete", group, expected=1))
    member.close()
    rpk(bootstrap, "seek", group, "--to", "start")
    again = members()
    poll_until([again], lambda: len(received) == 24, received)
    again.close()
    rpk(bootstrap, "delete", group)
    assert group not in {item["group"] for item in rpk(bootstrap, "list")[0]}
