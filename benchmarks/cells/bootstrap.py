"""Benchmark of `rpk cluster bootstrap`: from three fresh hosts to a secured, tuned cluster that acknowledges
a record.
"""

import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from benchmarks.machine import measure_quiet
from benchmarks.report import Cell
from tests.support.machines import servers

ROOT = Path(__file__).resolve().parents[2]
HOSTS = 3
TARGET_S = 30


def _executable() -> Path:
    """Return RPK_TEST_FILE, or else build the executable."""
    if path := os.environ.get("RPK_TEST_FILE"):
        return Path(path)
    subprocess.run(["make", "--silent", "dist"], cwd=ROOT, check=True, capture_output=True)
    return ROOT / "dist" / "rpk"


def _run(executable: Path) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as directory, closing(servers.Servers(Path(directory), HOSTS)) as lan:
        administrator = servers.Administrator(lan, executable, Path(directory))
        started = time.perf_counter()
        result = json.loads(administrator.bootstrap("--format", "json").stdout)
        total = time.perf_counter() - started
    if result["not_tuned"]:
        raise RuntimeError(f"the tuners did not apply on {', '.join(result['not_tuned'])}")
    return {"total s": total} | {f"{stage['stage']} s": stage["seconds"] for stage in result["stages"]}


def three_hosts(rounds: int) -> Iterator[Cell]:
    """Time `rpk cluster bootstrap` from the start of the executable, which has not been unpacked before."""
    cell = Cell(f"bootstrap: {HOSTS} fresh hosts to a secured, tuned cluster (target: {TARGET_S} s)")
    reason = servers.missing()
    if not reason and not (os.environ.get("RPK_TEST_FILE") or shutil.which("micromamba")):
        reason = "make dist needs micromamba"
    if reason:
        cell.notes.append(f"not measured: {reason}")
    else:
        executable = _executable()
        for _ in range(rounds):
            cell.add("bundled", measure_quiet(_run, executable))
    yield cell
