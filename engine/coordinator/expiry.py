"""Delays a coordinator's periodic expiry until the broker's metadata is confirmed as current (ADR 66)."""

from collections.abc import Awaitable, Callable
from functools import partial

from engine.base.tasks import BackgroundTask
from engine.coordinator.shard import ExpiringShard


class ConfirmedExpiry[ShardT: ExpiringShard]:
    """The due expiries of one coordinator. One that is not confirmed waits for its next interval. Loop thread only."""

    def __init__(
        self,
        confirm: Callable[[], Awaitable[bool]] | None,
        step_all: Callable[[Callable[[ShardT], None]], None],
    ) -> None:
        """`confirm` is None without a cluster. `step_all` runs a step on each shard that is serving."""
        self._confirm = confirm
        self._step_all = step_all
        self._due: dict[ShardT, int] = {}
        self._task = BackgroundTask(self._run, "coordinator expiry")
        self.stop = self._task.stop

    def guard(self, shard: ShardT) -> ShardT:
        """Make the shard's expiry wait for a confirmation, and return the shard."""
        if self._confirm is not None:
            shard.on_expiry_due = partial(self._request, shard)
        return shard

    def _request(self, shard: ShardT, now_ms: int) -> None:
        self._due[shard] = now_ms
        self._task.start()

    async def _run(self) -> None:
        assert self._confirm is not None
        while self._due:
            due, self._due = self._due, {}
            if await self._confirm():
                self._step_all(partial(_expire_if_due, due))


def _expire_if_due[ShardT: ExpiringShard](due: dict[ShardT, int], shard: ShardT) -> None:
    if shard in due:
        shard.expire(due[shard])
