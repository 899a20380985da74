"""Shared code of the commands for compatibility levels and modes, which are set per subject or globally."""

from collections.abc import Callable, Sequence
from typing import Annotated, TypeAlias

from typer import Option

from rpk.client.registry import RegistryClient, connect
from rpk.config.run import Run
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import Column
from rpk.registry.rows import GLOBAL

Global: TypeAlias = Annotated[
    bool, Option("--global", help="The global setting, which subjects inherit by default.")
]

LEVELS = (
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
)
MODES = ("READONLY", "READWRITE", "IMPORT")
SUBJECT_FIELDS = {**ITEM_FIELDS, "name": "string, the subject", "subject": "string"}
"""The JSON fields of each row of `each_subject`, apart from the value."""


def each_subject(
    run: Run,
    field: str,
    subjects: Sequence[str],
    action: Callable[[RegistryClient, str | None], str],
    *,
    everywhere: bool,
) -> None:
    """Run `action` for each subject, and for the global setting with `everywhere` or without subjects. Print
    a row for each.

    field: the name of the value's column. action: takes the subject, or None for the global setting, and
    returns the value.
    """
    results = []
    global_rows = [GLOBAL] if everywhere or not subjects else []
    with connect(run) as registry:
        for subject in [*global_rows, *subjects]:
            try:
                value = action(registry, None if subject == GLOBAL else subject)
                results.append(ItemResult(subject, None, **{field: value}))
            except RpkError as error:
                results.append(ItemResult(subject, error, **{field: ""}))
    columns = (Column("SUBJECT", "name"), Column(field.upper(), field), Column("ERROR", "error"))
    run.out.results("subject", results, columns)


def one_of(flag: str, text: str, known: Sequence[str]) -> str:
    """Return the value in upper case. Raises UsageError if it is not in `known`."""
    if text.upper() not in known:
        raise UsageError(f"unknown {flag} {text}", hint=f"use one of {', '.join(known)}")
    return text.upper()
