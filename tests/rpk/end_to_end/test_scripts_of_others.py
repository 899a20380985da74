"""Command lines from scripts for other rpk releases give the expected stdout and exit status under
RPK_COMPAT=rpk.

`tests/data/rpk_lines.jsonl` holds them in groups. Each group runs in order, with its own home directory and
cluster. A line without `stdout` is a setup step. For an intentional difference, `ours` holds this rpk's
result and `reason` explains it.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.ports import free_port

LINES = [
    json.loads(line)
    for line in (Path(__file__).parents[2] / "data" / "rpk_lines.jsonl").read_text().splitlines()
]
GROUPS = list(dict.fromkeys(line["group"] for line in LINES))
WITHOUT_CLUSTER = ("node file",)
KAFKA_PORT, ADMIN_PORT = "9092", "9644"
"""The default ports in the command lines, which are replaced with the test cluster's."""
LINE_SECONDS_MAX = 60
SENDS_SIGNAL = re.compile(r"\btimeout \d+ rpk\b")
"""Matches the lines that need the installed rpk, because signals do not reach a forked one."""

pytestmark = pytest.mark.timeout(600)


class Shell:
    """A shell environment with its own home directory and, optionally, a local cluster."""

    def __init__(self, home, forked_bin, *, with_cluster):
        self._cluster = LocalCluster(home)
        self._directory = home / "work"
        self._directory.mkdir()
        self._ports = {}
        if with_cluster:
            (broker,) = self._cluster.start(1).brokers()
            self._ports = {
                KAFKA_PORT: broker["kafka_address"].rpartition(":")[2],
                ADMIN_PORT: broker["admin_address"].rpartition(":")[2],
            }
        programs = f"{Path(sys.executable).parent}:{self._cluster.environment['PATH']}"
        self._environment = {**self._cluster.environment, "PATH": programs, "RPK_COMPAT": "rpk"}
        if not with_cluster:
            # The default addresses may belong to the broker of `make up`.
            unused = f"127.0.0.1:{free_port()}"
            self._environment |= {"RPK_BROKERS": unused, "RPK_ADMIN_HOSTS": unused}
        self._forked_environment = {**self._environment, "PATH": f"{forked_bin}:{programs}"}

    def run(self, line):
        """Run a shell line with ports translated, and return (stdout, exit status, stderr)."""
        for port, actual_port in self._ports.items():
            line = line.replace(port, actual_port)
        ran = subprocess.run(
            ["bash", "-c", line],
            cwd=self._directory,
            env=self._environment if SENDS_SIGNAL.search(line) else self._forked_environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=LINE_SECONDS_MAX,
            check=False,
        )
        stdout = ran.stdout
        for port, actual_port in self._ports.items():
            stdout = stdout.replace(actual_port, port)
        return stdout, ran.returncode, ran.stderr

    def close(self):
        """Purge the cluster."""
        self._cluster.purge()


def normalize(stdout):
    """Reduce stdout to what a script can rely on: the words of each line.

    Ignores the broker's text after an error name, dashes for empty cells, and YAML quoting.
    """
    text = re.sub(r"(timestamp\"?:? ?)\d{13}", r"\1<ms>", stdout)
    text = re.sub(r"redpanda\.[0-9a-f-]{36}", "redpanda.<uuid>", text)
    text = re.sub(r"\b([A-Z]+(?:_[A-Z]+)+): .*", r"\1", text).replace("''", '""')
    text = re.sub(r"^Clocks that were set:.*\n", "", text, flags=re.M)  # depends on the test machine
    lines = [" ".join(word for word in line.split() if word != "-") for line in text.splitlines()]
    return "\n".join(lines).rstrip("\n")


@pytest.mark.integration
@pytest.mark.parametrize("group", GROUPS)
def test_a_script_for_another_release_runs(group, tmp_path, forked_bin):
    user = Shell(tmp_path, forked_bin, with_cluster=group not in WITHOUT_CLUSTER)
    different = []
    try:
        for line in (line for line in LINES if line["group"] == group):
            stdout, status, stderr = user.run(line["run"])
            expected = line.get("ours", line)
            if "stdout" not in expected:
                assert status == 0, (line, stderr)
            elif (normalize(stdout), status) != (normalize(expected["stdout"]), expected["exit"]):
                different.append({**line, "was": {"stdout": stdout, "exit": status}, "stderr": stderr})
    finally:
        user.close()
    assert different == [], "\n".join(json.dumps(each) for each in different)


def test_every_difference_has_a_reason():
    for line in LINES:
        assert ("ours" in line) == ("reason" in line), line
        if "ours" in line:
            same = (
                normalize(line["ours"]["stdout"]) == normalize(line["stdout"])
                and line["ours"]["exit"] == line["exit"]
            )
            assert not same, f"{line['id']} is no difference any more"
