"""Diagnoses problems between the brokers and their bucket. Loaded when object storage is enabled.

Each broker writes and reads a probe object, retries its failed uploads, and reports its backlog. The broker
that received the request also checks that the recorded manifests exist, and that it can see the other
brokers' probes. It cannot if the bucket is a directory that differs between hosts.
"""

import asyncio
import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING

from engine.base.tasks import shielded
from engine.controller.tables.topics import READ_REPLICA
from engine.objectstore.bucket_check import KEYS, TIMEOUT_S, check_bucket
from engine.objectstore.errors import ConditionalWriteUnsupported, ObjectMissing, StoreError
from engine.objectstore.names import ManifestName
from engine.objectstore.settings import store_settings
from engine.rpc.errors import RpcError
from engine.rpc.messages import StorageReport, WaitingUpload
from engine.rpc.methods import Method
from engine.tiered.recovery.metadata_backup import FOLDER

if TYPE_CHECKING:
    from engine.lakehouse.startup import Tables
    from engine.objectstore.store import ObjectStore
    from engine.tiered.broker import BrokerServices
    from engine.tiered.read.remote_reads import ArchivedReads
    from engine.tiered.upload.service import Bucket, UploadService

logger = logging.getLogger(__name__)

CACHE_S = 3.0
"""How long a result is cached."""
RPC_TIMEOUT_MS = 15_000
BACKLOG_GRACE_S = 300.0
"""Segments are reported once they have waited this much longer than the manifest upload interval."""
NO_CONDITIONAL_WRITES = "no_conditional_writes"
LISTED_MAX = 100
"""Maximum number of partitions listed per problem."""


class StorageHealth:
    """Collects the brokers' reports and caches the result for `CACHE_S`."""

    def __init__(
        self,
        broker: BrokerServices,
        archiving: UploadService,
        reads: ArchivedReads,
        bucket: Bucket,
        tables: Tables,
    ) -> None:
        self._config = broker.cluster_config
        self._clock = broker.clock
        self._storage = broker.storage
        self._controller = broker.controller
        self._network = broker.network
        self._archiving = archiving
        self._reads = reads
        self._bucket = bucket
        self._tables = tables
        self._written_ms = 0
        self._checked_s = float("-inf")
        self._checked_version = -1
        """The cluster config version of the cached result, which a config change invalidates."""
        self._check_task: asyncio.Task[Sequence[Mapping[str, object]]] | None = None

    def serve(self) -> None:
        """Register the RPC handler for storage reports."""
        Method.STORAGE_REPORT.serve(self._network, lambda _sender, _nothing: self._report())

    async def problems(self) -> Sequence[Mapping[str, object]]:
        """Return the problems, each with `kind`, `nodes`, `partitions`, `waiting_bytes` and `reason`."""
        now_s = self._clock.monotonic()
        if (
            self._check_task is None
            or (self._check_task.done() and now_s >= self._checked_s + CACHE_S)
            or self._checked_version != self._config.version
        ):
            self._checked_version = self._config.version
            # Use a new context: the check is shared and retries uploads, so it must not inherit the caller's
            # dry-run mode.
            self._check_task = asyncio.get_running_loop().create_task(
                self._check_cluster(), context=Context()
            )
        results = await shielded(self._check_task)
        return results

    async def close(self) -> None:
        if self._check_task is not None:
            self._check_task.cancel()
            await asyncio.wait([self._check_task])

    # ---- this broker's report

    def _probe_key(self, node: int) -> str:
        return f"{FOLDER}{self._controller.cluster_uuid}/brokers/{node}"

    async def _report(self) -> StorageReport:
        settings, tables = store_settings(self._config), self._tables
        if settings is None:
            return StorageReport()
        written_ms = self._written_ms = max(self._written_ms + 1, self._clock.wall_ms())
        fault = await check_bucket(settings, self._probe_key(self._controller.node_id), b"%d" % written_ms)
        if fault is None:
            await self._archiving.archiver.retry_failed(TIMEOUT_S)
        backlog_limit_s = BACKLOG_GRACE_S + self._config.integer(
            "cloud_storage_manifest_max_upload_interval_sec"
        )
        backlog, taken = list(self._archiving.waiting()), self._archiving.taken_over()
        sizes = {(upload.topic, upload.partition): upload.bytes for upload in backlog}
        waiting = [
            upload
            for upload in backlog
            if (upload.error or upload.seconds > backlog_limit_s)
            and (upload.topic, upload.partition) not in taken
        ]
        waiting.sort(key=lambda upload: -upload.seconds)
        return StorageReport(
            fault="" if fault is None else fault.kind,
            reason="" if fault is None else fault.reason,
            written_ms=written_ms,
            waiting_bytes=sum(upload.bytes for upload in backlog),
            waiting=waiting[:LISTED_MAX],
            disk_full=self._storage.full,
            unwritten=[
                WaitingUpload(*partition, size, 0)
                for partition, size in self._storage.kept_for_tables().items()
            ][:LISTED_MAX],
            failed_tables=list(tables.faults())[:LISTED_MAX],
            misfits=list(tables.invalid_records())[:LISTED_MAX],
            unreadable=[]
            if fault is not None
            else [
                WaitingUpload(*partition.topic_partition, 0, 0, f"offset {read.offset}: {read.reason}")
                for partition, read in self._reads.stuck().items()
            ][:LISTED_MAX],
            taken_over=[
                WaitingUpload(*partition, sizes.get(partition, 0), 0, cluster)
                for partition, cluster in sorted(taken.items())
            ][:LISTED_MAX],
        )

    # ---- the cluster-wide check

    async def _request_from(self, node: int) -> StorageReport | None:
        """Return a broker's report, or None if it does not respond."""
        if node == self._controller.node_id:
            return await self._report()
        try:
            return await Method.STORAGE_REPORT.call(self._network, node, None, timeout_ms=RPC_TIMEOUT_MS)
        except RpcError as error:
            logger.info("broker %d did not report its object storage status: %s", node, error)
            return None

    def _only_reads(self) -> bool:
        """Return whether the cluster uses object storage for read replicas alone, which need no write access."""
        topics = self._controller.topics.values()
        others = (self._controller.topic_config(each) for each in topics if READ_REPLICA not in each.configs)
        return any(READ_REPLICA in each.configs for each in topics) and not any(
            each.remote_write or each.has_table for each in others
        )

    async def _check_cluster(self) -> Sequence[Mapping[str, object]]:
        nodes = [node for node in sorted(self._controller.brokers) if self._controller.is_running(node)]
        responses = await asyncio.gather(*(self._request_from(node) for node in nodes))
        reports = {
            int(node): report for node, report in zip(nodes, responses, strict=True) if report is not None
        }
        results = [*self._access_problems(reports), *await self._check_contents(reports)]
        can_commit = all(each["kind"] != NO_CONDITIONAL_WRITES for each in results)
        results += _upload_backlog_problems(reports)
        results += _takeover_problems(reports)
        results += _read_problems(reports)
        results += _table_backlog_problems(reports)
        results += _table_problems(reports, can_commit=can_commit)
        results += _full_disk_problems(reports)
        self._checked_s = self._clock.monotonic()
        return results

    def _access_problems(self, reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
        """Report each kind of fault that the brokers' probes found."""
        settings = store_settings(self._config)
        provider = {} if settings is None else {"provider": settings.provider.name}
        for kind in dict.fromkeys(report.fault for report in reports.values() if report.fault):
            if kind == KEYS and self._only_reads():
                continue  # credentials that cannot even read raise read_replica_stale
            affected = {node: report for node, report in reports.items() if report.fault == kind}
            yield {**_problem(kind, affected, next(iter(affected.values())).reason), **provider}

    async def _check_contents(self, reports: Mapping[int, StorageReport]) -> list[Mapping[str, object]]:
        """Check the bucket's objects and conditional writes, if this broker can reach it."""
        store, own = self._bucket.store(), reports.get(self._controller.node_id)
        if store is None or own is None or own.fault:
            return []
        results: list[Mapping[str, object]] = []
        # The bucket was just reachable; the next check reports any lasting error.
        with suppress(StoreError):
            if store.settings.folder is not None:
                results += await self._check_shared_directory(store, reports)
            results += await self._check_manifests(store)
            results += await self._check_conditional_writes(store)
        return results

    async def _check_shared_directory(
        self, store: ObjectStore, reports: Mapping[int, StorageReport]
    ) -> list[Mapping[str, object]]:
        """Report the brokers whose test objects are not visible here."""
        invisible = {}
        for node, report in reports.items():
            if report.fault or not report.written_ms:
                continue
            try:
                seen = await store.get(self._probe_key(node), timeout_s=TIMEOUT_S)
            except ObjectMissing:
                seen = b""
            if not seen.isdigit() or int(seen) < report.written_ms:
                invisible[node] = report
        own = self._controller.node_id
        return (
            [_problem("other_folder", invisible, f"broker {own} cannot see the objects that they write")]
            if invisible
            else []
        )

    async def _check_conditional_writes(self, store: ObjectStore) -> list[Mapping[str, object]]:
        """Report a bucket that cannot hold the Iceberg catalog that is configured in it."""
        if not self._config.boolean("iceberg_enabled") or self._config.get("iceberg_catalog_type") == "rest":
            return []
        try:
            await store.require_conditional_writes(timeout_s=TIMEOUT_S)
        except ConditionalWriteUnsupported as error:
            topics = self._controller.topics.values()
            names = [each.name for each in topics if self._controller.topic_config(each).has_table]
            return [{**_problem(NO_CONDITIONAL_WRITES, {}, str(error)), "partitions": names[:LISTED_MAX]}]
        return []

    async def _check_manifests(self, store: ObjectStore) -> list[Mapping[str, object]]:
        """Report partitions whose manifest is not in the bucket."""
        recorded = self._recorded_manifests()
        folders = {key.partition("/kafka/")[0] + "/kafka/" for key in recorded}
        existing: set[str] = set()
        for folder in folders:
            async for page in store.list(folder, timeout_s=TIMEOUT_S):
                existing.update(entry.key for entry in page)
        missing: list[str] = []
        # Reread the metadata: a newer manifest may have been recorded meanwhile, and its predecessor deleted.
        for key, name in self._recorded_manifests().items():
            if key in recorded and key not in existing and len(missing) < LISTED_MAX:
                try:
                    await store.size(key, timeout_s=TIMEOUT_S)
                except ObjectMissing:
                    missing.append(name)
        return [{**_problem("missing_manifest", {}, ""), "partitions": missing}] if missing else []

    def _recorded_manifests(self) -> dict[str, str]:
        """Map the key of each recorded manifest to its TOPIC/PARTITION."""
        names = {}
        for topic in self._controller.topics.values():
            if READ_REPLICA in topic.configs:
                continue
            remote = topic.remote(self._controller.cluster_uuid)
            for partition_metadata in topic.partitions:
                name = (
                    None
                    if partition_metadata.archive is None
                    else ManifestName.parse(partition_metadata.archive.manifest)
                )
                if name is not None:
                    key = remote.partition(partition_metadata.index).manifest_key(name)
                    names[key] = f"{topic.name}/{partition_metadata.index}"
        return names


def _upload_backlog_problems(reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
    """Report the partitions whose uploads are overdue."""
    if waiting := {node: report for node, report in reports.items() if report.waiting}:
        partitions = [each for report in waiting.values() for each in report.waiting]
        longest = max(partitions, key=lambda each: (bool(each.error), each.seconds))
        yield {
            **_problem("waiting", waiting, longest.error),
            "waiting_bytes": sum(each.bytes for each in partitions),
            "waiting_s": max(each.seconds for each in partitions),
            "partitions": [f"{each.topic}/{each.partition}" for each in partitions],
        }


def _read_problems(reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
    """Report the partitions that cannot be read from the bucket."""
    if stuck := {node: report for node, report in reports.items() if report.unreadable}:
        failed = [each for report in stuck.values() for each in report.unreadable]
        names = [f"{each.topic}/{each.partition}" for each in failed]
        yield {**_problem("unreadable", {}, failed[0].error), "nodes": list(stuck), "partitions": names}


def _table_backlog_problems(reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
    """Report the partitions that keep records because their tables lack them."""
    if kept := {node: report for node, report in reports.items() if report.unwritten}:
        unwritten = [each for report in kept.values() for each in report.unwritten]
        yield {
            **_problem("tables", kept, ""),
            "waiting_bytes": sum(each.bytes for each in unwritten),
            "partitions": list(dict.fromkeys(f"{each.topic}/{each.partition}" for each in unwritten)),
        }


def _table_problems(
    reports: Mapping[int, StorageReport], *, can_commit: bool
) -> Iterator[Mapping[str, object]]:
    """Report records that do not fit their table and, if the bucket supports commits, failed tables."""
    for node, report in reports.items():
        for topic, reason in report.failed_tables if can_commit else ():
            yield {**_problem("failed_table", {}, reason), "nodes": [node], "partitions": [topic]}
        for each in report.misfits:
            yield {
                **_problem("misfits", {}, each.reason),
                "nodes": [node],
                "partitions": [each.topic],
                "records": each.records,
                "table": each.table,
            }


def _full_disk_problems(reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
    """Report the brokers whose disk is full while they cannot upload."""
    full = {
        node: report
        for node, report in reports.items()
        if report.disk_full and (report.fault or report.waiting or report.taken_over)
    }
    if full:
        yield _problem("full_disk", full, "")


def _takeover_problems(reports: Mapping[int, StorageReport]) -> Iterator[Mapping[str, object]]:
    """Report each topic that another cluster has taken over."""
    uploads = [(node, upload) for node, report in reports.items() for upload in report.taken_over]
    for topic in dict.fromkeys(upload.topic for _, upload in uploads):
        affected = [(node, upload) for node, upload in uploads if upload.topic == topic]
        yield {
            **_problem("taken_over", {node: reports[node] for node, _ in affected}, affected[0][1].error),
            "waiting_bytes": sum(upload.bytes for _, upload in affected),
            "partitions": [f"{topic}/{upload.partition}" for _, upload in affected],
        }


def _problem(kind: str, reports: Mapping[int, StorageReport], reason: str) -> Mapping[str, object]:
    return {
        "kind": kind,
        "nodes": list(reports),
        "partitions": [],
        "waiting_bytes": sum(report.waiting_bytes for report in reports.values()),
        "reason": reason,
    }
