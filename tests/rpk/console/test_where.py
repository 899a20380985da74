import pytest

from rpk.client.record_display import plain_field
from rpk.console.records.where import Document, parse_where, satisfies
from rpk.out.errors import UsageError

VALUE = b'{"orderId": 42, "tags": ["a", "b"], "items": [{"sku": "x"}, {"sku": "y"}]}'


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("value.order_id = 42", True),
        ("value.tags = b", True),
        ("value.tags != b", False),
        ("value.items.sku = y", True),
        ("value.items[0].sku = y", False),
        ("value.tags = a or value.tags = c and value.tags = d", True),
        ("value.tags = c and value.tags = a or value.tags = b", True),
        ("value.tags = c or value.tags = a and value.tags = d", False),
    ],
)
def test_filters_accept_schema_names_arrays_and_alternatives(text, expected):
    assert satisfies(parse_where(text), {"value": Document(plain_field(VALUE))}, []) is expected


@pytest.mark.parametrize(
    ("clause", "expected"),
    [
        ("> 1,000", ["1001", "20000"]),
        ("> 1_000", ["1001", "20000"]),
        ("<= +999.", ["0.25", "2", "999"]),
        ("< .5", ["0.25"]),
        (">= 1,000.5", ["1001", "20000"]),
        ("= 1,000", ["1000"]),
        ("!= 20,000", ["0.25", "2", "999", "1000", "1001"]),
        ('> "20"', ["999", "20000"]),
    ],
)
def test_numbers_as_people_type_them_compare_as_numbers(clause, expected):
    clauses = parse_where(f"value.id {clause}")
    documents = {
        each: Document(plain_field(b'{"id": %b}' % each.encode()))
        for each in ("0.25", "2", "999", "1000", "1001", "20000")
    }
    assert [each for each, value in documents.items() if satisfies(clauses, {"value": value}, [])] == expected


@pytest.mark.parametrize("word", ["007", "+4930", "1,000", "1.2.3", "10k", "7f3a-1"])
def test_an_identifier_equals_its_own_text(word):
    assert satisfies(parse_where(f"key = {word}"), {"key": Document(plain_field(word.encode()))}, [])


@pytest.mark.parametrize("clause", ["> 1,00", "> 1.000,5", "> 10k", "< $5", "> 5%", "> 007", "= 19,99"])
def test_a_malformed_number_is_refused(clause):
    with pytest.raises(UsageError) as raised:
        parse_where(f"value.id {clause}")
    assert "is not a number" in raised.value.cause
