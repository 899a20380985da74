"""Common commands on a pseudo terminal and as CSV, against a broker."""

import csv
import io
import os
import shlex
import subprocess
import sys

import pytest
from rich.cells import cell_len

from tests.rpk.end_to_end.conftest import RPK
from tests.support.brokers.broker import BrokerProcess
from tests.support.terminal import run_on_terminal, visible

pytestmark = pytest.mark.integration

TOPIC = "orders.europe.priority-customers.enriched.version-2"
LINES = (
    f"topic create {TOPIC} bad/name",
    "topic list -d",
    f"topic describe {TOPIC} -a",
    f"topic alter-config {TOPIC} --set retention.ms=1000 --dry-run",
    "group describe 請求",
    "cluster info",
    "cluster health",
    "cluster logdirs describe",
    "redpanda admin brokers list",
    "security acl create --allow-principal =ann --operation read --topic orders --dry-run",
)
HELP = ("security acl create --help", "topic consume --help", "cheat security", "topic lst")
EACH_LINE = """
import shlex, sys
from rpk.cli.main import main
for line in sys.argv[1:]:
    assert main(shlex.split(line)) != 70
"""


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    home = tmp_path_factory.mktemp("terminal")
    with BrokerProcess(home / "b") as broker:
        variables = {
            "HOME": str(home),
            "PATH": os.environ["PATH"],
            "TERM": "xterm",
            "RPK_BROKERS": broker.bootstrap,
            "RPK_ADMIN_HOSTS": broker.admin_url.removeprefix("http://"),
        }
        for line in (
            f"topic create {TOPIC} -p 2",
            f"group seek 請求 --to start --topics {TOPIC} --allow-new-topics",
        ):
            subprocess.run([RPK, *line.split()], env=variables, check=True, capture_output=True, timeout=60)
        yield variables


@pytest.mark.parametrize("columns", [80, 120])
def test_output_fits_the_terminal_width(environment, columns):
    status, written = run_on_terminal(
        [sys.executable, "-c", EACH_LINE, *LINES, *HELP], columns, env=environment
    )
    screen = visible(written)
    assert status == 0, screen
    assert [line for line in screen.splitlines() if cell_len(line) > columns and " " in line.strip()] == []
    assert screen.split().count(TOPIC) >= 8
    assert "\x1b[32m+ " in written


def test_a_pipe_does_not_load_rich(environment):
    script = EACH_LINE + "assert 'rich' not in sys.modules"
    subprocess.run(
        [sys.executable, "-c", script, "topic list", "topic describe none", "topic list --format csv"],
        env=environment,
        check=True,
        capture_output=True,
        timeout=60,
    )


@pytest.mark.parametrize("line", LINES)
def test_csv_is_one_table_with_plain_headers(environment, invoke, monkeypatch, line):
    for name in ("RPK_BROKERS", "RPK_ADMIN_HOSTS"):
        monkeypatch.setenv(name, environment[name])
    header, *rows = csv.reader(io.StringIO(invoke(*shlex.split(line), "--format", "csv").stdout))
    assert rows
    assert {len(row) for row in rows} == {len(header)}
    assert all(name.replace("-", "").isalpha() and name.isupper() for name in header)
