"""Parses untrusted YAML into plain values, for the broker and the CLI.

The result contains only mappings with string keys, lists, strings, numbers, booleans and null. A scalar becomes a
number or boolean only in canonical form: `01234567`, `no`, `1.10` and dates stay strings, to be converted according
to their key's type. `<<` merges mappings, and a key may repeat only with an equal value.
"""

import re
from typing import Any, NamedTuple, TypeAlias

import yaml

from engine.base.nesting import DEPTH_MAX

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
CHARACTERS_MAX = 32 << 20
_TAG = "tag:yaml.org,2002:"
_CONVERSIONS = {f"{_TAG}int": int, f"{_TAG}float": float, f"{_TAG}bool": "true".__eq__}
_STANDARD_TAG = re.compile(rf"!|{_TAG}(str|int|float|bool|null|timestamp|value|merge|map|seq|set|omap|pairs)")

Plain: TypeAlias = "dict[str, Plain] | list[Plain] | str | int | float | bool | None"


class Limits(NamedTuple):
    """The limits of a document. Keys count as values, and so does every use of an alias, which stops alias bombs."""

    values: int
    allows_tags: bool = False
    """Whether other tags than YAML's own are ignored. An unquoted `!secret` is a tag with an empty value."""


class LimitExceeded(yaml.MarkedYAMLError):
    """A valid document exceeds its `Limits` or `DEPTH_MAX`."""


def load(text: str, limits: Limits) -> Plain:
    """Parse one document. Raises yaml.YAMLError, or ValueError for text that cannot be encoded."""
    _check_limits(text, limits)
    node = yaml.compose(text, Loader=LOADER)
    return None if node is None else _value(node)


def _check_limits(text: str, limits: Limits) -> None:
    """Measure the expanded document from parser events, without building it."""
    values = characters = 0
    anchors: dict[str | None, tuple[int, int, int]] = {}  # values, characters and levels
    collections: list[tuple[str | None, int, int]] = []
    deepest = [0]  # the greatest depth so far within the document and each open collection
    for event in yaml.parse(text, Loader=LOADER):
        tag, mark = getattr(event, "tag", None), event.start_mark
        if tag and not limits.allows_tags and not _STANDARD_TAG.fullmatch(tag):
            raise _invalid(f"unknown tag {tag[:80]}; quote the value", mark)
        if isinstance(event, yaml.CollectionStartEvent):
            collections.append((event.anchor, values, characters))
            anchors.pop(event.anchor, None)
            deepest.append(len(collections))
            values += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, values_before, characters_before = collections.pop()
            depth = deepest.pop()
            deepest[-1] = max(deepest[-1], depth)
            anchors[anchor] = values - values_before, characters - characters_before, depth - len(collections)
        elif isinstance(event, yaml.ScalarEvent | yaml.AliasEvent):
            if isinstance(event, yaml.ScalarEvent):
                anchors[event.anchor] = 1, len(event.value), 0
            elif event.anchor not in anchors:
                raise _invalid("an alias is undefined or recursive", mark)
            more_values, more_characters, levels = anchors[event.anchor]
            values, characters = values + more_values, characters + more_characters
            if levels:
                deepest[-1] = max(deepest[-1], len(collections) + levels)
        if deepest[-1] > DEPTH_MAX:
            problem = f"the file is nested too deeply, more than {DEPTH_MAX} levels"
        elif values > limits.values or characters > CHARACTERS_MAX:
            limit = f"{limits.values:,} values" if values > limits.values else f"{CHARACTERS_MAX >> 20} MiB"
            problem = f"the file exceeds {limit} with its aliases expanded"
        else:
            continue
        raise LimitExceeded(problem=problem, problem_mark=mark)  # type: ignore[arg-type]  # either Mark class


def _invalid(problem: str, mark: Any) -> yaml.YAMLError:  # noqa: ANN401 - the Mark of either parser
    return yaml.MarkedYAMLError(problem=problem, problem_mark=mark)


def _value(node: yaml.Node) -> Plain:
    if isinstance(node, yaml.MappingNode):
        return _mapping(node)
    if isinstance(node, yaml.SequenceNode):
        return [_value(item) for item in node.value]
    if node.tag == f"{_TAG}null":
        return None
    text: str = node.value
    try:
        converted: Plain = _CONVERSIONS[node.tag](text)  # type: ignore[operator]  # all take text
    except KeyError, ValueError:
        return text
    return converted if str(converted).lower() == text else text


def _mapping(node: yaml.MappingNode) -> dict[str, Plain]:
    merged: dict[str, Plain] = {}
    own: dict[str, Plain] = {}
    for key, value_node in node.value:
        if not isinstance(key, yaml.ScalarNode):
            raise _invalid("a key must be a string", key.start_mark)
        value = _value(value_node)
        sources = value if isinstance(value, list) else [value]
        if key.tag == f"{_TAG}merge" and all(isinstance(each, dict) for each in sources):
            for each in reversed(sources):  # the first mapping takes precedence
                merged |= each  # type: ignore[arg-type]  # checked above
        elif own.setdefault(key.value, value) != value:
            problem = f"duplicate key {key.value[:80]} with different values"
            raise _invalid(problem, key.start_mark)
    return merged | own
