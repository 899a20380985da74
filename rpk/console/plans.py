"""Plans that await confirmation, and the results of those that were applied. Event loop only."""

import asyncio
import secrets
import time
from collections.abc import Callable
from typing import NamedTuple

from rpk.console.access import Session
from rpk.console.call import Json, Plan
from rpk.out.errors import OperationFailed

VALID_S = 600
PLANS_MAX = 200
BYTES_MAX = 16 << 20
RESULT_S = 600
"""How long after the end of a change a retry still gets its result."""
RESULTS_MAX = 1000
"""It exceeds the number of changes that can run at once, so there is always a finished one to drop."""


class _Pending(NamedTuple):
    plan: Plan
    owner: tuple[Session, object]
    size_bytes: int
    expires_s: float


class _Started(NamedTuple):
    result: asyncio.Future[Json]
    owner: tuple[Session, object]


class Plans:
    """The plans of all sessions. Each is applied once, and only by its session and on its cluster."""

    def __init__(self) -> None:
        self._pending: dict[str, _Pending] = {}
        self._started: dict[str, _Started] = {}

    def add(self, plan: Plan, session: Session, cluster: object, size_bytes: int) -> str:
        """Keep a plan, dropping the oldest ones beyond the bounds, and return its id."""
        while self._pending and (
            len(self._pending) >= PLANS_MAX
            or sum(each.size_bytes for each in self._pending.values()) + size_bytes > BYTES_MAX
        ):
            del self._pending[next(iter(self._pending))]
        plan_id = secrets.token_urlsafe(16)
        self._pending[plan_id] = _Pending(plan, (session, cluster), size_bytes, time.monotonic() + VALID_S)
        return plan_id

    async def apply(
        self, plan_id: str, session: Session, cluster: object, start: Callable[[Plan], asyncio.Future[Json]]
    ) -> Json:
        """Start a plan unless an earlier request has, and return its result or raise its error.

        If `start` raises, the plan remains pending. Raises OperationFailed if the plan is unknown or expired.
        """
        owner, pending = (session, cluster), self._pending.get(plan_id)
        if pending is not None and pending.owner == owner and pending.expires_s > time.monotonic():
            self._keep(plan_id, _Started(start(pending.plan), owner))
            del self._pending[plan_id]
        started = self._started.get(plan_id)
        if started is None or started.owner != owner:
            raise OperationFailed(
                "the plan has expired, or the console was restarted",
                hint="if you chose Apply before, check whether the change was made; otherwise review it again",
                name="PLAN_EXPIRED",
            )
        await asyncio.wait([started.result])  # a canceled request must not cancel the change
        return started.result.result()

    def _keep(self, plan_id: str, started: _Started) -> None:
        if len(self._started) >= RESULTS_MAX:
            del self._started[next(key for key, each in self._started.items() if each.result.done())]
        self._started[plan_id] = started
        # A timer, because a result can hold a generated password.
        started.result.add_done_callback(
            lambda result: result.get_loop().call_later(RESULT_S, self._started.pop, plan_id, None)
        )
