"""Changes to all shards of a host, composed of the controller's per-broker commands."""

import asyncio
from collections.abc import Awaitable, Collection, Sequence
from dataclasses import replace
from typing import Protocol

from engine.admin.services.fan_out import fan_out
from engine.base.errors import ChangeRefused
from engine.controller.decisions.commands import SetDecommission
from engine.controller.decisions.membership import decide_decommission
from engine.controller.errors import CommandRefused, ControllerError
from engine.controller.tables.brokers import Broker
from engine.controller.tables.state import ClusterState


class Switch(Protocol):
    """An idempotent command that sets a state of one broker."""

    def __call__(self, node_id: int, *, enabled: bool) -> Awaitable[None]: ...


async def check_decommission(state: ClusterState, shards: Sequence[Broker]) -> None:
    """Raise `CommandRefused` unless each shard could leave as the last one of its host.

    Reverting after a refusal is not enough, because the controller removes an empty shard at once.
    """
    leaving = state.brokers.by_id | {each.node_id: replace(each, draining=True) for each in shards}
    for shard in shards:
        brokers = replace(state.brokers, by_id=leaving | {shard.node_id: replace(shard, draining=False)})
        command = SetDecommission(node_id=shard.node_id, enabled=True)
        if refusal := decide_decommission(replace(state, brokers=brokers), command).refusal:
            raise CommandRefused(refusal)
        await asyncio.sleep(0)  # a decision visits every topic


async def switch_all(
    switch: Switch, nodes: Sequence[int], *, enabled: bool, unchanged: Collection[int]
) -> None:
    """Set a state on all `nodes`, and revert it if one fails. `unchanged` had that state before."""
    first, *others = nodes
    # Alone, so that a refusal or a missing controller leaves nothing to revert.
    await switch(first, enabled=enabled)
    errors = await _switch_each(switch, others, enabled=enabled)
    if not errors:
        return
    if await _switch_each(switch, [node for node in nodes if node not in unchanged], enabled=not enabled):
        raise ChangeRefused(
            503,
            f"only some shards of the host were changed; repeat the request: {errors[0]}",
            "OUTCOME_UNKNOWN",
        )
    raise errors[0]


async def _switch_each(switch: Switch, nodes: Sequence[int], *, enabled: bool) -> list[ControllerError]:
    async def attempt(node: int) -> ControllerError | None:
        try:
            await switch(node, enabled=enabled)
        except ControllerError as error:
            is_removed = isinstance(error, CommandRefused) and error.unknown
            return None if is_removed else error
        return None

    return [error for error in await fan_out(nodes, attempt) if error is not None]
