"""Benchmark of the way from a fresh clone, through `rpk cluster bootstrap`, to a secured, tuned cluster on three
fresh hosts that acknowledges a record.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from benchmarks.machine import measure, measure_quiet
from benchmarks.report import Cell
from tests.support.machines import servers

ROOT = Path(__file__).resolve().parents[2]
HOSTS = 3
TARGET_S = 30
BUILD_STAGES = {"install": "interpreted", "compile": "install", "dist": "dist"}
"""The stages before bootstrap, and their make targets."""


def _build(clone: Path) -> dict[str, float]:
    """Clone the last commit and build its executable, with empty package caches. Return the time of each stage."""
    subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
    caches = {name: str(clone / "build" / name) for name in ("PIP_CACHE_DIR", "UV_CACHE_DIR")}
    figures = {}
    for stage, target in BUILD_STAGES.items():
        before = os.times()
        command = ["make", "--silent", target, f"PYTHON={sys.executable}"]
        subprocess.run(command, cwd=clone, env=os.environ | caches, check=True, capture_output=True)
        after = os.times()
        figures[f"{stage} s"] = after.elapsed - before.elapsed
        figures[f"{stage} CPU s"] = (
            after.children_user + after.children_system - before.children_user - before.children_system
        )
    return figures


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
    """Time the build from a fresh clone once, unless RPK_TEST_FILE names an executable. Then time
    `rpk cluster bootstrap` from the start of the executable, which has not been unpacked before.
    """
    cell = Cell(f"bootstrap: {HOSTS} fresh hosts to a secured, tuned cluster (target: {TARGET_S} s)")
    prebuilt = os.environ.get("RPK_TEST_FILE")
    reason = servers.missing()
    if reason:
        cell.notes.append(f"not measured: {reason}")
        yield cell
        return
    with tempfile.TemporaryDirectory() as directory:
        clone = Path(directory, "rpk")
        if not prebuilt:
            build = Cell("bootstrap: a fresh clone to the executable")
            build.add("bundled", [measure(_build, clone)])
            yield build
        for _ in range(rounds):
            cell.add("bundled", measure_quiet(_run, Path(prebuilt or clone / "dist" / "rpk")))
    yield cell
