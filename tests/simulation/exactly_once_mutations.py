"""Planted transaction bugs. Each breaks one rule, and the `exactly_once` simulation must detect it.

Usage: ``ENGINE_INTERPRETED=1 python -m tests.simulation.exactly_once_mutations DESCRIPTION``. Some bugs patch
classes that cannot be changed when they are compiled.
"""

import sys
from contextlib import nullcontext
from unittest.mock import patch

from msgspec.structs import replace

from engine.coordinator.groups.transactional_offsets import TransactionalOffsets
from engine.coordinator.markers import MarkerWriter
from engine.coordinator.transactions import decisions
from engine.coordinator.transactions.marking import MarkerSender
from engine.coordinator.transactions.messages import MarkerOutcome
from engine.coordinator.transactions.records import transaction_value
from engine.coordinator.transactions.shard import TransactionShard, _Change
from engine.partition.partition import Partition
from engine.partition.producer_state import ProducerStates
from engine.partition.transactions import AbortedTransactions, Transactions
from engine.wire.error_codes import ErrorCode
from tests.simulation import exactly_once, exactly_once_producers

DETECTION_SEEDS_MAX = 300
"""The number of seeds within which a planted bug must be detected."""


def _marker_lost():
    async def write(self, request, coordinator_epoch):
        outcomes = await original(self, request, coordinator_epoch)
        return {partition: outcomes.get(partition, MarkerOutcome.DONE) for partition in request.partitions}

    original = MarkerSender.write
    return patch.object(MarkerSender, "write", write)


def _epoch_not_bumped():
    def end(transaction, request, now_ms):
        after, response = original(transaction, request, now_ms)
        if after is None or response.error or response.producer_epoch == 0:
            return after, response
        epoch = response.producer_epoch - 1
        return replace(after, producer_epoch=epoch), replace(response, producer_epoch=epoch)

    original = decisions._end_and_raise
    return patch.object(decisions, "_end_and_raise", end)


def _lso_ignores_open_transactions():
    return patch.object(Transactions, "stable_offset", lambda self, high_watermark: high_watermark)


def _lso_passes_uncommitted_markers():
    def ended(self, producer_id, marker_offset, *, aborted):
        original(self, producer_id, marker_offset, aborted=aborted)
        self.committed(marker_offset + 1)

    original = Transactions.ended
    return patch.object(Transactions, "ended", ended)


def _old_epoch_ends_transaction():
    def owner_error(transaction, producer_id, producer_epoch):
        if (
            transaction is not None
            and producer_id == transaction.producer_id
            and producer_epoch < transaction.producer_epoch
        ):
            return ErrorCode.NONE
        return original(transaction, producer_id, producer_epoch)

    original = decisions.owner_error
    return patch.object(decisions, "owner_error", owner_error)


def _verification_survives_marker():
    def append_marker(self, producer_id, *arguments, **options):
        verification = self.verifications.get(producer_id)
        end_offset = original(self, producer_id, *arguments, **options)
        if verification is not None:
            self.verifications[producer_id] = verification
        return end_offset

    original = Partition.append_marker
    return patch.object(Partition, "append_marker", append_marker)


def _delayed_markers_accepted():
    async def serve_request(self, sender, markers):
        return await self.write(
            [marker._replace(leader_epoch=-1, transaction_version=1) for marker in markers]
        )

    return patch.object(MarkerWriter, "_serve_request", serve_request)


def _response_before_commit():
    def respond(self, token, transactional_id, after, response):
        self._outbox.reply(token, response)
        if after is not None:
            self._write(_Change(transactional_id, None, response), transaction_value(after))

    return patch.object(TransactionShard, "_respond", respond)


def _new_coordinator_writes_no_markers():
    def loaded(self):
        with patch.object(TransactionShard, "_mark", lambda *_: None):
            original(self)

    original = TransactionShard.loaded
    return patch.object(TransactionShard, "loaded", loaded)


def _verification_skipped():
    def start_verification(_services, _transactional_id, _producer_id, questions, _version):
        for partition, question in questions:
            question.confirmed = True
            for append in question.waiting:
                append(None)
            partition.verifications.clear()

    return patch.object(exactly_once_producers, "start_verification", start_verification)


def _aborted_records_are_not_listed():
    def between(self, start, end):
        return original(self, start, end)[1:]

    original = AbortedTransactions.between
    return patch.object(AbortedTransactions, "between", between)


def _duplicates_appended():
    return patch.object(ProducerStates, "check", lambda self, header: None)


def _aborted_offsets_are_committed():
    def end(self, token, producer_id, *, epoch_end, is_commit):
        del is_commit
        original(self, token, producer_id, epoch_end=epoch_end, is_commit=True)

    original = TransactionalOffsets.end
    return patch.object(TransactionalOffsets, "end", end)


MUTATIONS = {
    "a marker without a response counts as written": _marker_lost,
    "EndTxn does not bump the epoch": _epoch_not_bumped,
    "the last stable offset passes open transactions": _lso_ignores_open_transactions,
    "the last stable offset passes uncommitted markers": _lso_passes_uncommitted_markers,
    "an old epoch may end a transaction": _old_epoch_ends_transaction,
    "a verification response after the marker starts a transaction": _verification_survives_marker,
    "arbitrarily delayed markers are accepted": _delayed_markers_accepted,
    "EndTxn responds before the decision is stored": _response_before_commit,
    "a new coordinator does not write the markers of decided transactions": _new_coordinator_writes_no_markers,
    "partition leaders skip transaction verification": _verification_skipped,
    "an aborted transaction is not listed": _aborted_records_are_not_listed,
    "a retried batch is appended twice": _duplicates_appended,
    "offsets of aborted transactions are committed": _aborted_offsets_are_committed,
}
"""Maps the description of each bug to a function that returns its patch."""


class _OnlyDelays(exactly_once.Faults):
    """Frequent delays without other faults, which would mostly fence a delayed marker before it does harm."""

    def __init__(self, random):
        super().__init__(random)
        self.late = 0.2
        self.lost = self.elections = self.deaths = self.rival_producers = self.clock_jumps = 0.0


def detecting_seed(plant):
    """Return the first seed that fails with the bug and passes without it, or None."""
    needs_delays = plant is _delayed_markers_accepted
    with patch.object(exactly_once, "Faults", _OnlyDelays) if needs_delays else nullcontext():
        for seed in range(DETECTION_SEEDS_MAX):
            if _fails(plant, seed):
                exactly_once.simulate(seed, stalls=False)
                return seed
    return None


def _fails(plant, seed):
    with plant():
        try:
            exactly_once.simulate(seed, stalls=False)
        except Exception:  # any failure counts as detection
            return True
    return False


if __name__ == "__main__" and detecting_seed(MUTATIONS[sys.argv[1]]) is None:
    sys.exit(f"not detected in {DETECTION_SEEDS_MAX} seeds")
