"""Short scripted schedules on a simulated cluster.

    @schedule(shards=(1, 1, 1))
    async def test_records_survive_a_kill(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(10)
        cluster.kill(0)

The safety checks run throughout. After the body, the cluster is healed and the final checks run. A failing test
prints its trace. `asyncio.sleep` takes virtual time.
"""

import itertools
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping

from engine.partition.partition import Partition
from tests.engine.storage.faulty_disk import Fault
from tests.simulation.cluster.consumer import consume
from tests.simulation.cluster.healing import FinalChecks, heal_and_check
from tests.simulation.cluster.history import History
from tests.simulation.cluster.model import Batch, KeyValue
from tests.simulation.cluster.world import Settings, World

NO_BALANCERS = {"enable_leader_balancer": False, "partition_autobalancing_mode": "off"}


def schedule(*, seeds: Iterable[int] = range(3), **settings: object) -> Callable:
    """Make a test of an async function that takes a `Script`. It runs once for each seed, which varies the timing.

    `settings` are fields of `Settings`. The balancers move nothing unless `properties` is given.
    """

    def decorate(body: Callable[[Script], Awaitable[None]]) -> Callable[[], None]:
        def test() -> None:
            for seed in seeds:
                run_script(body, seed, **settings)

        return test

    return decorate


def run_script(body: Callable[[Script], Awaitable[None]], seed: int = 0, **settings: object) -> World:
    """Run one schedule and the final checks; for parametrized tests."""
    world = World(seed, Settings(**{"properties": NO_BALANCERS, **settings}), traced=True)

    async def main() -> None:
        await body(Script(world))
        await heal_and_check(world)

    world.trace(f"seed {seed}")
    world.run(main)
    return world


class Script:
    """The steps of a schedule, on a topic of one partition. A request that is not acknowledged fails the test.

    `admin` has further requests, and the same ones for schedules that expect a refusal.
    """

    def __init__(self, world: World) -> None:
        self.world = world
        self.admin = world.admin
        self._numbers = itertools.count()

    # State.

    @property
    def history(self) -> History:
        return next(iter(self.world.histories.values()))

    def replica(self, node: int) -> Partition | None:
        return self.history.replica(self.world.shards[node])

    async def until(self, condition: Callable[[], object]) -> None:
        await self.world.until(condition, "the schedule's condition does not hold")

    async def leader(self) -> int:
        """Wait for a single leader, and return its node id."""
        await self.world.until(lambda: len(self.history.leaders()) == 1, "no leader")
        return self.history.leaders()[0].node

    async def settle(self) -> None:
        """Wait until the move has ended and all replicas have the leader's log."""

        def has_converged() -> bool:
            self.world.faults.forget_refilled()
            return FinalChecks(self.world, self.history).has_converged()

        await self.world.until(has_converged, "no convergence")

    # Clients.

    async def produce(self, count: int = 1) -> None:
        """Write `count` batches of one record, each with a new key."""
        for number in itertools.islice(self._numbers, count):
            await self.send(Batch(((b"key%d" % number, b"value"),)))

    async def send(self, batch: Batch) -> None:
        """Write any batch or transaction marker, and retry until it is acknowledged."""
        task = self.world.spawn(self.history.producers.deliver(batch))
        await self.world.until(task.done, "no progress")
        assert task.result()

    async def consume(self) -> dict[int, KeyValue]:
        """Return the leader's committed records by offset."""
        return consume(self.replica(await self.leader()), 1 << 20)[0]

    # The operator.

    async def create_topic(
        self, replicas: tuple[int, ...], configs: Mapping[str, object] | None = None
    ) -> None:
        assert await self.admin.create_topic(configs or {}, assignments=((0, replicas),))

    async def move(self, *replicas: int) -> None:
        assert await self.admin.move(self.history, replicas)

    async def cancel(self) -> None:
        assert await self.admin.move(self.history, None)

    async def trim(self, offset: int) -> None:
        await self.leader()
        assert await self.admin.trim(self.history, offset)

    async def transfer(self, node: int) -> None:
        assert await self.admin.transfer(self.history.log_id, await self.leader(), node)
        await self.until(lambda: self.history.leaders() == [self.world.shards[node]])

    async def unsafe_recover(self, *nodes: int) -> None:
        assert await self.admin.unsafe_recover(self.history, nodes)

    # Processes and machines.

    async def start(self, *nodes: int) -> None:
        """Start brokers, and wait until they serve clients, which needs a majority of the controller."""
        shards = [self.world.shards[node] for node in nodes]
        for shard in shards:
            shard.start()
        await self.world.until(lambda: all(shard.cluster for shard in shards), "no start")

    async def stop(self, *nodes: int) -> None:
        for node in nodes:
            await self.world.shards[node].stop()

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.world.shards[node].kill()

    def power_cut(self, *hosts: int) -> None:
        for host in hosts:
            self.world.faults.power_cut(host)

    def lose_host(self, host: int) -> None:
        self.world.faults.lose_host(host)

    # Links and disks.

    def cut(self, nodes: Collection[int], others: Collection[int] | None = None) -> None:
        """Break the links between `nodes` and `others`, by default all remaining nodes."""
        self.world.faults.set_links(nodes, others, broken=True)

    def reconnect(self) -> None:
        self.world.faults.heal_network()

    def stall(self, *nodes: int) -> None:
        """Complete no flush or other disk job of these brokers until `resume`, even across a restart."""
        for node in nodes:
            self.world.faults.stall(self.world.shards[node])

    def resume(self, *nodes: int) -> None:
        for node in nodes:
            self.world.faults.resume(self.world.shards[node])

    def slow_syncs(self, node: int, delay_s: float) -> None:
        """Add `delay_s` to each of the broker's flushes; 0 ends the fault."""
        self.world.faults.slow_syncs(self.world.shards[node], delay_s)

    def inject(self, node: int, fault: Fault, skip: int = 0) -> None:
        """Fail disk calls of the running broker after `skip` more, at most until `heal_disks`."""
        self.world.faults.inject(self.world.shards[node], fault, skip)

    def heal_disks(self) -> None:
        self.world.faults.heal_disks()

    def lose_files(self, node: int, kind: str) -> None:
        """Remove the partition's "log", or kill the broker and remove its "wal", "checkpoint" or "metadata"."""
        if kind == "log":
            self.world.faults.lose_log(self.world.shards[node], self.history)
        else:
            self.world.faults.lose_shared_files(self.world.shards[node], kind)

    async def back_up(self, node: int) -> None:
        assert await self.world.faults.back_up(self.world.shards[node])

    def restore(self, node: int) -> None:
        """Kill the broker, and replace its disk with the backup."""
        self.world.faults.restore(self.world.shards[node])
