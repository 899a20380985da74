"""Tests that run the transaction coordinator simulation, with failovers, lost responses and competing producers."""

import pytest

from tests.simulation.transactions import TransactionWorld
from tests.support.seeds import chunks

SEEDS = 60
SOAK_SEEDS = 5_000
CHUNK = 20


def run(seeds):
    for seed in seeds:
        try:
            TransactionWorld(seed).run()
        except AssertionError as failure:
            failure.add_note(f"seed {seed}")
            raise


@pytest.mark.parametrize("seed", chunks(SEEDS, CHUNK))
def test_transactions_are_atomic_across_coordinator_failovers(seed):
    run(range(seed, seed + CHUNK))


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("first", chunks(SOAK_SEEDS, 250))
def test_transactions_are_atomic_for_many_seeds(first):
    run(range(first, first + 250))
