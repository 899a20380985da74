"""Tests that run the three-broker transaction simulation: a few seeds by default, many in `make soak`."""

import asyncio
import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from engine.coordinator.transactions import decisions
from tests.simulation.exactly_once import World, simulate
from tests.simulation.exactly_once_mutations import MUTATIONS
from tests.simulation.exactly_once_producers import Producer
from tests.support.seeds import chunks
from tests.support.virtual_time import run_virtually

SEEDS = 6
SOAK_SEEDS = 2_000
SOAK_CHUNK = 100


def run(seed):
    try:
        return simulate(seed)
    except Exception as failure:
        failure.add_note(f"seed {seed}")
        raise


def test_transactions_are_atomic_under_faults():
    counts = sum((run(seed) for seed in range(SEEDS)), start=Counter())
    for event in ("committed", "acknowledged", "fenced", "deaths", "crashed while ahead of its disk"):
        assert counts[event] > 0, event


def test_transactions_are_atomic_when_producer_epochs_are_exhausted(monkeypatch):
    """With a maximum epoch of 2, a producer gets a new ID about every third transaction."""
    monkeypatch.setattr(decisions, "EPOCH_MAX", 2)
    for seed in range(3):
        run(seed)


def test_simulation_waits_for_a_pending_transactional_offset_commit():
    """The transaction has an offset commit but no records, so it does not hold back any last stable offset."""

    class SlowProducer(Producer):
        async def run(self):
            await self._init()
            self.number = next(self.world.numbers)
            self.world.acknowledged_records[self.number] = set()
            assert await self._commit_offset()
            await asyncio.sleep(3)
            await self._end(committed=True, sends_succeeded=True)

    async def main(loop):
        world = World(loop, seed=0)
        world.faults.disabled = True  # keeps the other producers idle
        world.spawn(SlowProducer(world, "a").run())
        try:
            await world.run(seconds=1)
        finally:
            await world.close()
        return world.counts["acknowledged"]

    assert run_virtually(main, 0) == 1


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("first", chunks(SOAK_SEEDS, SOAK_CHUNK))
def test_transactions_are_atomic_for_many_seeds(first):
    for seed in range(first, first + SOAK_CHUNK):
        run(seed)


@pytest.mark.soak
@pytest.mark.timeout(600)
@pytest.mark.parametrize("bug", MUTATIONS)
def test_simulation_detects_planted_bug(bug):
    result = subprocess.run(
        [sys.executable, "-m", "tests.simulation.exactly_once_mutations", bug],
        env={**os.environ, "ENGINE_INTERPRETED": "1"},
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr
