"""`rpk cluster partitions unsafe-recover`."""

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.admin import AdminClient, Json
from rpk.cluster.health.outages import recovery_command
from rpk.cluster.health.problems import join_names
from rpk.cluster.partitions.late_losses import LateLosses
from rpk.cluster.partitions.list import parse_numbers
from rpk.config.run import Run, current
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError, UsageError
from rpk.out.fix import shell_fix
from rpk.out.tables import Column, Table, Text
from rpk.system.polling import Polling

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk cluster partitions unsafe-recover --from-nodes 1,2 --dry", "show the recovery plan"),
    ("rpk cluster partitions unsafe-recover --from-nodes 1,2", "show the plan, confirm and recover"),
)
OUTPUT = {
    "ns": "string",
    "topic": "string",
    "partition": "integer",
    "replicas": "list of {node_id, core}",
    "dead_nodes": "list of integers",
    "survivors": "list of integers",
}
LEADERS_WAIT_S = 60.0
POLL_S = 0.25
_Key = tuple[str, str, int]
COLUMNS = (
    Column("NAMESPACE", "ns"),
    Column("TOPIC", "topic"),
    Column("PARTITION", "partition"),
    Column("REPLICA-CORE", "replica_core"),
    Column("DEAD-NODES", "dead_nodes"),
    Column("SURVIVORS", "survivors"),
)


def command(
    nodes: Annotated[
        list[str] | None,
        Option("--from-nodes", metavar="LIST", help="Permanently lost brokers (required)."),
    ] = None,
    dry: Annotated[bool, Option("--dry-run", "--dry", help="Show the plan and change nothing.")] = False,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
) -> None:
    """Recover partitions that permanently lost their majority, using the remaining replicas.

    DATA MAY BE LOST: records stored only on the lost brokers are discarded, even if they were acknowledged. A
    partition with no remaining replica is recreated empty. If the controller also lost its majority, it is
    recovered first.

    Use this only for brokers that will not return. To reuse such a broker, start it with an empty data
    directory and a new node ID. You can also specify running brokers that lost their logs (rpk cluster health
    lists their replicas as being refilled): they remain members and resume voting with the data they have.

    Name all shards of a lost host. The command waits for the new leaders, for 60 s or --timeout, and fails
    with a list of the partitions that have none. It can be repeated. A survivor that was restarted without a
    controller may reveal further partitions meanwhile; the command shows those, and confirms them too.

    The partitions then get new replicas on other brokers; check progress with balancer-status and
    move-status. A topic keeps fewer replicas if too few hosts are left. Lost brokers remain listed
    until they are decommissioned.
    """
    run = current()
    dead = sorted(parse_numbers("--from-nodes", nodes))
    if not dead:
        raise UsageError("missing --from-nodes: specify the lost brokers", hint="--from-nodes 1,2")
    if dry and no_confirm:
        raise UsageError("--dry-run cannot be combined with --no-confirm", hint="remove one of the flags")
    recovered: dict[_Key, Json] = {}
    with admin.connect(run) as client:

        def recover(nodes: list[int], plan: list[Json]) -> None:
            if unconfirmed := [item for item in plan if _key(item) not in recovered]:
                _confirm(run, client, nodes, unconfirmed, assume_yes=no_confirm, is_first=not recovered)
            _recover(client, nodes, plan)
            recovered.update((_key(item), item) for item in unconfirmed)

        lost_partitions = _plan(client, dead)
        if not lost_partitions:
            _check_known(client, dead)
        elif not dry:
            recover(dead, lost_partitions)
        if not dry:
            _wait_for_leaders(run, client, dead, recover)
    rows = [_row(item) for item in recovered.values() or lost_partitions]
    if not recovered:
        if not lost_partitions:
            run.out.notice("no partition lost its majority with these brokers: nothing to recover")
        run.out.emit(lost_partitions if run.out.compatible else rows, Table(COLUMNS, rows))
        return
    run.out.document(
        {"ok": True, "dead_nodes": dead, "partitions": rows},
        Text(
            f"{len(rows)} partition(s) continue without broker(s) {', '.join(map(str, dead))}.",
            "Check the progress of re-replication with rpk cluster partitions balancer-status.",
            "A topic with more replicas than hosts keeps fewer, until you set its replication.factor again.",
        ),
    )


def _key(item: Json) -> _Key:
    return item["ntp"]["ns"], item["ntp"]["topic"], item["ntp"]["partition"]


def _plan(client: AdminClient, dead: list[int]) -> list[Json]:
    """Return the partitions that need these brokers. Raises TransientError with the next step if no survivor is ready."""
    try:
        return client.partitions.majority_lost(dead)
    except TransientError as error:
        results = client.get_each(admin.READY)
        errors = {address: each for address, each in results.items() if isinstance(each, RpkError)}
        silent = [address for address, each in errors.items() if each.name == "TIMED_OUT"]
        if not silent or len(errors) < len(results):
            raise
        raise TransientError(
            "no surviving broker is ready to run the recovery",
            cause=f"there is no response on the open port of {', '.join(silent)}, as after a restart without a controller",
            hint=shell_fix(
                "name a survivor that has kept running in admin.hosts; if all were restarted, stop them, "
                "run {} on one, with its --config, start them, and repeat this command",
                "rpk redpanda recover --majority-lost",
            ),
            name=error.name,
        ) from error


def _confirm(
    run: Run, client: AdminClient, dead: list[int], plan: list[Json], *, assume_yes: bool, is_first: bool
) -> None:
    """Show the plan, and raise OperationFailed unless the user confirms it."""
    rows = [_row(item) for item in plan]
    if not is_first:
        run.out.notice("these partitions cannot elect a leader either")
    run.out.preview(Table(COLUMNS, rows))
    # A running broker continues with what is left of its logs.
    running = {broker["node_id"] for broker in client.brokers.all() if broker.get("is_alive")}
    empty = sum(
        not row["survivors"] and running.isdisjoint(item.get("dead_nodes") or ())
        for row, item in zip(rows, plan, strict=True)
    )
    question = (
        f"Declare broker(s) {', '.join(map(str, dead))} lost and force recovery of {len(rows)} partition(s)"
    )
    question += f", {empty} of which lose all data?" if empty else "? Data may be lost."
    if not run.out.confirm(question, flag="--no-confirm", assume_yes=assume_yes):
        done = "nothing was changed" if is_first else "only the earlier partitions were recovered"
        raise OperationFailed(f"not confirmed: {done}")


def _recover(client: AdminClient, dead: list[int], plan: list[Json]) -> None:
    """Recover the confirmed partitions, with a second request if the broker refuses the first one halfway.

    The recovered controller commits pending changes of permissions, which void the first request's authorization.
    """
    try:
        client.partitions.force_recover(dead, plan)
    except TransientError as error:
        if error.code != 503:
            raise
        still_lost = set(map(_key, client.partitions.majority_lost(dead)))
        remaining = [item for item in plan if _key(item) in still_lost]
        if not 0 < len(remaining) < len(plan):
            raise
        client.partitions.force_recover(dead, remaining)


def _wait_for_leaders(
    run: Run, client: AdminClient, dead: list[int], recover: Callable[[list[int], list[Json]], None]
) -> None:
    """Wait until every partition has a leader. Raise at the deadline, or once the rest needs other brokers.

    `recover` gets the partitions that turn out to need the dead brokers only now.
    """
    late = LateLosses[_Key]()
    for _ in Polling(run.timeout_s(LEADERS_WAIT_S), POLL_S):
        overview = client.cluster.health()
        names = list(overview.get("leaderless_partitions") or ())
        count = overview.get("leaderless_count", len(names))
        if overview["controller_id"] < 0:
            names, count = ["redpanda/controller/0", *names], count + 1
        if not count:
            return
        problem = f"{count} partition(s) have no leader: {join_names(names, count)}"
        down = sorted({*dead, *(overview.get("nodes_down") or ())})
        blocked = client.partitions.majority_lost(down)
        if sum(not set(item["dead_nodes"]) <= set(dead) for item in blocked) >= count:
            raise OperationFailed(
                problem,
                cause=f"they also need broker(s) {', '.join(str(node) for node in down if node not in dead)}",
                hint=f"start them or, if they are permanently lost, run {recovery_command(overview)}",
            )
        gone = sorted(set(dead).intersection(overview.get("nodes_down") or ()))
        listed = {_key(item): item for item in blocked if set(item["dead_nodes"]) <= set(gone)}
        if overview["controller_id"] >= 0 and (due := late.due(listed, time.monotonic())):
            recover(gone, [listed[key] for key in due])
    hint = "their election needs every surviving replica: rpk doctor shows which one is unavailable"
    if any(each["reason"] == "lost_majority" for each in overview.get("unusable_partitions") or ()):
        hint += f"; to give up further brokers or lost logs, run {recovery_command(overview)}"
    raise TransientError(problem, hint=hint)


def _is_removed(client: AdminClient, node: int) -> bool:
    with suppress(NotFound, OperationFailed):
        return bool(client.brokers.decommission_status(node)["finished"])
    return False


def _check_known(client: AdminClient, nodes: list[int]) -> None:
    """Raise NotFound for an unknown node id, so that a typo is not reported as "nothing to recover"."""
    known = sorted(broker["node_id"] for broker in client.brokers.all())
    if unknown_nodes := [node for node in nodes if node not in known and not _is_removed(client, node)]:
        raise NotFound(
            f"the cluster has no broker {', '.join(map(str, unknown_nodes))}",
            hint=f"its brokers are {', '.join(map(str, known))}",
        )


def _row(item: Json) -> dict[str, object]:
    replicas, dead = item.get("replicas") or [], item.get("dead_nodes") or []
    return {
        **item["ntp"],
        "replicas": replicas,
        "replica_core": [f"{each['node_id']}-{each['core']}" for each in replicas],
        "dead_nodes": dead,
        "survivors": [each["node_id"] for each in replicas if each["node_id"] not in dead],
    }
