"""The commands in advice select the cluster of the run."""

import json

import pytest

from rpk.cli.table import ROOT
from rpk.out.commands import find
from rpk.out.selection import CLUSTER_COMMANDS, CONTAINER_COMMANDS, Selection
from tests.support.waiting import wait_until

DEMO = Selection(("--profile", "my prod"), "demo")


@pytest.mark.parametrize(
    ("advice", "expected"),
    [
        ("list them with rpk topic list", "list them with rpk --profile 'my prod' topic list"),
        ("(or rpk container start), then", "(or rpk container start --name demo --no-profile), then"),
        (
            "rpk container logs 1; rpk doctor",
            "rpk container logs --name demo 1; rpk --profile 'my prod' doctor",
        ),
        (
            "rpk group list, or rpk topic delete t --profile b",
            "rpk --profile 'my prod' group list, or rpk topic delete t --profile b",
        ),
        ("rpk container stop --name other", None),
        ("rpk container list shows them", None),
        ("rpk topic list -X brokers=a", None),
        ("sudo rpk cluster health", None),
        ("rpk profile use a; rpk explain X; rpk groups records", None),
    ],
)
def test_only_commands_that_select_no_cluster_change(advice, expected):
    assert DEMO.applied_to(advice) == (expected or advice)
    assert DEMO.applied_to(expected or advice) == (expected or advice)
    assert Selection().applied_to(advice) == advice


def test_the_listed_commands_exist():
    assert all(find(ROOT, name.split()[0]) for name in CLUSTER_COMMANDS)
    containers = {each.name for each in find(ROOT, "container").children}
    assert containers - set(CONTAINER_COMMANDS) == {"list", "run"}


@pytest.mark.integration
@pytest.mark.usefixtures("forked_commands")
def test_hints_lead_to_a_named_local_cluster(cluster):
    cluster.rpk("container", "start", "-n", "3", "--name", "demo", "--any-port")
    try:
        cluster.rpk("profile", "use", "rpk-container")
        demo = ("--profile", "rpk-container-demo")
        missing = cluster.rpk("topic", "describe", "nothing", *demo, "--format", "json", expected=5)
        assert "rpk --profile rpk-container-demo topic list" in json.loads(missing.stderr)["hint"]
        assert "with rpk topic list" in cluster.rpk("topic", "describe", "nothing", expected=5).stderr
        cluster.rpk("container", "kill", "1", "--name", "demo")

        def health():
            return cluster.rpk("cluster", "health", *demo, expected=None).stderr

        wait_until(lambda: "down" in health())
        assert "rpk container start --name demo" in health()
    finally:
        cluster.rpk("container", "purge", "--name", "demo")
