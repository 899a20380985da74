"""The field filter of a record search, such as `value.amount > 100 and header.source != web`."""

import json
import operator
import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from functools import cached_property
from typing import NamedTuple

from rpk.client.record_display import Field, as_text, plain_field
from rpk.out.errors import UsageError

CLAUSES_MAX = 20
_STRING = r'"(?:[^"\\]|\\.)*"'
_STEP = re.compile(rf'\.(?P<name>[^\s.\[\]"=!<>~]+)|\[(?P<index>[0-9]{{1,9}})\]|\[(?P<quoted>{_STRING})\]')
_SOURCE = re.compile(r"\s*(key|value|header)\b")
_OPERATOR = re.compile(r"\s*(==|!=|!~|<=|>=|[=<>~])")
_OPERAND = re.compile(rf"""\s*({_STRING}|'[^']*'|[^\s"'=!<>~]\S*)""")
_JOIN = re.compile(r"\s+(and|or)\b", re.IGNORECASE)
_SNAKE = re.compile(r"_+(.)")
_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]{1,9})?")
_TYPED_NUMBER = re.compile(
    r"[-+]?(?=\.?[0-9])(?:0|[1-9][0-9]*|[1-9][0-9]{0,2}(?:[,_][0-9]{3})+)?(?:\.[0-9]*)?(?:[eE][-+]?[0-9]{1,9})?"
)
"""A number as people type it: also `1,000`, `1_000`, `+5` and `.5`."""
_NUMERIC_START = re.compile(r"[-+]?[$€£¥]?[-+]?[.,]?\d")
_DATE_OR_TIME = re.compile(r"[0-9]{4}-[0-9]{2}|[0-9]{2}:[0-9]{2}")
_DIGITS_WITH_COMMA = re.compile(r"[-+]?[0-9.]*,[0-9.,]*")
_COMPARISONS = {"=": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
# Numbers stay text, so that they are exact and compare like Protobuf's quoted 64-bit integers.
_JSON = json.JSONDecoder(parse_int=str, parse_float=str, parse_constant=str)


class Document:
    """The display form of a key or value, parsed at most once."""

    def __init__(self, field: Field | None) -> None:
        text = field and as_text(field.shown)
        self._text = field.shown.hex(" ") if field and text is None else text

    def at(self, path: Sequence[str | int]) -> list[object]:
        """Return the parts at `path`. An array without an index stands for each of its items."""
        if not path:
            return [self._parsed if isinstance(self._parsed, str) else self._text]
        nodes = [self._parsed]
        for step in path:
            nodes = [child for node in nodes for child in _children(node, step)]
        return nodes

    @cached_property
    def _parsed(self) -> object:
        try:
            return self._text and _JSON.decode(self._text)
        except ValueError, RecursionError:
            return None


def _children(node: object, step: str | int) -> list[object]:
    if isinstance(node, list) and isinstance(step, int):
        return node[step : step + 1]
    children = []
    for each in node if isinstance(node, list) else (node,):
        if isinstance(each, dict):
            # Protobuf's JSON form spells the schema's order_id as orderId.
            name = str(step) if str(step) in each else _SNAKE.sub(lambda match: match[1].upper(), str(step))
            if name in each:
                children.append(each[name])
    return children


class Clause(NamedTuple):
    """One comparison. `operand` is None for null, and `number` is set if it is an unquoted number."""

    source: str
    path: tuple[str | int, ...]
    operator: str
    is_negated: bool
    operand: str | None
    number: Decimal | None
    follows_or: bool = False

    @property
    def field(self) -> str:
        """The source and path, for messages."""
        return self.source + "".join(
            f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.path
        )

    def nodes(
        self, sides: Mapping[str, Document], headers: Sequence[tuple[str, bytes | None]]
    ) -> list[object]:
        """Return the parts of a record that the clause compares; none if the record lacks the field."""
        if self.source != "header":
            return sides[self.source].at(self.path)
        values = [data for name, data in headers if name == self.path[0]]
        return [Document(None if data is None else plain_field(data)).at(())[0] for data in values]

    def holds(self, sides: Mapping[str, Document], headers: Sequence[tuple[str, bytes | None]]) -> bool:
        """Return whether a record satisfies the clause. Of several headers or array items, any may match."""
        return any(map(self._matches, self.nodes(sides, headers) or [None])) != self.is_negated

    def _matches(self, node: object) -> bool:
        if node is None or self.operand is None:
            return node is None and self.operand is None
        if self.operator == "~":
            return any(self.operand.casefold() in text.casefold() for text in _scalars(node))
        if isinstance(node, list):
            return any(self._matches(item) for item in node if not isinstance(item, list))
        if isinstance(node, dict):
            return False
        (text,) = _scalars(node)
        compare = _COMPARISONS[self.operator]
        if self.number is None:
            return bool(compare(text, self.operand))
        if self.operator == "=":  # an identifier such as +4930 equals only itself
            return text == self.operand or bool(_NUMBER.fullmatch(text) and Decimal(text) == self.number)
        number = _number(text)
        return number is not None and bool(compare(number, self.number))


def _number(text: str) -> Decimal | None:
    return Decimal(text.replace(",", "")) if _TYPED_NUMBER.fullmatch(text) else None


def _resembles_number(word: str, comparison: str) -> bool:
    """Return whether comparing an unquoted word as text would be a surprise, as for `> 10k` or `= 19,99`."""
    if comparison == "~" or not _NUMERIC_START.match(word):
        return False
    return bool(_DIGITS_WITH_COMMA.fullmatch(word)) if comparison == "=" else not _DATE_OR_TIME.match(word)


def satisfies(
    clauses: Sequence[Clause], sides: Mapping[str, Document], headers: Sequence[tuple[str, bytes | None]]
) -> bool:
    """Evaluate a filter, in which `and` binds more tightly than `or`."""
    holds = True
    for clause in clauses:
        if clause.follows_or and holds:
            break
        holds = (holds or clause.follows_or) and clause.holds(sides, headers)
    return holds


def _scalars(node: object) -> Iterator[str]:
    """Yield the strings, numbers and booleans within a JSON value, as text."""
    pending = [node]
    while pending:
        match pending.pop():
            case dict(members):
                pending += members.values()
            case list(items):
                pending += items
            case bool(flag):
                yield json.dumps(flag)
            case str(text):
                yield text


def parse_where(text: str) -> list[Clause]:
    """Parse clauses joined by `and` and `or`; blank text has none. Raises UsageError."""
    parser = _Parser(text.rstrip())
    clauses: list[Clause] = []
    while parser.at < len(parser.text):
        join = parser.take(_JOIN, "'and' or 'or' (quote text that contains spaces)")[1] if clauses else ""
        if len(clauses) == CLAUSES_MAX:
            raise UsageError(f"the field filter has more than {CLAUSES_MAX} clauses", hint="remove some")
        clauses.append(parser.clause()._replace(follows_or=join.lower() == "or"))
    return clauses


class _Parser:
    """A cursor over the text of a filter."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.at = 0

    def clause(self) -> Clause:
        source = self.take(_SOURCE, "key, value or header.NAME")[1]
        path = tuple(self._steps())
        if source == "header":
            if not path:
                raise self._error("a header name, as in header.source")
            path = (".".join(map(str, path)),)
        symbol = self.take(_OPERATOR, "one of = != < <= > >= ~ !~")[1]
        comparison = "=" if symbol == "==" else symbol.removeprefix("!")
        word = self.take(_OPERAND, "a number, a word or a quoted text")[1]
        if word == "null" and comparison != "=":
            raise self._error("= or != with null", word)
        operand = None if word == "null" else self._unquoted(word)
        number = _number(word)
        if number is None and _resembles_number(word, comparison):
            raise UsageError(
                "the field filter is invalid",
                cause=f"{word[:40]!r} is not a number",
                hint="write a number like 1000, 1,000 or 19.99, or put it in quotes to compare it as text",
            )
        return Clause(source, path, comparison, symbol.startswith("!"), operand, number)

    def take(self, pattern: re.Pattern[str], expected: str) -> re.Match[str]:
        """Consume `pattern`. Raises UsageError, which names what was `expected`."""
        match = pattern.match(self.text, self.at)
        if match is None:
            raise self._error(expected)
        self.at = match.end()
        return match

    def _steps(self) -> Iterator[str | int]:
        while step := _STEP.match(self.text, self.at):
            self.at = step.end()
            yield int(step["index"]) if step["index"] else step["name"] or self._unquoted(step["quoted"])

    def _unquoted(self, word: str) -> str:
        try:
            return str(json.loads(word)) if word[0] == '"' else word[1:-1] if word[0] == "'" else word
        except ValueError:
            raise self._error("a text with JSON escapes", word) from None

    def _error(self, expected: str, actual: str = "") -> UsageError:
        actual = actual or self.text[self.at :].strip()
        return UsageError(
            "the field filter is invalid",
            cause=f"expected {expected}, but {f'got {actual[:40]!r}' if actual else 'the filter ends'}",
            hint='write it like value.amount > 100 and key = "a" and header.source != web',
        )
