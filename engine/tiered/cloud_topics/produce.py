"""The Produce path of cloud topics (redpanda.storage.mode=cloud), which upload batches before appending them.

A connection's batches are validated and uploaded concurrently, but appended in the order sent, including
batches of other topics. A producer can therefore keep several requests in flight. A batch whose upload times
out is rejected with a retriable error, and later batches get the same error until its retry arrives
(`engine.partition.sequence_gaps`).

The hook is installed once this broker has a cloud topic partition.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from engine.kafka.schema_ids import served
from engine.partition.append_checks import unchecked
from engine.wire.api_keys import ApiKey
from engine.wire.errors import RecordError

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.model.topic_config import TopicConfig
    from engine.partition.append_checks import CheckedBatch
    from engine.partition.batch_worker import BatchWorker, DecompressionBuffer
    from engine.partition.manager import PartitionManager
    from engine.partition.partition import Partition
    from engine.partition.remote import BatchUploader
    from engine.wire.produce import ProduceRequest
    from engine.wire.records import Decompressor, NewRecord

TIMEOUT_S_MAX = 30.0
"""Upper bound on the upload timeout, regardless of the request's timeout."""


class _Job(NamedTuple):
    """One batch of a produce request, to validate and possibly upload."""

    partition: Partition
    topic_batches: list[tuple[int, memoryview | None]]
    """The topic's (partition, batch) entries in the request; `at` is the index of this one."""
    at: int
    checked: CheckedBatch
    check: Callable[[Decompressor], None] | None
    """The deferred validation, or None if the batch is already validated."""


class _Request:
    """A produce request queued for in-order appending."""

    __slots__ = ("append", "is_ready", "jobs")

    def __init__(self, append: Callable[[], None], jobs: Sequence[_Job]) -> None:
        self.append = append
        self.jobs = jobs
        self.is_ready = False


class CloudProduce:
    """The Produce hook of cloud topics; it runs after admission and schema id validation."""

    def __init__(self, uploads: BatchUploader) -> None:
        self._uploads = uploads
        self._queues: dict[object, deque[_Request]] = {}
        """The requests not yet appended, by connection."""

    async def refusal(
        self, topic: str, config: TopicConfig, records: Sequence[NewRecord], worker: BatchWorker
    ) -> RecordError | None:
        """Accept all records: this hook validates only Produce requests."""
        return None

    def begin(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> bool:
        """Upload the request's cloud batches, then call `append`; return False if the request needs no processing."""
        entries = list(served(call, request))
        if call.connection not in self._queues and not any(entry[1].config.in_cloud for entry in entries):
            return False
        jobs = []
        for _, partition, topic_batches, at in entries:
            index, records = topic_batches[at]
            if records is None:
                continue
            if not isinstance(records, memoryview):
                jobs.append(_Job(partition, topic_batches, at, records, None))  # schema ids were checked
            elif partition.config.in_cloud or partition.needs_worker(records):
                checked, check = partition.deferred_check(records, call.api_version)
                topic_batches[at] = (index, checked)  # type: ignore[assignment]  # `append` takes both
                jobs.append(_Job(partition, topic_batches, at, checked, check))
        waiting = _Request(append, jobs)
        self._queues.setdefault(call.connection, deque()).append(waiting)
        services = call.services
        task = services.loop.create_task(self._validate_and_upload(call, request, jobs, waiting))
        services.tasks.add(task)
        task.add_done_callback(services.tasks.discard)
        call.next_allowed = int(ApiKey.PRODUCE)  # further Produce requests may start; the queue orders them
        return True

    async def _validate_and_upload(
        self, call: Call, request: ProduceRequest, jobs: Sequence[_Job], waiting: _Request
    ) -> None:
        loop, worker = call.services.loop, call.services.partitions.worker
        began_s = loop.time()
        try:
            for job in jobs:
                if job.check is not None:
                    await worker.run(call.connection, partial(_run, job.check))
            timeout_s = min(request.timeout_ms / 1000 - (loop.time() - began_s), TIMEOUT_S_MAX)
            await asyncio.gather(
                *(self._store(job, timeout_s) for job in jobs if job.partition.config.in_cloud)
            )
            # Leave the remaining time for replication.
            request.timeout_ms = max(request.timeout_ms - int((loop.time() - began_s) * 1000), 1)
        except BaseException:
            waiting.append = partial(call.close, "internal error in PRODUCE")
            raise
        finally:
            waiting.is_ready = True
            self._append_ready(call)

    async def _store(self, job: _Job, timeout_s: float) -> None:
        index, _ = job.topic_batches[job.at]
        stored = await self._uploads.store(job.partition.log.log_id, job.checked, timeout_s)
        job.topic_batches[job.at] = (index, stored)  # type: ignore[assignment]  # `append` takes both

    def _append_ready(self, call: Call) -> None:
        """Append the requests at the head of the connection's queue."""
        queue = self._queues.get(call.connection)
        while queue and queue[0].is_ready:
            waiting = queue.popleft()
            try:
                _reject_replaced(waiting.jobs, call.services.partitions)
                waiting.append()
            except Exception as error:  # noqa: BLE001  # the connection was closed for it; others go on
                call.services.loop.call_exception_handler(
                    {"message": "a produce request failed", "exception": error}
                )
        if not queue:
            self._queues.pop(call.connection, None)


def _reject_replaced(jobs: Sequence[_Job], partitions: PartitionManager) -> None:
    """Reject batches whose partition was replaced after validation: a topic of the same name may not be a
    cloud topic.
    """
    for job in jobs:
        if partitions.get(*job.partition.topic_partition) is not job.partition:
            index, _ = job.topic_batches[job.at]
            job.topic_batches[job.at] = (index, unchecked(job.checked.records))  # type: ignore[assignment]  # `append` takes both


def _run(check: Callable[[Decompressor], None], buffer: DecompressionBuffer) -> None:
    check(buffer.decompress)
