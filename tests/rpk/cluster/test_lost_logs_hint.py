"""Health advises unsafe-recover only for partitions that cannot recover by themselves."""

import pytest

from engine.model.health_entries import REFILLING, Entry
from rpk.cluster.health.outages import lost_logs_hint


@pytest.mark.parametrize(("reason", "is_advised"), [("lost_majority", True), ("no_leader", False)])
def test_a_partition_that_waits_for_its_refill_needs_no_recovery(reason, is_advised):
    overview = {
        "leaderless_partitions": ["kafka/t/0"],
        "entries": [Entry(REFILLING, 1, "kafka/t/0")._asdict()],
        "unusable_partitions": [{"reason": reason, "count": 1, "partitions": ["kafka/t/0"]}],
    }
    assert ("--from-nodes 1" in (lost_logs_hint(overview) or "")) == is_advised
