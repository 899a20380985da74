"""Confirmation of a partition's leadership by a majority of its replicas."""

import asyncio
from functools import partial
from typing import TYPE_CHECKING

from engine.base.tasks import settle
from engine.raft.errors import RaftRefusal

if TYPE_CHECKING:
    from engine.partition.partition import Partition


async def is_confirmed_leader(partition: Partition) -> bool:
    """Return whether a majority confirms that this replica leads. The caller must apply a timeout."""
    return await read_index(partition) is not None


async def read_index(partition: Partition) -> int | None:
    """Return the committed offset if a majority confirms that this replica leads. The caller must apply a timeout."""
    if partition.group is None:
        return partition.high_watermark if partition.leads else None
    confirmed: asyncio.Future[int | None] = asyncio.get_running_loop().create_future()
    try:
        partition.group.read_index(partial(settle, confirmed))
    except RaftRefusal:
        return None
    return await confirmed
