"""Executes the pending items of the stored restore plan and records their results.

The controller leader restores everything except groups, which their coordinators restore. All state is in the
plan, so a new leader or coordinator resumes after a failure.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial

from engine.base.errors import OperatingError
from engine.base.tasks import end_tasks
from engine.client.client import Client
from engine.controller.decisions.commands import EndRestoreItems
from engine.controller.errors import CommandRefused, NotController
from engine.controller.runtime import Controller
from engine.controller.tables import restore as kinds
from engine.controller.tables.restore import FAILED, GROUP, SHARE_GROUP, TOPIC, RestoreBegun, RestoreItem
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.objectstore.store import ObjectStore
from engine.tiered.recovery.restore import settings
from engine.tiered.recovery.restore.bucket_topics import map_concurrently
from engine.tiered.recovery.restore.readers import (
    deploy_on_write,
    is_ready,
    restore_group,
    restore_transforms,
)
from engine.tiered.recovery.restore.specs import TopicSpec
from engine.tiered.recovery.restore.topics import TopicSteps, restored_topic

POLL_S = 0.2
RETRY_S = 1.0
STEP_TIMEOUT_S = 120.0
"""A step is retried for this long before its items fail."""
STALLED_S = 600.0
"""Items that wait for other brokers fail if none of them completes for this long."""
BATCH_ITEMS = 500
BATCH_PARTITIONS = 50
"""Partitions created per command, unless one topic has more. The controller serves no other request meanwhile."""
SETTINGS = (
    # Users precede the properties that require authentication, and properties precede the topics that depend
    # on them.
    (kinds.USER, settings.restore_users),
    (kinds.ROLE, settings.restore_roles),
    (kinds.ACL, settings.restore_acls),
    (kinds.QUOTA, settings.restore_quotas),
    (kinds.GROUP_CONFIG, settings.restore_group_configs),
    (kinds.PROPERTY, settings.restore_properties),
)

Step = Callable[[Sequence[RestoreItem]], Awaitable[Sequence[RestoreItem]]]
logger = logging.getLogger(__name__)


class Runner:
    """Executes the stored restore plan."""

    def __init__(
        self,
        controller: Controller,
        coordinator: GroupCoordinator,
        client: Client,
        open_store: Callable[[], ObjectStore],
    ) -> None:
        """`open_store` raises `OperatingError` if the bucket is unavailable."""
        self._controller = controller
        self._coordinator = coordinator
        self._client = client
        self._topics = TopicSteps(controller, client, open_store)
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        """Resume the stored plan, and execute any later ones."""
        self._tasks = [
            asyncio.ensure_future(self._repeat(work))
            for work in (self._run_leader_steps, self._restore_local_groups)
        ]

    async def close(self) -> None:
        """Stop executing; the plan remains stored."""
        await end_tasks(*self._tasks)

    async def _repeat(self, work: Callable[[RestoreBegun], Awaitable[None]]) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            restore = self._controller.state.restore
            if restore.plan is None or not restore.pending:
                continue
            try:
                await work(restore.plan)
            except OperatingError as error:
                logger.info("the restore was interrupted and will resume: %s", error)
                await asyncio.sleep(RETRY_S)
            except Exception:  # a bug must not end the task, or the plan would silently stay pending
                logger.exception("the restore was interrupted and will resume")
                await asyncio.sleep(STEP_TIMEOUT_S)

    def _pending_items(self, *item_kinds: str) -> list[RestoreItem]:
        return self._controller.state.restore.waiting(*item_kinds)

    async def _run_leader_steps(self, plan: RestoreBegun) -> None:
        controller = self._controller
        if not controller.leading:
            return
        await controller.catch_up()  # see the results that earlier leaders recorded
        for kind, step in SETTINGS:
            while items := self._pending_items(kind)[:BATCH_ITEMS]:
                await self._record(plan, await self._run_with_retries(plan, partial(step, controller), items))
        if items := self._pending_items(kinds.TRANSFORM):
            # An error other than a refusal restarts the steps, because no topic may precede its transform.
            await self._record(plan, await deploy_on_write(controller, items))
        new = [item for item in self._pending_items(TOPIC) if restored_topic(controller, item.name) is None]
        for items in _batches(new):
            await self._record(plan, await self._run_with_retries(plan, self._topics.create, items))
            await self._record(
                plan, await self._topics.available_results(items)
            )  # topics not yet served are awaited below
        await self._wait(
            plan, (TOPIC,), self._topics.available_results, "not available yet: see rpk cluster health"
        )
        while items := self._pending_items(kinds.TRANSFORM)[:BATCH_ITEMS]:
            deploy = partial(restore_transforms, controller, self._client)
            await self._record(plan, await self._run_with_retries(plan, deploy, items))
        await self._wait(plan, (GROUP, SHARE_GROUP), None, "its coordinator is not available")
        logger.info("the restore from cluster %s has finished", plan.source)

    def _check_leading(self, plan: RestoreBegun) -> None:
        if not self._controller.leading or self._controller.state.restore.plan != plan:
            raise NotController("another broker leads the controller, or there is a newer plan")

    async def _run_with_retries(
        self, plan: RestoreBegun, step: Step, items: Sequence[RestoreItem]
    ) -> Sequence[RestoreItem]:
        """Run a step, retrying for up to `STEP_TIMEOUT_S`, and return its results."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + STEP_TIMEOUT_S
        while True:
            self._check_leading(plan)
            try:
                return await step(items)
            except OperatingError as error:
                self._check_leading(plan)
                if isinstance(error, CommandRefused) or loop.time() >= deadline:
                    return [item.ended(FAILED, str(error)) for item in items]
                logger.warning("restoring %s %s failed and will be retried: %s", *items[0].key, error)
            await asyncio.sleep(RETRY_S)

    async def _wait(
        self, plan: RestoreBegun, item_kinds: Sequence[str], poll: Step | None, reason: str
    ) -> None:
        """Wait until all items of these kinds have a result, from the polling step or from other brokers."""
        loop = asyncio.get_running_loop()
        count, deadline = 0, 0.0
        while items := self._pending_items(*item_kinds):
            self._check_leading(plan)
            if len(items) != count:
                count, deadline = len(items), loop.time() + STALLED_S
            if loop.time() >= deadline:
                await self._record(plan, [item.ended(FAILED, reason) for item in items])
            elif poll is not None and (results := await poll(items)):
                await self._record(plan, results)
            else:
                await asyncio.sleep(POLL_S)

    async def _restore_local_groups(self, plan: RestoreBegun) -> None:
        """Restore the groups that this broker coordinates, as soon as their topics exist: their members may be waiting."""
        controller, items = self._controller, []
        if self._pending_items(kinds.PROPERTY):
            return  # properties determine how `__consumer_offsets` is created
        for item in self._pending_items(GROUP, SHARE_GROUP):
            index = await self._coordinator.locate(item.name)
            metadata = controller.topics[CONSUMER_OFFSETS].partitions[index]
            if controller.leader_of(metadata).node_id == controller.node_id and is_ready(controller, item):
                items.append(item)
                if len(items) == BATCH_ITEMS:
                    break
            await asyncio.sleep(0)
        if not items:
            return
        # A broker that lags must not rewind a group that was restored long ago.
        await controller.catch_up()
        current = controller.state.restore
        items = [item for item in items if current.plan == plan and current.items[item.key] == item]
        results = await map_concurrently(partial(restore_group, controller, self._coordinator), items)
        await self._record(plan, [result for result in results if result is not None])

    async def _record(self, plan: RestoreBegun, results: Sequence[RestoreItem]) -> None:
        if results:
            command = EndRestoreItems(restore_id=plan.restore_id, items=tuple(results))
            await self._controller.execute(command)
        for item in results:
            if item.state == FAILED:
                logger.error("%s %s was not restored: %s", item.kind, item.name, item.detail)


def _batches(topics: Sequence[RestoreItem]) -> Iterator[list[RestoreItem]]:
    batch: list[RestoreItem] = []
    partitions = 0
    for item in topics:
        count = TopicSpec.decode(item.spec).partitions
        if batch and partitions + count > BATCH_PARTITIONS:
            yield batch
            batch, partitions = [], 0
        batch.append(item)
        partitions += count
    if batch:
        yield batch
