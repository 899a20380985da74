"""The content of topics, as plain data."""

from dataclasses import dataclass, field
from typing import Literal

Fate = Literal["committed", "aborted", "open"]
Place = tuple[str, int]
"""A topic and a partition."""


class Unspecified(Exception):
    """The manual does not say what this command does, or it would never end."""


@dataclass(frozen=True, kw_only=True)
class Record:
    key: bytes | None = None
    value: bytes | None = None
    headers: tuple[tuple[str, bytes | None], ...] = ()
    timestamp: int | None = None
    topic: str = ""
    partition: int | None = None
    offset: int = -1
    fate: Fate = "committed"
    """A record outside a transaction is committed."""


@dataclass
class Log:
    """One partition. The offsets between `start` and `end` that have no record are transaction markers."""

    records: list[Record] = field(default_factory=list)
    start: int = 0
    end: int = 0
    stable_end: int = 0
    """The last stable offset: the first offset of the open transaction, or else `end`."""


@dataclass(frozen=True)
class Write:
    """Records that one producer sends together."""

    records: tuple[Record, ...]
    transaction: Fate | None


def open_transaction_id(topic: str) -> str:
    return f"open-on-{topic}"
