"""The division of the open-file limit, in a model of a process."""

import asyncio
import errno

import pytest

from engine.net import descriptors
from engine.net.descriptors import DescriptorBudget, Priority

LIMIT = 1024


class Process:
    """A file cache that is as full as it may be, and other descriptors."""

    def __init__(self, in_use: int = 0) -> None:
        self.others = 30
        self.in_use = in_use
        self.open_count = 512
        self.budget = DescriptorBudget(lambda: LIMIT, lambda: self.others + self.open_count)

    def limit_to(self, count: int) -> None:
        self.open_count = max(min(count, 512), self.in_use)

    def fill(self, priority: Priority) -> int:
        before = self.others
        while self.budget.admit(priority):
            self.others += 1
            assert self.others + self.open_count <= LIMIT - 32
        return self.others - before


@pytest.mark.parametrize("duty", [float("inf"), 1e-12], ids=["counted", "estimated"])
@pytest.mark.parametrize(("in_use", "clients"), [(0, 898), (400, 522)])
def test_cache_yields_to_clients_and_clients_to_peers(monkeypatch, duty, in_use, clients):
    monkeypatch.setattr(descriptors, "COUNTING_DUTY", duty)

    async def run():
        process = Process(in_use)
        process.budget.start(process)
        assert [process.fill(priority) for priority in Priority] == [clients, 16, 24]
        process.others = 30
        process.budget.rebalance()
        assert process.open_count == 512
        assert process.fill(Priority.CLIENT) == clients
        await process.budget.stop()

    asyncio.run(run())


@pytest.mark.parametrize(("code", "is_admitted"), [(errno.EMFILE, False), (errno.ENOENT, True)])
def test_descriptors_cannot_be_counted(code, is_admitted):
    def count() -> int:
        raise OSError(code, "injected")

    async def run():
        budget, cache = DescriptorBudget(lambda: LIMIT, count), Process(in_use=512)
        budget.start(cache)
        assert budget.admit(Priority.PEER) == is_admitted
        await budget.stop()

    asyncio.run(run())
