"""Decides which batches need the transaction coordinator's confirmation, and rejects those without it (KIP-890).

`engine.kafka.transaction_check` obtains the confirmation. Loop thread only.
"""

from collections.abc import Callable

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.partition.producer_state as producer_state
import engine.wire.batch_header as batch_header
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError

TRANSACTIONS_V2_PRODUCE_VERSION = 12
"""The first Produce version that uses transactions V2, in which each transaction has its own epoch (KIP-890)."""


class Verification:
    """A pending check with the coordinator that a producer's transaction includes this partition.

    It is valid only while it is in `Partition.verifications`. A marker removes it, so that a late
    confirmation cannot reopen a transaction that has ended.
    """

    __slots__ = ("confirmed", "epoch", "waiting")

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        """The producer epoch."""
        self.waiting: list[Callable[[RecordError | None], None]] = []
        """Callbacks that append the waiting batches, in order. Each receives the error, or None on confirmation."""
        self.confirmed = False
        """True between the coordinator's confirmation and the append, within one event loop iteration."""


def required_for(
    verifications: dict[int, Verification],
    producers: producer_state.ProducerStates,
    header: batch_header.BatchHeader,
) -> tuple[int, Verification] | None:
    """Return the producer id and the verification that a batch must wait for, if any. Register it if it is new."""
    producer_id, epoch = header.producer_id, header.producer_epoch
    if not header.is_transactional or header.is_control or producer_id < 0:
        return None
    pending: Verification | None = verifications.get(producer_id)
    if pending is not None and pending.epoch >= epoch:
        return (producer_id, pending) if pending.epoch == epoch else None
    if has_open_transaction(producers, producer_id, epoch):
        return None
    try:
        if producers.check(header) is not None:
            return None  # a duplicate
    except RecordError:
        return None
    pending = verifications[producer_id] = Verification(epoch)
    return producer_id, pending


def check_batch(
    verifications: dict[int, Verification],
    producers: producer_state.ProducerStates,
    header: batch_header.BatchHeader,
    produce_version: int,
) -> None:
    """Require an open or verified transaction for a transactional batch, and no open transaction for any
    other batch.

    Raises `RecordError`: INVALID_TXN_STATE, or OUT_OF_ORDER_SEQUENCE_NUMBER if the transaction's first
    batch is missing.
    """
    producer_id = header.producer_id
    is_open = has_open_transaction(producers, producer_id, header.producer_epoch)
    if not header.is_transactional:
        if is_open:
            raise RecordError(
                ErrorCode.INVALID_TXN_STATE,
                "the producer has an open transaction, and this batch is not in it",
            )
        return
    if is_open:
        return
    verification = verifications.get(producer_id)
    if verification is None or verification.epoch != header.producer_epoch or not verification.confirmed:
        raise RecordError(
            ErrorCode.INVALID_TXN_STATE, "the producer has no open transaction on this partition"
        )
    if produce_version >= TRANSACTIONS_V2_PRODUCE_VERSION and header.base_sequence != 0:
        entry = producers.get(producer_id)
        if entry is None or entry.epoch != header.producer_epoch or not entry.batches:
            raise RecordError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"the transaction of producer {producer_id} begins on this partition "
                f"with sequence {header.base_sequence}, not 0",
            )


def has_open_transaction(
    producers: producer_state.ProducerStates, producer_id: int, producer_epoch: int
) -> bool:
    """Whether a transaction that the producer began in this epoch has records here and no marker yet."""
    transactions = producers.transactions
    if transactions is None or transactions.first_offset(producer_id) < 0:
        return False
    entry = producers.get(producer_id)
    return entry is not None and entry.epoch == producer_epoch
