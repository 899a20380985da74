"""`rpk registry mode get`."""

from typing import Annotated

from typer import Argument

from rpk.client.registry import RegistryClient
from rpk.config.run import current
from rpk.registry.settings import SUBJECT_FIELDS, Global, each_subject

EXAMPLES = (
    ("rpk registry mode get", "the global setting"),
    ("rpk registry mode get orders-value", "for one subject"),
)
OUTPUT = {**SUBJECT_FIELDS, "mode": "string"}


def command(
    subjects: Annotated[list[str] | None, Argument(help="Subjects.")] = None,
    everywhere: Global = False,
) -> None:
    """Show the mode of subjects: whether they can be written.

    For a subject without its own mode, the global mode is shown.
    """
    each_subject(current(), "mode", subjects or (), RegistryClient.mode, everywhere=everywhere)
