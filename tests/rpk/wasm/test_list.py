"""Tests of the hints that `rpk transform list` and `resume` print for failed and paused transforms."""

import pytest

from tests.support.fakes.admin import FakeAdmin

ERRORED = {"partition": 0, "status": "errored", "lag": 4, "error": "SyntaxError: no", "offset": 2, "line": 3}
INACTIVE = {"partition": 0, "status": "inactive", "lag": 1}
RUNNING = {"partition": 0, "status": "running", "lag": 0}


def admin_with(*transforms):
    listed = [
        {"name": name, "input_topic": "in", "status": [status], "is_paused": status is INACTIVE}
        for name, status in transforms
    ]
    return FakeAdmin(lambda *_: listed)


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_resume_skips_deleted_input_only_after_a_confirmation(invoke, monkeypatch, is_confirmed):
    changes = []

    def respond(_path, body, _address):
        if not body:
            return [{"name": "mask", "input_topic": "in", "status": [ERRORED]}]
        changes.append(body)
        return gaps

    gaps = {"deleted_input": ["offsets 0 to 4 of in/0"]}
    monkeypatch.setattr("rpk.wasm.resume.connect", lambda _: FakeAdmin(respond))
    monkeypatch.setattr("rpk.wasm.resume.connect_to", lambda *_, dry_run: FakeAdmin(lambda *_: gaps))
    result = invoke("transform", "resume", "mask", *["--yes"] * is_confirmed)
    assert result.status == (0 if is_confirmed else 2)
    assert changes == [{"is_paused": False, "skip_deleted_input": True}] * is_confirmed
    assert "offsets 0 to 4 of in/0" in result.stderr


def test_list_prints_hints_for_failed_and_paused_transforms(invoke, monkeypatch):
    monkeypatch.setattr(
        "rpk.wasm.list.connect", lambda _: admin_with(("bad", ERRORED), ("good", RUNNING), ("held", INACTIVE))
    )
    result = invoke("transform", "list")
    assert result.status == 0
    assert result.stderr.splitlines() == [
        "warning: bad stopped at in/0 offset 2, line 3: SyntaxError: no",
        "held is paused: rpk transform resume held",
        "a transform that failed on a record retries automatically, and immediately after rpk transform deploy",
    ]
    monkeypatch.setattr("rpk.wasm.list.connect", lambda _: admin_with(("good", RUNNING)))
    assert invoke("transform", "list").stderr == ""
