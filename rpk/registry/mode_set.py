"""`rpk registry mode set`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import RegistryClient
from rpk.config.run import current
from rpk.registry.settings import MODES, SUBJECT_FIELDS, Global, each_subject, one_of

EXAMPLES = (
    ("rpk registry mode set orders-value --mode READONLY", "reject registrations and deletions"),
    ("rpk registry mode set --global --mode READWRITE", "restore the default global mode"),
)
OUTPUT = {**SUBJECT_FIELDS, "mode": "string"}
DRY_RUN = True


def command(
    mode: Annotated[str, Option("--mode", help="READONLY, READWRITE or IMPORT.")],
    subjects: Annotated[list[str] | None, Argument(help="Subjects.")] = None,
    force: Annotated[bool, Option("--force", help="Allow IMPORT even if schemas already exist.")] = False,
    everywhere: Global = False,
) -> None:
    """Set the mode of subjects.

    READWRITE is the default. READONLY rejects every change. IMPORT accepts schemas with the id and version that they have in another
    registry, and skips compatibility checks.
    """
    new_mode = one_of("--mode", mode, MODES)

    def change(registry: RegistryClient, subject: str | None) -> str:
        registry.set_mode(subject, new_mode, force=force)
        return new_mode

    each_subject(current(), "mode", subjects or (), change, everywhere=everywhere)
