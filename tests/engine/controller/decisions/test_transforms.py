"""Deploying, changing and deleting data transforms, and the constraints that they place on topics."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.decisions.commands import (
    ChangeTransform,
    CreateTopics,
    DeleteTopics,
    DeleteTransform,
    DeployTransform,
    DisablePartitions,
    NewTopic,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import READ_REPLICA, TopicConfigsSet
from engine.controller.tables.transforms import FROM_START, CodePlace, Transform
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import execute

MASK = Transform(
    name="mask",
    transform_id=UUID(int=1),
    input_topic="users",
    output_topics=("clean",),
    language="javascript",
    code=CodePlace(code_id=UUID(int=9), offset=0, size=10, sha256="aa"),
)


@pytest.fixture
def topics(state):
    names = ("users", "clean", "b", "c", "bad", "_schemas")
    execute(
        state,
        CreateTopics(
            topics=tuple(
                NewTopic(name=name, topic_id=UUID(int=at), partitions=1 if name == "_schemas" else 2)
                for at, name in enumerate(names, start=50)
            )
        ),
    )
    return state


def refusal(state, command):
    return execute(state, command).refusal


def deploy(state, **changes):
    return refusal(state, DeployTransform(transform=replace(MASK, **changes)))


def test_an_on_write_transform_may_precede_a_topic_that_can_run_it(state, monkeypatch):
    monkeypatch.setattr("engine.controller.decisions.create_topics.check_object_storage", lambda *_: None)

    def create(*configs):
        new = NewTopic(name="users", topic_id=UUID(int=50), configs=configs)
        return execute(state, CreateTopics(topics=(new,))).topics[0]

    for name in ("no topic", "__consumer_offsets"):
        assert deploy(state, input_topic=name, output_topics=(name,))
    assert deploy(state, output_topics=("users",)) is None
    assert "already has" in deploy(state, name="second", output_topics=("users",))
    assert "has the on-write transform mask" in create(("redpanda.storage.mode", "cloud")).message
    assert create(("import.source", "other")).ok
    assert deploy(state, output_topics=("users",)) is None


def test_transform_is_deployed_changed_and_deleted(topics):
    assert decide(topics, DeployTransform(transform=MASK, validate_only=True), Limits()).records == []
    assert deploy(topics) is None
    again = {"code": replace(MASK.code, sha256="bb"), "transform_id": UUID(int=2), "start": FROM_START}
    assert deploy(topics, environment=(("A", "1"),), **again) is None
    transform = topics.transforms.by_name["mask"]
    assert (transform.transform_id, transform.start, transform.code.sha256) == (
        MASK.transform_id,
        MASK.start,
        "bb",
    )
    assert "configuration cannot change" in deploy(topics, output_topics=("b",))
    letters = {"on_error": "dead-letter", **again}
    assert "'none' does not exist" in deploy(topics, dead_letter="none", **letters)
    assert "cycle" in deploy(topics, dead_letter="users", **letters)
    assert deploy(topics, dead_letter="bad", **letters) is None
    assert deploy(topics, environment=(("A", "1"),), **again) is None, "nor has it to stay"

    assert refusal(topics, ChangeTransform(name="mask", paused=True)) is None
    assert topics.transforms.by_name["mask"].paused
    assert topics.transforms.by_name["mask"].environment == (("A", "1"),)
    assert not decide(topics, ChangeTransform(name="mask", paused=True), Limits()).records
    assert "environment" in refusal(topics, ChangeTransform(name="mask", environment=(("REDPANDA_X", "1"),)))
    assert "compression" in refusal(topics, ChangeTransform(name="mask", compression="rar"))
    assert refusal(topics, ChangeTransform(name="none", paused=True)) == "Transform does not exist"

    copy = ClusterState()
    for record in topics.snapshot():
        copy.replay(CODEC.decode(*CODEC.encode(record)))
    assert copy == topics

    for name in ("users", "clean"):
        (outcome,) = execute(topics, DeleteTopics(targets=(name,))).topics
        assert (outcome.error, "transform mask" in outcome.message) == (ErrorCode.POLICY_VIOLATION, True)
    assert refusal(topics, DeleteTransform(name="mask")) is None
    assert execute(topics, DeleteTransform(name="mask")).unknown
    assert execute(topics, DeleteTopics(targets=("users",))).topics[0].ok


@pytest.mark.parametrize(
    ("changes", "message_part"),
    [
        ({"name": ""}, "the name has 0 bytes"),
        ({"name": "é" * 65}, "130 bytes"),
        ({"name": "a\nb"}, "control character"),
        ({"name": " "}, "spaces"),
        ({"name": "\ud800"}, "control character"),
        ({"output_topics": ()}, "0 output topics"),
        ({"output_topics": tuple("abcdefghi")}, "9 output topics"),
        ({"output_topics": ("b", "b")}, "twice"),
        ({"output_topics": ("b",), "on_error": "dead-letter", "dead_letter": "b"}, "twice"),
        ({"on_error": "dead-letter"}, "on_error"),
        ({"allowed_hosts": ("a",)}, "'a' is not HOST:PORT"),
        ({"allowed_hosts": ("a:1",) * 17}, "17 allowed hosts"),
        ({"allowed_hosts": ("a:1",), "language": "webassembly"}, "no function to call them"),
        ({"on_error": "skip", "dead_letter": "b"}, "on_error"),
        ({"compression": "rar"}, "none, gzip"),
        ({"start": "from_end", "start_value": -1}, "offset"),
        ({"input_topic": "nowhere"}, "'nowhere' does not exist"),
        ({"output_topics": ("clean", "nowhere")}, "'nowhere' does not exist"),
        ({"output_topics": ("_schemas",)}, "may not write topic _schemas"),
        ({"output_topics": ("bad",)}, "may not write topic bad"),
        ({"output_topics": ("c",)}, "topic c is disabled"),
        ({"output_topics": ("users", "clean")}, "a cycle"),
        ({"environment": (("A=B", "1"),)}, "equals sign"),
        ({"environment": (("", "1"),)}, "0 bytes"),
        ({"environment": (("A", ""),)}, "0 bytes"),
        ({"environment": (("A", "x" * 2049),)}, "2049 bytes"),
        ({"environment": (("REDPANDA_A", "1"),)}, "reserved"),
        ({"environment": (("A", "1"), ("A", "2"))}, "twice"),
        ({"environment": tuple((f"A{at}", "1") for at in range(129))}, "129 variables"),
    ],
)
def test_invalid_deployments_are_rejected(topics, changes, message_part):
    execute(topics, DisablePartitions(topic="c", partition=None, disabled=True))
    command = DeployTransform(transform=replace(MASK, **changes))
    decision = decide(topics, command, Limits(noproduce_topics=frozenset({"bad"})))
    assert message_part in decision.refusal
    assert decision.refusal.startswith("Invalid ")
    assert not decision.records


def test_cycles_through_several_transforms_are_rejected(topics):
    assert deploy(topics) is None
    assert deploy(topics, name="two", input_topic="clean", output_topics=("b",)) is None
    assert "a cycle" in deploy(topics, name="three", input_topic="b", output_topics=("c", "users"))
    back = {"output_topics": ("c",), "on_error": "dead-letter", "dead_letter": "users"}
    assert "a cycle" in deploy(topics, name="three", input_topic="b", **back)
    assert deploy(topics, name="three", input_topic="users", output_topics=("b", "c")) is None


def test_transform_count_is_limited_by_the_memory_reservation(topics):
    limits = Limits.of({"data_transforms_per_core_memory_reservation": 128 << 20})
    for name in "ab":
        for record in decide(topics, DeployTransform(transform=replace(MASK, name=name)), limits).records:
            topics.replay(record)
    refused = decide(topics, DeployTransform(transform=MASK), limits).refusal
    assert "limit of transforms has been reached (2)" in refused


def test_a_read_replica_is_not_transformed(topics):
    topics.replay(
        TopicConfigsSet(topic_id=topics.topics.by_name["b"].topic_id, configs={READ_REPLICA: "bucket"})
    )
    assert "b is a read replica" in deploy(topics, input_topic="b")
    assert "b is a read replica" in deploy(topics, output_topics=("b",))
