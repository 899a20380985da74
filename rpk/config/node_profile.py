"""Derives a connection profile for the local broker from a redpanda.yaml of any release.

The `rpk` section takes precedence; without addresses there, the broker's own listeners are used. Older
releases kept `tls` and `sasl` next to `kafka_api`, called the mechanism `type`, and wrote addresses as
mappings.
"""

from collections.abc import Mapping
from typing import Any

from rpk.config.scalars import as_bool
from rpk.config.yaml_file import mapping

EVERY_ADDRESS = ("0.0.0.0", "::", "")
_LISTS = {"kafka_api": "brokers", "admin_api": "addresses", "schema_registry": "addresses"}


def node_profile(data: Mapping[str, Any], path: str) -> dict[str, Any]:
    """Return the `kafka_api`, `admin_api` and `schema_registry` profile sections for the content of a
    redpanda.yaml.

    Raises a ConfigError that names `path` if a section is not a mapping.
    """
    section = mapping(data.get("rpk") or {}, "rpk", path)
    profile: dict[str, Any] = {}
    for name, addresses in _LISTS.items():
        api = dict(mapping(section.get(name) or {}, f"rpk.{name}", path))
        if isinstance(api.get(addresses), (list, tuple)):
            api[addresses] = [_text(item) for item in api[addresses]]
        profile[name] = api
    kafka = profile["kafka_api"]
    for name in ("tls", "sasl"):
        if kafka.get(name) is None and _has_values(section.get(name)):
            kafka[name] = section[name]
    sasl = kafka.get("sasl")
    if isinstance(sasl, dict) and "type" in sasl:
        kafka["sasl"] = {key: value for key, value in sasl.items() if key != "type"}
        kafka["sasl"].setdefault("mechanism", sasl["type"])
    node = data.get("redpanda")
    if isinstance(node, dict):
        _own_listener(kafka, "brokers", node.get("kafka_api"), node.get("kafka_api_tls"))
        _own_listener(profile["admin_api"], "addresses", node.get("admin"), node.get("admin_api_tls"))
    registry = data.get("schema_registry")
    if isinstance(registry, dict):
        listeners, tls = registry.get("schema_registry_api"), registry.get("schema_registry_api_tls")
        _own_listener(profile["schema_registry"], "addresses", listeners, tls)
    return {name: api for name, api in profile.items() if api}


def _own_listener(api: dict[str, Any], key: str, listeners: object, tls: object) -> None:
    """Default `api[key]` to one of the broker's listeners, preferring one without TLS and authentication."""
    if api.get(key):
        return
    encrypted = {item.get("name") for item in _mappings(tls) if as_bool(item.get("enabled"))}
    candidates = sorted(
        (item for item in _mappings(listeners) if item.get("port")),
        key=lambda item: (
            item.get("name") in encrypted,
            item.get("authentication_method") not in (None, "none"),
        ),
    )
    if candidates:
        address = str(candidates[0].get("address") or "")
        api[key] = [_text({**candidates[0], "address": "127.0.0.1" if address in EVERY_ADDRESS else address})]
        if candidates[0].get("name") in encrypted:
            api.setdefault("tls", {})


def _mappings(value: object) -> list[dict[str, Any]]:
    """Return the mappings in a list, or the single mapping that older releases wrote. Ignore other values."""
    items = value if isinstance(value, list) else [value]
    return [item for item in items if isinstance(item, dict)]


def _text(item: object) -> object:
    """Convert `{address, port}` to `host:port`. Return other values unchanged."""
    if not isinstance(item, dict) or "address" not in item:
        return item
    address = str(item["address"])
    host = f"[{address}]" if ":" in address and not address.startswith("[") else address
    return f"{host}:{item['port']}" if item.get("port") else host


def _has_values(section: object) -> bool:
    """Return whether the section has a value set. Older releases wrote sections with every value empty."""
    return isinstance(section, dict) and any(
        value not in (None, "", False) and as_bool(value) is not False for value in section.values()
    )
