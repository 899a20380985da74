"""Finds and replaces parts of a SQL statement by its tokens. DuckDB gives a syntax tree only for SELECT."""

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

_CLAUSES = {
    *("select", "where", "group", "having", "window", "qualify", "order", "limit", "offset"),
    *("union", "except", "intersect", "returning", "set", "values", "when"),
}
_PIVOTS = {"pivot", "pivot_wider"}
_BEFORE_TABLES = {"from", "join", "unpivot", "pivot_longer", *_PIVOTS}
_STRING = re.compile(r"'((?:[^']|'')*)'")


class Token(NamedTuple):
    """Its text includes the white space after it. `depth` counts the brackets around it; a bracket is outside itself."""

    text: str
    word: str
    depth: int

    @property
    def string(self) -> str | None:
        """The value of a string literal."""
        found = _STRING.fullmatch(self.text.strip())
        return found[1].replace("''", "'") if found else None


def quoted(name: str) -> str:
    """Quote a name as a SQL identifier."""
    return '"' + name.replace('"', '""') + '"'


class Statement:
    """The tokens of one statement, without comments and the final semicolon."""

    def __init__(self, sql: str) -> None:
        import duckdb

        data = sql.encode()  # token positions count bytes
        found = duckdb.tokenize(sql)
        self.tokens: list[Token] = []
        depth = 0
        for (start, kind), (end, _) in zip(found, [*found[1:], (len(data), None)], strict=False):
            text = data[start:end].decode()
            word = text.strip().lower()
            if kind == duckdb.token_type.comment or word == ";":
                self.tokens[-1:] = [last._replace(text=last.text + " ") for last in self.tokens[-1:]]
                continue
            depth -= word in (")", "]", "}")
            self.tokens.append(Token(text, word, depth))
            depth += word in ("(", "[", "{")

    def word(self, at: int) -> str:
        """Return a token in lower case; empty outside the statement."""
        return self.tokens[at].word if 0 <= at < len(self.tokens) else ""

    def text(self, span: range | None = None, replacements: Iterable[tuple[range, str]] = ()) -> str:
        """Return the text of the span or the whole statement, with other text for some spans, which must not overlap."""
        texts = [each.text for each in self.tokens]
        for replaced, text in replacements:
            texts[replaced.start : replaced.stop] = [f" {text} ", *[""] * (len(replaced) - 1)]
        return "".join(texts if span is None else texts[span.start : span.stop])

    def after(self, word: str) -> Statement | None:
        """Return what follows the first such word outside brackets."""
        for at, token in enumerate(self.tokens):
            if (token.word, token.depth) == (word, 0):
                return Statement(self.text(range(at + 1, len(self.tokens))))
        return None

    def tables(self) -> Iterator[range]:
        """Yield the names, strings and function calls that stand where a table can."""
        in_from: dict[int, bool] = {}
        is_next, stop = False, 0
        for at, (_, word, depth) in enumerate(self.tokens):
            if at < stop:
                continue
            if word in _BEFORE_TABLES and self.word(at - 1) not in ("distinct", "."):
                is_next = in_from[depth] = True
            elif word in _CLAUSES and self.word(at - 1) != ".":
                is_next = in_from[depth] = False
            elif word in ("(", "[", "{"):
                in_from[depth + 1] = is_next
            elif word == ",":
                is_next = in_from.get(depth, False)
            elif word == "using" and self.word(0) in ("delete", "merge"):
                is_next = in_from[depth] = True
            elif word in (")", "with"):
                is_next = False
            elif is_next and word not in (":", "lateral") and self.word(at + 1) != ":":
                is_next, stop = False, self._end_of_table(at)
                yield range(at, stop)

    def _end_of_table(self, at: int) -> int:
        depth = self.tokens[at].depth
        at += 1
        while self.word(at) == ".":
            at += 2
        if self.word(at) == "(":
            at += 1
            while at < len(self.tokens) and self.tokens[at].depth > depth:
                at += 1
            at += 3 if self.word(at + 2) == "ordinality" else 1
        return at

    def open_pivots(self) -> Iterator[tuple[range, range]]:
        """Yield the expressions after PIVOT … ON that list no values, each with its IN (SELECT …) or an empty span."""
        joins: dict[int, int] = {}  # by the depth of a PIVOT: joins in its source that still lack a condition
        for at, (_, word, depth) in enumerate(self.tokens):
            joins = {outer: count for outer, count in joins.items() if outer <= depth}
            if word in _PIVOTS:
                joins[depth] = 0
            elif depth not in joins:
                continue
            elif word == "join" and self.word(at - 1) not in ("cross", "natural", "positional"):
                joins[depth] += 1
            elif word in ("on", "using") and joins[depth]:
                joins[depth] -= 1
            elif word == "on":
                del joins[depth]
                yield from self._without_list(at + 1, depth)

    def _without_list(self, start: int, depth: int) -> Iterator[tuple[range, range]]:
        in_at = None
        for at, token in enumerate([*self.tokens, Token("", "", -1)][start:], start):
            word = token.word if token.depth == depth else ""
            is_last = token.depth < depth or word in ("using", "group", "order", "limit")
            if word == "in":
                in_at = at
            if is_last or word == ",":
                if in_at is None or self.word(in_at + 2) in ("select", "from", "with"):
                    yield range(start, in_at or at), range(in_at or at, at)
                start, in_at = at + 1, None
            if is_last:
                return
