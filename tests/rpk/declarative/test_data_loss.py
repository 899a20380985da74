"""The cluster file, `topic alter-config` and `cluster config` state the same loss of records."""

import sys
from pathlib import Path

import pytest

from rpk.cli.main import main
from rpk.client.kafka.data_loss import config_loss, property_loss
from tests.rpk.declarative.test_apply import cluster
from tests.support.terminal import Terminal

LOSS = "records beyond the new retention.ms will be deleted permanently"


@pytest.mark.parametrize(
    ("key", "old", "new", "deletes"),
    [
        ("retention.ms", "1000", "30", True), ("retention.ms", "30", "1000", False), ("retention.ms", "30", "-1", False),
        ("retention.ms", "30", None, True), ("retention.ms", None, "30", True), ("retention.bytes", "-1", "9", True),
        ("retention.local.target.ms", "9", "1", True), ("local.retention.bytes", "9", "-2", True),
        ("delete.retention.ms", "9", "1", True), ("min.compaction.lag.ms", "9", "0", True), ("segment.ms", "9", "1", False),
        ("cleanup.policy", "compact", "delete", True), ("cleanup.policy", "delete", "compact,delete", True),
        ("cleanup.policy", "compact,delete", "delete, compact", False), ("cleanup.policy", "delete", "", False),
    ],
)  # fmt: skip
def test_only_a_value_that_keeps_less_is_a_loss(key, old, new, deletes):
    assert bool(config_loss(key, old, new)) == deletes


def test_a_property_is_judged_as_the_config_that_inherits_it():
    assert "tombstones" in property_loss("tombstone_retention_ms", None, 1)
    assert not property_loss("retention_bytes", 1, None)
    assert not property_loss("log_segment_size", 9, 1)


@pytest.mark.integration
def test_a_script_gets_the_statement_of_the_plan_without_a_prompt(rpk):
    rpk("topic", "create", "purged", "-c", "retention.ms=-1")
    assert LOSS in cluster(rpk, "plan", "topics: [{name: purged, configs: {retention.ms: 30}}]").stderr
    alter = "topic", "alter-config", "purged"
    assert LOSS in rpk(*alter, "--delete", "retention.ms", "--dry-run").stderr
    assert LOSS not in rpk(*alter, "--set", "retention.ms=30", "--set", "segment.bytes=0", status=1).stderr
    for flags in (["--dry-run"], []):
        assert rpk(*alter, "--set", "retention.ms=30", *flags).stderr.startswith(
            f"warning: topic purged: {LOSS}\n"
        )
    for _ in range(2):  # to a longer default, and then without an override
        assert rpk(*alter, "-d", "retention.ms", "-d", "retention.bytes", "-d", "cleanup.policy").stderr == ""


@pytest.mark.integration
@pytest.mark.parametrize(
    "line",
    [
        "topic alter-config confirmed --set retention.ms=30000",
        "cluster config set log_retention_ms 30000",
        "cluster config import -f short.yaml",
        "cluster config edit",
    ],
)
def test_a_terminal_confirms(rpk, monkeypatch, line):
    Path("short.yaml").write_text("log_retention_ms: 30000\n")
    monkeypatch.setenv("VISUAL", "sed -i s/^log_retention_ms:.*/log_retention_ms:\\ 30000/")
    rpk("topic", "create", "confirmed", "--if-not-exists")

    def on_terminal(typed, *flags):
        with monkeypatch.context() as patch:
            patch.setattr(sys, "stdin", Terminal(typed))
            patch.setattr(sys, "stderr", stderr := Terminal())
            status = main([*line.split(), *flags])
        assert LOSS in " ".join(stderr.screen.split())
        return status, " 30000 " in rpk("topic", "describe", "confirmed", "-c").stdout

    assert on_terminal("", "--dry-run") == (0, False)
    assert on_terminal("n\n") == (1, False)
    for typed, flags in (("y\n", []), ("", ["--yes"])):
        assert on_terminal(typed, *flags) == (0, True)
        rpk("topic", "alter-config", "confirmed", "--delete", "retention.ms")
        rpk("cluster", "config", "set", "log_retention_ms", "")
