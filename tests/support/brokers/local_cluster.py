"""A local `rpk container` cluster, managed through the rpk command line."""

import json
import os
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

from tests.support.brokers.forked_broker import EXECUTES
from tests.support.brokers.loop_guard import guarded_environment
from tests.support.in_process import run_rpk_in_environment
from tests.support.waiting import WAIT_SECONDS_MAX

RPK = str(Path(sys.executable).with_name("rpk"))
LOG_LINES = 20
"""The number of log lines per broker in failure messages."""
POLL_SECONDS = 0.1
POLL_SECONDS_MAX = 0.3
"""Waits back off to this interval, because most polls run rpk."""
IN_PROCESS_COMMANDS = {
    "cluster": ("brokers", "info", "loggers", "maintenance", "partitions", "self-test"),
    "cluster config": ("export", "get", "import", "list", "set", "status"),
    "container": ("status",),
    "redpanda": ("admin",),
    "topic": ("alter-config", "create", "delete", "describe", "list", "trim-prefix"),
}
"""Commands, by group, that start no program, handle no signal and do not use librdkafka.

`cluster health` is left out because it abandons its requests to a paused broker, which only an exit ends.
"""


def _only_sends_requests(argv):
    return any(
        word in IN_PROCESS_COMMANDS.get(" ".join(map(str, argv[:depth])), ())
        for depth, word in enumerate(argv)
    )


class LocalCluster:
    """A local cluster with its own HOME, `directory`."""

    program = RPK
    """The executable for commands that need a process. The `forked_commands` fixture replaces it."""

    def __init__(self, directory):
        inherited = {
            key: value
            for key, value in os.environ.items()
            if not key.startswith(("RPK_", "REDPANDA_", "XDG_"))
        }
        self.environment = guarded_environment({**inherited, "HOME": str(directory)})
        self.state = Path(directory) / ".local/state/rpk/container"

    def start(self, brokers):
        """Start `brokers` brokers on free ports."""
        self.rpk("container", "start", "-n", str(brokers), "--any-port")
        return self

    def purge(self):
        """Stop the brokers and delete their data."""
        self.rpk("container", "purge", expected=None)

    def rpk(self, *argv, expected=0, stdin=None, **variables):
        """Run rpk and assert its exit status, unless `expected` is None. `variables` adds environment variables."""
        run = self._run(argv, stdin, variables, in_process=_only_sends_requests(argv))
        assert expected is None or run.returncode == expected, (argv, run.stdout, run.stderr)
        return run

    def _run(self, argv, stdin, variables, *, in_process):
        environment = {**self.environment, **variables}
        # Threads share the environment and the standard streams, so only one may run commands in-process.
        if in_process and not EXECUTES and threading.current_thread() is threading.main_thread():
            return run_rpk_in_environment(argv, environment, stdin or "")
        return subprocess.run(
            [self.program, *argv],
            env=environment,
            capture_output=True,
            text=True,
            input=stdin,
            timeout=WAIT_SECONDS_MAX,
            check=False,
        )

    def json(self, *argv, **variables):
        """Run rpk with --format json and return the parsed output."""
        return json.loads(self.rpk(*argv, "--format", "json", **variables).stdout)

    def brokers(self):
        """Return the rows of `rpk container status`."""
        return self.json("container", "status")

    def addresses(self, *node_ids):
        """The Kafka addresses of these brokers."""
        rows = [row for row in self.brokers() if row["node_id"] in node_ids]
        return ",".join(row["kafka_address"] for row in rows)

    def admin(self, node_id):
        """Return the Admin API address of a broker."""
        (row,) = [row for row in self.brokers() if row["node_id"] == node_id]
        return row["admin_address"]

    def leader(self, topic, via_broker):
        """Return the leader of partition 0 according to broker `via_broker`."""
        path = f"http://{self.admin(via_broker)}/v1/partitions/kafka/{topic}/0"
        with urllib.request.urlopen(path, timeout=10) as response:
            return json.load(response)["leader_id"]

    def metric(self, node_id, name):
        """Return the value of the broker's only metric sample that starts with `name`."""
        with urllib.request.urlopen(f"http://{self.admin(node_id)}/public_metrics", timeout=10) as response:
            lines = response.read().decode().splitlines()
        (value,) = [line.rpartition(" ")[2] for line in lines if line.startswith(name)]
        return float(value)

    def wait(self, condition, description):
        """Poll `condition()` and return its first true result. Raises AssertionError after `WAIT_SECONDS_MAX`."""
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        interval = POLL_SECONDS
        while not (result := condition()):
            assert time.monotonic() < deadline, description
            time.sleep(interval)
            interval = min(interval * 1.5, POLL_SECONDS_MAX)
        return result

    def wait_until_healthy(self, failure_message):
        """Wait until `rpk cluster health` succeeds. On timeout, raises AssertionError with its output and the
        log tails.
        """
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while (health := self._run(("cluster", "health"), None, {}, in_process=True)).returncode != 0:
            assert time.monotonic() < deadline, "\n".join(
                [failure_message, health.stdout, *self._log_tails()]
            )
            time.sleep(POLL_SECONDS_MAX)

    def _log_tails(self):
        for log in sorted(self.state.glob("node-*/broker.log")):
            yield from (log.parent.name, *log.read_text().splitlines()[-LOG_LINES:])
