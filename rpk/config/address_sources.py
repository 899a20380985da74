"""Determines which addresses select the cluster, and which were inherited from a source of lower precedence.

Each of the three APIs gets its addresses from the first source that has any, so `-X brokers=` combined with a
profile leaves the Admin API pointing at the profile's cluster. `rpk.client.same_cluster` checks such
addresses before use.
"""

from typing import NamedTuple

from rpk.config.settings import ADMIN_PORT, KAFKA_PORT, REGISTRY_PORT, Settings, is_on_this_host


class Api(NamedTuple):
    """An API of a cluster. `key` names the setting with its addresses. `tls` is the prefix of its TLS settings."""

    key: str
    title: str
    port: int
    tls: str


KAFKA = Api("brokers", "Kafka API", KAFKA_PORT, "tls.")
ADMIN = Api("admin.hosts", "Admin API", ADMIN_PORT, "admin.tls.")
REGISTRY = Api("registry.hosts", "Schema Registry", REGISTRY_PORT, "registry.tls.")
APIS = (KAFKA, ADMIN, REGISTRY)

VARIABLES = ("RPK_", "REDPANDA_")
PROJECT_FILE = "project file "
_SOURCES: tuple[str | tuple[str, ...], ...] = (VARIABLES, PROJECT_FILE, "profile ", "rpk section ", "default")
"""The prefixes of the source names in `rpk.config.resolve` that rank below the command line, highest first."""


def overriding(settings: Settings, api: Api) -> list[Api]:
    """Return the APIs whose addresses come from a source of higher precedence than those of `api`.

    Either the Kafka API or the Admin API is enough to identify a cluster. A registry may not be, so it comes
    last.
    """
    rank = {each: _rank(settings.values[each.key].source) for each in APIS}
    for each in (KAFKA, ADMIN) if settings.has_profile_flag else ():
        value = settings.values[each.key]
        if value.source.startswith(VARIABLES) and not value.shadows:  # it only fills a gap of the profile
            rank[each] = _rank("profile ") + 1
    first = min(KAFKA, ADMIN, key=rank.__getitem__)
    apis = [first] if rank[first] < rank[api] else []
    if rank[REGISTRY] < min(rank[first], rank[api]):
        apis.append(REGISTRY)
    return apis


def replaced(settings: Settings, named: Api, inherited: Api) -> str:
    """Return the addresses of `named` in the source that `inherited` comes from; empty if that source has none."""
    source = settings.values[inherited.key].source
    return next((text for text, origin in settings.values[named.key].shadows if origin == source), "")


def addresses_of(settings: Settings, api: Api) -> tuple[str, ...]:
    """Return the addresses that a client of `api` connects to."""
    if api == KAFKA:
        return settings.brokers
    return settings.admin_addresses if api == ADMIN else settings.registry_addresses


def endpoints(settings: Settings, api: Api) -> set[tuple[str, int, str]]:
    """Return (host, port, path) for each address of `api`, with loopback hosts normalized to `localhost`."""
    from urllib.parse import urlsplit

    normalized = set()
    for address in addresses_of(settings, api):
        url = urlsplit(address if "://" in address else f"//{address}")
        host = url.hostname or ""
        is_local = host in ("0.0.0.0", "::") or is_on_this_host(f"[{host}]:1")
        normalized.add(
            ("localhost" if is_local else host, url.port or (443 if url.scheme == "https" else 80), url.path)
        )
    return normalized


def _rank(source: str) -> int:
    return next((at for at, prefix in enumerate(_SOURCES, 1) if source.startswith(prefix)), 0)
