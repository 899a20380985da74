"""An export reproduces what it contains, and lists what it leaves out."""

import json
from pathlib import Path
from urllib.request import Request, urlopen

import pytest
import yaml

from rpk.declarative.omissions import unportable_subjects
from rpk.declarative.state import Schema, Subject


@pytest.mark.integration
def test_an_export_keeps_application_topics_and_lists_what_it_leaves_out(rpk, broker):
    def send(method, path, body=None):
        data = body and json.dumps(body).encode()
        headers = {"Content-Type": "application/json"}
        urlopen(Request(broker.registry_url + path, data, headers, method=method)).close()

    def register(subject, schema, references=()):
        send(
            "POST", f"/subjects/{subject}/versions", {"schema": json.dumps(schema), "references": references}
        )

    topics = ["_drafts", "device.heartbeats", "price-changelog"]
    rpk("topic", "create", *topics)
    rpk("group", "alter-config", "billing", "--set", "consumer.session.timeout.ms=50000")
    send("PUT", "/config", {"compatibility": "NONE"})
    for size in (1, 2, 3):
        register("inner", {"type": "fixed", "name": "Inner", "size": size})
    send("DELETE", "/subjects/inner/versions/1")
    register(
        "outer", {"type": "array", "items": "Inner"}, [{"name": "Inner", "subject": "inner", "version": 2}]
    )
    register("nickname", "int")
    send("PUT", "/config/nickname", {"alias": "inner"})
    send("PUT", "/config/inner", {"normalize": True})
    send("PUT", "/mode/inner", {"mode": "READONLY"})

    result = rpk("cluster", "export")
    data = yaml.safe_load(result.stdout)
    assert [each["name"] for each in data["topics"]] == topics
    assert [each["name"] for each in data["schemas"]] == ["inner", "nickname", "outer"]
    assert data["schemas"][1] == {"name": "nickname"}
    assert data["registry"] == {"compatibility": "NONE"}
    assert data["schemas"][0]["settings"] == {"mode": "READONLY", "normalize": "true"}
    assert data["groups"] == [{"name": "billing", "configs": {"consumer.session.timeout.ms": "50000"}}]
    for expected in ("internal topics: ", "subject nickname: it is an alias"):
        assert f"# Left out: {expected}" in result.stdout
        assert f"Left out: {expected}" in result.stderr
    Path("cluster.yaml").write_text(result.stdout)
    rpk("cluster", "plan", "-f", "cluster.yaml", "--prune", "--exit-code")

    rpk("topic", "create", "made-by-hand")
    rpk("security", "acl", "create", "--allow-principal", "billing", "--operation", "all", "--topic", "*")
    register("added", "long")
    assert sorted(pruned(rpk)) == ["User:billing all topic:*", "added", "made-by-hand"]
    rpk("cluster", "apply", "-f", "cluster.yaml", "--prune", "--yes")
    assert pruned(rpk) == []


def pruned(rpk):
    document = json.loads(rpk("cluster", "plan", "-f", "cluster.yaml", "--prune", "--format", "json").stdout)
    return [step["name"] for step in document["steps"]]


@pytest.mark.integration
def test_pruning_with_an_export_keeps_what_it_left_out(rpk):
    rpk("cluster", "config", "set", "cloud_storage_secret_key", "kept")
    rpk(
        "security",
        "acl",
        "create",
        "--allow-principal",
        "app",
        "--operation",
        "read",
        "--registry-subject",
        "s",
    )
    exported = json.loads(rpk("cluster", "export", "--only", "properties,acls", "--format", "json").stdout)
    assert exported["prune"] == {"properties": ["*"], "acls": ["*"]}
    assert exported["properties"]["cloud_storage_secret_key"] == "[secret]"
    # As if the registry had been out of reach.
    exported["acls"] = [each for each in exported["acls"] if "subjects" not in each]
    Path("cluster.yaml").write_text(json.dumps(exported))
    assert pruned(rpk) == []
    rpk("security", "acl", "delete", "--allow-principal", "app", "--registry-subject", "s", "--no-confirm")


@pytest.mark.parametrize("verb", ["plan", "apply"])
def test_prune_with_nothing_to_select_is_an_error(invoke, verb):
    Path("cluster.yaml").write_text("topics: [orders]\n...\n")
    result = invoke("cluster", verb, "-f", "cluster.yaml", "--prune")
    assert (result.status, "--prune selects nothing" in result.stderr) == (2, True)


@pytest.mark.parametrize("context", ["", ":.staging:"])
@pytest.mark.parametrize(("version", "is_portable"), [(3, True), (2, False)])
def test_a_subject_is_exported_only_with_the_versions_that_it_refers_to(context, version, is_portable):
    subjects = {
        f"{context}top": Subject(None, (Schema("t", references=(("M", "middle", 1),), version=1),)),
        f"{context}middle": Subject(None, (Schema("m", references=(("B", "base", version),), version=1),)),
        f"{context}base": Subject(None, (Schema("a", version=1), Schema("b", version=3))),
    }
    expected = set() if is_portable else {f"{context}top", f"{context}middle"}
    assert unportable_subjects(subjects).keys() == expected
