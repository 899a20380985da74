"""Tests that run the cluster simulation: the first seeds by default, fresh ones in `make soak`."""

import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.simulation.cluster.seeded import WEIGHTS, SeededRun, simulate
from tests.support.seeds import chunks

pytestmark = pytest.mark.integration

SEEDS = range(100)
FURTHER_SEEDS = range(100, 2_000)
"""Run until every event has happened: the rarest needs about 130 seeds, and any change shifts the schedules."""
RAREST = {"lost_host", "unsafe_recover"}
"""The kinds that a further seed must enable, because an unsafe recovery needs a lost host."""
SOAK_SEEDS = 2_000
SOAK_CHUNK = 100
EFFECTS = (
    "EIO",
    "EMFILE",
    "ENOSPC",
    "EROFS",
    "acknowledged",
    "brokers removed",
    "compacted",
    "controller snapshots",
    "crashed while ahead of its disk",
    "default replicas",
    "delayed wake-ups",
    "dropped",
    "dropped pages",
    "fenced",
    "lost majorities",
    "moved",
    "moved disks",
    "retries",
    "segments removed",
    "short writes",
    "unsafe recoveries",
)


def run(seeds):
    counts = Counter()
    for seed in seeds:
        try:
            counts += simulate(seed).counts
        except Exception as error:
            error.add_note(f"replay: python -m tests.simulation.cluster {seed}")
            raise
    return counts


def replay(seed, hash_seed):
    return subprocess.run(
        [sys.executable, "-m", "tests.simulation.cluster", str(seed)],
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed)},
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=True,
    ).stdout


@pytest.mark.timeout(600)
def test_the_first_seeds_pass():
    counts = run(SEEDS[:30])
    assert counts["acknowledged"]
    assert counts["crashed while ahead of its disk"]


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_the_first_seeds_pass_and_draw_every_event():
    missing = {*WEIGHTS, *EFFECTS} - run(SEEDS).keys()
    for seed in FURTHER_SEEDS:
        if missing and RAREST.issubset(SeededRun(seed).kinds):
            missing -= run([seed]).keys()
    assert missing == set()


def test_a_seed_determines_the_whole_trace():
    assert replay(1, hash_seed=1) == replay(1, hash_seed=2)


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("first", chunks(SOAK_SEEDS, SOAK_CHUNK))
def test_invariants_hold_for_fresh_seeds(first):
    assert run(range(first, first + SOAK_CHUNK))["acknowledged"]
