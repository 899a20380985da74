"""The brokers' active conditions: problems that a broker reports itself, each with its cause and fix."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from rpk.client.admin import AdminClient, Json
from rpk.client.conditions import CRITICAL, RECENT_S, dated_summary, merge, rough_duration
from rpk.client.fan_out import fan_out
from rpk.client.hosts import NO_HOSTS, Hosts
from rpk.cluster.health.finding import FATAL, WARNING, Finding
from rpk.cluster.health.problems import for_shards
from rpk.cluster.health.views import BrokerView, most_reliable_view
from rpk.config.settings import split_address
from rpk.out.errors import NotFound, RpkError
from rpk.out.wording import counted


class Conditions(NamedTuple):
    """The merged conditions of a cluster, and what is missing from them."""

    active: list[Json]
    not_checked: list[Json]
    """Items of {check, reason}."""


def query_conditions(
    connect: Callable[[str], AdminClient], views: Sequence[BrokerView], slow: Sequence[str] = ()
) -> Conditions:
    """Collect the conditions through the most reliable broker, and directly from those that it cannot query.

    connect: returns a client for one Admin API address. slow: addresses that accept connections but timed out. They
    are queried only if a missing broker shows signs of life, because it alone knows what slows it.
    """

    def query(address: str) -> Json:
        with connect(address) as client:
            try:
                return client.cluster.conditions(address)
            except RpkError as error:
                client.debug(f"conditions: {error.message}")
                return error

    best = most_reliable_view(views)
    response = query(best.address)
    if isinstance(response, RpkError):
        reason = "this cluster does not report them" if isinstance(response, NotFound) else response.message
        return Conditions([], [{"check": "the brokers' conditions", "reason": reason}])
    listed, hidden = list(response["conditions"]), response["hidden_count"]
    unchecked = set(response["unchecked_nodes"])
    others = [view.address for view in views if view is not best and view.node_id in (None, *unchecked)]
    unstable = {each.get("subject_node") for each in listed if each["kind"] == "unstable_peer"}
    if any(node in unstable or node not in best.down for node in unchecked):
        others += slow
    if best.overview.get("hosts"):  # each request reaches all shards, so one per host is enough
        others = list({split_address(address)[0]: address for address in others}.values())
    if unchecked:
        responses = [each for each in fan_out(others, query).values() if not isinstance(each, RpkError)]
        for other in responses:
            if added := unchecked.difference(other["unchecked_nodes"]):
                listed += [each for each in other["conditions"] if each["node_id"] in added]
                hidden = max(hidden, other["hidden_count"])  # the responses may overlap
                unchecked -= added
    return Conditions(
        merge(listed), _not_checked(sorted(unchecked), hidden, Hosts.from_overview(best.overview))
    )


def own_conditions(client: AdminClient) -> Conditions:
    """Collect the conditions that a user without `describe` on the cluster may see. Raises RpkError."""
    response = client.cluster.conditions()
    gaps = _not_checked(sorted(response["unchecked_nodes"]), response["hidden_count"], NO_HOSTS)
    return Conditions(merge(response["conditions"]), gaps)


def _not_checked(nodes: Sequence[int], hidden: int, hosts: Hosts) -> list[Json]:
    items = []
    if nodes:
        reason = "down or not responding"
        items.append({"check": f"the conditions of {hosts.name(nodes)}", "reason": reason})
    if hidden:
        reason = "this user lacks the DESCRIBE permission on their resources"
        items.append({"check": counted(hidden, "hidden condition"), "reason": reason})
    return items


def subject_brokers(condition: Json) -> tuple[int, ...]:
    """Return the brokers that a merged condition is about, if its subject is a broker."""
    node = condition["subject_node"]
    return () if node < 0 else tuple(condition.get("shards", (node,)))


def one_per_host(conditions: Sequence[Json], hosts: Hosts) -> list[Json]:
    """Combine the conditions of one kind about the shards of a host. The result lists them as `shards`."""
    groups: dict[object, list[Json]] = {}
    for index, each in enumerate(conditions):
        host = next(map(hosts.of, subject_brokers(each)), None)
        groups.setdefault((each["kind"], host) if host else index, []).append(each)
    combined = []
    for group in groups.values():
        first, shards = dict(group[0]), sorted({node for each in group for node in subject_brokers(each)})
        if len(group) > 1:
            first["summary"] = for_shards(first["summary"], shards, hosts)
            first["nodes"] = sorted({node for each in group for node in each["nodes"]})
            first["shards"] = shards
            first["other_fixes"] = tuple(
                dict.fromkeys(each["fix"] for each in group if each["fix"] != first["fix"])
            )
        combined.append(first)
    return combined


def describe_condition(condition: Json, hosts: Hosts = NO_HOSTS) -> Finding:
    """Describe a merged condition with its brokers and its history. One that has not recurred reads as past."""
    count, age = condition["count"], rough_duration(condition["age_s"])
    is_repeated = count > len(condition["nodes"])  # a lasting state counts once on each broker
    if condition["idle_s"] > RECENT_S:
        when = f"happened {count} times, first {age} ago" if is_repeated else f"first seen {age} ago"
    else:
        when = f"{count} times in the last {age}" if is_repeated else f"first seen {age} ago"
    history = f"on {hosts.name(condition['nodes'])}; {when}"
    evidence = f"{condition['cause']} ({history})" if condition["cause"] else history
    severity = FATAL if condition["severity"] == CRITICAL else WARNING
    return Finding(
        condition["area"],
        severity,
        dated_summary(condition),
        evidence,
        condition["fix"],
        other_fixes=condition.get("other_fixes", ()),
    )
