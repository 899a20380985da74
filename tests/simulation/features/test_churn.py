"""Once everything has expired, ten times the churn leaves no more objects, files, bytes or metric series."""

import asyncio
import itertools
from dataclasses import replace

import pytest

from engine.controller.local_partitions import CONTROLLER_CONFIG
from engine.coordinator.transactions.config import TransactionConfig
from tests.simulation.features.census import census
from tests.simulation.features.churn import EXPIRY_MS, Churn
from tests.simulation.features.cluster import Cluster
from tests.simulation.features.environment import Environment
from tests.support.seeds import FIRST_SEED

ROUNDS = 12
ID_CHECK_S = TransactionConfig().expiry_interval_ms / 1000
"""The interval between checks for unused transactional ids, which is not a setting."""
LOWERED_LIMITS = {
    "engine.admin.services.condition_history.ENDED_MAX": 10,
    "engine.base.agenda.STALE_ENTRIES_MIN": 4,
    "engine.base.repeats.KEYS_MAX": 10,
    "engine.controller.local_partitions.CONTROLLER_CONFIG": replace(CONTROLLER_CONFIG, segment_bytes=1000),
    "engine.controller.tables.topics.DELETED_MAX": 10,
    "engine.controller.writer.SNAPSHOT_AFTER_RECORDS": 20,
}
"""Limits that `ROUNDS` rounds must reach."""
BOUNDED = {
    "FetchSessionCache._sessions",
    "Gossip._encoded_report",
    "Log._cursors",
    "Tail._runs",
    "RecentBatches._bases",
    "RecentBatches._nexts",
    "RecentBatches._batches",
}
"""Attributes with a limit that the test does not reach. docs/limits.md lists what clients can leave behind."""
NOISE_PER_ROUND = {"series": 0, "files": 0.1, "objects": 0.5, "bytes of memory": 8, "bytes on disk": 30}
"""The tolerated growth of each subject, below that of one item per round."""


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_what_is_left_does_not_grow_with_the_churn(monkeypatch):
    for name, limit in LOWERED_LIMITS.items():
        monkeypatch.setattr(name, limit)
    environment, counts = Environment(FIRST_SEED, traced=False), []
    names = (f"name-{number:04}" for number in itertools.count())

    async def burst(churn, rounds):
        for name in itertools.islice(names, rounds):
            await churn.round(name)
        await asyncio.sleep(5 * EXPIRY_MS / 1000)

    async def main():
        cluster = Cluster("cluster", environment, 3)
        await cluster.start()
        churn = Churn(environment, cluster)
        await churn.prepare()
        for bursts in (1, 9):
            for _ in range(bursts):
                await burst(churn, ROUNDS)
            await asyncio.sleep(ID_CHECK_S - environment.loop.now % ID_CHECK_S + 60)
            # Some tables drop expired entries only when they are used, and a log keeps two producer snapshots.
            for _ in range(2):
                await burst(churn, 1)
            counts.append(await census(environment, cluster, BOUNDED))

    environment.run(main)
    before, after = counts
    for unit in NOISE_PER_ROUND:
        print(f"{unit}: {before[unit].total()}, then {after[unit].total()}")
    grown = [
        f"{subject}: {before[unit][subject]} {unit}, then {after[unit][subject]}"
        for unit, noise in NOISE_PER_ROUND.items()
        for subject, growth in (after[unit] - before[unit]).items()
        if growth > noise * 9 * ROUNDS
    ]
    assert not grown, "\n".join(grown)
