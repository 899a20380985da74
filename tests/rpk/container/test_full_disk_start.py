"""Starting a local cluster whose disk is full."""

import pytest

from tests.support.brokers.local_cluster import LocalCluster


@pytest.mark.integration
def test_start_names_the_full_disk_that_fails_its_probe(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        options = "--any-port", "--retries=0", f"--set=storage_min_free_bytes={1 << 60}"
        assert "the disk of broker 0 is full" in local.rpk("container", "start", *options, expected=3).stderr
    finally:
        local.purge()
