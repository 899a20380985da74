"""The manual steps that the docs prescribe. Each is taken only after a fault that is documented to need it."""

import asyncio
from collections import Counter
from typing import TYPE_CHECKING

from tests.simulation.cluster.history import History

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

ROUND_S = 0.5
WAIT_ROUNDS = 8
"""How long the cluster gets to recover by itself."""


async def repair(world: World) -> None:
    """Act as the operator of a healed cluster, until cancelled."""
    leaderless: Counter[History] = Counter()
    while True:
        world.faults.forget_refilled()
        await _release_brokers(world)
        for history in [each for each in world.histories.values() if not each.has_ended]:
            leaderless[history] = 0 if history.leaders() else leaderless[history] + 1
            metadata, gone = history.metadata, world.gone()
            if leaderless[history] and leaderless[history] % WAIT_ROUNDS == 0:
                await _recover(world, history)
            elif history.leaders() and is_blocked(world, history) and gone.isdisjoint(metadata.previous):
                await world.admin.move(history, None)
        await asyncio.sleep(ROUND_S)


def is_blocked(world: World, history: History) -> bool:
    """Return whether the partition is moving to a broker that is permanently lost."""
    return bool(history.metadata.previous and world.gone() & set(history.metadata.replicas))


def _stays_degraded(world: World, history: History) -> bool:
    """Return whether a replica is on a lost broker that is not decommissioned. The balancer waits 15 minutes for it."""
    lost = world.gone() & world.brokers.keys() & set(history.metadata.replicas)
    return any(not world.brokers[node].draining for node in lost)


async def _release_brokers(world: World) -> None:
    """End maintenance, and the decommissions that cannot finish."""
    for node, broker in world.brokers.items():
        if broker.maintenance:
            await world.admin.set_maintenance(node, enabled=False)
        staying = {other for other, each in world.brokers.items() if not each.draining} - world.gone()
        hosts = {world.shards[other].host for other in staying}
        if broker.draining and any(
            history.has_ended
            or is_blocked(world, history)
            or _stays_degraded(world, history)
            or len(history.metadata.replicas) > len(hosts)
            for history in world.faults.held_by(world.shards[node])
        ):
            await world.admin.set_decommission(node, enabled=False)


async def _recover(world: World, history: History) -> None:
    # Files that disappeared under a running broker are replaced only while another broker leads.
    if history.lost_while_running.keys() - world.gone():
        for node in list(history.lost_while_running):
            world.shards[node].kill()
            world.shards[node].start()
        return
    gone = world.gone() & set(history.metadata.holders)
    reported = {
        each.node
        for each in world.ready()
        if history.log_id in each.cluster.gossip.report_of(each.node).refilling
    }
    # A broker that was down from the partition's creation until the end of a move starts as an empty learner.
    late = {
        node
        for node in history.founders & reported
        if (group := world.shards[node].cluster.groups.groups.get(history.log_id)) and group.store.is_added
    }
    lost = gone | late | (history.lost_logs & reported)
    if history.metadata.forced and history.lost_page_cache:
        lost |= reported  # a crash interrupted the recovery, so the operator must repeat it
    impaired, voters = len(history.impaired() | late), min(map(len, history.replica_sets))
    is_one_of_two = (impaired, voters) == (1, 2) and not (gone or history.metadata.previous)
    if not lost or ((2 * impaired < voters or is_one_of_two) and not history.was_caching):
        return  # it must recover by itself (ADR 54)
    await world.admin.unsafe_recover(history, lost)
