"""The seek that a warning or hint prints reaches the same cluster from another shell."""

import pytest

from rpk.config.run import Options, Run
from rpk.topic.consume.jobs import seek_command


@pytest.mark.parametrize(
    ("environment", "ignore_profile", "flags"),
    [
        ({"RPK_PROFILE": "shop"}, False, "--profile shop"),
        ({"RPK_BROKERS": "a:1,b:2", "RPK_PASS": "secret"}, True, "--ignore-profile -X brokers=a:1,b:2"),
    ],
)
def test_the_command_selects_the_cluster_of_the_run(environment, ignore_profile, flags):
    options = Options()
    options.ignore_profile = ignore_profile
    command = seek_command(Run(options, environment), "g", {("t", 0): 5})
    assert command == f"rpk group seek g --to-offset t/0=5 --allow-new-topics {flags}"
