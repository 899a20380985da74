"""No failed disk call loses an acknowledged record, a producer's state, a term or a vote; see `sweep`."""

import errno

import pytest

from engine.storage.recovery.swaps import Fate
from tests.engine.storage.faulty_disk import FAULTS, Fault
from tests.engine.storage.sweep.operations import OPERATIONS
from tests.engine.storage.sweep.run import sweep
from tests.support.quiet_logs import quiet_logs  # noqa: F401  # an autouse fixture

pytestmark = pytest.mark.integration


@pytest.mark.timeout(600)
@pytest.mark.parametrize("operation", OPERATIONS)
def test_each_call_of_an_operation_may_fail(operation):
    errors = {str(point): error and repr(error) for point, error in sweep(operation, FAULTS)}
    assert len(errors) >= len(FAULTS)
    assert not {point: error for point, error in errors.items() if error}


@pytest.mark.parametrize(
    ("target", "planted", "operation", "fault"),
    [
        (
            "sync_guard.SyncGuard.run",
            lambda _guard, sync, *arguments: sync(*arguments),
            "large_append",
            Fault(errno.ENOSPC),
        ),
        (
            "checkpointer.Checkpointer._pin",
            lambda *_: set(),
            "delayed_resumption",
            Fault(errno.EIO, evicts=True),
        ),
        (
            "recovery.apply.plan_swaps",
            lambda _scanner, log, _state: dict.fromkeys(log.pending_swaps, Fate.DISCARD),
            "compaction",
            Fault(errno.EMFILE),
        ),
    ],
    ids=["a failed sync is forgotten", "unsynced frames are recycled", "a committed swap is discarded"],
)
def test_the_sweep_finds_a_planted_fault(monkeypatch, target, planted, operation, fault):
    monkeypatch.setattr(f"engine.storage.{target}", planted)
    assert any(error for _, error in sweep(operation, [fault]))
