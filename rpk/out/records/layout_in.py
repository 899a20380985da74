"""Compiles an input layout (the `-f` format string of `topic produce`) into parsing steps, and rejects one
that cannot be parsed.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

from rpk.out.records import steps
from rpk.out.records.errors import InputError, LayoutError
from rpk.out.records.numbers import DECIMAL_NAMES, NumberReader
from rpk.out.records.scanner import Token, Verb, scan
from rpk.out.records.steps import Cursor, Setter, Step

TEXT_FIELDS = {"t": "topic", "k": "key", "v": "value"}
NUMBER_FIELDS = {"p": "partition", "d": "timestamp", "o": "", "e": "", "x": "", "y": ""}
SIZE_OF = {"t": "T", "k": "K", "v": "V"}


class InputLayout(NamedTuple):
    """A compiled input layout. `presets` set the fields whose values are constants in the layout (`%p{3}`).

    `columns` and `delimiters` are set if the layout has only plain text fields, each followed by a literal,
    so that whole chunks can be split at once.
    """

    steps: tuple[Step, ...]
    presets: tuple[Callable[[Cursor], None], ...]
    fields: frozenset[str]
    columns: tuple[str, ...]
    delimiters: tuple[bytes, ...]
    by_line: bool
    """Each record is a line of several fields: blank lines are skipped, and a missing delimiter is an error."""
    is_text: bool
    """No size or binary number depends on the exact bytes of the input."""
    has_json: bool
    """A field is JSON, so white space alone is no record."""
    ends_with_json: bool
    """The layout is one line of text whose last field is JSON, which the next record may follow after blank lines."""
    record_end: re.Pattern[bytes] | None
    """Finds the end of an invalid record, if the layout allows that."""


def _size_setter(letter: str) -> Callable[[Cursor, int], None]:
    def setter(cursor: Cursor, value: int) -> None:
        cursor.sizes[letter] = value

    return setter


def _set_count(cursor: Cursor, value: int) -> None:
    cursor.count = value


def _number_setter(field: str) -> Callable[[Cursor, int], None]:
    def setter(cursor: Cursor, value: int) -> None:
        if field == "partition":
            if value > 0x7FFF_FFFF:
                raise InputError(f"partition {value} is too large")
            cursor.record["partition"] = value
        elif field == "timestamp":
            if value > 0x7FFF_FFFF_FFFF_FFFF:
                raise InputError(f"timestamp {value} is too large")
            cursor.record["timestamp"] = value

    return setter


def _text_setter(letter: str, decode: steps.Decode | None) -> Setter:
    def setter(cursor: Cursor, field: bytes) -> None:
        if decode is not None:
            field = decode(field)
        if letter == "k":
            cursor.record["key"] = field
        elif letter == "v":
            cursor.record["value"] = field
        else:
            cursor.record["topic"] = field.decode("utf-8", "surrogateescape")

    return setter


def _header_setter(letter: str, decode: steps.Decode | None) -> Setter:
    slot = 0 if letter == "k" else 1

    def setter(cursor: Cursor, field: bytes) -> None:
        cursor.header[slot] = decode(field) if decode is not None else field

    return setter


class _Compiler:
    def __init__(self, tokens: tuple[Token, ...], *, header: bool, by_line: bool = False) -> None:
        self.by_line = by_line
        self.tokens = tokens
        self.header = header
        self.steps: list[Step] = []
        self.presets: list[Callable[[Cursor], None]] = []
        self.sizes: set[str] = set()
        self.seen: set[str] = set()
        self.plain = True

    def compile(self) -> None:
        at = 0
        while at < len(self.tokens):
            token = self.tokens[at]
            at += 1
            last = at == len(self.tokens) and not self.header
            if isinstance(token, bytes):
                self.plain = False
                self.steps.append(steps.literal(token, last=last))
                continue
            letter = token.letter
            if letter in self.seen:
                raise LayoutError(f"%{letter} appears twice")
            self.seen.add(letter)
            if letter in ("t", "k", "v") and not (self.header and letter == "t"):
                at = self._text(token, at)
            elif letter == "h" and not self.header:
                self._headers(token)
            elif letter in "TKV" or (letter in "Hpoedxy" and not self.header):
                self._number(token)
            else:
                where = " inside %h{}" if self.header else ""
                raise LayoutError(f"%{letter} cannot be read from input{where}")

    def _number(self, verb: Verb) -> None:
        letter = verb.letter
        self.plain = False
        sized_letter = letter.lower()
        if sized_letter in self.seen and letter in "TKVH":
            raise LayoutError(f"%{letter} must come before the %{sized_letter} it measures")
        if verb.modifier is not None and verb.modifier.argument is not None:
            raise LayoutError(
                f"%{letter}{{{verb.modifier.name}[…]}} cannot be read from input; use milliseconds"
            )
        reader = NumberReader(verb.modifier.name if verb.modifier else "ascii", letter)
        setter: Callable[[Cursor, int], None]
        if letter == "H":
            setter = _set_count
        elif letter in "TKV":
            setter = _size_setter(letter)
        else:
            setter = _number_setter(NUMBER_FIELDS[letter])
        if letter in "TKV":
            self.sizes.add(letter)
        if reader.fixed is None:
            self.steps.append(steps.number(reader, setter))
            return
        fixed = reader.fixed

        def preset(cursor: Cursor) -> None:
            setter(cursor, fixed)

        if self.header:
            # Sizes start afresh with every header, so the preset is a step that reads nothing.
            def preset_step(_data: bytes, at: int, cursor: Cursor) -> int:
                setter(cursor, fixed)
                return at

            self.steps.append(preset_step)
        else:
            self.presets.append(preset)

    def _text(self, verb: Verb, at: int) -> int:
        """Compile a text verb, and return the index of the next token after any delimiter that it consumed."""
        letter = verb.letter
        name = verb.modifier.name if verb.modifier else ""
        decode = {"": None, "hex": steps.decode_hex, "base64": steps.decode_base64}.get(name)
        setter = _header_setter(letter, decode) if self.header else _text_setter(letter, decode)
        is_sized = SIZE_OF[letter] in self.sizes
        if name in ("json", "re"):
            self.plain = False
            if is_sized:
                raise LayoutError(
                    f"%{letter}{{{name}}} is self-delimiting; remove the %{SIZE_OF[letter]} before it"
                )
            if name == "json":
                self.steps.append(steps.json_value(letter, setter))
                if self.tokens[at:] in ((b"\n",), (b"\r\n",)):
                    self.steps.append(steps.blanks(b" \t" if self.tokens[at] == b"\r\n" else b" \t\r"))
            else:
                argument = verb.modifier.argument if verb.modifier else None
                self.steps.append(steps.pattern(letter, _expression(letter, argument or ""), setter))
            return at
        if name not in ("", "hex", "base64"):
            raise LayoutError(
                f"text format {name!r} of %{letter} is not supported for input; expected one of hex base64 json re[…]"
            )
        if is_sized:
            self.plain = False
            self.steps.append(steps.sized(letter, SIZE_OF[letter], setter))
            return at
        following = self.tokens[at] if at < len(self.tokens) else None
        if isinstance(following, bytes):
            last = at + 1 == len(self.tokens) and not self.header
            self.plain = self.plain and name == ""
            if self.by_line and not last:
                self.steps.append(steps.until_within_line(letter, following, setter))
            else:
                self.steps.append(steps.until(letter, following, setter, last=last))
            return at + 1
        self.plain = False
        if self.header:
            raise LayoutError(f"%{letter} inside %h{{}} needs a size or a delimiter")
        if any(isinstance(token, bytes) or not _is_fixed(token) for token in self.tokens[at:]):
            raise LayoutError(
                f"%{letter} needs a size or a delimiter; put %{SIZE_OF[letter]} before it or literal text after it"
            )
        self.steps.append(steps.until(letter, b"", setter, last=True))
        return at

    def _headers(self, verb: Verb) -> None:
        self.plain = False
        if "H" not in self.seen:
            raise LayoutError("%h{} must be preceded by the header count %H")
        inner = _Compiler(verb.inner, header=True)
        inner.compile()
        self.steps.append(steps.headers(inner.steps))


def _is_fixed(verb: Verb) -> bool:
    return verb.modifier is not None and verb.modifier.argument is None and verb.modifier.name.isdigit()


def _expression(letter: str, text: str) -> re.Pattern[bytes]:
    try:
        return re.compile(text.encode("utf-8", "surrogateescape"))
    except re.error as error:
        raise LayoutError(f"%{letter}{{re}}: {text!r} is not a valid regular expression: {error}") from None


def _is_line_of_fields(tokens: tuple[Token, ...]) -> bool:
    """Return whether the layout is one line of delimited text fields. Sizes, binary numbers and patterns may span lines."""
    *fields, end = tokens
    literals = [token for token in fields if isinstance(token, bytes)]
    verbs = [token for token in fields if isinstance(token, Verb)]
    return (
        end in (b"\n", b"\r\n")
        and bool(literals)
        and not any(b"\n" in literal for literal in literals)
        and all(map(_is_text, verbs))
    )


def _is_text(verb: Verb) -> bool:
    if verb.modifier is None:
        return verb.letter in TEXT_FIELDS or verb.letter in NUMBER_FIELDS
    return verb.letter in TEXT_FIELDS and verb.modifier.name != "re"


def _is_binary(token: Token) -> bool:
    if isinstance(token, bytes) or token.letter in TEXT_FIELDS:
        return False
    is_decimal = token.modifier is None or token.modifier.name in (*DECIMAL_NAMES, "bool") or _is_fixed(token)
    return token.letter in SIZE_OF.values() or not is_decimal or any(map(_is_binary, token.inner))


def _is_json(token: Token) -> bool:
    return isinstance(token, Verb) and token.modifier is not None and token.modifier.name == "json"


def _record_end(tokens: tuple[Token, ...]) -> re.Pattern[bytes] | None:
    *others, last = tokens
    if any(map(_is_binary, tokens)):
        return None
    end = (b"\n" if last.endswith(b"\n") else last) if isinstance(last, bytes) else b"\n"
    inner = [each for token in others if isinstance(token, Verb) for each in token.inner]
    if any(isinstance(token, bytes) and end in token for token in (*others, *inner)):
        return None
    if any(map(_is_json, tokens)):
        from rpk.out.records.json_text import NEXT_DOCUMENT  # other layouts start without json

        return re.compile(NEXT_DOCUMENT.encode()) if end == b"\n" else None
    return re.compile(re.escape(end)) if isinstance(last, bytes) else None


def compile_input(layout: str, *, lines: bool = False) -> InputLayout:
    """Compile `layout`; with `lines`, a layout that is one line of fields is read by line. Raises LayoutError."""
    tokens = scan(layout)
    if not tokens:
        raise LayoutError("the format is empty")
    by_line = lines and _is_line_of_fields(tokens)
    compiler = _Compiler(tokens, header=False, by_line=by_line)
    compiler.compile()
    if not compiler.steps:
        raise LayoutError("the format reads nothing from the input")
    columns: tuple[str, ...] = ()
    if compiler.plain:
        columns = tuple(TEXT_FIELDS[token.letter] for token in tokens if isinstance(token, Verb))
    is_text = not any(map(_is_binary, tokens))
    is_one_line = not any(isinstance(token, bytes) and b"\n" in token for token in tokens)
    return InputLayout(
        steps=tuple(compiler.steps),
        presets=tuple(compiler.presets),
        fields=frozenset(
            {**TEXT_FIELDS, "p": "partition", "d": "timestamp", "h": "headers"}.get(letter, "")
            for letter in compiler.seen
        )
        - {""},
        columns=columns,
        by_line=by_line,
        is_text=is_text,
        has_json=any(map(_is_json, tokens)),
        ends_with_json=is_text and is_one_line and _is_json(tokens[-1]),
        record_end=_record_end(tokens),
        delimiters=tuple(token for token in tokens if isinstance(token, bytes)) if columns else (),
    )
