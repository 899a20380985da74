"""The scenario shared by the client tests: 4 partitions, 400 keyed records, and a two-member group with a rebalance."""

from collections import Counter
from pathlib import Path

PROGRAMS = Path(__file__).with_name("programs")
PARTITIONS = 4
RECORDS = 400
DEADLINE_SECONDS = 60


def records() -> list[tuple[bytes, bytes]]:
    """The keyed records a client produces."""
    return [(f"key-{number}".encode(), f"value-{number}".encode()) for number in range(RECORDS)]


def check_all_arrived(values: list[bytes]) -> None:
    """Assert that every value was delivered. Duplicates are allowed, because a rebalance may cause them."""
    delivered = Counter(values)
    expected = {value for _, value in records()}
    assert set(delivered) == expected


def go_files(*names: str) -> list[Path]:
    """Return the paths of the source files of a Go client."""
    return [PROGRAMS / name for name in (*names, "common.go")]
