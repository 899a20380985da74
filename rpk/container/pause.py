"""`rpk container pause`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.container import selection
from rpk.container.cluster import DEFAULT_NAME, command_line

EXAMPLES = (
    ("rpk container pause 2", "pause broker 2; the others elect new leaders"),
    ("rpk container resume 2", "resume it"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True


def command(
    brokers: Annotated[list[str], Argument(metavar="BROKER-ID... | all", help="Which brokers.")],
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Pause brokers of the local cluster.

    The process is frozen with its connections open, as when a host swaps heavily or a virtual machine migrates.
    """
    summary = f"Paused {{brokers}}; undo with {command_line(name, 'heal')}."
    selection.signal_each(
        current(),
        name,
        brokers,
        lambda broker_runtime, cluster, node: broker_runtime.pause(cluster, node),
        summary,
    )
