"""Puts the simulated brokers of one cluster into states that limit their service, and ends those states."""

import asyncio
import errno
from dataclasses import replace
from enum import StrEnum, auto

from engine.node import shard
from engine.partition.manager import CONTROLLER_LOG_ID
from tests.simulation.cluster.loop import CURRENT
from tests.simulation.features.cluster import Cluster, until
from tests.simulation.features.environment import Environment

MIN_FREE_BYTES = 1 << 30
WRITING_CALLS = (
    "write", "write_durable", "sync", "sync_directory", "truncate", "make_directory", "rename", "unlink",
    "remove_tree",
)  # fmt: skip


class State(StrEnum):
    HEALTHY = auto()
    STARTING = auto()
    """Restarted after a kill, and held just before its Kafka listener opens."""
    FULL = auto()
    """Writes fail with ENOSPC until `delete_ballast`. Then half of `storage_min_free_bytes` is free."""
    FAILING = auto()
    """Every write and sync fails with EIO."""
    FENCED = auto()
    """Its controller log receives nothing. That fences it if the other two form a majority."""
    DOWN = auto()


class BrokerStates(Environment):
    """An environment with a cluster of three, whose brokers each have a `State`."""

    def __init__(self, seed, *, traced):
        super().__init__(seed, traced=traced)
        self.cluster = Cluster("broker", self, 3)
        self.states = (State.HEALTHY,) * 3
        self._has_ended = asyncio.Event()
        self._starts = []
        self._has_ballast = True
        self.disk.free_bytes = lambda _: MIN_FREE_BYTES // 2 if self._is(State.FULL) else 100 * MIN_FREE_BYTES
        for name in WRITING_CALLS:
            setattr(self.disk, name, self._fallible(name, getattr(self.disk, name)))

    def nodes(self, *states):
        return [node for node, state in enumerate(self.states) if state in states]

    async def lead_controller(self, node):
        def has_moved():
            leader = self.cluster.controller()
            if leader.node != node:
                leader.run(leader.cluster.reconciler.transfer, CONTROLLER_LOG_ID, node)
            return leader.node == node

        await until(has_moved, f"broker {node} does not lead the controller")

    async def begin(self, states):
        """Begin all states at once. Broker 0 leads the controller until then, unless it is to be fenced."""
        await self.lead_controller(min(range(3), key=lambda node: states[node] is State.FENCED))
        self.trace(f"== {', '.join(states)}")
        self.states, brokers = states, self.cluster.brokers
        for node in self.nodes(State.FENCED):
            brokers[node].cluster.groups.admits_controller_message = lambda *_: self._has_ended.is_set()
        for node in self.nodes(State.STARTING, State.DOWN):
            brokers[node].kill()
        self._restart(State.STARTING)
        for node in self.nodes(State.FULL):
            await brokers[node].run(self.loop.create_task, brokers[node].cluster._storage.space.refresh())

    def delete_ballast(self):
        self._has_ballast = False

    async def end(self):
        """End the faults. Only the brokers that are down are started."""
        self.trace("== the faults end")
        self._restart(State.DOWN)
        self.states = (State.HEALTHY,) * 3
        self._has_ended.set()
        await asyncio.gather(*self._starts)

    def _restart(self, state):
        self._starts += [asyncio.create_task(self.cluster.start([node])) for node in self.nodes(state)]

    def _is(self, state):
        return self.states[CURRENT.get().node] is state

    def _fallible(self, name, call):
        def checked(*arguments):
            if self._is(State.FAILING):
                raise OSError(errno.EIO, "Input/output error")
            if self._is(State.FULL) and self._has_ballast and name in ("write", "write_durable"):
                raise OSError(errno.ENOSPC, "No space left on device")
            return call(*arguments)

        return checked

    def _replacements(self):
        replacements, start_kafka = super()._replacements(), shard.start_kafka
        storage_config = replacements["engine.node.shard.storage_config"]

        async def start_kafka_later(*arguments):
            if self._is(State.STARTING):
                await self._has_ended.wait()
            return await start_kafka(*arguments)

        return replacements | {
            "engine.node.shard.start_kafka": start_kafka_later,
            "engine.node.shard.storage_config": lambda *arguments: replace(
                storage_config(*arguments), min_free_bytes=MIN_FREE_BYTES
            ),
            "tests.simulation.features.brokers.REQUEST_TIMEOUT_S": 300,  # also limits a start
        }
