"""`rpk registry compatibility-level get`."""

from typing import Annotated

from typer import Argument

from rpk.client.registry import RegistryClient
from rpk.config.run import current
from rpk.registry.settings import SUBJECT_FIELDS, Global, each_subject

EXAMPLES = (
    ("rpk registry compatibility-level get", "the global setting"),
    ("rpk registry compatibility-level get orders-value", "for one subject"),
)
OUTPUT = {**SUBJECT_FIELDS, "level": "string"}


def command(
    subjects: Annotated[list[str] | None, Argument(help="Subjects.")] = None,
    everywhere: Global = False,
) -> None:
    """Show the compatibility level of subjects.

    For a subject without its own level, the global level is shown.
    """
    each_subject(current(), "level", subjects or (), RegistryClient.level, everywhere=everywhere)
