"""`rpk container resume`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.container import selection
from rpk.container.cluster import DEFAULT_NAME

EXAMPLES = (
    ("rpk container resume 2", "resume a paused broker"),
    ("rpk container resume all", "every broker"),
)
OUTPUT = selection.OUTPUT
COMPLETIONS = selection.COMPLETIONS
DRY_RUN = True


def command(
    brokers: Annotated[list[str], Argument(metavar="BROKER-ID... | all", help="Which brokers.")],
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Resume paused brokers.

    Has no effect on brokers that are not paused.
    """
    summary = "Resumed {brokers}."
    selection.signal_each(
        current(),
        name,
        brokers,
        lambda broker_runtime, cluster, node: broker_runtime.resume(cluster, node),
        summary,
    )
