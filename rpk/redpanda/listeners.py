"""Parsing of listener flags: comma-separated `[name://]host[:port][|authentication]`."""

import re
from collections.abc import Sequence

from rpk.config.lists import comma_separated
from rpk.out.errors import UsageError

METHODS = ("none", "sasl", "mtls_identity", "http_basic")
_LISTENER = re.compile(
    r"(?:(?P<name>[A-Za-z0-9_-]+)://)?(?P<host>\[[0-9A-Fa-f:.]+\]|[^:\[\]|/ ]+)(?::(?P<port>[0-9]{1,5}))?(?:\|(?P<method>.+))?"
)


def parse(text: str, default_port: int, flag: str) -> dict[str, object]:
    """Parse a listener to redpanda.yaml's {name?, address, port, authentication_method?}. Raises UsageError."""
    match = _LISTENER.fullmatch(text.strip())
    port = int(match["port"] or default_port) if match is not None else 0
    if match is None or port > 65535:
        raise UsageError(
            f"{flag} {text!r}: expected [name://]host:port", hint=f"for example {flag} 0.0.0.0:{default_port}"
        )
    listener: dict[str, object] = {}
    if match["name"]:
        listener["name"] = match["name"]
    listener["address"] = match["host"].strip("[]")
    listener["port"] = port
    if match["method"]:
        if match["method"] not in METHODS:
            raise UsageError(
                f"{flag} {text!r}: the authentication method must be one of {', '.join(METHODS)}"
            )
        listener["authentication_method"] = match["method"]
    return listener


def parse_list(texts: Sequence[str], default_port: int, flag: str) -> list[dict[str, object]]:
    """Parse comma-separated listeners. Raises UsageError for a duplicate name."""
    listeners = parse_seeds(texts, default_port, flag)
    names = [str(each.get("name", "")) for each in listeners]
    for name in names:
        if names.count(name) > 1:
            raise UsageError(
                f"{flag}: duplicate listener name {name!r}",
                hint="give each listener a unique name, such as internal://…",
            )
    return listeners


def parse_seeds(texts: Sequence[str], default_port: int, flag: str) -> list[dict[str, object]]:
    """Parse comma-separated addresses, whose names may repeat or be missing."""
    return [parse(word, default_port, flag) for word in comma_separated(texts)]
