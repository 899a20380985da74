"""`rpk cluster quotas describe`."""

from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.quotas import ANY, DEFAULT, EXACT, FilterComponent
from rpk.cluster.quotas import texts as quota_texts
from rpk.config.run import current
from rpk.out.escape import one_line
from rpk.out.tables import Column, Table, Text

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from rpk.client.kafka.quotas import Entity

EXAMPLES = (
    ("rpk cluster quotas describe", "all quotas"),
    ("rpk cluster quotas describe --name client-id=app", "quotas of one client ID, with or without a user"),
    ("rpk cluster quotas describe --any user --strict", "quotas that specify only a user"),
)
OUTPUT = {
    "schema_version": "integer",
    "quotas[].entity[].name": "string",
    "quotas[].entity[].type": "string",
    "quotas[].values[].key": "string",
    "quotas[].values[].values": "string",
}


class _Quotas(Text):
    """The text output that scripts expect: one line per entity, followed by its tab-indented quotas."""

    def __init__(self, quotas: Mapping[Entity, Mapping[str, float]]) -> None:
        super().__init__()
        self._quotas = quotas

    def lines(self, *, wide: bool = False, headers: bool = True) -> Iterable[str]:
        """Yield the lines, with a blank line between entities."""
        del wide, headers
        for at, (entity, limits) in enumerate(self._quotas.items()):
            if at:
                yield ""
            yield one_line(quota_texts.entity_text(entity))
            for key, value in limits.items():
                yield "\t" + one_line(f"{key}={quota_texts.number_text(value)}")


def _table(quotas: Mapping[Entity, Mapping[str, float]]) -> Table:
    rows = [
        {"entity": quota_texts.entity_text(entity), "key": key, "value": quota_texts.number_text(value)}
        for entity, limits in quotas.items()
        for key, value in limits.items()
    ]
    return Table((Column("ENTITY", "entity"), Column("QUOTA-TYPE", "key"), Column("VALUE", "value")), rows)


def command(
    name: Annotated[
        list[str] | None,
        Option("--name", metavar="TYPE=NAME", help="Match this client-id, client-id-prefix or user."),
    ] = None,
    default: Annotated[
        list[str] | None, Option("--default", metavar="TYPE", help="Match the default client-id or user.")
    ] = None,
    any_name: Annotated[
        list[str] | None, Option("--any", metavar="TYPE", help="Match any client-id or user.")
    ] = None,
    strict: Annotated[
        bool, Option("--strict", help="Exclude quotas with entity types that the flags do not specify.")
    ] = False,
) -> None:
    """Show the quotas that match all flags, or all quotas.

    Precedence for a client: user and client ID, then user, then client ID. An exact name takes precedence
    over a prefix, and a prefix over the default.
    """
    run = current()
    parts = [FilterComponent(kind, EXACT, text) for kind, text in quota_texts.parse_names(name)]
    parts += [
        FilterComponent(kind, DEFAULT)
        for kind in quota_texts.parse_types("--default", default, quota_texts.DEFAULT_TYPES)
    ]
    parts += [FilterComponent(kind, ANY) for kind in quota_texts.parse_types("--any", any_name)]
    with connect(run) as client:
        quotas = client.quotas.describe(parts, strict=strict)
    if not quotas and not run.out.structured:
        run.out.notice("no quota matches" if parts else "there are no quotas")
    run.out.document(
        {
            "quotas": [
                {
                    "entity": quota_texts.entity_json(entity),
                    "values": [
                        {"key": key, "values": quota_texts.number_text(value)}
                        for key, value in limits.items()
                    ],
                }
                for entity, limits in quotas.items()
            ]
        },
        _table(quotas) if run.out.format == "csv" else _Quotas(quotas),
    )
