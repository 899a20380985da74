"""Compiles an output layout (a `-f` format string) into a function that formats batches of records.

The layout becomes the source of one list comprehension over `RecordView`s, because a call per `%` verb and
record would cost more than the fetch. Each verb is one accessor call, and all literals are in one bytes
template. User text never enters the generated source: literals and modifiers are bound to variables.
"""

import base64
from collections.abc import Callable, Iterator
from itertools import count
from typing import cast

from rpk.out.errors import OperationFailed
from rpk.out.escape import for_terminal
from rpk.out.records.attributes import compile_attribute
from rpk.out.records.errors import LayoutError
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


def _unreadable_size(cause: str, size: str) -> OperationFailed:
    return OperationFailed(
        "the layout cannot represent a record",
        cause=cause,
        hint=f"print the size as %{size}{{big32}}",
        name="UNREPRESENTABLE_RECORD",
    )


def _whole_size(letter: str, name: str, limit: int) -> Callable[[int], bytes]:
    """Return a writer of sizes that raises OperationFailed rather than drop their upper bits."""
    write = writer(name, letter)

    def written(size: int) -> bytes:
        if size > limit:
            raise _unreadable_size(
                f"%{letter} is {size}, but %{letter}{{{name}}} holds at most {limit}", letter
            )
        return write(size)

    return written


def _after_digits(letter: str, *, ends_record: bool) -> Callable[[bytes], bytes]:
    """Return a pass-through that raises OperationFailed for a field that would extend its decimal size."""

    def checked(field: bytes) -> bytes:
        if field[:1].isdigit() or (ends_record and not field):
            problem = "begins with a digit" if field else "is empty"
            size = letter.upper()
            raise _unreadable_size(f"%{letter} {problem}, so the digits of %{size} have no end", size)
        return field

    return checked


class _Compiler:
    """Turns tokens into a bytes template and the argument expressions that fill it."""

    def __init__(self, *, terminal: bool, is_delimited: bool, header: bool = False) -> None:
        """is_delimited: literal text ends each record, so a reader does not depend on its sizes."""
        self.terminal, self.is_delimited, self.header = terminal, is_delimited, header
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
            if not self.is_delimited and at and _is_decimal_size(tokens[at - 1], token):
                check = _after_digits(token.letter, ends_record=at + 1 == len(tokens))
                expression = f"{self.name(check)}({expression})"
            template += placeholder
            arguments.append(expression)
        return bytes(template), arguments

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
        inner = _Compiler(terminal=self.terminal, is_delimited=self.is_delimited, header=True)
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
        limit = largest(modifier.name) if letter in "TKVH" and modifier.name in WRITERS else None
        write = writer(modifier.name, letter) if limit is None else _whole_size(letter, modifier.name, limit)
        return b"%b", f"{self.name(write)}({expression})"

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


def _is_decimal_size(token: Token, field: Verb) -> bool:
    """Return whether `token` prints the size of `field` in digits."""
    return (
        isinstance(token, Verb)
        and field.letter in TEXT
        and token.letter == field.letter.upper()
        and (token.modifier is None or token.modifier.name in DECIMAL_NAMES)
    )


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
    `%i`, so use one per run. Raises LayoutError. Rendering raises OperationFailed for a batch with a record
    whose size would read as another number.
    """

    def __init__(self, layout: str, *, terminal: bool = False) -> None:
        tokens = scan(layout)
        compiler = _Compiler(terminal=terminal, is_delimited=bool(tokens) and isinstance(tokens[-1], bytes))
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
