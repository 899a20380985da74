"""`rpk redpanda tune help`."""

from typing import Annotated

from typer import Argument

from rpk.config.run import current
from rpk.out.help import width, wrap
from rpk.out.tables import Text
from rpk.tune.session import parse_tuner_names
from rpk.tune.tuners.table import TUNERS

EXAMPLES = (
    ("rpk redpanda tune help net", "describe the net tuner"),
    ("rpk redpanda tune help disk_irq --format json", "print a description as JSON"),
)
OUTPUT = {
    "schema_version": "integer",
    "name": "string",
    "key": "string",
    "summary": "string",
    "what": "string",
    "why": "string",
    "risk": "string",
    "undo": "string",
    "prod": "string: on, off or keep",
}
COMPLETIONS = {"tuner": lambda: TUNERS}


def command(
    tuner: Annotated[str, Argument(help="Name of the tuner.")],
) -> None:
    """Describe a tuner."""
    run = current()
    record = TUNERS[parse_tuner_names([tuner])[0]]
    prod = {"on": "enabled", "off": "disabled", "keep": "left unchanged"}[record.prod]
    lines = [f'"{record.name}" tuner description', ""]
    for title, text in (
        ("", record.summary),
        ("What", record.what),
        ("Why", record.why),
        ("Risk", record.risk),
        ("Undo", record.undo),
        ("Setting", f"rpk.{record.key} in redpanda.yaml; {prod} by production mode."),
    ):
        lines += [*wrap(f"{title}: {text}" if title else text, width()), ""]
    run.out.document(
        {
            "name": record.name, "key": f"rpk.{record.key}", "summary": record.summary, "what": record.what,
            "why": record.why, "risk": record.risk, "undo": record.undo, "prod": record.prod,
        },
        Text(*lines[:-1]),
    )  # fmt: skip
