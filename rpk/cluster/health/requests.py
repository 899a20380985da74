"""The requests behind `rpk cluster health` and `rpk doctor`."""

import threading
import time
from collections.abc import Callable

from rpk.client.admin import AdminClient, Json, connect_to
from rpk.client.deadline import Deadline
from rpk.client.fan_out import alternating_hosts, fan_out
from rpk.client.same_cluster import ADMIN, require_same_cluster
from rpk.client.storage_problems import storage_problems
from rpk.cluster.health.views import BrokerView, mark_unhealthy
from rpk.config.run import Run
from rpk.out.errors import RpkError, TransientError

WAIT_AFTER_MAJORITY_S = 0.5
"""How long to wait for the other brokers after one in the majority has responded."""
WAIT_AFTER_MINORITY_S = 5.0
STALLED_MS = 4_000
"""The sync time from which a disk makes the cluster unhealthy, rather than just being listed. Brokers wait 5
s for a sync.
"""


def query_brokers(run: Run, deadline: Deadline) -> tuple[list[BrokerView], int]:
    """Query all brokers in admin.hosts concurrently. Return their views and the number of refused
    connections.

    If none responds, raises the first error, preferring one that is not transient.
    """
    require_same_cluster(run, ADMIN)
    addresses = alternating_hosts(dict.fromkeys(run.settings.admin_addresses))
    if len(addresses) == 1:
        return [_view(connect_to(run, addresses, deadline))], 0
    with run.waiting(", ".join(addresses)):
        by_address = _gather([connect_to(run, [each], deadline, quiet=True) for each in addresses], deadline)
    results = [by_address[address] for address in addresses if address in by_address]
    views = [each for each in results if isinstance(each, BrokerView)]
    errors = [each for each in results if isinstance(each, Exception)]
    if not views:
        raise min(errors, key=lambda error: isinstance(error, TransientError))
    return views, sum(isinstance(each, RpkError) and each.name == "CONNECTION_REFUSED" for each in errors)


def _gather(clients: list[AdminClient], deadline: Deadline) -> dict[str, BrokerView | Exception]:
    """Return each address's view or error. A frozen broker does not delay the result: its thread is abandoned."""
    import queue

    results: queue.SimpleQueue[tuple[str, BrokerView | Exception]] = queue.SimpleQueue()

    is_over = threading.Event()

    def request(client: AdminClient) -> None:
        if is_over.is_set():
            return
        try:
            results.put((client.addresses[0], _view(client)))
        except Exception as error:  # noqa: BLE001 - handed to the main thread
            results.put((client.addresses[0], error))

    threading.Thread(target=fan_out, args=(clients, request), daemon=True).start()
    by_address: dict[str, BrokerView | Exception] = {}
    until: float | None = None
    while len(by_address) < len(clients):
        try:
            address, result = results.get(timeout=None if until is None else max(until - time.monotonic(), 0))
        except queue.Empty:
            break
        by_address[address] = result
        if isinstance(result, BrokerView):
            wait_s = WAIT_AFTER_MAJORITY_S if result.has_majority else WAIT_AFTER_MINORITY_S
            end = time.monotonic() + min(wait_s, deadline.remaining_s() / 2)
            until = end if until is None else min(until, end)
    is_over.set()
    return by_address


def _view(client: AdminClient) -> BrokerView:
    view = BrokerView(client.addresses[0], client.cluster.health())
    node = _optional(client, client.brokers.node_config) if view.down else None
    return view if node is None else view._replace(node_id=node["node_id"])


def add_details(client: AdminClient, overview: Json) -> None:
    """Add slow disks, object storage problems and Iceberg problems to the overview, from the broker that
    reported it.
    """
    if "unusable_partitions" not in overview:
        overview["unusable_partitions"] = _unusable_partitions(client, overview)
    overview["slow_disks"] = _optional(client, client.cluster.slow_disks) or []
    if any(each["sync_ms"] >= STALLED_MS for each in overview["slow_disks"]):
        mark_unhealthy(overview, "stalled_disks")
    overview["object_storage_problems"] = storage_problems(client)


def _unusable_partitions(client: AdminClient, overview: Json) -> list[Json]:
    """Derive `unusable_partitions` for Redpanda, which does not report it."""
    disabled = [
        f"{each['ns']}/{each['topic']}/{each['partition_id']}"
        for each in _optional(client, lambda at: client.partitions.all(disabled_only=True, address=at)) or ()
        if each.get("disabled")
    ]
    leaderless = overview.get("leaderless_partitions") or []
    groups = (
        ("disabled", len(disabled), disabled),
        ("no_leader", overview.get("leaderless_count", len(leaderless)), leaderless),
    )
    return [
        {"reason": reason, "count": count, "partitions": names} for reason, count, names in groups if count
    ]


def _optional(client: AdminClient, request: Callable[[str], Json]) -> Json:
    """Return the result of a request, or None if the route is missing, requires credentials or does not respond."""
    try:
        return request(client.addresses[0])
    except RpkError as error:
        client.debug(error.message)
        return None
