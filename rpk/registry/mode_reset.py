"""`rpk registry mode reset`."""

from typing import Annotated

from typer import Argument

from rpk.client.registry import RegistryClient
from rpk.config.run import current
from rpk.registry.settings import SUBJECT_FIELDS, each_subject

EXAMPLES = (
    ("rpk registry mode reset orders-value", "inherit the global mode again"),
    ("rpk registry mode reset orders-value --dry-run", "change nothing"),
)
OUTPUT = {**SUBJECT_FIELDS, "mode": "string"}
DRY_RUN = True


def command(
    subjects: Annotated[list[str] | None, Argument(help="Subjects.")] = None,
) -> None:
    """Reset subjects to the global mode. The output shows each subject's previous mode."""
    each_subject(current(), "mode", subjects or (), RegistryClient.reset_mode, everywhere=False)
