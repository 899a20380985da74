"""Scripted schedules for the default replication factor while a host is down or leaves."""

import asyncio

import pytest

from tests.simulation.cluster.script import schedule

pytestmark = pytest.mark.integration


async def default_replicas(cluster):
    assert await cluster.admin.create_topic({})
    return len(cluster.history.metadata.replicas)


@schedule(seeds=[0], shards=(1, 1, 1))
async def test_a_host_that_is_being_decommissioned_does_not_count(cluster):
    assert await cluster.admin.set_decommission(2, enabled=True)
    assert cluster.world.brokers[2].draining
    assert await default_replicas(cluster) == 1


@schedule(seeds=[0], shards=(1, 1, 1))
async def test_a_recommissioned_host_counts_again(cluster):
    assert await cluster.admin.set_decommission(2, enabled=True)
    assert await cluster.admin.set_decommission(2, enabled=False)
    assert await default_replicas(cluster) == 3


@schedule(seeds=[0], shards=(1, 1, 1))
async def test_a_host_that_is_down_counts(cluster):
    cluster.kill(2)
    await asyncio.sleep(30)
    assert await default_replicas(cluster) == 3
