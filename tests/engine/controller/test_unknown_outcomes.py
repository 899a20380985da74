"""A command's error says whether any of its attempts may have reached the log."""

import asyncio
import itertools
from types import SimpleNamespace

import pytest

from engine.admin.errors import reason_of
from engine.controller import leader_route
from engine.controller.errors import (
    ControllerBusy,
    ControllerError,
    ControllerLogRefused,
    ControllerTimeout,
    ControllerUnavailable,
    LeadershipLost,
    NotController,
)
from engine.controller.leader_route import LeaderRoute
from engine.controller.writer import APPEND_BYTES_MAX, Writer
from tests.engine.controller.test_retries import COMMANDS, cluster
from tests.support.virtual_time import run_virtually

UNKNOWN = (LeadershipLost, ControllerTimeout, ControllerUnavailable)
CERTAIN = (NotController, ControllerBusy, ControllerLogRefused)
SEQUENCES = [
    (*retried, last)
    for length in range(3)
    for retried in itertools.product((NotController, LeadershipLost), repeat=length)
    for last in (*UNKNOWN, *CERTAIN)
]
"""The errors of successive attempts. The last one repeats until the deadline."""


async def submit(state, command, sequence, *, is_leader):
    """Return the command's error, and the kinds of error that its attempts had."""
    raised = []

    async def attempt(*_):
        raised.append(sequence[min(len(raised), len(sequence) - 1)])
        raise raised[-1]("failed")

    route = LeaderRoute(
        log=SimpleNamespace(leading=is_leader, leader=1),
        state=state,
        writer=SimpleNamespace(submit=attempt, broken=None),
        applier=None,
        is_unreachable=lambda _: False,
        is_visible_anyway=lambda _: False,
        leader_ahead=lambda: None,
    )
    route.remote = SimpleNamespace(submit=attempt)
    with pytest.raises(ControllerError) as caught:
        await route.submit(command, 1_000)
    return caught.value, raised


@pytest.mark.parametrize("is_leader", [True, False])
@pytest.mark.parametrize("command", COMMANDS.values(), ids=COMMANDS)
def test_an_unknown_attempt_is_never_reported_as_a_refusal(brokers, monkeypatch, command, is_leader):
    monkeypatch.setattr(leader_route, "RETRY_S", 0.2)
    state = cluster(brokers)

    async def check(_loop):
        for sequence in SEQUENCES:
            error, raised = await submit(state, command, sequence, is_leader=is_leader)
            is_unknown = any(kind in UNKNOWN for kind in raised)
            assert reason_of(error) == ("OUTCOME_UNKNOWN" if is_unknown else ""), raised

    run_virtually(check)


def test_a_refusal_after_the_first_batch_is_not_certain():
    results = [0, NotController("not the leader")]

    async def append(_):
        if isinstance(result := results.pop(0), Exception):
            raise result
        return result

    writer = SimpleNamespace(_append=append, _applier=SimpleNamespace(wait=lambda _: asyncio.sleep(0)))
    with pytest.raises(LeadershipLost, match="a part of the change was applied"):
        asyncio.run(Writer._write(writer, [(b"", bytes(APPEND_BYTES_MAX))] * 2))
