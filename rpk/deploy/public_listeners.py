"""The listeners of a host whose address for clients is on one of its own interfaces. Pure.

Each client API gets a listener on that address, and keeps the private one under the name `PRIVATE`. The public
listener stays unnamed, because Kafka clients are sent to the listener of the same name on every other host.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from rpk.config.node_check import WILDCARD_ADDRESSES, entries
from rpk.redpanda.config_bootstrap import listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PROXY, REGISTRY

PRIVATE = "rpk-private"
ADVERTISED = {KAFKA: "redpanda.advertised_kafka_api", PROXY: "pandaproxy.advertised_pandaproxy_api"}
_TLS = {KAFKA: f"{KAFKA}_tls", ADMIN: f"{ADMIN}_api_tls", REGISTRY: f"{REGISTRY}_tls", PROXY: f"{PROXY}_tls"}

Setting = Callable[[str], object]
"""Returns the value of SECTION.NAME in redpanda.yaml."""


def added(setting: Setting, private: str, public: str) -> dict[str, object]:
    """Return the keys with which each API that listens only on the IP address `private` also listens on `public`.

    Listeners that the user named, or gave their own certificates, stay as they are.
    """
    values: dict[str, object] = {}
    for key, tls in _TLS.items() if public and private not in (public, *WILDCARD_ADDRESSES) else ():
        own = _listeners(setting, key)
        if len(own) != 1 or own[0].get("name") or listener_host(own) != private or setting(tls):
            continue
        values[key] = [{**own[0], "name": PRIVATE}, {**own[0], "address": public}]
        if key in ADVERTISED and (advertised := _listeners(setting, ADVERTISED[key])):
            values[ADVERTISED[key]] = [*advertised, {**advertised[0], "name": PRIVATE}]
    return values


def removed(setting: Setting) -> dict[str, object]:
    """Return the keys that undo `added`."""
    values: dict[str, object] = {}
    for key in _TLS:
        own = _listeners(setting, key)
        if [each.get("name") or "" for each in own] != [PRIVATE, ""]:
            continue
        values[key] = [{**own[1], "address": listener_host(own)}]
        if key in ADVERTISED and (advertised := _listeners(setting, ADVERTISED[key])):
            values[ADVERTISED[key]] = [each for each in advertised if each.get("name") != PRIVATE]
    return values


def _listeners(setting: Setting, key: str) -> list[dict[str, Any]]:
    return [each for each in entries(setting(key)) if isinstance(each, dict)]
