"""Determines how restarting one host would affect a partition's availability and durability."""

from collections.abc import Callable
from collections.abc import Set as AbstractSet

from engine.admin.services.state import PartitionView

RISKS = ("rf1_offline", "full_acks_produce_unavailable", "unavailable", "acks1_data_loss")


def is_in_sync(item: PartitionView, node_id: int) -> bool:
    """Return whether the broker's replica is known to be in sync; never true without a leader."""
    return item.leader >= 0 and node_id not in item.lagging


def restart_risks(item: PartitionView, shards: AbstractSet[int], min_insync: Callable[[], int]) -> list[str]:
    """Return the entries of `RISKS` that apply. For a moving partition, both replica sets are checked."""
    risks: set[str] = set()
    for replicas in () if item.disabled else (item.replicas, item.previous):
        if shards.isdisjoint(replicas):
            continue
        if len(replicas) == 1:
            risks.add("rf1_offline")
            continue
        others = sum(node not in shards and node not in item.lagging for node in replicas)
        majority = len(replicas) // 2 + 1
        if others < majority:
            risks |= {"unavailable", "full_acks_produce_unavailable"}
            if item.leader in shards and not others:
                risks.add("acks1_data_loss")
        elif others < min_insync():
            risks.add("full_acks_produce_unavailable")
    return sorted(risks)
