"""An operator's requests, made on a broker as the Admin API and Kafka handlers make them."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING
from uuid import UUID

from engine.admin.services.state import KAFKA_NAMESPACE, TIMEOUT_MS
from engine.base.errors import ChangeRefused, OperatingError
from engine.controller.decisions.commands import (
    ConfigChange,
    ConfigOperation,
    NewPartitions,
    NewTopic,
    ReplicaMove,
    TopicConfigChanges,
)
from engine.controller.runtime import Controller
from engine.controller.writer import SNAPSHOT_AFTER_RECORDS
from engine.partition.errors import PartitionError
from tests.simulation.cluster.history import TOPIC, History
from tests.simulation.cluster.loop import CURRENT
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World


class Admin:
    """Each method returns whether the request was acknowledged. One that was not may still take effect."""

    def __init__(self, world: World) -> None:
        self._world = world

    async def request(
        self, name: str, handle: Callable[[Shard], Awaitable[object]], shards: Sequence[Shard] | None = None
    ) -> bool:
        """Run `handle` in the process of one of `shards`, by default of any broker that serves clients."""
        world = self._world
        shards = [shard for shard in world.ready() if shards is None or shard in shards]
        if not shards:
            return False
        shard = world.random.choice(shards)
        cluster = shard.cluster

        async def serve() -> bool:
            if shard.cluster is not cluster:
                return False
            try:
                await handle(shard)
            except (ChangeRefused, OperatingError, PartitionError) as error:
                world.trace(f"{name}: failed: {error}")
                return False
            world.trace(f"{name}: acknowledged")
            return True

        world.trace(f"{name}: sent to {shard}")
        task = shard.process.run(world.loop.create_task, serve())
        await world.until(lambda: task.done() or shard.cluster is not cluster, f"no response: {name}")
        return task.done() and not task.cancelled() and task.exception() is None and task.result()

    async def _command(
        self, name: str, method: Callable, item: object, shards: Sequence[Shard] | None = None
    ) -> bool:
        async def handle(shard: Shard) -> None:
            (outcome,) = await method(shard.cluster.controller, [item], timeout_ms=TIMEOUT_MS)
            if outcome.error:
                raise ChangeRefused(400, outcome.message)

        return await self.request(name, handle, shards)

    # The topic.

    async def create_topic(self, configs: Mapping[str, object], **placement: object) -> bool:
        """`placement` has fields of `NewTopic`."""
        topic_id = UUID(int=self._world.random.getrandbits(128))
        texts = tuple((name, str(value).lower()) for name, value in configs.items())
        topic = NewTopic(name=TOPIC, topic_id=topic_id, configs=texts, **placement)
        return await self._command(f"create {placement} {configs}", Controller.create_topics, topic)

    async def delete_topic(self) -> bool:
        return await self._command("delete the topic", Controller.delete_topics, TOPIC)

    async def add_partition(self) -> bool:
        more = NewPartitions(name=TOPIC, count=len(self._world.histories) + 1)
        return await self._command("add a partition", Controller.create_partitions, more)

    async def set_config(self, name: str, value: object, shards: Sequence[Shard] | None = None) -> bool:
        change = ConfigChange(name=name, operation=ConfigOperation.SET, value=str(value).lower())
        changes = TopicConfigChanges(name=TOPIC, changes=(change,))
        return await self._command(f"set {name}={value}", Controller.alter_topic_configs, changes, shards)

    # Partitions.

    async def move(self, history: History, replicas: tuple[int, ...] | None) -> bool:
        """Move the partition; None cancels its move."""
        name = f"cancel the move of {history}" if replicas is None else f"move {history} to {replicas}"
        move = ReplicaMove(topic=TOPIC, partition=history.index, replicas=replicas)
        return await self._command(name, Controller.move_replicas, move)

    async def transfer(self, log_id: int, leader: int, target: int | None) -> bool:
        async def handle(shard: Shard) -> None:
            shard.cluster.balancer_requests.mute_leader_balancer(log_id)
            if reason := await shard.cluster.peer_requests.transfer(log_id, leader, target):
                raise ChangeRefused(503, reason)

        return await self.request(f"transfer log {log_id} from {leader} to {target}", handle)

    async def trim(self, history: History, offset: int) -> bool:
        async def handle(shard: Shard) -> None:
            if shard not in history.leaders():
                raise ChangeRefused(503, "not the leader")
            partition = history.replica(shard)
            history.requested_trim = max(history.requested_trim, offset)
            await shard.cluster.partitions.delete_records(partition, offset)
            if CURRENT.get().alive:
                history.trims.append((offset, partition.leader_epoch))

        return await self.request(f"trim {history} to {offset}", handle, history.leaders())

    async def unsafe_recover(self, history: History, nodes: Collection[int]) -> bool:
        """Run `unsafe-recover --from-nodes` for this partition, if its plan lists it."""

        async def handle(shard: Shard) -> None:
            if not any(
                view.group == history.log_id for view in shard.operations.majority_lost(sorted(nodes))
            ):
                raise ChangeRefused(400, "the partition is not in the plan")
            history.is_lossy |= not history.tolerates()
            partition = KAFKA_NAMESPACE, TOPIC, history.index
            for result in await shard.operations.force_recover(sorted(nodes), [partition]):
                if result.error:
                    raise ChangeRefused(400, result.error)
            self._world.counts["unsafe recoveries"] += 1

        return await self.request(f"unsafe-recover {history} from {sorted(nodes)}", handle)

    # The cluster.

    async def set_decommission(self, node: int, *, enabled: bool) -> bool:
        name = f"{'de' if enabled else 're'}commission node {node}"
        return await self.request(
            name, lambda shard: shard.operations.set_decommission(node, enabled=enabled)
        )

    async def set_maintenance(self, node: int, *, enabled: bool) -> bool:
        name = f"{'begin' if enabled else 'end'} maintenance of node {node}"
        return await self.request(name, lambda shard: shard.operations.set_maintenance(node, enabled=enabled))

    async def set_properties(self, values: Mapping[str, object]) -> bool:
        return await self.request(
            f"set {values}", lambda shard: shard.cluster.controller.set_cluster_config(values)
        )

    async def snapshot_controller(self) -> bool:
        """Make the controller's leader write a snapshot. Replaying enough real records would take most of a run."""

        async def handle(shard: Shard) -> None:
            shard.cluster.controller._applier.records_in_log += SNAPSHOT_AFTER_RECORDS
            await shard.cluster.controller.allocate_producer_ids(timeout_ms=TIMEOUT_MS)

        leaders = [shard for shard in self._world.ready() if shard.cluster.controller.leading]
        return await self.request("snapshot the controller", handle, leaders)
