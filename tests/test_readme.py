"""The commands of the README, then those of the tour, run from top to bottom as a new user would type them."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.brokers.local_cluster import RPK, LocalCluster

pytestmark = pytest.mark.integration

ROOT = Path(__file__).resolve().parents[1]
PAGES = (ROOT / "README.md").read_text() + (ROOT / "docs" / "tour.md").read_text()
NOT_RUN = (
    "git clone", "export PATH=", "RPK_NO_COMPILE=1 .venv/bin/pip install", "make test", "make dist", "make deploy", "dist/rpk", "rpk cluster bootstrap",
)  # fmt: skip
"""These install, run the tests, or take over a host (tests/servers)."""
TUNES_THE_HOST = ("rpk redpanda tune all --config", "rpk redpanda tune revert")
"""Run as dry runs; tests/rpk/tune applies them."""
PRINTS = {
    "rpk topic consume jobs": "photo-1: resize",
    "rpk topic consume orders -o -1": '"k1"',
    "rpk group describe billing": "99001",
    "rpk topic consume users-clean": r"\*\*\*",
    "curl": '"offset"',
    "rpk topic query": r"(?m)^0\s+1$",
}
"""The expected output pattern, by command prefix."""


def commands() -> list[str]:
    return [
        line for block in re.findall(r"```sh\n(.*?)```", PAGES, re.S) for line in block.splitlines() if line
    ]


def isolated(line: str, user: LocalCluster, home: Path) -> str:
    """Rewrite a line to use the test's own ports and paths, so that it can run beside a developer's broker."""
    if line.startswith("make up"):
        line = "rpk container start"
    if line.startswith("rpk container start"):
        return line.replace("start", "start --any-port", 1)
    if line.startswith(TUNES_THE_HOST):
        return line.replace("--config", "--dry-run --config").replace("revert", "revert --dry-run")
    if "localhost:8082" in line:
        return line.replace("localhost:8082", user.brokers()[0]["proxy_address"])
    return line.replace("/tmp/", f"{home}/")


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
@pytest.mark.timeout(600)
def test_documented_commands_run_in_order(tmp_path):
    user = LocalCluster(tmp_path)
    environment = {**user.environment, "PATH": f"{Path(RPK).parent}:{os.environ['PATH']}"}
    (transform,) = re.findall(r"```js\n(.*?)```", PAGES, re.S)
    (tmp_path / "mask.js").write_text(transform)
    unchecked = dict(PRINTS)
    try:
        for line in commands():
            if line.startswith(NOT_RUN):
                continue
            run = subprocess.run(
                ["bash", "-c", isolated(line, user, tmp_path)],
                cwd=tmp_path,
                env=environment,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                text=True,
                timeout=120,
                check=False,
            )
            shown = f"$ {line}\n{run.stdout}{run.stderr}"
            assert run.returncode == (10 if "exits 10" in line else 0), shown
            assert "Traceback" not in run.stderr, shown
            for start in [each for each in unchecked if line.startswith(each)]:
                assert re.search(unchecked.pop(start), run.stdout), shown
    finally:
        user.purge()
    assert not unchecked
