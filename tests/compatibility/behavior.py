"""Runs the scripts of behavior.sh, and collects their stdout, use of stderr, exit status and committed offsets."""

import json
import os
import re
import shlex
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
from confluent_kafka.admin import NewTopic

from tests.compatibility.facts import Facts
from tests.compatibility.program import Program, Result
from tests.compatibility.stored_broker import StoredBroker, results
from tests.compatibility.stored_contents import offsets
from tests.support.fakes.machines import ec2_ena

PRELUDE, *_SECTIONS = re.split(r"(?m)^## (.+)\n", Path(__file__).with_suffix(".sh").read_text())
SCRIPTS = dict(zip(_SECTIONS[::2], _SECTIONS[1::2], strict=True))
CONCURRENT_SCRIPTS = 3
SCRIPT_SECONDS_MAX = 180
INVOICE = {"type": "record", "name": "Invoice", "fields": [{"name": "total", "type": "long"}]}
TOPICS = {
    "single": [(None, b"only")],
    "jobs": [(None, b"%d" % number) for number in range(1, 10)],
    "orders": [(b"ann", b"mint tea"), (None, b"iced tea"), (b"bob", b"coffee")],
    # Keys as Java's LongSerializer writes them, and Avro values with schema ID 1.
    "invoices": [(number.to_bytes(8), b"\0\0\0\0\1" + bytes([2 * number])) for number in (1, 2, 3)],
    "large": [(None, b"x" * 200_000)] * 10,  # more than a pipe holds
}
_DEFAULT_SIGNALS = """
import os, signal, sys
for number in (signal.SIGHUP, signal.SIGINT, signal.SIGPIPE):
    signal.signal(number, signal.SIG_DFL)
os.execvp(sys.argv[1], sys.argv[1:])
"""


@dataclass(frozen=True)
class Outcome:
    result: Result
    offsets: dict[str, int]

    def statements(self) -> list[str]:
        return [
            f"exit {self.result.status}",
            f"offsets {json.dumps(self.offsets, sort_keys=True)}",
            f"stderr is {'not empty' if self.result.stderr else 'empty'}",
            f"stdout {json.dumps(self.result.stdout)}",
        ]


def observe(program: Program) -> Facts:
    facts = Facts()
    for name, outcome in run_scripts(program).items():
        facts.add(name, *outcome.statements())
    return facts


def run_scripts(program: Program) -> dict[str, Outcome]:
    """Run every script with the command line and the broker of the program's checkout."""
    home = program.home
    (home / "host").mkdir()
    ec2_ena(home / "host")
    (home / "bin").mkdir()
    (home / "bin/rpk").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -m rpk "$@"\n')
    (home / "bin/rpk").chmod(0o755)
    properties = {"auto_create_topics_enabled": False}
    with (
        StoredBroker(home / "broker", properties, checkout=program.checkout, sasl=False) as broker,
        socket.socket() as closed,
        ThreadPoolExecutor(CONCURRENT_SCRIPTS) as pool,
    ):
        _create_topics(broker)
        closed.bind((broker.address, 0))
        environment = program.environment | {
            "PATH": f"{home / 'bin'}{os.pathsep}{os.environ['PATH']}",
            "LC_ALL": "C.UTF-8",
            "RPK_BROKERS": broker.bootstrap,
            "RPK_ADMIN_HOSTS": f"{broker.address}:{broker.admin_port}",
            "RPK_REGISTRY_HOSTS": f"{broker.address}:{broker.registry_port}",
            "CLOSED_ADDRESS": f"{broker.address}:{closed.getsockname()[1]}",
            "HOST_TREE": str(home / "host"),
        }
        done = list(pool.map(lambda name: _run(name, home / name, environment), SCRIPTS))
        committed = offsets(broker)
    return {name: Outcome(each, committed.get(name, {})) for name, each in zip(SCRIPTS, done, strict=True)}


def _create_topics(broker: StoredBroker) -> None:
    admin = broker.admin_client()
    results(admin.create_topics([NewTopic(name, 1, 1) for name in TOPICS]))
    broker.registry("POST", "/subjects/invoices-value/versions", json={"schema": json.dumps(INVOICE)})
    for name, records in TOPICS.items():
        broker.produce(name, *records)


def _run(name: str, home: Path, environment: dict[str, str]) -> Result:
    home.mkdir()
    with subprocess.Popen(
        # A test run in the background or under nohup inherits ignored signals, which bash cannot restore.
        [sys.executable, "-Ic", _DEFAULT_SIGNALS, "bash", "-o", "pipefail", "-c", PRELUDE + SCRIPTS[name]],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=home,
        env=environment | {"HOME": str(home), "NAME": name},
        start_new_session=True,
    ) as script:
        try:
            streams = script.communicate(timeout=SCRIPT_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            # Unlike the shell, its children are killed outright, so that its EXIT trap still cleans up.
            children = psutil.Process(script.pid).children(recursive=True)
            script.terminate()
            for child in children:
                with suppress(psutil.NoSuchProcess):
                    child.kill()
            streams = script.communicate()
    return Result(script.returncode, *(each.decode(errors="backslashreplace") for each in streams))
