"""Breaks text between words, measured in terminal cells. A word wider than the line stays whole."""

import re
from collections.abc import Iterator, Sequence

from rich.cells import cell_len

from rpk.out import other_programs

_WORD = re.compile(r" *[^ ]+")
_MESSAGE_WORD = re.compile(r" *(?:-X )?[^ ]+")
_OWN_END = rf", |\. |: | {other_programs.LEAD_IN}{other_programs.START}"
_OWN = rf"""(?<![\w/.-])(?:sudo |export |rpk )(?:'[^']*'|"[^"]*"|(?!{_OWN_END})[^;()`])*"""
_COMMAND = re.compile(rf"(?P<other>{other_programs.COMMAND})|{_OWN}")
_SHELL_WORD = re.compile(r""" *(?:--?[a-zA-Z][\w-]* (?!-))?(?:'[^']*'|"[^"]*"|[^ ])+""")
_EXAMPLE = re.compile(r"(?:.*[|&(] *)?(?:if |sudo |\w+=\S* )*rpk ")
_CONTINUED = " \\"
_HANGING = "  "


def cells(text: str) -> int:
    """Return the width of escaped text on a terminal."""
    return len(text) if text.isascii() else cell_len(text)


def pad(text: str, width: int) -> str:
    """Return `text`, filled with spaces to `width` cells."""
    return text + " " * (width - cells(text))


def widest_word(text: str) -> int:
    """Return the narrowest column that `text` can be wrapped to."""
    return max(map(cells, text.split(" "))) if " " in text else cells(text)


def wrap(text: str, width: int) -> list[str]:
    """Wrap `text` to lines of at most `width` cells."""
    return [text] if cells(text) <= width else _fill(_WORD.findall(text), width) or [""]


def wrap_list(word: str, width_max: int, width: int) -> list[str]:
    """Break a list such as `a,b,c` after its commas to fit `width`, if it is wider than `width_max`."""
    return [word] if cells(word) <= width_max else _fill(re.findall(r"[^,]+,*|,+", word), width)


def wrap_message(text: str, width: int, commands: Sequence[str] = ()) -> list[str]:
    """Wrap `text` so that commands in it can be pasted: each stays on one line or continues after a backslash.

    commands: the commands that the author marked. Between them, rpk, sudo, export and `other_programs` are recognized.
    """
    if cells(text) <= width:
        return [text]
    lines: list[str] = []
    words: list[str] = []
    at = 0
    for command_match, is_exact in _find_commands(text, commands):
        # Punctuation that touches the command stays with it.
        start = text.rfind(" ", 0, command_match.start()) + 1
        end = (text + " ").index(" ", command_match.start() + len(command_match[0].rstrip()))
        command = text[start:end]
        fits = cells(command) <= width
        if start < at or not (is_exact or fits or " -" in command or "=" in command):
            continue
        words += _MESSAGE_WORD.findall(text[at:start])
        if not fits:
            *first, command = _fill(_SHELL_WORD.findall(command), width - len(_CONTINUED))
            lines += [*_fill(words, width), *(line + _CONTINUED for line in first)]
            words = []
        words.append(f" {command}" if words else command)
        at = end
    return lines + _fill(words + _MESSAGE_WORD.findall(text[at:]), width) or [""]


def _find_commands(text: str, marked: Sequence[str]) -> Iterator[tuple[re.Match[str], bool]]:
    """Yield the commands in `text` in order, each with whether its end is known."""
    at = 0
    longest_first = sorted(filter(None, marked), key=len, reverse=True)
    for match in re.finditer("|".join(map(re.escape, longest_first)), text) if longest_first else ():
        yield from ((each, bool(each["other"])) for each in _COMMAND.finditer(text, at, match.start()))
        yield match, True
        at = match.end()
    yield from ((each, bool(each["other"])) for each in _COMMAND.finditer(text, at))


def wrap_example(line: str, width: int) -> list[str]:
    """Wrap a line of help or of a shell example without changing how a shell reads it."""
    if cells(line) <= width:
        return [line]
    text = line.lstrip(" ")
    indent = line.removesuffix(text)
    text_width = width - len(indent)
    if text.startswith("#"):
        return [f"{indent}# {part}" for part in wrap(text.lstrip("# "), text_width - len("# "))]
    if not _EXAMPLE.match(text):
        return [indent + part for part in wrap_message(text, text_width)]
    words = _SHELL_WORD.findall(text)
    if comment := next((at for at, word in enumerate(words) if word.lstrip().startswith("#")), 0):
        above, command = "".join(words[comment:]).lstrip(), "".join(words[:comment])
        return wrap_example(indent + above, width) + wrap_example(indent + command, width)
    lines = _fill(words, text_width - len(_CONTINUED) - len(_HANGING))
    return f"{_CONTINUED}\n{indent}{_HANGING}".join([indent + lines[0], *lines[1:]]).split("\n")


def _fill(words: list[str], width: int) -> list[str]:
    """Pack `words`, each with its leading spaces, into lines of at most `width` cells."""
    lines: list[str] = []
    used = 0
    for word in words:
        if lines and used + cells(word) <= width:
            lines[-1] += word
            used += cells(word)
        else:
            lines.append(word.lstrip(" ") if lines else word)
            used = cells(lines[-1])
    return lines
