"""The permanent loss of most hosts, and the operator's `unsafe-recover` of the controller and all partitions."""

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING

from engine.admin.services.operations import LostMajorityView
from engine.base.errors import ChangeRefused
from rpk.cluster.partitions.late_losses import LateLosses
from rpk.cluster.partitions.unsafe_recover import LEADERS_WAIT_S, POLL_S
from tests.simulation.cluster.history import TOPIC, History
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

NOTICE_S = 10.0
"""The time until the operator acts, in which the survivors notice who is down."""


def has_all_metadata(world: World, shard: Shard) -> bool:
    """Return whether the shard serves, and has applied every committed record. The checks allow no rollback."""
    return (
        shard in world.ready()
        and shard.cluster.controller.applied >= world.metadata_offset
        and shard.node not in world.faults.lost_metadata
    )


async def recover(world: World, shard: Shard) -> None:
    """Connect and start the survivors, and run the command on `shard`, which has been running all along."""
    world.faults.heal_network()
    for each in world.shards:
        each.start()
    await asyncio.sleep(NOTICE_S)
    errors: list[str] = []

    def plan_on(shard: Shard) -> tuple[list[int], Sequence[LostMajorityView]]:
        lost = sorted(world.gone() & set(shard.cluster.controller.brokers))
        return lost, shard.operations.majority_lost(lost)

    async def request(shard: Shard, lost: list[int], plan: Sequence[LostMajorityView]) -> None:
        for view in plan:
            if history := world.histories.get(view.group):
                history.is_lossy |= not history.tolerates()
        try:
            results = await shard.operations.force_recover(lost, [view[:3] for view in plan])
        except ChangeRefused as refusal:
            errors.append(str(refusal))
        else:
            # Recovering the controller commits the end of its log, which may delete the topic.
            deleted = {TOPIC} - shard.cluster.controller.topics.keys()
            errors.extend(result.error for result in results if result.error and result.topic not in deleted)

    async def command(shard: Shard) -> None:
        await request(shard, *plan_on(shard))
        late, loop = LateLosses(), asyncio.get_running_loop()
        deadline = loop.time() + LEADERS_WAIT_S
        while (
            not errors
            and loop.time() < deadline
            and not all(each.has_ended or each.leaders() for each in intact)
        ):
            await asyncio.sleep(POLL_S)
            lost, plan = plan_on(shard)
            if due := late.due([view[:3] for view in plan], loop.time()):
                await request(shard, lost, [view for view in plan if view[:3] in due])

    world.faults.forget_refilled()
    intact = [each for each in world.histories.values() if _has_intact_survivors(world, each)]
    if not await world.admin.request("unsafe-recover from the lost hosts", command, [shard]) or errors:
        raise Violation(f"unsafe-recover failed on {shard}: {errors}")
    world.counts["lost majorities"] += 1
    for history in intact:
        await world.until(
            lambda history=history: history.has_ended or history.leaders(),
            "no leader after unsafe-recover",
            history,
        )


def _has_intact_survivors(world: World, history: History) -> bool:
    """Return whether this command suffices. Survivors with lost logs must be named too, which `repairs` does."""
    return bool(history.holders()) and history.impaired() <= world.gone()
