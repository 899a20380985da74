"""Selects the local cluster and the brokers that a command applies to, and runs an action on each broker."""

from typing import TYPE_CHECKING, Annotated, TypeAlias

from typer import Argument, Option

from rpk.container import cluster as clusters
from rpk.container.brokers import require_visible
from rpk.container.refill import save_identities
from rpk.container.runtimes import runtime
from rpk.out.errors import NotFound, OperationFailed, RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from rpk.config.run import Run
    from rpk.container.cluster import Cluster, Node
    from rpk.container.runtimes import Runtime

Name: TypeAlias = Annotated[
    str, Option("--name", metavar="NAME", help="Name of the local cluster; see rpk container list.")
]
BrokerIds: TypeAlias = Annotated[
    list[str] | None, Argument(metavar="[BROKER-ID...]", help="Broker IDs (default: all).")
]

OUTPUT = {**ITEM_FIELDS, "broker": "string, the name", "status": "string, OK or the error"}
COMPLETIONS = {"brokers": lambda: ("0", "1", "2", "all")}
"""The broker IDs for shell completion. They are cached per command, so they assume the three brokers of a
fault test.
"""


def missing_cluster_error(run: Run, name: str) -> NotFound:
    """Return the error for a cluster that does not exist; its hint names those that do."""
    others = clusters.names(run.environment)
    hint = f"create one with {clusters.command_line(name, 'start')}"
    if not others:
        return NotFound("no local cluster exists", hint=hint)
    return NotFound(
        f"no local cluster named {name} exists", hint=f"use --name {' or '.join(others)}, or {hint}"
    )


def summarize(run: Run, sentence: str, broker_ids: Sequence[object]) -> None:
    """Print `sentence` on stderr, with `{brokers}` replaced by the brokers that were changed."""
    if broker_ids and not run.options.dry_run and not run.out.structured:
        noun = "broker" if len(broker_ids) == 1 else "brokers"
        run.out.notice(sentence.format(brokers=f"{noun} {', '.join(map(str, broker_ids))}"))


def signal_each(
    run: Run,
    name: str,
    broker_args: Sequence[str],
    send: Callable[[Runtime, Cluster, Node], bool],
    summary: str,
) -> None:
    """Call `send` for each selected broker, as `do_each` does. `send` returns whether the broker was running."""

    def signal(cluster: Cluster, node: Node) -> None:
        if not send(runtime(cluster.runtime), cluster, node):
            raise OperationFailed("the broker is not running")

    do_each(run, name, broker_args, signal, summary)


def do_each(
    run: Run, name: str, broker_args: Sequence[str], action: Callable[[Cluster, Node], None], summary: str
) -> None:
    """Run `action` on each selected broker (or `all`) and print one result row per broker.

    An RpkError becomes that broker's row, except that a UsageError aborts the command. Raises NotFound if the
    cluster or a broker does not exist. `summary` is passed to `summarize` if every broker succeeded.
    """
    home = clusters.home(run.environment, name)
    with clusters.locked(home):
        cluster = clusters.load(home)
        if cluster is None:
            raise missing_cluster_error(run, name)
        nodes = select_brokers(cluster, broker_args)
        require_visible(cluster, nodes)
        if not run.options.dry_run:
            save_identities(run, cluster)  # certificates may have changed since the start
        results = []
        for node in nodes:
            error: RpkError | None = None
            try:
                if not run.options.dry_run:
                    action(cluster, node)
            except UsageError:
                raise
            except RpkError as failure:
                error = failure
            results.append(ItemResult(str(node.node_id), error))
    run.out.results("broker", results)
    summarize(run, summary, [result.name for result in results])


def select_brokers(cluster: Cluster, broker_args: Sequence[str]) -> list[Node]:
    """Return the brokers with these IDs, without duplicates, or every broker for `all`."""
    if list(broker_args) == ["all"]:
        return list(cluster.nodes)
    nodes = []
    for word in dict.fromkeys(broker_args):
        if not word.isascii() or not word.isdigit():
            raise UsageError(
                f"invalid broker ID {word!r}", hint=f"{cluster.command('status')} lists the broker IDs"
            )
        node = next((each for each in cluster.nodes if each.node_id == int(word)), None)
        if node is None:
            raise NotFound(f"the local cluster has no broker {word}")
        nodes.append(node)
    return nodes
