"""YAML parsing of duplicate keys, merge keys and recursive values."""

import pytest

from engine.config.yaml_file import parse_yaml
from rpk.cluster.config.properties import read_yaml
from rpk.config.yaml_file import parse_mapping
from rpk.out.errors import UsageError


@pytest.mark.parametrize("text", ["a: 1\nb: 2\na: 3\n", "x: [{a: 1, a: 2}]"])
def test_duplicate_key_is_rejected(text):
    """Otherwise the first value would be dropped silently."""
    with pytest.raises(UsageError) as caught:
        parse_mapping(text, "file")
    assert caught.value.cause == "duplicate key a with different values"
    with pytest.raises(UsageError):
        read_yaml(text, "file")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("x: &x {a: 1, b: 2}\ny: {<<: *x, a: 3}", {"a": 3, "b": 2}),
        ("y: {<<: [{a: 1}, {a: 2, b: 2}]}", {"a": 1, "b": 2}),
        ("y: {a: 1, a: 1, <<: no}", {"a": 1, "<<": "no"}),
    ],
)
def test_the_cli_and_the_broker_merge_and_repeat_keys_alike(text, expected):
    assert parse_mapping(text, "file")["y"] == parse_yaml(text, file="file")["y"] == expected


def test_a_very_deep_value_is_refused():
    with pytest.raises(UsageError, match="f:1: the file is nested too deeply"):
        parse_mapping("[" * 900 + "]" * 900, "f")


@pytest.mark.parametrize(
    ("text", "message", "cause"),
    [
        ("a: 1\nb: &x [*x]", "f:2:8: not valid YAML", "recursive"),
        ("a: &x {b: *x}", "f:1:11: not valid YAML", "recursive"),
        ("pass: !secret", "f:1:7: not valid YAML", "quote the value"),
    ],
    ids=["list", "mapping", "tag"],
)
def test_a_recursive_or_tagged_value_is_refused(text, message, cause):
    with pytest.raises(UsageError) as caught:
        parse_mapping(text, "f")
    assert caught.value.message == message
    assert cause in caught.value.cause
