"""Tests of `rpk redpanda recover`: dry run, confirmation and data loss warnings."""

import json

import pytest

pytestmark = pytest.mark.integration


@pytest.fixture
def lost(home):
    """The redpanda.yaml of a data directory that has one partition log but no cluster metadata."""
    log = home / "data" / "kafka" / "t" / "1_7"
    log.mkdir(parents=True)
    (log / f"{0:020d}.log").touch()
    (home / "data" / "tls").mkdir()  # as on a secured cluster
    (home / "data" / "tls" / "signer.pem").touch()
    file = home / "work" / "redpanda.yaml"
    file.write_text(json.dumps({"redpanda": {"data_directory": str(home / "data"), "node_id": 0}}))
    return file


def test_recover_previews_requires_confirmation_and_runs_once(invoke, lost):
    shown = invoke("redpanda", "recover", "--dry-run", "--format", "json")
    assert shown.status == 0, shown.stderr
    (topic,) = json.loads(shown.stdout)["topics"]
    assert topic == {"name": "t", "partitions": 2, "configs": "lost", "internal": False}
    assert "configs of t are lost" in shown.stderr
    assert "t/0: these partitions start empty" in shown.stderr

    nowhere = invoke("redpanda", "recover", "--dry-run", "--shard", "7")
    assert nowhere.status == 1
    assert "no data directory" in nowhere.stderr

    unconfirmed = invoke("redpanda", "recover")
    assert unconfirmed.status == 2
    assert "--no-confirm" in unconfirmed.stderr
    assert not (lost.parent.parent / "data" / "redpanda").exists()

    done = invoke("redpanda", "recover", "--no-confirm")
    assert done.status == 0, done.stderr
    assert "Start the broker" in done.stdout
    again = invoke("redpanda", "recover", "--no-confirm")
    assert again.status == 1
    assert "nothing to recover" in again.stderr
