"""The delivery state machine of a share-partition: individual rules, then random event sequences."""

from hypothesis import given, settings
from hypothesis import strategies as st

from engine.coordinator.groups.share.state import Run, RunState
from engine.coordinator.share.delivery import (
    IN_FLIGHT_RECORDS_MAX,
    Acknowledgement,
    AcknowledgementBatch,
    AcquiredRange,
    Delivery,
    DeliveryLimits,
    LogBatchRange,
)
from engine.wire.error_codes import ErrorCode
from tests.support.properties import examples

GAP, ACCEPT, RELEASE, REJECT, RENEW = map(int, Acknowledgement)
LOCK = 30.0


def acquire(delivery, member="m", batches=((0, 9),), records=1000, now=0.0, read_from=None, **more):
    batches = [LogBatchRange(*batch) for batch in batches]
    start = batches[0].first if read_from is None else read_from
    return delivery.acquire(member, start, batches, records, now, **more)


def ack(delivery, *batches, member="m", now=1.0, **more):
    return delivery.acknowledge(
        member, [AcknowledgementBatch(first, last, types) for first, last, *types in batches], now, **more
    )


def store(delivery, now=1.0, is_stored=True):
    written = delivery.begin_write()
    delivery.end_write(now, is_stored=is_stored)
    return written


def test_released_half_of_a_batch_is_redelivered_once_stored():
    delivery = Delivery(0)
    assert acquire(delivery) == [AcquiredRange(0, 9, 1)]
    assert acquire(delivery, "other") == []
    assert ack(delivery, (0, 4, ACCEPT), (5, 9, RELEASE)) is ErrorCode.NONE
    assert acquire(delivery, "other") == [], "nothing counts before it is stored"
    assert store(delivery) == (5, (Run(5, 9, RunState.AVAILABLE, 1),))
    assert (delivery.start, delivery.next_offset()) == (5, 5)
    assert acquire(delivery, "other") == [AcquiredRange(5, 9, 2)]


def test_acknowledgement_can_have_one_type_per_offset():
    delivery = Delivery(0)
    acquire(delivery)
    assert ack(delivery, (0, 3, RELEASE, ACCEPT, GAP, REJECT), (4, 9, ACCEPT)) is ErrorCode.NONE
    assert store(delivery) == (0, (Run(0, 0, RunState.AVAILABLE, 1), Run(1, 9, RunState.DONE, 0)))


def test_acknowledging_records_not_held_is_rejected_atomically():
    delivery = Delivery(0)
    acquire(delivery, batches=((0, 4),))
    acquire(delivery, "other", batches=((5, 9),))
    assert ack(delivery, (0, 5, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE
    assert ack(delivery, (10, 10, ACCEPT)) is ErrorCode.INVALID_REQUEST, "nobody got it"
    assert ack(delivery, (0, 4, ACCEPT), now=LOCK) is ErrorCode.INVALID_RECORD_STATE, "too late"
    assert not [run for run in store(delivery)[1] if run.state == RunState.DONE]
    assert ack(delivery, (5, 9, ACCEPT), member="other") is ErrorCode.INVALID_RECORD_STATE


def test_malformed_acknowledgements_and_disallowed_renewals_are_rejected():
    delivery = Delivery(0)
    acquire(delivery)
    for batches in (
        [(4, 3, ACCEPT)],
        [(0, 4, 7)],
        [(0, 4, ACCEPT, ACCEPT)],
        [(3, 4, ACCEPT), (4, 5, ACCEPT)],
    ):
        assert ack(delivery, *batches) is ErrorCode.INVALID_REQUEST
    assert ack(delivery, (0, 4, RENEW)) is ErrorCode.INVALID_REQUEST
    assert ack(delivery, (0, 4, RENEW), now=20.0, may_renew=True) is ErrorCode.NONE
    assert not delivery.has_unstored_changes
    assert delivery.expire(LOCK)
    assert acquire(delivery, "other", now=LOCK) == [AcquiredRange(5, 9, 2)]


def test_last_attempt_delivers_single_records_then_archives_them():
    delivery = Delivery(0, limits=DeliveryLimits(deliveries_max=5))
    sizes = []
    for now in range(200):
        acquired = acquire(delivery, now=now * LOCK)
        sizes += [(entry.last - entry.first + 1, entry.deliveries) for entry in acquired]
        delivery.expire((now + 1) * LOCK)
        if delivery.start == 10:
            break
    assert sizes[0] == (10, 1)
    assert [size for size, count in sizes if count == 5] == [1] * 10
    assert max(count for _, count in sizes) == 5
    assert delivery.next_offset() == 10


def test_throttled_redelivery_halves_across_batch_boundaries():
    delivery = Delivery(0, limits=DeliveryLimits(deliveries_max=5))
    batches = [LogBatchRange(0, 0), LogBatchRange(1, 69), LogBatchRange(70, 99)]
    attempts = []
    while (offset := delivery.next_offset()) is not None and offset < 100:
        (acquired,) = acquire(
            delivery, batches=[entry for entry in batches if entry.last >= offset], read_from=offset
        )
        attempts.append(acquired)
        ack(delivery, (acquired.first, acquired.last, RELEASE))
        store(delivery)
    first = [AcquiredRange(0, 99, count) for count in (1, 2, 3)]
    halves = [
        [AcquiredRange(start, start + 49, 4), *(AcquiredRange(at, at, 5) for at in range(start, start + 50))]
        for start in (0, 50)
    ]
    assert attempts == [*first, *halves[0], *halves[1]]


def test_throttled_redelivery_is_sized_by_the_previous_delivery():
    delivery = Delivery(0, limits=DeliveryLimits(deliveries_max=5))
    for _ in range(3):
        acquire(delivery, batches=((0, 19),))
        ack(delivery, *((at, at, RELEASE) for at in range(20)))
        store(delivery)
    assert acquire(delivery, batches=((0, 19),)) == [AcquiredRange(0, 9, 4)]
    ack(delivery, (0, 9, ACCEPT))
    store(delivery)
    assert acquire(delivery, batches=((10, 19),)) == [AcquiredRange(10, 19, 4)]

    delivery = Delivery(0, limits=DeliveryLimits(deliveries_max=5))
    acquire(delivery, batches=((0, 19),))
    ack(delivery, (0, 19, *[RELEASE, ACCEPT] * 10))
    store(delivery)
    for count in (2, 3):
        assert acquire(delivery, batches=((0, 19),)) == [
            AcquiredRange(at, at, count) for at in range(0, 20, 2)
        ]
        ack(delivery, *((at, at, RELEASE) for at in range(0, 20, 2)))
        store(delivery)
    assert acquire(delivery, batches=((0, 19),)) == [AcquiredRange(at, at, 4) for at in range(0, 10, 2)]
    ack(delivery, *((at, at, ACCEPT) for at in range(0, 10, 2)))
    store(delivery)
    left = [AcquiredRange(at, at, 4) for at in range(10, 20, 2)]
    assert acquire(delivery, batches=((10, 19), (20, 29))) == left, "new records do not come with them"


def test_throttled_redelivery_excludes_new_records():
    delivery = Delivery(0, limits=DeliveryLimits(deliveries_max=5))
    for _ in range(3):
        acquire(delivery, batches=((0, 19),))
        ack(delivery, (0, 19, RELEASE))
        store(delivery)
    delivery.advance_log_start(16)
    assert acquire(delivery, batches=((16, 29),)) == [AcquiredRange(16, 19, 4)]
    assert acquire(delivery, batches=((20, 29),)) == [AcquiredRange(20, 29, 1)]


def test_acknowledgement_is_rolled_back_when_its_write_fails():
    delivery = Delivery(0)
    acquire(delivery)
    ack(delivery, (0, 9, ACCEPT))
    store(delivery, is_stored=False)
    assert delivery.start == 0
    assert ack(delivery, (0, 9, ACCEPT)) is ErrorCode.NONE, "the member has them still"
    delivery.begin_write()
    assert not delivery.expire(LOCK), "whether it is done is being decided"
    delivery.end_write(LOCK, is_stored=False)
    assert acquire(delivery, "other", now=LOCK) == [AcquiredRange(0, 9, 2)]


def test_gaps_and_control_batches_are_skipped():
    delivery = Delivery(0)
    batches = ((2, 3), (4, 4, False), (7, 9))
    assert acquire(delivery, batches=batches, read_from=0) == [AcquiredRange(2, 3, 1), AcquiredRange(7, 9, 1)]
    assert delivery.start == 2
    ack(delivery, (2, 3, RELEASE), (7, 9, ACCEPT))
    store(delivery)
    assert acquire(delivery, batches=((7, 9),), read_from=2) == [], "compaction took the released ones"
    assert delivery.start == 10


def test_log_start_advances_past_acquired_records():
    delivery = Delivery(0)
    acquire(delivery)
    delivery.advance_log_start(5)
    assert ack(delivery, (0, 9, ACCEPT)) is ErrorCode.NONE
    store(delivery)
    assert delivery.start == 10
    delivery.advance_log_start(100)
    assert (delivery.start, delivery.next_offset()) == (100, 100)


def test_acquisition_stops_at_the_record_lock_limit():
    delivery = Delivery(0, limits=DeliveryLimits(locks_max=6))
    assert acquire(delivery, records=4, is_strict=True) == [AcquiredRange(0, 3, 1)]
    assert acquire(delivery, "other", records=1) == [AcquiredRange(4, 9, 1)], "the rest of the batch"
    assert delivery.next_offset() is None
    ack(delivery, (4, 9, ACCEPT), member="other")
    store(delivery)
    assert delivery.next_offset() == 10


def test_record_lock_limit_is_exceeded_only_to_finish_a_batch():
    batches = [(first, first + 9) for first in range(0, 100, 10)]
    for locks_max, last in ((1, 9), (20, 19), (21, 29), (29, 29)):
        delivery = Delivery(0, limits=DeliveryLimits(locks_max=locks_max))
        assert acquire(delivery, batches=batches, read_upto=100) == [AcquiredRange(0, last, 1)]
        assert (delivery.end, delivery.next_offset()) == (last + 1, None)


def test_strict_acquisition_never_exceeds_the_record_lock_limit():
    delivery = Delivery(0, limits=DeliveryLimits(locks_max=15))
    assert acquire(delivery) == [AcquiredRange(0, 9, 1)]
    batches = ((10, 19), (20, 29))
    assert acquire(delivery, "other", batches, is_strict=True, read_upto=30) == [AcquiredRange(10, 14, 1)]
    assert (delivery.end, delivery.next_offset()) == (15, None)


def test_redelivery_at_the_record_lock_limit_acquires_no_new_records():
    delivery = Delivery(0, limits=DeliveryLimits(locks_max=20))
    batches = ((0, 9), (10, 19), (20, 29), (30, 39))
    acquire(delivery, batches=batches)
    ack(delivery, (0, 19, RELEASE))
    store(delivery)
    assert acquire(delivery, batches=batches) == [AcquiredRange(0, 19, 2)]
    ack(delivery, (0, 9, ACCEPT), (10, 19, RELEASE))
    store(delivery)
    assert acquire(delivery, batches=batches[1:]) == [AcquiredRange(10, 19, 3), AcquiredRange(20, 29, 1)]


def test_huge_batch_is_capped_at_the_in_flight_limit():
    delivery = Delivery(0)
    assert acquire(delivery, batches=((0, 50_000),)) == [AcquiredRange(0, IN_FLIGHT_RECORDS_MAX - 1, 1)]
    assert acquire(delivery, batches=((0, 50_000),)) == []


RECORDS = 40
BATCHES = [
    LogBatchRange(0, 6),
    LogBatchRange(7, 7, is_data=False),
    LogBatchRange(10, 24),
    LogBatchRange(25, RECORDS - 1),
]
READABLE = {offset for entry in BATCHES if entry.is_data for offset in range(entry.first, entry.last + 1)}


@settings(max_examples=examples(60), deadline=None)
@given(st.data())
def test_random_events_lose_no_record_and_redeliver_no_accepted_one(data):
    """After any mix of member crashes, failed writes and leader changes, every record is eventually done."""
    limits = DeliveryLimits(
        deliveries_max=data.draw(st.integers(2, 6)), locks_max=data.draw(st.integers(1, 30))
    )
    delivery, now = Delivery(0, limits=limits), 0.0
    held = {"a": set(), "b": set()}
    stored_done, attempts = set(), dict.fromkeys(range(RECORDS), 0)
    stored, writing, accepting, stale = (0, ()), None, [], False

    def take(member, records):
        offset = delivery.next_offset()
        if offset is None or offset >= RECORDS:
            return
        batches = [entry for entry in BATCHES if entry.last >= offset]
        strict = data.draw(st.booleans())
        for entry in delivery.acquire(member, offset, batches, records, now, is_strict=strict):
            offsets = set(range(entry.first, entry.last + 1))
            assert offsets <= READABLE
            assert not offsets & stored_done, "accepted, stored, and delivered again"
            for other in held.values():
                assert not offsets & other, "two members have a record"
            held[member] |= offsets
            assert entry.deliveries <= limits.deliveries_max
            for acquired_offset in offsets:
                attempts[acquired_offset] += 1

    def end(is_stored):
        nonlocal writing, stored
        if writing is None:
            return
        snapshot, offsets = writing
        if is_stored:
            stored = snapshot
            stored_done.update(offsets)
        delivery.end_write(now, is_stored=is_stored)
        writing = None

    for _ in range(data.draw(st.integers(0, 40))):
        member = data.draw(st.sampled_from("ab"))
        event = data.draw(
            st.sampled_from(["take", "take", "ack", "ack", "write", "end", "fail", "time", "gone", "leader"])
        )
        if event == "take":
            take(member, data.draw(st.integers(1, 30)))
        elif event == "ack" and held[member]:
            chosen = sorted(data.draw(st.sets(st.sampled_from(sorted(held[member])), min_size=1)))
            kinds = [data.draw(st.sampled_from([ACCEPT, RELEASE])) for _ in chosen]
            batches_sent = [
                AcknowledgementBatch(at, at, [kind]) for at, kind in zip(chosen, kinds, strict=True)
            ]
            if delivery.acknowledge(member, batches_sent, now) is ErrorCode.NONE:
                accepting += [at for at, kind in zip(chosen, kinds, strict=True) if kind == ACCEPT]
                held[member] -= set(chosen)
        elif event == "write" and writing is None:
            writing = delivery.begin_write(), accepting
            accepting = []
        elif event in ("end", "fail"):
            if event == "fail" and writing is not None:
                stale = True  # acknowledged records revert to acquired, which this model does not track
            end(event == "end")
        elif event == "time":
            now += data.draw(st.sampled_from([1.0, 29.0]))
            if delivery.expire(now):
                stale = True
        elif event == "gone":
            delivery.release(member)
            held[member] = set()
        elif event == "leader":
            delivery, accepting, writing, stale = Delivery(*stored, limits=limits), [], None, True
        if stale:
            # Ownership is uncertain now, so expire all locks and restart the tracking.
            end(is_stored=False)
            now += 100.0
            delivery.expire(now)
            held, stale = {"a": set(), "b": set()}, False
    end(is_stored=True)
    accepted = set(accepting)  # will be stored by the next write
    now += 100.0
    delivery.expire(now)
    held = {"a": set(), "b": set()}
    for _ in range(RECORDS * 10):
        take("a", 1000)
        for at in held["a"]:
            assert ack(delivery, (at, at, ACCEPT), member="a", now=now) is ErrorCode.NONE
        accepted |= held["a"]
        held["a"] = set()
        store(delivery, now)
    assert delivery.start == RECORDS
    dead_lettered = {at for at, count in attempts.items() if count >= limits.deliveries_max}
    assert accepted | stored_done | dead_lettered >= READABLE
