"""An apply reports and reverts only its own changes when another client changes the same objects."""

import json
from pathlib import Path

import pytest
import yaml

from rpk.config.run import current
from rpk.declarative import session
from rpk.declarative.merging import read_source
from rpk.declarative.session import Session
from tests.rpk.declarative.test_apply import cluster

pytestmark = pytest.mark.integration


def apply_other_file_before(monkeypatch, method, text):
    """Apply `text` with --prune when the next apply reaches `method` of its session."""
    original = getattr(Session, method)
    Path("other.yaml").write_text(text)

    def interleaved(self, *arguments, **options):
        monkeypatch.setattr(Session, method, original)
        other = Session(current(), read_source(["other.yaml"], {}), prune=True)
        assert other.apply().failure(0) is None
        return original(self, *arguments, **options)

    monkeypatch.setattr(Session, method, interleaved)


def reverted():
    data = yaml.safe_load(Path("revert.yaml").read_text())
    del data["cluster_id"]
    return data


@pytest.mark.parametrize("moment", ["skip_finished_steps", "apply"])
def test_changes_of_a_concurrent_apply_are_skipped_and_not_reverted(rpk, monkeypatch, moment):
    cluster(rpk, "apply", f"topics: [{moment}-grown, {moment}-old]\nroles: [{moment}-old]")
    shared = f"""
users: [{{name: {moment}, password: a long password}}]
roles: [{{name: {moment}, members: [app]}}]
acls: [{{principal: app, operations: [read], topics: [{moment}]}}]
absent: {{topics: [{moment}-old], roles: [{moment}-old]}}
topics:
- {moment}-theirs
- {{name: {moment}-grown, partitions: 3}}
"""
    apply_other_file_before(monkeypatch, moment, shared)
    flags = "--prune", "--revert-file", "revert.yaml", "--format", "json"
    result = json.loads(cluster(rpk, "apply", f"{shared}- {moment}-ours", *flags).stdout)
    assert (result["ok"], result["applied"], result["skipped"]) == (True, 1, 7)
    assert reverted() == {"absent": {"topics": [f"{moment}-ours"]}}


def test_a_topic_that_another_client_created_differently_fails_and_is_not_reverted(rpk, monkeypatch):
    monkeypatch.setattr(session, "CONFLICT_S", 0)
    apply_other_file_before(monkeypatch, "apply", "topics: ['contested:3']")
    text = "topics: ['contested:2', uncontested]\nroles: [never-created]"
    stderr = cluster(rpk, "apply", text, "--revert-file", "revert.yaml", status=1).stderr
    assert "only 1 of 3 changes were applied" in stderr
    assert reverted() == {"absent": {"topics": ["uncontested"]}}
