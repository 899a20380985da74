"""The broker or host that a maintenance or decommission command acts on."""

from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Argument

from rpk.client.hosts import Host, Hosts, id_ranges
from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.admin import Json

BrokerOrHost = Annotated[
    str, Argument(metavar="BROKER-ID", help="Broker ID, or a host's RPC address, host name or host ID.")
]


class Target(NamedTuple):
    """One broker, or all shards of `host`, of which `node` is then one."""

    node: int
    host: Host | None = None

    @property
    def nodes(self) -> tuple[int, ...]:
        """The ids of the brokers."""
        return self.host.nodes if self.host else (self.node,)

    @property
    def name(self) -> str:
        """The target's name in messages."""
        return f"host {self.host.name}" if self.host else f"broker {self.node}"

    @property
    def title(self) -> str:
        """The name at the start of a sentence."""
        return self.name[0].upper() + self.name[1:]

    @property
    def fields(self) -> dict[str, Json]:
        """The target's fields in JSON output."""
        return {"broker": self.node, **({"brokers": list(self.nodes)} if self.host else {})}


TARGET_FIELDS = {"broker": "integer", "brokers": "list of integers; only for a host with several shards"}


def find_target(brokers: Sequence[Json], text: str) -> Target:
    """Resolve a broker id, which need not be a member, or a host. Raises UsageError."""
    if text.isascii() and text.isdigit():
        return Target(int(text))
    hosts = Hosts.from_brokers(brokers)
    targets = [Target(own[0], hosts.of(own[0])) for own in hosts.group(_matching(brokers, text), int)]
    if not targets:
        raise UsageError(
            f"{text!r} is not a broker id or a host of this cluster",
            hint="rpk cluster info --detailed lists them; a host is gone once its decommission has finished",
        )
    if len(targets) > 1:
        alive = {each["node_id"] for each in brokers if each.get("is_alive")}
        choices = [
            f"{each.host.host_id if each.host else each.node} ({'up' if alive & {*each.nodes} else 'down'})"
            for each in targets
        ]
        raise UsageError(f"{text!r} matches {len(targets)} hosts", hint=f"use an ID: {', '.join(choices)}")
    return targets[0]


def find_host(brokers: Sequence[Json], text: str) -> Target:
    """Like `find_target`, but a shard's id selects its whole host."""
    node = find_target(brokers, text).node
    return Target(node, Hosts.from_brokers(brokers).of(node))


def remaining_shards(brokers: Sequence[Json], target: Target, *, leaving: bool) -> str | None:
    """Describe the other shards of the host that a decommission (`leaving`) or recommission of one leaves out."""
    host = Hosts.from_brokers(brokers).of(target.node)
    if host is None:
        return None
    others = [
        each["node_id"]
        for each in brokers
        if each["node_id"] in host.nodes
        and each["node_id"] not in target.nodes
        and (each["membership_status"] == "draining") != leaving
    ]
    if not others:
        return None
    state, verb = ("still in the cluster", "decommission") if leaving else ("still leaving", "recommission")
    # A replacement has the address of the host that it replaces.
    argument = host.name if set(_matching(brokers, host.name)) == set(host.nodes) else host.host_id
    return (
        f"broker {target.node} is one shard of host {host.name}; shards {state}: {id_ranges(others)}. "
        f"For the whole host: rpk cluster brokers {verb} {argument}"
    )


def _matching(brokers: Sequence[Json], text: str) -> list[int]:
    def names(broker: Json) -> tuple[object, ...]:
        shard = broker.get("shard") or {}
        return (
            broker.get("internal_rpc_address"),
            broker.get("public_address"),
            shard.get("host"),
            shard.get("host_id"),
        )

    return sorted(each["node_id"] for each in brokers if text in names(each))
