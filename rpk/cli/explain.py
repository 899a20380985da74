"""`rpk explain`: what an error code means, offline."""

from typing import Annotated

from typer import Argument

from rpk.cli.explanations import HTTP, HTTP_RETRY_SAFE, KAFKA, UNSAFE_RETRY
from rpk.client.kafka.errors import all_codes, error_code, error_name, is_retriable
from rpk.config.keys import suggestion
from rpk.config.run import current
from rpk.out.errors import EXIT_CODES, NotFound
from rpk.out.tables import Column, Pairs

EXAMPLES = (
    ("rpk explain NOT_LEADER_OR_FOLLOWER", "look up an error by name"),
    ("rpk explain 3", "look up a number: Kafka error 3 and exit status 3"),
    ("rpk explain http 503", "look up an HTTP status"),
    ("rpk explain", "list all codes"),
)
OUTPUT = {
    "kind": "string",
    "code": "integer",
    "name": "string",
    "meaning": "string",
    "causes": "string",
    "retry": "string",
    "next": "string",
}
_KINDS = ("kafka", "http", "exit")


def command(
    words: Annotated[
        list[str] | None,
        Argument(metavar="CODE", help="Error number or name, optionally preceded by kafka, http or exit."),
    ] = None,
) -> None:
    """Explain an error: its meaning, common causes, whether to retry, and the next command to run.

    Covers all Kafka protocol error codes, the statuses of the HTTP APIs, and rpk's exit statuses. If a number
    matches several of these, all are shown.
    """
    out = current().out
    queries = list(words or [])
    if not queries:
        columns = (
            Column("KIND", "kind"),
            Column("CODE", "code"),
            Column("NAME", "name"),
            Column("MEANING", "meaning"),
        )
        out.table(columns, _all())
        return
    kind = queries.pop(0).lower() if len(queries) > 1 and queries[0].lower() in _KINDS else None
    matches: list[dict[str, object]] = []
    for word in queries:
        matches.extend(_explanations(word, kind))
    views = []
    for item in matches:
        pairs = [(name.upper(), value) for name, value in item.items() if value not in ("", None)]
        views.append(Pairs(pairs))
    out.emit(matches, *views)


def _explanations(word: str, kind: str | None) -> list[dict[str, object]]:
    matches = [item for item in _all() if _matches(item, word) and kind in (None, item["kind"])]
    if matches:
        return matches
    names = [str(item["name"]) for item in _all()]
    near = suggestion(word.upper().replace("-", "_"), names)
    raise NotFound(
        f"unknown error {word!r}",
        hint=f"did you mean {near}? rpk explain lists all errors" if near else "rpk explain lists all errors",
    )


def _matches(item: dict[str, object], word: str) -> bool:
    if word.lstrip("-").isdigit():
        return item["code"] == int(word)
    normalized = word.upper().replace("-", "_")
    return item["name"] == normalized or (item["kind"] == "kafka" and error_code(normalized) == item["code"])


def _all() -> list[dict[str, object]]:
    rows = [_kafka(code) for code, _, _ in all_codes()]
    for status, (name, meaning, causes, next_command) in HTTP.items():
        retry = "safe" if status in HTTP_RETRY_SAFE else "no: it would fail again"
        rows.append(_row("http", status, name, meaning, causes, retry, next_command))
    for status, meaning in EXIT_CODES:
        retry = "safe" if status == 3 else ""
        rows.append(_row("exit", status, f"EXIT_{status}", f"rpk's exit status: {meaning}.", "", retry, ""))
    return rows


def _kafka(code: int) -> dict[str, object]:
    meaning, causes, next_command = KAFKA.get(code, ("", "", ""))
    if code == 0:
        retry = ""
    elif code in UNSAFE_RETRY:
        retry = f"yes, but {UNSAFE_RETRY[code]}"
    else:
        retry = "safe" if is_retriable(code) else "no: it would fail again"
    return _row("kafka", code, error_name(code), meaning, causes, retry, next_command)


def _row(
    kind: str, code: int, name: str, meaning: str, causes: str, retry: str, next_command: str
) -> dict[str, object]:
    return {
        "kind": kind,
        "code": code,
        "name": name,
        "meaning": meaning,
        "causes": causes,
        "retry": retry,
        "next": next_command,
    }
