"""Plans and applies of schemas with IDs, of registry settings, of group configs and of default properties."""

import json
from pathlib import Path

import pytest
import requests

from rpk.declarative.schema_text import schema_diff
from rpk.declarative.state import Schema
from tests.rpk.declarative.test_apply import cluster, steps


def mode_of(broker, subject):
    return requests.get(f"{broker.registry_url}/mode/{subject}", timeout=60).json().get("mode")


def record(*names):
    fields = [{"name": name, "type": "int", "default": 0} for name in names]
    return json.dumps({"type": "record", "name": "Row", "fields": fields})


def file(**subject):
    return json.dumps({"schemas": [subject], "prune": {}})


@pytest.mark.integration
@pytest.mark.parametrize(
    ("subject", "problem"),
    [
        ({"name": "other", "id": 500, "version": 1}, "ID 500 is taken by another schema, version 4 of owner"),
        ({"name": "owner", "id": 501, "version": 4}, "version 4 of owner has ID 500, not 501"),
        ({"name": "owner", "id": 500, "version": 4}, "version 4 of owner (ID 500) is another schema"),
        ({"name": "other", "id": 502}, "id and version require each other"),
        ({"name": "other", "deleted": True}, "deleted requires id and version"),
        ({"name": "other", "metadata": "["}, "metadata is not the text of a JSON object"),
        ({"name": "other", "settings": {"mode": "closed"}}, "is not a valid value of mode"),
    ],
)
def test_plan_refuses_taken_numbers_and_invalid_fields(rpk, subject, problem):
    cluster(rpk, "apply", file(name="owner", id=500, version=4, schema='"int"'))
    assert problem in cluster(rpk, "plan", file(schema='"long"', **subject), status=2).stderr


@pytest.mark.integration
@pytest.mark.parametrize("mode", [None, "READWRITE"])
def test_a_failed_import_restores_the_mode(rpk, broker, mode):
    name = f"failing-{mode}"
    if mode:
        rpk("registry", "mode", "set", name, "--mode", mode)
    references = [{"name": "Missing", "subject": "missing", "version": 1}]
    cluster(
        rpk, "apply", file(name=name, id=600, version=1, schema='"Missing"', references=references), status=1
    )
    assert mode_of(broker, name) == mode


@pytest.mark.integration
def test_apply_ends_the_import_mode_that_a_killed_run_left(rpk, broker):
    text = file(name="killed", id=700, version=1, schema='"float"')
    cluster(rpk, "apply", text)
    requests.put(f"{broker.registry_url}/mode/killed?force=true", json={"mode": "IMPORT"}, timeout=60)
    assert steps(rpk, "apply", text) == ["update killed"]
    assert mode_of(broker, "killed") is None


@pytest.mark.integration
def test_an_import_respects_a_read_only_mode_that_the_file_does_not_declare(rpk, broker):
    subject = {"name": "locked", "id": 800, "version": 1, "schema": '"double"'}
    rpk("registry", "mode", "set", "locked", "--mode", "READONLY")
    assert "is read-only" in cluster(rpk, "apply", file(**subject), status=1).stderr
    cluster(rpk, "apply", file(**subject, settings={"mode": "READONLY"}))
    assert mode_of(broker, "locked") == "READONLY"


@pytest.mark.integration
def test_a_change_shows_its_diff_and_an_older_schema_is_drift(rpk):
    old, new = (file(name="rows", schema=each) for each in (record("first"), record("first", "second")))
    cluster(rpk, "apply", old)
    assert '"name": "second"' in cluster(rpk, "plan", new).stdout
    [step] = json.loads(cluster(rpk, "apply", new, "--format", "json").stdout)["steps"]
    assert '+      "name": "second",' in step["diff"].splitlines()
    assert "schema -" in cluster(rpk, "plan", old, "--exit-code", status=11).stdout
    assert "newer than the declared schema" in cluster(rpk, "apply", old, "--prune", status=1).stderr
    assert steps(rpk, "plan", new) == []


@pytest.mark.integration
def test_a_property_that_only_equals_its_default_is_set(rpk):
    text = "properties: {default_topic_partitions: 1}"
    assert steps(rpk, "apply", text) == ["update default_topic_partitions"]
    assert steps(rpk, "plan", text) == []


@pytest.mark.integration
def test_settings_and_group_configs_are_reverted(rpk):
    cluster(rpk, "apply", file(name="tuned", schema='"bytes"'))
    before = rpk("cluster", "export").stdout
    text = """
registry: {compatibility: full, normalize: true, mode: READONLY}
schemas: [{name: tuned, compatibility: NONE, settings: {mode: READONLY, normalize: false}}]
groups: [{name: billing, configs: {consumer.session.timeout.ms: 50s}}]
"""
    assert len(steps(rpk, "apply", text, "--revert-file", "revert.yaml")) == 5
    rpk("cluster", "apply", "--prune", "--yes", "-f", "revert.yaml")
    assert rpk("cluster", "export").stdout == before


def referrer(name, used, number, **more):
    references = [{"name": "Row", "subject": used, "version": number}]
    schema = json.dumps({"type": "record", "name": "Outer", "fields": [{"name": "row", "type": "Row"}]})
    return {"name": name, "schema": schema, "references": references, **more}


@pytest.mark.integration
def test_an_edited_export_must_keep_the_referenced_version(rpk):
    outer = referrer("outer", "inner", 1, id=901, version=1)
    edited = {"name": "inner", "schema": record("a", "b")}
    refused = cluster(rpk, "plan", json.dumps({"schemas": [outer, edited]}), status=2)
    assert "references version 1 of inner" in refused.stderr
    # The new version must not be assigned ID 901.
    edited["earlier"] = [{"id": 900, "version": 1, "schema": record("a")}]
    cluster(rpk, "apply", json.dumps({"schemas": [outer, edited]}))
    in_place = file(name="inner", id=900, version=1, schema=record("c"))
    assert "into earlier" in cluster(rpk, "plan", in_place, status=2).stderr


@pytest.mark.integration
def test_plan_refuses_to_delete_a_referenced_version(rpk):
    used = {"name": "gone.used", "id": 1000, "version": 1, "schema": record("gone")}
    cluster(rpk, "apply", json.dumps({"schemas": [used, referrer("gone.user", "gone.used", 1)]}))
    for text in ("prune: {schemas: [gone.used]}\n...\n", file(**used, deleted=True)):
        assert "referenced by gone.user" in cluster(rpk, "plan", text, "--prune", status=2).stderr
        cluster(rpk, "plan", text)
    assert len(steps(rpk, "apply", "prune: {schemas: [gone.]}\n...\n", "--prune")) == 2


@pytest.mark.integration
def test_a_read_only_subject_and_its_references_do_not_block_a_revert(rpk):
    frozen = referrer("frozen", "part", 1, settings={"mode": "READONLY"})
    text = json.dumps({"topics": ["brief"], "schemas": [frozen, {"name": "part", "schema": record("p")}]})
    cluster(rpk, "apply", text, "--revert-file", "revert.yaml")
    revert = Path("revert.yaml").read_text()
    assert revert.count("Not reverted") == 2
    assert steps(rpk, "apply", revert, "--prune") == ["delete brief"]
    assert "read-only" in cluster(rpk, "plan", "absent: {schemas: [frozen]}", "--prune", status=2).stderr


@pytest.mark.integration
def test_key_order_of_a_json_schema_is_no_change(rpk):
    first = {"type": "object", "title": "t"}
    cluster(rpk, "apply", file(name="keys", type="JSON", schema=json.dumps(first)))
    reordered = file(name="keys", type="JSON", schema=json.dumps(first, sort_keys=True))
    result = cluster(rpk, "apply", reordered)
    assert result.stdout == "No changes.\n"
    assert "only in key order" in result.stderr


def test_a_diff_omits_inherited_metadata_and_protobuf_formatting():
    old = Schema('syntax = "proto3";\n\nmessage M {\n  int64 u = 1;\n}\n', "PROTOBUF", metadata='{"a": 1}')
    new = Schema('syntax="proto3"; // note\nmessage M { int64 u=1; map<int32,M> n = 2; }', "PROTOBUF")
    changed = [line for line in schema_diff(old, new).splitlines()[2:] if line[0] in "+-"]
    assert changed == ["+  map<int32, M> n = 2;"]


@pytest.mark.integration
@pytest.mark.parametrize(("policy", "warns"), [("delete", False), ("compact", True)])
def test_a_reset_warns_only_if_the_default_deletes_more(rpk, policy, warns):
    cluster(rpk, "apply", f"topics: [{{name: {policy}, configs: {{cleanup.policy: {policy}}}}}]")
    result = cluster(rpk, "plan", f"topics: [{policy}]\nprune: {{}}", "--prune", "--exit-code", status=11)
    assert ("may delete records" in result.stdout + result.stderr) == warns
