"""The decision that a broker is unfit to lead, its successors, and its healthy period."""

import pytest

from engine.controller.balancer.relapses import ENDED_S, FORGET_ONE_S, Relapses
from engine.raft.fitness import Fitness, Unfit, judge, rounded_ms
from engine.storage.sync_monitor import SyncTimes


@pytest.mark.parametrize(
    ("times", "peers_ms", "is_full", "cause"),
    [
        (SyncTimes(), [1, 1], False, None),
        (SyncTimes(), [1, 1], True, Unfit.DISK_FULL),
        (SyncTimes(waiting_ms=1500, expected_ms=1500), [1, 1], False, None),
        (SyncTimes(waiting_ms=2000), [], True, Unfit.SYNC_OVERDUE),
        (SyncTimes(fastest_ms=99), [1, 1], False, None),
        (SyncTimes(fastest_ms=100), [1, 1], False, Unfit.SYNCS_SLOW),
        (SyncTimes(fastest_ms=390), [99, 99], False, None),
        (SyncTimes(fastest_ms=110), [20, 110], False, None),
        (SyncTimes(fastest_ms=390), [], False, None),
    ],
)
def test_judgement(times, peers_ms, is_full, cause):
    assert judge(times, list(map(rounded_ms, peers_ms)), is_full=is_full) is cause


def test_successors_are_ranked_by_fitness():
    fitness = Fitness(unfit={0: {"sync_overdue"}, 1: {"a later cause"}}, recovering={0, 1, 2})
    assert [fitness.fittest(range(count)) for count in range(6)] == [[], [0], [1], [2], [3], [3, 4]]


@pytest.mark.parametrize(
    ("cause", "relief"), [(Unfit.SYNC_OVERDUE, [3, 4]), (Unfit.DISK_FULL, [2, 3, 4]), (Unfit.SYNCS_SLOW, [3])]
)
def test_only_a_better_broker_relieves_an_unfit_one(cause, relief):
    fitness = Fitness(
        unfit={0: {cause}, 1: {Unfit.DISK_FULL}, 4: {Unfit.SYNCS_SLOW}},
        sync_ms={0: 1600, 1: 0, 2: 800, 3: 25, 4: 100},
    )
    assert [node for node in range(6) if fitness.can_relieve(0, node)] == relief


def test_leadership_moves_only_towards_more_service():
    causes = [{Unfit.STARTING}, {Unfit.FENCED, Unfit.DISK_FULL}, {Unfit.DISK_FULL}]
    fitness = Fitness(unfit=dict(enumerate(causes)), sync_ms=dict.fromkeys(range(4), 0))
    for leader in range(3):
        assert [node for node in range(4) if fitness.can_relieve(leader, node)] == [*range(leader + 1, 4)]
        assert fitness.fittest(range(leader + 1)) == [leader]


@pytest.mark.parametrize("cause", [Unfit.FENCED, Unfit.STARTING])
def test_another_cause_does_not_hide_a_full_disk(cause):
    fitness = Fitness(node=0)
    fitness.update({0: {Unfit.DISK_FULL}, 1: {cause, Unfit.DISK_FULL}, 2: {cause}, 3: set()})
    assert [node for node in range(4) if fitness.stores_records(node)] == [2, 3]
    assert (fitness.full_nodes, set(fitness.unfit)) == ({1}, {0, 1, 2})


def test_healthy_period_doubles_up_to_a_limit_and_decays():
    relapses = Relapses()

    def period_after_failure(now):
        relapses.observe(now, is_healthy=False)
        relapses.observe(now + ENDED_S, is_healthy=True)
        return next(seconds for seconds in range(1000) if not relapses.is_recovering(now + seconds))

    assert [period_after_failure(10 * turn) for turn in range(8)] == [5, 10, 20, 40, 80, 160, 320, 320]
    assert period_after_failure(70 + 3 * FORGET_ONE_S) == 80
    assert period_after_failure(100 * FORGET_ONE_S) == 5
