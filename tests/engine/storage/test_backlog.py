"""The bounds of a `Backlog`: on the wait of a log, and on the visits of a round."""

from hypothesis import given
from hypothesis import strategies as st

from engine.base.agenda import ChangeFeed
from engine.storage.backlog import BYTES_PER_VISIT, ROUNDS_MAX, VISITS_MIN, Backlog


@given(st.lists(st.builds(range, st.integers(0, 2000), st.integers(0, 2000)), max_size=25))
def test_every_change_is_visited_once_and_in_time(rounds):
    feed, waiting = ChangeFeed(), {}
    backlog = Backlog(feed.subscribe(), lambda: 0)
    for number, changed in enumerate([*rounds, *[()] * ROUNDS_MAX]):
        for log in changed:
            feed.add(log)
            waiting.setdefault(log, number)
        for log in backlog.take_round():
            assert number - waiting.pop(log) < ROUNDS_MAX
    assert not waiting


def test_few_logs_do_not_wait():
    backlog = Backlog(lambda: range(VISITS_MIN), lambda: 0)
    assert backlog.take_round() == list(range(VISITS_MIN))


def test_visits_to_many_logs_follow_the_bytes_written():
    written = 0
    backlog = Backlog(lambda: range(1000), lambda: written)
    assert {len(backlog.take_round()) for _ in range(3 * ROUNDS_MAX)} == {1000 // ROUNDS_MAX}
    written += 700 * BYTES_PER_VISIT
    assert [len(backlog.take_round()) for _ in range(2)] == [700, 1000 // ROUNDS_MAX]
    assert len(backlog.take_all()) == 1000
