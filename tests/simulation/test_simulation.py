"""Tests that run the Raft simulation and check that it detects planted bugs: a few seeds by default, many in
`make soak`.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.simulation.mutations import MUTATIONS
from tests.simulation.world import NO_HANGS, simulate
from tests.support.seeds import chunks, seeds

SEEDS = 60
REGRESSION_SEEDS = {
    2778227: "a leadership transfer to a replica whose disk lost synced data deposes the leader that would notice",
    9144075: "a truncation removes a corrupt batch, whose offset then lies inside a new one",
    9146630: "a crash undoes a refill that was not yet durable",
    9148877: "a disk is about to lose synced data while a third replica campaigns",
    15315855: "a delayed append makes a replica that lost synced data seem current before a leadership transfer",
}
SOAK_SEEDS = 5_000
SOAK_CHUNK = 250


@pytest.mark.parametrize("seed", seeds(SEEDS))
def test_raft_invariants_hold_for_fixed_seed(seed):
    simulate(seed)


@pytest.mark.parametrize("seed", REGRESSION_SEEDS)
def test_raft_invariants_hold_for_regression_seed(seed):
    simulate(seed, fault_settings=NO_HANGS)


def test_same_seed_gives_same_event_counts():
    assert simulate(7).counts == simulate(7).counts


def test_simulation_exercises_faults_and_membership_changes():
    counts = sum((simulate(seed).counts for seed in range(10)), start=type(simulate(0).counts)())
    for event in ("crash", "change", "transfer", "reads", "acknowledged", "ResetRequest"):
        assert counts[event] > 0, event
    assert counts["crashed while ahead of its disk"] > 0


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("first", chunks(SOAK_SEEDS, SOAK_CHUNK))
def test_raft_invariants_hold_for_many_seeds(first):
    for seed in range(first, first + SOAK_CHUNK):
        simulate(seed)


def plant(mutation):
    """Run `tests.simulation.planted` in a subprocess with the interpreted core and return its result."""
    done = subprocess.run(
        [sys.executable, "-m", "tests.simulation.planted", mutation.name],
        env={**os.environ, "ENGINE_INTERPRETED": "1"},
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.integration
@pytest.mark.parametrize(
    "mutation",
    [candidate for candidate in MUTATIONS if candidate.without],
    ids=lambda mutation: mutation.name,
)
def test_planted_bug_is_detected_only_with_its_fault_enabled(mutation):
    assert plant(mutation) == {"found": True, "found_without_the_fault": False}


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    "mutation",
    [candidate for candidate in MUTATIONS if not candidate.without],
    ids=lambda mutation: mutation.name,
)
def test_simulation_detects_planted_bug(mutation):
    if not plant(mutation)["found"]:
        pytest.fail(f"{mutation.name} ({mutation.rule}) was not found in {mutation.seeds_max} seeds")
