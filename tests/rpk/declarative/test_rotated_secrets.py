"""A secret that cannot be compared is set by every apply, and is never drift."""

import json
from pathlib import Path

import pytest

from rpk.client import admin
from rpk.config.run import Run
from rpk.declarative.agent import rounds
from rpk.declarative.agent.git import CommitCache
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.observer import Observer
from rpk.declarative.planner import plan
from rpk.declarative.state import HIDDEN, Desired, Observed, Transform
from rpk.declarative.written_secrets import WrittenSecrets
from rpk.kubernetes import resources
from tests.rpk.declarative.test_agent import commit, git, once
from tests.rpk.declarative.test_apply import cluster, steps

TOKEN = "iceberg_rest_catalog_token"


@pytest.fixture
def password_writes(monkeypatch):
    """Make passwords incomparable, as on a listener without SASL, and return those that are then set."""
    written = []
    monkeypatch.setattr(Observer, "accepts", lambda *_: None)
    monkeypatch.setattr(
        "rpk.declarative.executor.add_credential",
        lambda _client, _name, password, _mechanism: written.append(password),
    )
    return written


def is_stored(value):
    """Whether the cluster has this token: only a different value creates a configuration version."""
    with admin.connect(Run()) as client:
        before = client.config.status()[0]["config_version"]
        return client.config.alter({TOKEN: value}, [])["config_version"] == before


@pytest.mark.integration
def test_apply_sets_a_rotated_property_and_reports_no_change_otherwise(rpk):
    text = f"properties: {{{TOKEN}: {{file: token}}}}"
    Path("token").write_text("first")
    assert steps(rpk, "apply", text) == [f"update {TOKEN}"]
    Path("token").write_text("second")
    planned = cluster(rpk, "plan", text, "--exit-code")
    assert f"property {TOKEN} cannot be compared; apply sets it" in planned.stderr
    assert steps(rpk, "apply", text, "--update-secrets=false") == []
    assert is_stored("first")
    result = json.loads(cluster(rpk, "apply", text, "--format", "json").stdout)
    assert (result["ok"], result["applied"], result["revert_file"]) == (True, 1, None)
    assert is_stored("second")
    assert cluster(rpk, "apply", text).stdout.endswith("No changes.\n")
    assert steps(rpk, "plan", f"properties: {{{TOKEN}: null}}") == [f"update {TOKEN}"]


@pytest.mark.integration
def test_the_agent_sets_each_value_once(rpk, password_writes):
    Path("repository/prod").mkdir(parents=True)
    git("init")
    commit(
        f"properties: {{{TOKEN}: {{file: token}}}}\nusers: [{{name: pulled, password: {{file: token}}}}]\n...\n"
    )
    Path("agent.yaml").write_text(
        "source: {git: repository, path: prod/cluster.yaml}\nallow: {kinds: [properties, users], secret_files: [token]}\n"
    )
    run, cache, written = Run(), CommitCache(), WrittenSecrets()
    settings = AgentSettings("agent.yaml", run.environment)
    for value in ("the first value", "the second value"):
        Path("token").write_text(value)
        states = [rounds.reconcile(run, settings, cache, written, apply=True).state for _ in range(2)]
        assert states == ["applied", "in_sync"]
        assert is_stored(value)
    assert password_writes == ["the second value"]
    assert once(rpk, "--dry-run")[0]["state"] == "in_sync"


@pytest.mark.integration
@pytest.mark.usefixtures("rpk")
def test_the_operator_sets_each_password_once(password_writes):
    body, written = {"kind": "User", "metadata": {"name": "operated"}, "spec": {}}, WrittenSecrets()
    for password in ("the first value", "the first value", "the second value", "the second value"):
        resources.apply(Run(), body, password, lambda _: None, written)
    assert password_writes == ["the second value"]


def test_a_transform_that_cannot_be_compared_is_deployed_but_is_no_drift():
    settings = {"input_topic": "in", "output_topics": ["out"], "dead_letter_topic": ""}
    desired = Desired(transforms={"t": Transform(settings, env={"KEY": "new"}, sha256="1", code=b"code")})
    observed = Observed(transforms={"t": Transform(settings, env={"KEY": HIDDEN}, sha256="1")})
    result = plan(desired, observed)
    assert (result.steps, [step.payload.env for step in result.writes]) == ([], [{"KEY": "new"}])
    assert plan(desired, observed, update_secrets=False).writes == []
