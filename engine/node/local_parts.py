"""The components that a shard creates first and all others depend on."""

from dataclasses import dataclass

from engine.base.clock import SteadyClock
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import NodeConfig
from engine.node.memory import MemoryPlan
from engine.storage.disk import Disk
from engine.storage.storage import Storage
from engine.tls.listeners import BrokerTls


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalParts:
    """The broker's configuration and storage, which need no other broker."""

    config: NodeConfig
    """The parsed redpanda.yaml."""
    cluster_config: ClusterConfig
    """The effective cluster properties; updated in place."""
    tls: BrokerTls
    """The TLS settings of all listeners."""
    memory: MemoryPlan
    clock: SteadyClock
    disk: Disk
    storage: Storage
    """The open data directory."""
    shard_count: int = 1
    """The number of shards that share this machine's disk and network."""
