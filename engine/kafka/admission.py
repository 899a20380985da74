"""The Produce hook for topics whose batches need an admission (`TopicConfig.admission`), ahead of schema validation."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from engine.kafka.hooks import ProduceHook
from engine.kafka.schema_ids import run_check, served
from engine.partition.append_checks import Batch, CheckedBatch
from engine.partition.imports import ImportedRun
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordError
from engine.wire.imported_runs import decode_run, is_run
from engine.wire.records import NewRecord, iter_records

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.model.topic_config import TopicConfig
    from engine.partition.batch_worker import BatchWorker
    from engine.partition.manager import Admit
    from engine.partition.partition import Partition
    from engine.wire.produce import ProduceRequest


class AdmissionHook:
    """Passes batches through their topic's on-write transform, or validates imported ones. Event loop thread only."""

    def __init__(self, transform: Admit, worker: BatchWorker) -> None:
        self._transform = transform
        self._worker = worker
        self.topics: frozenset[object] = frozenset()
        """The names and ids of the topics that need an admission."""
        self.validator: ProduceHook | None = None

    def begin(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> bool:
        """Take over a request that has such a topic. The connection's next request waits for it."""
        for name, topic_id, _ in request.topics:
            if (name or topic_id) in self.topics:
                services = call.services
                services.task_pool.start(self._admit_all, call, request, append)
                return True
        return self.validator is not None and self.validator.begin(call, request, append)

    async def _admit_all(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> None:
        try:
            for _, partition, batches, at in list(served(call, request)):
                index, records = batches[at]
                if records is not None:
                    batches[at] = index, await self._admit(call, partition, records)  # type: ignore[assignment]  # `append` takes both
            if self.validator is None or not self.validator.begin(call, request, append):
                append()
                call.allow_next(ApiKey.PRODUCE)
        except Exception:
            call.close("internal error in PRODUCE")
            raise

    async def _admit(self, call: Call, partition: Partition, records: Batch) -> CheckedBatch:
        if partition.config.is_importing:
            if is_run(records):
                return await self._import(call, partition.topic_partition.topic, records)
        elif partition.config.admission:
            return await self._transform(partition, records, call.api_version, call.connection)
        checked, check = partition.deferred_check(records, call.api_version)
        await self._worker.run(call.connection, partial(run_check, check))
        return checked

    async def _import(self, call: Call, topic: str, records: Batch) -> CheckedBatch:
        rejected = CheckedBatch(records)
        permissions = call.connection.permissions
        if permissions.is_outdated and not permissions.may(Operation.ALTER, Resource.TOPIC, topic):
            rejected.refusal = RecordError(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker's permissions are outdated"
            )
            return rejected
        if not permissions.require(Operation.ALTER, Resource.TOPIC, topic):
            rejected.refusal = RecordError(
                ErrorCode.TOPIC_AUTHORIZATION_FAILED, "an import needs the alter permission on the topic"
            )
            return rejected
        try:
            return ImportedRun(
                records,
                await self._worker.run(
                    call.connection, lambda buffer: decode_run(records, buffer.decompress)
                ),
            )
        except DecodeError as error:
            rejected.refusal = RecordError(ErrorCode.INVALID_RECORD, str(error))
            return rejected

    async def admit_internal(
        self, partition: Partition, records: Batch, version: int, owner: object
    ) -> CheckedBatch:
        """Transform and validate a batch of the HTTP Proxy or of another part of the broker."""
        checked, config = await self._transform(partition, records, version, owner), partition.config
        if (
            checked.refusal is None
            and self.validator is not None
            and (config.key_subjects or config.value_subjects)
        ):
            _, batch = checked.outcome()
            results = await self._worker.run(
                owner,
                lambda _: [NewRecord(each.key, each.value, each.headers) for each in iter_records(batch)],
            )
            checked.refusal = await self.validator.refusal(
                partition.topic_partition.topic, config, results, self._worker
            )
        return checked

    async def refusal(
        self, topic: str, config: TopicConfig, records: Sequence[NewRecord], worker: BatchWorker
    ) -> RecordError | None:
        """Validate records, unless `admit_internal` will validate their transformed form."""
        if self.validator is None or config.admission:
            return None
        return await self.validator.refusal(topic, config, records, worker)
