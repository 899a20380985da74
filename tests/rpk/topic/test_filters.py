"""Tests of the key, value and header filters of `rpk topic consume`."""

import pytest

from rpk.out.errors import UsageError
from rpk.topic.filters import compile_filters


class Record:
    def __init__(self, key=b"key", value=b"value", headers=(("env", b"prod"), ("env", b"test"), ("x", None))):
        self._key, self._value, self._headers = key, value, list(headers)

    def key(self):
        return self._key

    def value(self):
        return self._value

    def headers(self):
        return self._headers or None


def matches(record, *, greps=(), keys=(), values=(), headers=()):
    predicate = compile_filters(greps, keys, values, headers)
    assert predicate is not None
    return predicate(record)


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ("k:^key$", True), ("k:e", True), ("k:z", False), ("!k:z", True), ("!k:e", False), ("v:al", True), ("v:a:b", False),
        ("h:env=^prod$", True), ("h:env=^test$", True), ("h:env=stage", False), ("!h:env=stage", True), ("h:x=", False),
        ("h:none=", False),
    ],
)  # fmt: skip
def test_grep(spec, expected):
    assert matches(Record(), greps=[spec]) is expected


def test_all_must_match():
    assert matches(Record(), greps=["k:key"], values=["val*"], headers=["env=prod"], keys=["k?y"])
    assert not matches(Record(), greps=["k:key"], values=["val"])


@pytest.mark.parametrize(
    ("glob", "key", "expected"),
    [
        ("user-1", "user-1", True), ("user-1", "superuser-1", False), ("user-1", "user-10", False), ("user-1", "user-1\n", False),
        ("Z?rich", "Zürich", True), ("Z[äü]rich", "Zürich", True), ("Z??rich", "Zürich", False), ("a*", "a\nb", True),
    ],
)  # fmt: skip
def test_a_glob_matches_the_whole_text(glob, key, expected):
    data = key.encode()
    assert matches(Record(key=data), keys=[glob]) is expected
    assert matches(Record(value=data), values=[glob]) is expected
    assert matches(Record(headers=[("h", data)]), headers=[f"h={glob}"]) is expected


def test_repeated_key_and_value_globs_are_alternatives():
    assert matches(Record(), keys=["*x*y*", "*k*y*"], values=["value", "other"])
    assert not matches(Record(), keys=["other", "key"], values=["other"])
    assert not matches(Record(), headers=["env=prod", "env=stage"])


def test_null_matches_nothing_but_its_negation():
    record = Record(key=None, value=None, headers=())
    assert not matches(record, greps=["k:"])
    assert not matches(record, values=["*"])
    assert matches(record, greps=["!v:."])


def test_filters_match_non_utf8_values():
    assert matches(Record(value=b"\xff\x00line\nmore"), greps=["v:line\nmore"], values=["*more"])


def test_no_filters():
    assert compile_filters((), (), (), ()) is None


@pytest.mark.parametrize("spec", ["key", "k", "x:a", "h:name", "k:(", "", "!"])
def test_invalid_grep_spec_is_a_usage_error(spec):
    with pytest.raises(UsageError):
        compile_filters([spec], (), (), ())


def test_header_glob_without_a_value_is_a_usage_error():
    with pytest.raises(UsageError):
        compile_filters((), (), (), ["name"])
