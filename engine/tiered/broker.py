"""The services of the broker that tiered storage uses."""

from dataclasses import dataclass

from engine.base.clock import Clock
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import NodeConfig
from engine.controller.runtime import Controller
from engine.partition.manager import PartitionManager
from engine.rpc.network import RpcNetwork
from engine.storage.disk import Disk
from engine.storage.storage import Storage


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerServices:
    """Passed in by the shard and shared by all parts of tiered storage."""

    node_config: NodeConfig
    cluster_config: ClusterConfig
    clock: Clock
    disk: Disk
    storage: Storage
    controller: Controller
    partitions: PartitionManager
    network: RpcNetwork
    shard_count: int
    """The number of shards that share this machine's disk and network."""
