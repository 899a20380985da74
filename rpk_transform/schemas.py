"""Converts records with the cluster's Schema Registry: Avro, Protobuf or JSON Schema.

from rpk_transform.schemas import encode

def transform(record):
    record.value = encode("orders-value", json.loads(record.value))
    return record
"""

import json
from typing import Any, Protocol

__all__ = ["decode", "encode"]


class Codecs(Protocol):
    """The conversions between JSON text and tagged records that the worker process provides."""

    def decode(self, data: bytes, subject: str) -> bytes: ...

    def encode(self, subject: str, text: bytes, message: str) -> bytes: ...


codecs: Codecs
"""Set by the worker process before it loads the transform."""


def decode(data: bytes, subject: str = "") -> Any:  # noqa: ANN401 - any JSON value
    """Decode data that starts with a schema id, or with `subject`, data without one. Raises ValueError."""
    return json.loads(codecs.decode(data, subject))  # noqa: F821


def encode(subject: str, value: object, message: str = "") -> bytes:
    """Encode a JSON value with the subject's latest schema and its id. Raises ValueError.

    `message` selects a Protobuf message other than the first.
    """
    return codecs.encode(subject, json.dumps(value).encode(), message)  # noqa: F821
