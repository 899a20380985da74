"""A cluster of simulated brokers, and a client that retries as Kafka's do."""

import asyncio

from engine.config.cluster_config import ClusterConfig
from engine.wire.api_keys import ApiKey
from engine.wire.cold import Message
from engine.wire.error_codes import ErrorCode
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.network import Hub
from tests.simulation.features.brokers import Broker, Unavailable, node_config

SPEEDUP = 10
"""The features' intervals are their defaults divided by this, which keeps their ratios. Raft's are unchanged."""
INTERVALS = {
    name: ClusterConfig().integer(name) // SPEEDUP
    for name in (
        "cloud_storage_cluster_metadata_upload_interval_ms",
        "cloud_storage_housekeeping_interval_ms",
        "cloud_storage_manifest_max_upload_interval_sec",
        "cloud_storage_readreplica_manifest_sync_timeout_ms",
        "cloud_storage_segment_max_upload_interval_sec",
        "cloud_storage_topic_purge_grace_period_ms",
        "cloud_topics_produce_upload_interval",
        "cloud_topics_reconciliation_max_interval",
        "cloud_topics_short_term_gc_minimum_object_age",
        "data_transforms_commit_interval_ms",
        "iceberg_catalog_commit_interval_ms",
        "log_compaction_interval_ms",
    )
}
PROPERTIES = INTERVALS | {
    "cloud_storage_enabled": True,
    "iceberg_enabled": True,
    "enable_schema_id_validation": "compat",
    "group_topic_partitions": 1,
    "transaction_coordinator_partitions": 1,
    "log_segment_size_min": 1,
    "log_segment_ms_min": 1,
}
DEADLINE_S = 120
TOPIC_RESOURCE, GROUP_RESOURCE = 2, 32


async def eventually(attempt):
    """Repeat `attempt` until it no longer raises `Unavailable`."""
    now = asyncio.get_running_loop().time
    deadline, pause_s = now() + DEADLINE_S, 0.05
    while True:
        try:
            return await attempt()
        except Unavailable as error:
            if now() > deadline:
                raise Violation(f"after {DEADLINE_S} s: {error}") from error
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, 1)


async def until(condition, failure):
    async def attempt():
        if not condition():
            raise Unavailable(failure)

    await eventually(attempt)


def checked(message, accepted=()):
    """Return a response, or raise `Unavailable` for an error code at any level of it."""
    for name, value in vars(message).items():
        if name.endswith("error_code") and value and value not in accepted:
            raise Unavailable(f"{ErrorCode(value).name} {getattr(message, 'error_message', None) or ''}")
        if isinstance(value, tuple):
            for item in value:
                if isinstance(item, Message):
                    checked(item, accepted)
    return message


def config_entries(configs):
    return [{"name": name, "value": str(value)} for name, value in configs.items()]


class Cluster:
    """Brokers on their own network. All clusters of a run share the bucket."""

    def __init__(self, name, environment, size):
        self._name, self._environment = name, environment
        self._hub = Hub(environment.loop, environment.random.getrandbits(32), 0.004)
        self._founders = tuple(range(size))
        self._configs = {}
        self.brokers = {}
        self.sent_configs = set()

    async def start(self, nodes=None):
        environment, nodes = self._environment, nodes or self._founders
        seeds = tuple(self.brokers) or self._founders
        for node in nodes:
            if node not in self._configs:
                properties = PROPERTIES | {"cloud_storage_bucket": environment.bucket_url}
                self._configs[node] = node_config(
                    environment.directory / f"{self._name}-{node}", node, properties
                )
            self.brokers[node] = Broker(self._name, environment, self._hub, self._configs[node], seeds)
        await asyncio.gather(*(self.brokers[node].start() for node in nodes))
        await until(lambda: self.metadata.cluster_config_version, "the cluster has no properties")

    def kill(self):
        for broker in self.brokers.values():
            broker.kill()

    def controller(self):
        for broker in self.brokers.values():
            if broker.is_serving and broker.cluster.controller.leading:
                return broker
        raise Unavailable("the controller has no leader")

    @property
    def metadata(self):
        """The most recent metadata of any running broker."""
        views = [each.cluster.controller for each in self.brokers.values() if each.is_serving]
        if not views:
            raise Unavailable("all brokers are down")
        return max(views, key=lambda view: view.applied)

    def leader(self, topic, index=0):
        for broker in self.brokers.values():
            if broker.is_serving and index in broker.cluster.partitions.served(topic):
                return broker
        raise Unavailable(f"{topic}/{index} has no leader")

    async def call(self, api, version, *, to=None, accepted=(), **body):
        """Send a request to the leader of the partition `to`, or of the controller, until it succeeds."""

        async def attempt():
            broker = self.leader(*to) if to else self.controller()
            try:
                return checked(await broker.request(api, version, body), accepted)
            except Unavailable as error:
                raise Unavailable(f"{api.name} to {broker.name}: {error}") from None

        return await eventually(attempt)

    async def http(self, *arguments, **options):
        return await eventually(lambda: self.controller().http(*arguments, **options))

    async def propagate(self):
        """Wait until all brokers have applied the present metadata."""
        offset, brokers = self.metadata.applied, self.brokers.values()
        await until(
            lambda: all(each.cluster.controller.applied >= offset for each in brokers), "outdated metadata"
        )

    async def set_property(self, name, value):
        await self.set_properties({name: value})

    async def set_properties(self, values):
        await self.http("PUT", "/v1/cluster_config", {"upsert": values, "remove": []})

    async def create(self, name, configs, partitions=1, replicas=None):
        self.sent_configs.update(configs)
        topic = {
            "name": name,
            "num_partitions": partitions,
            "replication_factor": replicas or len(self._founders),
            "configs": config_entries(configs),
        }
        await self.call(ApiKey.CREATE_TOPICS, 5, topics=[topic], accepted=[ErrorCode.TOPIC_ALREADY_EXISTS])
        await self.propagate()

    async def delete(self, name):
        await self.call(
            ApiKey.DELETE_TOPICS,
            4,
            topic_names=[name],
            timeout_ms=10_000,
            accepted=[ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
        )
        await self.propagate()

    async def alter(self, name, configs, kind=TOPIC_RESOURCE, api=ApiKey.INCREMENTAL_ALTER_CONFIGS):
        self.sent_configs.update(configs)
        resource = {"resource_type": kind, "resource_name": name, "configs": config_entries(configs)}
        await self.call(api, 1, resources=[resource])
        await self.propagate()

    async def list_offset(self, topic, index, timestamp):
        topics = [{"name": topic, "partitions": [{"partition_index": index, "timestamp": timestamp}]}]
        response = await self.call(ApiKey.LIST_OFFSETS, 9, to=(topic, index), replica_id=-1, topics=topics)
        return response.topics[0].partitions[0].offset
