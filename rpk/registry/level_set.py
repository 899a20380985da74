"""`rpk registry compatibility-level set`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import RegistryClient
from rpk.config.run import current
from rpk.registry.settings import LEVELS, SUBJECT_FIELDS, Global, each_subject, one_of

EXAMPLES = (
    ("rpk registry compatibility-level set orders-value --level FULL", "for one subject"),
    (
        "rpk registry compatibility-level set --global --level BACKWARD_TRANSITIVE",
        "the default for all subjects",
    ),
)
OUTPUT = {**SUBJECT_FIELDS, "level": "string"}
DRY_RUN = True


def command(
    level: Annotated[
        str, Option("--level", help="BACKWARD, FORWARD, FULL, each also with _TRANSITIVE, or NONE.")
    ],
    subjects: Annotated[list[str] | None, Argument(help="Subjects.")] = None,
    everywhere: Global = False,
) -> None:
    """Set the compatibility level of subjects.

    BACKWARD: the new schema can read data written with the latest one. FORWARD: the latest schema can read data written with the new
    one. FULL: both. The _TRANSITIVE levels check all earlier versions. NONE disables the check.
    """
    new_level = one_of("--level", level, LEVELS)

    def change(registry: RegistryClient, subject: str | None) -> str:
        registry.set_level(subject, new_level)
        return new_level

    each_subject(current(), "level", subjects or (), change, everywhere=everywhere)
