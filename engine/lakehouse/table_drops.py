"""Drops the Iceberg tables of deleted topics.

The controller records each drop until its leader has carried it out.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from uuid import UUID

from engine.base.conditions import Kind
from engine.controller.decisions.commands import FinishTableDrop
from engine.controller.errors import ControllerError
from engine.controller.runtime import Controller
from engine.controller.tables.outside_work import TableDropBegun
from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import DEAD_LETTER_SUFFIX
from engine.lakehouse.table_offsets import request_offsets
from engine.lakehouse.worker_process import Session
from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

RETRY_S = 10.0

DROP_FAILED = Kind(
    name="iceberg_drop_failed",
    area="iceberg",
    summary="the table of the deleted topic {subject} cannot be dropped",
    fix="let the brokers reach the catalog, or drop or rename the table yourself; "
    "the drop is retried, and the table of a new topic with this name waits for it",
    logger=logger,
    resource="topic",
)
DROP_DENIED = Kind(
    name="iceberg_drop_denied",
    area="iceberg",
    summary="the table of the deleted topic {subject} was kept, and a new topic with this name adds to its rows",
    fix="drop or rename the table yourself; let the brokers drop tables, or set iceberg_delete to false",
    logger=logger,
    resource="topic",
    expires_s=24 * 3600.0,
)


class TableDropper:
    """The drops that fall to this broker. The caller runs one task per table at a time. Loop thread only."""

    def __init__(self, controller: Controller, network: RpcNetwork) -> None:
        self._controller = controller
        self._network = network
        self._retry_s: dict[TableDropBegun, float] = {}
        """When each failed drop is due again."""

    def pending_names(self) -> set[str]:
        """Return the topic names whose tables must not be written, because a drop is pending."""
        return {drop.name for drop in self._controller.state.table_drops.by_id.values()}

    def due(self) -> list[TableDropBegun]:
        """Return the drops to try now, and forget the failures of those that no longer fall to this broker."""
        recorded = self._controller.state.table_drops.by_id if self._controller.leading else {}
        for drop in [drop for drop in self._retry_s if drop.topic_id not in recorded]:
            del self._retry_s[drop]
            DROP_FAILED.clear(drop.name)
        now_s = asyncio.get_running_loop().time()
        return [drop for drop in recorded.values() if now_s >= self._retry_s.get(drop, now_s)]

    async def drop(
        self, drop: TableDropBegun, open_session: Callable[[], AbstractAsyncContextManager[Session]]
    ) -> None:
        """Try one drop. It stays pending unless it succeeds or is denied."""
        try:
            async with open_session() as session:
                if await self._is_in_use(drop.topic_id) or not await self._is_still_due(drop.topic_id):
                    return
                await _send(drop, session)
            await self._controller.execute(FinishTableDrop(topic_id=drop.topic_id))
        except TableError as error:
            self._retry_s[drop] = asyncio.get_running_loop().time() + RETRY_S
            DROP_FAILED.report(drop.name, str(error))
        except ControllerError as error:  # an election causes this briefly
            logger.warning("cannot record the drop of the table of %s: %s", drop.name, error)

    async def _is_in_use(self, topic_id: UUID) -> bool:
        """Return whether another broker still works on the table.

        The topic's last write cycle would recreate it, and a former leader's drop could outlast this one.
        """
        controller = self._controller
        others = [
            node for node in controller.brokers if node != controller.node_id and controller.is_running(node)
        ]
        return any(
            await asyncio.gather(*(request_offsets(self._network, node, [topic_id.hex]) for node in others))
        )

    async def _is_still_due(self, topic_id: UUID) -> bool:
        controller = self._controller
        is_current = await controller.freshness.confirm()
        return is_current and controller.leading and topic_id in controller.state.table_drops.by_id


async def _send(drop: TableDropBegun, session: Session) -> None:
    response = await session.send_request(
        "drop",
        topic=drop.name,
        topic_id=str(drop.topic_id),
        misfits=drop.name + DEAD_LETTER_SUFFIX,
        mounts=None if drop.origin is None else drop.origin.remote.mounts_prefix,
    )
    if "denied" in response:
        DROP_DENIED.report(drop.name, response["denied"])
