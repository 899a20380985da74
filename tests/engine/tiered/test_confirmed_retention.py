"""Retention in the bucket uses only a config that is confirmed as current."""

from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from tests.engine.tiered.simulation import Simulation, open_storage


@pytest.mark.parametrize(
    ("is_current", "latest_bytes", "deletes"), [(True, 1, True), (False, 1, False), (True, None, False)]
)
async def test_objects_expire_only_by_a_confirmed_config(tmp_path, is_current, latest_bytes, deletes):
    async def confirm():
        log.set_config(replace(log.config, retention_bytes=latest_bytes))
        return is_current

    clock = ManualClock(1_700_000_000_000)
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    log, archiver = simulation.log, simulation.leaders[-1]
    archiver.context.recorder = archiver.context.recorder._replace(confirm=confirm)
    log.set_config(replace(simulation.config, retention_bytes=1))
    await simulation.write(30)
    for _ in range(4):
        clock.advance(600)
        await simulation.work(archiver)
        await storage.housekeep()
    assert log.local_start_offset > 0
    assert (simulation.known.start_offset > 0) == deletes
    await storage.close()
