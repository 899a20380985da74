"""`rpk container kill`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.container import selection
from rpk.container.cluster import DEFAULT_NAME, command_line

EXAMPLES = (
    ("rpk container kill 1", "kill one broker of three"),
    ("rpk container start", "restart it with its data"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True


def command(
    brokers: Annotated[list[str], Argument(metavar="BROKER-ID... | all", help="Which brokers.")],
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Kill brokers of the local cluster (kill -9).

    Simulates a crash: the process cannot flush data or close connections cleanly. No acknowledged record is lost. rpk
    container start restarts the broker with its data.
    """
    summary = f"Killed {{brokers}}; restart with {command_line(name, 'start')}."
    selection.signal_each(
        current(),
        name,
        brokers,
        lambda broker_runtime, cluster, node: broker_runtime.kill(cluster, node),
        summary,
    )
