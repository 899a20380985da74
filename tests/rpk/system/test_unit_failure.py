"""The cases of `unit_failure` that depend on timing. tests/servers/test_service.py has the others, with real systemd."""

import pytest

from rpk.system import unit_failure

EXITED = {
    "ActiveState": "activating",
    "Result": "exit-code",
    "ExecMainCode": "1",
    "ExecMainStartTimestampMonotonic": "5",
}


def diagnose(*states):
    remaining = list(states)

    def show(_unit, *names):
        state = remaining.pop(0) if len(remaining) > 1 else remaining[0]
        return {name: state.get(name, "") for name in names}

    return unit_failure.diagnose("a.service", show, "install")


def test_the_reason_is_found_during_the_next_attempt(monkeypatch):
    monkeypatch.setattr(unit_failure, "POLL_S", 0)
    attempt = {"ActiveState": "activating", "SubState": "start-pre", "NRestarts": "2", "Result": "success"}
    failure = diagnose(attempt, attempt, attempt | {"SubState": "start"}, EXITED | {"ExecMainStatus": "228"})
    assert failure.cause == "systemd could not set up the process: status 228"


@pytest.mark.parametrize(
    "state",
    [
        EXITED | {"ExecMainStatus": "1"},
        EXITED | {"ActiveState": "deactivating", "Result": "watchdog", "ExecMainCode": "0"},
        EXITED | {"ActiveState": "inactive", "Job": "7", "ExecMainStatus": "216"},
        {"ActiveState": "inactive", "ConditionResult": "no", "ConditionTimestampMonotonic": "0"},
    ],
    ids=["own error", "hung", "start queued", "never started"],
)
def test_systemd_is_not_blamed_for_other_states(state):
    assert diagnose(state) is None
