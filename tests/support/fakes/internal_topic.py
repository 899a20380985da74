"""An internal topic in memory, for tests of the runtime, of coordinators and of the handlers."""

import asyncio
from collections.abc import Callable, Sequence

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.wire.error_codes import ErrorCode


class FakeLogError(OperatingError):
    """An error that tests inject into `FakeLog`."""

    def __init__(self, code: ErrorCode) -> None:
        super().__init__(code.name)
        self.code = code


class FakeLog:
    """An in-memory `RecordLog` whose appends can be blocked or made to fail."""

    def __init__(self) -> None:
        self.leader_epoch = 0
        self.records: list[tuple[bytes | None, bytes | None]] = []
        self.appends: list[int] = []
        self.failure: Exception | None = None
        self.gate = asyncio.Event()
        self.gate.set()
        self._commits = TaskSet()

    def start_append(
        self, records: Sequence[tuple[bytes | None, bytes | None]], done: Callable[[Exception | None], None]
    ) -> None:
        async def commit() -> None:
            await asyncio.sleep(0)
            await self.gate.wait()
            if self.failure is None:
                self.records += records
                self.appends.append(len(records))
            done(self.failure)

        self._commits.spawn(commit())

    async def replay(self):
        if self.failure is not None:
            raise self.failure
        for offset, (key, value) in enumerate(self.records):
            yield [(offset, key, value, 0)]


class FakeTopic:
    """An in-memory `InternalTopic`, as seen by one broker."""

    name = "__internal"

    def __init__(self, partitions: int = 3, *, exists: bool = False) -> None:
        self.logs = [FakeLog() for _ in range(partitions)]
        self.listeners: list[Callable[[int], None]] = []
        self.exists = exists
        self.creations = 0
        self.refusal: OperatingError | None = None
        self.led_elsewhere = False

    def partition_count(self) -> int | None:
        return len(self.logs) if self.exists else None

    async def create(self) -> int:
        await asyncio.sleep(0)
        if self.refusal is not None:
            raise self.refusal
        if not self.exists:
            self.creations += 1
        self.exists = True
        return len(self.logs)

    def open(self, partition: int) -> FakeLog | None:
        return None if self.led_elsewhere else self.logs[partition]

    def on_leadership(self, listener: Callable[[int], None]) -> None:
        self.listeners.append(listener)

    def seen_by_another_broker(self) -> FakeTopic:
        """Return another broker's view of the same logs, in which it leads no partition yet."""
        other = FakeTopic(exists=True)
        other.logs, other.led_elsewhere = self.logs, True
        return other

    def lose_leadership(self) -> None:
        """Move the leadership of every partition to another broker."""
        self._lead(False)

    def gain_leadership(self) -> None:
        """Make this broker the leader of every partition, in a new epoch."""
        for log in self.logs:
            log.leader_epoch += 1
        self._lead(True)

    def _lead(self, leads: bool) -> None:
        self.led_elsewhere = not leads
        for partition in range(len(self.logs)):
            for listener in self.listeners:
                listener(partition)
