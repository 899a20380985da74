"""Implements `rpk cluster storage restore`: plans a restore, stores the plan in the controller, and reports
progress.

The planner and the steps are in `engine.tiered.recovery.restore`.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import NamedTuple
from uuid import uuid4

from engine.base.dry_run import is_dry_run
from engine.base.errors import ChangeRefused
from engine.base.tasks import end_tasks
from engine.client.client import Client
from engine.controller.decisions.commands import BeginRestore
from engine.controller.errors import CommandRefused, ControllerError, UnknownRecord
from engine.controller.runtime import Controller
from engine.controller.standing import Standing
from engine.controller.tables.records import Record
from engine.controller.tables.restore import CONFLICT, RestoreItem
from engine.controller.tables.state import ClusterState
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.objectstore.errors import ManifestError, StoreError, TieredError
from engine.objectstore.store import ObjectStore
from engine.tiered.recovery.metadata_backup import FOLDER, newest_backups
from engine.tiered.recovery.restore.bucket_topics import list_objects
from engine.tiered.recovery.restore.plan import dry_run_items, make_plan
from engine.tiered.recovery.restore.runner import Runner
from engine.tiered.recovery.restore.source import Source, read_source
from engine.tiered.recovery.restore_report import RestoreReport

TIMEOUT_MS = 60_000
STATUS_TIMEOUT_MS = 5_000
SOURCE_WAIT_S = 15.0
"""How long a request waits for the bucket to be read: half of the Admin API's timeout."""
SOURCE_TTL_S = 60.0
STILL_PLANNING = "the restore is still being planned: send the request again"
LISTED_MAX = 10
"""Maximum number of clusters or conflicts listed in one message."""

logger = logging.getLogger(__name__)


class _SourceRead(NamedTuple):
    request: tuple[ObjectStore, str | None]
    requested_s: float
    task: asyncio.Task[Source]


class ClusterRestore:
    """Starts restores and reports their progress."""

    def __init__(
        self,
        controller: Controller,
        coordinator: GroupCoordinator,
        client: Client,
        open_store: Callable[[], ObjectStore],
    ) -> None:
        """Resume any stored plan. `open_store` raises `ChangeRefused` if the bucket is unavailable."""
        self._controller = controller
        self._open_store = open_store
        self._planning = asyncio.Lock()
        self._source_read: _SourceRead | None = None
        self._runner = Runner(controller, coordinator, client, self._store)
        self._runner.start()

    async def close(self) -> None:
        """Stop the runner; the plan remains stored."""
        await self._runner.close()
        if self._source_read is not None:
            await end_tasks(self._source_read.task)

    def _store(self) -> ObjectStore:
        try:
            return self._open_store()
        except ChangeRefused as refusal:
            raise StoreError(refusal.message) from refusal

    async def start(self, cluster: str | None = None, operator: str | None = None) -> RestoreReport:
        """Restore the cluster with this UUID, or the only other cluster in the bucket. A running restore of
        it continues.

        `operator` is the requesting user. A dry run returns the plan with its conflicts. Raises
        `ChangeRefused`.
        """
        store = self._open_store()
        if self._planning.locked():
            raise ChangeRefused(409, STILL_PLANNING, "STILL_PLANNING")
        try:
            async with self._planning:
                return await self._start(store, cluster, operator)
        except (CommandRefused, ManifestError, UnknownRecord) as error:
            raise ChangeRefused(400, str(error)) from error
        except (ControllerError, TieredError) as error:
            raise ChangeRefused(503, str(error)) from error

    async def _start(self, store: ObjectStore, cluster: str | None, operator: str | None) -> RestoreReport:
        controller = self._controller
        await controller.catch_up()
        current = controller.state.restore
        if current.plan is not None:
            cluster = cluster or str(current.plan.source)
            if current.pending and cluster != str(current.plan.source):
                raise ChangeRefused(409, f"a restore of cluster {current.plan.source} is running")
            if current.pending:
                return self._report()
        source = await self._source(store, cluster)
        items = await asyncio.to_thread(
            _plan_from_records, source, list(controller.state.snapshot()), operator
        )
        if is_dry_run():
            return RestoreReport(None, source.cluster, source.copied_ms, dry_run_items(items))
        _refuse_conflicts(items)
        begin = BeginRestore(
            restore_id=uuid4(), source=source.cluster, copied_ms=source.copied_ms, items=tuple(items)
        )
        await controller.execute(begin, timeout_ms=TIMEOUT_MS)
        logger.info("restoring cluster %s: %d items", source.cluster, len(items))
        return RestoreReport(begin.restore_id, source.cluster, source.copied_ms, items)

    async def _source(self, store: ObjectStore, cluster: str | None) -> Source:
        """Read the source cluster. For a large bucket this may outlast the request; a retry then reuses the
        same task.
        """
        now_s, reading = asyncio.get_running_loop().time, self._source_read
        if (
            reading is None
            or reading.request != (store, cluster)
            or now_s() > reading.requested_s + SOURCE_TTL_S
        ):
            if reading is not None:
                reading.task.cancel()
            task = asyncio.ensure_future(self._read(store, cluster))
            task.add_done_callback(
                lambda done: done.cancelled() or done.exception()
            )  # the request may never be retried
        else:
            task = reading.task
        self._source_read = _SourceRead((store, cluster), now_s(), task)
        await asyncio.wait([task], timeout=SOURCE_WAIT_S)
        if not task.done():
            raise ChangeRefused(409, STILL_PLANNING, "STILL_PLANNING")
        self._source_read = None
        return task.result()

    async def _read(self, store: ObjectStore, cluster: str | None) -> Source:
        objects = await list_objects(store, FOLDER)
        backups = newest_backups((info.key for info in objects), self._controller.cluster_uuid)
        if cluster is not None:
            backups = [backup for backup in backups if backup.cluster == cluster]
        if not backups:
            description = "another cluster" if cluster is None else f"cluster {cluster[:100]}"
            raise ChangeRefused(
                400, f"the bucket {store.settings.bucket} has no metadata backup of {description}"
            )
        if len(backups) > 1:
            # Do not guess: the newest may belong to a live cluster, and both would then write and delete the
            # same objects.
            clusters = ", ".join(backup.cluster for backup in backups[:LISTED_MAX])
            raise ChangeRefused(
                400,
                f"the bucket has backups of several clusters; choose one with --cluster-uuid-override (newest first): {clusters}",
            )
        return await read_source(store, backups[0], objects)

    async def report(self) -> RestoreReport:
        """Return the stored plan with its current results. Raises `ChangeRefused`."""
        controller = self._controller
        if (
            controller.state.restore.pending
            and controller.controller_id >= 0
            and controller.standing is not Standing.ISOLATED
        ):
            return self._report()  # the controller may be busy, and a stale pending state claims no success
        try:
            # A broker that lags would report a plan that has just begun as inactive.
            await controller.catch_up(timeout_ms=STATUS_TIMEOUT_MS)
        except ControllerError as error:
            raise ChangeRefused(503, f"cannot read the state of the restore: {error}") from error
        return self._report()

    def _report(self) -> RestoreReport:
        current = self._controller.state.restore
        if current.plan is None:
            return RestoreReport()
        plan = current.plan
        return RestoreReport(plan.restore_id, plan.source, plan.copied_ms, list(current.items.values()))


def _plan_from_records(source: Source, records: Sequence[Record], operator: str | None) -> list[RestoreItem]:
    """Build the plan from a copy of this cluster's state, because this runs in a thread."""
    target = ClusterState()
    for record in records:
        target.replay(record)
    return make_plan(source, target, operator)


def _refuse_conflicts(items: Sequence[RestoreItem]) -> None:
    conflicts = [f"{item.kind} {item.name}: {item.detail}" for item in items if item.state == CONFLICT]
    if conflicts:
        remainder = f"; and {len(conflicts) - LISTED_MAX} more (see --dry-run)" * (
            len(conflicts) > LISTED_MAX
        )
        raise ChangeRefused(400, f"nothing was restored: {'; '.join(conflicts[:LISTED_MAX])}{remainder}")
