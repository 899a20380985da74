"""`rpk __complete`: the command that a shell runs on Tab. It has a short deadline and fails silently."""

from typing import Annotated

from typer import Argument

from rpk.cli.complete import complete
from rpk.config.parameters import VERBATIM
from rpk.config.run import current

EXAMPLES = (
    ("rpk __complete -- topic cr", "complete a command name"),
    ("rpk __complete -- topic describe ''", "complete a topic name"),
)
OUTPUT = {"candidates": "list"}
CONTEXT_SETTINGS = {"ignore_unknown_options": True, "allow_interspersed_args": False}


def command(
    words: Annotated[
        list[str] | None,
        Argument(metavar="WORD", help="The words after rpk; the last one is completed."),
        VERBATIM,
    ] = None,
) -> None:
    """Print completions for the last word, one per line, with a tab before the description."""
    run = current()
    candidates = complete(list(words or [""]), run.environment, vars(run.options))
    if run.out.structured:
        run.out.document({"candidates": [name for name, _ in candidates]})
    else:
        run.out.raw("".join(f"{name}\t{text}\n" for name, text in candidates))
