"""Interoperability tests of the Go clients franz-go and sarama: producing, and consuming through a group rebalance."""

import json
import subprocess

import pytest

from tests.interop.scenario import RECORDS, go_files

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(600)]


@pytest.mark.parametrize("client", ["franz", "sarama"])
def test_produce_and_consume_in_a_rebalancing_group(bootstrap, topic, go_module, client):
    run = subprocess.run(
        ["go", "run", *go_files(f"{client}.go"), bootstrap, topic],
        cwd=go_module,
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    assert json.loads(run.stdout.splitlines()[-1]) == {"received": RECORDS, "listed": True}
