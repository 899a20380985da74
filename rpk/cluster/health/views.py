"""Merging of several brokers' health overviews. The majority's view wins, and disagreements are reported."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.model.health_entries import Entry
from rpk.client.admin import Json
from rpk.client.hosts import Hosts


class BrokerView(NamedTuple):
    """The health overview that one broker reported."""

    address: str
    """The broker's Admin API address."""
    overview: Json
    node_id: int | None = None
    """None if the id was not needed or could not be read without credentials."""

    @property
    def name(self) -> str:
        """The broker's name in messages."""
        return f"the broker at {self.address}" if self.node_id is None else f"broker {self.node_id}"

    @property
    def down(self) -> list[int]:
        """The brokers that this one considers down."""
        return list(self.overview.get("nodes_down") or ())

    @property
    def reachable_count(self) -> int:
        """The number of brokers that this one reaches, including itself."""
        return len(self.overview.get("all_nodes") or ()) - len(self.down)

    @property
    def has_majority(self) -> bool:
        """Whether this broker reaches more than half of the brokers."""
        return not self.down or self.reachable_count > len(self.down)


def most_reliable_view(views: Sequence[BrokerView]) -> BrokerView:
    """Return the most reliable view: prefer the majority, then a known controller, then the most brokers reached."""
    return max(
        views,
        key=lambda view: (
            view.has_majority,
            view.overview.get("controller_id", -1) >= 0,
            view.reachable_count,
        ),
    )


def combine(views: Sequence[BrokerView], refused: int) -> Json:
    """Return the most reliable overview, with `isolated_nodes`, `broken_links` and `partial_view` added.

    refused: the number of other addresses that refused the connection, as those of stopped brokers do.
    """
    best = most_reliable_view(views)
    overview = dict(best.overview)
    for key in ("unhealthy_reasons", "all_nodes", "nodes_down", "nodes_in_recovery_mode"):
        overview[key] = list(overview.get(key) or ())
    isolated = sorted(
        {view.node_id for view in views if view.node_id in best.down and view.node_id is not None}
    )
    overview["isolated_nodes"] = isolated
    connected = [
        view for view in views if view.node_id not in isolated and (view.has_majority or not best.down)
    ]
    overview["broken_links"] = _broken_links(connected, best)
    if overview["broken_links"]:
        mark_unhealthy(overview, "broken_links")
    overview["partial_view"] = None
    # After an unsafe recovery, a minority of the registered brokers is the whole cluster.
    has_controller = overview.get("controller_id", -1) not in (-1, *best.down)
    if not (best.has_majority or has_controller) and len(isolated) + refused < len(best.down):
        overview["partial_view"] = (
            f"{best.name} reaches only {best.reachable_count} of {len(overview['all_nodes'])} brokers"
        )
        mark_unhealthy(overview, "partial_view")
    return overview


def _broken_links(views: Sequence[BrokerView], best: BrokerView) -> list[str]:
    """Describe the live brokers that each view misses, once for the shards of a host that agree."""
    hosts, down = Hosts.from_overview(best.overview), set(best.down)
    links: dict[tuple[object, tuple[int, ...]], list[BrokerView]] = {}
    for view in views:
        if missed := tuple(node for node in view.down if node not in down):
            host = None if view.node_id is None else hosts.of(view.node_id)
            links.setdefault((host or view.address, missed), []).append(view)
    lines = []
    for (_, missed), own in links.items():
        source = hosts.name({view.node_id for view in own if view.node_id is not None}) or own[0].name
        lines.append(f"{source} cannot reach {hosts.name(missed, plural='broker')}")
    return lines


def entries(overview: Json, kind: str) -> list[Entry]:
    """Return the items of one of the overview's lists as fields. Redpanda has no such lists."""
    return [
        Entry(*(each[key] for key in Entry._fields))
        for each in overview.get("entries", ())
        if each["kind"] == kind
    ]


def mark_unhealthy(overview: Json, reason: str) -> None:
    """Mark the overview unhealthy for a reason that rpk detected."""
    overview["is_healthy"] = False
    overview["unhealthy_reasons"] = [*overview["unhealthy_reasons"], reason]
