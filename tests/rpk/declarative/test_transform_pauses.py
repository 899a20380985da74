"""Applying a file resumes only a paused transform: resuming another would skip its deleted input."""

from unittest.mock import MagicMock

import pytest

from rpk.declarative import executor
from rpk.declarative.state import Transform
from rpk.declarative.steps import UPDATE, Step


@pytest.mark.parametrize(
    ("code", "paused", "requests"), [(b"new", False, []), (b"new", True, [True]), (None, False, [False])]
)
def test_new_code_is_deployed_without_a_resume(monkeypatch, code, paused, requests):
    connection = MagicMock()
    transforms = connection.__enter__.return_value.transforms
    transforms.deploy.return_value = None
    monkeypatch.setattr(executor.Executor, "_admin", lambda _self: connection)
    step = Step("transforms", UPDATE, "mask", payload=Transform({}, paused, code=code))
    assert list(executor.Executor(None).results([step])) == [(step, None)]
    assert [call.kwargs["paused"] for call in transforms.set_paused.call_args_list] == requests
