"""Produce: validates each partition's batch, assigns offsets, appends it, and responds once it is durable.

Supports versions 3-13, with idempotence (KIP-98), record errors (KIP-467, version 8) and topic ids (KIP-516,
version 13). Versions 0-2 are advertised because some librdkafka releases enable compression only then; using
them closes the connection, as in Apache Kafka 4.

acks=-1 waits until the batch has the topic's durability on a majority of replicas, or on
`min.insync.replicas` if that is higher (`partition/min_insync`). acks=1 waits only for the leader, so with
one replica they are equivalent. acks=0 has no response; an error closes the connection, so that the client
notices.

A batch that must be decompressed for validation goes through the `BatchWorker` first, unless it is small.
Later batches of the connection wait for it, which preserves their order. A transaction's first batch in a
partition, and the producer's later batches, wait for verification by the transaction coordinator
(`transaction_check`).
"""

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from uuid import UUID

# Import modules, not names: when compiled, their .pxd files bind the same names to C.
import engine.partition.partition as partition_module
import engine.wire.produce as wire_produce
from engine.kafka import leader_hints, transaction_check
from engine.kafka.conditions import records as record_conditions
from engine.kafka.dispatch import HotApi
from engine.model.topic_name import OWN_TOPICS
from engine.partition.append_checks import unchecked
from engine.partition.batch_worker import TooLargeForLoop
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

if TYPE_CHECKING:
    from collections.abc import Callable

    from engine.kafka.call import Call
    from engine.partition.append_checks import CheckedBatch
    from engine.partition.batch_worker import DecompressionBuffer, LoopBuffer
    from engine.partition.manager import PartitionManager
    from engine.partition.verification import Verification
    from engine.wire.primitives import NodeEndpoint
    from engine.wire.records import Decompressor

    _Topics = list[tuple[str, ErrorCode | None, dict[int, partition_module.Partition]]]
    """For each topic of a request: its name, the error for all its batches, and the partitions that this broker leads."""
    _Verifications = dict[tuple[int, int], list[tuple[partition_module.Partition, Verification]]]

VERSIONS = (3, 13)
_WRITE, _TOPIC, _PRODUCE = Operation.WRITE, Resource.TOPIC, int(ApiKey.PRODUCE)
"""Cached because enum member lookups are slow on this hot path."""
LEADER_HINTS_FROM = 10
"""First version whose response can name the new leader."""
LEADER_TIMEOUT_MS_MIN = 5_000
"""Minimum timeout for acks=1. Kafka ignores the timeout for acks=1, so clients may send one too short for a
disk write.
"""


class _Response(wire_produce.ProducedPartition):
    """The response for one partition of a request, and the callback for the commit of its batch."""

    __slots__ = ("waiting_request",)

    waiting_request: "_Produce | None"
    """The request while it waits for this partition; None before that, and after the commit or a timeout."""

    def __call__(self, code: ErrorCode) -> None:
        request = self.waiting_request
        if request is None:
            return
        self.waiting_request = None
        request.waiting -= 1
        if code:
            request.leader_changed = request.leader_changed or code in leader_hints.HINTED_ERRORS
            _refuse(self, code, None)
        if not request.waiting:
            request._end_wait()


class _Produce:
    """One produce request."""

    __slots__ = (
        "acks",
        "call",
        "has_response",
        "leader_changed",
        "now_ms",
        "results",
        "timer_bucket",
        "transactional_id",
        "verifications",
        "waiting",
        "was_queued",
    )

    def __init__(self, call: "Call", acks: int, transactional_id: str | None) -> None:
        self.call = call
        self.transactional_id = transactional_id
        self.verifications: _Verifications | None = None
        """Pending verifications by the transaction coordinator, by (producer id, epoch)."""
        self.acks = acks
        self.has_response = acks != 0
        """False for acks=0. The request still completes only once its batches are durable."""
        self.leader_changed = False
        """Whether a partition is led by another broker."""
        self.was_queued = False
        """Whether the request waited for the batch worker before it was appended."""
        self.now_ms = -1
        """The wall clock for the batches being appended, read once for all of them."""
        self.timer_bucket = -1
        self.results: list[tuple[str | None, UUID | None, list[_Response]]] = []
        self.waiting = 0
        """The number of partitions not yet committed."""

    def checks_for_worker(
        self, request: wire_produce.ProduceRequest, topics: "_Topics"
    ) -> "list[Callable[[Decompressor], None]]":
        """Replace the batches that need compression or decompression by `CheckedBatch` objects, and return
        the validations that must run on the worker thread.
        """
        buffer: LoopBuffer | None = None
        checks: list[Callable[[Decompressor], None]] = []
        for position in range(len(topics)):
            topic, _, served = topics[position]
            _, _, batches = request.topics[position]
            for number in range(len(batches)):
                index, records = batches[number]
                local_partition = served.get(index)
                if local_partition is None or records is None or not local_partition.needs_worker(records):
                    continue
                if not self.call.connection.permissions.may(_WRITE, _TOPIC, topic):
                    continue
                if buffer is None:
                    buffer = self.call.services.partitions.worker.loop_buffer
                    buffer.begin_request(len(self.call.frame))
                checked = _check_on_loop(local_partition, records, self.call.api_version, buffer)
                if checked is None:
                    checked, check = local_partition.deferred_check(records, self.call.api_version)
                    checks.append(check)
                batches[number] = (index, checked)  # type: ignore[assignment]  # `append` takes both
        return checks

    def append_all(self, request: wire_produce.ProduceRequest, topics: "_Topics") -> None:
        """Append every partition's batch, in the order of the request."""
        services = self.call.services
        self.now_ms = services.clock.wall_ms()
        refused = services.limits.noproduce_topics
        permissions = self.call.connection.permissions
        transactional_id = self.transactional_id
        transactional_id_authorized = transactional_id is None or permissions.may(
            Operation.WRITE, Resource.TRANSACTIONAL_ID, transactional_id
        )
        for position in range(len(topics)):
            name, topic_id, batches = request.topics[position]
            topic, error, served = topics[position]
            responses: list[_Response] = []
            self.results.append((name, topic_id, responses))
            if (
                not transactional_id_authorized
                or topic in refused
                or (topic and not permissions.may(_WRITE, _TOPIC, topic))
            ):
                if permissions.is_outdated:
                    error = ErrorCode.NOT_LEADER_OR_FOLLOWER
                elif transactional_id_authorized:
                    error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
                    record_conditions.produce_denied(self.call, topic, None)
                else:
                    error = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                    record_conditions.produce_denied(self.call, topic, transactional_id)
            for index, records in batches:
                response = _Response(index)
                response.waiting_request = None
                responses.append(response)
                if error is not None:
                    _refuse(response, error, None)
                else:
                    local_partition = served.get(index)
                    if local_partition is None:  # a follower replica rejects the batch itself
                        local_partition = services.partitions.replica(topic, index)
                    if local_partition is None:
                        self.leader_changed = True
                        _refuse(response, services.partitions.missing_error(topic, index), None)
                        record_conditions.partition_missing(self.call, topic, index, response.error_code)
                    elif transactional_id is not None:
                        self._append_in_transaction(local_partition, response, records)
                    else:
                        self._append(local_partition, response, records)
        if self.verifications is not None and transactional_id is not None:
            self._start_verifications(transactional_id, self.verifications)

    def _append_in_transaction(
        self,
        local_partition: partition_module.Partition,
        response: _Response,
        records: "memoryview | CheckedBatch | None",
    ) -> None:
        """Append the batch, after verification by the coordinator if it may be the transaction's first in the
        partition.
        """
        unverified_producer = (
            None if self.call.services.transactions is None else local_partition.verification(records)
        )
        if unverified_producer is None:
            self._append(local_partition, response, records)
            return
        producer_id, pending_verification = unverified_producer
        if not pending_verification.waiting:
            if self.verifications is None:
                self.verifications = {}
            self.verifications.setdefault((producer_id, pending_verification.epoch), []).append(
                (local_partition, pending_verification)
            )
        pending_verification.waiting.append(
            partial(self._append_verified, local_partition, response, records)
        )
        self._wait_for(response)

    def _append_verified(
        self,
        local_partition: partition_module.Partition,
        response: _Response,
        records: "memoryview | CheckedBatch | None",
        refusal: RecordError | None,
    ) -> None:
        if response.waiting_request is None:
            # The request has timed out. Append the batch anyway, because later batches may be queued after it.
            if refusal is None:
                with suppress(RecordError):
                    local_partition.append(records, self.call.api_version, self.acks)
            else:
                local_partition.note_rejection(records, refusal)
            return
        if refusal is None:
            self.now_ms = self.call.services.clock.wall_ms()
            self._append(local_partition, response, records)
            if not response.error_code:
                return  # `response` is called on commit
        else:
            local_partition.note_rejection(records, refusal)
            _refuse(response, refusal.code, refusal)
        response(ErrorCode.NONE)

    def _start_verifications(self, transactional_id: str, pending: "_Verifications") -> None:
        for (producer_id, _), verifications in pending.items():
            transaction_check.start_verification(
                self.call.services, transactional_id, producer_id, verifications, self.call.api_version
            )

    def _append(
        self,
        local_partition: partition_module.Partition,
        response: _Response,
        records: "memoryview | CheckedBatch | None",
    ) -> None:
        try:
            if self.was_queued and local_partition.needs_worker(records):
                # The partition was opened, or its compression.type changed, while the request was in the queue.
                records = unchecked(records)
            appended = local_partition.append(records, self.call.api_version, self.acks, self.now_ms)
        except RecordError as refusal:
            self.leader_changed = self.leader_changed or refusal.code in leader_hints.HINTED_ERRORS
            _refuse(response, refusal.code, refusal)
            record_conditions.batch_rejected(self.call, local_partition, refusal, self.transactional_id)
            return
        self.call.traffic.count_batch(self.call.usage, appended.next_offset - appended.base_offset)
        response.base_offset = appended.base_offset
        response.log_append_time_ms = appended.append_time_ms
        response.log_start_offset = local_partition.log.start_offset
        self._wait_for(response)
        local_partition.when_acknowledged(appended.next_offset, self.acks, response)

    def _wait_for(self, response: _Response) -> None:
        if response.waiting_request is None:
            response.waiting_request = self
            self.waiting += 1

    def _first_error(self) -> _Response | None:
        """Return the first partition response with an error, or None."""
        for _, _, responses in self.results:
            for response in responses:
                if response.error_code:
                    return response
        return None

    def respond_or_wait(self, timeout_ms: int) -> None:
        """Respond now if all batches are committed; otherwise wait at most `timeout_ms`."""
        if self.waiting:
            timers = self.call.services.timers
            timers.add(self, timeout_ms)
        else:
            self._respond()

    def _end_wait(self) -> None:
        """Respond now that no batch is pending, unless the request is still being appended."""
        if self.timer_bucket >= 0:
            timers = self.call.services.timers
            timers.remove(self)
            self._respond()

    def timed_out(self) -> None:
        """Respond with REQUEST_TIMED_OUT for uncommitted batches. They may still be committed later."""
        for _, _, responses in self.results:
            for response in responses:
                if response.waiting_request is not None:
                    response.waiting_request = None
                    _refuse(response, ErrorCode.REQUEST_TIMED_OUT, None)
        self.waiting = 0
        self._respond()

    def _respond(self) -> None:
        if not self.has_response:
            self._finish_without_response()
            return
        call = self.call
        throttle_ms = 0
        if call.services.throttle is not None:
            call.connection.charge_work()
            throttle_ms = call.connection.throttle_ms
        nodes = (
            self._add_leader_hints() if self.leader_changed and call.api_version >= LEADER_HINTS_FROM else ()
        )
        call.respond_body(
            wire_produce.encode_produce_response(call.api_version, self.results, throttle_ms, nodes)
        )

    def _add_leader_hints(self) -> "list[NodeEndpoint]":
        """Add the current leaders of partitions led by other brokers (KIP-951)."""
        services = self.call.services
        leader_ids: set[int] = set()
        for name, topic_id, responses in self.results:
            topic = services.partitions.topic_name(topic_id) if topic_id is not None else name
            for response in responses:
                if topic is not None and response.error_code in leader_hints.HINTED_ERRORS:
                    response.leader_id, response.leader_epoch = leader_hints.leader_of(
                        services, topic, response.partition
                    )
                    leader_ids.add(response.leader_id)
        return leader_hints.endpoints(services, self.call.session.listener, leader_ids) if leader_ids else []

    def _finish_without_response(self) -> None:
        error = self._first_error()
        if error is None:
            self.call.respond_nothing()
        else:
            name = ErrorCode.of(error.error_code).name
            self.call.close(f"a produce request with acks=0 failed: {name}")


def _check_on_loop(
    local_partition: partition_module.Partition, records: memoryview, version: int, buffer: "LoopBuffer"
) -> "CheckedBatch | None":
    """Validate a batch on the event loop and return it, or return None if it needs the worker thread."""
    if not buffer.has_room:
        return None
    try:
        return local_partition.check_now(records, version, buffer.decompress)
    except TooLargeForLoop:
        return None


def _resolve_topics(partitions: "PartitionManager", request: wire_produce.ProduceRequest) -> "_Topics":
    """Look up the request's topics. One that clients cannot produce to gets an error code and no name."""
    topics: _Topics = []
    for name, topic_id, _ in request.topics:
        topic = name if topic_id is None else partitions.topic_name(topic_id)
        if topic is None and topic_id is not None:
            topics.append(("", ErrorCode.UNKNOWN_TOPIC_ID, {}))
        elif topic is None or topic in OWN_TOPICS:
            topics.append(("", ErrorCode.INVALID_TOPIC_EXCEPTION, {}))
        else:
            topics.append((topic, None, partitions.served(topic)))
    return topics


def _refuse(response: _Response, code: ErrorCode, refusal: RecordError | None) -> None:
    response.error_code = code
    response.base_offset = -1
    response.log_append_time_ms = -1
    if refusal is not None:
        response.error_message = refusal.message
        response.record_errors = refusal.record_errors


def handle(call: "Call") -> None:
    """Append the batches, using the batch worker if needed, and respond once they are committed."""
    request = wire_produce.decode_produce(call.api_version, call.frame, call.body_at)
    acks = request.acks
    produce = _Produce(call, acks, request.transactional_id)
    if not -1 <= acks <= 1:
        produce.results = [
            (
                name,
                topic_id,
                [_Response(index, ErrorCode.INVALID_REQUIRED_ACKS) for index, _ in batches],
            )
            for name, topic_id, batches in request.topics
        ]
        produce.respond_or_wait(0)
        return
    hook = call.services.produce_hook
    if hook is not None and hook.begin(call, request, partial(_append_later, produce, request, None)):
        produce.was_queued = True
        return
    # Appended below, or queued for the worker: the next produce request is processed after it in either case.
    call.next_allowed = _PRODUCE
    partitions = call.services.partitions
    worker = partitions.worker
    topics = _resolve_topics(partitions, request)
    checks = produce.checks_for_worker(request, topics)
    if checks or call.connection in worker.owners:
        produce.was_queued = True
        work: Callable[[DecompressionBuffer], None] | None = None
        for check in checks:  # one by one: the worker alternates between connections
            if work is not None:
                worker.submit(call.connection, work, _no_op)
            work = partial(_check, check)
        worker.submit(call.connection, work or _no_op, partial(_append_later, produce, request))
    else:
        _append(produce, request, topics)


def _check(check: "Callable[[Decompressor], None]", buffer: "DecompressionBuffer") -> None:
    """Validate a batch. Runs on the worker thread."""
    check(buffer.decompress)


def _no_op(_: object) -> None:
    """Do nothing. Used as a placeholder that preserves the order of the worker's queue."""


def _append_later(produce: _Produce, request: wire_produce.ProduceRequest, _checked: object) -> None:
    """Call `_append` from a callback, closing the connection on an unexpected exception."""
    try:
        _append(produce, request, _resolve_topics(produce.call.services.partitions, request))
    except Exception:
        produce.call.close("internal error in PRODUCE")
        raise


def _append(produce: _Produce, request: wire_produce.ProduceRequest, topics: "_Topics") -> None:
    """Append the batches, and respond once they are committed."""
    held = produce.call.services.partitions.pause.held
    if held is not None:
        produce.was_queued = True
        held.append(partial(_append_later, produce, request, None))
        return
    produce.append_all(request, topics)
    is_acks_all = produce.acks == -1
    produce.respond_or_wait(
        request.timeout_ms if is_acks_all else max(request.timeout_ms, LEADER_TIMEOUT_MS_MIN)
    )


API = HotApi(
    key=ApiKey.PRODUCE,
    versions=VERSIONS,
    advertised_min=0,
    handle=handle,
    kips=(98, 467, 516, 951),
    deviations=("acks=1 is answered when the batch is durable, not when it is in memory",),
)
