"""The spelling of IP addresses: Apache Kafka stores 0:0:0:0:0:0:0:1 as it is written, and this broker as ::1."""

from typing import Any

from engine.security.acls import normalize_acl_host

KINDS_WITH_ADDRESSES = ("acls", "quotas")


def is_acl_host(text: str | None) -> bool:
    """Whether the text is an IP address, a CIDR range or `*`. An ACL with any other host matches no client."""
    try:
        normalize_acl_host(text or "")
    except ValueError:
        return False
    return True


def normalized(kind: str, key: Any) -> Any:  # noqa: ANN401 - an ACL or a quota entity
    """Return the key with its address in this broker's spelling. An invalid address is left as it is."""
    if kind == "acls":
        return key._replace(host=_address(key.host))
    return tuple((part, _address(name) if part == "ip" else name) for part, name in key)


def _address(text: str | None) -> str | None:
    return normalize_acl_host(text) if text and is_acl_host(text) else text
