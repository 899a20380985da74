"""Parsing of topic specifications, such as `orders:12:3`, and of lists of partitions."""

import re
from collections.abc import Iterable, Iterator

from rpk.config.lists import comma_separated, line_separated
from rpk.out.errors import UsageError


def parse_topic(text: str) -> tuple[str, int | None, int | None]:
    """Return (name, partitions, replicas), with None for omitted counts. Raises UsageError if the syntax is invalid."""
    name, *numbers = text.split(":")
    if not name or len(numbers) > 2 or not all(_is_count(number) for number in numbers):
        raise UsageError(
            f"invalid topic specification {text!r}",
            hint="use NAME, NAME:PARTITIONS or NAME:PARTITIONS:REPLICAS",
        )
    partitions, replicas = (*(int(number) for number in numbers), None, None)[:2]
    return name, partitions, replicas


def _is_count(text: str) -> bool:
    return text.isascii() and text.isdecimal() and 0 < int(text) < 1 << 31


def parse_selection(flag: str, texts: Iterable[str]) -> list[tuple[str, int | None]]:
    """Parse lists such as `a,b:0,1,c:2` into (topic, partition), with None for a whole topic. Raises UsageError."""
    return [each for line in line_separated(texts) for each in _selection(flag, line)]


def _selection(flag: str, text: str) -> Iterator[tuple[str, int | None]]:
    items = comma_separated([text])
    hint = f"use a list such as a,b:0,1,c:2; give a whole topic that starts with a digit its own {flag}"
    while items:
        name, colon, first = items.pop(0).partition(":")
        if "/" in name:
            raise UsageError(f"{flag} {text}: a topic's name has no slash", hint=hint)
        if not colon:
            yield name, None
            continue
        numbers = comma_separated([first])
        # Whatever resembles a number counts as one, so that the range 1-3 is refused and not taken for a topic.
        while items and re.fullmatch(r"[-+]?\d[^:]*", items[0]):
            numbers.append(items.pop(0))
        if not name or not numbers:
            raise UsageError(f"{flag} {text}: expected TOPIC or TOPIC:0,1", hint=hint)
        for number in numbers:
            if not number.isdecimal():
                raise UsageError(f"{flag} {text}: {number!r} is not a partition number", hint=hint)
            yield name, int(number)


def split_by_topic(texts: Iterable[str]) -> list[str]:
    """Split lists such as `a/0,1,b/2` before each topic."""
    return [part for text in texts for part in re.split(r",\s*(?=[^,]*/)", text)]
