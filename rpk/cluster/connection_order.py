"""The `--order-by` expressions of `rpk cluster connections list`."""

from typing import Any, NamedTuple

from rpk.cluster.connection_rates import COUNTS, RECENT, STATISTICS, Row

_FIELDS = {
    **{prefix + name: name for name in COUNTS for prefix in ("", f"{RECENT}.", f"{STATISTICS}.")},
    **{name: name for name in ("node_id", "host", "user", "tls", "client_id", "software", "connections")},
    **{name: name for name in ("service", "loop_percent", "top_api")},
    "source.ip_address": "host",
    "authentication_info.user_principal": "user",
    "client_software_name": "software",
}


class SortKey(NamedTuple):
    field: str
    descending: bool

    def value(self, row: Row) -> Any:  # noqa: ANN401 - the type depends on the field
        return (row[STATISTICS] or {}).get(self.field) if self.field in COUNTS else row[self.field]


def parse_order(expression: str) -> tuple[list[SortKey], list[str]]:
    """Parse `FIELD [asc|desc], …` into its keys and its unsupported terms."""
    keys, unsupported = [], []
    for term in filter(None, map(str.strip, expression.split(","))):
        name, *direction = term.lower().split()
        if name in _FIELDS and direction in ([], ["asc"], ["desc"]):
            keys.append(SortKey(_FIELDS[name], direction == ["desc"]))
        else:
            unsupported.append(term)
    return keys, unsupported


def sort_rows(rows: list[Row], keys: list[SortKey]) -> list[Row]:
    """Sort by the keys, then by descending connection count. Unknown values are last in both directions."""
    for key in (SortKey("connections", descending=True), *reversed(keys)):
        known = [row for row in rows if key.value(row) is not None]
        unknown = [row for row in rows if key.value(row) is None]
        rows = sorted(known, key=key.value, reverse=key.descending) + unknown
    return rows
