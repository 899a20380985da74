"""Request parameters that say how records are decoded and which of them are selected."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from rpk.console.call import Int32, Name, Params

Scope = Literal["any", "key", "value", "header"]
FilterText = Annotated[str, msgspec.Meta(max_length=1000)]


class RecordsParams(Params, frozen=True):
    """Common parameters of record requests.

    A decoder is `auto`, `text`, `hex`, `int32`, `int64`, `float64`, `uuid` or `subject:NAME`. With `decode`, `auto`
    decodes the fields that have a schema ID; the other decoders apply regardless.
    """

    topic: Name
    decode: bool = False
    key_decoder: FilterText = "auto"
    value_decoder: FilterText = "auto"


class FilterParams(RecordsParams, frozen=True):
    """Filters that select the records to show. `tombstones` selects only records with a null value."""

    partition: Int32 | None = None
    text: FilterText = ""
    scope: Scope = "any"
    regex: bool = False
    committed: bool = False
    where: FilterText = ""
    tombstones: bool = False
