"""Every mutating command supports `--dry-run` and changes nothing with it."""

import pytest
from typer.core import TyperOption

from rpk.cli.loader import LazyGroup
from rpk.cli.table import ROOT

READ_ONLY = {
    "__complete", "acl explain", "acl list", "acl user list", "acl who-can", "cheat", "check", "explain", "help", "status", "version",
    "cluster brokers decommission-status", "cluster brokers list", "cluster config export", "cluster config get",
    "cluster config list", "cluster config status", "cluster connections list", "cluster health", "cluster export", "cluster plan", "cluster validate", "generate cluster-file-schema", "cluster info", "cluster license info", "cluster loggers list", "cluster logdirs describe",
    "cluster maintenance status", "cluster offsets", "cluster partitions balancer-status", "cluster partitions list",
    "cluster partitions move-status", "cluster storage list-mount", "cluster storage list-mountable", "cluster storage restore status", "cluster storage status-mount", "cluster quotas describe", "cluster self-test status", "cluster txn describe", "cluster txn describe-producers", "cluster txn hanging", "cluster txn list", "config init", "container list", "container logs", "container status", "generate alert-rules", "generate grafana-dashboard",
    "generate prometheus-config", "generate shell-completion",
    "group describe", "group describe-config", "group list", "group why", "profile current", "profile list", "profile print", "profile print-globals",
    "profile prompt", "profile validate", "redpanda admin brokers decommission-status", "redpanda admin brokers list",
    "debug info", "redpanda admin config print", "redpanda admin partitions list", "redpanda check", "redpanda config init", "redpanda config print", "redpanda service status",
    "redpanda tune help", "redpanda tune list", "redpanda tune status",
    "registry compatibility-level get", "registry context list", "registry mode get", "registry schema check", "registry schema check-compatibility",
    "registry schema get", "registry schema list", "registry schema references", "registry subject list", "security acl explain", "security acl list", "security acl user list", "security acl who-can", "security join-token", "security role describe", "security role list", "security status", "security user list", "topic describe", "topic describe-storage",
    "topic analyze", "topic list", "topic query", "transform list", "transform logs", "transform test", "tune help", "tune list", "tune status",
}  # fmt: skip
"""Read-only commands. A new command must be listed here or support `--dry-run`."""
EXEMPT = {
    "cluster operator": "a service of the Helm chart; helm upgrade --dry-run previews its input",
    "console": "it shows the plan of each change, and --read-only refuses them all",
    "container run": "its cluster is gone when the command ends",
    "topic consume": "reading is what it is for; a group's offsets are moved by group seek",
}


def leaves(group):
    for entry in group.table.children:
        child = group.child(entry.name)
        if isinstance(child, LazyGroup):
            yield from leaves(child)
        else:
            yield child


def test_every_mutating_command_has_dry_run():
    without = set()
    for leaf in leaves(LazyGroup(ROOT, "rpk")):
        flags = {name for each in leaf.params if isinstance(each, TyperOption) for name in each.opts}
        if "--dry-run" not in flags:
            without.add(leaf.path.removeprefix("rpk "))
    assert without == READ_ONLY | EXEMPT.keys()


@pytest.fixture
def profiles(invoke, home):
    assert invoke("profile", "create", "a", "-s", "brokers=h:1").status == 0
    assert invoke("profile", "create", "b").status == 0
    return home / ".config" / "rpk" / "rpk.yaml"


@pytest.mark.parametrize(
    "argv",
    [
        ["create", "c"], ["copy", "a", "c"], ["delete", "a"], ["rename-to", "c"], ["use", "a"], ["clear"],
        ["set", "brokers=x:1"], ["set-globals", "dial_timeout=1s"],
    ],
)  # fmt: skip
def test_dry_run_leaves_profiles_unchanged(invoke, profiles, argv):
    before = profiles.read_bytes()
    done = invoke("profile", *argv, "--dry-run")
    assert done.status == 0
    assert done.stderr.endswith("dry run: nothing was changed\n")
    assert "Dry run: " in done.stdout + done.stderr
    assert profiles.read_bytes() == before


def test_dry_run_rejects_the_same_input_as_a_real_run(invoke, profiles):
    assert invoke("profile", "create", "a", "--dry-run").status == 2
    assert invoke("profile", "use", "nosuch", "--dry-run").status == 5


def test_dry_run_leaves_host_files_unchanged(invoke, home):
    config = home / "redpanda.yaml"
    config.write_text("redpanda:\n  data_directory: /d\n  log_segment_size: 3\n")
    before = config.read_bytes()
    for argv in (
        ["redpanda", "config", "bootstrap", "--self", "10.0.0.1", "--open"],
        ["cluster", "config", "lint", "-X", "admin.hosts=localhost:1"],
        ["redpanda", "stop"],
        ["container", "start", "--any-port"],
        ["container", "purge"],
    ):
        done = invoke(*argv, "--config", config, "--dry-run")
        assert done.status == 0, done.stderr
    assert config.read_bytes() == before
    assert sorted(path.name for path in home.iterdir() if path.is_file()) == ["redpanda.yaml"]
