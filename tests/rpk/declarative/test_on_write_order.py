"""A topic that a cluster file declares with its on-write transform is never open without it."""

from pathlib import Path

import pytest

from rpk.declarative.executor import Executor
from tests.rpk.declarative.test_apply import cluster, steps
from tests.support.brokers.transforms import Transforms

pytestmark = pytest.mark.integration

MASK = "export default (record) => ({ ...record, value: '***' })"


def declaration(topic):
    Path("mask.js").write_text(MASK)
    return (
        f"topics: [{topic}]\n"
        f"transforms: [{{name: {topic}-mask, file: mask.js, input_topic: {topic}, output_topics: [{topic}], on_write: true}}]\n"
    )


@pytest.mark.parametrize("method", ["_transform", "_topics"])
def test_the_topic_is_masked_from_its_creation_after_an_interrupted_apply(rpk, broker, monkeypatch, method):
    topic, client, execute = f"users{method}", Transforms(broker), getattr(Executor, method)

    def interrupt(self, step):
        if not self._validate_only:
            raise KeyboardInterrupt
        return execute(self, step)

    with monkeypatch.context() as patch:
        patch.setattr(Executor, method, interrupt)
        cluster(rpk, "apply", declaration(topic), status=130)
    assert topic not in rpk("topic", "list").stdout
    assert (client.listed(f"{topic}-mask") is not None) == (method == "_topics")
    assert steps(rpk, "apply", declaration(topic))[-1] == f"create {topic}"
    client.produce(topic, ["original"])
    assert client.values(topic, 1) == ["***"]


def test_the_transform_follows_schemas_and_precedes_automatic_creation(rpk):
    rpk("cluster", "config", "set", "auto_create_topics_enabled", "false")
    text = declaration("ordered") + (
        "properties: {auto_create_topics_enabled: true}\nschemas: [{name: s, schema: '\"string\"'}]\n"
    )
    order = ["create s", "create ordered-mask", "create ordered", "update auto_create_topics_enabled"]
    assert steps(rpk, "plan", text) == order


def test_originals_before_and_after_the_transform_are_reported(rpk, broker, monkeypatch):
    client, execute = Transforms(broker), Executor._transform

    def output(*arguments):
        result = cluster(rpk, *arguments)
        return " ".join((result.stdout + result.stderr).split())

    def create_first(self, step):
        if not self._validate_only:
            client.create("raced")
        execute(self, step)

    client.create("old")
    assert "records that topic old already has" in output("plan", declaration("old"))
    monkeypatch.setattr(Executor, "_transform", create_first)
    assert "first records may be originals" in output("apply", declaration("raced"))
    monkeypatch.setattr(Executor, "_transform", execute)
    assert "topic raced stores originals" in output("plan", "absent: {transforms: [raced-mask]}\n", "--prune")


def test_a_misspelled_topic_is_still_refused(rpk):
    text = declaration("typo").replace("topics: [typo]\n", "", 1)
    assert "does not exist" in cluster(rpk, "apply", text, status=2).stderr
    assert "does not exist" in rpk("transform", "deploy", "mask.js", "--on-write", "typo", status=1).stderr
