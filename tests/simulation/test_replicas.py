"""Tests that run the replica simulation on real storage, Raft and partitions: fixed seeds by default, fresh
ones in `make soak`.
"""

import json
import logging
import os
import subprocess
import sys
from collections import Counter
from itertools import chain
from pathlib import Path

import pytest

from tests.simulation.replicas.faults import KINDS
from tests.simulation.replicas.planted import BUGS
from tests.simulation.replicas.planted import SEEDS as DETECTING_SEEDS
from tests.simulation.replicas.world import simulate
from tests.support.seeds import chunks

REGRESSION_SEEDS = {
    300229: "an empty replica votes for a candidate that missed its earlier removal",
    400181: "a new replica copies the marks that once made it the only voter, and elects itself",
    400125: "a move ends before its last change is committed",
    300026: "a log ends before its start after a lost checkpoint, and forgets its producers",
    400158: "a lost checkpoint brings back a segment of a replaced log, which stalls its refill",
    401448: "a lost checkpoint replays the frames of a replaced log into its successor",
    402782: "an unreplicated log that starts inside a batch cannot be moved",
    402829: "deleted records of an aborted transaction reappear as committed after a lost checkpoint",
    410305: "a follower that lost its marks reports a position that the leader cannot look up",
    408941: "a roll during the replay of a lost log saves an empty producer state",
    421858: "a lost log is truncated below its snapshots, and forgets the batches of a producer",
    424296: "a partly copied log that names its replica as the only voter is replaced, and elects itself",
    431559: "a power cut leaves a write-cached log short of its stored start, without its producers",
    432150: "a replica rebuilds its marks from a trimmed log, and never matches its leader",
    432414: "the only replica loses a mark with its checkpoint, and truncates the records after it",
    434564: "a lagging replica does not know its leader as a member, and ignores its heartbeats",
    440401: "a lost checkpoint brings back a deleted segment as an empty one, where consumers stay",
    452614: "a replica that is added again knows no members yet, and ignores their heartbeats",
    400621: "a lost checkpoint undoes a reset, and the replica forgets its producers",
    2774317: "two followers confirm write-cached records, lose them in a power cut, and both discard their logs",
    12010781: "a log that no checkpoint lists is lost with the write-ahead log, and its empty replica is elected",
    12010933: "a power cut and a lost checkpoint remove the first segment, and the refilled log lacks its records",
}
SEEDS = sorted({*range(40), *REGRESSION_SEEDS, *chain(*DETECTING_SEEDS.values())})
SOAK_SEEDS = 2_000
SOAK_CHUNK = 100


@pytest.fixture(autouse=True)
def _quiet():
    logging.disable()
    yield
    logging.disable(logging.NOTSET)


def run(seeds):
    counts = Counter()
    for seed in seeds:
        try:
            counts += simulate(seed).counts
        except Exception as error:
            error.add_note(f"replay: python -m tests.simulation.replicas {seed}")
            raise
    return counts


def test_fixed_seeds_pass_and_inject_every_fault():
    counts = run(SEEDS)
    expected = (*KINDS, "moved", "compacted", "segments removed", "acknowledged", "dropped", "retries")
    assert [name for name in (*expected, "delayed wake-ups") if not counts[name]] == []


def test_a_seed_determines_the_run():
    first, second = simulate(9), simulate(9)
    assert (first.counts, first.loop.time()) == (second.counts, second.loop.time())


def test_fixed_seeds_detect_each_planted_bug():
    result = subprocess.run(
        [sys.executable, "-m", "tests.simulation.replicas.planted"],
        env={**os.environ, "ENGINE_INTERPRETED": "1"},
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr
    assert json.loads(result.stdout) == dict.fromkeys(BUGS, True), (
        "find new seeds with `python -m tests.simulation.replicas.planted NAME`"
    )


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("first", chunks(SOAK_SEEDS, SOAK_CHUNK))
def test_invariants_hold_for_fresh_seeds(first):
    assert run(range(first, first + SOAK_CHUNK))["acknowledged"]
