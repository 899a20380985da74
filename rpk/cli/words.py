"""Rewrites the forms of Go's pflag that typer does not parse: `--flag=true`, `-g=x`, optional values and negative numbers."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

from typer.core import TyperOption

_BOOLEANS = {
    **dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True),
    **dict.fromkeys(("0", "f", "F", "false", "False", "FALSE"), False),
}


class Token(NamedTuple):
    """One flag with its value, one argument, or the rest of the line that holds no flags.

    incomplete: a flag that lacks its value. name: of an unknown flag, as an error shows it.
    switches: the boolean parameters that the token names; False if it resets one that has no negative flag.
    """

    kind: Literal["flag", "incomplete", "unknown", "number", "argument", "rest"]
    words: Sequence[str]
    name: str = ""
    switches: tuple[tuple[str | None, bool], ...] = ()


def flags_by_name(parameters: Iterable[object]) -> dict[str, TyperOption]:
    """Map every name of the options among `parameters` to its option."""
    return {
        name: each
        for each in parameters
        if isinstance(each, TyperOption)
        for name in (*each.opts, *each.secondary_opts)
    }


def tokens(
    words: Sequence[str],
    flags: Mapping[str, TyperOption],
    *,
    optional_values: Mapping[str, str] | None = None,
    interspersed: bool = True,
) -> Iterator[Token]:
    """Split the arguments into tokens as typer's parser will, rewriting each flag into a form that it
    accepts.

    optional_values: maps each flag whose value may be omitted to its implied value; only `--flag=x` overrides
    it. interspersed: whether flags may follow an argument.
    """
    at = 0
    while at < len(words):
        word = words[at]
        at += 1
        if word == "--":
            yield Token("rest", words[at:])
            return
        if not word.startswith("-") or word == "-":
            if not interspersed:
                yield Token("rest", words[at - 1 :])
                return
            yield Token("argument", [word])
        elif word[1].isdecimal():
            yield Token("number", [word], word[:2])
        elif optional_values and word in optional_values:
            yield Token("flag", [f"{word}={optional_values[word]}"])
        else:
            token = _long_flag(word, flags) if word.startswith("--") else _short_flags(word, flags)
            if token.kind == "incomplete" and at < len(words):
                token = token._replace(kind="flag", words=[word, words[at]])
                at += 1
            yield token


def _long_flag(word: str, flags: Mapping[str, TyperOption]) -> Token:
    name, equals, value = word.partition("=")
    option = flags.get(name)
    if option is None:
        return Token("unknown", [word], name)
    if not option.is_flag:
        return Token("flag" if equals else "incomplete", [word])
    if name in option.opts and value in _BOOLEANS:
        words = [name] if _BOOLEANS[value] else option.secondary_opts[:1]
        return Token("flag", words, switches=((option.name, bool(words)),))
    return Token("flag", [word], switches=((option.name, True),))


def _short_flags(word: str, flags: Mapping[str, TyperOption]) -> Token:
    switches: tuple[tuple[str | None, bool], ...] = ()
    for at, letter in enumerate(word[1:], 2):
        option = flags.get(f"-{letter}")
        if option is None:
            return Token("unknown", [word], f"-{letter}")
        # As in pflag, "=" separates only if something follows it: the value of `-K=` is "=".
        value = word[at + 1 :] if word[at : at + 1] == "=" else ""
        if not option.is_flag:
            words = [word[:at] + value if value else word]
            return Token("flag" if word[at:] else "incomplete", words, switches=switches)
        switches += ((option.name, _BOOLEANS.get(value, True) or bool(option.secondary_opts)),)
        if value in _BOOLEANS:
            before = [word[: at - 1]] if at > 2 else []
            words = [word[:at]] if _BOOLEANS[value] else [*before, *option.secondary_opts[:1]]
            return Token("flag", words, switches=switches)
    return Token("flag", [word], switches=switches)


def reset_parameters(line: Sequence[Token]) -> list[str | None]:
    """Return the parameters whose last flag is `--flag=false`, which the parser has no word for."""
    last = dict(each for token in line for each in token.switches)
    return [name for name, is_set in last.items() if not is_set]


def for_parser(line: Sequence[Token]) -> list[str]:
    """Return the arguments to pass to typer.

    The parser treats `-1` as a flag (`rpk cluster config set log_retention_ms -1`), so if the line has a
    negative number, all arguments move after `--`. Unknown flags move with them, for the commands that
    forward those.
    """
    moved = {"rest"}
    if any(token.kind == "number" for token in line):
        moved |= {"number", "argument", "unknown"}
    flags = [word for token in line if token.kind not in moved for word in token.words]
    arguments = [word for token in line if token.kind in moved for word in token.words]
    if not arguments or line[-1].kind == "incomplete":  # an incomplete flag would consume "--" as its value
        return flags
    return [*flags, "--", *arguments]
