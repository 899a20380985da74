"""Plans and applies of schemas with IDs, of registry settings, of group configs and of default properties."""

import json

import pytest
import requests

from tests.rpk.declarative.test_apply import cluster, steps


def mode_of(broker, subject):
    return requests.get(f"{broker.registry_url}/mode/{subject}", timeout=60).json().get("mode")


def record(*names):
    fields = [{"name": name, "type": "int", "default": 0} for name in names]
    return json.dumps({"type": "record", "name": "Row", "fields": fields})


def file(**subject):
    return json.dumps({"schemas": [subject]})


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


def test_apply_ends_the_import_mode_that_a_killed_run_left(rpk, broker):
    text = file(name="killed", id=700, version=1, schema='"float"')
    cluster(rpk, "apply", text)
    requests.put(f"{broker.registry_url}/mode/killed?force=true", json={"mode": "IMPORT"}, timeout=60)
    assert steps(rpk, "apply", text) == ["update killed"]
    assert mode_of(broker, "killed") is None


def test_an_import_respects_a_read_only_mode_that_the_file_does_not_declare(rpk, broker):
    subject = {"name": "locked", "id": 800, "version": 1, "schema": '"double"'}
    rpk("registry", "mode", "set", "locked", "--mode", "READONLY")
    assert "is read-only" in cluster(rpk, "apply", file(**subject), status=1).stderr
    cluster(rpk, "apply", file(**subject, settings={"mode": "READONLY"}))
    assert mode_of(broker, "locked") == "READONLY"


def test_a_change_shows_its_diff_and_an_older_schema_is_drift(rpk):
    old, new = (file(name="rows", schema=each) for each in (record("first"), record("first", "second")))
    cluster(rpk, "apply", old)
    assert '"name": "second"' in cluster(rpk, "plan", new).stdout
    [step] = json.loads(cluster(rpk, "apply", new, "--format", "json").stdout)["steps"]
    assert '+      "name": "second",' in step["diff"].splitlines()
    assert "schema -" in cluster(rpk, "plan", old, "--exit-code", status=11).stdout
    assert "newer than the declared schema" in cluster(rpk, "apply", old, "--prune", status=1).stderr
    assert steps(rpk, "plan", new) == []


def test_a_property_that_only_equals_its_default_is_set(rpk):
    text = "properties: {default_topic_partitions: 1}"
    assert steps(rpk, "apply", text) == ["update default_topic_partitions"]
    assert steps(rpk, "plan", text) == []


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
