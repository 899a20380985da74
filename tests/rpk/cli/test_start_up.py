"""Modules imported at CLI startup, and exit on signals, tested in subprocesses.

See docs/adr/0050-the-cli-uses-typer-rich-requests-and-kafka-python.md.
"""

import os
import signal
import subprocess
import sys

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.fakes.kafka import FakeBroker

pytestmark = pytest.mark.integration

LIBRARIES = {
    "typer",
    "click",
    "pydantic",
    "rich",
    "requests",
    "kafka",
    "confluent_kafka",
    "yaml",
    "cryptography",
}
SLOW_STANDARD_MODULES = {
    "typing",
    "re",
    "json",
    "pathlib",
    "dataclasses",
    "functools",
    "threading",
    "hashlib",
}

LIST_MODULES = """
import sys
from rpk.cli.main import main
status = main(sys.argv[1:])
print("MODULES " + " ".join(sys.modules), file=sys.stderr)
sys.exit(status)
"""


def loaded(home, line, **environment):
    """The modules that a successful command line loads, with its output piped."""
    process = subprocess.run(
        [sys.executable, "-I", "-c", LIST_MODULES, *line.split()],
        input="one\n",
        capture_output=True,
        text=True,
        cwd=home,
        env={"HOME": str(home), "PATH": os.environ["PATH"], **environment},
        timeout=60,
        check=False,
    )
    assert process.returncode == 0, process.stderr
    return set(process.stderr.rpartition("MODULES ")[2].split())


@pytest.mark.parametrize(
    "line", ["--version", "--help", "-h", "topic --help", "", "__complete -- profile cr"]
)
def test_version_group_help_and_completion_of_commands_load_no_library(tmp_path, line):
    assert not loaded(tmp_path, line) & (LIBRARIES | SLOW_STANDARD_MODULES)


@pytest.mark.parametrize("argv", ["topic create --if", "cluster config set log_", "profile use s"])
def test_cached_completion_of_flags_and_names_loads_no_library(tmp_path, argv):
    assert "typer" in loaded(tmp_path, f"__complete -- {argv}")
    assert not loaded(tmp_path, f"__complete -- {argv}") & (LIBRARIES | SLOW_STANDARD_MODULES)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The variables that point rpk at a broker whose topic `orders` has a record."""
    home = tmp_path_factory.mktemp("start-up")
    with BrokerProcess(tmp_path_factory.mktemp("broker")) as broker:
        environment = {"RPK_BROKERS": broker.bootstrap, "RPK_ADMIN_HOSTS": broker.admin_url}
        loaded(home, "topic create orders", **environment)
        loaded(home, "topic produce orders", **environment)
        yield environment


@pytest.mark.parametrize(
    ("line", "needed"),
    [
        ("topic create --help", set()),
        ("profile list", set()),
        ("cluster health", {"requests"}),
        ("topic list", {"kafka"}),
        ("group list", {"kafka"}),
        ("topic produce orders", {"confluent_kafka"}),
        ("topic consume orders -n 1", {"confluent_kafka"}),
    ],
)
def test_a_command_loads_only_the_libraries_that_it_needs(tmp_path, cluster, line, needed):
    assert loaded(tmp_path, line, **cluster) & LIBRARIES <= {"typer", *needed}


@pytest.mark.parametrize(
    ("line", "unused"),
    [
        ("topic produce orders", {"json", "rpk.out.records.envelope"}),
        ("topic consume orders -n 1", {"rpk.out.records.formatter", "rpk.out.records.reader"}),
    ],
)
def test_a_record_command_loads_no_unused_format_or_client(tmp_path, cluster, line, unused):
    never_used = {
        "rpk.client.kafka.client",
        "rpk.config.moments",
        "rpk.out.records.calendar",
        "rpk.out.records.json_reader",
        "rpk.out.records.kcat",
    }
    assert not loaded(tmp_path, line, **cluster) & (unused | never_used)


def test_closed_stdout_pipe_exits_quietly_with_141(tmp_path):
    process = subprocess.Popen(
        [sys.executable, "-m", "rpk.cli.main", "explain"],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={"HOME": str(tmp_path), "PATH": os.environ["PATH"]},
    )
    process.stdout.close()
    stderr = process.stderr.read()
    process.stderr.close()
    assert (process.wait(30), stderr) == (141, b"")


def test_an_interrupt_ends_a_waiting_command_with_130(tmp_path):
    with FakeBroker(silent=True) as broker:
        process = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "rpk.cli.main",
                "profile",
                "validate",
                "-X",
                f"brokers={broker.address}",
                "-v",
            ],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env={"HOME": str(tmp_path), "PATH": os.environ["PATH"]},
            cwd=tmp_path,
            # Background shell jobs ignore SIGINT, and their children inherit that.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
        )
        while b"dialing" not in process.stderr.readline():
            assert process.poll() is None
        process.send_signal(signal.SIGINT)
        stdout, stderr = process.communicate(timeout=30)
    assert (process.returncode, stdout) == (130, b"")
    assert b"Traceback" not in stderr


def test_python_m_rpk_runs_the_cli():
    command = [sys.executable, "-m", "rpk", "--version"]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout.startswith(
        "rpk version "
    )
