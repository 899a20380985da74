"""Grouping of brokers by host. Each shard of a host is a broker; any other broker is a host of its own."""

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from rpk.client.admin import Json


class Host(NamedTuple):
    """A host with several shards."""

    host_id: str
    name: str
    """Its RPC address, which differs between hosts more reliably than the host name does."""
    nodes: tuple[int, ...]


class Hosts:
    """The hosts that run several shards. False if there are none, as in Apache Kafka and Redpanda."""

    def __init__(self, hosts: Iterable[Host] = ()) -> None:
        hosts = list(hosts)
        self.names = {node: host.name for host in hosts for node in host.nodes}
        """The host name of each shard, even if it is the last one of its host."""
        self._by_node = {node: host for host in hosts if len(host.nodes) > 1 for node in host.nodes}

    @classmethod
    def from_brokers(cls, brokers: Iterable[Json]) -> Hosts:
        """Read the Admin API's broker list."""
        shards: dict[str, list[Json]] = {}
        for each in brokers:
            if each.get("shard"):
                shards.setdefault(each["shard"]["host_id"], []).append(each)
        return cls(
            Host(host_id, own[0]["internal_rpc_address"], tuple(sorted(each["node_id"] for each in own)))
            for host_id, own in shards.items()
        )

    @classmethod
    def from_overview(cls, overview: Json) -> Hosts:
        """Read a health overview."""
        return cls(
            Host(each["host_id"], each["address"], tuple(each["nodes"]))
            for each in overview.get("hosts") or ()
        )

    def __bool__(self) -> bool:
        return bool(self._by_node)

    def of(self, node: int) -> Host | None:
        """Return the broker's host, or None if it is the only broker there."""
        return self._by_node.get(node)

    def group[T](self, items: Iterable[T], node_of: Callable[[T], int]) -> list[list[T]]:
        """Group items by the host of their broker, in the order of first appearance."""
        groups: dict[Host | int, list[T]] = {}
        for item in items:
            node = node_of(item)
            groups.setdefault(self.of(node) or node, []).append(item)
        return list(groups.values())

    def name(self, nodes: Iterable[int], *, plural: str = "brokers") -> str:
        """Name brokers, as in "brokers 1, 2", "host a" (all its shards) and "broker 3 on host b"."""
        return self._name(nodes, plural)[0]

    def subject(self, nodes: Iterable[int]) -> str:
        """Return `name` followed by "is" or "are"."""
        text, count = self._name(nodes, "brokers")
        return f"{text} {'are' if count > 1 else 'is'}"

    def _name(self, nodes: Iterable[int], plural: str) -> tuple[str, int]:
        whole, parts, single, count = [], [], [], 0
        for own in self.group(nodes, int):
            host = self.of(own[0])
            if host is None:
                single.append(str(own[0]))
            elif len(own) == len(host.nodes):
                whole.append(host.name)
            else:
                parts.append(f"{plural if len(own) > 1 else 'broker'} {id_ranges(own)} on host {host.name}")
                count += len(own)
        if whole:
            parts.insert(0, f"{'hosts' if len(whole) > 1 else 'host'} {', '.join(whole)}")
        if single:
            parts.append(f"{plural if len(single) > 1 else 'broker'} {', '.join(single)}")
        return " and ".join(parts), count + len(whole) + len(single)


NO_HOSTS = Hosts()


def id_ranges(nodes: Iterable[int]) -> str:
    """Format ids compactly, as in "0,3-97"."""
    runs: list[list[int]] = []
    for node in sorted(nodes):
        if runs and runs[-1][1] == node - 1:
            runs[-1][1] = node
        else:
            runs.append([node, node])
    return ",".join(str(first) if first == last else f"{first}-{last}" for first, last in runs)
