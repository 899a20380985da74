"""One seed: a storage mode, some features, and random operations, each followed by a leader change and a restart."""

import asyncio
import itertools
import json
import random
from collections import defaultdict
from contextlib import asynccontextmanager

from tests.simulation.cluster.model import Violation
from tests.simulation.features.bucket import CATALOG
from tests.simulation.features.cluster import GROUP_RESOURCE, Cluster, eventually
from tests.simulation.features.configs import COMPACTION, MODES, initial_configs
from tests.simulation.features.environment import Environment
from tests.simulation.features.model import TOPIC, Topic
from tests.simulation.features.operations import OPERATIONS
from tests.simulation.features.readers import CONSUMERS, FEATURE_READERS, GROUP, OUTPUT, READERS
from tests.simulation.features.writer import SCHEMA, Writer

FEATURES = (*FEATURE_READERS, "masking", "transactions")
OUTAGES = {"bucket_outage": "", "catalog_outage": CATALOG}
REFUSED = {("cloud", "masking")}
STEPS = 3


class Run:
    def __init__(self, seed, *, traced=False):
        self.environment = Environment(seed, traced=traced)
        self.random = random.Random(seed)
        self.mode = self.random.choice((*MODES, "tiered"))
        self.features = {name for name in FEATURES if self.random.random() < 0.5}
        self.features -= {feature for mode, feature in REFUSED if mode == self.mode}
        weights = {name: weight for name, (_, modes, weight) in OPERATIONS.items() if self.mode in modes}
        self.steps = [
            (name, self.random.choice((*OUTAGES, None, None, None)))
            for name in self.random.choices(list(weights), list(weights.values()), k=STEPS)
        ]
        """Each operation, and the outage during which it begins."""
        self.writer = Writer(self, random.Random(f"writer {seed}"))
        self.topic = Topic(0)
        self.clusters = []
        self.history = []
        self.pairs = set()
        self.manifest_rows = {}
        """The rows of each of the table's manifests that was read; these files are immutable."""

    def run(self):
        """Raise `Violation`, or whatever a broker raised."""
        try:
            self.environment.run(self._main)
        except Exception as error:
            error.add_note(
                f"{self.mode} with {sorted(self.features)}, after {', '.join(self.history) or 'the start'}"
            )
            raise
        return self

    async def _main(self):
        self.cluster = await self.new_cluster(3)
        await self._prepare_features()
        await self.create_topic()
        await self._attach()
        writing = asyncio.create_task(self.writer.write_forever())
        writing.add_done_callback(lambda task: self.environment.loop.fail(task.exception()))
        await self.fill()
        for name, outage in self.steps:
            await self._step(name, outage)
        await self.check([*CONSUMERS, *self._feature_readers()])

    async def _step(self, name, outage):
        self.history.append(f"{name} in a {outage}" if outage else name)
        self.environment.trace(f"== {self.history[-1]}")
        if outage:
            self.environment.bucket.fail(OUTAGES[outage], self.random.uniform(1, 6))
        await OPERATIONS[name][0](self)
        await self._change_leaders()
        await self.check(["offsets", "committed"])
        await self._restart()
        # The others lag, so that later operations meet records that they have not read.
        others = [each for each in self._feature_readers() if self.random.random() < 0.2]
        await self.check([self.random.choice(list(CONSUMERS)), *others])
        # The run's last check uses every reader.
        circumstances = [*CONSUMERS, *self.features, *([outage] if outage else [])]
        self.pairs |= {(name, self.mode), *itertools.product((name, self.mode), circumstances)}

    def _feature_readers(self):
        return [name for name in FEATURE_READERS if name in self.features]

    async def check(self, readers):
        for name, partition in itertools.product(readers, self.topic.partitions):
            self.environment.trace(f"reader {name}, partition {partition.index}")
            try:
                await READERS[name](self, partition)
            except Violation as error:
                raise Violation(f"{name}: {error}") from error

    async def _change_leaders(self):
        async def transfer(index):
            leader = self.cluster.leader(TOPIC, index)
            target = self.random.choice([node for node in self.cluster.brokers if node != leader.node])
            await leader.http(
                "POST", f"/v1/partitions/kafka/{TOPIC}/{index}/transfer_leadership?target={target}"
            )

        for partition in self.topic.partitions:
            await eventually(lambda index=partition.index: transfer(index))

    async def _restart(self):
        broker, is_clean = self.random.choice(list(self.cluster.brokers.values())), self.random.random() < 0.3
        self.environment.trace(f"{broker.name} {'stops' if is_clean else 'is killed'}")
        if is_clean:
            await broker.stop()
        else:
            broker.kill()
        await self.linger(1)
        await self.cluster.start([broker.node])

    async def linger(self, seconds_max=5):
        await asyncio.sleep(self.random.uniform(0.1, 1) * seconds_max)

    async def new_cluster(self, size):
        cluster = Cluster(f"cluster{len(self.clusters)}", self.environment, size)
        self.clusters.append(cluster)
        await cluster.start()
        return cluster

    async def _prepare_features(self):
        if "validation" in self.features:
            await self.cluster.http(
                "POST",
                f"/subjects/{TOPIC}-value/versions",
                {"schema": json.dumps(SCHEMA)},
                server="Schema Registry",
            )
        if "transform" in self.features:
            await self.cluster.create(OUTPUT, {})
        if "share_group" in self.features:
            await self.cluster.alter(GROUP, {"share.isolation.level": "read_committed"}, GROUP_RESOURCE)

    async def create_topic(self):
        self.configs = initial_configs(self.random, self.mode, self.features)
        self.environment.trace(f"create {self.configs}")
        kept = self.topic.keeps_table
        self.topic = Topic(
            self.topic.generation + 1,
            was_compacted="cleanup.policy" in self.configs,
            keeps_table=kept,
            inherits_table=kept,
        )
        await self.cluster.create(TOPIC, self.configs)

    async def fill(self):
        """Give a new topic a few segments, and time to upload and remove them."""
        for _ in range(15):
            await self.writer.write(0)
        await asyncio.sleep(self.random.uniform(3, 9))
        # With the default segment size, uploads are rare; frequent ones would repair a wrong start offset.
        await self.alter({"segment.bytes": self.random.choice((2000, 4000, 1 << 20))})
        if self.mode == "newly_compacted":
            await self.alter(COMPACTION)

    async def alter(self, configs):
        self.environment.trace(f"alter {configs}")
        self.configs |= configs
        self.topic.was_compacted |= "cleanup.policy" in configs
        self.writer.burst()
        await self.cluster.alter(TOPIC, configs)

    def _transforms(self):
        transforms = {
            "masking": {"name": "mask", "output_topics": [TOPIC], "on_write": True},
            "transform": {"name": "copy", "output_topics": [OUTPUT]},
        }
        return [settings for feature, settings in transforms.items() if feature in self.features]

    async def _attach(self):
        """Start the transforms and the share group at their default position, the end."""
        self.delivered = defaultdict(list)
        for partition in self.topic.partitions:
            partition.attached_at = partition.end
        for settings in self._transforms():
            await self.cluster.http(
                "POST",
                "/v1/transform/deploy",
                settings | {"input_topic": TOPIC, "file_name": "script.py"},
                suffix=b"pass",
            )
        await self.check(self.features & {"share_group"})

    @asynccontextmanager
    async def detached(self):
        """Stop the producers and transforms while the topic is removed and comes back."""
        async with self.writer.stopped():
            await self.check(sorted(self.features & {"share_group", "transform"}))
            for settings in self._transforms():
                await self.cluster.http("DELETE", f"/v1/transform/{settings['name']}")
            yield
            await self._attach()
