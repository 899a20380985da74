"""Verifies with the coordinator that a partition belongs to a transaction before its first batch is appended
(KIP-890).

Otherwise a delayed batch could start a hanging transaction, which would block consumers forever. Only the
producer's later batches for the same partition wait for the result, in order. This module also translates the
coordinator's error codes for older clients.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from engine.partition.verification import TRANSACTIONS_V2_PRODUCE_VERSION
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.model.ids import TopicPartition
    from engine.partition.partition import Partition
    from engine.partition.verification import Verification

    _Pending = Sequence[tuple[Partition, Verification]]

ABORTABLE_FROM = 11
"""First version of Produce whose clients know TRANSACTION_ABORTABLE."""

Append = Callable[[RecordError | None], None]
"""A callback that appends a waiting batch, or rejects it with the given error."""


def producer_error(code: ErrorCode, *, supports_producer_fenced: bool) -> ErrorCode:
    """Replace PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for clients that predate KIP-588."""
    if code is ErrorCode.PRODUCER_FENCED and not supports_producer_fenced:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    return code


def produce_error_code(code: ErrorCode, version: int) -> ErrorCode:
    """Translate the coordinator's error code for the producer. Transient errors map to a code that producers retry."""
    if code is ErrorCode.PRODUCER_FENCED:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    if code is ErrorCode.TRANSACTION_ABORTABLE:
        return code if version >= ABORTABLE_FROM else ErrorCode.INVALID_TXN_STATE
    if code is ErrorCode.CONCURRENT_TRANSACTIONS and version >= TRANSACTIONS_V2_PRODUCE_VERSION:
        return code
    return ErrorCode.NOT_ENOUGH_REPLICAS if code.retriable else code


def start_verification(
    services: Services, transactional_id: str, producer_id: int, pending: _Pending, version: int
) -> None:
    """Verify partitions of one transaction, then append or reject their waiting batches. `version` is the
    Produce version.

    If this broker is the coordinator and has nothing to store, that happens before this function returns.
    """
    verifier = services.transactions
    if verifier is None:
        return
    epoch = pending[0][1].epoch
    partitions = [partition.topic_partition for partition, _ in pending]
    add = version >= TRANSACTIONS_V2_PRODUCE_VERSION

    async def verify() -> None:
        try:
            codes = await verifier.verify(transactional_id, producer_id, epoch, partitions, add=add)
            _append_or_reject(pending, codes, version)
        finally:
            _end_verifications(pending, producer_id)

    is_deferred = False
    try:
        codes = None if add else verifier.verify_locally(transactional_id, producer_id, epoch, partitions)
        if codes is None:
            services.task_pool.start(verify)
            is_deferred = True
        else:
            _append_or_reject(pending, codes, version)
    finally:
        if not is_deferred:
            _end_verifications(pending, producer_id)


def _append_or_reject(pending: _Pending, codes: Mapping[TopicPartition, ErrorCode], version: int) -> None:
    for partition, verification in pending:
        code = codes.get(partition.topic_partition, ErrorCode.TRANSACTION_ABORTABLE)
        refusal = None
        if code:
            refusal = RecordError(
                produce_error_code(code, version), f"the transaction coordinator returned {code.name}"
            )
        # A marker written meanwhile has removed the verification, so the result has no effect and
        # `append` rejects the batch.
        verification.confirmed = refusal is None
        for append in verification.waiting:
            append(refusal)


def _end_verifications(pending: _Pending, producer_id: int) -> None:
    for partition, verification in pending:
        verification.confirmed = False
        if partition.verifications.get(producer_id) is verification:
            del partition.verifications[producer_id]
