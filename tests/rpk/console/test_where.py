import pytest

from rpk.client.record_display import plain_field
from rpk.console.records.where import Document, parse_where, satisfies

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
