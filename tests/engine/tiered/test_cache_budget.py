import pytest

from engine.config.cluster_config import ClusterConfig
from engine.tiered.read.service import _cache_limits


@pytest.mark.parametrize("size", [0, 2**20])
def test_shards_divide_the_cache_but_not_the_free_space_threshold(tmp_path, size):
    config = ClusterConfig({"cloud_storage_cache_size": size}, 1)
    host, shard = (_cache_limits(config, str(tmp_path), count) for count in (1, 8))
    assert (shard.bytes_max, shard.files_max) == (host.bytes_max // 8, host.files_max // 8)
    assert shard.free_bytes_min == host.free_bytes_min
