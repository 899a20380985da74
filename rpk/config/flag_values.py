"""Parsers for typer options that hold a number of bytes, milliseconds or seconds, and also take a value with a unit."""

from collections.abc import Callable

from rpk.config.durations import parse_duration_in
from rpk.config.sizes import parse_size
from rpk.out.errors import UsageError


def size_option(flag: str) -> Callable[[str], int]:
    """Return a parser that converts `1048576` or `1MiB` to bytes."""
    return _parser(flag, lambda text: parse_size(text, option_name=flag), None)


def duration_option(flag: str, unit: str, *, minimum: int) -> Callable[[str], int]:
    """Return a parser that converts a plain number or a duration such as `5m` to `unit` (`ms` or `s`)."""
    return _parser(flag, lambda text: parse_duration_in(text, unit, option_name=flag), minimum)


def _parser(flag: str, with_unit: Callable[[str], int], minimum: int | None) -> Callable[[str], int]:
    def integer(text: str) -> int:  # its name is the option's type in the command tree
        try:
            number = int(text)
        except ValueError:
            number = with_unit(text)
        if minimum is not None and number < minimum:
            raise UsageError(f"{flag} {text} is too small", hint=f"the minimum is {minimum}")
        return number

    return integer
