"""The order of chained Produce hooks."""

from unittest.mock import Mock

import pytest

from engine.kafka.hooks import chain_hooks


def test_inactive_hooks_are_left_out() -> None:
    hook = Mock()
    assert chain_hooks(None, None) is None
    assert chain_hooks(hook, None) is chain_hooks(None, hook) is hook


@pytest.mark.parametrize("first_defers", [False, True])
@pytest.mark.parametrize("second_defers", [False, True])
def test_second_hook_waits_for_the_first(*, first_defers: bool, second_defers: bool) -> None:
    first, second, append = Mock(), Mock(), Mock()
    first.begin.return_value, second.begin.return_value = first_defers, second_defers
    assert chain_hooks(first, second).begin("call", "request", append) == (first_defers or second_defers)
    if first_defers:
        second.begin.assert_not_called()
        _, _, resume = first.begin.call_args.args
        resume()
    second.begin.assert_called_once_with("call", "request", append)
    assert append.called == (first_defers and not second_defers)
