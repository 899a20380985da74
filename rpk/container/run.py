"""`rpk container run -- CMD`."""

import os
import shutil
import signal
import subprocess
from typing import Annotated

from typer import Argument, Exit, Option

from rpk.config.parameters import VERBATIM
from rpk.config.run import Run, current
from rpk.container import addresses, ephemeral, node_file
from rpk.container.brokers import START_S, ProcessRuntime, brokers
from rpk.container.cluster import Cluster
from rpk.container.start import verify_round_trip
from rpk.out.errors import NotFound

EXAMPLES = (
    (
        "rpk container run -- pytest tests/integration",
        "run tests against a temporary cluster, with RPK_BROKERS set",
    ),
    (
        "rpk container run -- sh -c 'rpk topic create t && echo hi | rpk topic produce t'",
        "nested rpk commands use the temporary cluster",
    ),
)
OUTPUT: dict[str, str] = {}
CONTEXT_SETTINGS = {"ignore_unknown_options": True, "allow_interspersed_args": False}


def command(
    words: Annotated[list[str], Argument(metavar="-- CMD...", help="Command and its arguments."), VERBATIM],
    nodes: Annotated[int, Option("--nodes", "-n", min=1, help="Brokers.")] = 1,
    settings: Annotated[
        list[str] | None,
        Option("--set", metavar="KEY=VALUE", help="Cluster property or redpanda.yaml key."),
    ] = None,
) -> None:
    """Run a command against a temporary cluster.

    The cluster uses free ports and a temporary directory. CMD receives RPK_BROKERS, RPK_ADMIN_HOSTS and
    RPK_REGISTRY_HOSTS, and rpk exits with its status. A watchdog process removes the brokers and their data when CMD
    exits, even if rpk is killed.
    """
    run = current()
    node_file.check(settings or ())
    if shutil.which(words[0]) is None:
        raise NotFound(f"command not found: {words[0]}", hint="check the spelling and PATH")
    start_s = run.timeout_s(START_S)
    with run.waiting("the cluster"):
        cluster, lifeline = ephemeral.start(
            nodes, settings or (), run.environment, run.out.notice, start_s=start_s
        )
    try:
        with run.waiting("the cluster"):
            verify_round_trip(ProcessRuntime(start_s), cluster, 10)
        status = execute(run, cluster, words)
    finally:
        os.close(lifeline)  # the watchdog cleans up now
    raise Exit(status)


def execute(run: Run, cluster: Cluster, argv: list[str]) -> int:
    """Run the command in the foreground, forwarding SIGTERM, and return its exit status as a shell would."""
    environment = {
        **run.environment,
        "RPK_BROKERS": brokers(cluster),
        "RPK_ADMIN_HOSTS": ",".join(f"{addresses.HOST}:{node.ports.admin}" for node in cluster.nodes),
        "RPK_REGISTRY_HOSTS": ",".join(
            f"{addresses.HOST}:{node.ports.schema_registry}" for node in cluster.nodes
        ),
    }
    child = subprocess.Popen(argv, env=environment)
    handlers = {number: signal.signal(number, lambda *_: None) for number in (signal.SIGINT,)}
    handlers[signal.SIGTERM] = signal.signal(signal.SIGTERM, lambda number, _: child.send_signal(number))
    try:
        status = child.wait()
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    return status if status >= 0 else 128 - status
