"""Record filters of `consume`: regular expressions (`--grep`) and globs (`--filter-*`).

All must match, except that the globs for keys are alternatives, as are those for values: a record has only one of each.
A glob matches the whole text. `--grep` takes `k:RE`, `v:RE` and `h:NAME=RE`, searched anywhere in the field; a leading
`!` negates it.
"""

import re
from collections.abc import Callable, Sequence
from fnmatch import translate

from rpk.out.errors import UsageError
from rpk.out.records.view import RecordView, headers_of

Predicate = Callable[[RecordView], bool]
Matcher = Callable[[bytes], object]


def _expression(text: str, option: str) -> Matcher:
    try:
        return re.compile(text.encode("utf-8", "surrogateescape")).search
    except re.error as error:
        raise UsageError(f"{option}: {text!r} is not a valid regular expression", cause=str(error)) from error


def _globs(*texts: str) -> Matcher:
    """Match text, so that `?` and `[é]` stand for one character. Any other byte counts as one."""
    match = re.compile("|".join(map(translate, texts))).match
    return lambda data: match(data.decode("utf-8", "surrogateescape"))


def _key(matcher: Matcher) -> Predicate:
    return lambda record: (key := record.key()) is not None and matcher(key) is not None


def _value(matcher: Matcher) -> Predicate:
    return lambda record: (value := record.value()) is not None and matcher(value) is not None


def _header(name: str, matcher: Matcher) -> Predicate:
    def matches(record: RecordView) -> bool:
        return any(
            header == name and value is not None and matcher(value) is not None
            for header, value in headers_of(record) or ()
        )

    return matches


def _not(predicate: Predicate) -> Predicate:
    return lambda record: not predicate(record)


def parse_grep(text: str) -> Predicate:
    """Parse one `--grep` value. Raises UsageError."""
    negated = text.startswith("!")
    field, colon, rest = text.removeprefix("!").partition(":")
    if field == "k" and colon:
        predicate = _key(_expression(rest, "--grep"))
    elif field == "v" and colon:
        predicate = _value(_expression(rest, "--grep"))
    elif field == "h" and colon and "=" in rest:
        name, _, expression = rest.partition("=")
        predicate = _header(name, _expression(expression, "--grep"))
    else:
        raise UsageError(f"invalid --grep {text}", hint="use k:RE, v:RE or h:NAME=RE; a leading ! negates")
    return _not(predicate) if negated else predicate


def _parse_header_glob(text: str) -> Predicate:
    name, equals, glob = text.partition("=")
    if not equals:
        raise UsageError(f"--filter-header {text} is missing '='", hint="use --filter-header NAME=GLOB")
    return _header(name, _globs(glob))


def compile_filters(
    greps: Sequence[str], keys: Sequence[str], values: Sequence[str], headers: Sequence[str]
) -> Predicate | None:
    """Combine all filters into one predicate, or return None if there are none. Raises UsageError."""
    predicates = [
        *[parse_grep(text) for text in greps],
        *([_key(_globs(*keys))] if keys else []),
        *([_value(_globs(*values))] if values else []),
        *[_parse_header_glob(text) for text in headers],
    ]
    if len(predicates) <= 1:
        return predicates[0] if predicates else None
    return lambda record: all(predicate(record) for predicate in predicates)
