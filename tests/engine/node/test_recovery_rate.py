"""A change of raft_learner_recovery_rate takes effect immediately."""

from types import SimpleNamespace

from engine.config.cluster_config import ClusterConfig
from engine.node.cluster import Cluster


def test_the_rate_follows_the_property():
    values: dict[str, object] = {}
    cluster = SimpleNamespace(
        _raft_timing=SimpleNamespace(change_to=lambda timing: None),
        _properties=lambda: ClusterConfig(values, 1).values,
        _count_hosts=lambda: None,
        _local=SimpleNamespace(shard_count=1),
        groups=SimpleNamespace(recovery=SimpleNamespace(bytes_per_second=0)),
    )
    Cluster.configure(cluster)
    assert cluster.groups.recovery.bytes_per_second == 100 * 1024 * 1024
    values["raft_learner_recovery_rate"] = 5_000_000
    Cluster.configure(cluster)
    assert cluster.groups.recovery.bytes_per_second == 5_000_000
    cluster._local.shard_count = 4
    Cluster.configure(cluster)
    assert cluster.groups.recovery.bytes_per_second == 1_250_000
