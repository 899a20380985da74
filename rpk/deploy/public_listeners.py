"""The listeners of a host whose address for clients is on one of its own interfaces. Pure.

Each client API gets a listener on that address, and keeps the private one under the name `PRIVATE`. The public
listener stays unnamed, because Kafka clients are sent to the listener of the same name on every other host.
"""

from collections.abc import Callable, Collection

from rpk.config.node_check import WILDCARD_ADDRESSES, mappings
from rpk.config.scalars import as_int
from rpk.redpanda.config_bootstrap import listener_host
from rpk.redpanda.default_addresses import ADMIN, KAFKA, PROXY, REGISTRY

PRIVATE = "rpk-private"
ADVERTISED = {KAFKA: "redpanda.advertised_kafka_api", PROXY: "pandaproxy.advertised_pandaproxy_api"}
_TLS = {KAFKA: f"{KAFKA}_tls", ADMIN: f"{ADMIN}_api_tls", REGISTRY: f"{REGISTRY}_tls", PROXY: f"{PROXY}_tls"}

Setting = Callable[[str], object]
"""Returns the value of SECTION.NAME in redpanda.yaml."""


def added(
    setting: Setting, private: str, public: str, taken: Collection[int], kept: Collection[str] = ()
) -> dict[str, object]:
    """Return the keys with which each API that listens only on the IP address `private` also listens on `public`.

    Listeners that the user named, or gave their own certificates, stay as they are. So do the `kept` keys, and
    those whose port is `taken` on the public address. If Kafka's is, a forwarder serves the clients, and the APIs that
    it omits stay private.
    """
    if any(as_int(each.get("port")) in taken for each in mappings(setting(KAFKA))):
        return {}
    values: dict[str, object] = {}
    for key, tls in _TLS.items() if public and private not in (public, *WILDCARD_ADDRESSES) else ():
        own = mappings(setting(key))
        if len(own) != 1 or own[0].get("name") or listener_host(own) != private or setting(tls):
            continue
        if key in kept or as_int(own[0].get("port")) in taken:
            continue
        values[key] = [{**own[0], "name": PRIVATE}, {**own[0], "address": public}]
        if key in ADVERTISED and (advertised := mappings(setting(ADVERTISED[key]))):
            values[ADVERTISED[key]] = [*advertised, {**advertised[0], "name": PRIVATE}]
    return values


def removed(setting: Setting) -> dict[str, object]:
    """Return the keys that undo `added`."""
    values: dict[str, object] = {}
    for key in _TLS:
        own = mappings(setting(key))
        if [each.get("name") or "" for each in own] != [PRIVATE, ""]:
            continue
        values[key] = [{**own[1], "address": listener_host(own)}]
        if key in ADVERTISED and (advertised := mappings(setting(ADVERTISED[key]))):
            values[ADVERTISED[key]] = [each for each in advertised if each.get("name") != PRIVATE]
    return values


def ports_at(setting: Setting, address: str) -> set[int | None]:
    """Return the ports on which the client APIs listen at exactly this address."""
    own = (each for key in _TLS for each in mappings(setting(key)))
    return {as_int(each.get("port")) for each in own if listener_host(each) == address}
