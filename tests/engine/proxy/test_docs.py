"""The commands in docs/http-proxy.md print their documented output."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration

PAGE = Path(__file__).resolve().parents[3] / "docs" / "http-proxy.md"


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_documented_commands_print_the_documented_output(tmp_path):
    blocks = re.findall(r"```(sh|json)\n(.*?)```", PAGE.read_text(), re.DOTALL)
    with BrokerProcess(tmp_path, proxy={}) as broker:
        own = broker.proxy_url.removeprefix("http://")
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        environment = {
            **os.environ,
            "PATH": path,
            "RPK_BROKERS": broker.bootstrap,
            "RPK_ADMIN_HOSTS": broker.admin_url,
        }
        printed = ""
        for kind, text in blocks:
            here = text.replace("localhost:8082", own)
            if kind == "json":
                assert json.loads(printed) == json.loads(here), text
                continue
            run = subprocess.run(
                ["bash", "-ec", here], env=environment, check=False, capture_output=True, text=True
            )
            assert run.returncode == 0, text + run.stdout + run.stderr
            assert "error_code" not in run.stdout, text + run.stdout
            printed = run.stdout.strip().rpartition("\n")[2]
