"""Benchmark of `make deploy`: from a fresh clone to a tuned, secured cluster, and then to its compiled brokers."""

import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from benchmarks.machine import measure
from benchmarks.report import Cell
from tests.support.machines import clone, servers
from tests.support.machines.workstation import Workstation


def _figures(deployment: subprocess.Popen[str]) -> dict[str, float]:
    """Return the times that `make deploy` prints. A stage that the upgrade repeats has bootstrap's time."""
    output = deployment.communicate()[0]
    if deployment.returncode or "Not fully tuned" in output:
        raise RuntimeError(output)
    totals = re.findall(r"^(\d+) s after make deploy began, .* (\w+)\.$", output, re.M)
    figures = {f"until {state} s": float(seconds) for seconds, state in totals}
    for stage, seconds in re.findall(r"^([\w .]+): ([\d.]+) s$", output, re.M):
        figures.setdefault(f"{stage} s", float(seconds))
    return figures


def _one_host(directory: Path) -> dict[str, float]:
    with closing(servers.Servers(directory, 1, packages=clone.WITH_COMPILER)) as lan:
        command = clone.Clone(lan, lan.servers[0]).command("make deploy HOSTS=localhost 2>&1")
        return _figures(
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        )


def _three_hosts(directory: Path) -> dict[str, float]:
    with closing(servers.Servers(directory, 3)) as lan:
        return _figures(Workstation(lan, directory).deploy())


def from_a_clone(rounds: int) -> Iterator[Cell]:
    """Time `make deploy` of the last commit, with empty package caches."""
    for name, run in (("this host (target: 45 s)", _one_host), ("three hosts (target: 75 s)", _three_hosts)):
        cell = Cell(f"bootstrap: a fresh clone to a tuned, secured cluster on {name}")
        if reason := servers.missing():
            cell.notes.append(f"not measured: {reason}")
        for _ in range(0 if reason else rounds):
            with tempfile.TemporaryDirectory() as directory:
                cell.add("bundled", [measure(run, Path(directory))])
        yield cell
