"""A random run: the seed draws the cluster, the topic, and a schedule of faults and operator requests."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from engine.partition.manager import CONTROLLER_LOG_ID
from tests.engine.storage.faulty_disk import FAULTS
from tests.simulation.cluster import lost_majority
from tests.simulation.cluster.faults import SHARED_FILES
from tests.simulation.cluster.healing import EXPIRY_S, heal_and_check
from tests.simulation.cluster.history import History
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.shard import Shard
from tests.simulation.cluster.world import SMALL_FILES, Settings, World

FAULTS_S = 10.0
PARTITIONS_MAX = 3
LOST_MAJORITY_SHARE = 0.12
"""The share of seeds that end with the permanent loss of most hosts."""
MOVED_DISKS_SHARE = 0.15
"""The share of seeds whose healed cluster moves to other disks."""
DEFAULT_REPLICAS_SHARE = 0.5
"""The share of seeds that get three replicas by default, instead of requesting them."""
POLICIES = ("compact", "delete", "compact,delete")
KINDS = {
    "kill": (0.5, 3),
    "shutdown": (0.3, 2),
    "power_cut": (0.4, 2),
    "lost_host": (0.2, 1),
    "partition": (0.4, 2),
    "broken_link": (0.3, 2),
    "message_loss": (0.3, 1),
    "older_copy": (0.35, 3),
    "lost_files": (0.4, 3),
    "transfer": (0.35, 2),
    "move": (0.6, 4),
    "cancel": (0.6, 2),
    "replication_factor": (0.3, 2),
    "add_partition": (0.15, 1),
    "policy_change": (0.35, 1),
    "trim": (0.45, 3),
    "recreate": (0.12, 1),
    "decommission": (0.25, 1),
    "recommission": (0.5, 1),
    "maintenance": (0.2, 1),
    "unsafe_recover": (0.5, 1),
    "controller_snapshot": (0.25, 1),
}
"""The `SeededRun` methods, each with the share of seeds that enable it and its weight in their schedules."""
SICK_DISK_KINDS = {
    "stalled_disk": (0.6, 3),
    "slow_syncs": (0.4, 2),
    "crash_in_stall": (0.8, 4),
    "full_after_stall": (0.5, 3),
    "all_in_sync": (0.3, 2),
}
RETENTION_KINDS = {"retention_change": (0.7, 3), "raise_while_lagging": (0.7, 3)}
DISK_ERROR_KINDS = {"disk_error": (1.0, 6), "disk_error_at_start": (0.4, 2), "disk_error_in_event": (0.7, 4)}
COPY_KINDS = {"copied_files": (1.0, 6)}
DISK_HEAVY_KINDS = (
    "move",
    "recreate",
    "add_partition",
    "transfer",
    "trim",
    "controller_snapshot",
    "kill",
    "partition",
)
FAMILIES = {
    "disks": (0.5, SICK_DISK_KINDS),
    "errors": (0.35, DISK_ERROR_KINDS),
    "retention": (0.3, RETENTION_KINDS),
    "copies": (0.25, COPY_KINDS),
}
"""Further kinds, each family for a share of the seeds. Its separate generator leaves the other seeds unchanged."""
RETENTION_LIMITS = {
    "retention.ms": ((1_000, 2_000, 3_000), (-1, 600_000)),
    "retention.bytes": ((300, 1_500), (-1,)),
    "delete.retention.ms": ((100, 500), (600_000,)),
}
"""The low and the high values of each config."""
WEIGHTS = {
    kind: weight
    for kind, (_, weight) in (
        KINDS | SICK_DISK_KINDS | DISK_ERROR_KINDS | RETENTION_KINDS | COPY_KINDS
    ).items()
}


def _draw_settings(draw: random.Random) -> Settings:
    choice = draw.choice
    counts = choice(((1,), (1,), (1,), (1, 1, 1, 2, 2, 3)))
    return Settings(
        shards=[choice(counts) for _ in range(choice((3, 3, 3, 3, 4, 4, 5)))],
        storage=replace(
            SMALL_FILES,
            checkpoint_interval_ms=choice((2_000, 10_000)),
            compaction_step_bytes=choice((4_000, 1 << 20, 1 << 20)),
        ),
        raft_limits=choice(({}, {"append_bytes_max": 200})) | choice(({}, {}, {"tail_runs_max": 4})),
        driver_limits=choice(({}, {"recent_group_bytes_max": 300})) | choice(({}, {}, {"wakeups_max": 1})),
        io_delay_max_s=choice((0.002, 0.002, 0.02)),
        network_delay_max_s=choice((0.002, 0.03)),
    )


class SeededRun:
    """The controller keeps an intact majority during the events. In most runs, so does each partition when a disk is lost.

    Each kind of event is a method that takes a partition and returns whether the event happened.
    """

    def __init__(self, seed: int, *, traced: bool = False) -> None:
        self._random = draw = random.Random(f"schedule {seed}")
        settings = _draw_settings(draw)
        self.kinds = [kind for kind, (share, _) in KINDS.items() if draw.random() < share] or ["kill"]
        for name, (family_share, kinds) in FAMILIES.items():
            family = random.Random(f"{name} {seed}")
            if family.random() < family_share:
                self.kinds += [kind for kind, (share, _) in kinds.items() if family.random() < share]
        if "disk_error" in self.kinds and draw.random() < 0.5:  # reads must open files too
            settings = replace(settings, storage=replace(settings.storage, open_files_max=1))
        self.world = world = World(seed, settings, traced=traced)
        self._admin, self._faults = world.admin, world.faults
        self._hosts = range(len(world.settings.shards))
        self._loses_majorities = draw.random() < 0.15
        self.loses_most_hosts = random.Random(f"majority {seed}").random() < LOST_MAJORITY_SHARE
        self._moves_disks = random.Random(f"moved disks {seed}").random() < MOVED_DISKS_SHARE
        self._uses_default_replicas = random.Random(f"replicas {seed}").random() < DEFAULT_REPLICAS_SHARE
        self._lost_hosts: set[int] = set()
        self._leaving_hosts: set[int] = set()
        self._events: list[asyncio.Task] = []
        self._is_healing = False

    def run(self) -> World:
        """Raises `Violation`, or whatever the engine raised."""
        self.world.trace(f"shards {self.world.settings.shards}, events {self.kinds}")
        self.world.on_partition = self._start_producers
        self.world.run(self._main)
        return self.world

    def _start_producers(self, history: History) -> None:
        if not self._is_healing:
            history.producers.start(1 if history.index else self.world.random.randint(1, 3))

    async def _main(self) -> None:
        world, draw = self.world, self._random
        self._events.append(world.spawn(self._create_topic()))
        end, pause_s = world.loop.time() + FAULTS_S, draw.choice((0.5, 1.0, 2.0))
        await asyncio.sleep(draw.uniform(0, 1.5))
        while world.loop.time() < end:
            self._begin(draw.choices(self.kinds, [WEIGHTS[kind] for kind in self.kinds])[0])
            await asyncio.sleep(draw.uniform(0, pause_s))
            for history in world.histories.values():
                world.checks.check_replica(history, world.random.choice(world.shards))
        await self._run_final_scenario()
        self._is_healing = True
        if self.loses_most_hosts:
            await self._lose_most_hosts()
        await heal_and_check(world, self._events)
        if self._moves_disks and not world.gone():
            await self._move_all_disks()
            await heal_and_check(world)

    async def _move_all_disks(self) -> None:
        """Stop or kill every broker, and start them one by one on copies of their files. No operator is needed."""
        world, draw = self.world, self._random
        await world.until(
            lambda: world.faults.forget_refilled() or not world.faults.lost_metadata, "no refill"
        )
        clean_share = draw.choice((0.0, 0.5, 1.0))
        for shard in world.shards:
            await shard.stop() if draw.random() < clean_share else shard.kill()
            world.faults.move_disk(shard)
        for shard in draw.sample(world.shards, len(world.shards)):
            shard.start()
            await asyncio.sleep(draw.choice((0.0, 0.3, 4.0)))
        world.counts["moved disks"] += 1

    def _begin(self, kind: str) -> None:
        async def run() -> None:
            self._faults.forget_refilled()
            histories = list(self.world.histories.values())
            if histories and await getattr(self, kind)(self._random.choice(histories)):
                self.world.counts[kind] += 1

        self._events.append(self.world.spawn(run()))

    async def _run_final_scenario(self) -> None:
        """End some runs of a compacted topic with a sequence that independent events rarely produce."""
        history = next(iter(self.world.histories.values()), None)
        if history is None or not history.was_compacted or self._random.random() < 0.5:
            return
        if {"move", "policy_change"} <= set(self.kinds):
            self._events.append(self.world.spawn(self._admin.set_config("cleanup.policy", "delete")))
            for _ in range(3):
                self._begin("move")
                await asyncio.sleep(0.5)
        elif "partition" in self.kinds:
            # A replica misses writes and their compaction, and returns to an idle partition.
            self._faults.set_links([self._random.choice(history.metadata.replicas)], broken=True)
            await asyncio.sleep(1.5)
            history.producers.stopping = True
            await asyncio.sleep(EXPIRY_S)

    async def _lose_most_hosts(self) -> None:
        """Lose at least half of the hosts, and recover. One survivor keeps running, and has all the metadata.

        The others may be down, behind, cut off or restored from a backup.
        """
        world, draw, faults = self.world, self._random, self._faults
        await world.until(lambda: all(event.done() for event in self._events), "no response")
        faults.file_copies.clear()
        for shard in world.shards:
            shard.disk.steps_left = None
            shard.errors.heal()
        if draw.random() < 0.5 and (shards := [each for each in world.ready() if each not in faults.backups]):
            for shard in draw.sample(shards, min(len(shards), 3)):
                await faults.back_up(shard)
            await asyncio.sleep(draw.uniform(0.5, 2))
        faults.forget_refilled()
        staying = [shard for shard in world.shards if shard.host not in self._leaving_hosts]
        if not (complete := [shard for shard in staying if lost_majority.has_all_metadata(world, shard)]):
            return
        keeper = draw.choice(complete)
        others = sorted({shard.host for shard in world.shards if not shard.is_gone} - {keeper.host})
        spared = draw.randint(0, max((len(others) + 1) // 2 - 1, 0))
        for host in draw.sample(others, len(others) - spared):
            faults.lose_host(host)
        if restorable := [shard for shard in faults.restorable() if shard is not keeper]:
            faults.restore(draw.choice(restorable))
            world.counts["restored survivors"] += 1
        await lost_majority.recover(world, keeper)

    # Draws and limits.

    def _victim(self, history: History) -> Shard:
        present = [shard for shard in self.world.shards if not shard.is_gone]
        shards = self._random.choice((history.leaders(), history.holders(), history.holders(), present))
        return self._random.choice([shard for shard in shards if shard in present] or present)

    def _replica_count(self) -> int:
        return min(self._random.choice((1, 1, 2, 3, 3, 3, 3, 4, 5)), len(self._hosts))

    def _after_outage(self, action: Callable[[], None]) -> None:
        """Run `action` after a time that may exceed elections, compaction and tombstone expiry."""
        self.world.after(self._random.uniform(0.05, self._random.choice((0.3, 2.0, 2 * EXPIRY_S))), action)

    def _controller_survives(self, *, impaired: tuple[int, ...] = (), leaving: tuple[int, ...] = ()) -> bool:
        """Return whether the controller keeps an intact majority with these further hosts impaired or leaving."""
        refilling = {self.world.shards[node].host for node in self._faults.lost_metadata}
        voters = len(self._hosts) - len({*self._leaving_hosts, *leaving})
        return 2 * len({*self._lost_hosts, *refilling, *impaired}) < voters

    def _may_lose_log(self, shard: Shard, history: History) -> bool:
        return (
            self._loses_majorities
            or history.metadata.holders == (shard.node,)
            or history.tolerates([shard.node])
        )

    def _may_lose_disk(self, shard: Shard) -> bool:
        return self._controller_survives(impaired=(shard.host,)) and all(
            self._may_lose_log(shard, history) for history in self._faults.held_by(shard)
        )

    # Processes and machines.

    def _kill(self, shard: Shard) -> None:
        shard.kill()
        self._after_outage(shard.start)

    def _cut_power(self, host: int) -> None:
        self._faults.power_cut(host, lose_all=self._random.random() < 0.6)
        self._after_outage(lambda: [shard.start() for shard in self.world.on_host(host)])

    def _crash_soon(self, shard: Shard, crash: Callable[[], None]) -> bool:
        """Crash now, or in the middle of the shard's next writes."""
        is_stopping = (
            shard.process.alive and shard.cluster is None and shard.node not in self.world.hub.endpoints
        )
        if is_stopping or self._random.random() < 0.5:
            crash()
        else:
            shard.disk.steps_left = self._random.randint(1, 40)
            shard.disk.on_last_step = crash
        return True

    async def kill(self, history: History) -> bool:
        shard = self._victim(history)
        return self._crash_soon(shard, partial(self._kill, shard))

    async def power_cut(self, history: History) -> bool:
        count = self._random.choice((1, 1, self._random.randint(1, len(self._hosts)), len(self._hosts)))
        if count == 1:
            shard = self._victim(history)
            return self._crash_soon(shard, partial(self._cut_power, shard.host))
        for host in self._random.sample(self._hosts, count):
            self._cut_power(host)
        return True

    async def shutdown(self, history: History) -> bool:
        shard = self._victim(history)
        await shard.stop()
        self._after_outage(shard.start)
        return True

    async def lost_host(self, history: History) -> bool:
        host = self._victim(history).host
        if not self._controller_survives(impaired=(host,)):
            return False
        self._lost_hosts.add(host)
        self._faults.lose_host(host)
        return True

    # The network.

    async def partition(self, history: History) -> bool:
        hosts = {self._victim(history).host for _ in range(self._random.choice((1, 1, 2)))}
        nodes = [shard.node for shard in self.world.shards if shard.host in hosts]
        self._faults.set_links(nodes, broken=True)
        self._after_outage(partial(self._faults.set_links, nodes, broken=False))
        return True

    async def broken_link(self, history: History) -> bool:
        one = self._victim(history)
        other = self._random.choice([shard for shard in self.world.shards if shard is not one])
        self._faults.set_links([one.node], [other.node], broken=True)
        if self._random.random() < 0.7:
            self._after_outage(partial(self._faults.set_links, [one.node], [other.node], broken=False))
        return True

    async def message_loss(self, _history: History) -> bool:
        self.world.hub.loss = self._random.choice((0.0, 0.05, 0.2))
        self.world.trace(f"the network loses {self.world.hub.loss:.0%} of messages")
        return True

    # Disks.

    async def _stall_leader(self, history: History) -> Shard:
        """Stall a disk, the leader's if there is one, and write to the partition."""
        shard = self._random.choice(history.leaders() or [self._victim(history)])
        self._faults.stall(shard)
        await history.producers.burst()
        await asyncio.sleep(self._random.uniform(0, self._random.choice((0.2, 0.2, 3.0))))
        self.world.checks.check_replica(history, shard)
        return shard

    async def stalled_disk(self, history: History) -> bool:
        shard = self._victim(history)
        self._faults.stall(shard)
        self._after_outage(partial(self._faults.resume, shard))
        await history.producers.burst()
        return True

    async def slow_syncs(self, history: History) -> bool:
        shard = self._victim(history)
        self._faults.slow_syncs(shard, self._random.choice((0.05, 0.3, 1.0)))
        self._after_outage(partial(self._faults.slow_syncs, shard, 0.0))
        await history.producers.burst()
        return True

    async def crash_in_stall(self, history: History) -> bool:
        shard = await self._stall_leader(history)
        if self._is_healing:
            self._faults.resume(shard)
            return False
        self._random.choice((partial(self._kill, shard), partial(self._cut_power, shard.host)))()
        self._faults.resume(shard)
        return True

    async def full_after_stall(self, history: History) -> bool:
        shard = await self._stall_leader(history)
        if fills := shard.cluster is not None and not self._is_healing:
            self._faults.fill_disk(shard)
            self._after_outage(shard.disk.free)
        self._faults.resume(shard)
        return fills

    def _inject(self, shard: Shard, skip_max: int) -> None:
        fault = self._random.choice(FAULTS)
        self._faults.inject(shard, fault, self._random.randint(0, skip_max))
        if fault.is_lasting:
            self._after_outage(shard.errors.heal)

    async def disk_error(self, history: History) -> bool:
        """Fail calls on one disk, or on those of all replicas, where no intact copy can hide a loss."""
        for shard in history.holders() if self._random.random() < 0.2 else [self._victim(history)]:
            self._inject(shard, self._random.choice((2, 10, 40)))
        await history.producers.burst()
        return True

    async def disk_error_in_event(self, _history: History) -> bool:
        """Fail calls while logs are created, removed or truncated, or votes are cast."""
        for shard in self.world.ready():
            if self._random.random() < 0.5:
                self._inject(shard, 30)
        self._begin(self._random.choice(DISK_HEAVY_KINDS))
        return True

    async def disk_error_at_start(self, history: History) -> bool:
        shard = self._victim(history)
        shard.kill()
        shard.start()
        self._inject(shard, self._random.choice((20, 100)))
        return True

    async def older_copy(self, history: History) -> bool:
        restorable = [shard for shard in self._faults.restorable() if self._may_lose_disk(shard)]
        if not restorable or self._random.random() < 0.3:
            if (shard := self._victim(history)) not in {*self._faults.backups, *self._faults.file_copies}:
                await self._faults.back_up(shard)
            return False
        shard = self._random.choice(restorable)
        self._faults.restore(shard)
        self._after_outage(shard.start)
        return True

    async def copied_files(self, history: History) -> bool:
        """Copy a broker's files, or restore them. Its next start needs a controller or all other voters."""
        faults = self._faults
        restorable = [each for each in faults.file_copies if not each.is_gone and self._may_lose_disk(each)]
        if not restorable or self._random.random() < 0.2:
            shard = self._victim(history)
            if shard not in faults.backups and shard.cluster is not None:
                if self._random.random() < 0.3:
                    await shard.stop()
                    self._after_outage(shard.start)
                faults.copy_files(shard)
            return False
        shard = self._random.choice(restorable)
        faults.restore(shard)
        self._after_outage(shard.start)
        return True

    async def lost_files(self, history: History) -> bool:
        shard, kind = self._victim(history), self._random.choice((*SHARED_FILES, "log", "log"))
        if kind != "log" and self._may_lose_disk(shard):
            self._faults.lose_shared_files(shard, kind)
            self._after_outage(shard.start)
        elif shard in history.holders() and self._may_lose_log(shard, history):
            is_alone = (shard.node,) in history.replica_sets
            if is_alone or history.replica(shard) is None or self._random.random() < 0.5:
                self._kill(shard)
            self._faults.lose_log(shard, history)
        else:
            return False
        return True

    # The operator: the topic.

    async def _create_topic(self) -> bool:
        choice = self._random.choice
        configs = {
            "cleanup.policy": choice(("delete" if "trim" in self.kinds else "compact", *POLICIES)),
            "segment.bytes": choice((600, 4_000)),
            "segment.ms": choice((500, 1_000)),
            "retention.ms": choice((-1, -1, 3_000)),
            "delete.retention.ms": choice((100, 500)),
            "min.cleanable.dirty.ratio": choice((0.01, 0.3)),
            "write.caching": self._random.random() < (0.5 if "power_cut" in self.kinds else 0.15),
            "flush.ms": choice((100, 600_000)),
        }
        partitions = choice((1, 1, 1, 1, 1, 2))
        count = self._replica_count()
        if count != 3 or not self._uses_default_replicas or self._leaving_hosts:
            return await self._admin.create_topic(configs, partitions=partitions, replication_factor=count)
        known = set(self.world.histories)
        if is_created := await self._admin.create_topic(configs, partitions=partitions):
            for log_id in self.world.histories.keys() - known:
                if (replicas := self.world.histories[log_id].first_replica_count) != 3:
                    raise Violation(f"default replicas: log {log_id} was created with {replicas}")
            self.world.counts["default replicas"] += 1
        return is_created

    async def recreate(self, _history: History) -> bool:
        await self._admin.delete_topic()
        return await self._create_topic()

    async def add_partition(self, _history: History) -> bool:
        return len(self.world.histories) < PARTITIONS_MAX and await self._admin.add_partition()

    async def policy_change(self, _history: History) -> bool:
        return await self._admin.set_config("cleanup.policy", self._random.choice(POLICIES))

    async def retention_change(self, _history: History) -> bool:
        name, (low, high) = self._random.choice(list(RETENTION_LIMITS.items()))
        return await self._admin.set_config(name, self._random.choice(low + high))

    async def raise_while_lagging(self, history: History) -> bool:
        """Lower a limit, and raise it while a broker gets no metadata for longer than its records take to expire."""
        draw, faults = self._random, self._faults
        name = draw.choice(("retention.ms", "retention.ms", *RETENTION_LIMITS))
        low, high = map(draw.choice, RETENTION_LIMITS[name])
        if not await self._admin.set_config(name, low):
            return False
        await history.producers.burst()
        if self._is_healing:
            return False
        shard = self._victim(history)
        if draw.random() < 0.4:
            faults.stall(shard)
            end = partial(faults.resume, shard)
        else:
            leaders = [each.node for each in self.world.ready() if each.cluster.controller.leading]
            others = None if shard.node in leaders else draw.choice((None, leaders))
            faults.set_links([shard.node], others, broken=True)
            end = partial(faults.set_links, [shard.node], others, broken=False)
        self.world.after(draw.uniform(1.0, EXPIRY_S + 1.0), end)
        return await self._admin.set_config(
            name, high, [each for each in self.world.shards if each is not shard]
        )

    async def all_in_sync(self, history: History) -> bool:
        """Require three copies during a stall. The setting must not stay, because hosts may be lost."""
        if self.loses_most_hosts:
            return False  # such a run awaits its events before healing, perhaps without a controller
        if is_set := await self._admin.set_config("min.insync.replicas", 3):
            self._faults.resume(await self._stall_leader(history))
        while self.world.histories:
            if await self._admin.set_config("min.insync.replicas", 1):
                break
            await asyncio.sleep(0.5)
        return is_set

    async def replication_factor(self, _history: History) -> bool:
        return await self._admin.set_config("replication.factor", self._random.randint(1, len(self._hosts)))

    # The operator: partitions.

    async def move(self, history: History) -> bool:
        draw = self._random
        count = draw.choice((len(history.metadata.replicas),) * 2 + (draw.randint(1, len(self._hosts)),))
        hosts = draw.sample(self._hosts, min(count, len(self._hosts)))
        return await self._admin.move(
            history, tuple(draw.choice(self.world.on_host(host)).node for host in hosts)
        )

    async def cancel(self, _history: History) -> bool:
        """Cancel a move in progress, or else the next one."""
        while not self._is_healing:
            if moving := [each for each in self.world.histories.values() if each.metadata.previous]:
                return await self._admin.move(self._random.choice(moving), None)
            await asyncio.sleep(self.world.random.uniform(0, 1.5))
        return False

    async def trim(self, history: History) -> bool:
        end = max((history.replica(shard).high_watermark for shard in history.leaders()), default=0)
        return end > 0 and await self._admin.trim(
            history, min(self.world.random.randint(1, end + end // 4), end)
        )

    async def transfer(self, history: History) -> bool:
        log_id, leaders = history.log_id, history.leaders()
        if self._random.random() < 0.25:
            log_id = CONTROLLER_LOG_ID
            leaders = [shard for shard in self.world.ready() if shard.cluster.controller.leading]
        target = self._random.choice((None, *history.metadata.holders))
        return bool(leaders) and await self._admin.transfer(log_id, leaders[0].node, target)

    async def unsafe_recover(self, history: History) -> bool:
        gone = self.world.gone() & set(history.metadata.holders)
        return bool(gone) and not history.leaders() and await self._admin.unsafe_recover(history, gone)

    # The operator: brokers.

    async def decommission(self, history: History) -> bool:
        lost = [shard for shard in self.world.shards if shard.host in self._lost_hosts]
        shard = self._random.choice((self._victim(history), *lost))
        if shard not in lost:
            if not self._controller_survives(leaving=(shard.host,)):
                return False
            self._leaving_hosts.add(shard.host)
        return await self._admin.set_decommission(shard.node, enabled=True)

    async def recommission(self, _history: History) -> bool:
        draining = [node for node, broker in self.world.brokers.items() if broker.draining]
        return bool(draining) and await self._admin.set_decommission(
            self._random.choice(draining), enabled=False
        )

    async def maintenance(self, history: History) -> bool:
        nodes = [node for node, broker in self.world.brokers.items() if broker.maintenance]
        return await self._admin.set_maintenance(
            nodes[0] if nodes else self._victim(history).node, enabled=not nodes
        )

    async def controller_snapshot(self, _history: History) -> bool:
        return await self._admin.snapshot_controller()


def simulate(seed: int) -> World:
    """Run one seed. Raises `Violation`, or whatever the engine raised."""
    return SeededRun(seed).run()
