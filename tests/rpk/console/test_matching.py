"""Text and regex matching of records in the console's search, and value formatting."""

import json
import re
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from rpk.client.json_escapes import unescaped
from rpk.config.run import Run
from rpk.console.records.fields import Decoder, as_text, indented
from rpk.console.records.filters import RecordsParams
from rpk.console.records.matching import Matcher
from rpk.out.errors import UsageError
from tests.support.properties import examples


def record(key=None, value=None, headers=None):
    return SimpleNamespace(key=lambda: key, value=lambda: value, headers=lambda: headers)


def plain_decoder():
    return Decoder.for_request(Run(), RecordsParams(topic="t"))


def select(records, text, scope="any", regex=False):
    return Matcher(text, scope, plain_decoder(), regex=regex).select(records)


fields = st.none() | st.text("ab \n", max_size=4).map(str.encode)
atoms = st.sampled_from(
    ["a", "b", ".", "^", "$", r"\b", r"\A", r"\z", r"\n", "a*", "[^a]", "(?-m:^)", "(a|b$)"]
)


@settings(max_examples=examples(300))
@given(
    st.lists(st.builds(record, fields, fields), max_size=4),
    st.lists(atoms, min_size=1, max_size=3).map("".join),
)
def test_patterns_match_within_one_field(records, pattern):
    oracle = re.compile(pattern.replace("$", r"\Z").replace(r"\z", r"\Z").encode())
    expected = [
        each
        for each in records
        if any(data is not None and oracle.search(data) for data in (each.key(), each.value()))
    ]
    assert list(map(id, select(records, pattern, regex=True))) == list(map(id, expected))


def test_text_is_literal_and_matches_in_any_case_also_within_binary_data():
    records = [
        record(value=b"\xff\x00 \xc3\x84rger (a+b)"),
        record(value=b"aab"),
        record(key=b"x", headers=[("Trace", b"7"), ("n", None)]),
    ]
    assert select(records, "ärger (A+B") == records[:1]
    assert select(records, "trace=7", "header") == select(records, "x", "key") == records[2:]
    assert select(records, "x", "value") == select(records, "trace", "key") == []


def test_text_matches_regardless_of_json_escaping_and_spacing():
    value = {"name": "Café 😀", "n": 1}
    spellings = [json.dumps(value), json.dumps(value, ensure_ascii=False, separators=(",", ":"))]
    records = [record(value=each.encode()) for each in spellings]
    for text in ("CAFÉ 😀", '"n": 1', '"n":1', '😀", "n"', spellings[1]):
        assert select(records, text) == records
    assert select(records, "cafè") == select(records, '"n": 2') == select(records, "é" * 1000) == []


@pytest.mark.parametrize(
    ("stored", "text"),
    [
        (r"A \u0026 B", "a & b"),
        (r"a\/b", "a/b"),
        (r"\u0022q\u0022", '"q"'),
        (r"c:\\d", r"c:\d"),
        (r"\u0026", r"\u0026"),
    ],
)
def test_text_matches_escaped_ascii(stored, text):
    data = f'{{"s":"{stored}"}}'.encode()
    records = [record(value=data), record(headers=[("h", data)])]
    assert select(records, text) == records


def test_patterns_match_the_unescaped_text():
    records = [record(value=json.dumps({"s": "Київ"}).encode())]
    assert select(records, "Ки.в", regex=True) == records


@given(st.dictionaries(st.text(), st.text(st.characters()) | st.integers()))
def test_unescaping_keeps_the_json_value(value):
    stored = json.dumps(value).encode()
    assert json.loads(unescaped(stored)) == json.loads(stored)


@pytest.mark.parametrize(
    "data", [rb"c:\users\u0041", rb'{"a":"\u0041"', rb'"\u001b \u202e \\u0041"', b'"\xff\\n\\u000a"']
)
def test_other_text_and_unsafe_characters_stay_escaped(data):
    assert unescaped(data) == data


ORDERS = [
    record(
        b"a",
        b'{"n": 9007199254740993, "ok": true, "tags": ["Red"], "a b": {"c": "x y"}}',
        [("from.app", b"web")],
    ),
    record(b'"b"', b'{"n": "9007199254740992", "ok": null, "day": "2024-03-01"}', [("from.app", None)]),
    record(b"7", None),
    record(b"\xff", b"[" * 5000),
]


def select_where(where, text="", **options):
    matcher = Matcher(text, "any", plain_decoder(), regex=False, where=where, **options)
    return [ORDERS.index(each) for each in matcher.select(ORDERS)]


@pytest.mark.parametrize(
    ("where", "expected"),
    [
        (" ", [0, 1, 2, 3]),
        ("value.n > 9007199254740992", [0]),
        ("value.n<=9007199254740992.0", [1]),
        ('key = "a"', [0]),
        ("key == b", [1]),
        ("key >= 7", [2]),
        ("key = ff", [3]),
        ("header.from.app != web", [1, 2, 3]),
        ("value.ok = true AND value.tags[0] = Red", [0]),
        ("value.tags[1] != null", []),
        ("value.tags ~ red", [0]),
        ("value !~ day and value != null", [0, 3]),
        ("""value["a b"].c = 'x y'""", [0]),
        ("value.day >= 2024-02-29", [1]),
        ("value = null", [2]),
    ],
)
def test_field_filter_selects_records(where, expected):
    assert select_where(where) == expected


def test_filters_combine():
    assert select_where("value.n > 0", text="day") == [1]
    assert select_where("", tombstones=True) == [2]
    assert select_where("key = a", tombstones=True) == []


@pytest.mark.parametrize(
    ("where", "cause"),
    [
        ("amount > 1", "expected key, value or header.NAME"),
        ("value.a", "expected one of"),
        ("value.a =", "the filter ends"),
        ('key = "a', "a quoted text"),
        (r'key = "\q"', "JSON escapes"),
        ("key = a xor key = b", "expected 'and'"),
        ("key = a and", "the filter ends"),
        ("header = a", "a header name"),
        ("key > null", "with null"),
    ],
)
def test_invalid_field_filters_are_refused(where, cause):
    with pytest.raises(UsageError) as raised:
        select_where(where)
    assert cause in raised.value.cause


def test_the_number_of_clauses_is_bounded():
    with pytest.raises(UsageError, match="more than 20 clauses"):
        select_where(" and ".join(["key = a"] * 21))


def test_catastrophic_backtracking_pattern_terminates():
    assert select([record(value=b"a" * 100_000 + b"!")], "^(a+)+$", regex=True) == []


@pytest.mark.parametrize("pattern", ["(", "(?=a)", r"(a)\1", "((a{999}){999}){999}"])
def test_invalid_patterns_are_refused(pattern):
    with pytest.raises(UsageError, match="regular expression is invalid"):
        select([], pattern, regex=True)


def test_indenting_changes_no_token():
    tokens = ['"n"', "9223372036854775807", '"n"', "1.10e400", '"\\u00e9\\/"', "-0.0"]
    formatted = indented("{{{}:{},{}:{},{}:{}}}".format(*tokens))
    assert re.findall(r'"[^"]*"|[-\d][-.\de]*', formatted) == tokens


@pytest.mark.parametrize(
    "text", ["plain", "12", '{"a":', "[" * 5000 + "]" * 5000, '{"a":' * 500 + "1" + "}" * 500], ids=len
)
def test_other_text_and_deep_nesting_are_not_indented(text):
    assert indented(text) is None


def test_binary_data_is_distinguished_from_text():
    assert [as_text(each) for each in (b"a\tb\r\n", b"\x00\x00\x00\x07", b"\xff")] == ["a\tb\r\n", None, None]
