"""The timing of a simulated disk: it can stall, or sync slowly."""

import asyncio
from collections.abc import Callable
from contextvars import Context, copy_context


class Device:
    """Decides when a shard's disk jobs run. Its state outlives the shard's processes."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.is_stalled = False
        self.sync_delay_s = 0.0
        """Added to each flush of the flusher thread."""
        self._held: list[tuple[Callable[[], None], Context]] = []

    def stall(self) -> None:
        """Complete no flush and no job of any thread until `resume`. The page cache stays readable."""
        self.is_stalled = True

    def resume(self) -> None:
        self.is_stalled = False
        held, self._held = self._held, []
        for job, context in held:
            self._loop.call_soon(self.run, job, context=context)

    def run(self, job: Callable[[], None]) -> None:
        """Run `job` now, or when the stall ends if the calling process is still alive then."""
        if self.is_stalled:
            self._held.append((job, copy_context()))
        else:
            job()

    async def until_resumed(self) -> None:
        resumed = asyncio.Event()
        self.run(resumed.set)
        await resumed.wait()
