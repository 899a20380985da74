"""Interoperability test of kafkajs: producing, and consuming through a group rebalance."""

import json
import os
import shutil
import subprocess

import pytest

from tests.interop.scenario import PROGRAMS, RECORDS

pytestmark = [
    pytest.mark.interop,
    pytest.mark.timeout(240),
    pytest.mark.skipif(shutil.which("npm") is None, reason="node and npm are not installed"),
]


def test_produce_and_consume_in_a_rebalancing_group(bootstrap, topic, kafkajs_home):
    run = subprocess.run(
        ["node", str(PROGRAMS / "kafkajs.mjs"), bootstrap, topic],
        env={**os.environ, "KAFKAJS_HOME": str(kafkajs_home), "KAFKAJS_NO_PARTITIONER_WARNING": "1"},
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    result = json.loads(run.stdout.splitlines()[-1])
    assert result["received"] == RECORDS
    assert f"group-{topic}" in result["groups"]
    assert not result["left"]
