"""Parsing of sizes such as `1GiB`, `500MB` and `1073741824`. `MB` and `M` are decimal, `MiB` and `Mi` binary."""

import re

from rpk.out.errors import UsageError

_SIZE = re.compile(r"(\d{1,30})(?:\.(\d{1,30}))?\s*(?:([kmgtp])(i?))?b?", re.ASCII | re.IGNORECASE)


def size_bytes(text: str) -> int | None:
    """Return the size in bytes, rounded down, or None if `text` is not a size."""
    match = _SIZE.fullmatch(text.strip())
    if match is None:
        return None
    whole, fraction, prefix, binary = match.groups("")
    unit = (1024 if binary else 1000) ** ("kmgtp".index(prefix.lower()) + 1) if prefix else 1
    return int(int(whole + fraction) * unit // 10 ** len(fraction))


def parse_size(text: str, *, option_name: str) -> int:
    """Return the size in bytes. Raises a UsageError that names the flag or config `option_name`."""
    size = size_bytes(text)
    if size is None:
        raise UsageError(
            f"{option_name} {text} is not a valid size",
            hint="use a number of bytes, or a size such as 500MB or 1GiB",
        )
    return size
