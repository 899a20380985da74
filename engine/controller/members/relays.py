"""The choice of the brokers that may relay calls around a broken link (`engine.rpc.relay`)."""

from engine.controller.runtime import Controller
from engine.controller.tables.brokers import HostKey
from engine.model.ids import NodeId

THIRD_HOSTS_MAX = 3


def relay_candidates(controller: Controller, target: int) -> list[int]:
    """Return a live shard of a few third hosts, and of the hosts at both ends; none if the target is down.

    The hosts at the ends help if only the link between two shards is broken. Each broker picks different hosts and
    shards, which spreads the load.
    """
    brokers, own = controller.brokers, controller.node_id
    if not controller.is_running(target):
        return []
    shards: dict[HostKey, list[int]] = {}
    for node, broker in brokers.items():
        if node not in {own, target} and controller.alive(node):
            shards.setdefault(broker.host_key, []).append(node)
    ends = [each.host_key for node in (target, own) if (each := brokers.get(NodeId(node))) is not None]
    third = [host for host in shards if host not in ends]
    start = own % max(len(third), 1)
    hosts = dict.fromkeys((*(third[start:] + third[:start])[:THIRD_HOSTS_MAX], *ends))
    return [shards[host][own % len(shards[host])] for host in hosts if host in shards]
