"""Compiles an output layout (a `-f` format string) into a function that formats batches of records.

The layout becomes the source of one list comprehension over `RecordView`s, because a call per `%` verb and
record would cost more than the fetch. Each verb is one accessor call, and all literals are in one bytes
template. User text never enters the generated source: literals and modifiers are bound to variables.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from typing import cast

from rpk.out.escape import for_terminal
from rpk.out.records.attributes import compile_attribute
from rpk.out.records.errors import LayoutError
from rpk.out.records.losses import Losses
from rpk.out.records.numbers import DECIMAL_NAMES, WRITERS, largest, writer
from rpk.out.records.scanner import Modifier, Token, Verb, scan
from rpk.out.records.unpack import compile_unpack
from rpk.out.records.view import Headers, Render, headers_of

TEXT = {"t": "topic_bytes[m.topic()]", "k": "m.key()", "v": "m.value()"}
LENGTH = {"T": "len(topic_bytes[m.topic()])", "K": "len(m.key() or b'')", "V": "len(m.value() or b'')"}
NUMBER = {
    "p": "m.partition()",
    # The offset is unknown with acks=0, or if the acknowledgement was lost.
    "o": "(-1 if (offset := m.offset()) is None else offset)",
    "e": "epoch(m.leader_epoch())",
    "x": "m.producer_id()",
    "y": "m.producer_epoch()",
    "H": "len(headers_of(m) or ())",
    "i": "next_index()",
    "D": "0",
    **LENGTH,
}
TIME = {"d": "m.timestamp()[1]", "A": "0"}
WATERMARK = {"[": "m.log_start()", "|": "m.last_stable()", "]": "m.high_watermark()"}
HEADER_TEXT = {"k": "header_name(h)", "v": "h[1]"}
HEADER_NUMBER = {"K": "len(header_name(h))", "V": "len(h[1] or b'')", "i": "next_index()"}
FIELD_NAMES = {"t": "topic name", "k": "key", "v": "value"}
HEADER_FIELD_NAMES = {"k": "header name", "v": "header value"}
BATCH_VERBS = frozenset("xya[|]")


class _TopicBytes(dict[str | None, bytes]):
    """A cache of encoded topic names."""

    def __missing__(self, name: str | None) -> bytes:
        encoded = self[name] = (name or "").encode("utf-8", "surrogateescape")
        return encoded


def _epoch(epoch: int | None) -> int:
    return -1 if epoch is None else epoch


def _header_name(header: tuple[str, bytes | None]) -> bytes:
    return header[0].encode("utf-8", "surrogateescape")


def safe_bytes(field: bytes) -> bytes:
    """Escape the control characters of a record field for a terminal."""
    return for_terminal(field.decode("utf-8", "surrogateescape")).encode("utf-8", "surrogateescape")


def _hex(field: bytes) -> bytes:
    return field.hex().encode()


def _base64_unpadded(field: bytes) -> bytes:
    return base64.b64encode(field).rstrip(b"=")


class _Compiler:
    """Turns tokens into a bytes template and the argument expressions that fill it."""

    def __init__(
        self, *, terminal: bool, losses: Losses | None, separator: bytes, header: bool = False
    ) -> None:
        self.separator = separator
        self.terminal, self.losses, self.header = terminal, losses, header
        self.names: dict[str, object] = {
            "topic_bytes": _TopicBytes(),
            "epoch": _epoch,
            "header_name": _header_name,
            "headers_of": headers_of,
            "next_index": count(1).__next__,
        }
        self.verbs: set[str] = set()

    def name(self, thing: object) -> str:
        """Bind an object for the generated source, and return its variable name."""
        name = f"c{len(self.names)}"
        self.names[name] = thing
        return name

    def template(self, tokens: tuple[Token, ...]) -> tuple[bytes, list[str]]:
        template = bytearray()
        arguments: list[str] = []
        for at, token in enumerate(tokens):
            if isinstance(token, bytes):
                template += token.replace(b"%", b"%%")
                continue
            placeholder, expression = self._header_verb(token) if self.header else self._verb(token)
            if self.losses is not None and token.letter in TEXT:
                expression = self._checked(self.losses, expression, token, tokens[:at], tokens[at + 1 :])
            template += placeholder
            arguments.append(expression)
        return bytes(template), arguments

    def _field_name(self, letter: str) -> str:
        return (HEADER_FIELD_NAMES if self.header else FIELD_NAMES)[letter]

    def _checked(
        self, losses: Losses, expression: str, verb: Verb, before: tuple[Token, ...], after: tuple[Token, ...]
    ) -> str:
        """Wrap a text field in checks that a reader still finds the end of the record."""
        field, size = self._field_name(verb.letter), verb.letter.upper()
        sizes = [each for each in before if isinstance(each, Verb) and each.letter == size]
        is_encoded = verb.modifier is not None and bool(verb.modifier.name)
        if sizes and not self.separator:
            if before[-1] is sizes[-1] and _is_decimal(sizes[-1]):
                loss = f"a {field} does not show where the digits of the %{size} before it end"
                check = self.name(losses.check(loss, lambda data: data[:1].isdigit() or not (data or after)))
                expression = f"{check}({expression})"
            if is_encoded:
                loss = f"%{size} is the size of the {field} before encoding, but produce reads it as the encoded size"
                return f"{self.name(losses.check(loss, bool))}({expression})"
        following = after[0] if after and isinstance(after[0], bytes) else b""
        # Without a separator, the end of the record depends on finding its sizes.
        precedes_size = any(isinstance(each, Verb) and each.letter in LENGTH for each in after[:-1])
        delimiter = self.separator or (following if precedes_size else b"")
        if not delimiter or (sizes and not is_encoded):
            return expression
        check = self.name(losses.delimiter_check(field, delimiter, following))
        # Searching for one byte as an integer is several times cheaper than a call or a substring search.
        return f"({check}(field) if {delimiter[0]} in (field := {expression}) else field)"

    def _verb(self, verb: Verb) -> tuple[bytes, str]:
        letter, modifier = verb.letter, verb.modifier
        self.verbs.add(letter)
        if letter in TEXT:
            return b"%b", self._text(letter, TEXT[letter], modifier)
        if letter in NUMBER:
            return self._number(letter, NUMBER[letter], modifier)
        if letter in TIME:
            return self._time(letter, modifier)
        if letter in WATERMARK:
            return b"%b", self._watermark(letter, modifier)
        if letter == "a":
            attribute = self.name(compile_attribute(modifier.name if modifier else ""))
            return b"%b", f"{attribute}(m.attributes())"
        return b"%b", f"{self.name(self._headers(verb))}(headers_of(m))"

    def _header_verb(self, verb: Verb) -> tuple[bytes, str]:
        letter = verb.letter
        if letter in HEADER_TEXT:
            return b"%b", self._text(letter, HEADER_TEXT[letter], verb.modifier)
        if letter in HEADER_NUMBER:
            return self._number(letter, HEADER_NUMBER[letter], verb.modifier)
        raise LayoutError(f"%{letter} is not valid inside %h{{}}; use %k %v %K %V or %i")

    def _headers(self, verb: Verb) -> Callable[[Headers | None], bytes]:
        inner = _Compiler(terminal=self.terminal, losses=self.losses, separator=self.separator, header=True)
        template, arguments = inner.template(verb.inner)
        source = f"lambda headers: b''.join([{_fill(inner, template, arguments)} for h in headers or ()])"
        return cast("Callable[[Headers | None], bytes]", _evaluate(source, inner.names))

    def _text(self, letter: str, expression: str, modifier: Modifier | None) -> str:
        expression = f"({expression} or b'')"
        name = modifier.name if modifier else ""
        if name == "hex":
            return f"{self.name(_hex)}({expression})"
        if name == "base64":
            return f"{self.name(base64.b64encode)}({expression})"
        if name == "base64raw":
            return f"{self.name(_base64_unpadded)}({expression})"
        if modifier is not None and name == "unpack":
            expression = f"{self.name(compile_unpack(modifier.argument or ''))}({expression})"
        elif name:
            raise LayoutError(
                f"unknown text format {name!r} of %{letter}; expected one of hex base64 base64raw unpack[…]"
            )
        return f"{self.name(safe_bytes)}({expression})" if self.terminal else expression

    def _number(self, letter: str, expression: str, modifier: Modifier | None) -> tuple[bytes, str]:
        if modifier is None or modifier.name in DECIMAL_NAMES:
            return b"%d", expression
        write = self.name(writer(modifier.name, letter))
        if self.losses is not None and letter in "TKVH" and (limit := largest(modifier.name)):
            report = self.name(
                partial(self.losses.report, f"a size does not fit %{letter}{{{modifier.name}}}")
            )
            expression = f"(size if (size := {expression}) <= {limit} else {report}() or size)"
        return b"%b", f"{write}({expression})"

    def _time(self, letter: str, modifier: Modifier | None) -> tuple[bytes, str]:
        if modifier is not None and modifier.argument is not None and modifier.name in ("strftime", "go"):
            from rpk.out.records.golayout import compile_go_layout
            from rpk.out.records.strftime import compile_strftime

            compiler = compile_strftime if modifier.name == "strftime" else compile_go_layout
            return b"%b", f"{self.name(compiler(modifier.argument))}({TIME[letter]})"
        return self._number(letter, TIME[letter], modifier)

    def _watermark(self, letter: str, modifier: Modifier | None) -> str:
        write = writer(modifier.name, letter) if modifier else WRITERS["ascii"]

        def written(offset: int | None) -> bytes:
            return b"<nil>" if offset is None else write(offset)

        return f"{self.name(written)}({WATERMARK[letter]})"


def _separator(tokens: tuple[Token, ...]) -> bytes:
    """Return the text between two records; empty if the layout does not end with text."""
    if not tokens or not isinstance(last := tokens[-1], bytes):
        return b""
    # In a layout of several lines, a line break ends no record, but the text that opens the next one does.
    repeats = any(isinstance(each, bytes) and last in each for each in tokens[:-1])
    return last + tokens[0] if repeats and isinstance(tokens[0], bytes) else last


def _is_decimal(verb: Verb) -> bool:
    return verb.modifier is None or verb.modifier.name in DECIMAL_NAMES


def _fill(compiler: _Compiler, template: bytes, arguments: list[str]) -> str:
    """Return the fastest Python expression that fills the template with these arguments."""
    if not arguments:
        return compiler.name(template % ())
    if len(arguments) == 1 and template == b"%b":
        return arguments[0]
    return f"{compiler.name(template)} % ({', '.join(arguments)},)"


def _evaluate(source: str, names: dict[str, object]) -> object:
    return eval(compile(source, "<record format>", "eval"), dict(names))


class Formatter:
    """A compiled output layout. Calling it with a batch of records returns the bytes to print.

    `verbs` holds the verb letters in use. `needs_batches` is set if any needs batch-level data (producer,
    attributes, watermarks), in which case records must be `BatchView`s. A formatter keeps the counter of
    `%i`, so use one per run. `warn` is told of fields that hide a record's boundary. Raises LayoutError.
    """

    def __init__(
        self, layout: str, *, terminal: bool = False, warn: Callable[[str], None] | None = None
    ) -> None:
        tokens = scan(layout)
        compiler = _Compiler(
            terminal=terminal, losses=None if warn is None else Losses(warn), separator=_separator(tokens)
        )
        template, arguments = compiler.template(tokens)
        self.verbs = frozenset(compiler.verbs)
        self.needs_batches = not BATCH_VERBS.isdisjoint(self.verbs)
        self.render: Render = _batch_function(compiler, template, arguments)

    def __call__(self, records: Iterator[object] | list[object]) -> bytes:
        return self.render(records)  # type: ignore[arg-type]  # tests hand over plain lists of fakes


def _batch_function(compiler: _Compiler, template: bytes, arguments: list[str]) -> Render:
    tail = template.removeprefix(b"%b")
    if len(arguments) == 1 and template.startswith(b"%b") and tail:
        # One field and a delimiter, as `%v\n`: join instead of filling a template per record.
        delimiter = compiler.name(tail % ())
        source = f"lambda records: {delimiter}.join([{arguments[0]} for m in records]) + {delimiter} if records else b''"
    else:
        source = f"lambda records: b''.join([{_fill(compiler, template, arguments)} for m in records])"
    return cast("Render", _evaluate(source, compiler.names))
