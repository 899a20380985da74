"""Incremental fetch sessions (KIP-227), checked by example and against a model of the client's state."""

from uuid import UUID

from hypothesis import given
from hypothesis import strategies as st

from engine.kafka.fetch_session import EPOCH_MAX, FetchSessionCache
from engine.wire.error_codes import ErrorCode
from engine.wire.fetch import FetchedPartition, FetchPartition, FetchRequest

TOPICS = ("a", "b")


class FakeClock:
    s = 0.0

    def __call__(self):
        return self.s


def request(session=(0, -1), requested=(), forgotten=()):
    fetch_request = FetchRequest(500, 1, 1 << 20, 0)
    fetch_request.session_id, fetch_request.session_epoch = session
    topics = {}
    for topic, index, offset in requested:
        topics.setdefault(topic, []).append(FetchPartition(index, offset, 1 << 20))
    fetch_request.topics = [
        (None, topic, items) if isinstance(topic, UUID) else (topic, None, items)
        for topic, items in topics.items()
    ]
    forgotten_by_topic = {}
    for topic, index in forgotten:
        forgotten_by_topic.setdefault(topic, []).append(index)
    fetch_request.forgotten = [(topic, None, indexes) for topic, indexes in forgotten_by_topic.items()]
    return fetch_request


def full(count):
    return request((0, 0), [("a", index, 0) for index in range(count)])


def opened(cache, count=1):
    return cache.open(full(count), version=11)


def to_read(context):
    """Return ((topic, index), request entry) for the partitions that the handler reads, in order."""
    if context.session is None:
        topics = context.request.topics
        return [((name or id_, item.partition), item) for name, id_, items in topics for item in items]
    return [((each.topic, each.requested.partition), each.requested) for each in context.session.active()]


def respond(context, read):
    session = context.session
    entries = [(session.partitions[key], response) for key, response in read]
    return session.responses(entries, incremental=context.incremental)


keys = st.tuples(st.sampled_from(TOPICS), st.integers(0, 3))
steps = st.lists(
    st.fixed_dictionaries(
        {
            "requested": st.dictionaries(keys, st.integers(0, 9), max_size=4),
            "forgotten": st.sets(keys, max_size=2),
            # Broker changes before this fetch: (high watermark increase, has records, error code).
            "moves": st.dictionaries(
                keys, st.tuples(st.integers(0, 2), st.booleans(), st.sampled_from([0, 0, 3])), max_size=4
            ),
        }
    ),
    max_size=25,
)


@given(st.dictionaries(keys, st.integers(0, 9), min_size=1, max_size=6), steps)
def test_incremental_responses_keep_the_client_state_complete(first, steps):
    cache = FetchSessionCache(FakeClock())
    watermarks, requested_model, client_state = {}, dict(first), {}
    context = cache.open(request((0, 0), [(*key, offset) for key, offset in first.items()]), version=11)
    session_id, epoch = context.session_id, 1
    moves = {}
    for step in [None, *steps]:
        if step is not None:
            forgotten = step["forgotten"] - set(step["requested"])
            for key, (growth, _, _) in step["moves"].items():
                watermarks[key] = watermarks.get(key, 0) + growth
            moves = step["moves"]
            requested_model.update(step["requested"])
            for key in forgotten:
                requested_model.pop(key, None)
                client_state.pop(key, None)
            context = cache.open(
                request(
                    (session_id, epoch), [(*key, at) for key, at in step["requested"].items()], forgotten
                ),
                version=11,
            )
            epoch += 1
        assert context.error_code == 0
        reads = to_read(context)
        assert {key: requested.fetch_offset for key, requested in reads} == requested_model
        if not requested_model:
            assert context.session_id == 0
            return
        read = []
        for key, requested in reads:
            _, has_data, error = moves.get(key, (0, False, 0))
            watermark = -1 if error else watermarks.get(key, 0)
            read.append(
                (
                    key,
                    FetchedPartition(
                        requested.partition,
                        error,
                        watermark,
                        watermark,
                        0,
                        records_bytes=10 if has_data else 0,
                    ),
                )
            )
        response = respond(context, read)
        response_keys = {
            (topic, partition_response.partition)
            for topic, partition_responses in response.items()
            for partition_response in partition_responses
        }
        for key, partition_response in read:
            if key in response_keys:
                client_state[key] = partition_response.high_watermark
            assert client_state[key] == partition_response.high_watermark
            if partition_response.records_bytes or partition_response.error_code:
                assert key in response_keys
        assert context.session_id == session_id
        assert cache.partitions == len(requested_model)


def test_unchanged_partitions_give_an_empty_response():
    cache = FetchSessionCache(FakeClock())
    first = opened(cache, 2)
    read = [(key, FetchedPartition(requested.partition, 0, 5, 5, 0)) for key, requested in to_read(first)]
    assert len(respond(first, read)["a"]) == 2
    again = cache.open(request((first.session_id, 1)), version=11)
    assert respond(again, read) == {}


def test_preferred_read_replica_is_sent_without_other_changes():
    cache = FetchSessionCache(FakeClock())
    context = opened(cache)
    respond(context, [(("a", 0), FetchedPartition(0, 0, 5, 5, 0))])
    context = cache.open(request((context.session_id, 1)), version=11)
    redirect = FetchedPartition(0, 0, 5, 5, 0, preferred_read_replica=2)
    assert respond(context, [(("a", 0), redirect)]) == {"a": [redirect]}


def test_partitions_just_served_come_last_next_time():
    cache = FetchSessionCache(FakeClock())
    first = opened(cache, 3)
    read = [
        (
            key,
            FetchedPartition(
                requested.partition, 0, 5, 5, 0, records_bytes=9 if requested.partition == 0 else 0
            ),
        )
        for key, requested in to_read(first)
    ]
    respond(first, read)
    again = cache.open(request((first.session_id, 1)), version=11)
    assert [index for (_, index), _ in to_read(again)] == [1, 2, 0]


def test_invalid_session_id_or_epoch_is_rejected():
    cache = FetchSessionCache(FakeClock())
    session_id = opened(cache).session_id
    unknown = session_id % EPOCH_MAX + 1
    assert cache.open(request((unknown, 1)), version=11).error_code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    assert (
        cache.open(request((session_id, 2)), version=11).error_code == ErrorCode.INVALID_FETCH_SESSION_EPOCH
    )
    assert (
        cache.open(request((session_id, 1)), version=13).error_code == ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
    )
    assert cache.open(request((session_id, 1)), version=11).error_code == 0
    assert (
        cache.open(request((session_id, 1)), version=11).error_code == ErrorCode.INVALID_FETCH_SESSION_EPOCH
    )


def test_the_epoch_wraps_to_one():
    cache = FetchSessionCache(FakeClock())
    session_id = opened(cache).session_id
    cache._sessions[session_id].epoch = EPOCH_MAX
    assert cache.open(request((session_id, EPOCH_MAX)), version=11).error_code == 0
    assert cache.open(request((session_id, 1)), version=11).error_code == 0


def test_final_epoch_ends_the_session_and_serves_in_full():
    cache = FetchSessionCache(FakeClock())
    session_id = opened(cache).session_id
    context = cache.open(request((session_id, -1), [("b", 1, 4)]), version=11)
    assert context.session_id == 0
    assert [key for key, _ in to_read(context)] == [("b", 1)]
    assert len(cache) == cache.partitions == 0


def test_sessionless_old_or_empty_fetch_creates_no_session():
    cache = FetchSessionCache(FakeClock())
    assert cache.open(request((0, -1), [("a", 0, 0)]), version=11).session_id == 0
    assert cache.open(request((0, 0), [("a", 0, 0)]), version=4).session_id == 0
    assert cache.open(request((0, 0)), version=11).session_id == 0
    assert len(cache) == 0


def test_session_keys_partitions_by_topic_id():
    cache = FetchSessionCache(FakeClock())
    context = cache.open(request((0, 0), [(UUID(int=5), 0, 0)]), version=13)
    assert [key for key, _ in to_read(context)] == [(UUID(int=5), 0)]
    assert context.session_id != 0


def test_a_full_cache_refuses_then_evicts():
    now = FakeClock()
    cache = FetchSessionCache(now, sessions_max=2)
    small, large = opened(cache, 1), opened(cache, 5)
    assert opened(cache, 9).session_id == 0, "recent sessions are not evicted"
    now.s = 100.0
    for context in (small, large):
        assert cache.open(request((context.session_id, 1)), version=11).error_code == 0
    now.s = 121.0
    assert opened(cache, 1).session_id == 0, "an old session is evicted only for a larger one"
    third = opened(cache, 2)
    assert third.session_id != 0
    assert cache.evicted_total == 1
    assert cache.open(request((small.session_id, 2)), version=11).error_code == 70
    now.s = 221.0
    assert opened(cache, 1).session_id != 0, "a long-idle session is evicted for any new one"
    assert cache.open(request((large.session_id, 2)), version=11).error_code == 70


def test_partitions_are_bounded_over_all_sessions():
    cache = FetchSessionCache(FakeClock(), partitions_max=10)
    assert opened(cache, 11).session_id == 0
    context = opened(cache, 9)
    grown = cache.open(request((context.session_id, 1), [("b", index, 0) for index in range(5)]), version=11)
    assert grown.session_id == 0
    assert len(to_read(grown)) == 14
    assert cache.partitions == 0
