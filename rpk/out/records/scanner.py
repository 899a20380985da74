r"""Cuts a layout into tokens: literal bytes and `%` verbs with the raw text of their braces.

Backslash escapes are `\t \n \r \\ \xNN`; `%% %{ %}` are literal. The braces of `%h` and `%a` are
mandatory. A bare `{` as the very last character after a verb is a literal, as scripts have come to rely on.
"""

from typing import NamedTuple

from rpk.out.records.errors import LayoutError

ESCAPES = {"t": b"\t", "n": b"\n", "r": b"\r", "\\": b"\\"}
CLOSERS = {"{": "}", "[": "]", "(": ")"}
DELIMITED = ("strftime", "unpack", "go", "re")
VERBS = frozenset("tTkKvVhHpoedxya[|]iDA")


class Modifier(NamedTuple):
    """The content of a verb's braces: a name such as `strftime`, and its delimited argument if it takes one."""

    name: str
    argument: str | None = None


class Verb(NamedTuple):
    """A `%` directive: its letter, its modifier (None without braces) and, for `%h`, the nested tokens."""

    letter: str
    modifier: Modifier | None = None
    inner: tuple[Token, ...] = ()


Token = bytes | Verb


def delimited(text: str, at: int, description: str) -> tuple[str, int]:
    """Parse a delimited argument at position `at`, and return it with the position after its closing
    delimiter.

    The opening delimiter is any character, repeated n times. It is closed by n of the matching bracket for `{
    [ (`, and otherwise by n of the same character.
    """
    if at >= len(text) or text[at] == "}":
        raise LayoutError(f"{description} requires a delimited argument, as in {description}[…]")
    opener = text[at]
    end = at
    while end < len(text) and text[end] == opener:
        end += 1
    closer = CLOSERS.get(opener, opener) * (end - at)
    close_at = text.find(closer, end)
    if close_at < 0:
        raise LayoutError(f"{description}{text[at:end]} is never closed: {closer!r} is missing")
    return text[end:close_at], close_at + len(closer)


class Scanner:
    """A single-pass tokenizer for a layout."""

    def __init__(self, layout: str) -> None:
        self.layout = layout
        self.at = 0

    def scan(self) -> tuple[Token, ...]:
        """Return all tokens, with adjacent literals merged."""
        return self._items(nested=False)

    def _items(self, *, nested: bool) -> tuple[Token, ...]:
        tokens: list[Token] = []
        literal = bytearray()
        depth = 1
        while self.at < len(self.layout):
            char = self.layout[self.at]
            if char == "\\":
                literal += self._escape()
            elif char == "%":
                token = self._percent()
                if isinstance(token, bytes):
                    literal += token
                else:
                    if literal:
                        tokens.append(bytes(literal))
                        literal.clear()
                    tokens.append(token)
            else:
                if nested:
                    depth += (char == "{") - (char == "}")
                    if depth == 0:
                        self.at += 1
                        break
                literal += char.encode("utf-8", "surrogateescape")
                self.at += 1
        else:
            if nested:
                raise LayoutError("%h{ is never closed: '}' is missing")
        if literal:
            tokens.append(bytes(literal))
        return tuple(tokens)

    def _escape(self) -> bytes:
        kind = self.layout[self.at + 1 : self.at + 2]
        if kind == "x":
            digits = self.layout[self.at + 2 : self.at + 4]
            try:
                if len(digits) != 2 or not digits.isalnum():
                    raise ValueError
                byte = bytes([int(digits, 16)])
            except ValueError:
                raise LayoutError(f"\\x requires two hexadecimal digits, got {digits!r}") from None
            self.at += 4
            return byte
        if kind not in ESCAPES:
            raise LayoutError(
                f"unknown escape {chr(92) + kind!s}; expected one of \\t \\n \\r \\\\ \\xNN"
                if kind
                else "the layout ends in a lone backslash; write \\\\ for one"
            )
        self.at += 2
        return ESCAPES[kind]

    def _percent(self) -> Token:
        letter = self.layout[self.at + 1 : self.at + 2]
        self.at += 2
        if letter and letter in "%{}":
            return letter.encode()
        if letter not in VERBS or not letter:
            raise LayoutError(
                f"unknown verb %{letter} at character {self.at - 1}; write %% for a percent sign"
            )
        braces = self.layout[self.at : self.at + 1] == "{"
        if letter == "h":
            if not braces:
                raise LayoutError("%h requires the format of one header in braces, as in %h{%k=%v;}")
            self.at += 1
            inner = self._items(nested=True)
            if not inner:
                raise LayoutError("%h{} is empty; give the format of one header, as in %h{%k=%v;}")
            return Verb(letter=letter, inner=inner)
        if letter == "a" and not braces:
            raise LayoutError("%a requires an attribute name in braces, as in %a{compression}")
        if not braces or self.at + 1 == len(self.layout):
            return Verb(letter=letter)
        return Verb(letter=letter, modifier=self._modifier(letter))

    def _modifier(self, letter: str) -> Modifier:
        start = self.at + 1
        for name in DELIMITED:
            if self.layout.startswith(name, start) and self._takes(letter, name):
                argument, self.at = delimited(self.layout, start + len(name), name)
                if self.layout[self.at : self.at + 1] != "}":
                    raise LayoutError(
                        f"%{letter}{{{name}…}} is never closed: '}}' is missing after its argument"
                    )
                self.at += 1
                return Modifier(name=name, argument=argument)
        end = self.layout.find("}", start)
        if end < 0:
            raise LayoutError(f"%{letter}{{ is never closed: '}}' is missing")
        self.at = end + 1
        return Modifier(name=self.layout[start:end])

    @staticmethod
    def _takes(letter: str, name: str) -> bool:
        return letter in ("d" if name in ("strftime", "go") else "tkv")


def scan(layout: str) -> tuple[Token, ...]:
    """Return the tokens of `layout`. Raises LayoutError."""
    return Scanner(layout).scan()
